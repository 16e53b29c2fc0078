"""Operations on whole stores that are killed: how to prepare, run and verify each one."""

import io
import lzma
import os
from contextlib import nullcontext
from pathlib import Path
from typing import NamedTuple

import pytest

from workloadmanager.bcdb import (
    LAYOUT,
    Record,
    compact_store,
    open_store,
    recognise_store,
    restore_store,
    upgrade_store,
)
from workloadmanager.errors import Conflict

LAYOUTS = Path(__file__).resolve().parents[2] / "tests" / "bcdb" / "layouts"
"""Small stores of earlier layouts, each written by a version that used it."""

STEPS_FILE = "acknowledged"
"""The file in the folder with a line for each acknowledged step, which the process writes at once."""

DONE = "done"
"""The line after the operation has returned."""


class Operation(NamedTuple):
    """An operation that can be killed at any moment. Each of its functions gets a folder."""

    prepare: object  # fills the folder with random content
    work: object  # the work of the process, which can report acknowledged steps
    verify: object  # checks the folder afterwards, given the reported lines


def perform(begin, *, operation, folder):
    """Run an operation, and report its end."""
    folder = Path(folder)
    file = os.open(folder / STEPS_FILE, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)

    def acknowledge(line):
        os.write(file, f"{line}\n".encode())

    begin()
    OPERATIONS[operation].work(folder, acknowledge)
    acknowledge(DONE)


def contents(store):
    """Return the whole content of a store, for comparisons."""
    stream = io.BytesIO()
    store.export(stream)
    return stream.getvalue()


def fill(store, random, reservations):
    """Fill an empty store with reservations, documents, queues and histories, 25 reservations in each change."""

    def change(transaction):
        for _ in range(25):
            number = transaction.next_number("reservation")
            epoch = transaction.raise_number("epoch", 1_000 + number // 10)
            nodes = tuple(f"node {node}" for node in sorted(random.sample(range(9), 2)))
            body = random.randbytes(random.choice((10, 400, 400, 6_000)))
            transaction.insert(Record(number, number % 7, epoch, number % 5 + 1, number % 3 * 1_000, nodes, body))
            transaction.append_history(number, b"entry")
            transaction.enqueue(nodes[0], number, 1)
        transaction.put_document("users", number, body, unique={"name": f"name {number}"}, indexed={"farm": epoch})

    for _ in range(reservations // 25):
        store.write(change)


def prepare_store(folder, random):
    """Create a store with half of its pages unused, and save its expected content."""
    with open_store(folder / "store") as store:
        fill(store, random, 400)
        store.write(lambda transaction: transaction.put_document("large", 1, bytes(3_000_000)))
        store.write(lambda transaction: transaction.delete_document("large", 1))
        (folder / "expected").write_bytes(contents(store))


def holds_what_it_held(folder):
    """Check that a store is consistent, and has the expected content."""
    with open_store(folder / "store") as store:
        assert store.check() == []
        assert contents(store) == (folder / "expected").read_bytes()


def is_restored(folder):
    """Check that the restored store has the expected content, with its ids moved ahead."""
    with open_store(folder / "restored") as store, store.read() as reader, open_store(":memory:") as expected:
        assert store.check() == []
        assert reader.number("reservation") > 10_000
        counters = {name: reader.number(name) for name in ("user", "farm", "reservation", "restored_up_to")}
        expected.load(io.BytesIO((folder / "expected").read_bytes()))
        expected.write(lambda transaction: [transaction.raise_number(*counter) for counter in counters.items()])
        assert contents(store) == contents(expected)


def prepare_archive(folder, random):
    """Create an archive under the name of the backup, and sometimes an empty store to load it into."""
    with open_store(":memory:") as store:
        fill(store, random, 400)
        for name in ("expected", "backup"):
            (folder / name).write_bytes(contents(store))
    if random.randrange(2):
        open_store(folder / "store").close()


def load(folder, _):
    with open_store(folder / "store") as store, (folder / "backup").open("rb") as stream:
        store.load(stream)


def verify_load(folder, steps):
    """Either the whole archive is loaded, or nothing, and loading it again works."""
    with open_store(folder / "store") as store:
        is_empty = not store.statistics().reservations
    assert DONE not in steps or not is_empty
    if is_empty:
        load(folder, None)
    holds_what_it_held(folder)


def rebuild(folder, _):
    with open_store(folder / "store") as store:
        store.rebuild()


def make_store(folder, acknowledge):
    """Create a store with the first reservations."""
    with open_store(folder / "store") as store:
        for number in range(1, 60):
            record = Record(number, 1, 1_000, 7, 0, ("node",), b"body")
            store.write(lambda transaction, record=record: transaction.insert(record))
            acknowledge(number)


def verify_new(folder, steps):
    """The store can be opened, and has all acknowledged reservations, and at most one more."""
    acknowledged = sum(line != DONE for line in steps)
    with open_store(folder / "store") as store:
        with store.read() as reader:
            assert [*reader.find_ids()] in ([*range(1, acknowledged + 1)], [*range(1, acknowledged + 2)])
        assert store.check() == []


def backup(folder, _):
    """Make a backup, sometimes a compact one."""
    with open_store(folder / "store") as store:
        store.backup(folder / "backup", compact=(folder / "expected").stat().st_size % 2 == 0)


def verify_backup(folder, steps):
    """A folder with the name of the backup is complete. The next backup removes leftovers."""
    holds_what_it_held(folder)
    _make_again(folder / "backup", lambda: backup(folder, None), steps)
    restore_store(folder / "backup", folder / "restored")
    is_restored(folder)


def prepare_backup(folder, random):
    prepare_store(folder, random)
    backup(folder, None)


def restore(folder, _):
    """Restore a store from a backup or an archive."""
    restore_store(folder / "backup", folder / "restored")


def verify_restored(folder, steps):
    """A folder with the name of the store is complete. The next restore removes leftovers."""
    _make_again(folder / "restored", lambda: restore(folder, None), steps)
    is_restored(folder)


def _make_again(made, make, steps):
    """Run the operation again. It succeeds if its result is missing, is refused otherwise, and removes leftovers."""
    assert made.exists() or DONE not in steps, "an acknowledged result is missing"
    with pytest.raises(Conflict) if made.exists() else nullcontext():
        make()
    assert not list(made.parent.glob(f".{made.name}.*"))


def compact(folder, _):
    compact_store(folder / "store")


def verify_compact(folder, steps):
    """The store has its old content and works. If compacting was acknowledged, it is small. There are no leftovers."""
    size = (folder / "store" / "data.mdb").stat().st_size
    assert size < 3_000_000 or DONE not in steps, "the compacted store is as large as before"
    holds_what_it_held(folder)
    assert {path.name for path in (folder / "store").iterdir()} <= {"data.mdb", "lock.mdb"}
    compact_store(folder / "store")


def prepare_old(folder, random):
    """Copy a store with an earlier layout."""
    file = random.choice(sorted(LAYOUTS.glob("layout-*")))
    (folder / "store").mkdir()
    (folder / "store" / "data.mdb").write_bytes(lzma.decompress(file.read_bytes()))
    (folder / "layout").write_text(file.name.removeprefix("layout-").partition(".")[0])


def upgrade(folder, _):
    """Upgrade it, and keep the old version."""
    upgrade_store(folder / "store", keep=folder / "kept")


def verify_upgraded(folder, steps):
    """The store is complete in either layout. The backup of the old version is complete or missing."""
    earlier, layout = (folder / "layout").read_text(), recognise_store(folder / "store").layout
    assert layout in ((str(LAYOUT),) if DONE in steps else (earlier, str(LAYOUT)))
    stores = [folder / "store"]
    if layout != earlier or (folder / "kept").exists():
        assert recognise_store(folder / "kept").layout == earlier
        restore_store(folder / "kept", folder / "restored")
        stores.append(folder / "restored")
    for path in stores:
        with open_store(path) as store, store.read() as reader:
            assert store.check() == []
            assert list(reader.find_ids()) == list(range(1, 62))  # each of these stores has them


OPERATIONS = {
    "load": Operation(prepare_archive, load, verify_load),
    "rebuild": Operation(prepare_store, rebuild, lambda folder, _: holds_what_it_held(folder)),
    "new store": Operation(lambda *_: None, make_store, verify_new),
    "backup": Operation(prepare_store, backup, verify_backup),
    "restore a backup": Operation(prepare_backup, restore, verify_restored),
    "restore an archive": Operation(prepare_archive, restore, verify_restored),
    "compact": Operation(prepare_store, compact, verify_compact),
    "upgrade": Operation(prepare_old, upgrade, verify_upgraded),
}
"""The operations by name."""
