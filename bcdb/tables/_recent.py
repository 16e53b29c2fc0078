"""The change log: which reservations the latest commits changed, so that a process can follow the others.

Each commit that appends to histories gets a number, and writes one row of a ring buffer in the table of counters. For
each history entry, the row has the reservation id, then the entry's sequence number plus `_SEQUENCE_OFFSET`. Earlier
versions wrote only ids. With the offset, they read a sequence number as the id of a reservation that does not exist.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from . import _keys as keys
from ._records import MAXIMUM_NUMBER
from ._view import COUNTERS, HISTORY, View, WritableView

RING_SIZE = 4096
"""The number of commits in the ring."""
_SEQUENCE_OFFSET = MAXIMUM_NUMBER + 1


class ChangedReservations(NamedTuple):
    """The ids of the reservations that changed since a given database commit."""

    commit: int  # the number of the last commit, to ask with next time
    ids: frozenset[int] | None  # None if the store does not know them any more: any reservation may have changed


class NewHistoryEntries(NamedTuple):
    """The entries that were added to the histories of reservations since a given database commit."""

    commit: int  # the number of the last commit, to ask with next time
    entries: list[tuple[int, bytes]] | None  # ``(reservation id, entry)``, in order; None if they are not known


def note_commit(view: WritableView, positions: Iterable[tuple[int, int]]) -> None:
    """Store which history entries this commit appends, if any, as ``(reservation id, sequence number)``."""
    if packed := b"".join([keys.PAIR.pack(owner, _SEQUENCE_OFFSET + sequence) for owner, sequence in positions]):
        number = _last(view) + 1
        view.put(COUNTERS, keys.LAST_COMMIT, keys.ID.pack(number))
        view.put(COUNTERS, _slot(number), packed)


@contextmanager
def changing_all(view: WritableView) -> Iterator[None]:
    """Wrap a block that can change any reservation. Afterwards, `changed_since` has no ids for earlier commits."""
    number = _last(view) + RING_SIZE + 1
    yield
    view.put(COUNTERS, keys.LAST_COMMIT, keys.ID.pack(number))


def changed_since(view: View, commit: int | None) -> ChangedReservations:
    """Implement `Reader.changed_since`."""
    last, numbers = _numbers_since(view, commit)
    return ChangedReservations(
        last, None if numbers is None else frozenset(each for each in numbers if each < _SEQUENCE_OFFSET)
    )


def appended_since(view: View, commit: int | None, limit: int) -> NewHistoryEntries:
    """Implement `Reader.appended_since`."""
    last, numbers = _numbers_since(view, commit)
    if (
        numbers is None
        or len(numbers) > 2 * limit
        or 2 * sum(each >= _SEQUENCE_OFFSET for each in numbers) != len(numbers)
    ):
        return NewHistoryEntries(last, None)
    pairs = zip(numbers[::2], numbers[1::2], strict=True)
    history_keys = (keys.PAIR.pack(number, shifted - _SEQUENCE_OFFSET) for number, shifted in pairs)
    return NewHistoryEntries(
        last, [(keys.pair(key)[0], entry) for key, entry in view.fetch(HISTORY, history_keys) if entry]
    )


def _numbers_since(view: View, commit: int | None) -> tuple[int, list[int] | None]:
    """Return the last commit, and the numbers in the rows after ``commit``, or None if some were overwritten."""
    last = _last(view)
    if commit is None or not 0 <= last - commit <= RING_SIZE:
        return last, None
    rows = view.fetch(COUNTERS, map(_slot, range(commit + 1, last + 1)))
    return last, [each for _, packed in rows for (each,) in keys.ID.iter_unpack(packed or b"")]


def _last(view: View) -> int:
    return keys.number(view.get(COUNTERS, keys.LAST_COMMIT) or b"")


def _slot(commit: int) -> bytes:
    return keys.RING + keys.ID.pack(commit % RING_SIZE)
