"""What a Compose project mounts, what is read of its folder, and its override file."""

import os

import msgspec
import pytest
from support.composing import one, problems_of, project_of, service_with

from workloadmanager.drafts import Choices, compose_file_in, folder_at
from workloadmanager.drafts.compose import read_project_spec
from workloadmanager.rules import EmbeddedFile


@pytest.fixture
def folder(tmp_path):
    """The folder of a project, beside a private file."""
    (tmp_path / "private.key").write_text("A=hunter2")
    (tmp_path / "app" / "conf" / "sites").mkdir(parents=True)
    (tmp_path / "app" / "conf" / "sites" / "a.conf").write_bytes(b"\xff $HOME\r\n")
    (tmp_path / "app" / "conf" / "run.sh").touch(0o700)
    return tmp_path / "app"


def test_services_share_a_named_volume_or_that_of_a_folder():
    mounts = "volumes: ['rows:/a:ro', './data/:/b/', {type: volume, source: rows, target: /c}, /cache]"
    text = (
        f"{service_with(mounts)}  job: {{image: a, volumes: ['./x/../data:/d', /cache]}}\nvolumes: {{rows: , spare: }}"
    )
    project = project_of(text, choices=Choices(volume_sizes={"./data": "7"}))
    assert [each.volumes for each in project.services.values()] == [
        {"/a": "rows", "/b": "data.folder", "/c": "rows", "/cache": "web.cache.volume"},
        {"/d": "data.folder", "/cache": "job.cache.volume"},
    ]
    assert [each.size for each in project.volumes.values()] == [5, 7, 5, 5]
    assert [each.path for each in project.notes] == [
        "services.web.volumes[1]",
        "services.job.volumes[0]",
        "volumes.spare",
    ]


@pytest.mark.parametrize(
    ("source", "name"),
    [
        ("./data/db", "data.db.folder"),
        (".\\data\\db", "data.db.folder"),
        ("${DATA:-./data}", "data.folder"),
        ("./conf.d", "conf.d.folder"),
        ("./example.org", "example.org.folder"),
        ("./backup.old/", "backup.old.folder"),
        ("/srv/media", "srv.media.host"),
        ("~/media", "media.host"),
        ("../media", "media.host"),
        ("C:\\media", "C.media.host"),
        ("./my music", "my-music-e53ae1de.folder"),
    ],
)
def test_a_folder_without_files_becomes_a_volume_whose_name_stays(source, name):
    assert one(f"volumes: ['{source}:/data']").volumes == {"/data": name}


def test_a_volume_can_be_found_again_when_a_service_takes_its_name():
    text = "volumes: {db: }\n" + service_with("volumes: [db:/data]")
    (before,), (after,) = (project_of(each).volumes.values() for each in (text, f"{text}  db: {{image: a}}\n"))
    assert (before.name, before.other_name) == (after.other_name, after.name) == ("db", "db.volume")


def test_local_files_are_copied_as_they_are_and_sealed(folder):
    (folder / "current").symlink_to("conf/sites")
    mounts = f"volumes: ['./conf:/etc/app:ro', './current/a.conf:/a.conf', '{folder}/conf/run.sh:/run.sh:ro']"
    project = project_of(service_with(mounts), folder_at(folder))
    conf, script = EmbeddedFile(b"\xff $HOME\r\n", 0o644), EmbeddedFile(b"", 0o700)
    files = {"/a.conf": conf, "/etc/app/run.sh": script, "/etc/app/sites/a.conf": conf, "/run.sh": script}
    assert read_project_spec(project).workloads[0].options.secret == {"files": files}
    assert (project.files, project.notes) == (["current/a.conf", "conf/run.sh", "conf/sites/a.conf"], [])


def test_a_mount_hides_what_another_has_below_it():
    files = {"site/a": "1", "site/b": "2", "site/cache/c": "3", "other": "4"}
    service = one("volumes: [./other:/site/b, /site/cache, ./site:/site]", files)
    assert service.files == {"/site/a": EmbeddedFile(b"1"), "/site/b": EmbeddedFile(b"4")}


def test_a_copied_file_that_looks_like_data_is_said_to_be_no_volume():
    (note,) = project_of(service_with("volumes: ['./data/app.db:/data']"), {"data/app.db": "rows"}).notes
    assert "not a volume" in note.message


def test_a_folder_that_only_git_keeps_is_empty(folder):
    (folder / "data.old").mkdir()
    (folder / "data.old" / ".gitkeep").touch()
    (folder / ".env").mkdir()
    assert one("volumes: [./data.old:/data]", folder_at(folder)).volumes == {"/data": "data.old.folder"}


def test_configs_and_secrets_are_files():
    uses = "configs: [motd, {source: ini, target: /etc/a.ini, mode: 0440}]\nsecrets: [key, {source: token, target: t}]"
    declared = "configs: {motd: {content: hi $WHO}, ini: {file: a.ini}}\n"
    declared += "secrets: {key: {file: ./key}, token: {environment: TOKEN}}\n"
    project = project_of(
        service_with(uses) + declared, {"a.ini": "i", "key": "k"}, environ={"WHO": "you", "TOKEN": "t"}
    )
    assert project.services["web"].files == {
        "/motd": EmbeddedFile(b"hi you"),
        "/etc/a.ini": EmbeddedFile(b"i", 0o440),
        "/run/secrets/key": EmbeddedFile(b"k"),
        "/run/secrets/t": EmbeddedFile(b"t"),
    }
    assert project.shell_variables == ["TOKEN", "WHO"]


@pytest.mark.parametrize(
    "about", ["{external: true}", "{file: gone}", "{file: ../private.key}", "{environment: UNSET}"]
)
def test_a_secret_needs_its_content(folder, about):
    (refusal,) = problems_of(f"{service_with('secrets: [key]')}secrets:\n  key: {about}\n", folder_at(folder))
    assert (refusal.line, refusal.path.startswith("secrets.key")) == (6, True)


def test_a_tmpfs_can_be_written_in_both_ways():
    fields = "tmpfs: /run:size=16m\nvolumes: [{type: tmpfs, target: /cache, tmpfs: {size: 1k, mode: 01777}}]"
    assert one(fields).settings == {"tmpfs": ["/cache:size=1024,mode=1777", "/run:size=16m"]}


@pytest.mark.parametrize(
    ("mount", "way_round"),
    [
        ("/var/run/docker.sock:/var/run/docker.sock", "service with Docker"),
        ("//var/run/docker.sock:/s", "service with Docker"),
        ("/:/host:ro", "service with Docker"),
        ("/srv/../proc:/p", "service with Docker"),
        ("./nginx.conf:/etc/nginx", "put it there"),
        ("./Caddyfile:/c", "put it there"),
        ("./settings:/etc/app.yaml", "put it there"),
        ("./resolving.conf:/a.conf", "without a resolver"),
        ("./small:/etc/hosts", "provides"),
        ("rows:/data", "add it there"),
        ("data/db:/data", "./data/db"),
        ("${UNSET}:/data", "variable"),
        ("./data:data", "absolute"),
        ("./data: /data", "space after its colon"),
        ("./a:/a:/a:/a", "SOURCE:PATH"),
        ("./a:/a,b", "comma"),
        ("{type: image, source: a, target: /a}", "volume, bind or tmpfs"),
        ("{type: volume, target: /a, volume: {subpath: b}}", "of its own"),
    ],
)
def test_a_mount_that_cannot_work_is_refused_with_a_way_round(mount, way_round):
    files = {"small": "x", "resolving.conf": "resolver 127.0.0.11;"}
    (refusal,) = problems_of(service_with(f"volumes: [{quoted(mount)}]"), files)
    assert (refusal.line, refusal.path.startswith("services.web.volumes")) == (4, True)
    assert way_round in refusal.message


def quoted(mount):
    return mount if " " in mount else f"'{mount}'"


@pytest.mark.parametrize("about", ["external: true", "driver: nfs", "driver_opts: {o: bind}"])
def test_storage_outside_the_project_is_refused(about):
    (refusal,) = problems_of(f"{service_with('volumes: [rows:/a]')}volumes:\n  rows:\n    {about}\n")
    assert refusal.line == 7
    assert "up --from-docker" in refusal.message


@pytest.mark.parametrize(
    "mount", ["'/srv/a:/a:ro,rslave'", "{type: bind, source: /srv/a, target: /a, bind: {propagation: rshared}}"]
)
def test_the_propagation_of_a_mount_is_ignored_with_a_note(mount):
    notes = project_of(service_with(f"volumes: [{mount}]")).notes
    assert any("has no propagation" in note.message for note in notes)


def test_two_folders_cannot_have_volumes_of_one_name():
    assert problems_of(service_with("volumes: [./a/b:/a, ./a.b/:/b]"))[0].path == "services.web.volumes[1]"


def test_the_files_of_all_services_share_the_room_in_a_signed_text():
    text = service_with("volumes: [./half:/a]") + "  b: {image: a, volumes: [./half:/a]}\n"
    assert project_of(text, {"half": "x" * 2**16}).list_uploaded() == []
    assert project_of(text, {"half": "x" * (2**16 + 1)}).list_uploaded() == ["web", "b"]


@pytest.mark.parametrize(
    "fields",
    [
        "volumes: [../private.key:/a]",
        "volumes: [{outside}/private.key:/a]",
        "volumes: [./link:/a]",
        "volumes: [./up/private.key:/a]",
        "volumes: [./conf:/a]",
        "env_file: ../private.key",
        "env_file: link",
    ],
)
def test_nothing_outside_the_folder_is_read_through_links_neither(folder, fields):
    (folder / "link").symlink_to("../private.key")
    (folder / "conf" / "sites" / "link").symlink_to(folder.parent / "private.key")
    (folder / "up").symlink_to("..")
    (refusal,) = problems_of(service_with(fields.format(outside=folder.parent)), folder_at(folder))
    assert (refusal.line, "project's folder" in refusal.message) == (4, True)


@pytest.mark.parametrize("name", [".env", "compose.override.yaml"])
def test_a_file_that_docker_reads_by_itself_cannot_lead_outside(folder, name):
    (folder / name).symlink_to("../private.key")
    assert "leads out" in problems_of(service_with(""), folder_at(folder), merges_override=True)[0].message


@pytest.mark.parametrize(
    "make",
    [
        os.mkfifo,
        lambda path: path.symlink_to("."),
        lambda path: path.symlink_to("odd"),
        lambda path: path.symlink_to("no"),
    ],
    ids=["pipe", "its-own-folder", "loop", "dangling"],
)
def test_a_folder_with_something_that_cannot_be_copied_is_refused(folder, make):
    make(folder / "conf" / "odd")
    (refusal,) = problems_of(service_with("volumes: [./conf:/a]"), folder_at(folder))
    assert refusal.path == "services.web.volumes[0]"


def test_the_file_of_a_folder_is_the_one_that_docker_takes(folder):
    assert compose_file_in(folder) is None
    for name in ("docker-compose.yaml", "docker-compose.yml", "compose.yml", "compose.yaml"):
        (folder / name).touch()
        assert compose_file_in(folder) == folder / name


BASE = service_with(
    "command: [a, b]\nenvironment: [A=1, B=1]\nports: [80]\nvolumes: [./a:/a, ./b:/b]\ntmpfs: /run\nuser: www\n"
    "privileged: true\nhealthcheck: {test: [CMD, a], retries: 2}"
)
OVERRIDE = """\
services:
  web:
    command: [c]
    environment: {B: 2, C: 3}
    ports: !override [443]
    volumes: [./c:/b]
    tmpfs: [/cache]
    privileged: !reset
    healthcheck: {test: [CMD, b]}
  db: {image: redis}
"""


def test_an_override_file_is_merged_by_the_rules_of_docker():
    project = project_of(BASE, {"compose.override.yaml": OVERRIDE}, merges_override=True)
    web, _ = project.services.values()
    assert (web.environment, web.ports) == ({"A": "1", "B": "2", "C": "3"}, ["443/tcp"])
    assert web.volumes == {"/a": "a.folder", "/b": "c.folder"}
    assert web.settings == {
        "command": ["c"],
        "user": "www",
        "healthcheck": {"test": ["CMD", "b"], "retries": 2},
        "tmpfs": ["/cache", "/run"],
    }
    assert "compose.override.yaml is merged" in project.notes[0].message


def test_a_refusal_names_the_file_that_has_its_key():
    found = problems_of(BASE, {"docker-compose.override.yml": "services:\n  web:\n    pid: host"}, merges_override=True)
    assert [each.place for each in found] == ["compose.yaml:10", "docker-compose.override.yml:3"]


def test_an_override_file_is_never_ignored_silently():
    project = project_of(service_with(""), {"compose.override.yaml": OVERRIDE})
    assert (list(project.services), "is not merged" in project.notes[0].message) == (["web"], True)
    assert project_of(service_with(""), {"compose.override.yaml": "# nothing yet\n"}, merges_override=True).notes == []


def test_files_are_sealed_as_the_same_text_in_every_python():
    """Otherwise their digests would differ, and an up from another computer would restart the service."""
    text = "services: {web: {image: nginx, volumes: [./a.ini:/a.ini:ro], configs: [b]}}\nconfigs: {b: {content: b}}"
    options = project_of(text, {"a.ini": b"a"}).services["web"].options()
    sealed = msgspec.json.encode(options.secret["files"], order="sorted")
    assert sealed == b'{"/a.ini":{"content":"YQ==","mode":420},"/b":{"content":"Yg=="}}'
