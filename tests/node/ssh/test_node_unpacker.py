"""What an import does to the files that a folder has, also if its archive is cut off."""

import io
import os
import sys
import tarfile

import pytest

from workloadmanager.node.ssh._unpacker import carry_out  # private: its program needs a container

OLD = {"db": "old", "db-wal": "old log", "db-shm": "old index", "other": "other", "other-wal": "other log"}
OTHERS = {"other": "other", "other-wal": "other log"}


def pack(files):
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, text in files.items():
            member = tarfile.TarInfo(name)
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
