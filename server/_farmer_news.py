"""The notifications about what a farmer has decided: suspensions, refused customers and renewals, and paused nodes."""

from ..actors import Context, read_successor_id
from ..rules import Case, NextAction, is_free
from ..rules.lifecycle._renewing import explain_obstacle
from ..rules.reservation._suspensions import find_retirement, is_wholly_suspended, list_open_suspensions
from ..schema import brief
from ..words import date
from ._delivery import News
from ._messages import Part, add_export
from ._news import PAUSED, REFUSED, STOPPED


def farmer_part(context: Context, case: Case, news: News) -> Part | None:
    """Return the text of one of `FARMER_NEWS`; None if it is no longer true."""
    if case.state > NextAction.deploy:
        return None
    if news.kind == STOPPED:
        return _describe_suspension(context, case)
    if news.kind == REFUSED:
        return _describe_refusal(case)
    if news.kind == PAUSED:
        return _describe_pauses(case)
    if is_wholly_suspended(case):
        return None
    return _make_part(case, "It was resumed", [f"Its end is {date(case.ends)}."], [], waits=False)


def _describe_suspension(context: Context, case: Case) -> Part | None:
    suspensions = list_open_suspensions(case)
    if not suspensions:
        return None
    latest = suspensions[-1]
    who = "The operator" if latest.by_operator else "The farmer"
    facts = [f"Unless it is resumed, what is suspended is deleted at {date(case.terms.kept[latest.farmer])}."]
    if not is_free(case, latest.farmer):
        facts.append(f"You then get back what you have paid for the time from {date(latest.since)}.")
    details = [f"Reason: {latest.reason}"]
    if not is_wholly_suspended(case):
        return _make_part(case, f"{who} has suspended a part of it", facts, details, waits=True)
    facts.append("Until then you can read its logs, turn backups on, and move it.")
    part = _make_part(case, f"{who} has suspended it", facts, details, waits=True)
    return add_export(context, part, case)


def _describe_refusal(case: Case) -> Part:
    if not case.terms.refusing:
        return _make_part(case, "The farmer no longer refuses you", [], [], waits=False)
    end = min(case.end_of(case.owner_of(node_id)) for node_id in case.terms.refusing)
    facts = ["It cannot be extended or enlarged at that farm."]
    if not is_wholly_suspended(case):
        facts.append(f"Move it before {date(end)}.")
    return _make_part(case, "The farmer refuses you as a customer", facts, [], waits=True)


def _describe_pauses(case: Case) -> Part:
    pauses = case.terms.pauses.values()
    if not pauses:
        return _make_part(case, "Its node is no longer paused", [], [], waits=False)
    details = [f"Reason: {pause.reason}" for pause in pauses]
    times = [pause.retires for pause in pauses if pause.retires]
    if not times:
        return _make_part(case, "Its node is paused", ["It runs on, but cannot grow there."], details, waits=False)
    facts = ["Move it before then."]
    if any(find_retirement(case, farmer) and not is_free(case, farmer) for farmer in case.farmers):
        facts.append("Once you delete it there, you get back the price of the time that is left.")
    return _make_part(case, f"Its node retires at {date(min(times))}", facts, details, waits=True)


def _make_part(case: Case, headline: str, facts: list[str], details: list[str], *, waits: bool) -> Part:
    number = case.reservation.id
    return Part(f"Order {number}: {headline}", facts, f"/reservations/{number}", details, waits)


def refusal_part(context: Context, case: Case) -> Part | None:
    """Return that a renewal was refused, and why; None if it has worked since, or the app was replaced."""
    obstacle = explain_obstacle(case, context.name_of)
    if not obstacle or read_successor_id(context, case):
        return None
    number = case.reservation.id
    facts = [f"It runs until {date(case.ends)}. The renewal is tried again every hour."]
    details = [f"Reason: {brief(obstacle, 1000)}"]
    return Part(f"Order {number}: It could not be renewed", facts, f"/reservations/{number}", details)
