"""What the mounts of a Compose file mean with ``--from-docker``, and when its app is deployed again."""

import json

import pytest
from support.composing import problems_of, project_of

from workloadmanager.drafts import Choices, Deployed, folder_at

MOVING_IN = Choices(from_docker=True)
SHARED = """services:
  proxy: {image: nginx, volumes: ["./data:/srv:ro", "./conf:/etc/nginx:ro"]}
  web: {image: vault, volumes: ["./data:/data", "old:/old"]}
volumes: {old: {external: true}}
"""
FILES = {"data/db.sqlite3": "rows", "conf/nginx.conf": "listen 80"}


def test_a_folder_to_which_any_service_writes_is_a_volume_of_all_and_stays_one():
    first = project_of(SHARED, FILES, choices=MOVING_IN)
    later = project_of(SHARED, FILES, find_deployed=lambda _: Deployed(volumes=first.volumes))
    for project in (first, later):
        proxy = project.services["proxy"]
        assert (proxy.volumes, proxy.copies) == ({"/srv": "data.folder"}, {"/etc/nginx": "./conf"})
        assert project.services["web"].volumes == {"/data": "data.folder", "/old": "old"}
    assert first.notes == []


def test_code_that_the_built_image_has_becomes_no_volume():
    files = {"Dockerfile": "FROM python\nCOPY . /app\n", "src/main.py": "", "uploads/a.png": "picture"}
    text = "services: {web: {build: ., volumes: ['.:/app', './src:/app/src', './uploads:/app/uploads']}}"
    assert project_of(text, files, choices=MOVING_IN).services["web"].volumes == {"/app/uploads": "uploads.folder"}


def test_without_the_flag_a_writable_folder_with_files_is_told_that_way():
    text = "services: {web: {image: vault, volumes: ['./data:/data']}}"
    (note,) = project_of(text, FILES).notes
    (refusal,) = problems_of(text, {"data/db.sqlite3": bytes(500_000)})
    assert all("--from-docker" in problem.message for problem in (note, refusal))


def test_a_folder_that_only_docker_can_look_into_becomes_a_volume(tmp_path):
    (tmp_path / "disk").mkdir()
    (tmp_path / "project").mkdir()
    (tmp_path / "project/data").symlink_to(tmp_path / "disk")
    text = "services: {web: {image: vault, volumes: ['./data:/data']}}"
    project = project_of(text, folder_at(tmp_path / "project"), choices=MOVING_IN)
    assert project.services["web"].volumes == {"/data": "data.folder"}


def test_a_read_only_folder_that_is_too_large_to_be_copied_moves_in_or_is_told_the_ways():
    text = "services: {web: {image: nginx, volumes: ['./html:/html:ro']}}"
    files = {"html/index.html": bytes(300_000)}
    web = project_of(text, files, choices=MOVING_IN).services["web"]
    assert (web.volumes, web.settings["read_only"]) == ({"/html": "html.folder"}, ["/html"])
    (refusal,) = problems_of(text, files)
    assert "--from-docker" in refusal.message
    assert "cp fills a named volume" in refusal.message


def list_volumes(sources, home="/home/alice", deployed=None, folder=None):
    """Return the volume of each service. Those are named a, b and so on, and each mounts one source."""
    named = zip("abc", sources, strict=False)
    services = {name: {"image": "notes", "volumes": [f"{source}:/data"]} for name, source in named}
    mounts = {name: {"/data": volume} for name, volume in (deployed or {}).items()}
    present = Deployed(volumes=list((deployed or {}).values()), mounts=mounts)
    text = json.dumps({"name": "notes", "services": services})
    project = project_of(text, folder, environ={"HOME": home}, find_deployed=lambda _: present)
    volumes = [service.volumes["/data"] for service in project.services.values()]
    assert project.volumes.keys() == set(volumes)
    return volumes


def test_all_spellings_of_one_folder_get_one_volume(tmp_path):
    assert list_volumes(["~/shared", "${HOME}/shared", "/home/alice/x/../shared/"]) == ["shared.host"] * 3
    sources = ["../app/data", "./data", "~/app/data"]
    assert list_volumes(sources, str(tmp_path), folder=folder_at(tmp_path / "app")) == ["data.folder"] * 3


def test_two_spellings_that_have_a_volume_each_keep_both():
    deployed = {"a": "shared.host", "b": "home.alice.shared.host"}
    assert list_volumes(["~/shared", "${HOME}/shared"], deployed=deployed) == list(deployed.values())


def test_a_new_service_shares_the_volume_that_a_later_one_keeps():
    deployed = {"b": "home.alice.pictures.host"}
    assert list_volumes(["${HOME}/pictures"] * 2, "/Users/alice", deployed) == ["home.alice.pictures.host"] * 2


@pytest.mark.parametrize(
    ("present", "source", "volume"),
    [
        ("srv.media.host", "${MEDIA:-./media}", "srv.media.host"),
        ("media.folder", "${MEDIA:-./other}", "media.folder"),
        ("srv.notes.data.host", "./data", "srv.notes.data.host"),
        ("etc.nginx.conf.d.host", "./conf.d", "conf.d.folder"),
        ("conf.host", "./conf", "conf.folder"),
        ("home.alice.conf.host", "./conf", "conf.folder"),
        ("pg15.folder", "./pg16", "pg16.folder"),
        ("rows", "/srv/rows", "srv.rows.host"),
    ],
)
def test_a_mount_point_gets_another_volume_only_if_the_file_clearly_asks_for_it(present, source, volume):
    assert list_volumes([source], deployed={"a": present}) == [volume]


def test_a_kept_volume_stays_one_if_this_computer_has_files_at_its_path():
    assert list_volumes(["./data"], deployed={"a": "srv.notes.data.host"}, folder=FILES) == ["srv.notes.data.host"]


def test_a_new_folder_around_a_copied_file_becomes_a_volume():
    text = "services: {web: {image: notes, volumes: ['/srv/data:/data', './conf/nginx.conf:/data/a.conf']}}"
    project = project_of(text, FILES, find_deployed=lambda _: Deployed(files={"web": ["/data/a.conf"]}))
    assert project.services["web"].volumes == {"/data": "srv.data.host"}
