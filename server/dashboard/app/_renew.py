"""The page that turns the renewals of an app on or off, and what the page of the app says about them."""

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime

from .... import apps, rules
from ....client.status._renewals import describe_consent, describe_renewals
from ....common.words import as_sentence, date
from ....engine import Role
from ....engine.balances._forecast import explain_needs
from ....errors import InputError
from ....rules import NextAction, Purpose, ReservationState
from ....rules.lifecycle import _renewing as renewing
from ..page._money import monthly_price
from ..page._sign_summary import heading, keep_in_mind, signing, summary_of
from ..page._site import PageData, PageRequest
from ..page._state import describe_grace
from ..page._warnings import warnings_in


def renew_page(page: PageRequest) -> PageData:
    """Return the data of the page on which the customer or a co-signer agrees to renewals, or withdraws that."""
    case = page.case
    reservation_id = case.reservation.id
    tid = page.number("as") or page.caller.tid or case.reservation.customer_tid
    day = page.request.query_params.get("date", "")
    data = {"day": day, "as_tid": tid, "is_on": renewing.get_agreed_end(case, tid) > case.ends}
    question = "Let this app renew itself?"
    button = "Sign the renewals"
    try:
        until = apps.read_last_end(day, case.ends)
    except InputError as error:
        return {**heading(page, question, []), **data, "problem": as_sentence(error.message)}
    if page.number("off"):
        question = "Turn off the renewals of this app?"
        button = "Turn them off"
        until = 0

    app = page.calls.reservation_get(reservation_id=reservation_id, status=True, current=True)
    apps.check_renewal(app, tid, until)
    after = rules.with_signature(case, Purpose.renew, tid, page.deadline_time, until=until)
    number = renewing.get_renewal(after).consents[tid].number
    text = b""
    if json := app.reservation.json:  # only participants get it
        text = rules.signed_bytes(
            "bound",
            json=json,
            purpose=Purpose.renew,
            reservation_id=reservation_id,
            tid=tid,
            number=number,
            until=until,
        )
    summary = [*summary_of(page, case), *_list_terms(page, after, tid, until), *keep_in_mind(warnings_in(page, after))]
    return {
        **heading(page, question, summary),
        **signing(page, Purpose.renew, tid, text),
        **data,
        "problem": "",
        "button": button,
        "until": until,
        "consent": number,
        **page.command(_write_command(reservation_id, until), tid),
    }


def _list_terms(
    page: PageRequest, after: ReservationState, tid: int, until: int
) -> Iterator[tuple[str, Iterable[str]]]:
    """Yield the summary rows about time and money. ``after`` is the reservation with this signature."""
    if not until and tid == after.reservation.customer_tid:
        yield "Afterwards", [f"It ends {date(after.ends)}. Then {describe_grace(after)}."]
    elif not until:
        yield "Afterwards", ["You are asked for each renewal that needs your signature."]
    else:
        yield "How long", [describe_consent(until)]
        if price := monthly_price(after):
            yield "Price", [f"{price} for each 30 days, at its present size"]
        counted = rules.quorum(after, Purpose.renew)
        if counted.missing:
            yield "Afterwards", [f"{counted.who(page.person)} must sign, too."]


def _write_command(reservation_id: int, until: int) -> str:
    command = f"reservation renew {reservation_id}"
    if not until:
        return f"{command} --off"
    if until < renewing.FOREVER:
        return f"{command} --until {datetime.fromtimestamp(until, UTC):%Y-%m-%d}"
    return command


def renewal_data(page: PageRequest, case: ReservationState) -> PageData:
    """Return the line about the renewals of an app, and whether the user can sign or decline them."""
    is_signer = page.caller.role is Role.guest or page.caller.tid in rules.signers_of(case, Purpose.renew)
    until = renewing.get_agreed_end(case, case.reservation.customer_tid)
    if case.state > NextAction.deploy or (case.terms.is_private and not until and not _ends_soon(page, case)):
        line = ""
    elif not renewing.is_renewing(case):
        line = "Renewals are off"
    elif renewing.explain_obstacle(case, page.person):
        line = "Renewals are held up"
    else:
        needs = explain_needs(page.site.context, case)
        line = describe_renewals(until, needs, is_default=renewing.is_default_renewal(case))
    waits_for_more = case.state is not NextAction.deploy or case.growth is not None  # a decline would be about that
    may_decline = renewing.is_renewing(case) and page.caller.tid in case.farmers and not waits_for_more
    return {"renewal": line, "may_renew": is_signer, "may_decline_renewals": may_decline}


def _ends_soon(page: PageRequest, case: ReservationState) -> bool:
    return case.ends <= page.deadline_time + renewing.PERIOD
