"""Conditions and effects of the table of states, for revisions (``docs/changing.md``).

The first lines of the docstrings are printed on the page ``docs/states.md``.
"""

from collections.abc import Collection

from ...errors import Conflict, InputError
from ..hosting._plan import check_plan, last_id_of, plan_of
from ..hosting._signed_text import digest_of
from ..money._refunds import with_waived
from ..money._shares import first_rates, first_shares, growth_of, is_larger, joined
from ..reservation._case import Case, Proposal, QueueRow, Step, placements_of, with_fields
from ..reservation._enums import Purpose
from ..reservation._formats import format_gwid
from ..reservation._quorum import quorum, signers_of
from ..reservation._terms import Changes, Growth, Stamp
from . import _events as events
from ._refusals import check_signer, refusal

_FAMILIES = ("containers", "volumes")  # what can be added and removed
_MAX_UNPAID = 16  # growths that never took effect are kept, in case their payment arrives late

# Conditions


def is_next(case: Case, event: events.Proposed, _now: int) -> bool:
    """Its customer signs the successor of the current revision; it cannot grow while an extension waits."""
    changes = changes_of(case)
    proposal = event.proposal
    if proposal.number != changes.latest + 1 or event.base != changes.digest:
        number = case.reservation.id
        message = (
            f"reservation {number} was changed meanwhile: the next revision has the number {changes.latest + 1}, and "
            f"the text of revision {changes.current} as its base"
        )
        raise Conflict(message, path="json.revision", next_step=f"reservation history {number}")
    if quorum(case, Purpose.extend_paid).missing and is_larger(case, proposal):
        raise refusal(case, "cannot grow while its extension waits for payment; pay that, or withdraw the request")
    _check(case, proposal)
    return True


def agrees(case: Case, event: events.RevisionAnswered, _now: int) -> bool:
    """A signer of provisioning or of deletion approves the waiting revision."""
    check_signer(case, event)
    _check_waiting(case, event)
    return True


def pays(case: Case, event: events.RevisionAnswered, _now: int) -> bool:
    """Both quorums approved, and a farmer confirms the payment of the added capacity."""
    check_signer(case, event)
    if not (growth := case.growth) or event.answer.number != growth.revision or event.answer.tid not in growth.ends:
        return False
    if not (counted := quorum(case, Purpose.change)).reached:
        raise refusal(case, f"waits for co-signers before the payment of revision {growth.revision} ({counted})")
    return True


def pays_later(case: Case, event: events.RevisionAnswered, _now: int) -> bool:
    """A farmer confirms a payment for capacity that a rule has accepted, or that is no longer requested."""
    check_signer(case, event)
    if (growth := _growth(case, event.answer.number)) is None or event.answer.tid not in growth.ends:
        raise refusal(case, f"has no revision {event.answer.number} that adds capacity at threebot {event.answer.tid}")
    return True


def declines(case: Case, event: events.Answered | events.RevisionAnswered, _now: int) -> bool:
    """A farmer declines the capacity that the waiting revision adds."""
    if not isinstance(event, events.RevisionAnswered):
        return False
    check_signer(case, event)
    _check_waiting(case, event)
    if case.growth is None or event.answer.tid not in case.growth.ends:
        raise refusal(case, f"needs no more capacity at threebot {event.answer.tid}, who has nothing to decline")
    return True


def is_signed(case: Case, _event: object, _now: int) -> bool:
    """Everybody has signed the waiting revision, or it changes no workload."""
    if case.proposal is None:
        return False
    if quorum(case, Purpose.change).reached and quorum(case, Purpose.change_paid).reached:
        _check(case, case.proposal)
        return True
    return not plan_of(case, case.proposal)


def deleted_as_removed(case: Case, event: events.Reported, _now: int) -> bool:
    """Its node has deleted what a revision removed."""
    case.check_placed(event.workload_id, event.node_id, path="node_id")
    return event.is_deletion and event.workload_id in case.removed


def _check(case: Case, proposal: Proposal) -> None:
    """Refuse a revision that cannot be carried out now."""
    InputError.raise_if_any(check_plan(case, proposal))
    for node_id, workload_id in (row for each in plan_of(case, proposal) for row in each.rows):
        if node_id in case.lost_nodes() or case.is_ending(node_id, workload_id):
            why = "its node is lost" if node_id in case.lost_nodes() else "it is being deleted or retried"
            raise refusal(case, f"cannot change workload {format_gwid(case.reservation.id, workload_id)}: {why}")


def _check_waiting(case: Case, event: events.RevisionAnswered) -> None:
    if case.proposal is None or case.proposal.number != event.answer.number:
        now = f"revision {case.proposal.number} does" if case.proposal else "none does"
        raise refusal(case, f"has no revision {event.answer.number} that waits for signatures; {now}")


# Effects


def keep_proposal(case: Case, event: events.Proposed, now: int) -> Step:
    """Keep the revision; it replaces a waiting one and its signatures."""
    changes = changes_of(case)
    proposal = event.proposal
    growth = growth_of(case, proposal, event.tariffs, event.free_nodes, now)
    unpaid = [each for each in changes.growths if not (each.since or each.paid)][: -_MAX_UNPAID + 1]
    growths = (*[each for each in changes.growths if each not in unpaid], *filter(None, [growth]))
    changed = with_fields(changes, latest=proposal.number, growths=growths, declined=None)
    rates = case.terms.rates if case.terms.changes else first_rates(case)
    return Step(with_fields(case.agreed_on(changes=changed, rates=rates), proposal=proposal))


def count_consent(case: Case, event: events.RevisionAnswered, _now: int) -> Step:
    """Count the signature."""
    agreed = case.proposal.agreed if case.proposal else ()
    return Step(with_fields(case, proposal=with_fields(case.proposal, agreed=(*agreed, event.answer))))


def count_payment(case: Case, event: events.RevisionAnswered, _now: int) -> Step:
    """Keep the payment; if its revision never took effect, it has to be refunded."""
    answer = event.answer
    growths = [
        with_fields(each, paid=(*each.paid, answer)) if each.revision == answer.number else each
        for each in case.growths
    ]
    paid = case.changed(growths=tuple(growths))
    growth = _growth(case, answer.number)
    return Step(with_waived(paid, answer.tid, 0, answer.number) if growth and growth.since else paid)


def drop_proposal(case: Case, event: events.RevisionAnswered, _now: int) -> Step:
    """Forget the revision, keep the reason."""
    return Step(with_fields(case.changed(declined=event.answer), proposal=None))


def roll_out(case: Case, event: events.Event, now: int) -> Step:
    """The revision takes effect; queue the workloads that it touches."""
    changes = changes_of(case)
    proposal = case.proposal
    growth = case.growth
    if proposal is None:
        return Step(case)
    plan = plan_of(case, proposal)
    since = max(now, proposal.epoch, changes.since + 1)
    rows = tuple([row for each in plan for row in each.rows])
    stamps = {row: Stamp(proposal.number, since) for each in plan if each.action != "remove" for row in each.rows}
    removed = (*changes.removed, *[each.workload_id for each in plan if each.action == "remove"])
    after = _with_data(case, proposal, removed).changed(
        current=proposal.number,
        digest=proposal.digest,
        since=since,
        signers=quorum(case, Purpose.change).signed,
        stamps={**changes.stamps, **stamps},
        removed=removed,
        last_id=max([changes.last_id, *[each.workload_id for each in plan]]),
    )
    if growth:
        started = with_fields(growth, since=max(events.priced_time(event, now, growth.lag), growth.begins))
        after = after.changed(
            confirmed=joined(changes.confirmed, growth.shares), growths=(*changes.growths[:-1], started)
        )
    progress = tuple([each for each in case.progress if (each.node_id, each.workload_id) not in rows])
    return Step(with_fields(after, proposal=None, progress=progress), enqueue=rows)


def forget(case: Case, event: events.Reported, _now: int) -> Step:
    """Forget the workload, clear the queue."""
    changes = changes_of(case)
    number = event.workload_id
    row: QueueRow = (event.node_id, number)
    after = without_workloads(case, {number}).changed(
        removed=tuple([each for each in changes.removed if each != number]),
        stamps={each: stamp for each, stamp in changes.stamps.items() if each != row},
    )
    return Step(after.agreed_on(retries=tuple([each for each in case.terms.retries if each != row])), dequeue=(row,))


# Helpers


def changes_of(case: Case) -> Changes:
    """Return the `Changes` of a reservation; the initial ones if it has no revision."""
    return case.terms.changes or Changes(digest_of(case.reservation.json), last_id_of(case), first_shares(case))


def is_repeat(case: Case, event: events.Proposed | events.RevisionAnswered) -> bool:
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
        return (growth := _growth(case, number)) is not None and any(each.tid == tid for each in growth.paid)
    if event.purpose is Purpose.decline:
        return changes.declined is not None and (changes.declined.tid, changes.declined.number) == (tid, number)
    is_counted = proposal is not None and proposal.number == number and tid in quorum(case, Purpose.change).signed
    return is_counted or (number == changes.current and tid in signers_of(case, Purpose.change))


def without_workloads(case: Case, workload_ids: Collection[int]) -> Case:
    """Return a case without some containers and volumes, and without their results, options and progress."""
    data = case.reservation.data_reservation
    gwids = {format_gwid(case.reservation.id, each) for each in workload_ids}
    kept = {name: [each for each in getattr(data, name) if each.workload_id not in workload_ids] for name in _FAMILIES}
    after = case.with_results({key: result for key, result in case.results().items() if key[0] not in gwids})
    parts = {name: getattr(case, name) for name in ("placements", "options", "progress")}
    return with_fields(
        after.holding(with_fields(after.reservation, data_reservation=with_fields(data, **kept))),
        **{
            name: tuple([each for each in part if each.workload_id not in workload_ids]) for name, part in parts.items()
        },
    )


def _with_data(case: Case, proposal: Proposal, removed: tuple[int, ...]) -> Case:
    """Return a case with the workloads of a revision, and with those that their nodes still have to delete."""
    old = case.reservation.data_reservation
    lists = {name: [each for each in getattr(old, name) if each.workload_id in removed] for name in _FAMILIES}
    data = with_fields(proposal.data, **{name: [*getattr(proposal.data, name), *more] for name, more in lists.items()})
    options = (*proposal.options, *[each for each in case.options if each.workload_id in removed])
    reservation = with_fields(case.reservation, data_reservation=data)
    revised = with_fields(case, reservation=reservation, options=options, placements=placements_of(data))
    return revised.agreed_on(sites=proposal.sites)


def _growth(case: Case, revision: int) -> Growth | None:
    return next((each for each in case.growths if each.revision == revision), None)
