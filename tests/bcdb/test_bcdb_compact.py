"""Compacting: unused pages go back to the disk, nobody else has the store meanwhile, and no change is lost."""

import os
import threading

import pytest

from workloadmanager.bcdb import CompactionResult, compact_store, open_store
from workloadmanager.bcdb.tables._view import INDEX
from workloadmanager.errors import Conflict, InputError, NotFound

from .stores import count, insert, interrupt_at


@pytest.fixture
def loose(tmp_path):
    """A store of which most pages are not in use."""
    with open_store(tmp_path / "store") as store:
        store.write(insert(*range(1, 31)))
        loosen(store)
    return tmp_path / "store"


def loosen(store):
    store.write(lambda transaction: transaction.put_document("large", 1, bytes(2_000_000)))
    store.write(lambda transaction: transaction.delete_document("large", 1))


def is_whole(directory, last=30):
    """Look for everything in a store, and for nothing beside it."""
    assert sorted(path.name for path in directory.iterdir()) == ["data.mdb", "lock.mdb"]
    with open_store(directory) as store, store.read() as reader:
        assert list(reader.find_ids()) == list(range(1, last + 1))
        return store.check() == []


def test_what_is_not_in_use_goes_back_to_the_disk(loose):
    """Again and again, and everything else is there as before; one that is compact stays as it is."""
    for number in (31, 32, 33):
        done = compact_store(loose)
        assert done.after < 200_000 < 2_000_000 < done.before
        found = (loose / "data.mdb").stat()
        assert (found.st_size, found.st_mode & 0o777) == (done.after, 0o600)
        assert compact_store(loose) == CompactionResult(done.after, done.after)
        assert (loose / "data.mdb").stat().st_ino == found.st_ino
        with open_store(loose) as store:
            store.write(insert(number))
            loosen(store)
    assert is_whole(loose, 33)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")
def test_what_root_makes_in_a_store_belongs_to_the_owner_of_the_store(loose):
    """As the service that uses it may be another user's."""
    os.chown(loose, 65534, 65534)
    (loose / "lock.mdb").unlink()
    compact_store(loose)
    assert [(path.owner(), path.group()) for path in loose.iterdir()] == 2 * [(loose.owner(), loose.group())]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")
def test_root_takes_no_file_from_the_service_if_the_folder_is_of_root(loose):
    """As a volume of a container often is. Each file also keeps its group."""
    for path in loose.iterdir():
        os.chown(path, 65534, 12)
    open_store(loose).close()
    compact_store(loose)
    assert [(path.stat().st_uid, path.stat().st_gid) for path in loose.iterdir()] == 2 * [(65534, 12)]


@pytest.mark.process
def test_a_store_that_is_open_is_refused(loose, python):
    """It would go on with the old file. The sentence names the process."""
    with open_store(loose), pytest.raises(Conflict, match="open in this process already"):
        compact_store(loose)
    program = """
import sys
from workloadmanager.bcdb import open_store

with open_store(sys.argv[1]):
    print("open", flush=True)
    sys.stdin.readline()
"""
    other = python(program, loose)
    assert other.stdout.readline() == "open\n"
    with pytest.raises(Conflict, match=f"is open in process {other.pid}; stop it and try again"):
        compact_store(loose)
    other.communicate("\n")
    assert is_whole(loose)


def test_who_opens_the_store_meanwhile_has_the_new_file(loose):
    """Another thread of this process waits as another process does."""
    begun, opened = threading.Event(), threading.Event()

    def open_it():
        begun.set()
        with open_store(loose) as store:
            opened.set()
            store.write(count)

    thread = threading.Thread(target=open_it)

    def look(_done, _total):
        if not begun.is_set():
            thread.start()
            assert begun.wait(30)
        assert not opened.is_set()

    compact_store(loose, look)
    thread.join(30)
    with open_store(loose) as store, store.read() as reader:
        assert reader.number("counted") == 1


def test_a_store_that_is_not_compacted_keeps_its_file(loose, tmp_path):
    """Whoever interrupts it; where the store does not agree with itself; and nothing is made where nothing is."""
    before = (loose / "data.mdb").stat().st_ino
    with pytest.raises(KeyboardInterrupt):
        compact_store(loose, interrupt_at(0))
    assert is_whole(loose)
    with open_store(loose) as store, store._writing() as tables:
        tables.delete(INDEX, tables.first(INDEX))
    with pytest.raises(Conflict, match="is inconsistent"):
        compact_store(loose)
    assert (loose / "data.mdb").stat().st_ino == before
    with pytest.raises(InputError, match="in memory has no file"):
        compact_store(":memory:")
    with pytest.raises(NotFound, match=r"no store at .*typo"):
        compact_store(tmp_path / "typo")
    assert list(tmp_path.iterdir()) == [loose]
