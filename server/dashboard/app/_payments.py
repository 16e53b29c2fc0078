"""The price and the payments on the page of an app."""

from collections.abc import Sequence

from .... import rules
from ....engine import Role, payments_for
from ....rules import (
    SIGNING,
    AutoAcceptance,
    Bill,
    NextAction,
    Payment,
    PaymentState,
    Purpose,
    Refund,
    ReservationState,
)
from ..page._farm_access import contact_of
from ..page._money import PAID_DAYS, amount_of, costs_nothing, key_of, monthly_price, parts_of, sum_of
from ..page._site import PageData, PageRequest, sign_path


def payment_data(
    page: PageRequest, case: ReservationState, ahead: ReservationState, most: int | None = None
) -> PageData:
    """Return the payments, the refunds, and a sentence about a price that is not due yet.

    ``ahead`` is the result of `once_accepted`. With ``most``, payments before that many are left out if settled.
    """
    context = page.site.context
    bills = rules.list_bills(ahead)
    refunds = rules.refunds_of(case)
    older = bills[:-most] if most else []
    needed = [bill for bill in older if case.state in SIGNING or _is_open(bill, refunds)] + bills[len(older) :]
    payments = payments_for(context, ahead, needed)
    paid_ends = [bill.period.ends for bill in bills if bill.period.state is PaymentState.paid]
    farms = dict[int, int]()
    for node_id in dict.fromkeys(each.node_id for each in case.placements):
        farms.setdefault(context.farm_of(node_id), case.owner_of(node_id))
    contacts = {farm_id: contact_of(page, farm_id) if farm_id else "" for farm_id in farms}
    of_farmer = {tid: contacts[farm_id] for farm_id, tid in farms.items() if contacts[farm_id]}
    rows = [
        _row(page, case, each) | {"contact": contacts.get(each.farm_id) or of_farmer.get(each.farmer_tid, "")}
        for each in payments
    ]
    references = {key_of(each): each.reference for each in payments}
    cost = ""
    if case.state in SIGNING and page.shows_money:
        price = "" if any(row["is_asked"] for row in rows) else sum_of(payments)
        if costs_nothing(ahead):
            cost = "It is free."
        elif price:
            cost = f"It costs {price}."
        if case.terms.prices:
            cost = f"{cost} {PAID_DAYS}".lstrip()
    return {
        "payments": rows,
        "number_of_payments": len(bills),
        "monthly": monthly_price(case),
        "is_free": costs_nothing(ahead),
        "farmers": [(page.person(tid), of_farmer.get(tid, "")) for tid in case.farmers],
        "contact_at": lambda node_id: of_farmer.get(case.owner_of(node_id), ""),
        "has_paid_days": any(end > page.deadline_time for end in paid_ends),
        "cost": cost,
        "refunds": [(refund, references.get(key_of(refund), "")) for refund in refunds],
    }


def _is_open(bill: Bill, refunds: Sequence[Refund]) -> bool:
    """Return whether a bill still has to be paid, or paid back."""
    period = bill.period
    if period.state in (PaymentState.due, PaymentState.credit):
        return True
    return (period.farmer, period.number, period.revision) in map(key_of, refunds)


def _row(page: PageRequest, case: ReservationState, payment: Payment) -> PageData:
    """Return the row of a payment. ``is_asked`` is whether the customer should pay it now."""
    key = (payment.farmer_tid, payment.number)
    state = payment.state
    if state is PaymentState.credit:
        is_accepted = key in [(each.tid, each.number) for each in _acceptances(case, payment.revision)]
        is_asked = is_accepted and (case.state not in SIGNING) and bool(amount_of(payment))
        word = "on credit"
    elif state is PaymentState.due:
        is_asked = key in rules.awaited_farmers(case)
        word = "due" if is_asked else "not due yet" if case.state <= NextAction.deploy else "not paid"
    else:
        is_asked = False
        word = state.value
    is_free = state is PaymentState.free
    return {
        "payment": payment,
        "farmer": page.person(payment.farmer_tid),
        "amount": "" if is_free else amount_of(payment) or "the agreed price",
        "is_asked": is_asked,
        "is_credit": state is PaymentState.credit,
        "has_begun": case.state not in SIGNING and rules.quorum(case, Purpose.farmer).reached,
        "title": "Change" if payment.revision else "Extension" if payment.number else "Order",
        "word": word,
        "parts": parts_of(payment),
        "confirm": _confirm_path(page, case, payment) if is_asked and state is PaymentState.credit else "",
    }


def _acceptances(case: ReservationState, revision: int) -> Sequence[AutoAcceptance]:
    """Return the acceptances by rule of a revision; for 0, those of the order and its extensions."""
    if not revision:
        return case.terms.accepted
    growth = rules.find_growth(case, revision)
    return growth.accepted if growth else ()


def _confirm_path(page: PageRequest, case: ReservationState, payment: Payment) -> str:
    """Return the page on which the farmer confirms a payment on credit; empty for other users."""
    purpose = Purpose.extend_paid if payment.number else Purpose.farmer
    tid = payment.farmer_tid
    path = sign_path(case.reservation.id, Purpose.change_paid if payment.revision else purpose, tid, payment.revision)
    if payment.number:
        path += f"&request={payment.number}"
    return path if page.caller.role is Role.guest or page.caller.tid == tid else ""
