"""The pages of a person: what waits for them, their orders and nodes, and their messages. Users begin here."""

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from decimal import Decimal
from operator import itemgetter
from typing import Any

from .. import rules
from ..bcdb import Filter
from ..directory import rooms_of_nodes
from ..errors import NotFound
from ..rules import OPEN, PURPOSE_OF, SIGNING, PaymentState, Purpose, next_deadline
from ..schema import brief
from ..words import span
from ._money import costs_nothing, payments_in, sum_of
from ._nodes import farms_of
from ._now import now_page
from ._reservations import can_extend, list_rows
from ._site import CHANGING, PAYMENTS, Facts, Redirect, Visit, node_path, task_path
from ._words import isolated, line_of

_MOST = 20
"""The things that are listed, the most urgent first."""
_MOST_FARMS = 5
TASK_WORDS = {
    "sign_customer": ("person", "Sign the order", "Sign…"),
    "sign_provision": ("person", "Agree to the order of {customer}", "Agree…"),
    "sign_farmer": ("coin", "Confirm the payment of {customer}", "Confirm…"),
    "pay": ("coin", "Pay {farmers}", "Pay…"),
    "look": ("container", "Look at what failed", "View…"),
    "end": ("now", "Extend it, or copy your data", "Extend…"),
    "sign_extend": ("person", "Agree that {customer} uses it longer", "Agree…"),
    "sign_extend_paid": ("coin", "Confirm the payment of {customer} for more time", "Confirm…"),
    "sign_change": ("person", "Agree that {customer} changes it", "Agree…"),
    "sign_change_paid": ("coin", "Confirm the payment of {customer} for more room", "Confirm…"),
    "refund": ("coin", "Return the payment of {customer}", "View…"),
    "payment_returned": ("coin", "Get your payment back", "View…"),
}
"""The icon, the words and the button for each task."""
FREE_TASK_WORDS = {
    "sign_farmer": ("person", "Accept the order of {customer}", "Accept…"),
    "sign_extend_paid": ("person", "Accept that {customer} uses it longer", "Accept…"),
    "sign_change_paid": ("person", "Accept that {customer} uses more room", "Accept…"),
}
"""The same for the tasks of farmers about what costs nothing."""
WENT_BACK = "Look at what went back to its earlier version"
"""The words for ``look`` if nothing else failed."""
_CANNOT_EXTEND = ("Copy your data, as it cannot be extended", "View…")
_NODE_TASKS = {
    "nodes_approve": ("Approve the node, if it is yours", "Approve…"),
    "node_offline": ("Look after an offline node that has running orders", "View…"),
}


def home_page(visit: Visit) -> Facts:
    """Return the data of the page "Now".

    Raises:
        Redirect: the user's own page.
    """
    if visit.caller.tid:
        raise Redirect(f"/people/{visit.caller.tid}")
    return now_page(visit)


def person_page(visit: Visit) -> Facts:
    """Return the data of the page."""
    if not visit.key(tid := visit.path_id):
        raise NotFound(f"there is no user {brief(visit.request.path_params['id'])}")
    actors = visit.call("reservations_attention", who=str(tid)).actors
    things = [each for actor in actors for each in (_nodes_of if actor.nodes else _todo_of)(visit, actor, tid)]
    todo = sorted(things, key=itemgetter("until", "id"))[:_MOST]
    orders, older = list_rows(visit, Filter(customer_tid=tid, states=OPEN, newest=True))
    listed = {each["id"] for each in todo}
    farms = {farm.id: farm.name for farm in visit.call("farms_list").farms if farm.threebot_id == tid}
    nodes = [each for each in rooms_of_nodes(visit.site.context) if each.farm_id in farms] if farms else []
    is_signer = not (orders or todo or farms)  # then the page shows what they sign
    if is_signer:
        orders, older = list_rows(visit, Filter(states=OPEN, newest=True), signer=tid)
    return {
        "is_signer": is_signer and orders,
        "tid": tid,
        "name": visit.person(tid),
        "is_own": tid == visit.caller.tid,
        "todo": todo,
        "number": sum(actor.number for actor in actors),
        "can_remind": any(actor.does in PURPOSE_OF for actor in actors),
        "orders": [each for each in orders if each["ends"] or each["id"] not in listed],
        "older": older,
        "farms": farms_of(visit, nodes),
        "earnings": list(_earnings(visit, tid, farms)),
    }


def _earnings(visit: Visit, tid: int, farms: Mapping[int, str]) -> Iterator[Facts]:
    """Yield what the first farms of a farmer that have prices earned this month. Only she sees it."""
    first = datetime.fromtimestamp(visit.now, UTC).replace(day=1, hour=0, minute=0, second=0)
    for farm_id in list(farms)[:_MOST_FARMS] if tid == visit.caller.tid else ():
        terms = visit.call("farms_terms", farm_id=farm_id)
        if terms.currency and any(Decimal(getattr(terms, name) or 0) for name in ("cru", "mru", "hru", "sru")):
            months = visit.call("farms_earnings", farm_id=farm_id, since=int(first.timestamp()), limit=1).months
            this = [each for each in months if each.month == f"{first:%Y-%m}"]
            yield {
                "farm": isolated(farms[farm_id]),
                "earned": " and ".join(f"{each.earned} {each.currency}" for each in this) or "nothing",
                "command": visit.farmers_command(f"farm earnings {farm_id}", tid),
            }


def _nodes_of(visit: Visit, actor: Any, _tid: int) -> Iterator[Facts]:  # noqa: ANN401 - an object of a schema
    """Yield the nodes that wait for one task of their farmer."""
    does, button = _NODE_TASKS[actor.does]
    for node_id in actor.nodes[:_MOST]:
        path, silence = node_path(node_id), visit.silence(node_id) if actor.urgent else 0
        yield {
            "until": 0,
            "id": 0,
            "title": f"node {visit.node(node_id)}, {visit.place(node_id).farm}",
            "link": path,
            "is_urgent": actor.urgent,
            "icon": "node",
            "does": does,
            "price": "",
            "due": f"silent for {span(silence)}" if silence else "",
            "path": path,
            "button": button,
        }


def _todo_of(visit: Visit, actor: Any, tid: int) -> Iterator[Facts]:  # noqa: ANN401 - an object of a schema
    """Yield the reservations that wait for one task of a person."""
    for case in visit.cases(actor.reservations[:_MOST]):
        number, customer = case.reservation.id, case.reservation.customer_tid
        purpose, until = PURPOSE_OF.get(actor.does), actor.until and next_deadline(case)
        confirms = purpose in (*PAYMENTS, Purpose.change_paid)
        is_free = confirms and rules.is_free(case, tid)
        icon, does, button = (FREE_TASK_WORDS if is_free else TASK_WORDS)[actor.does]
        payments = payments_in(visit, case, farmer=tid if confirms or actor.does == "refund" else 0)
        due = [each for each in payments if each.state is PaymentState.due]
        due = [each for each in due if bool(each.revision) == (purpose in CHANGING) or actor.does == "pay"]
        price = sum_of(payments, "owed") if actor.does in ("refund", "payment_returned") else sum_of(due)
        path = task_path(case, purpose, tid) if purpose else f"/reservations/{number}"
        if actor.does == "look" and not case.failed():
            does = WENT_BACK
        if actor.does == "end":
            path, does, button = (f"{path}/extend", does, button) if can_extend(case) else (path, *_CANNOT_EXTEND)
        farmers = dict.fromkeys(visit.person(each.farmer_tid) for each in due)
        names = {"customer": visit.person(customer), "farmers": " and ".join(farmers)}
        yield {
            "until": until,  # 0 for at once
            "id": number,
            "title": line_of(case),
            "link": f"/reservations/{number}",
            "is_urgent": number in visit.urgent,
            "icon": icon,
            "does": does.format(**names),
            "price": "(free)"
            if purpose and (is_free or costs_nothing(case))
            else price
            if actor.does != "look"
            else "",
            "due": f"{'invalid' if case.state in SIGNING else 'ends'} in {visit.left(until)}" if until else "",
            "path": path,
            "button": button,
        }
