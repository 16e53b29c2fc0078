"""The store says which reservations its latest commits changed."""

import io

import pytest

from workloadmanager.errors import Conflict

from .stores import count, register


def since(store, commit=None):
    """What changed after a commit."""
    with store.read() as reader:
        return reader.changed_since(commit)


def note(number):
    """Make a change that appends to the history of a reservation."""
    return lambda transaction: transaction.append_history(number, b"noted")


def test_each_reservation_whose_history_grew_is_named_once(store):
    first = since(store)
    assert first.ids is None
    for change in (register, register, register, note(1)):
        store.write(change)
    second = since(store, first.commit)
    assert second.ids == {1, 2, 3}
    store.write(count)
    assert since(store, second.commit) == (second.commit, set())
    store.write(note(2))
    assert since(store, second.commit).ids == {2}


def test_changes_that_share_a_commit_are_named_unless_they_are_refused(store, held):
    def refused(transaction):
        note(1)(transaction)
        raise Conflict("no")

    store.write(register)
    before = since(store).commit
    with held(store):
        futures = [store.submit(change) for change in (register, refused, register)]
    assert [future.exception() is None for future in futures] == [True, False, True]
    assert since(store, before) == (before + 1, {2, 3})


@pytest.mark.parametrize("kind", ["memory"])
def test_it_knows_the_last_4096_commits(store):
    store.write(register)
    store.write(register)
    before = since(store).commit
    store.write(note(1))
    for _ in range(4095):
        store.write(note(2))
    assert since(store, before).ids == {1, 2}
    store.write(note(2))
    assert [since(store, before).ids, since(store, before + 1).ids] == [None, {2}]


def test_anything_may_have_changed_in_a_store_that_was_written_again(store):
    """Even if it has as many commits afterwards as it had before. Archives have none of this."""
    store.write(register)
    archive = io.BytesIO()
    store.export(archive)
    before = since(store).commit
    with store.rewriting(replace=True):
        pass
    store.write(register)
    assert since(store, before).ids is None
    before = since(store).commit
    store.rebuild()
    assert since(store, before).ids is None
    again = io.BytesIO()
    store.export(again)
    assert again.getvalue() == archive.getvalue()


def test_the_entries_since_a_commit_come_in_their_order(store):
    """Unless they are too many."""
    store.write(register)
    store.write(register)
    before, entries = since(store).commit, [(2, b"first"), (1, b"second"), (2, b"third")]
    store.write(lambda transaction: [transaction.append_history(*each) for each in entries[:2]])
    store.write(lambda transaction: transaction.append_history(*entries[2]))
    with store.read() as reader:
        assert reader.appended_since(before) == (before + 2, entries)
        assert [reader.appended_since(*each).entries for each in ((before + 2,), (before, 2), (None,))] == [
            [],
            None,
            None,
        ]
