"""Reads the store with all due deadlines applied, even if it refuses writes. Also limits the size of pages."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from typing import Self

from ...bcdb import Reader, Transaction
from ...errors import InputError, Overloaded, Problem, Unavailable
from ...rules import Resources
from ..allocation._capacity import BATCH, ReservedCapacity, add_all, add_new, reserved_in
from ..indexes._ledger import FarmLedger
from ..indexes._updates import backfill_batch, needs_backfill
from ..runtime._access import Request
from ..runtime._context import Context
from ..runtime._tasks import TaskIndex
from ._changes import expire, expire_due


def check_numbers(**arguments: int) -> None:
    """Refuse negative arguments, all at once."""
    if min(arguments.values(), default=0) < 0:
        negative = {name: value for name, value in arguments.items() if value < 0}
        raise InputError.of(Problem(f"must be 0 or more, not {value}", path=name) for name, value in negative.items())


class PageBudget:
    """Tracks how many entries and bytes still fit into one page of a list reply. The first entry always fits.

    It holds ``limit`` entries, or ``size`` stored bytes; 0 means no limit.
    """

    def __init__(self, limit: int, size: int) -> None:
        self._wanted = limit
        self._limit = limit
        self._size = size
        self._number = 0
        self._taken = 0
        self._cuts = list[int]()

    @classmethod
    def of(cls, request: Request, limit: int, maximum: int = 0) -> Self:
        """Return the page for a request. Only a server ends it early, as at a ``maximum``, and it learns of that."""
        page = cls(limit, request.page_bytes)
        if request.page_bytes:
            page._limit = min(filter(None, (limit, maximum, request.page_entries)), default=0)
            page._cuts = request.cuts
        return page

    def has_room(self, number: int = 1) -> bool:
        """Return whether this many more entries fit. Ask only for entries that exist."""
        if not self._number:
            return True
        in_number = not self._limit or self._number + number <= self._limit
        if in_number and (not self._size or self._taken < self._size):
            return True
        if not self._is_complete:
            self._cuts.append(self._number)
        return False

    def take(self, number: int, size: int) -> None:
        """Add entries, with the number of their stored bytes."""
        self._number += number
        self._taken += size

    def filled_from[T](self, entries: Iterator[T]) -> Iterator[T]:
        """Yield entries until the page is full. The caller must call `take` for each entry that it uses."""
        for entry in entries:
            if not self.has_room():
                return
            yield entry
            if self._is_complete:
                return

    @property
    def _is_complete(self) -> bool:
        """Whether it has as many entries as its caller has asked for."""
        return 0 < self._wanted <= self._number


@contextmanager
def reading(context: Context, *, sums: bool = False, ledger: bool = False) -> Iterator[Reader]:
    """Open a reader, after all due deadlines are applied.

    With ``sums``, the reserved capacity is brought up to date first, and with ``ledger`` the ledger. If the store
    refuses changes, the reader is a `Transaction` in memory, and that is left to the caller.
    """
    with context.store.read() as reader:
        if not (sums or ledger) and not 0 < reader.next_deadline() <= context.deadline_time():
            yield reader
            return
    try:
        expire_due(context)
        if sums:
            add_new(context)
        while ledger and _needs_backfill(context):
            context.store.write(partial(backfill_batch, context))
    except Overloaded, Unavailable:
        if not (context.store.drafts or context.store.is_sealed):
            raise
        with context.store.draft() as draft:  # the store refuses changes, as with a full disk or for a look
            now = context.deadline_time()
            expire(context, list(draft.due(now)), now, draft)
            yield draft
        return
    with context.store.read() as reader:
        yield reader


@contextmanager
def reading_ledger(context: Context, farm_id: int, farmer_tid: int) -> Iterator[FarmLedger]:
    """Open the complete ledger of a farm, as `reading` opens a reader."""
    with reading(context, ledger=True) as reader:
        while needs_backfill(reader):
            if not isinstance(reader, Transaction):
                raise Unavailable("the store was just rebuilt; try again")
            backfill_batch(context, reader)
        yield FarmLedger(reader, farm_id, farmer_tid)


def _needs_backfill(context: Context) -> bool:
    with context.store.read() as reader:
        return needs_backfill(reader)


@contextmanager
def current_tasks(context: Context) -> Iterator[TaskIndex]:
    """Update the table of tasks, and keep it unchanged for a ``with`` block."""
    with context.tasks.lock:
        with reading(context) as reader:
            context.tasks.update(reader, context.deadline_time())
        yield context.tasks


def catch_up(context: Context) -> None:
    """Update the table of tasks, the reserved capacity and derived documents, so that the next page need not."""
    with current_tasks(context):
        pass
    with suppress(Overloaded, Unavailable):
        add_new(context, leave=BATCH)
        if _needs_backfill(context):
            context.store.write(partial(backfill_batch, context))


def reserved_by_node(context: Context) -> Mapping[str, Resources]:
    """Return the reserved capacity of each node, without the roots of containers. Empty nodes can be absent."""
    return {node_id: reserved.resources for node_id, reserved in reserved_on_nodes(context).items()}


def reserved_on_nodes(context: Context, node_id: str = "") -> Mapping[str, ReservedCapacity]:
    """Return the reserved capacity of each node, and the number of its containers. Empty nodes can be absent.

    With ``node_id``, only that node is read.
    """
    with reading(context, sums=True) as reader:
        add_all(context, reader)
        return reserved_in(reader, node_id)
