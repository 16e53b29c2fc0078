"""The store on disk: it is there again, it is its owner's alone, and what cannot be opened says why."""

import contextlib
import errno
import fcntl
import gc
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lmdb
import pytest

from workloadmanager.bcdb import LAYOUT, StoreFormat, is_index_problem, open_store, recognise_store
from workloadmanager.bcdb._lmdb import refusal
from workloadmanager.errors import Conflict, InputError, Overloaded, Unavailable

from .stores import count, insert, record


@pytest.fixture
def directory(tmp_path):
    """A directory that is not there yet."""
    return tmp_path / "store"


def test_what_was_stored_is_there_after_opening_again(directory):
    """By a path or its text. The store says what it is, and in which layout."""
    with open_store(str(directory)) as store:
        store.write(insert(1, 2, deadline=5))
        with store.entries() as (_, entries):
            before = list(entries)
    assert recognise_store(directory) == StoreFormat(str(LAYOUT), pages=True)
    with open_store(directory) as store, store.entries() as (_, entries):
        assert list(entries) == before
        assert store.check() == []


def test_a_new_store_is_its_owners_alone(directory):
    """Directories on the way are made; the store's is 0700 and its files 0600."""
    inner = directory / "deeper" / "store"
    with open_store(inner):
        assert inner.stat().st_mode & 0o777 == 0o700
        modes = {path.name: path.stat().st_mode & 0o777 for path in inner.iterdir()}
    assert modes == {"data.mdb": 0o600, "lock.mdb": 0o600}


def test_commits_are_durable(directory):
    """The environment has LMDB's default flags, which sync data and meta page at each commit."""
    with open_store(directory) as store:
        flags = store._tables.environment.flags()  # behind the doorway: durability shows nowhere else
    assert [flags[name] for name in ("sync", "metasync", "writemap", "map_async")] == [True, True, False, False]


def test_a_store_is_opened_once_in_a_process(directory, tmp_path):
    """By whatever path, until it is closed or forgotten; what was submitted is stored first. Others are apart."""
    link = tmp_path / "link"
    link.symlink_to(directory)
    store = open_store(directory)
    for path in (directory, link, directory / ".." / "store"):
        with pytest.raises(Conflict, match="open in this process already"):
            open_store(path)
    with open_store(tmp_path / "other") as other:
        assert other.write(count) == store.write(count) == 1
    thread = store._writer._thread  # behind the doorway: only its end shows that the store was closed
    future = store.submit(count)
    del store
    gc.collect()
    thread.join(10)
    with open_store(link) as again, again.read() as reader:
        assert future.result(10) == reader.number("counted") == 2


def test_a_path_that_is_none_is_refused(directory):
    """The message says what is possible."""
    directory.write_text("a file")
    for path, error, says in (
        ("mysql://localhost/grid", InputError, "this version has no mysql store"),
        (Path("postgresql://host/grid"), InputError, "give the address of a database as a string"),
        ("", InputError, "a store needs a path"),
        ("a\0b", InputError, "a store needs a path"),
        (directory, InputError, "is a file; name the directory"),
        (directory / "deeper", Unavailable, "is not a directory; name the directory"),
    ):
        with pytest.raises(error, match=says):
            open_store(path)


def test_a_folder_whose_name_lmdb_cannot_take_is_refused(tmp_path):
    """As it came from a disk on which names were not UTF-8."""
    with pytest.raises(InputError, match="the name is not UTF-8"):
        open_store(tmp_path / "gr\udcfcn")


@pytest.mark.parametrize("contents", [b"garbage" * 1000, b"short", bytes(8192)], ids=["garbage", "short", "zeros"])
def test_a_file_of_something_else_is_refused(directory, contents):
    """And stays as it is."""
    directory.mkdir()
    (directory / "data.mdb").write_bytes(contents)
    with pytest.raises(Unavailable, match="is not an LMDB database, or its file is damaged; load the last archive"):
        open_store(directory)
    assert (directory / "data.mdb").read_bytes() == contents


@pytest.mark.parametrize("name", [b"other", b"meta", None])
def test_a_database_of_something_else_is_refused(directory, name):
    """Whatever it has in it; and it stays as it is."""
    directory.mkdir()
    with lmdb.open(str(directory), max_dbs=2) as environment:
        inner = None if name is None else environment.open_db(name)
        with environment.begin(write=True, db=inner) as transaction:
            transaction.put(b"meta", b"theirs")
    before = (directory / "data.mdb").read_bytes()
    with pytest.raises(InputError, match="holds an LMDB database of another program; name another directory"):
        open_store(directory)
    assert (directory / "data.mdb").read_bytes() == before


def test_a_store_that_was_cut_is_refused(directory):
    """Reading past the end of its file would kill the process; a new store would hide that everything is gone."""
    with open_store(directory) as store:
        store.write(insert(1, body=bytes(100_000)))
    data = directory / "data.mdb"
    size = data.stat().st_size
    os.truncate(data, size - 4096)
    with pytest.raises(Unavailable, match="is damaged on disk"):
        recognise_store(directory, full=True)
    for left in (size // 2, 0):
        os.truncate(data, left)
        with pytest.raises(Unavailable, match=rf"is cut short: data\.mdb has {left} bytes.*; load the last archive"):
            open_store(directory)
        assert data.stat().st_size == left


def test_what_only_helps_is_made_again(directory):
    """The lock file, which holds no data, and a table of indexes that is gone altogether."""
    with open_store(directory) as store:
        store.write(insert(1))
    (directory / "lock.mdb").unlink()
    with lmdb.open(str(directory), max_dbs=20) as environment:
        lost = environment.open_db(b"index")
        with environment.begin(write=True) as transaction:
            transaction.drop(lost)
    (directory / "lock.mdb").unlink()
    with open_store(directory) as store:
        unindexed, counted = store.check()
        assert (unindexed.startswith("reservation 1 "), is_index_problem(unindexed)) == (True, True)
        assert counted == "the index has 0 rows instead of 4; rebuild the indexes"
        assert store.rebuild() == 1
        assert store.check() == []


def test_who_finds_a_store_that_is_just_being_made_opens_it_when_it_is_whole(tmp_path, directory):
    """The process that makes it goes on to use it, so the other never has it alone."""
    open_store(tmp_path / "made").close()
    directory.mkdir()
    maker = os.open(directory, os.O_RDONLY)
    fcntl.flock(maker, fcntl.LOCK_EX)
    with ThreadPoolExecutor(1) as pool:
        opening = pool.submit(open_store, directory)
        for file in (tmp_path / "made").iterdir():
            file.rename(directory / file.name)
        fcntl.flock(maker, fcntl.LOCK_SH)
        with opening.result(30) as store:
            assert store.check() == []
    os.close(maker)


@pytest.mark.parametrize("remove", [shutil.rmtree, lambda directory: (directory / "data.mdb").unlink()])
def test_a_store_that_was_removed_takes_no_changes(directory, remove):
    """They would be lost with the file. One that was moved goes on."""
    with open_store(directory) as store:
        store.write(insert(1))
        moved = directory.rename(directory.with_name("moved"))
        store.write(insert(2))
        remove(moved)
        with pytest.raises(Unavailable, match="is gone: its file"):
            store.write(insert(3))


def test_a_full_store_says_what_to_do(directory):
    """What does not fit is refused alone; the store goes on, and takes it when it is opened larger."""
    with open_store(directory, map_size=512 * 1024) as store:
        store.write(insert(1))
        with pytest.raises(Unavailable, match="open it with a larger map_size"):
            store.write(insert(2, body=bytes(600_000)))
        store.write(lambda transaction: transaction.replace(record(1, state=2)))
        assert store.check() == []
    with open_store(directory, map_size=4 * 1024 * 1024) as store:
        store.write(insert(2, body=bytes(600_000)))
        assert store.check() == []


def test_what_does_not_fit_leaves_its_batch_alone(directory, held):
    """The changes before and after it are stored, in order."""
    with open_store(directory, map_size=512 * 1024) as store:
        with held(store):
            changes = insert(1), insert(2, body=bytes(600_000)), insert(3), lambda all_of_it: list(all_of_it.find_ids())
            futures = [store.submit(change) for change in changes]
        assert [type(future.exception(10)) for future in futures] == [type(None), Unavailable, type(None), type(None)]
        assert futures[3].result(0) == [1, 3]
        assert store.check() == []


def test_too_many_readers_are_refused(directory):
    """And those that are open go on."""
    with open_store(directory) as store, contextlib.ExitStack() as stack:
        readers = [stack.enter_context(store.read()) for _ in range(1024)]
        with pytest.raises(Overloaded, match="too many readers at once"):
            stack.enter_context(store.read())
        assert readers[-1].get(1) is None


def of_code(code):
    """Return an error as LMDB raises it for an error of the system."""
    error = lmdb.Error("failed")
    error.code = code
    return error


def test_each_error_of_lmdb_is_a_sentence_of_ours():
    for error, says in (
        (lmdb.CorruptedError("x"), "is damaged on disk; load the last archive"),
        (lmdb.PageNotFoundError("x"), "is damaged on disk; load the last archive"),
        (lmdb.BadTxnError("x"), "is damaged on disk, or the disk failed; check it"),
        (lmdb.VersionMismatchError("x"), "was written by another version of LMDB"),
        (lmdb.PanicError("x"), "stopped after a failed write; close it, check the disk"),
        (lmdb.MapResizedError("x"), "was enlarged by another process"),
        (of_code(errno.ENOSPC), "the disk is full; make room and try again"),
        (of_code(errno.EDQUOT), "the disk quota is used up"),
        (of_code(errno.EFBIG), "raise the limit on file sizes"),
        (of_code(errno.EIO), "look at its free space and the system's log"),
        (of_code(errno.EROFS), "mounted read-only"),
        (of_code(errno.ENOMEM), "needs more memory than the system gives"),
        (of_code(errno.EAGAIN), "in another process with the same process number"),
        (OSError(errno.EACCES, "x"), "give it permission to read and write there"),
        (OSError(errno.EMFILE, "x"), "too many open files"),
        (lmdb.Error("something new"), "failed: something new"),
    ):
        refused = refusal(error, "/var/lib/store")
        assert isinstance(refused, Unavailable)
        assert "the store /var/lib/store" in refused.message
        assert says in refused.message
