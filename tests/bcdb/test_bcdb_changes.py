"""Changes: in order, together, each with its own answer, and none of them able to hurt another."""

import threading
from operator import methodcaller

import pytest

from workloadmanager.bcdb import Filter
from workloadmanager.errors import Conflict, Internal, Overloaded, Unavailable

from .stores import count, insert, record, register

IN_MEMORY = pytest.mark.parametrize("kind", ["memory"])
"""For what the writer does, which is the same for each kind."""


class Interrupted(BaseException):
    """Not an Exception, as KeyboardInterrupt and SystemExit are not."""


def interrupt(_):
    raise Interrupted


def test_a_change_that_raises_leaves_nothing_behind(store):
    """Document, index rows, queue, signature, history and counters: all of it is dropped."""

    def change(transaction):
        transaction.insert(record(1, deadline=5))
        transaction.enqueue("node-1", 1, 1)
        transaction.append_history(1, b"entry")
        count(transaction)
        transaction.put_document("users", 1, b"", unique={"name": "ann"})
        raise ValueError("half-way")

    with pytest.raises(ValueError, match="half-way"):
        store.write(change)
    with store.read() as reader:
        assert reader.next_deadline() == reader.number("counted") == reader.number("reservation") == 0
        for rows in (reader.find(), reader.find_ids(Filter(node_id="node-1")), reader.pending("node-1")):
            assert list(rows) == []
        assert [*reader.history(1), *reader.documents("users"), *reader.lookup("users", "name", "ann")] == []


def test_registrations_go_on_behind_a_change_that_raises(store, held):
    with held(store):
        futures = [store.submit(change) for change in (register, methodcaller("insert", record(1)), register, count)]
    assert isinstance(futures[1].exception(10), Conflict)
    assert [futures[number].result(10) for number in (0, 2, 3)] == [1, 2, 1]


def test_an_interruption_inside_a_change_is_its_own(store, held):
    """The caller gets it, and the writer goes on: alone, and in a batch."""
    with pytest.raises(Interrupted):
        store.write(interrupt)
    with held(store):
        futures = [store.submit(change) for change in (interrupt, count, interrupt)]
    assert [type(future.exception(10)) for future in futures] == [Interrupted, type(None), Interrupted]
    assert store.write(count) == 2


def test_a_result_is_there_when_it_can_be_read(store, held):
    """Changes run in the order of submission; a future is resolved after the commit."""
    seen = []

    def look(future):
        with store.read() as reader:
            seen.append(reader.get(future.result()) is not None)

    with held(store):
        futures = [store.submit(register) for _ in range(5)]
        for future in futures:
            future.add_done_callback(look)
    assert [future.result(10) for future in futures] == [1, 2, 3, 4, 5]
    store.write(count)
    assert seen == [True] * 5


@IN_MEMORY
def test_what_hangs_on_a_future_cannot_stop_the_writer(store, held):
    """An interruption raised by a callback is logged, and the others get their answer."""
    with held(store):
        futures = [store.submit(count) for _ in range(2)]
        futures[0].add_done_callback(interrupt)
    assert [future.result(10) for future in futures] == [1, 2]


@IN_MEMORY
def test_a_cancelled_change_does_not_run(store, held):
    with held(store):
        future = store.submit(count)
        other = store.submit(count)
        assert future.cancel()
    assert other.result(10) == 1


@IN_MEMORY
def test_too_many_waiting_changes_are_refused_at_once(new_store, held):
    """Those that wait are kept; after they are through, more are taken."""
    store = new_store(waiting=3)
    with held(store):
        futures = [store.submit(count) for _ in range(3)]
        with pytest.raises(Overloaded, match="3 changes wait"):
            store.submit(count)
    assert [future.result(10) for future in futures] == [1, 2, 3]
    assert store.write(count) == 4


def test_closing_finishes_what_was_submitted(new_store, held):
    """It takes nothing more, and whatever is asked then is refused; closing again is no error."""
    store = new_store()
    with held(store):
        futures = [store.submit(count) for _ in range(20)]
        closing = threading.Thread(target=store.close)
        closing.start()
    closing.join(10)
    assert [future.result(0) for future in futures] == list(range(1, 21))
    store.close()
    asks = (lambda: store.submit(count), lambda: store.read().__enter__())
    for ask in (*asks, store.check, store.rebuild, store.statistics, store.vitals):
        with pytest.raises(Unavailable, match="closed"):
            ask()


def test_a_reader_ends_with_its_block_or_its_store(new_store):
    """Neither it nor what it yields can be used then: it neither crashes nor answers."""
    store = new_store()
    store.write(insert(*range(1, 9)))
    with store.read() as reader:
        left = reader.find_ids()
        next(left)
    with store.read() as open_reader:
        going_on = open_reader.find()
        assert next(going_on).id == 1
        store.close()
        for ask in (lambda: reader.get(1), lambda: list(left), lambda: open_reader.get(1), lambda: list(going_on)):
            with pytest.raises(Unavailable):
                ask()


def test_a_change_cannot_wait_for_another(store):
    """It would wait for itself; submitting without waiting is fine, and so is reading what was committed before."""
    store.write(insert(1))
    later = []

    def change(transaction):
        transaction.insert(record(2))
        with store.read() as reader:
            later.append(list(reader.find_ids()))
        later.append(store.submit(count))
        store.write(count)

    with pytest.raises(Internal, match="submit that one, and do not wait"):
        store.write(change)
    assert (later[0], later[1].result(10)) == ([1], 1)


@IN_MEMORY
def test_a_change_may_close_the_store(new_store):
    """It is finished first; nobody waits for himself."""
    store = new_store()
    assert store.write(lambda transaction: (store.close(), count(transaction))) == (None, 1)
    with pytest.raises(Unavailable):
        store.write(count)


def test_a_transaction_of_one_change_is_of_no_use_to_the_next(store, held):
    """Though both are in one commit, it has ended with its change, and so has what it was reading."""
    store.write(insert(*range(1, 9)))
    kept = []

    def keep(transaction):
        kept.extend((transaction, transaction.find_ids()))
        next(kept[1])

    with held(store):
        store.submit(keep)
        late = [store.submit(lambda _: count(kept[0])), store.submit(lambda _: list(kept[1]))]
    assert all("ended" in str(future.exception(10)) for future in late)


def test_a_reader_is_reused_until_its_block_ends_or_writes(store):
    def put(body):
        store.write(lambda transaction: transaction.put_document("notes", 1, body))

    def get():
        return store.get_documents({"notes": [1]})["notes"][1]

    put(b"first")
    with store.read() as reader:
        assert reader.document("notes", 1) == b"first"
        put(b"second")
        with store.reusing(reader):
            assert get() == b"first"
        assert get() == b"second"
        with store.reusing(reader):
            put(b"third")
            assert get() == b"third"
