"""The rules by which the customer's files enter a volume hold for any history, also if the node dies at any rename."""

import os
import stat
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from workloadmanager.node.containers._volume_populate import make_folder
from workloadmanager.node.files.syncing._merge import VolumeMerge
from workloadmanager.node.files.syncing._sent_files import SentFiles
from workloadmanager.rules import EmbeddedFile
from workloadmanager.rules.hosting._data_layout import RECORD_FOLDER

PATHS = st.sampled_from(["a", "b", "conf/c"])
DATABASE = b"SQLite format 3\0"


class Crash(BaseException):
    """The end of the agent, which no handler sees."""


class Volume:
    """A folder in memory, where a sync takes no time."""

    def __init__(self, root):
        self.root = Path(root)

    def merge(self, version, files, service="web", services=("web", "worker")):
        filling = VolumeMerge(self.root, service, version, os.getuid())
        filling.take_over(services)
        filling.merge(SentFiles.of({path: EmbeddedFile(content) for path, content in files.items()}))
        return filling.list_conflicts()

    def write(self, path, content):
        file = self.root / path
        file.parent.mkdir(exist_ok=True)
        file.unlink(missing_ok=True)
        if content is not None:
            file.write_bytes(content)

    def read(self):
        files = (file for file in self.root.rglob("*") if file.is_file() and RECORD_FOLDER not in file.parts)
        return {str(file.relative_to(self.root)): file.read_bytes() for file in files}

    def read_aside(self):
        return {file.read_bytes() for file in self.root.glob(f"{RECORD_FOLDER}/*/**/*") if file.is_file()}


@contextmanager
def new_volume():
    if not hasattr(os, "O_PATH"):
        pytest.skip("nodes run on Linux")
    with TemporaryDirectory(dir="/dev/shm") as root:
        yield Volume(root)


@pytest.fixture
def volume():
    with new_volume() as made:
        yield made


@contextmanager
def crashing_after(renames):
    allowed = iter(range(renames))
    rename = os.rename

    def rename_or_crash(*arguments, **options):
        if next(allowed, None) is None:
            raise Crash
        rename(*arguments, **options)

    with pytest.MonkeyPatch.context() as patch, suppress(Crash):
        patch.setattr(os, "rename", rename_or_crash)
        yield


@settings(max_examples=40, deadline=None)
@given(
    st.lists(
        st.tuples(st.dictionaries(PATHS, st.booleans()), st.dictionaries(PATHS, st.booleans()), st.integers(0, 6)),
        max_size=4,
    )
)
def test_each_file_is_as_the_table_says_and_a_rollback_undoes_the_last_update(rounds):
    """In each round, the program and then the customer write or delete some files, and the update crashes once."""
    with new_volume() as volume:
        hers = {"a": b"hers"}
        volume.merge("first", hers)
        earlier = ("first", hers, volume.read())
        for number, (writes, edits, renames) in enumerate(rounds):
            for path, exists in writes.items():
                volume.write(path, f"program {number} {path}".encode() if exists else None)
            before = volume.read()
            earlier = (str(number - 1) if number else "first", hers, before)
            changed = {path: f"hers {number}".encode() for path, exists in edits.items() if exists}
            removed = {path for path, exists in edits.items() if not exists and before.get(path) == hers.get(path)}
            hers = {path: content for path, content in hers.items() if path not in edits} | changed
            with crashing_after(renames):
                volume.merge(str(number), hers)
            volume.merge(str(number), hers)

            assert volume.read() == {path: before[path] for path in before.keys() - removed} | changed
            replaced = {before[path] for path in changed if before.get(path, b"").startswith(b"program")}
            assert replaced <= volume.read_aside()
        version, files, before = earlier
        volume.merge(version, files)
        assert before.items() <= volume.read().items()
        assert not (files.keys() - before.keys()) & volume.read().keys()


def test_a_file_that_the_program_has_deleted_is_gone_again_after_a_rollback_unless_she_has_sent_it_anew(volume):
    volume.merge("1", {"install": b"1"})
    volume.write("install", None)
    volume.merge("2", {"install": b"2"})
    volume.merge("1", {"install": b"1"})
    assert volume.read() == {}
    for version, content in (("2", b"2"), ("3", b"1"), ("4", b"4"), ("3", b"1")):
        volume.merge(version, {"install": content})
        assert volume.read() == {"install": content}


def test_a_rollback_that_brings_the_file_of_the_program_back_does_not_report_an_edit(volume):
    volume.merge("1", {"users": b""})
    volume.write("users", b"ann")
    assert [conflict.reported_cause for conflict in volume.merge("2", {"users": b"bob"})] == ["edit"]
    volume.write("users", b"bob eve")
    assert [conflict.reported_cause for conflict in volume.merge("1", {"users": b""})] == ["rollback"]
    assert volume.read() == {"users": b"ann"}


def test_an_edit_that_only_looks_like_a_rollback_brings_nothing_back(volume):
    volume.write("flows", b"old flows")
    volume.merge("1", {})
    volume.merge("2", {"flows": b"for tests"})
    volume.write("flows", b"new flows")
    volume.merge("3", {})
    assert volume.read() == {"flows": b"new flows"}


@pytest.mark.parametrize("hers", [{}, {"flows": b"hers"}], ids=["no file", "a file"])
def test_a_failed_update_brings_nothing_back_that_an_earlier_update_has_set_aside(volume, hers):
    volume.merge("1", hers)
    volume.write("flows", b"old flows")
    volume.merge("2", {"flows": b"for tests"})
    volume.merge("3", hers)
    volume.merge("failing", {"flows": b"new"})
    volume.merge("3", hers)
    assert volume.read() == hers
    assert volume.read_aside() == {b"old flows"}


def test_a_service_that_restarts_in_its_earlier_version_undoes_nothing(volume):
    for service in ("web", "worker"):
        volume.merge(f"{service} 1", {"a": b"1"}, service)
    volume.merge("web 2", {"a": b"2"})
    volume.merge("worker 1", {"a": b"1"}, "worker")
    assert volume.read() == {"a": b"2"}


def test_her_edits_follow_a_service_to_its_new_name_and_back(volume):
    first = {"a": b"1", "b": b"1"}
    volume.merge("worker", first, "worker")
    volume.merge("1", first)
    for _attempt in range(2):
        volume.merge("2", {"a": b"2"}, "shop", ["shop", "worker"])
        volume.merge("worker", first, "worker", ["shop", "worker"])
        assert volume.read() == {"a": b"2"}
        volume.merge("1", first)
        assert volume.read() == first


def test_her_log_arrives_only_with_her_database_and_is_never_taken_from_it(volume):
    volume.merge("1", {"app.db": DATABASE + b"1", "app.db-wal": b"rows 1"})
    before = volume.read()
    assert len(before) == 2
    (conflict,) = volume.merge("2", {"app.db": DATABASE + b"2", "app.db-wal": b"rows 2"})
    volume.merge("3", {"app.db": DATABASE + b"3"})
    assert (volume.read(), conflict.cause) == (before, "database")


def test_a_file_can_become_a_folder_and_a_folder_a_file(volume):
    volume.merge("1", {"conf": b"1"})
    volume.merge("2", {"conf/a": b"2"})
    volume.write("conf/made", b"program")
    volume.merge("3", {"conf": b"3"})
    assert (volume.read(), volume.read_aside()) == ({"conf": b"3"}, {b"program"})


def test_a_folder_comes_back_with_a_rollback_after_a_file_has_taken_its_place(volume):
    volume.merge("1", {"conf/a": b"1"})
    assert volume.merge("2", {"conf": b"2"}) == []
    volume.merge("1", {"conf/a": b"1"})
    assert volume.read() == {"conf/a": b"1"}


def test_only_what_a_program_has_written_and_her_new_file_lacks_is_a_clash(volume):
    first = dict.fromkeys(["as sent", "written", "fetched", "deleted", "unchanged", "app.db"], b"1")
    volume.merge("1", first)
    for path in ("written", "fetched", "unchanged", "made"):
        volume.write(path, b"program")
    volume.write("deleted", None)
    volume.write("app.db", DATABASE)
    second = dict.fromkeys([*first, "made", "new"], b"2") | {"fetched": b"program", "unchanged": b"1"}
    digests = SentFiles.of({path: EmbeddedFile(content) for path, content in second.items()}).digests
    assert VolumeMerge(volume.root, "web", "2", os.getuid()).list_clashes(digests) == ["written", "made"]


def test_a_failed_update_leaves_the_files_of_the_program_that_she_has_fetched_and_sent(volume):
    volume.merge("1", {"settings": b"1", "app.db": DATABASE})
    written = {"settings": b"password", "flows": b"made", "app.db": DATABASE + b"rows"}
    for path, content in written.items():
        volume.write(path, content)
    assert volume.merge("2", written) == []
    volume.merge("1", {"settings": b"1", "app.db": DATABASE})
    assert volume.read() == written


def test_what_a_crash_has_left_of_her_files_goes_with_the_next_version(volume):
    with crashing_after(0):
        volume.merge("1", {"a": b"1"})
    volume.merge("2", {"b": b"2"})
    assert not list(volume.root.glob(f"{RECORD_FOLDER}/new-*"))


def test_a_file_that_cannot_be_written_fails_its_version_and_not_the_earlier_one(volume):
    volume.merge("1", {"a": b"1"})
    volume.write("conf", b"program")
    with pytest.raises(RuntimeError, match="your file conf/b cannot be written"):
        volume.merge("2", {"a": b"2", "conf/b": b"2"})
    volume.merge("1", {"a": b"1"})
    assert volume.read() == {"a": b"1", "conf": b"program"}


@pytest.mark.parametrize("record", [b"{", b'{"steps": [{"path": "../victim", "source": "", "aside": "", "base": ""}]}'])
def test_a_record_that_its_tenant_has_written_changes_nothing_outside_of_the_volume(volume, record):
    volume.write("victim", b"of the node")
    volume.write("disk/a", None)
    inner = Volume(volume.root / "disk")
    inner.write(f"{RECORD_FOLDER}/record.json", record)
    inner.merge("1", {"a": b"1"})
    assert volume.read() == {"victim": b"of the node", "disk/a": b"1"}


def test_a_link_that_takes_the_place_of_a_new_folder_is_not_followed(volume, monkeypatch):
    volume.write("victim", b"of the node")
    volume.write("disk/a", None)
    victim = volume.root / "victim"
    victim.chmod(0o600)
    monkeypatch.setattr(os, "mkdir", lambda name, _mode=0, *, dir_fd: os.symlink(victim, name, dir_fd=dir_fd))
    make_folder(volume.root / "disk", "/conf", os.getuid())
    assert stat.S_IMODE(victim.stat().st_mode) == 0o600
