"""What an import does to the files that a folder has, also if its archive is cut off."""

import io
import os
import sys
import tarfile
from pathlib import Path

import pytest

from workloadmanager.apps import pack_files
from workloadmanager.node.ssh._unpacker import carry_out  # private: its program needs a container

OLD = {"db": "old", "db-wal": "old log", "db-shm": "old index", "other": "other", "other-wal": "other log"}
OTHERS = {"other": "other", "other-wal": "other log"}


def pack(files, kind=tarfile.REGTYPE):
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            member.type = kind
            member.size = len(text)
            member.uid = os.getuid()
            archive.addfile(member, io.BytesIO(text.encode()))
    return stream.getvalue()


@pytest.fixture
def unpack(tmp_path, monkeypatch):
    """Does steps of an import into a folder with the `OLD` files, and returns what that has then."""
    folder = tmp_path / "data"
    folder.mkdir()
    monkeypatch.chdir(folder)
    for name, text in OLD.items():
        (folder / name).write_text(text)

    def unpack(archive, *steps, mounts=()):
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(archive)))
        for step in steps:
            carry_out(step, folder, {folder / name for name in mounts})
        return {path.name: path.is_file() and path.read_text() for path in folder.iterdir()}

    return unpack


@pytest.mark.parametrize("names", [["db"], ["db", "db-wal"], ["db-wal", "db"], ["db-journal", "db", "more"]])
def test_a_merged_database_has_only_the_logs_of_its_archive(unpack, names):
    files = {name: f"new {name}" for name in names}
    assert unpack(pack(files), "merge") == files | OTHERS


def test_a_merge_that_is_cut_within_a_database_leaves_the_earlier_one_with_its_logs(unpack):
    with pytest.raises(tarfile.ReadError):
        unpack(pack({"db-wal": "new log", "db": "new" * 1000})[:2048], "merge")
    assert unpack(b"", "discard") == OLD


def test_a_merge_that_is_cut_between_a_log_and_its_database_leaves_the_earlier_log(unpack):
    unpack(pack({"db-wal": "new log", "db": "new"})[:1024], "merge")
    assert unpack(b"", "discard") == OLD


def test_a_replacement_leaves_only_the_files_of_its_archive(unpack):
    assert unpack(pack({"db": "new"}), "stage", "swap") == {"db": "new"}


@pytest.mark.parametrize("length", [0, 513, 1024, 1100, 2048, 2560])
def test_a_replacement_that_is_cut_anywhere_changes_nothing(unpack, length):
    with pytest.raises(tarfile.ReadError):
        unpack(pack({"db": "new", "more": "new"})[:length], "stage")
    assert unpack(b"", "discard") == OLD


def test_a_folder_with_another_volume_in_it_is_not_replaced(unpack):
    unpack(pack({"inner/file": "new"}), "merge")
    with pytest.raises(ValueError, match="inner is a mount of its own"):
        unpack(pack({"db": "new"}), "stage", mounts=["inner"])


@pytest.mark.parametrize("name", ["volume/db", "link/db"])
def test_a_copy_that_is_cut_in_a_volume_below_its_folder_leaves_the_earlier_file_and_names_it(unpack, name):
    unpack(pack({"volume/db": "old"}), "add")
    Path("link").symlink_to("volume")
    with pytest.raises(tarfile.ReadError) as cut:
        unpack(pack({name: "new" * 1000})[:2048], "add", mounts=["volume"])
    unpack(b"", "discard", mounts=["volume"])
    assert {path.name: path.read_text() for path in Path("volume").iterdir()} == {"db": "old"}
    assert cut.value.__notes__ == [str(Path(name).absolute())]


@pytest.mark.parametrize("step", ["compare", "add"])
@pytest.mark.parametrize(
    ("name", "kind"),
    [
        ("db", tarfile.DIRTYPE),
        ("db", tarfile.SYMTYPE),
        ("db", tarfile.FIFOTYPE),
        ("inner", tarfile.REGTYPE),
        ("inner/link", tarfile.DIRTYPE),
        ("inner/link", tarfile.REGTYPE),
    ],
)
def test_a_copy_replaces_nothing_of_another_kind(unpack, step, name, kind):
    Path("inner").mkdir()
    Path("inner/link").symlink_to("..")
    before = os.lstat(name)
    with pytest.raises(ValueError, match="cannot replace"):
        unpack(pack({name: ""}, kind), step)
    assert os.lstat(name) == before


def test_a_comparison_changes_nothing(unpack):
    assert unpack(pack({"db": "", "more": ""}), "compare") == OLD


def test_an_import_replaces_a_file_with_a_folder(unpack):
    unpack(pack({"db": ""}, tarfile.DIRTYPE), "merge")
    assert Path("db").is_dir()


def test_a_volume_is_filled_without_its_device_files_which_are_named(unpack, capsys):
    devices = pack({"urandom": ""}, tarfile.CHRTYPE)[: tarfile.BLOCKSIZE]
    assert unpack(devices + pack({"mail": "hello"}), "fill") == OLD | {"mail": "hello"}
    assert "urandom" in capsys.readouterr().out


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
@pytest.mark.parametrize(("keeps_owners", "expected"), [(False, 1000), (True, 0)])
def test_a_copy_leaves_what_it_replaces_to_its_owner_unless_it_brings_its_own(unpack, tmp_path, keeps_owners, expected):
    for top in ("data", "hers"):
        (tmp_path / top / "conf").mkdir(parents=True)
        (tmp_path / top / "conf/users").touch(0o600)
    (tmp_path / "hers/conf/new").touch()
    replaced = [tmp_path / "data/conf", tmp_path / "data/conf/users"]
    for path in replaced:
        os.chown(path, 1000, 1000)
    unpack(b"".join(pack_files({"conf": tmp_path / "hers/conf"}, keeps_owners=keeps_owners)), "add")
    assert [(path.stat().st_uid, path.stat().st_gid) for path in replaced] == [(expected, expected)] * 2
    assert (tmp_path / "data/conf/new").stat().st_uid == 0
