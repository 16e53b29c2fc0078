"""Conditions and effects of the table of states, for revisions (``docs/deploy.md``).

The first lines of the docstrings are printed on the page ``docs/reference/states.md``.
"""

from collections.abc import Collection

from ...errors import Conflict, InputError
from .. import hosting
from ..hosting._leaving import only_switches_backups
from ..hosting._signed_text import digest_of
from ..money._refunds import waive_refund
from ..money._shares import add_shares, compute_initial_rates, compute_initial_shares, is_larger, price_growth
from ..reservation._enums import Purpose
from ..reservation._formats import format_gwid
from ..reservation._quorum import quorum, signers_of
from ..reservation._state import (
    PendingRevision,
    QueueRow,
    ReservationState,
    Transition,
    find_growth,
    placements_of,
    with_fields,
)
from ..reservation._suspensions import is_wholly_suspended
from ..reservation._terms import CapacityIncrease, RevisionSummary, WorkloadVersion
from . import _events as events
from ._extending import is_payment_awaited
from ._refusals import check_signer, make_conflict, refuse_suspended
from ._renewing import defer_renewal

_MAX_UNPAID = 16  # growths that never took effect are kept, in case their payment arrives late

# Conditions


def is_next_revision(case: ReservationState, event: events.Proposed, now: int) -> bool:
    """The customer signs the successor of the current revision; it cannot grow while an extension waits."""
    changes = get_changes(case)
    proposal = event.proposal
    if proposal.number != changes.latest + 1 or event.base != changes.digest:
        number = case.reservation.id
        message = (
            f"reservation {number} was changed meanwhile: the next revision has the number {changes.latest + 1}, and "
            f"the text of revision {changes.current} as its base"
        )
        raise Conflict(message, path="json.revision", next_step=f"reservation history {number}")
    is_extending = is_payment_awaited(defer_renewal(case, proposal, now))
    if is_extending and is_larger(case, proposal) and not is_wholly_suspended(case):
        raise make_conflict(
            case, "cannot grow while its extension waits for payment; pay that, or withdraw the request"
        )
    _check_proposal(case, proposal)
    return True


def is_approved(case: ReservationState, event: events.RevisionAnswered, _now: int) -> bool:
    """A signer of provisioning or of deletion approves the waiting revision."""
    check_signer(case, event)
    _check_waiting(case, event)
    return True


def is_paid(case: ReservationState, event: events.RevisionAnswered, _now: int) -> bool:
    """Both quorums approved, and a farmer confirms the payment of the added capacity."""
    check_signer(case, event)
    growth = case.growth
    if growth is None or event.answer.number != growth.revision or event.answer.tid not in growth.ends:
        return False
    counted = quorum(case, Purpose.change)
    if not counted.reached:
        raise make_conflict(case, f"waits for co-signers before the payment of revision {growth.revision} ({counted})")
    return True


def is_paid_later(case: ReservationState, event: events.RevisionAnswered, _now: int) -> bool:
    """A farmer confirms a payment for capacity that a rule has accepted, or that is no longer requested."""
    check_signer(case, event)
    growth = find_growth(case, event.answer.number)
    if growth is None or event.answer.tid not in growth.ends:
        raise make_conflict(
            case, f"has no revision {event.answer.number} that adds capacity at threebot {event.answer.tid}"
        )
    return True


def is_declined(case: ReservationState, event: events.ExtensionSigned | events.RevisionAnswered, _now: int) -> bool:
    """A farmer declines the capacity that the waiting revision adds."""
    if not isinstance(event, events.RevisionAnswered):
        return False
    check_signer(case, event)
    _check_waiting(case, event)
    if case.growth is None or event.answer.tid not in case.growth.ends:
        raise make_conflict(case, f"needs no more capacity at threebot {event.answer.tid}, who has nothing to decline")
    return True


def is_signed(case: ReservationState, _event: object, _now: int) -> bool:
    """Everybody has signed the waiting revision, or it changes no workload."""
    if case.proposal is None:
        return False
    if quorum(case, Purpose.change).reached and quorum(case, Purpose.change_paid).reached:
        _check_proposal(case, case.proposal)
        return True
    return not hosting.plan_of(case, case.proposal)


def is_removal(case: ReservationState, event: events.Reported, _now: int) -> bool:
    """The node has deleted a workload that a revision removed."""
    case.check_placed(event.workload_id, event.node_id, path="node_id")
    return event.is_deletion and event.workload_id in case.removed


def _check_proposal(case: ReservationState, proposal: PendingRevision) -> None:
    """Refuse a revision that cannot be carried out now.

    A stop always can: a lost node finds it if it returns, and an expired app stays stopped if it is extended.
    A suspended app can get backups, as a move needs them.
    """
    InputError.raise_if_any(hosting.check_plan(case, proposal))
    stopped = {options.workload_id for options in proposal.options if options.stopped}
    is_leaving = is_wholly_suspended(case) and only_switches_backups(case, proposal)
    for difference in hosting.plan_of(case, proposal):
        is_stop = difference.fields == ("stopped",) and difference.workload_id in stopped
        gwid = format_gwid(case.reservation.id, difference.workload_id)
        for node_id in difference.node_ids:
            if node_id in case.lost_nodes() and not is_stop:
                raise make_conflict(case, f"cannot change workload {gwid}: its node is lost")
            if case.is_suspended(node_id) and not (is_stop or is_leaving):
                raise refuse_suspended(case)
            if case.is_ending(node_id, difference.workload_id):
                raise make_conflict(case, f"cannot change workload {gwid}: it is being deleted or retried")


def _check_waiting(case: ReservationState, event: events.RevisionAnswered) -> None:
    """Refuse an answer to any revision but the one that waits for signatures."""
    if case.proposal is None or case.proposal.number != event.answer.number:
        waiting = f"revision {case.proposal.number} does" if case.proposal else "none does"
        raise make_conflict(case, f"has no revision {event.answer.number} that waits for signatures; {waiting}")


# Effects


def record_proposal(case: ReservationState, event: events.Proposed, now: int) -> Transition:
    """Record the revision; it replaces a waiting one and its signatures, and if it grows, defers an unpaid renewal."""
    case = defer_renewal(case, event.proposal, now)
    changes = get_changes(case)
    proposal = event.proposal
    growth = price_growth(case, proposal, event.tariffs, event.free_nodes, now)
    growths = _drop_oldest_unpaid(changes.growths)
    if growth:
        growths = (*growths, growth)
    changed = with_fields(changes, latest=proposal.number, growths=growths, declined=None)
    rates = case.terms.rates if case.terms.changes else compute_initial_rates(case)
    return Transition(with_fields(case.with_terms(changes=changed, rates=rates), proposal=proposal))


def count_approval(case: ReservationState, event: events.RevisionAnswered, _now: int) -> Transition:
    """Count the signature."""
    agreed = case.proposal.agreed if case.proposal else ()
    return Transition(with_fields(case, proposal=with_fields(case.proposal, agreed=(*agreed, event.answer))))


def record_payment(case: ReservationState, event: events.RevisionAnswered, _now: int) -> Transition:
    """Record the payment; if its revision never took effect, it has to be refunded."""
    answer = event.answer
    growths = [
        with_fields(growth, paid=(*growth.paid, answer)) if growth.revision == answer.number else growth
        for growth in case.growths
    ]
    paid = case.changed(growths=tuple(growths))
    growth = find_growth(case, answer.number)
    if growth and growth.since:  # it took effect on credit
        paid = waive_refund(paid, answer.tid, number=0, revision=answer.number)
    return Transition(paid)


def drop_proposal(case: ReservationState, event: events.RevisionAnswered, _now: int) -> Transition:
    """Drop the revision, and record why the farmer declined it."""
    return Transition(with_fields(case.changed(declined=event.answer), proposal=None))


def apply_revision(case: ReservationState, event: events.ReservationEvent, now: int) -> Transition:
    """Put the revision into effect, and queue the workloads that it touches."""
    changes = get_changes(case)
    proposal = case.proposal
    growth = case.growth
    if proposal is None:
        return Transition(case)
    plan = hosting.plan_of(case, proposal)
    since = max(now, proposal.epoch, changes.since + 1)
    rows = tuple([row for difference in plan for row in difference.rows])
    stamps = {
        row: WorkloadVersion(proposal.number, since)
        for difference in plan
        if difference.action != "remove"
        for row in difference.rows
    }
    removed = (*changes.removed, *[difference.workload_id for difference in plan if difference.action == "remove"])
    after = _replace_workloads(case, proposal, removed).changed(
        current=proposal.number,
        digest=proposal.digest,
        since=since,
        signers=quorum(case, Purpose.change).signed,
        stamps={**changes.stamps, **stamps},
        removed=removed,
        last_id=max([changes.last_id, *[difference.workload_id for difference in plan]]),
    )
    if growth:
        started = with_fields(growth, since=max(events.compute_price_time(event, now, growth.lag), growth.begins))
        after = after.changed(
            confirmed=add_shares(changes.confirmed, growth.shares), growths=(*changes.growths[:-1], started)
        )
    progress = tuple([entry for entry in case.progress if (entry.node_id, entry.workload_id) not in rows])
    return Transition(with_fields(after, proposal=None, progress=progress), enqueue=rows)


def drop_workload(case: ReservationState, event: events.Reported, _now: int) -> Transition:
    """Drop the workload from the reservation and from the node's queue."""
    changes = get_changes(case)
    row: QueueRow = (event.node_id, event.workload_id)
    removed = tuple([workload_id for workload_id in changes.removed if workload_id != event.workload_id])
    stamps = {stamped: stamp for stamped, stamp in changes.stamps.items() if stamped != row}
    retries = tuple([retry for retry in case.terms.retries if retry != row])
    after = remove_workloads(case, {event.workload_id}).changed(removed=removed, stamps=stamps)
    return Transition(after.with_terms(retries=retries), dequeue=(row,))


# Helpers


def get_changes(case: ReservationState) -> RevisionSummary:
    """Return the `RevisionSummary` of a reservation; the initial ones if it has no revision."""
    return case.terms.changes or RevisionSummary(
        digest_of(case.reservation.json), hosting.find_highest_id(case), compute_initial_shares(case)
    )


def is_repeated_revision(case: ReservationState, event: events.Proposed | events.RevisionAnswered) -> bool:
    """Return whether a reservation already has this revision, or this signature of one."""
    changes = case.terms.changes
    proposal = case.proposal
    if changes is None:
        return False
    if isinstance(event, events.Proposed):
        return event.proposal.digest in (changes.digest, proposal.digest if proposal else "")
    tid = event.answer.tid
    number = event.answer.number
    if event.purpose is Purpose.change_paid:
        growth = find_growth(case, number)
        return growth is not None and any(answer.tid == tid for answer in growth.paid)
    if event.purpose is Purpose.decline:
        return changes.declined is not None and (changes.declined.tid, changes.declined.number) == (tid, number)
    if proposal and proposal.number == number and tid in quorum(case, Purpose.change).signed:
        return True
    return number == changes.current and tid in signers_of(case, Purpose.change)


def remove_workloads(case: ReservationState, workload_ids: Collection[int]) -> ReservationState:
    """Return a case without some containers and volumes, and without their results, options and progress."""
    data = case.reservation.data_reservation
    remaining = with_fields(
        data,
        containers=[container for container in data.containers if container.workload_id not in workload_ids],
        volumes=[volume for volume in data.volumes if volume.workload_id not in workload_ids],
    )
    gwids = {format_gwid(case.reservation.id, workload_id) for workload_id in workload_ids}
    results = {(gwid, node_id): result for (gwid, node_id), result in case.results().items() if gwid not in gwids}
    after = case.with_results(results)
    return with_fields(
        after,
        reservation=with_fields(after.reservation, data_reservation=remaining),
        placements=tuple([placement for placement in case.placements if placement.workload_id not in workload_ids]),
        options=tuple([entry for entry in case.options if entry.workload_id not in workload_ids]),
        progress=tuple([entry for entry in case.progress if entry.workload_id not in workload_ids]),
    )


def _replace_workloads(case: ReservationState, proposal: PendingRevision, removed: tuple[int, ...]) -> ReservationState:
    """Return a case with the workloads of a revision, and with those that their nodes still have to delete."""
    old = case.reservation.data_reservation
    removed_containers = [container for container in old.containers if container.workload_id in removed]
    removed_volumes = [volume for volume in old.volumes if volume.workload_id in removed]
    removed_options = [entry for entry in case.options if entry.workload_id in removed]
    data = with_fields(
        proposal.data,
        containers=[*proposal.data.containers, *removed_containers],
        volumes=[*proposal.data.volumes, *removed_volumes],
    )
    options = (*proposal.options, *removed_options)
    reservation = with_fields(case.reservation, data_reservation=data)
    revised = with_fields(case, reservation=reservation, options=options, placements=placements_of(data))
    return revised.with_terms(sites=proposal.sites)


def _drop_oldest_unpaid(growths: tuple[CapacityIncrease, ...]) -> tuple[CapacityIncrease, ...]:
    """Drop the oldest growths that were never paid or in effect, so that one more stays within `_MAX_UNPAID`."""
    unpaid = [growth for growth in growths if not growth.since and not growth.paid]
    kept = _MAX_UNPAID - 1
    dropped = unpaid[:-kept]
    return tuple([growth for growth in growths if growth not in dropped])
