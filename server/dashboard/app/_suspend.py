"""The pages on which a farmer or the operator suspends an app, and resumes it."""

from collections.abc import Iterator

from .... import rules
from ....common.words import as_sentence, date
from ....errors import Conflict, InputError, PermissionDenied
from ....rules import NextAction, Purpose, ReservationState
from ....rules.lifecycle._events import Resumed, Suspended
from ....rules.reservation._suspensions import count_suspensions, list_open_suspensions
from ..page._sign_summary import heading, signing, summary_of
from ..page._site import PageData, PageRequest, Redirect


def find_suspension_buttons(page: PageRequest, case: ReservationState) -> PageData:
    """Return whether the user can suspend an app, and whether she can resume it."""
    farmers = case.running_farmers() if case.state is NextAction.deploy else []
    suspensions = list_open_suspensions(case)
    if not page.may_delete:
        farmers = [farmer for farmer in farmers if 0 < farmer == page.caller.tid]
        suspensions = [entry for entry in suspensions if entry.farmer in farmers and not entry.by_operator]
    is_own = page.caller.tid == case.reservation.customer_tid
    has_running_part = not all(case.terms.find_suspension(farmer) for farmer in farmers)
    return {
        "may_suspend": has_running_part and not is_own and _is_possible(page, Purpose.suspend),
        "may_resume": bool(suspensions) and _is_possible(page, Purpose.resume),
    }


def _is_possible(page: PageRequest, purpose: Purpose) -> bool:
    event = _make_event(page, purpose, 0 if page.may_delete else page.caller.tid)
    try:
        return rules.apply(page.case, event, page.deadline_time).changed
    except Conflict, PermissionDenied:
        return False


def suspend_page(page: PageRequest) -> PageData:
    """Return the data of the page that suspends an app."""
    return _build_page(page, Purpose.suspend)


def resume_page(page: PageRequest) -> PageData:
    """Return the data of the page that resumes an app."""
    return _build_page(page, Purpose.resume)


def _build_page(page: PageRequest, purpose: Purpose) -> PageData:
    """Return the data of either page. A farmer signs in her browser; the operator submits a form.

    Raises:
        Redirect: to the app, once it is done.
        PermissionDenied: the user is neither its farmer nor the operator.
    """
    case = page.case
    reservation_id = case.reservation.id
    tid = 0 if page.may_delete else page.caller.tid
    if not (page.may_delete or tid in case.farmers):
        raise PermissionDenied(f"only its farmers and the operator can {purpose} an app; log in as one of them")
    event = _make_event(page, purpose, tid)
    step = rules.apply(case, event, page.deadline_time)
    if not step.changed:
        raise Redirect(f"/reservations/{reservation_id}")
    button = purpose.capitalize()
    summary = [*summary_of(page, case, tid), ("Afterwards", _describe_outcome(page, step.case, purpose, tid))]
    data = {**heading(page, f"{button} this app?", summary), "button": button, "purpose": purpose}
    if not tid:
        return {**data, "problem": _submit(page, purpose), "may": True, "loses": False}
    text = rules.signed_bytes(
        "bound",
        json=case.reservation.json,
        purpose=purpose,
        reservation_id=reservation_id,
        tid=tid,
        number=event.number,
    )
    command = f"reservation {purpose} {reservation_id}"
    if purpose is Purpose.suspend:
        command += " --reason TEXT"
    unused = {"others": [], "until": 0, "requests": "", "can_decline": False}
    return {
        **data,
        **unused,
        **signing(page, purpose, tid, text),
        **page.command(command, tid),
        "current": case.revision,
    }


def _make_event(page: PageRequest, purpose: Purpose, tid: int) -> Suspended | Resumed:
    latest = count_suspensions(page.case, tid)
    if purpose is Purpose.resume:
        return Resumed(tid, latest)
    offers = page.site.context.nodes.availability_of({placement.node_id for placement in page.case.placements})
    return Suspended(tid, latest + 1, "", page.now, offers)


def _describe_outcome(page: PageRequest, after: ReservationState, purpose: Purpose, tid: int) -> Iterator[str]:
    """Yield what happens to the app and to the money. ``after`` is the suspended or resumed app."""
    if purpose is Purpose.resume:
        end = after.end_of(tid) if tid else after.ends
        yield f"It runs again, until {date(end)}." if end > page.deadline_time else "It can be extended again."
        return
    customer = page.person(after.reservation.customer_tid)
    yield f"It stops at once. {customer} is told why, and can still take the data away."
    yield f"Unless you resume it, it is deleted {date(rules.next_deadline(after))}."
    refunds = rules.refunds_of(rules.as_deleted(after, page.deadline_time, by_operator=True))
    for farmer in after.farmers:
        debt = rules.describe_debt(refunds, farmer)
        if debt and tid in (0, farmer):
            yield f"{page.person(farmer)} then has to return {debt}."


def _submit(page: PageRequest, purpose: Purpose) -> str:
    """Make the operator's call if she has submitted the form. Return why it was refused."""
    reservation_id = page.case.reservation.id
    if page.form is None:
        return ""
    try:
        if purpose is Purpose.suspend:
            page.calls.sign_suspend(reservation_id=reservation_id, reason=page.form.get("reason", ""))
        else:
            page.calls.sign_resume(reservation_id=reservation_id)
    except InputError:
        return "Tell the customer why her app is stopped."
    except Conflict as error:
        return as_sentence(error.message)
    raise Redirect(f"/reservations/{reservation_id}")
