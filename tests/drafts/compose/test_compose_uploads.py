"""Which mounted files are sent, by which way and with which modes, also from a clone that lacks what git ignores."""

import os
import subprocess
import time
from dataclasses import replace

import pytest
from support.composing import problems_of, project_of, service_with

from workloadmanager.drafts import DeployedProject, folder_at
from workloadmanager.drafts.building._folders import pack_folders
from workloadmanager.drafts.building._key_files import KeyDetector
from workloadmanager.drafts.compose import read_project_spec
from workloadmanager.drafts.compose._project import VolumeFiles
from workloadmanager.rules import EmbeddedFile
from workloadmanager.rules.reservation._files import MAX_PROJECT_BYTES, describe_file

LARGE = "x" * 200_000
DATA = service_with("volumes: ['./data:/data']")


class Clone:
    """A project in a repository of git."""

    def __init__(self, path):
        self.path = path
        subprocess.run(["git", "init", "--quiet", path], check=True)
        (path / "data").mkdir()

    def write(self, files, mode=0o644):
        for name, text in files.items():
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name).write_text(text)
            (self.path / name).chmod(mode)

    def read(self, deployed=None, text=DATA):
        found = deployed or DeployedProject()
        self.project = project_of(text, folder_at(self.path), find_deployed=lambda _: found, may_keep=True)
        self.packed = pack_folders(self.project, folder_at(self.path), b"seed", KeyDetector())
        self.notes = " ".join(note.message for note in self.project.notes)
        return self.project.services["web"]


@pytest.fixture
def clone(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return Clone(tmp_path / "shop")


def running(*sent, has_data, **more):
    """An app whose volume has got some sealed files."""
    paths = [f"/data/{path}" for path in sent]
    return DeployedProject(
        volumes={"data.folder"},
        mounts={"web": {"/data": "data.folder"}},
        files={"web": paths},
        contents={"web": dict.fromkeys(paths, EmbeddedFile(b"sent"))},
        filled={"web": {"/data": paths}} if sent else {},
        filled_volumes={"data.folder"} if sent else (),
        survey=lambda _: VolumeFiles({}, has_data),
        **more,
    )


def uploaded(folder, *, has_data=False):
    """An app whose volume has got an upload."""
    return replace(
        running(has_data=has_data),
        filled={"web": {"/data": []}},
        filled_volumes={"data.folder"},
        uploads={"web": {"/data": folder.digest}},
        survey=lambda _: VolumeFiles(folder.versions, has_data),
    )


@pytest.mark.parametrize(
    "files",
    [{"data/photo.jpg": LARGE}, {f"data/{number}": "" for number in range(129)}, {"data/Rome, 12:30.jpg": ""}],
    ids=["large", "many", "odd name"],
)
@pytest.mark.parametrize("mode", ["rw", "ro"])
def test_a_folder_that_cannot_be_sealed_is_uploaded_into_a_volume(files, mode):
    web = project_of(service_with(f"volumes: ['./data:/data:{mode}']"), files).services["web"]
    assert (web.files, web.volumes, web.filled) == ({}, {"/data": "data.folder"}, {"/data"})
    assert {f"data/{path}" for path in web.uploads["/data"].files} == files.keys()


def test_only_the_largest_mounts_are_uploaded_and_configs_keep_their_room():
    mounts = "volumes: ['./a:/a', './b:/b'], configs: [c]"
    files = {"a/file": "x" * 50_000, "b/file": "x" * 60_000, "c": "x" * 30_000}
    web = project_of(f"services: {{web: {{image: a, {mounts}}}}}\nconfigs: {{c: {{file: ./c}}}}", files).services["web"]
    assert (list(web.uploads), sorted(web.files)) == (["/b"], ["/a/file", "/c"])


def test_a_large_file_is_uploaded_into_a_volume_of_its_own():
    web = project_of(service_with("volumes: ['./geo.mmdb:/geo.mmdb:ro']"), {"geo.mmdb": LARGE}).services["web"]
    assert (web.single_files, list(web.uploads["/geo.mmdb"].files)) == (["/geo.mmdb"], ["file"])


def test_each_volume_inside_an_uploaded_folder_gets_its_own_files():
    text = (
        service_with("volumes: ['./data:/data', '/data/cache']") + "  b: {image: a, volumes: ['./data/conf:/conf']}\n"
    )
    web = project_of(text, {"data/photo": LARGE, "data/conf/app.ini": "", "data/cache/old": ""}).services["web"]
    assert {target: list(upload.files) for target, upload in web.uploads.items()} == {
        "/data": ["photo"],
        "/data/conf": ["app.ini"],
    }


def test_a_project_whose_uploads_nobody_has_prepared_cannot_be_ordered():
    (problem,) = read_project_spec(project_of(DATA, {"data/photo": LARGE})).problems
    assert "./data has to be uploaded" in problem.message


def test_a_project_past_the_limit_is_refused_before_a_file_is_read(clone):
    clone.write({"data/film": ""})
    os.truncate(clone.path / "data/film", MAX_PROJECT_BYTES + 1)
    (refusal,) = problems_of(DATA, folder_at(clone.path))
    assert "more than 4 GiB and 100,000 files" in refusal.message


def test_a_volume_is_large_enough_for_its_files_and_for_wholly_different_ones(clone):
    clone.write({"data/film": ""})
    os.truncate(clone.path / "data/film", 2**30)
    assert project_of(DATA, folder_at(clone.path)).volumes["data.folder"].size == 3


def test_a_name_that_is_not_utf_8_is_named(clone):
    clone.write({"data/photo": LARGE, os.fsdecode(b"data/caf\xe9"): ""})
    (refusal,) = problems_of(DATA, folder_at(clone.path))
    assert "not UTF-8; rename it" in refusal.message


def test_a_private_key_is_not_uploaded_with_its_folder(clone):
    clone.write({"data/photo": LARGE, "data/shop.conf": f"PrivateKey = {'A' * 43}=\n"})
    clone.read()
    assert list(clone.packed[0].versions) == ["photo"]
    assert "/data/shop.conf is not copied" in clone.notes


def test_an_edit_that_keeps_the_size_and_the_time_of_a_file_is_seen(clone, monkeypatch):
    clone.write({"data/photo": LARGE, "data/page": "one"})
    later = time.time_ns() + 10**10
    monkeypatch.setattr(time, "time_ns", lambda: later)
    clone.read()
    before = (clone.path / "data/page").stat()
    while (clone.path / "data/page").stat().st_ctime_ns == before.st_ctime_ns:
        clone.write({"data/page": "two"})
    os.utime(clone.path / "data/page", ns=(before.st_atime_ns, before.st_mtime_ns))
    clone.read()
    assert clone.packed[0].versions["page"] == describe_file(EmbeddedFile(b"two"))


@pytest.mark.parametrize(("own", "sent"), [(0o600, 0o600), (0o664, 0o644), (0o777, 0o755), (0o666, 0o666)])
def test_a_file_has_its_mode_but_only_666_lets_others_write(clone, own, sent):
    clone.write({"data/file": "text"}, own)
    assert clone.read().files["/data/file"].mode == sent


def test_a_file_of_0_22_keeps_its_mode_until_she_gives_the_flag_of_its_note(clone):
    clone.write({"data/key": "sent"}, 0o600)
    deployed = running("key", has_data=False, default_modes={"web": ["/data/key"]})
    assert clone.read(deployed).files["/data/key"].mode == 0o644
    assert "--delete-data web:/data/key sends 600" in clone.notes
    assert clone.read(replace(deployed, given_up=["web:/data/key"])).files["/data/key"].mode == 0o600


def test_a_new_app_gets_what_git_ignores_and_the_plan_can_name_it(clone):
    clone.write({".gitignore": "*.env\n.DS_Store", "data/app.env": "", "data/app.ini": "", "data/.DS_Store": ""})
    assert sorted(clone.read().files) == ["/data/app.env", "/data/app.ini"]
    assert clone.project.ignored_files == ["data/app.env"]


@pytest.mark.parametrize("has_data", [True, False])
def test_a_running_app_gets_its_first_ignored_files_only_if_she_agrees(clone, has_data):
    clone.write({".gitignore": "uploads/", "data/app.ini": "", "data/rule": "", "data/uploads/test.png": LARGE})
    web = clone.read(running("app.ini", has_data=has_data))
    assert (sorted(web.files), clone.project.objections) == (["/data/app.ini", "/data/rule"], [])
    assert "--delete-data web:/data/uploads sends it" in clone.notes
    assert clone.read(running("app.ini", has_data=has_data, given_up=["web:/data/uploads"])).uploads


def test_new_pages_in_an_ignored_folder_are_sent_or_refused_and_never_held_back(clone):
    clone.write({".gitignore": "data/", "data/old.html": "", "data/new.html": ""})
    assert "/data/new.html" in clone.read(running("old.html", has_data=False)).files
    assert not clone.project.objections

    clone.read(running("old.html", has_data=True))
    (refusal,) = clone.project.objections
    assert "--delete-data web:/data/new.html" in refusal.message
    skipping = DATA + refusal.message.partition("list it under ")[2]
    assert list(clone.read(running("old.html", has_data=True), skipping).files) == ["/data/old.html"]
    assert (clone.project.objections, clone.notes) == ([], "")


@pytest.mark.parametrize(("has_data", "sent"), [(True, []), (False, ["/data/rule"])])
def test_without_git_a_folder_in_which_only_the_app_has_files_gets_none(clone, has_data, sent):
    (clone.path / ".git").rename(clone.path / "no git")
    clone.write({"data/rule": ""})
    assert list(clone.read(running(has_data=has_data)).files) == sent


def test_the_unreadable_data_of_a_local_container_does_not_block_an_app_that_has_got_none(clone):
    os.mkfifo(clone.path / "data/mysql.sock")
    assert not clone.read(running(has_data=True)).files


def test_a_clone_deletes_what_she_has_deleted_and_not_what_git_ignores(clone):
    clone.write({".gitignore": "private/", "data/app.ini": ""})
    deployed = running("app.ini", "deleted.ini", "private/a.conf", has_data=True)
    assert sorted(clone.read(deployed).files) == ["/data/app.ini", "/data/private/a.conf"]
    assert "--delete-data web:/data/private/a.conf deletes it" in clone.notes
    assert list(clone.read(replace(deployed, given_up=["web:/data/private"])).files) == ["/data/app.ini"]


def test_a_page_that_a_build_no_longer_makes_goes_from_an_ignored_folder(clone):
    clone.write({".gitignore": "data/", "data/index.html": ""})
    assert list(clone.read(running("index.html", "old.html", has_data=False)).files) == ["/data/index.html"]


def test_a_clone_signs_the_same_upload_although_it_lacks_an_ignored_file_or_the_whole_folder(clone):
    clone.write({".gitignore": "*.conf", "data/photo": LARGE, "data/private.conf": "secret"})
    first = clone.read().settings["uploads"]
    deployed = uploaded(clone.packed[0])
    (clone.path / "data/private.conf").unlink()
    assert clone.read(deployed).settings["uploads"] == first
    (clone.path / "data").rename(clone.path / "away")
    assert clone.read(deployed).settings["uploads"] == first


def test_a_folder_that_has_grown_too_large_in_a_clone_takes_the_sealed_ignored_files_along(clone):
    clone.write({".gitignore": "*.conf", "data/photo": LARGE})
    clone.read(running("private.conf", has_data=False))
    assert clone.packed[0].versions["private.conf"] == describe_file(EmbeddedFile(b"sent"))
