"""Which reservations the latest commits changed, so that a process can follow what others do.

Each commit that appends to histories gets a number, and writes its reservation ids into a ring of counter rows.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from . import _keys as keys
from ._tables import COUNTERS, View, WritableView

KEPT = 4096
"""The number of commits in the ring."""


class Changed(NamedTuple):
    """The reservations that changed since a commit."""

    commit: int  # the number of the last commit, to ask with next time
    ids: frozenset[int] | None  # None if the store does not know them any more: any reservation may have changed


def note_commit(view: WritableView, reservation_ids: Iterable[int]) -> None:
    """Store which reservations this commit changes, if any."""
    if packed := b"".join(map(keys.ID.pack, reservation_ids)):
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
    last = _last(view)
    if commit is None or not 0 <= last - commit <= KEPT:
        return Changed(last, None)
    rows = view.fetch(COUNTERS, map(_slot, range(commit + 1, last + 1)))
    return Changed(last, frozenset(each for _, packed in rows for (each,) in keys.ID.iter_unpack(packed or b"")))


def _last(view: View) -> int:
    return keys.number(view.get(COUNTERS, keys.LAST_COMMIT) or b"")


def _slot(commit: int) -> bytes:
    return keys.RING + keys.ID.pack(commit % KEPT)
