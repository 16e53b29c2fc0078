"""What the mounts of a Compose file mean with ``--from-docker``, and when its app is deployed again."""

import json

import pytest
from support.composing import project_of

from workloadmanager.drafts import Choices, DeployedProject, folder_at

MOVING_IN = Choices(from_docker=True)
SHARED = """services:
  proxy: {image: nginx, volumes: ["./data:/srv:ro", "./conf:/etc/nginx:ro"]}
  web: {image: vault, volumes: ["./data:/data", "old:/old"]}
volumes: {old: {external: true}}
"""
FILES = {"data/db.sqlite3": "rows", "conf/nginx.conf": "listen 80"}


def test_a_folder_to_which_any_service_writes_is_a_volume_of_all_and_stays_one():
    first = project_of(SHARED, FILES, choices=MOVING_IN)
    later = project_of(SHARED, FILES, find_deployed=lambda _: DeployedProject(volumes=first.volumes))
    for project in (first, later):
        proxy = project.services["proxy"]
        assert (proxy.volumes, proxy.copies) == ({"/srv": "data.folder"}, {"/etc/nginx": "./conf"})
        assert project.services["web"].volumes == {"/data": "data.folder", "/old": "old"}
    assert first.notes == []


def test_code_that_the_built_image_has_becomes_no_volume():
    files = {"Dockerfile": "FROM python\nCOPY . /app\n", "src/main.py": "", "uploads/a.png": "picture"}
    text = "services: {web: {build: ., volumes: ['.:/app', './src:/app/src', './uploads:/app/uploads']}}"
    assert project_of(text, files, choices=MOVING_IN).services["web"].volumes == {"/app/uploads": "uploads.folder"}


def test_without_the_flag_a_writable_folder_that_is_too_large_to_be_sealed_is_uploaded():
    text = "services: {web: {image: vault, volumes: ['./data:/data']}}"
    assert project_of(text, {"data/db.sqlite3": bytes(500_000)}).list_uploaded() == ["web"]


def test_a_folder_that_only_docker_can_look_into_becomes_a_volume(tmp_path):
    (tmp_path / "disk").mkdir()
    (tmp_path / "project").mkdir()
    (tmp_path / "project/data").symlink_to(tmp_path / "disk")
    text = "services: {web: {image: vault, volumes: ['./data:/data']}}"
    project = project_of(text, folder_at(tmp_path / "project"), choices=MOVING_IN)
    assert project.services["web"].volumes == {"/data": "data.folder"}


def test_a_read_only_folder_that_is_too_large_to_be_copied_moves_in_or_is_uploaded():
    text = "services: {web: {image: nginx, volumes: ['./html:/html:ro']}}"
    files = {"html/index.html": bytes(300_000)}
    web = project_of(text, files, choices=MOVING_IN).services["web"]
    assert (web.volumes, web.settings["read_only"]) == ({"/html": "html.folder"}, ["/html"])
    assert not web.uploads
    assert project_of(text, files).list_uploaded() == ["web"]


def list_volumes(sources, home="/home/alice", deployed=None, folder=None):
    """Return the volume of each service. Those are named a, b and so on, and each mounts one source."""
    named = zip("abc", sources, strict=False)
    services = {name: {"image": "notes", "volumes": [f"{source}:/data"]} for name, source in named}
    mounts = {name: {"/data": volume} for name, volume in (deployed or {}).items()}
    present = DeployedProject(volumes=list((deployed or {}).values()), mounts=mounts)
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
    project = project_of(text, FILES, find_deployed=lambda _: DeployedProject(files={"web": ["/data/a.conf"]}))
    assert project.services["web"].volumes == {"/data": "srv.data.host"}


def deployed_as(project):
    services = project.services.values()
    return DeployedProject(
        volumes=list(project.volumes),
        files={service.name: list(service.files) for service in services},
        mounts={service.name: service.volumes for service in services},
        single_files={service.name: service.single_files for service in services},
    )


def mounting(files=None, earlier=None, *, choices=None, environ=None, **mounts):
    """Return a project with some services, which may be deployed already as an ``earlier`` one."""
    text = json.dumps({"services": {name: {"image": "notes", "volumes": listed} for name, listed in mounts.items()}})
    present = deployed_as(earlier) if earlier else DeployedProject()
    return project_of(
        text, files or {}, choices=choices or Choices(), environ=environ or {}, find_deployed=lambda _: present
    )


@pytest.mark.parametrize(
    ("mount", "files", "volume"),
    [
        ("./app.db:/file", {"app.db": "rows"}, "app.db.folder"),
        ("./settings.json:/file", {"settings.json": "{}"}, "settings.json.folder"),
        ("./users:/file", {"users": "alice"}, "users.folder"),
        ("./app.db:/file", {}, "app.db.folder"),
        ("./places.mmdb:/file:ro", {"places.mmdb": bytes(300_000)}, "places.mmdb.folder"),
        ("/srv/site.conf:/file:ro", {}, "srv.site.conf.host"),
    ],
)
def test_a_file_with_data_moves_in_as_a_volume_and_stays_one_from_any_computer(mount, files, volume):
    first = mounting(files, web=[mount], choices=MOVING_IN)
    for project in (first, mounting(files, first, web=[mount]), mounting({}, first, web=[mount])):
        web = project.services["web"]
        assert (web.volumes, web.single_files, web.copies) == ({"/file": volume}, ["/file"], {})
        assert project.volumes[volume].size == 1


@pytest.mark.parametrize("source", ["nginx.conf", "Caddyfile", "init.sql", "main.py"])
def test_a_small_file_that_programs_only_read_stays_a_copy_when_its_app_moves_in(source):
    web = mounting({source: "text"}, web=[f"./{source}:/file"], choices=MOVING_IN).services["web"]
    assert (web.volumes, web.copies) == ({}, {"/file": f"./{source}"})


@pytest.mark.parametrize("files", [{}, {"app.db": ""}], ids=["missing", "empty"])
def test_a_new_database_file_gets_one_volume_for_its_writer_and_its_reader(files):
    project = mounting(files, reader=["./app.db:/r.db:ro"], writer=["./app.db:/w.db"])
    mounts = [(service.volumes, service.single_files) for service in project.services.values()]
    assert mounts == [({path: "app.db.folder"}, [path]) for path in ("/r.db", "/w.db")]
    assert all("with an empty file" in note.message for note in project.notes)


def test_a_file_that_runs_as_a_copy_stays_one_and_a_new_one_with_content_is_told_the_way():
    first = mounting({"app.db": "rows"}, web=["./app.db:/app.db"])
    assert "--from-docker gives it a volume" in first.notes[0].message
    assert mounting({"app.db": ""}, first, web=["./app.db:/app.db"]).services["web"].copies == {"/app.db": "./app.db"}


def test_a_folder_inside_another_one_is_mounted_wherever_that_is():
    project = mounting(player=["./media:/data:ro"], films=["./media/films:/films"], shows=["./media/tv/new:/tv"])
    player = project.services["player"]
    inner = {"/data/films": "media.films.folder", "/data/tv/new": "media.tv.new.folder"}
    assert player.volumes == {"/data": "media.folder", **inner}
    assert player.settings["read_only"] == ["/data", *inner]
    assert project.services["films"].volumes == {"/films": "media.films.folder"}


def test_a_mount_of_its_own_hides_the_inner_folder_as_under_docker():
    project = mounting(player=["./media:/data", "./other:/data/tv"], shows=["./media/tv/new:/tv"])
    assert project.services["player"].volumes == {"/data": "media.folder", "/data/tv": "other.folder"}


def test_an_inner_folder_stays_inside_from_a_computer_whose_variables_put_it_elsewhere():
    mounts = {"player": ["${MEDIA:-./media}:/data"], "films": ["${FILMS:-./films}:/films"]}
    first = mounting(environ={"MEDIA": "/srv/media", "FILMS": "/srv/media/films"}, **mounts)
    volumes = {"/data": "srv.media.host", "/data/films": "srv.media.films.host"}
    assert first.services["player"].volumes == mounting({}, first, **mounts).services["player"].volumes == volumes


def test_volumes_that_run_side_by_side_stay_so_from_a_computer_that_has_one_in_the_other():
    mounts = {"player": ["${MEDIA:-./media}:/data"], "films": ["${FILMS:-./films}:/films"]}
    later = mounting({}, mounting(**mounts), environ={"MEDIA": "/srv/media", "FILMS": "/srv/media/films"}, **mounts)
    assert later.services["player"].volumes == {"/data": "media.folder"}


def test_a_small_read_only_part_of_a_folder_with_data_moves_in_with_it():
    files = {"data/public/index.html": "page"}
    project = mounting(files, app=["./data:/data"], proxy=["./data/public:/html:ro"], choices=MOVING_IN)
    assert project.services["proxy"].volumes == {"/html": "data.public.folder"}
    assert project.services["app"].volumes["/data/public"] == "data.public.folder"


def test_a_small_read_only_folder_around_data_moves_in_with_it():
    files = {"media/index": "list", "media/films/a": "film"}
    project = mounting(files, player=["./media:/data:ro"], films=["./media/films:/films"], choices=MOVING_IN)
    assert project.services["player"].volumes == {"/data": "media.folder", "/data/films": "media.films.folder"}
