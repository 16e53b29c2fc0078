"""Pages for actions that need a login but no signature: the operator's deletion, a retry, and a returned refund."""

from collections.abc import Callable
from functools import partial

from .... import rules
from ....apps._guards import warn_of_unsaved_data
from ....client.status._wal import warn_of_shared_logs
from ....errors import Conflict, PermissionDenied
from ....rules import PaymentReturned, Purpose, Retried
from ..page._labels import noun_of
from ..page._money import amount_of, money_after, parts_of, payments_in
from ..page._parts import items_of
from ..page._sign_summary import afterwards, heading, keep_in_mind, otherwise, summary_of
from ..page._site import PageData, PageRequest, Redirect
from ..page._warnings import warnings_in
from ._sign import QUESTIONS


def delete_page(page: PageRequest) -> PageData:
    """Return the data of the page on which the operator deletes a reservation, or delete it if its id was typed.

    Raises:
        Redirect: the reservation was deleted, now or before.
        PermissionDenied: the user is not the operator.
    """
    if not page.may_delete:
        raise PermissionDenied("only the operator can delete reservations here; customers sign the deletion")
    case = page.case
    question, _ = QUESTIONS[Purpose.delete]
    if not rules.can_sign(case, Purpose.delete, page.deadline_time):
        raise Redirect(f"/reservations/{case.reservation.id}")
    money = money_after(page, case, rules.as_deleted(case, page.deadline_time, by_operator=True))
    summary = [*summary_of(page, case), otherwise(page, case)]
    if page.shows_money:
        summary.append(("Money", money))
    app = page.calls.reservation_get(reservation_id=case.reservation.id, status=True, current=True)
    loss = warn_of_unsaved_data(app, page.now)[:1]  # only the customer can follow its advice
    summary += keep_in_mind(warnings_in(page, case), [*loss, *warn_of_shared_logs(case.reservation.results)])
    summary.append(("Afterwards", afterwards(page, case, Purpose.delete)))
    sent = _send(page, lambda: page.calls.sign_delete(reservation_id=case.reservation.id), loses=True)
    return {**heading(page, question, summary), **sent, "button": "Delete"}


def retry_page(page: PageRequest) -> PageData:
    """Return the data of the page on which the customer retries a failed workload, or retry it.

    Raises:
        Redirect: to the app, after the retry or if none is possible.
    """
    case = page.case
    number = page.number("workload")
    gwid = rules.format_gwid(case.reservation.id, number)
    deleted = _deleted(page, Retried(number, delete_data=True))
    if deleted is None:
        raise Redirect(f"/reservations/{case.reservation.id}")
    parts = [item for item in items_of(page, case) if item.id in deleted]
    items = [", ".join(filter(None, (f"{noun_of(part.kind)} {part.label}", part.what))) for part in parts]
    after = ["Its node deletes what is left of it, and starts it again."]
    if loses := _deleted(page, Retried(number)) is None:
        after.append("All data on it is lost. If you need it, wait: the node may still repair it.")
    command = f"workload retry {gwid}{' --delete-data' if loses else ''}"
    return {
        **heading(page, "Try this again?", [("What", items), ("Afterwards", after)]),
        **_send(page, lambda: page.calls.workload_retry(gwid=gwid, delete_data=loses), command, loses=loses),
        "button": "Delete the data, and try again" if loses else "Try again",
    }


def returned_page(page: PageRequest) -> PageData:
    """Return the data of the page on which the customer confirms a refund, or confirm it.

    Raises:
        Redirect: to the app, after the confirmation or if the farmer owes nothing.
    """
    case = page.case
    tid = page.number("from")
    number = case.reservation.id
    deleted = _deleted(page, PaymentReturned(tid))
    if deleted is None:
        raise Redirect(f"/reservations/{number}")
    refunds = [refund for refund in rules.refunds_of(case) if refund.farmer_tid == tid]
    owed = [f"{refund.amount or 'money'}: {refund.reason}" for refund in refunds]
    paid = [payment for payment in payments_in(page, case, farmer=tid) if amount_of(payment, "owed")]
    money = [f"Of {amount_of(payment)} for “{payment.reference}”: {parts_of(payment)}." for payment in paid]
    after = [f"This counts as returned, and {page.person(tid)} is no longer reminded. It moves no money."]
    if deleted:
        after.append(f"These parts are deleted, with their data: {', '.join(sorted(deleted))}.")
    summary = [("Who", [page.person(tid)]), ("What", owed)]
    if money:
        summary.append(("Money", money))
    summary.append(("Afterwards", after))
    command = f"reservation returned {number} --from {tid}"
    seen_amount = page.form.get("amount", "") if page.form else ""
    confirm = partial(page.calls.payment_returned, reservation_id=number, tid=tid, amount=seen_amount)
    return {
        **heading(page, "Do you have the money back?", summary),
        **_send(page, confirm, command, loses=bool(deleted)),
        "amount": rules.describe_debt(refunds, tid),
        "button": "The money is back",
    }


def _deleted(page: PageRequest, event: Retried | PaymentReturned) -> set[str] | None:
    """Return the gwids that an event would delete; None if the event is refused or changes nothing."""
    try:
        step = rules.apply(page.case, event, page.deadline_time)
    except Conflict:
        return None
    return {rules.format_gwid(page.case.reservation.id, number) for _, number in step.enqueue} if step.changed else None


def _send(page: PageRequest, call: Callable[[], object], command: str = "", *, loses: bool) -> PageData:
    """Make the call if the form was submitted; otherwise return the form's data.

    With ``loses``, the call deletes data, and the user has to type the reservation's id. Users who may not make the
    call get the customer's ``command`` instead of the form.

    Raises:
        Redirect: the reservation, after the call.
    """
    reservation = page.case.reservation
    form = page.form
    problem = ""
    if form is not None and loses and form.get("id", "").strip() != str(reservation.id):
        problem = f"Type {reservation.id} to delete it."
    elif form is not None:
        try:
            call()
        except Conflict as error:
            problem = f"{error.message}."
        else:
            raise Redirect(f"/reservations/{reservation.id}")
    customer = page.person(reservation.customer_tid)
    may = page.may_delete or page.caller.tid == reservation.customer_tid
    data = {"loses": loses, "problem": problem, "customer": customer, "may": may}
    return data | ({} if may else page.command(command, reservation.customer_tid, needs_login=True))
