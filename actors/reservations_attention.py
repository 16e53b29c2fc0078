"""The call `reservations_attention`."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from contextlib import suppress

from ..errors import NotFound
from ..rules import NextAction
from ._access import Access, sees_queues
from ._call import CallActor
from ._context import Context
from ._reading import check_numbers, current_tasks
from ._tasks import PAY, TaskRow, Waiting, urgency
from .clock_confirm import clock_warning

_MOST = 100
"""How many people and nodes are listed by default, and how many reservations of each."""
_MOST_WAITING = 1000
"""How many waiting reservations are listed."""


class ReservationsAttention(CallActor):
    """Return the people and nodes that reservations wait for, the most urgent first.

    Beside the calls that are waited for, customers ``look`` at workloads that failed, and decide before the ``end`` of
    a reservation; farmers ``refund`` money for time that did not run. A reservation is urgent if it becomes invalid or
    ends within three hours, one of its workloads failed, or a node takes longer than ten minutes to report. Only the
    operator and guests see nodes.

    Errors: ``permission`` for clients that are not logged in, at a closed address.

    ```in
    limit = (I)   # the maximum number of people and nodes; 0 for 100
    who = (S)     # only this threebot id or node; customers also ``pay`` then
    ```

    ```out
    counts = (O) !tfgrid.workloads.attention.counts.1   # how many reservations are in each state
    actors = (LO) !tfgrid.workloads.attention.actor.1   # who has to act
    waiting = (LO) !tfgrid.workloads.attention.reservation.1   # the reservations that wait; the first 1000
    urgent = (I)   # how many reservations are urgent
    silence_since = (T)   # when the server began to record which nodes poll
    clock = (S)   # a warning if deadlines do not follow the clock; else empty
    ```
    """

    _access = Access.session

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._new_counts, self._new_actor, self._new_one = (
            context.registry.get(f"tfgrid.workloads.attention.{each}.1").type
            for each in ("counts", "actor", "reservation")
        )
        self._since = context.clock()

    def reservations_attention(self, *, limit: int = 0, who: str = "") -> object:
        """Return the beginning of the table of tasks."""
        check_numbers(limit=limit)
        context, sees_nodes = self._context, sees_queues(self._caller)
        silences = {node_id: int(silence) for silence, node_id in context.meters.polls.silences()}
        with current_tasks(context) as tasks:
            found = [
                rows
                for (one, does), rows in tasks.by_actor.items()
                if rows and (one == who if who else does != PAY) and (sees_nodes or rows[0].task.is_of_person)
            ]
            found.sort(key=lambda rows: urgency(rows[0].task, tasks.now))
            waiting = tasks.by_urgency[sees_nodes]
            return self._output.type(
                counts=self._new_counts(**{state.name: tasks.totals.get(int(state), 0) for state in NextAction}),
                actors=[self._actor(rows, tasks.now, silences) for rows in found[: limit or _MOST]],
                waiting=[self._one(row) for row in waiting[:_MOST_WAITING]],
                urgent=bisect_left(waiting, 1, key=lambda row: int(row.order[0])),
                silence_since=self._since,
                clock=clock_warning(context),
            )

    def _one(self, row: Waiting) -> object:
        """Return the entry of a waiting reservation."""
        return self._new_one(
            reservation_id=row.reservation_id,
            state=row.state,
            since=row.since,
            until=row.until,
            urgent=not row.order[0],
        )

    def _actor(self, rows: Sequence[TaskRow], now: int, silences: Mapping[str, int]) -> object:
        """Return the entry of a person or node."""
        task, name = rows[0].task, ""
        if task.is_of_person:
            with suppress(NotFound):
                name = self._context.phonebook.get(int(task.who)).name
        return self._new_actor(
            who=task.who,
            name=name,
            does=task.does,
            reservations=[row.reservation_id for row in rows[:_MOST]],
            number=len(rows),
            until=task.until,
            urgent=task.urgent_from <= now,
            silent=0 if task.is_of_person else silences.get(task.who, 0),
        )
