"""The table of who has to act on which reservation. The dashboard and the notifier share it."""

from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from heapq import heappop, heappush
from threading import Lock
from typing import Any, NamedTuple

from msgspec.structs import replace

from ...bcdb import Filter, Reader, Record, Transaction
from ...rules import OPEN, NextAction, ToDo, ends_soon, tasks_of
from ...rules.reservation._relatives import may_be_replaced
from ._documents import ReservationCodec
from ._successors import find_successor_id

REFUNDS = "reservation_refund"
"""The collection with an empty document for each reservation that is over, and has refunds due."""
PAY = "pay"
"""The task of customers to pay what farmers have to confirm."""
_CONFIRM = ("sign_farmer", "sign_extend_paid", "sign_change_paid")
_FOREVER = 2**63  # a time at which all tasks have begun
_JITTER = 5  # seconds; if the clock steps back further, the table is rebuilt


class TaskRow(NamedTuple):
    """A row in the index of to-dos: what a person or a node has to do on a reservation, with its time."""

    time: int  # the deadline, or from when it is urgent
    reservation_id: int
    task: ToDo


class WaitingReservation(NamedTuple):
    """A row for a reservation that waits for somebody to act: its state, since when, and until when."""

    order: tuple[bool, bool, int]  # the `urgency` of its most urgent task
    reservation_id: int
    state: str
    since: int
    until: int
    customer_tid: int


class TaskIndex:
    """An index of what people and nodes have to do next. After its first update, it reads only what has changed.

    Use it through `current_tasks`, which holds its lock.

    Attributes:
        now: the time of the last update.
        by_actor: the tasks by who has to do what, the most urgent first.
        by_urgency: the waiting reservations, the most urgent first: those that wait for people, and all.
        totals: the number of reservations in each state.
    """

    def __init__(self, documents: ReservationCodec) -> None:
        self.lock = Lock()
        self.now = 0
        self.totals: Mapping[int, int] = {}
        self._documents = documents
        self._commit: int | None = None  # the last one that the table has
        self._clear()

    def _clear(self) -> None:
        self.by_actor = defaultdict[tuple[str, str], list[TaskRow]](list)
        self.by_urgency: tuple[list[WaitingReservation], list[WaitingReservation]] = ([], [])
        self._rows: dict[int, list[tuple[list[Any], Any]]] = {}  # the rows of each reservation, with their lists
        self._changes_at: dict[int, int] = {}  # when the next task of a reservation begins, or becomes urgent
        self._timers: list[tuple[int, int]] = []  # the same as a heap, which also has outdated times
        self._replaceable = defaultdict[int, set[int]](set)  # by customer; their tasks depend on their successors

    def update(self, reader: Reader, now: int) -> None:
        """Read what any process has changed, and what begins or becomes urgent by now."""
        commit, ids = reader.changed_since(self._commit if now >= self.now - _JITTER else None)
        self._commit = None  # if this fails, the next update reads everything
        if ids is None:
            self.now = now
            self._read_all(reader)
        else:
            self.now = max(now, self.now)
            drafted = [number for number, _ in reader.appended] if isinstance(reader, Transaction) else []
            self._read_again(reader, {*ids, *drafted, *self._due()})
        self.totals = reader.totals()
        self._commit = commit

    def _read_all(self, reader: Reader) -> None:
        self._clear()
        refunds = reader.get_each([int(key) for key, _ in reader.documents(REFUNDS)])
        for records in (reader.find(Filter(states=OPEN)), refunds):
            for record in records:
                for rows, row in self._note(reader, record):
                    rows.append(row)
        for tasks in self.by_actor.values():
            tasks.sort()
        for waiting in self.by_urgency:
            waiting.sort()

    def _read_again(self, reader: Reader, reservation_ids: set[int]) -> None:
        if self._replaceable:
            for record in reader.get_each(sorted(reservation_ids)):
                if self._documents.read_terms(record).replaces:
                    reservation_ids |= self._replaceable.pop(record.customer_tid, set())
        for reservation_id in reservation_ids:
            for rows, row in self._rows.pop(reservation_id, ()):
                del rows[bisect_left(rows, row[:2], key=lambda each: each[:2])]
        for record in reader.get_each(sorted(reservation_ids)):
            for rows, row in self._note(reader, record):
                insort(rows, row)

    def _due(self) -> Iterator[int]:
        """Yield the reservations with a task that has begun, or become urgent, since the last update."""
        while self._timers and self._timers[0][0] <= self.now:
            time, reservation_id = heappop(self._timers)
            if self._changes_at.get(reservation_id) == time:
                del self._changes_at[reservation_id]
                yield reservation_id

    def _note(self, reader: Reader, record: Record) -> list[tuple[list[Any], Any]]:
        """Return the rows of a reservation, each with its list. Remember them, and when they change next."""
        documents = self._documents
        since = cache(lambda: documents.history.since(reader.history(record.id)))
        tasks: Sequence[ToDo] = ()
        if documents.all_run(record):
            tasks = [ends_soon(record.customer_tid, record.epoch, record.deadline)]
        elif case := documents.readable(record):
            if may_be_replaced(case):
                self._replaceable[record.customer_tid].add(record.id)
            is_replaced = bool(find_successor_id(documents, reader, case))
            tasks = tasks_of(case, since, now=_FOREVER, is_replaced=is_replaced)
        first = min((time for task in tasks for time in (task.begins, task.urgent_from) if time > self.now), default=0)
        if first and first != self._changes_at.get(record.id):
            self._changes_at[record.id] = first
            heappush(self._timers, (first, record.id))
        if rows := list(self._rows_of(record, tasks, since)):
            self._rows[record.id] = rows
        return rows

    def _rows_of(
        self, record: Record, tasks: Sequence[ToDo], since: Callable[[], int]
    ) -> Iterator[tuple[list[Any], Any]]:
        begun = [task for task in tasks if task.begins <= self.now]
        for task in (*begun, *paying_tasks(begun, record.customer_tid)):
            yield self.by_actor[task.who, task.does], TaskRow(task.until or task.urgent_from, record.id, task)
        for waiting, some in zip(self.by_urgency, ([each for each in begun if each.is_of_person], begun), strict=True):
            if some:
                order = min(urgency(task, self.now) for task in some)
                details = NextAction(record.state).name, since(), tasks[0].until, record.customer_tid
                yield waiting, WaitingReservation(order, record.id, *details)


def paying_tasks(tasks: Iterable[ToDo], customer_tid: int) -> list[ToDo]:
    """Return what the customer of a reservation has to pay, given its tasks."""
    paid = next((task for task in tasks if task.does in _CONFIRM and not task.is_free), None)
    return [replace(paid, who=str(customer_tid), does=PAY)] if paid else []


def urgency(task: ToDo, now: int) -> tuple[bool, bool, int]:
    """Return a sort key: urgent tasks come first, and of these the ones with the earliest deadline."""
    return task.urgent_from > now, not task.until, task.until or task.urgent_from
