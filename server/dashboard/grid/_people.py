"""The page "People", and the page of one person: tasks, reservations and nodes."""

from collections import defaultdict
from itertools import islice

from ....bcdb import Filter
from ....common.words import brief, count, span
from ....directory import capacity_of_nodes
from ....errors import NotFound
from ....models.replies import AttentionActor
from ....rules import OPEN, PURPOSE_OF
from ..page._farm_access import farms_of_farmer
from ..page._labels import isolated
from ..page._site import NO_LIMIT, PageData, PageRequest, Redirect
from ..page._waiting import waiting_for
from ._nodes import farms_of
from ._reservation_list import list_rows

_PAGE_SIZE = 50
_MAX_COUNTED = 100  # reservations of one customer


def people_page(page: PageRequest) -> PageData:
    """Return the data of the list of people."""
    first = page.number("cursor")
    users = page.calls.users_list(cursor=first, limit=_PAGE_SIZE + 1).users
    farms = defaultdict[int, list[str]](list)
    for farm in page.calls.farms_list().farms:
        farms[farm.threebot_id].append(isolated(farm.name))
    waiting = defaultdict[str, list[AttentionActor]](list)
    for actor in page.calls.reservations_attention(limit=NO_LIMIT).actors:
        if actor.does in PURPOSE_OF:
            waiting[actor.who].append(actor)
    people = []
    for user in users[:_PAGE_SIZE]:
        orders = _orders(page, user.id)
        parts = [f"farmer of {name}" for name in farms[user.id]] + ([f"customer of {orders}"] if orders else [])
        due = waiting[str(user.id)]
        acts = ""
        is_urgent = any(actor.urgent for actor in due)
        if due:
            number = sum(actor.number for actor in due)
            until = min(actor.until for actor in due)
            acts = f"{count(number, 'signature')} pending, first within {span(until - page.now)}"
        people.append({"user": user, "takes_part": "; ".join(parts), "acts": acts, "is_urgent": is_urgent})
    return {"people": people, "next": users[_PAGE_SIZE].id if len(users) > _PAGE_SIZE else 0}


def _orders(page: PageRequest, tid: int) -> str:
    """Return the number of reservations of a customer in words; empty for none."""
    with page.site.context.store.read() as reader:
        number = sum(1 for _ in islice(reader.find_ids(Filter(customer_tid=tid)), _MAX_COUNTED))
    if number == _MAX_COUNTED:
        return f"{number} or more reservations"
    return count(number, "reservation") if number else ""


def person_page(page: PageRequest) -> PageData:
    """Return the data of the page of one person.

    Raises:
        Redirect: where the user begins, if it is her own page.
    """
    if not page.key(tid := page.path_id):
        raise NotFound(f"there is no user {brief(page.request.path_params['id'])}")
    if tid == page.caller.tid:
        raise Redirect("/")
    waiting = waiting_for(page, tid)
    orders, older = list_rows(page, Filter(customer_tid=tid, states=OPEN, newest=True))
    listed = {each.id for each in waiting.tasks}
    farms = {farm.id for farm in farms_of_farmer(page, tid)}
    nodes = [each for each in capacity_of_nodes(page.site.context) if each.farm_id in farms] if farms else []
    is_signer = not (orders or waiting.number or farms)  # then the page shows what they sign
    if is_signer:
        orders, older = list_rows(page, Filter(states=OPEN, newest=True), signer=tid)
    return {
        "is_signer": is_signer and orders,
        "tid": tid,
        "name": page.person(tid),
        "waiting": waiting,
        "orders": [each for each in orders if each["ending"] or each["id"] not in listed],
        "older": older,
        "farms": farms_of(page, nodes),
    }
