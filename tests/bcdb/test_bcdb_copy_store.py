"""Copying between stores of any kind: what differs is written, and a second time nothing does."""

from functools import partial
from operator import methodcaller

import pytest

from workloadmanager.bcdb import CopyResult, SignatureUse, copy_store, open_store
from workloadmanager.errors import Conflict

from .stores import insert, record

IN_MEMORY = pytest.mark.parametrize("kind", ["memory"])
"""For what is the same for each kind of store."""

NUMBER = 210
"""More reservations than are stored in one change."""


@pytest.fixture
def source():
    """A store that has something of everything."""

    def fill(transaction):
        for number in range(1, NUMBER + 1):
            transaction.insert(record(number, state=number % 5, deadline=number % 3, nodes=("a", "b")))
            transaction.append_history(number, b"one")
            transaction.append_history(number, b"one")
        transaction.enqueue("a", 7, 1)
        transaction.use_signature(7, bytes(32), SignatureUse(7, "provision"))
        transaction.raise_number("counted", 5)
        transaction.put_document("users", 1, b"ann", unique={"name": "ann"})
        transaction.put_document("users", "two", b"eve", indexed={"farm": 3})

    with open_store(":memory:") as store:
        store.write(fill)
        yield store


def contents(store):
    """Return all that a store holds."""
    with store.entries() as (_, entries):
        return [entry for _, entry in entries]


@pytest.mark.parametrize("kind", ["memory", pytest.param("postgres", marks=pytest.mark.process)])
def test_what_changed_is_copied_and_nothing_else(source, store):
    """A change, an addition, and what is gone. Without any, nothing is left to write."""

    def change(transaction):
        transaction.replace(record(3, state=9, nodes=("a", "b")))
        transaction.append_history(3, b"two")
        transaction.insert(record(NUMBER + 1))
        transaction.dequeue("a", 7, 1)
        transaction.enqueue("b", 8, 1)
        transaction.delete_document("users", "two")

    number = 3 * NUMBER + 7
    assert copy_store(source, store) == CopyResult(number, number)
    assert contents(store) == contents(source)
    assert copy_store(source, store) == CopyResult(number, 0)
    source.write(change)
    assert copy_store(source, store).changed == 7  # with the counter of ids
    assert contents(store) == contents(source)


@pytest.mark.parametrize("kind", ["memory", pytest.param("postgres", marks=pytest.mark.process)])
def test_a_copy_that_was_interrupted_goes_on(source, store):
    """What was stored stays."""

    def interrupt(done, _total):
        if done >= 512:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        copy_store(source, store, interrupt)
    there = store.statistics().reservations
    assert 0 < sum(there.values()) <= NUMBER
    assert copy_store(source, store).changed <= 3 * NUMBER + 7 - sum(there.values())
    assert contents(store) == contents(source)


def other_documents(transaction):
    transaction.put_document("users", 1, b"eve", unique={"name": "eve"})
    transaction.put_document("users", 5, b"ann", unique={"name": "ann"})
    transaction.put_document("users", "two", b"eve", indexed={"farm": 4})
    transaction.put_document("things", 1, b"gone")


def other_history(transaction):
    transaction.insert(record(1, deadline=1, nodes=("a", "b")))
    transaction.append_history(1, b"theirs")


OTHER_GRID = {
    "another customer": insert(1, epoch=5, customer=99, nodes=("z",)),
    "a higher id": insert(9999, epoch=5),
}
OTHER = {
    **OTHER_GRID,
    "another history": other_history,
    "another use of a signature": methodcaller("use_signature", 7, bytes(32), SignatureUse(1, "delete")),
    "a higher counter": methodcaller("raise_number", "counted", 6),
    "other documents": other_documents,
}


@IN_MEMORY
@pytest.mark.parametrize("there", OTHER)
def test_a_copy_equals_its_source_whatever_was_there(source, store, there):
    """The reservations of another grid are replaced only where that is asked for."""
    store.write(OTHER[there])
    if there in OTHER_GRID:
        before = contents(store)
        with pytest.raises(Conflict, match="--replace"):
            copy_store(source, store)
        assert contents(store) == before
    copy_store(source, store, replace=True)
    assert contents(store) == contents(source)
    assert copy_store(source, store).changed == 0


@IN_MEMORY
def test_an_empty_source_replaces_nothing_unless_that_is_asked_for(store):
    """Source and target may have been swapped, in a grid without reservations too."""
    store.write(other_documents)
    with open_store(":memory:") as empty:
        with pytest.raises(Conflict, match="--replace"):
            copy_store(empty, store)
        assert len(contents(store)) == 4
        copy_store(empty, store, replace=True)
    assert contents(store) == []


@IN_MEMORY
def test_a_unique_value_that_moved_is_copied(source, store):

    def swap(names, transaction):
        for key in (1, 2):
            transaction.delete_document("users", key)
        for key, name in enumerate(names, 1):
            transaction.put_document("users", key, b"", unique={"name": name})

    for names in (("ann", "eve"), ("eve", "ann"), ("bob", "eve")):
        source.write(partial(swap, names))
        copy_store(source, store)
        assert copy_store(source, store).changed == 0
