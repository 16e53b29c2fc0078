"""The pages of a person: what waits for them, their orders and nodes, and their messages. Users begin here."""

from collections.abc import Iterator
from operator import itemgetter
from typing import Any

from ..bcdb import Filter
from ..directory import rooms_of_nodes
from ..errors import NotFound
from ..rules import OPEN, PURPOSE_OF, SIGNING, next_deadline, refunds_of, unpaid
from ..schema import brief
from ..words import span
from ._nodes import farms_of
from ._now import now_page
from ._reservations import list_rows
from ._site import PAYMENTS, Facts, Redirect, Visit, node_path, sign_path
from ._words import line_of, sum_of

_MOST = 20
"""The things that are listed, the most urgent first."""
TASK_WORDS = {
    "sign_customer": ("person", "Sign the order", "Sign…"),
    "sign_provision": ("person", "Agree to the order of {customer}", "Agree…"),
    "sign_farmer": ("coin", "Confirm the payment of {customer}", "Confirm…"),
    "pay": ("coin", "Pay {farmers}", "Pay…"),
    "look": ("container", "Look at what failed", "View…"),
    "end": ("now", "Extend it, or copy your data", "Extend…"),
    "sign_extend": ("person", "Agree that {customer} uses it longer", "Agree…"),
    "sign_extend_paid": ("coin", "Confirm the payment of {customer} for more time", "Confirm…"),
    "refund": ("coin", "Return the payment of {customer}", "View…"),
    "payment_returned": ("coin", "Get your payment back", "View…"),
}
"""The icon, the words and the button for each task."""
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
    farms = {farm.id for farm in visit.call("farms_list").farms if farm.threebot_id == tid}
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
    icon, does, button = TASK_WORDS[actor.does]
    for case in visit.cases(actor.reservations[:_MOST]):
        number, customer, (farmers, prices) = case.reservation.id, case.reservation.customer_tid, unpaid(case)
        purpose, until = PURPOSE_OF.get(actor.does), actor.until and next_deadline(case)
        if purpose in PAYMENTS:
            prices = tuple(each for each in prices if each.farmer_tid == tid)
        returned = [each.amount for each in refunds_of(case) if tid in (customer, each.farmer_tid)]
        path = f"/reservations/{number}{'/extend' if actor.does == 'end' else ''}"
        if purpose:
            path = sign_path(number, purpose, tid)
        names = {"customer": visit.person(customer), "farmers": " and ".join(map(visit.person, farmers))}
        yield {
            "until": until,  # 0 for at once
            "id": number,
            "title": line_of(case),
            "link": f"/reservations/{number}",
            "is_urgent": number in visit.urgent,
            "icon": icon,
            "does": does.format(**names),
            "price": sum_of(prices) if until else " and ".join(filter(None, returned)),
            "due": f"{'invalid' if case.state in SIGNING else 'ends'} in {visit.left(until)}" if until else "",
            "path": path,
            "button": button,
        }
