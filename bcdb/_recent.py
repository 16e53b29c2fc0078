"""Which reservations the latest commits changed, so that a process can follow what others do.

Each commit that appends to histories gets a number, and writes a row into a ring of counter rows. For each entry, the
row has the reservation id, and then the place in its history plus `_PLACE`. Earlier versions wrote only the ids; they
take the places for ids of reservations that do not exist.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from . import _keys as keys
from ._records import MAXIMUM_NUMBER
from ._tables import COUNTERS, HISTORY, View, WritableView

KEPT = 4096
"""The number of commits in the ring."""
_PLACE = MAXIMUM_NUMBER + 1


class Changed(NamedTuple):
    """The reservations that changed since a commit."""

    commit: int  # the number of the last commit, to ask with next time
    ids: frozenset[int] | None  # None if the store does not know them any more: any reservation may have changed


class Appended(NamedTuple):
    """The history entries since a commit."""

    commit: int  # the number of the last commit, to ask with next time
    entries: list[tuple[int, bytes]] | None  # ``(reservation id, entry)``, in order; None if they are not known


def note_commit(view: WritableView, places: Iterable[tuple[int, int]]) -> None:
    """Store which history entries this commit appends, if any: each as its reservation id and its place."""
    if packed := b"".join([keys.PAIR.pack(reservation_id, _PLACE + place) for reservation_id, place in places]):
        number = _last(view) + 1
        view.put(COUNTERS, keys.LAST_COMMIT, keys.ID.pack(number))
        view.put(COUNTERS, _slot(number), packed)


@contextmanager
def changing_all(view: WritableView) -> Iterator[None]:
    """Wrap a block that can change any reservation. Afterwards, `changed_since` has no ids for earlier commits."""
    number = _last(view) + KEPT + 1
    yield
    view.put(COUNTERS, keys.LAST_COMMIT, keys.ID.pack(number))


def changed_since(view: View, commit: int | None) -> Changed:
    """Return what `Reader.changed_since` does."""
    last, numbers = _numbers_since(view, commit)
    return Changed(last, None if numbers is None else frozenset(each for each in numbers if each < _PLACE))


def appended_since(view: View, commit: int | None, most: int) -> Appended:
    """Return what `Reader.appended_since` does."""
    last, numbers = _numbers_since(view, commit)
    if numbers is None or len(numbers) > 2 * most or 2 * sum(each >= _PLACE for each in numbers) != len(numbers):
        return Appended(last, None)
    places = (keys.PAIR.pack(number, place - _PLACE) for number, place in zip(numbers[::2], numbers[1::2], strict=True))
    return Appended(last, [(keys.pair(key)[0], entry) for key, entry in view.fetch(HISTORY, places) if entry])


def _numbers_since(view: View, commit: int | None) -> tuple[int, list[int] | None]:
    """Return the last commit, and what the rows of those after one have; None if the ring no longer has them all."""
    last = _last(view)
    if commit is None or not 0 <= last - commit <= KEPT:
        return last, None
    rows = view.fetch(COUNTERS, map(_slot, range(commit + 1, last + 1)))
    return last, [each for _, packed in rows for (each,) in keys.ID.iter_unpack(packed or b"")]


def _last(view: View) -> int:
    return keys.number(view.get(COUNTERS, keys.LAST_COMMIT) or b"")


def _slot(commit: int) -> bytes:
    return keys.RING + keys.ID.pack(commit % KEPT)
