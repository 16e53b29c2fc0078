"""Pages on which the customer or the operator decides something that needs no signature."""

from .. import rules
from ..errors import Conflict, PermissionDenied
from ..rules import PaymentReturned, Purpose, Retried
from ._money import amount_of, money_after, parts_of, payments_in
from ._parts import items_of
from ._sign import QUESTIONS
from ._sign_words import afterwards, heading, keep_in_mind, otherwise, words_of
from ._site import PageData, PageRequest, Redirect
from ._warnings import warnings_in
from ._words import in_page_words, noun_of


def delete_page(visit: PageRequest) -> PageData:
    """Return the data of the page on which the operator deletes a reservation, or delete it if its id was typed.

    Raises:
        Redirect: the reservation was deleted, now or before.
        PermissionDenied: the user is not the operator.
    """
    if not visit.may_delete:
        raise PermissionDenied("only the operator can delete reservations here; customers sign the deletion")
    case, (question, _) = visit.case, QUESTIONS[Purpose.delete]
    if not rules.can_sign(case, Purpose.delete, visit.deadline_time):
        raise Redirect(f"/reservations/{case.reservation.id}")
    money = money_after(visit, case, rules.as_deleted(case, visit.deadline_time, by_operator=True))
    words = [*words_of(visit, case), otherwise(visit, case), ("Money", money)]
    words += keep_in_mind(warnings_in(visit, case))
    words.append(("Afterwards", afterwards(visit, case, Purpose.delete)))
    sent = _send(visit, "sign_delete", loses=True, reservation_id=case.reservation.id)
    return {**heading(visit, question, words), **sent, "button": "Delete"}


def retry_page(visit: PageRequest) -> PageData:
    """Return the data of the page on which the customer lets a failed workload be tried again, or do so.

    Raises:
        Redirect: the reservation, if it was done, or cannot be done.
    """
    case, number = visit.case, visit.number("workload")
    gwid, deleted = rules.format_gwid(case.reservation.id, number), _deleted(visit, Retried(number, delete_data=True))
    if deleted is None:
        raise Redirect(f"/reservations/{case.reservation.id}")
    parts = [each for each in items_of(visit, case) if each.id in deleted]
    items = [", ".join(filter(None, (f"{noun_of(each.kind)} {each.label}", each.what))) for each in parts]
    after = ["Its machine deletes what is left of it, and starts it again."]
    if loses := _deleted(visit, Retried(number)) is None:
        after.append("All data on it is lost. If you need it, wait: the machine may still mend it.")
    command = f"workload retry {gwid}{' --delete-data' if loses else ''}"
    return {
        **heading(visit, "Try this again?", [("What", items), ("Afterwards", after)]),
        **_send(visit, "workload_retry", command, loses=loses, gwid=gwid, delete_data=loses),
        "button": "Delete the data, and try again" if loses else "Try again",
    }


def returned_page(visit: PageRequest) -> PageData:
    """Return the data of the page on which the customer says that a farmer has returned money, or do so.

    Raises:
        Redirect: the reservation, if it was done, or the farmer has nothing to return.
    """
    case, tid = visit.case, visit.number("from")
    number, deleted = case.reservation.id, _deleted(visit, PaymentReturned(tid))
    if deleted is None:
        raise Redirect(f"/reservations/{number}")
    refunds = [each for each in rules.refunds_of(case) if each.farmer_tid == tid]
    owed = [f"{each.amount or 'money'}: {in_page_words(each.reason)}" for each in refunds]
    paid = [each for each in payments_in(visit, case, farmer=tid) if amount_of(each, "owed")]
    money = [f"Of {amount_of(each)} for “{each.reference}”: {parts_of(each)}." for each in paid]
    after = [f"This counts as returned, and {visit.person(tid)} is no longer reminded. It moves no money."]
    if deleted:
        after.append(f"These parts are deleted, with their data: {', '.join(sorted(deleted))}.")
    words = [("Who", [visit.person(tid)]), ("What", owed), *[("Money", money)] * bool(money), ("Afterwards", after)]
    command, sent = f"reservation returned {number} --from {tid}", {"reservation_id": number, "tid": tid}
    return {
        **heading(visit, "Do you have the money back?", words),
        **_send(visit, "payment_returned", command, loses=bool(deleted), **sent),
        "button": "The money is back",
    }


def _deleted(visit: PageRequest, event: Retried | PaymentReturned) -> set[str] | None:
    """Return the workloads that a decision of the customer deletes; None if it is impossible, or was made before."""
    try:
        step = rules.apply(visit.case, event, visit.deadline_time)
    except Conflict:
        return None
    return (
        {rules.format_gwid(visit.case.reservation.id, number) for _, number in step.enqueue} if step.changed else None
    )


def _send(visit: PageRequest, call: str, command: str = "", *, loses: bool, **arguments: object) -> PageData:
    """Make a call if its form was sent, and return what the form needs. Others get the command for the customer.

    ``loses`` is whether data is lost, which has to be confirmed with the id of the reservation.

    Raises:
        Redirect: the reservation, after the call.
    """
    reservation, form, problem = visit.case.reservation, visit.form, ""
    if form is not None and loses and form.get("id", "").strip() != str(reservation.id):
        problem = f"Type {reservation.id} to delete it."
    elif form is not None:
        try:
            visit.call(call, **arguments)
        except Conflict as error:
            problem = f"{error.message}."
        else:
            raise Redirect(f"/reservations/{reservation.id}")
    customer = visit.person(reservation.customer_tid)
    may = visit.may_delete or visit.caller.tid == reservation.customer_tid
    facts = {"loses": loses, "problem": problem, "customer": customer, "may": may}
    return facts | ({} if may else visit.command(command, reservation.customer_tid, needs_login=True))
