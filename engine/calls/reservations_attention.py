"""The call `reservations_attention`."""

import re
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import islice

from ...errors import NotFound
from ...rules import NextAction
from ..runtime._access import sees_queues
from ..runtime._call import CallActor
from ..runtime._context import Context
from ..runtime._declaration import Access
from ..runtime._tasks import PAY, TaskRow, WaitingReservation, urgency
from ..transactions._node_tasks import APPROVE, COMPARE, OFFLINE, OUTAGE, NodeTask, NodeTasks
from ..transactions._reading import check_numbers, current_tasks
from .clock_confirm import clock_warning
from .recovery_calls import describe_recovery

_MAX_LISTED = 100
"""How many people and nodes are listed by default, and how many reservations of each."""
_MAX_WAITING = 1000
"""How many waiting reservations are listed."""
_TID = re.compile(r"[0-9]{1,18}")


class ReservationsAttention(CallActor):
    """Return the people and nodes that reservations wait for, the most urgent first.

    A task is a missing call, or one of six others: customers ``look`` at workloads that failed, ``upload`` an image
    that a node waits for, ``free_space`` on a volume that is nine tenths full, ``check_backups`` that are overdue, and
    decide before the ``end`` of a reservation; farmers ``refund`` time that did not run. A reservation is urgent if it
    becomes invalid or ends within three hours, one of its workloads failed, a volume is nearly full, a backup is
    overdue, or a node takes longer than ten minutes to report. Only the operator and guests see nodes.

    Farmers are named for their ``nodes``, too: with ``nodes_approve`` if these wait for approval, and with
    ``node_offline`` if they have running reservations and are offline. ``number`` counts the nodes then. The
    customers of these reservations have an ``outage``; it is listed for ``who``, or else for the logged-in user.
    Farmers also get the warnings of their nodes, such as ``node_disk``.
    Until a restore of the server is confirmed, farmers with prices ``compare_payments``.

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
    clock = (S)   # a warning if the clock jumped; else empty
    recovery = (S)   # a warning if the server was restored from a backup, or has forgotten what nodes run; else empty
    more = (B)   # whether actors or waiting leave some out; a higher limit returns more actors
    ```
    """

    _access = Access.session

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._new_counts, self._new_actor, self._new_one = (
            context.registry.get(f"tfgrid.workloads.attention.{part}.1").type
            for part in ("counts", "actor", "reservation")
        )
        self._since = context.clock()
        self._node_tasks = NodeTasks(context)

    def reservations_attention(self, *, limit: int = 0, who: str = "") -> object:
        """Return the most urgent rows of the table of tasks."""
        check_numbers(limit=limit)
        context = self._context
        sees_nodes = sees_queues(self._caller)
        silences = {node_id: int(silence) for silence, node_id in context.meters.polls.seconds_since_poll()}
        limit = limit or _MAX_LISTED
        offline, others = self._farmers(who, limit + 1)
        offline += self._outages(who or str(self._caller.tid))
        with current_tasks(context) as tasks:
            found = [
                rows
                for (one, does), rows in tasks.by_actor.items()
                if rows and (one == who if who else does != PAY) and (sees_nodes or rows[0].task.is_of_person)
            ]
            found.sort(key=lambda rows: urgency(rows[0].task, tasks.now))
            waiting = tasks.by_urgency[sees_nodes]
            actors = [self._actor(rows, tasks.now, silences) for rows in found[:limit]]
            urgent = sum(rows[0].task.urgent_from <= tasks.now for rows in found[:limit])
            return self._output.type(
                counts=self._new_counts(**{state.name: tasks.totals.get(int(state), 0) for state in NextAction}),
                actors=[*actors[:urgent], *offline, *actors[urgent:], *others][:limit],
                waiting=[self._one(row) for row in waiting[:_MAX_WAITING]],
                urgent=bisect_left(waiting, 1, key=lambda row: int(row.order[0])),
                silence_since=self._since,
                clock=clock_warning(context),
                recovery=describe_recovery(context),
                more=len(found) + len(offline) + len(others) > limit or len(waiting) > _MAX_WAITING,
            )

    def _one(self, row: WaitingReservation) -> object:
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
        task = rows[0].task
        return self._new_actor(
            who=task.who,
            name=self._name(int(task.who)) if task.is_of_person else "",
            does=task.does,
            reservations=[row.reservation_id for row in rows[:_MAX_LISTED]],
            number=len(rows),
            more=len(rows) > _MAX_LISTED,
            until=task.until,
            urgent=task.urgent_from <= now,
            free=all(row.task.is_free for row in rows),
            silent=0 if task.is_of_person else silences.get(task.who, 0),
        )

    def _farmers(self, who: str, limit: int) -> tuple[list[object], list[object]]:
        """Return the entries of the farmers with nodes that are offline or warn, and those of their other tasks."""
        if not who:
            tasks_by_farmer = self._node_tasks.by_person()
        else:
            tasks_by_farmer = {int(who): self._node_tasks.of(int(who))} if _TID.fullmatch(who) else {}

        def entries(does: str) -> list[object]:
            chosen = (
                (tid, [task for task in tasks_by_farmer[tid] if task.does == does]) for tid in sorted(tasks_by_farmer)
            )
            return list(islice((self._farmer(tid, tasks) for tid, tasks in chosen if tasks), limit))

        urgent = [entry for does in _list_urgent_kinds() for entry in entries(does)]
        return urgent, entries(COMPARE) + entries(APPROVE)

    def _outages(self, who: str) -> list[object]:
        """Return the entry of a customer whose reservations are on offline nodes, if she has any."""
        own = self._node_tasks.of(int(who)) if _TID.fullmatch(who) and int(who) else []
        tasks = [task for task in own if task.does == OUTAGE]
        if not tasks:
            return []
        reservations = sorted({number for task in tasks for number in task.reservations})
        entry = self._new_actor(
            who=who,
            name=self._name(int(who)),
            does=OUTAGE,
            reservations=reservations[:_MAX_LISTED],
            number=len(reservations),
            more=len(reservations) > _MAX_LISTED,
            until=0,
            urgent=True,
            silent=self._context.clock() - min(task.seen for task in tasks),
        )
        return [entry]

    def _farmer(self, tid: int, tasks: Sequence[NodeTask]) -> object:
        """Return the entry of a farmer for tasks of one kind."""
        does = tasks[0].does
        named = tasks[:_MAX_LISTED]
        reservations = sorted({number for task in named for number in task.reservations})
        return self._new_actor(
            who=str(tid),
            name=self._name(tid),
            does=does,
            reservations=reservations[:_MAX_LISTED],
            number=len(tasks),
            more=max(len(tasks), len(reservations)) > _MAX_LISTED,
            until=0,
            urgent=does in _list_urgent_kinds(),
            silent=self._context.clock() - min(task.seen for task in tasks) if does == OFFLINE else 0,
            nodes=[task.node_id for task in named],
        )

    def _name(self, tid: int) -> str:
        """Return the name of a user; empty for one who is not in the phonebook."""
        with suppress(NotFound):
            return self._context.phonebook.get(tid).name
        return ""


def _list_urgent_kinds() -> tuple[str, ...]:
    """Return the kinds of a farmer's tasks about nodes that cannot wait."""
    from ...rules.lifecycle._task_kinds import NODE_WARNINGS  # slow to load

    return OFFLINE, *NODE_WARNINGS
