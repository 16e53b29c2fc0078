"""The page of a person, for others: what waits for them, their orders and their nodes."""

from ..bcdb import Filter
from ..directory import capacity_of_nodes
from ..errors import NotFound
from ..rules import OPEN
from ..schema import brief
from ._farms import farms_of_farmer
from ._nodes import farms_of
from ._reservations import list_rows
from ._site import PageData, PageRequest, Redirect
from ._waiting import waiting_for


def person_page(visit: PageRequest) -> PageData:
    """Return the data of the page.

    Raises:
        Redirect: where the user begins, if it is her own page.
    """
    if not visit.key(tid := visit.path_id):
        raise NotFound(f"there is no user {brief(visit.request.path_params['id'])}")
    if tid == visit.caller.tid:
        raise Redirect("/")
    waiting = waiting_for(visit, tid)
    orders, older = list_rows(visit, Filter(customer_tid=tid, states=OPEN, newest=True))
    listed = {each.id for each in waiting.things}
    farms = {farm.id for farm in farms_of_farmer(visit, tid)}
    nodes = [each for each in capacity_of_nodes(visit.site.context) if each.farm_id in farms] if farms else []
    is_signer = not (orders or waiting.number or farms)  # then the page shows what they sign
    if is_signer:
        orders, older = list_rows(visit, Filter(states=OPEN, newest=True), signer=tid)
    return {
        "is_signer": is_signer and orders,
        "tid": tid,
        "name": visit.person(tid),
        "waiting": waiting,
        "orders": [each for each in orders if each["ends"] or each["id"] not in listed],
        "older": older,
        "farms": farms_of(visit, nodes),
    }
