"""Backups: one moment of a store, made while others write, and restored into a new store, whole or not at all."""

import contextlib
import fcntl
import hashlib
import json
import mmap
import os
import threading
from functools import partial

import pytest

from workloadmanager.bcdb import (
    LAYOUT,
    compact_store,
    examine_store,
    open_store,
    restore_store,
    store_exists,
    upgrade_store,
)
from workloadmanager.bcdb.tables._view import INDEX
from workloadmanager.errors import Conflict, InputError, Internal, NotFound, Unavailable

from .stores import count, insert, interrupt_at, record

PAGE = mmap.PAGESIZE
"""The bytes of a page of LMDB, which takes those of the system."""


@pytest.fixture
def filled(tmp_path):
    """A store on disk with reservations, a queue and documents."""

    def fill(transaction):
        for number in range(1, 41):
            transaction.insert(record(number, state=number % 7, nodes=(f"node-{number % 5}",), body=bytes(500)))
        transaction.enqueue("node-1", 1, 1)
        for number in range(1, 4):
            transaction.put_document("user", number, b"user", unique={"name": f"user {number}"})

    with open_store(tmp_path / "store") as store:
        store.write(fill)
        yield store


@pytest.fixture
def saved(tmp_path, filled):
    """A folder with a backup and an archive of that store."""
    filled.backup(tmp_path / "backup")
    with (tmp_path / "archive").open("wb") as stream:
        filled.export(stream)
    return tmp_path


def names(folder):
    """Return the names of what is in a folder."""
    return sorted(path.name for path in folder.iterdir())


def test_a_backup_says_what_it_is(tmp_path, filled):
    """In a file beside the copy; the digest is that of the copy. Everything is for its owner alone."""
    folder, progress_calls = tmp_path / "backup", []
    folder.mkdir(mode=0o700)  # an empty one may be there
    backup = filled.backup(folder, progress=lambda done, total: progress_calls.append((done, total)))
    data = (folder / "data.mdb").read_bytes()
    assert json.loads((folder / "backup.json").read_text()) == {
        "format": "workloadmanager.backup",
        "version": 1,
        "layout": LAYOUT,
        "made": backup.made,
        "size": len(data),
        "sha256": hashlib.sha256(data).hexdigest(),
        "reservations": 40,
        "last_id": 40,
        "documents": 3,
        "verified": True,
        "store_id": backup.store_id,
    }
    assert progress_calls == [(44, 44), (backup.size, backup.size)]
    modes = {path.name: path.stat().st_mode & 0o777 for path in (folder, *folder.iterdir())}
    assert modes == {"backup": 0o700, "data.mdb": 0o600, "backup.json": 0o600}
    assert names(tmp_path) == ["backup", "store"]
    with filled.read() as reader:
        assert reader.last_backup() == backup.made


def test_a_compact_backup_leaves_out_what_is_not_in_use(tmp_path, filled):
    filled.write(lambda transaction: transaction.put_document("large", 1, bytes(1_000_000)))
    filled.write(lambda transaction: transaction.delete_document("large", 1))
    whole = filled.backup(tmp_path / "whole")
    compact = filled.backup(tmp_path / "compact", compact=True)
    assert compact.size < whole.size - 900_000
    restore_store(tmp_path / "compact", tmp_path / "restored")
    with open_store(tmp_path / "restored") as store:
        store.write(insert(41))
        assert store.check() == []


def test_a_backup_can_be_read_as_a_store_and_takes_no_change(saved):
    with open_store(saved / "backup") as store:
        assert store.check() == []
        with pytest.raises(Unavailable, match="is a backup"):
            store.write(insert(41))
        assert store.backup(saved / "second").reservations == 40
    with pytest.raises(Unavailable, match="is a backup"):
        compact_store(saved / "backup")
    assert restore_store(saved / "backup", saved / "restored").reservations == 40


def test_a_store_that_was_once_a_backup_and_has_changed_since_stays_in_use(saved, filled):
    (saved / "store/backup.json").write_bytes((saved / "backup/backup.json").read_bytes())
    filled.close()
    with open_store(saved / "store") as store:
        store.write(insert(41))
        assert store.backup(saved / "second").reservations == 41


def test_a_backup_is_of_one_moment_while_others_write(tmp_path, filled):
    """Two counters that always move together are the same in every backup, and none of them stops the writer."""
    stop = threading.Event()

    def both(transaction):
        transaction.next_number("one")
        transaction.put_document("noise", transaction.next_number("two"), bytes(3000))

    def write():
        while not stop.is_set():
            filled.write(both)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        for number in range(4):
            filled.backup(tmp_path / f"backup-{number}", compact=bool(number % 2))
    finally:
        stop.set()
        thread.join()
    with filled.read() as reader:
        stands = [reader.number("one")]
    for number in (3, 2, 1, 0):
        with open_store(tmp_path / f"backup-{number}") as copy, copy.read() as reader:
            assert copy.check() == []
            assert reader.number("one") == reader.number("two") == len(list(reader.documents("noise")))
            stands.append(reader.number("one"))
    assert stands == sorted(stands, reverse=True)


def test_a_backup_needs_a_folder_to_be_in_and_a_store_on_disk(tmp_path, filled):
    """A typo in a path makes no new folders."""
    with pytest.raises(InputError, match=r"there is no folder .*typo; make it"):
        filled.backup(tmp_path / "typo" / "backup")
    with open_store(":memory:") as store, pytest.raises(InputError, match=r"has a file .* export"):
        store.backup(tmp_path / "backup")
    with pytest.raises(Internal, match="cannot wait for another"):
        filled.write(lambda _: filled.backup(tmp_path / "backup"))
    assert names(tmp_path) == ["store"]


def test_a_path_that_the_system_refuses_is_an_error_of_ours(tmp_path, filled):
    """A name that is too long fails as a folder that the user cannot enter does, and for root too."""
    refused = tmp_path / ("x" * 300)
    for use in (filled.backup, compact_store, upgrade_store, examine_store):
        for path in (refused, refused / "inner"):
            with pytest.raises(Unavailable, match="File name too long"):
                use(path)
    with pytest.raises(Unavailable, match="cannot be read: File name too long"):
        restore_store(refused, tmp_path / "new")


@pytest.mark.parametrize("name", ["a\0b", "a\ud800b"])
def test_a_path_that_no_file_can_have_is_refused(tmp_path, filled, name):
    """`store_exists` leaves that to `open_store`."""
    filled.backup(tmp_path / "backup")
    assert store_exists(tmp_path / name)
    for use in (open_store, filled.backup, compact_store, partial(restore_store, tmp_path / "backup")):
        with pytest.raises(InputError, match="needs a path"):
            use(tmp_path / name)


def test_a_store_that_does_not_agree_with_itself_gets_no_verified_backup(tmp_path, filled):
    """Unless the operator says that it is to be as it is; that one is not restored."""
    with filled._writing() as tables:
        tables.delete(INDEX, tables.first(INDEX))
    with pytest.raises(Conflict, match=r"is inconsistent: .*rebuild"):
        filled.backup(tmp_path / "backup")
    assert names(tmp_path) == ["store"]
    assert not filled.backup(tmp_path / "backup", verify=False).verified
    with pytest.raises(Conflict, match="is inconsistent"):
        restore_store(tmp_path / "backup", tmp_path / "restored")


def test_what_a_killed_backup_left_is_removed_by_the_next(tmp_path, filled):
    """Also if the next is refused, because the killed one had got so far that its backup is there."""
    left = tmp_path / ".backup.unfinished"
    for _ in range(2):
        (left / "old").mkdir(parents=True)
        with contextlib.suppress(Conflict):
            filled.backup(tmp_path / "backup")
        assert names(tmp_path) == ["backup", "store"]


def test_two_backups_do_not_meet_at_one_place(tmp_path, filled):
    left = tmp_path / ".backup.unfinished"
    left.mkdir()
    descriptor = os.open(left, os.O_RDONLY)
    fcntl.flock(descriptor, fcntl.LOCK_EX)
    with pytest.raises(Conflict, match="another process is creating"):
        filled.backup(tmp_path / "backup")
    os.close(descriptor)
    assert left.exists()


@pytest.mark.parametrize("replace", [False, True])
def test_what_a_killed_restore_left_is_removed_by_the_next_also_if_a_store_is_there_now(saved, replace):
    restore_store(saved / "backup", saved / "restored")
    left = saved / ".restored.unfinished"
    (left / "old").mkdir(parents=True)
    with contextlib.nullcontext() if replace else pytest.raises(Conflict, match="there is something at"):
        restore_store(saved / "backup", saved / "restored", replace=replace)
    assert not left.exists()


def test_a_refused_restore_leaves_the_folder_of_one_that_still_runs(saved):
    restore_store(saved / "backup", saved / "restored")
    left = saved / ".restored.unfinished"
    left.mkdir()
    descriptor = os.open(left, os.O_RDONLY)
    fcntl.flock(descriptor, fcntl.LOCK_EX)
    with pytest.raises(Conflict, match="there is something at"):
        restore_store(saved / "backup", saved / "restored")
    os.close(descriptor)
    assert left.exists()


@pytest.mark.parametrize("source", ["backup", "archive"])
def test_what_was_saved_becomes_a_store(saved, source):
    """It holds the same, is for its owner alone, and skips many ids; what was saved stays as it is."""
    before = {path: path.read_bytes() for path in (saved / "backup").iterdir()}
    contents = restore_store(saved / source, saved / "restored")
    assert (contents.reservations, contents.last_id, contents.documents) == (40, 40, 3)
    assert (saved / "restored").stat().st_mode & 0o777 == 0o700
    assert (saved / "restored" / "data.mdb").stat().st_mode & 0o777 == 0o600
    with open_store(saved / "restored") as store, store.read() as reader:
        assert store.check() == []
        assert [found.id for found in reader.find()] == list(range(1, 41))
        assert list(reader.pending("node-1")) == [(1, 1)]
        assert list(reader.lookup("user", "name", "user 2")) == [2]
        assert store.write(lambda transaction: transaction.next_number("reservation")) > 10_040
    assert {path: path.read_bytes() for path in (saved / "backup").iterdir()} == before


def refused(saved, kind, says):
    """Restore a backup that is to be refused; nothing is left of that."""
    with pytest.raises(kind, match=says):
        restore_store(saved / "backup", saved / "restored")
    assert names(saved) == ["archive", "backup", "store"]


def test_a_backup_of_which_a_bit_changed_is_refused(saved):
    """Or one that was cut. LMDB itself has no sums over its pages, and would read it."""
    file = saved / "backup" / "data.mdb"
    whole = file.read_bytes()
    for position in (0, 100, 5000, len(whole) - 1):
        file.write_bytes(whole[:position] + bytes([whole[position] ^ 1]) + whole[position + 1 :])
        refused(saved, InputError, "was changed after it was made; restore another")
    file.write_bytes(whole[: len(whole) // 2])
    refused(saved, InputError, "was changed after it was made; restore another")


def say(saved, **changed):
    """Let a backup say something else of itself."""
    file = saved / "backup" / "backup.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | changed))


def test_a_backup_that_says_something_else_is_refused(saved):
    """Before anything of it is copied; so is the folder of a store, and what is not there."""
    for changed, says in (
        ({"layout": LAYOUT + 1}, f"has layout {LAYOUT + 1}, and this version reads layouts up to {LAYOUT}"),
        ({"version": 2}, "a backup of another version"),
        ({"version": 1, "format": "something"}, "a backup of another version"),
        ({"sha256": 7}, r"is not a backup: .* make a backup of a store with `bcdb backup`"),
    ):
        say(saved, **changed)
        refused(saved, InputError, says)
    for source, kind, says in (
        ("store", InputError, "is not a backup"),
        ("typo", NotFound, r"there is no backup .*typo"),
    ):
        with pytest.raises(kind, match=says):
            restore_store(saved / source, saved / "restored")


def test_damage_that_was_saved_is_found(saved):
    """A page may have been damaged before an unverified backup was made; LMDB could end the process over it."""
    file = saved / "backup" / "data.mdb"
    data = bytearray(file.read_bytes())
    for page in range(2, len(data) // PAGE):
        data[page * PAGE : page * PAGE + 16] = bytes(16)
    file.write_bytes(data)
    say(saved, sha256=hashlib.sha256(data).hexdigest())
    refused(saved, Unavailable, "is damaged on disk: .* load the last archive or backup")
    file.unlink()
    refused(saved, Unavailable, "cannot be copied: No such file")


@pytest.mark.parametrize("work", ["backup", "restore a backup", "restore an archive"])
def test_what_is_interrupted_leaves_nothing(saved, filled, work):
    """At whatever it tells last; the store goes on. What comes to the place meanwhile is left as it is."""
    source, target = saved / work.rpartition(" ")[2], saved / "target"

    def run(progress):
        filled.backup(target, progress=progress) if work == "backup" else restore_store(source, target, progress)

    for turn in range(2):
        with pytest.raises(KeyboardInterrupt):
            run(interrupt_at(turn))
        assert names(saved) == ["archive", "backup", "store"]

    def come(_done, _total):
        target.mkdir(exist_ok=True)
        (target / "precious").touch()

    with pytest.raises(Conflict, match=r"there is something at .*target already"):
        run(come)
    assert names(saved) == ["archive", "backup", "store", "target"]
    assert names(target) == ["precious"]
    assert filled.write(count) == 1


@pytest.mark.parametrize("counter", ["user", "farm", "reservation"])
def test_each_restore_of_a_backup_goes_on_with_other_ids(saved, counter):
    next_ids = set()
    for name in ("first", "second", "third"):
        restore_store(saved / "backup", saved / name)
        with open_store(saved / name) as store:
            next_ids.add(store.write(lambda transaction: transaction.next_number(counter)))
    assert len(next_ids) > 1
    assert min(next_ids) > 1000
    if counter == "user":  # nodes derive the UIDs of a customer from this remainder
        assert all(1000 < tid % 32_767 <= 3000 for tid in next_ids)
