"""What the mounts of a Compose file mean with ``--from-docker``."""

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
