"""Damaged files: overwritten pages, a truncated file, a deleted lock file."""

import os
import signal
from pathlib import Path
from random import Random

import pytest
from faults.child import started
from faults.grid import RunningManager, verify
from faults.messages import refused, says

from workloadmanager.bcdb import open_store, recognise_store
from workloadmanager.errors import WorkloadManagerError

PAGE = 4096
PAGES = {"zeros": bytes(PAGE), "ones": b"\xff" * PAGE, "chance": Random(20261124).randbytes(PAGE)}  # noqa: S311


def use(folder):
    """Open a store, check it and change it."""
    with open_store(folder) as store:
        assert store.check() == []
        store.write(lambda change: change.put_document("another", 1, bytes(50_000)))


@pytest.fixture(scope="module")
def sound(tmp_path_factory):
    """The file of a store with all kinds of pages: of trees, of large values, and unused ones."""
    folder = tmp_path_factory.mktemp("sound") / "store"
    with open_store(folder) as store:
        for number in range(300):
            store.write(lambda change, number=number: change.put_document("some", number, bytes(10 * number)))
        store.write(lambda change: [change.delete_document("some", number) for number in range(100, 200)])
    return (folder / "data.mdb").read_bytes()


@pytest.fixture
def store(sound, folder):
    """The folder with a copy of the store."""
    path = Path(folder, "store")
    path.mkdir()
    (path / "data.mdb").write_bytes(sound)
    return path


def is_named(store):
    """Return whether the doctor reports damage. It verifies the pages before it uses LMDB."""
    try:
        return not recognise_store(store).pages
    except WorkloadManagerError as error:
        return says(str(error), "damaged")


@pytest.mark.parametrize("how", [pytest.param(how, marks=() if how == "chance" else pytest.mark.long) for how in PAGES])
def test_damaged_page(sound, store, how):
    """The doctor reports every relevant page. Opening the store raises an error, or LMDB aborts the process."""
    file, named, others = store / "data.mdb", [], bytearray(sound)
    for begin in range(0, len(sound), PAGE):
        file.write_bytes(sound[:begin] + PAGES[how] + sound[begin + PAGE :])
        if is_named(store):
            named.append(begin)
        else:
            others[begin : begin + PAGE] = PAGES[how]
    for begin in (0, *Random(how).sample(named, 2)):  # noqa: S311
        file.write_bytes(sound[:begin] + PAGES[how] + sound[begin + PAGE :])
        ended = started(use, str(store))
        assert ended.returncode in (0, 1, -signal.SIGABRT), ended
        assert ended.returncode != 1 or "MDB_" not in ended.stderr.splitlines()[-1]
    file.write_bytes(others)
    use(store)


@pytest.mark.parametrize("length", [0, PAGE - 100, PAGE, 2 * PAGE, 10 * PAGE + 1234, 20 * PAGE])
def test_truncated_file(store, length):
    """The store is refused for every length, and the file is not changed."""
    (store / "lock.mdb").touch()
    os.truncate(store / "data.mdb", length)
    refused(lambda: use(store), "cut short", "no database")
    refused(lambda: recognise_store(store), "cut short", "no database", "damaged")
    assert (store / "data.mdb").stat().st_size == length


def test_deleted_lock_file_while_open(folder):
    """Where it is open, the store stays usable. Others are refused until it is closed; then the file is created."""
    store = Path(folder, "store")
    with RunningManager(store) as grid:
        grid.register()
        assert started(use, str(store)).returncode == 0
        (store / "lock.mdb").unlink()
        grid.register()
        assert says(started(use, str(store)).stderr, "lock file gone")
        grid.register()
        grid.verify()
    verify(store, grid.acknowledged)
