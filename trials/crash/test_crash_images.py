"""After simulated power failures, stores have all acknowledged changes, and no partial ones."""

import os
import shutil
from pathlib import Path

import pytest
from crash.disk import METAS, Disk, is_commit
from crash.journal import Journal
from crash.operations import OPERATIONS, STEPS_FILE
from crash.people import BEGINNING
from crash.processes import CrashingProcess
from crash.recording import Kind, Operation, compiler, read_recording, recording
from crash.workers import chance

from workloadmanager.bcdb import open_store

pytestmark = pytest.mark.skipif(
    os.uname().sysname != "Linux" or compiler() is None,
    reason="recording needs a C compiler, and LD_PRELOAD of Linux",
)

BOUTS = 6
"""How many pieces of work each worker records, both before and after the store is reopened."""

RECORDED = ("load", "rebuild", "new store")
"""The recorded operations."""

RECORD = "CRASH_RECORD"
"""The environment variable with a record to use again. New records differ, as threads run in another order."""


def test_a_power_cut_leaves_what_was_acknowledged(amount, seed, tmp_path):
    """The store has registrations, signatures, results, deletions, documents, rebuilds, reopenings and deadlines."""
    if kept := os.environ.get(RECORD):
        operations = read_recording(Path(kept))
    else:
        journal, store = tmp_path / "journal", tmp_path / "store"
        journal.touch()
        work = {"path": str(store), "journal": str(journal), "seed": seed, "bouts": BOUTS}
        with recording(tmp_path, store / "data.mdb", journal):
            CrashingProcess(method="spawn", name="calls", **work).end()
            CrashingProcess(method="spawn", name="deadlines", deadlines=True, now=BEGINNING + 1, **work).end()
        operations = recorded(tmp_path, store)
    acknowledged = Journal((place, each.data) for place, each in enumerate(operations) if each.kind == Kind.JOURNALED)

    def look(folder, place):
        with open_store(folder / "store") as store:
            acknowledged.verify(store, place)
            store.write(lambda transaction: transaction.put_document("probe", 1, b"it goes on"))

    look_at_images(operations, 0, amount["images"] * 7 // 10, seed, tmp_path, look)


@pytest.mark.parametrize("name", RECORDED)
def test_a_power_cut_during_an_operation_leaves_it_done_or_not(name, amount, seed, tmp_path):
    """The store is as before the operation, or as after it."""
    prepared, operation = tmp_path / "prepared", OPERATIONS[name]
    prepared.mkdir()
    operation.prepare(prepared, chance(seed, "prepare"))
    data = prepared / "store" / "data.mdb"
    before = operations_of(data)
    with recording(tmp_path, data, prepared / STEPS_FILE):
        CrashingProcess(method="spawn", operation=name, folder=str(prepared)).end()
    operations = recorded(tmp_path, prepared / "store", before)

    def look(folder, place):
        for path in prepared.iterdir():
            if path.is_file() and path.name != STEPS_FILE:
                shutil.copy(path, folder)
        acknowledged = [each.data for each in operations[:place] if each.kind == Kind.JOURNALED]
        operation.verify(folder, b"".join(acknowledged).decode().splitlines())

    look_at_images(operations, len(before), amount["images"] // 10, seed, tmp_path, look)


def recorded(folder, store, before=()):
    """Return the recorded operations, after a check that they result in the data file."""
    operations, disk = [*before, *read_recording(folder / "record")], Disk()
    for operation in operations:
        disk.perform(operation)
    assert bytes(disk.current.cached) == (store / "data.mdb").read_bytes(), "not every write was recorded"
    return operations


def operations_of(data):
    """Return operations that create an existing data file, all of them synced; an empty list if there is none."""
    if not data.exists():
        return []
    file, content = data.stat().st_ino, data.read_bytes()
    whole = Operation(Kind.WRITTEN, file, 0, content)
    metas = [Operation(Kind.WRITTEN, file, at, content[at : at + 120], is_durable=True) for at in METAS]
    return [Operation(Kind.NAMED, file), Operation(Kind.FOLDER_SYNCED), whole, Operation(Kind.SYNCED, file), *metas]


def look_at_images(operations, since, number, seed, folder, look):
    """Simulate power failures at random places of a record, and call ``look`` for each result."""
    random, disk, done, found = chance(seed, "images"), Disk(), 0, folder / "image"
    for place in drawn_places(operations, since, number, random):
        for operation in operations[done:place]:
            disk.perform(operation)
        done = place
        if place < len(operations):
            disk.begin(operations[place])
        shutil.rmtree(found, ignore_errors=True)
        (found / "store").mkdir(parents=True)
        if (content := disk.cut_power(random)) is not None:
            (found / "store" / "data.mdb").write_bytes(content)
        leave_lock(found / "store", random)
        try:
            look(found, place)
        except Exception as error:
            message = f"the power was cut at {place} of {len(operations)}"
            raise AssertionError(f"{message}; run it again with {RECORD}={folder}/record") from error
    print(f"{number} images of {len(operations)} operations")


def drawn_places(operations, since, number, random):
    """Draw places for power failures: some anywhere, some at the beginning, some next to the write of a commit."""
    going_on = range(since, len(operations))
    commits = [place for place in going_on if is_commit(operations[place])]
    writes = [place for place in going_on if operations[place].kind != Kind.JOURNALED]
    draws = (
        lambda: random.randint(since, commits[0] + 3),
        lambda: random.choice(commits) + random.randint(-1, 1),
        *[lambda: random.choice(writes)] * 6,
        lambda: random.randint(since, len(operations)),
    )
    return sorted(random.choice(draws)() for _ in range(number))


def leave_lock(store, random):
    """Leave a lock file that is missing, empty, or has any content, as it is never synced."""
    content = random.choice((None, b"", bytes(8192), random.randbytes(65664)))
    if content is not None:
        (store / "lock.mdb").write_bytes(content)
