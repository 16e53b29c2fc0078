"""Polls a reservation until it runs or reaches a state, and prints its progress, its warnings or why it failed."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from copy import copy
from enum import StrEnum
from time import monotonic, sleep
from typing import TYPE_CHECKING, NamedTuple, TypeGuard, TypeVar

from ...errors import Conflict, InputError, Unavailable, printable
from ...words import as_sentence
from .._entries import with_current_revision
from .._lazy import rules
from .._session import Session
from .._text import NOT_SET, Style, is_in, status_of
from ._access import say_how_to_reach
from ._backups import say_last_backup
from ._expiry import say_end
from ._overview import choose_verb
from ._progress import Progress, label_of, show_services
from ._sites import record_lines

if TYPE_CHECKING:
    from ...models.documents import Data, Reservation
    from ...models.replies import ReservationWithHistory, ReservationWithStatus, Status, StatusSite, StatusWorkload

State = StrEnum("State", ["create", "sign", "pay", "deploy", "delete", "invalid", "deleted"])
"""The states of a reservation, as in `workloadmanager.rules`."""
Goal = StrEnum("Goal", ["running", "create", "sign", "pay", "deploy", "delete", "invalid", "deleted"])
"""What a watch can wait for: that everything runs, or a state."""
RUNNING = Goal("running")
POLL_INTERVAL = 0.2  # seconds between two polls while a command waits
NAME_TIMEOUT = 120  # seconds that a gateway may retry a name before a wait without --timeout fails
WENT_BACK = "went back to its earlier version"
_ABSENT = ("lost", "offline")

Reply = TypeVar("Reply", bound="ReservationWithStatus | ReservationWithHistory")


class Failure(NamedTuple):
    """A workload that failed, or whose change was reverted."""

    label: str
    message: str  # of its node
    is_reverted: bool = False
    has_logs: bool = False
    is_backup: bool = False


def has_status(reply: ReservationWithStatus | ReservationWithHistory) -> TypeGuard[ReservationWithStatus]:
    """Return whether a reply has the status, which version 0.1.0 does not report."""
    return hasattr(reply, "status")


def say_warnings(session: Session, reply: ReservationWithStatus | None) -> None:
    """Print the warnings in a reservation's status, each only once per command."""
    if reply is None:
        return
    said: set[str] = session.obj.setdefault("warnings", set())
    for warning in reply.status.warnings:
        if warning not in said:
            said.add(warning)
            session.note(as_sentence(warning), Style.WARNING)


def wait_until_running(session: Session, reservation_id: int, timeout: float) -> None:
    """Wait until everything runs, and say how to reach it."""
    say_that_it_runs(session, await_running(session, reservation_id, timeout))


def await_running(
    session: Session, reservation_id: int, timeout: float, *, only: Collection[str] = ()
) -> ReservationWithStatus:
    """Wait until everything runs, and return the reservation with its status. Meanwhile, show what its nodes do.

    With ``only``, it waits for the workloads with these global ids, and for no public name.
    """
    polls = _poll_status(session, reservation_id)
    replies = follow(session, polls, frozenset({RUNNING}), timeout=timeout, interval=POLL_INTERVAL, only=only)
    progress = Progress(only)
    with show_services(session, progress) as show:
        for reply in replies:
            progress.update(reply, monotonic())
            show()
    return reply


def say_that_it_runs(session: Session, reply: ReservationWithStatus) -> None:
    """Say that a reservation runs or is stopped, until when, and how to reach it."""
    revision = f" as revision {reply.status.revision}" if 1 < reply.status.revision < NOT_SET else ""
    session.note(f"Reservation {reply.reservation.id} {choose_verb(reply.reservation, reply)}{revision}.")
    if stopped := [label_of(workload) for workload in reply.status.workloads if workload.stopped and not workload.done]:
        start = session.command_line(f"start {reply.reservation.id}")
        session.note(f"Stopped: {', '.join(stopped)}. To run again: {start}", "")
    say_end(session, reply)
    say_last_backup(session, reply)
    say_warnings(session, reply)
    say_how_to_reach(session, reply)


def _poll_status(session: Session, reservation_id: int) -> Iterator[ReservationWithStatus]:
    """Yield a reservation with its status, read anew each time."""
    calls = with_current_revision(session.manager)
    while True:
        yield calls.reservation_get(reservation_id=reservation_id, history=False, status=True)


def poll_until(session: Session, reservation_id: int, timeout: float, what: str) -> Iterator[ReservationWithStatus]:
    """Yield a reservation with its status in each interval, until the ``timeout`` for ``what``; 0 is none."""
    deadline = monotonic() + timeout
    for reply in _poll_status(session, reservation_id):
        yield reply
        hosts = {container.node_id for container in reply.reservation.data_reservation.containers}
        if reply.reservation.next_action not in rules.LIVE or hosts & rules.list_ended_nodes(reply.status.workloads):
            message = f"reservation {reservation_id} has ended while it waited for {what}"
            raise Conflict(message, next_step=f"reservation get {reservation_id}")
        if timeout and monotonic() > deadline:
            raise Unavailable(f"after {timeout:g} s, reservation {reservation_id} still waits for {what}")
        sleep(POLL_INTERVAL)


def poll_history(session: Session, reservation_id: int, *, needs_status: bool) -> Iterator[ReservationWithHistory]:
    """Yield a reservation with its history, read anew each time. It also has the status if the server reports one."""
    calls = with_current_revision(session.manager)
    try:
        while True:
            yield calls.reservation_get(reservation_id=reservation_id, history=True, status=True)
    except InputError:  # version 0.1.0 has no status
        if needs_status:
            raise
    while True:
        yield calls.reservation_get(reservation_id=reservation_id, history=True)


def follow(
    session: Session,
    polls: Iterator[Reply],
    wanted: frozenset[str],
    *,
    timeout: float,
    interval: float,
    only: Collection[str] = (),
) -> Iterator[Reply]:
    """Yield one reply of ``polls`` in each interval, until the reservation reaches a wanted state."""
    deadline = monotonic() + timeout if timeout else float("inf")
    last_try = monotonic() + NAME_TIMEOUT
    for reply in polls:
        yield reply
        reservation = reply.reservation
        reservation_id = reservation.id
        next_step = f"reservation get {reservation_id}"
        state = str(reservation.next_action)
        status = _narrow(reply.status, only) if has_status(reply) else None
        unserved = [site for site in status.sites if site.status == "error"] if status and RUNNING in wanted else []
        failed = _find_failures(reservation, status, unserved, with_reverted=RUNNING in wanted)
        if failed and state == State.deploy and wanted & {RUNNING, State.deploy}:
            raise _failure(reservation_id, failed, in_one_line=session.as_json)
        if (status and _is_running(status) and state == State.deploy and RUNNING in wanted) or state in wanted:
            return
        if status and state == State.deploy and RUNNING in wanted:
            _refuse_absent_nodes(session, reservation_id, status)
            _refuse_ended_parts(session, reservation_id, status)
        if not unserved or (status and any(workload.status == "pending" for workload in status.workloads)):
            last_try = monotonic() + NAME_TIMEOUT
        if unserved and state == State.deploy and monotonic() >= (deadline if timeout else last_try):
            raise _unserved(session, reservation_id, unserved)
        if reservation.next_action not in (rules.LIVE if wanted == {RUNNING} else rules.OPEN):
            goals = " or ".join(sorted(wanted))
            raise Conflict(
                f"reservation {reservation_id} ended as {state} and cannot reach {goals}", next_step=next_step
            )
        if (left := deadline - monotonic()) <= 0:
            waits = f" ({printable(status.summary)})" if status else ""
            message = f"reservation {reservation_id} {is_in(state)} after {timeout:g} s{waits}"
            raise Unavailable(f"{message}; retry with a longer --timeout", next_step=next_step)
        sleep(min(interval, left))


def _narrow(status: Status, gwids: Collection[str]) -> Status:
    """Return a status with only some workloads, and no public names; all of it if none is given."""
    if not gwids:
        return status
    narrowed = copy(status)
    narrowed.workloads = [workload for workload in status.workloads if workload.workload_id in gwids]
    narrowed.sites = []
    return narrowed


def _refuse_absent_nodes(session: Session, reservation_id: int, status: Status) -> None:
    """Raise if all that is left to wait for is on nodes that are lost or offline."""
    absent = {workload.node_id for workload in status.workloads if status_of(workload) in _ABSENT}
    awaited = {workload.node_id for workload in status.workloads if workload.status == "pending"}
    if absent and awaited <= absent:
        reasons = describe_absent_nodes(session, status.workloads)
        message = f"reservation {reservation_id} does not run in full: {reasons}; ask its farmer"
        raise Conflict(message, next_step=f"reservation get {reservation_id}")


def _refuse_ended_parts(session: Session, reservation_id: int, status: Status) -> None:
    """Raise if all that is left to wait for has ended."""
    ended = rules.list_ended_nodes(status.workloads)
    awaited = {workload.node_id for workload in status.workloads if workload.status == "pending"}
    if not ended or not awaited <= ended:
        return
    names = session.manager.directory.names_of(ended)
    nodes = ", ".join(sorted(names.get(node_id, node_id) for node_id in ended))
    message = f"reservation {reservation_id} does not run in full: its part on {nodes} has ended"
    error = Conflict(message, next_step=f"reservation get {reservation_id}")
    for warning in status.warnings:
        error.add_note(printable(as_sentence(warning)))
    raise error


def describe_absent_nodes(session: Session, workloads: Iterable[StatusWorkload]) -> str:
    """Return which nodes of some workloads are lost or offline; empty if none is."""
    absent = {workload.node_id: status_of(workload) for workload in workloads if status_of(workload) in _ABSENT}
    names = session.manager.directory.names_of(absent) if absent else {}
    return ", ".join(f"node {names.get(node_id, node_id)} is {word}" for node_id, word in absent.items())


def _is_running(status: Status) -> bool:
    """Return whether all workloads run, and all names are served."""
    if status.expired or any(workload.suspended for workload in status.workloads):
        return False
    is_served = all(site.status == "ok" for site in status.sites)
    return is_served and all(workload.status == "ok" and not workload.offline for workload in status.workloads)


def _find_failures(
    reservation: Reservation, status: Status | None, unserved: Sequence[StatusSite], *, with_reverted: bool
) -> list[Failure]:
    """Return the failed workloads, except for the networks of gateways that retry an ``unserved`` name."""
    if status is None:  # the status is better, as a result stays during a retry
        errors = (result for result in reservation.results if str(result.state) == "error")
        return [Failure(result.workload_id, result.message) for result in errors]
    failed = [workload for workload in status.workloads if workload.status == "error"]
    if with_reverted:
        failed += [workload for workload in status.workloads if workload.reverted]
    return [
        Failure(
            label_of(workload),
            workload.message,
            workload.reverted,
            has_logs=bool(workload.image_digest),
            is_backup=workload.workload_id == status.backup.workload_id,
        )
        for workload in failed
        if not _is_network_at(workload, unserved, reservation.data_reservation)
    ]


def _is_network_at(workload: StatusWorkload, sites: Sequence[StatusSite], data: Data) -> bool:
    """Return whether a workload is the network on the gateway of one of ``sites``."""
    is_there = any(site.node_id == workload.node_id for site in sites)
    return is_there and rules.parse_gwid(workload.workload_id).workload_id in {
        network.workload_id for network in data.networks
    }


def _unserved(session: Session, reservation_id: int, sites: Sequence[StatusSite]) -> Conflict:
    """Return the error for names that their gateway could not serve so far."""
    names = ", ".join(site.name for site in sites)
    reasons = "; ".join(dict.fromkeys(site.message for site in sites))
    error = Conflict(
        f"reservation {reservation_id} is not served at {names} yet, and its gateway goes on trying: {reasons}",
        next_step=f"reservation watch {reservation_id} --until running",
    )
    for line in record_lines(session, sites):
        error.add_note(line)
    return error


def _failure(reservation_id: int, failed: Sequence[Failure], *, in_one_line: bool) -> Conflict:
    """Return the error for failed workloads, with the messages of their nodes."""
    if [failure.is_backup for failure in failed] == [True]:  # its services may well run
        message = f"a backup or restore of reservation {reservation_id} has failed: {failed[0].message}"
        return Conflict(message, next_step=f"ps {reservation_id}")
    stopped = [failure for failure in failed if not failure.is_reverted]
    reasons = [
        f"{failure.label} {WENT_BACK if failure.is_reverted else 'failed'}: {failure.message or 'no reason given'}"
        for failure in failed
    ]
    started = next((failure.label for failure in stopped if failure.has_logs), "")
    next_step = f"logs {started} -n 100" if started else f"reservation get {reservation_id}"
    summary = "; ".join(reason if in_one_line else reason.partition("\n")[0] for reason in reasons)
    error = Conflict(
        f"reservation {reservation_id} does not run{'' if stopped else ' as it was changed'}: {summary}",
        next_step=next_step,
    )
    for line in (line for reason in reasons for line in reason.splitlines()[1:]):  # which quote logs
        error.add_note(f"  {printable(line)}")
    return error
