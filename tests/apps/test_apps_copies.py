"""What ``cp`` does on the customer's computer with the archive from a node."""

import io
import os
import subprocess
import sys
import tarfile
from tarfile import DIRTYPE, REGTYPE, SYMTYPE

import pytest

from workloadmanager.apps import receive_files
from workloadmanager.errors import Conflict, Unavailable

pytestmark = pytest.mark.process

RECEIVE = """import pathlib, sys
from workloadmanager.apps import receive_files
receive_files(lambda write: write(sys.stdin.buffer.read()), "top", pathlib.Path(sys.argv[1]), keeps_owners=False)"""


def pack(kinds, mode=0o755):
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, kind in ({"": DIRTYPE} | kinds).items():
            member = tarfile.TarInfo(f"top/{name}")
            member.type = kind
            member.mode = mode
            member.linkname = "elsewhere" if kind == SYMTYPE else ""
            archive.addfile(member)
    return stream.getvalue()


def receive(kinds, target):
    receive_files(lambda write: write(pack(kinds)), "top", target, keeps_owners=False)


@pytest.mark.parametrize(
    ("name", "kind"),
    [
        ("file", DIRTYPE),
        ("file", SYMTYPE),
        ("folder", REGTYPE),
        ("link", DIRTYPE),
        ("link", REGTYPE),
        ("pipe", REGTYPE),
    ],
)
def test_a_thing_of_another_kind_deep_in_a_tree_is_named_and_nothing_changes(tmp_path, name, kind):
    (tmp_path / "deep/folder").mkdir(parents=True)
    (tmp_path / "deep/file").touch()
    (tmp_path / "deep/link").symlink_to("folder")
    os.mkfifo(tmp_path / "deep/pipe")
    before = {path: path.lstat().st_ino for path in tmp_path.rglob("*")}
    with pytest.raises(Conflict, match=f"{tmp_path}/deep/{name}: "):
        receive({"a": REGTYPE, f"deep/{name}": kind, "z": REGTYPE}, tmp_path)
    assert {path: path.lstat().st_ino for path in tmp_path.rglob("*")} == before


def test_files_and_links_replace_their_own_kind(tmp_path):
    (tmp_path / "file").write_text("old")
    (tmp_path / "link").symlink_to(".")
    receive({"file": REGTYPE, "link": SYMTYPE}, tmp_path)
    assert ((tmp_path / "file").read_text(), (tmp_path / "link").readlink().name) == ("", "elsewhere")


@pytest.mark.parametrize("name", ["new", "."])
def test_read_only_folders_arrive_without_the_rights_of_root(tmp_path, name):
    ordinary = [] if os.getuid() else ["unshare", "--user"]
    archive = pack({"inner": DIRTYPE, "inner/file": REGTYPE}, mode=0o500)
    subprocess.run([*ordinary, sys.executable, "-c", RECEIVE, tmp_path / name], input=archive, check=True)
    assert (tmp_path / name / "inner/file").exists()
    assert [path.stat().st_mode & 0o777 for path in tmp_path.iterdir()] == [0o500]


def test_folders_that_are_nested_too_deeply_for_a_path_are_refused_and_leave_nothing(tmp_path):
    with pytest.raises(Unavailable, match="top/d/d/"):
        receive({"d/" * 1100: DIRTYPE, "d/" * 3000: DIRTYPE}, tmp_path)
    assert list(tmp_path.iterdir()) == []
