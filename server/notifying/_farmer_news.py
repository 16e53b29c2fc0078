"""The notifications about nodes, and about what a farmer or the operator has decided."""

from collections.abc import Sequence
from urllib.parse import quote

from ...client.status._ends import ExpiryStage, decide_end
from ...common.words import brief, count, date
from ...engine import Context, payments_for
from ...engine.transactions._node_tasks import APPROVE, COMPARE, OUTAGE, NodeTask
from ...engine.transactions._relatives import read_successor_id
from ...rules import AVAILABLE, NextAction, ReservationState, is_free
from ...rules.lifecycle._renewing import explain_obstacle
from ...rules.lifecycle._task_kinds import NODE_WARNINGS
from ...rules.money._due import is_private
from ...rules.reservation._suspensions import find_retirement, is_wholly_suspended, list_open_suspensions
from ...rules.status._pools import name_largest
from ._delivery import NewsItem
from ._messages import MessageItem, add_export, describe_end
from ._money_lines import describe_credit
from ._news import KEPT, PAUSED, REFUSED, RENEWED_ON_CREDIT, RESTORED, STOPPED

_MAX_NAMED = 10  # apps on a node that is offline


def farmer_part(context: Context, case: ReservationState, news: NewsItem) -> MessageItem | None:
    """Return the text of one of `FARMER_NEWS`; None if it is no longer true."""
    if case.state > NextAction.deploy:
        return None
    if news.kind == STOPPED:
        return _describe_suspension(context, case)
    if news.kind == REFUSED:
        return _describe_refusal(case)
    if news.kind == RENEWED_ON_CREDIT:
        bills = list(describe_credit(context, payments_for(context, case)))
        return _make_part(case, "Pay for its renewal", [describe_end(case)], bills, waits=True) if bills else None
    if news.kind in (RESTORED, KEPT):
        return _describe_mishap(case, news)
    if news.kind == PAUSED:
        return _describe_pauses(case)
    if is_wholly_suspended(case):
        return None
    end = describe_end(case) if case.has_expired else f"Its end is {date(case.ends)}."
    return _make_part(case, "It was resumed", [end], [], waits=False)


def _describe_mishap(case: ReservationState, news: NewsItem) -> MessageItem | None:
    """Return what a restore or an outage of the server means for the end of an app."""
    facts = [describe_end(case)]
    if news.kind == RESTORED:
        facts.append("If you have lately extended or deleted it, or turned its renewals on or off, do that again.")
        if not is_private(case):
            facts.append("Do not pay twice: ask the farmer to confirm your payment again.")
        return _make_part(case, "The server was restored from a backup", facts, [], waits=True)
    if not case.terms.suspended or decide_end(case).kind is ExpiryStage.GATEWAY:
        return None
    return _make_part(case, "The server was off, so its data is kept longer", facts, [], waits=True)


def _describe_suspension(context: Context, case: ReservationState) -> MessageItem | None:
    suspensions = list_open_suspensions(case)
    if not suspensions:
        return None
    latest = suspensions[-1]
    who = "The operator" if latest.by_operator else "The farmer"
    facts = [f"Unless it is resumed, what is suspended is deleted at {date(case.terms.kept_until[latest.farmer])}."]
    if not is_free(case, latest.farmer):
        facts.append(f"You then get back what you have paid for the time from {date(latest.since)}.")
    details = [f"Reason: {latest.reason}"]
    if not is_wholly_suspended(case):
        return _make_part(case, f"{who} has suspended a part of it", facts, details, waits=True)
    facts.append("Until then you can read its logs, turn backups on, and move it.")
    part = _make_part(case, f"{who} has suspended it", facts, details, waits=True)
    return add_export(context, part, case)


def _describe_refusal(case: ReservationState) -> MessageItem:
    if not case.terms.refusing_nodes:
        return _make_part(case, "The farmer no longer refuses you", [], [], waits=False)
    end = min(case.end_of(case.owner_of(node_id)) for node_id in case.terms.refusing_nodes)
    facts = ["It cannot be extended or enlarged at that farm."]
    if not is_wholly_suspended(case):
        facts.append(f"Move it before {date(end)}.")
    return _make_part(case, "The farmer refuses you as a customer", facts, [], waits=True)


def _describe_pauses(case: ReservationState) -> MessageItem:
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


def _make_part(
    case: ReservationState, headline: str, facts: list[str], details: list[str], *, waits: bool
) -> MessageItem:
    number = case.reservation.id
    return MessageItem(f"Order {number}: {headline}", facts, f"/reservations/{number}", details, waits)


def refusal_part(context: Context, case: ReservationState) -> MessageItem | None:
    """Return that a renewal was refused, and why; None if it has worked since, or the app was replaced."""
    obstacle = explain_obstacle(case, context.name_of)
    if not obstacle or read_successor_id(context, case):
        return None
    number = case.reservation.id
    facts = [f"{describe_end(case)} The renewal is tried again every hour."]
    details = [f"Reason: {brief(obstacle, 1000)}"]
    return MessageItem(f"Order {number}: It could not be renewed", facts, f"/reservations/{number}", details)


def node_part(context: Context, task: NodeTask) -> MessageItem:
    """Return what a farmer has to do about a node, or that the node of a customer is offline."""
    name = brief(context.nodes.names_of([task.node_id]).get(task.node_id, task.node_id), 44)
    path = f"/nodes/{quote(task.node_id, safe='')}"
    if task.does == APPROVE:
        return MessageItem(
            f"Node {name}: Approve it, if it is yours", ["It gets no orders until then."], f"{path}/approve"
        )
    if task.does == COMPARE:
        facts = ["It has forgotten the latest payments and extensions.", "Confirm again what your account shows."]
        facts.append("If you offer balances, send your receipts again: workloadmanager balance resend")
        return MessageItem("The server was restored from a backup: Compare your payments", facts, "/farm")
    if warning := NODE_WARNINGS.get(task.does):
        pool = context.nodes.availability_of([task.node_id]).get(task.node_id, AVAILABLE).pool
        largest = name_largest(pool.apps, warning.resource) if pool and warning.resource else ""
        return MessageItem(f"Node {name}: {warning.title}", [warning.advice], path, [largest] if largest else [])
    last_poll = f"Last poll: {date(task.seen)}"
    if task.does == OUTAGE:
        first, *others = task.reservations
        orders = f"Order {first} and {len(others)} more: Their" if others else f"Order {first}: Its"
        facts = [last_poll, "What runs on it may have stopped. Its data is out of reach until it is back."]
        details = [f"Node: {name}. Ask its farmer when it will be back."]
        apps = _list_names(context, task.reservations)
        return MessageItem(f"{orders} node is offline", facts, f"/reservations/{first}", details, waits=False, app=apps)
    return MessageItem(
        f"Node {name}: It is offline", [last_poll, f"It should run {count(len(task.reservations), 'order')}."], path
    )


def _list_names(context: Context, reservation_ids: Sequence[int]) -> str:
    with context.store.read() as reader:
        cases = map(context.documents.readable, reader.get_each(sorted(reservation_ids)[:_MAX_NAMED]))
        return brief(", ".join(case.terms.name for case in cases if case and case.terms.name), 100)
