"""Checks that room, names and ports are still free when a reservation is signed that does not hold them."""

import msgspec

from .. import rules
from ..bcdb import Transaction
from ..errors import Conflict
from ..rules import Case, Event, NextAction
from ._context import Context
from ._held import check_held, find_holders, take_held
from ._room import check_free

_ADVANCING = (rules.CustomerSigned, rules.ProvisionSigned, rules.FarmerSigned, rules.Accepted)


def claim(context: Context, transaction: Transaction, event: Event, before: Case, after: Case, now: int) -> None:
    """Let a reservation take its names and ports if its customer signs it, or if its hold was released.

    Raises:
        Conflict: others have taken something that it needs.
    """
    if after is before or after.is_over or not isinstance(event, _ADVANCING):
        return
    is_signed = before.state is NextAction.create and after.state is not NextAction.create
    if before.holds and not is_signed:
        return
    reservation = after.reservation
    holders = find_holders(context, transaction, reservation, now)
    reasons = [each.message for each in check_held(reservation, holders, {})]
    if not before.holds:
        wanted = rules.needs(reservation, after.options)
        known = msgspec.structs.replace(context.parties((), wanted.node_ids), needs=wanted)
        reasons += map(str, check_free(context, transaction, known))
    if reasons:
        message = f"reservation {reservation.id} has to be registered again with a change: {'; '.join(reasons)}"
        if isinstance(event, rules.FarmerSigned):
            advice = "if it is paid, decline it and then confirm the payment, which is listed as a refund"
            raise Conflict(f"{message}; {advice}", next_step=f"reservation decline {reservation.id} --key KEY")
        raise Conflict(message)
    if after.state is not NextAction.create:
        take_held(transaction, reservation.id, holders)
