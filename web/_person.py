"""The pages of a person: what waits for them, their orders and nodes, and their messages. Users begin here."""

from collections.abc import Iterator
from operator import itemgetter
from typing import Any

from ..bcdb import Filter
from ..directory import KINDS, rooms_of_nodes
from ..errors import InputError, NotFound, PermissionDenied
from ..rules import OPEN, PURPOSE_OF, SIGNING, next_deadline, refunds_of, unpaid
from ..schema import brief
from ._nodes import farms_of
from ._now import now_page
from ._reservations import list_rows
from ._site import PAYMENTS, Facts, Redirect, Visit, sign_path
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
    things = [each for actor in actors for each in _todo_of(visit, actor, tid)]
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
            "icon": icon,
            "does": does.format(**names),
            "price": sum_of(prices) if until else " and ".join(filter(None, returned)),
            "due": f"{'invalid' if case.state in SIGNING else 'ends'} in {visit.left(until)}" if until else "",
            "path": path,
            "button": button,
        }


def notify_page(visit: Visit) -> Facts:
    """Return the data of the page on which users choose their messages (``docs/notifications.md``), or store it.

    Raises:
        PermissionDenied: only users have messages.
        Redirect: this page, after it was stored.
    """
    tid, form, problem = visit.caller.tid, visit.form, ""
    if not tid:
        raise PermissionDenied("messages are for users; log in as one")
    wishes = visit.call("users_get_notifications", tid=tid)
    if form is not None:
        about = [kind for kind in KINDS if kind in form]
        chosen = {"service": form.get("service", "") if about else "", "address": form.get("address", "").strip()}
        try:
            visit.call("users_set_notifications", tid=tid, about=about, **chosen)
        except InputError as error:
            wishes = {**chosen, "about": about, "services": wishes.services}
            problem = f"The address {error.message}."
        else:
            raise Redirect("/notifications")
    return {"wishes": wishes, "problem": problem}
