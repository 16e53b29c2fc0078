"""Checks at a signature that a reservation's capacity, names, ports and addresses are still free."""

import msgspec

from ... import rules
from ...bcdb import Reader, Transaction
from ...errors import Conflict, Problem
from ...rules import NextAction, ReservationEvent, ReservationState
from ..runtime._context import Context
from ._capacity import check_free
from ._forgotten import refuse_outdated_base
from ._names import check_names
from ._networks import check_held, find_holders, take_held
from ._other_reservations import check_used, check_users

_ADVANCING = (rules.CustomerSigned, rules.ProvisionSigned, rules.FarmerSigned, rules.Accepted)


def claim(
    context: Context,
    transaction: Transaction,
    event: ReservationEvent,
    before: ReservationState,
    after: ReservationState,
    now: int,
) -> None:
    """Claim a reservation's names and ports when its customer signs, or at any signature after its hold was released.

    A revision holds nothing while it waits, so it is checked again when it takes effect.

    Raises:
        Conflict: others have taken something that it needs.
    """
    if before.proposal and after.revision == before.proposal.number:
        _refuse(before, event, [*map(str, revision_problems(context, transaction, before, before.proposal, now))])
    if after is before or after.state is before.state is NextAction.deploy:
        return
    if after.is_over or not isinstance(event, _ADVANCING):
        return
    is_signed = before.state is NextAction.create and after.state is not NextAction.create
    if before.holds and not is_signed:
        return
    reservation = after.reservation
    holders = find_holders(context, transaction, reservation, now)
    reasons = [each.message for each in check_held(reservation, holders, {})]
    if sites := after.terms.sites:
        gateways = context.parties((), {each.node_id for each in sites})
        reasons += [each.message for each in check_names(transaction, reservation.customer_tid, sites, gateways, now)]
    if not before.holds:
        wanted = rules.needs(reservation, after.options)
        known = msgspec.structs.replace(context.parties((), wanted.node_ids), needs=wanted)
        reasons += map(str, check_free(context, transaction, known))
    _refuse(after, event, reasons)
    if after.state is not NextAction.create:
        take_held(transaction, reservation.id, holders)


def _refuse(case: ReservationState, event: ReservationEvent, reasons: list[str]) -> None:
    """Refuse a signature if there are reasons, and tell a farmer what to do with the money."""
    if not reasons:
        return
    number = case.reservation.id
    why = "; ".join(reasons)
    message = f"reservation {number} has to be registered again with a change: {why}"
    if case.proposal:
        message = f"revision {case.proposal.number} of reservation {number} is not possible any more: {why}"
    if getattr(event, "purpose", None) in (rules.Purpose.farmer, rules.Purpose.change_paid):
        advice = "if it is paid, decline it and then confirm the payment, which is listed as a refund"
        raise Conflict(f"{message}; {advice}", next_step=f"reservation decline {number}")
    raise Conflict(message)


def revision_problems(
    context: Context, reader: Reader, case: ReservationState, proposal: rules.PendingRevision, now: int
) -> list[Problem]:
    """Check a revision against its nodes and the other reservations. ``now`` is the `Context.deadline_time`."""
    revised = rules.with_fields(case.reservation, data_reservation=proposal.data)
    wanted = rules.needs(revised, proposal.options)
    plan = rules.plan_of(case, proposal)
    known = msgspec.structs.replace(context.parties((), wanted.node_ids), needs=wanted)
    refuse_outdated_base(context, reader, case, proposal, known)
    problems = [*check_users(context, reader, case, proposal), *check_free(context, reader, known, case)]
    if any(each.kind == "container" and (each.action == "add" or "volumes" in each.fields) for each in plan):
        problems += check_used(context, reader, revised, wanted, now)
    if proposal.sites != case.terms.sites:
        problems += check_names(reader, revised.customer_tid, proposal.sites, known, now)
    return [*problems, *rules.check_revision_nodes(case, proposal, known)]
