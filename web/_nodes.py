"""The page "Nodes" and the page of one node."""

from collections import Counter, defaultdict
from collections.abc import Sequence

from ..bcdb import Filter
from ..directory import NodeCapacity, capacity_of_nodes, total_capacity
from ..words import count, span
from ._farms import manages
from ._machines import look_of
from ._reservations import list_rows
from ._site import PageData, PageRequest, node_path

_MAX_SQUARES = 2000
_MAX_DRAWN = 500
"""With more than `_MAX_SQUARES` nodes, the farms share this number. Larger farms show only nodes that need a look."""
_SMALL_FROM = 200
"""Farms with more nodes have small squares."""
_MAX_NAMED = 5
_RESOURCES = (("cpu", "CPU", "cores"), ("memory", "Memory", "MiB"), ("ssd", "SSD", "GiB"), ("hdd", "Disk", "GiB"))


def nodes_page(visit: PageRequest) -> PageData:
    """Return the data of the page."""
    wanted = visit.number("farm")
    nodes = capacity_of_nodes(visit.site.context, wanted)
    looks = Counter(look_of(visit, each) for each in nodes)
    return {
        "number": len(nodes),
        "online": looks[""],
        "silent": looks["silent"],
        "farms": farms_of(visit, nodes),
        "is_one": bool(wanted),
    }


def farms_of(visit: PageRequest, nodes: Sequence[NodeCapacity]) -> list[PageData]:
    """Return the farms of some nodes."""
    farms = defaultdict[int, list[NodeCapacity]](list)
    for each in nodes:
        farms[each.farm_id].append(each)
    most = _MAX_DRAWN // len(farms) if len(nodes) > _MAX_SQUARES else _MAX_SQUARES
    return [_farm(visit, each, most) for _, each in sorted(farms.items())]


def _farm(visit: PageRequest, nodes: Sequence[NodeCapacity], most: int) -> PageData:
    """Return a farm with its nodes. ``notes`` has the ids of nodes that need a look, with a sentence about each."""
    place, looks = visit.place(nodes[0].node_id), {each.node_id: look_of(visit, each) for each in nodes}
    farmer = visit.person(place.farmer_tid)
    shown = nodes if len(nodes) <= most else [each for each in nodes if looks[each.node_id]][:most]
    visit.nodes([each.node_id for each in shown])  # one query is much faster than one for each node
    silent = [each for each in nodes if looks[each.node_id] == "silent"]
    waiting = [each for each in nodes if each.availability.waits and each not in silent]
    named = waiting[:_MAX_NAMED]
    notes = [(each.node_id, f"{visit.node(each.node_id)} waits until {farmer} approves it") for each in named]
    notes += [(each.node_id, _silence(visit, each)) for each in silent[: _MAX_NAMED - len(named)]]
    paused = [each.node_id for each in nodes if each.availability.paused]
    return {
        "id": nodes[0].farm_id,
        "name": place.farm,
        "town": place.town,
        "farmer": farmer,
        "squares": [_square(visit, each, looks[each.node_id]) for each in shown],
        "is_small": len(shown) > _SMALL_FROM,
        "notes": notes,
        "more": len(waiting) + len(silent) - len(notes),
        "paused": [(node_id, visit.node(node_id)) for node_id in paused[:_MAX_NAMED]],
        "more_paused": max(len(paused) - _MAX_NAMED, 0),
        "manages": manages(visit, place.farmer_tid),
        "meters": _meters(nodes),
    }


def _silence(visit: PageRequest, node: NodeCapacity) -> str:
    waiting = _waiting(visit, node.node_id)
    silence = f"{visit.node(node.node_id)} has been silent for {span(visit.now - node.seen)}"
    return f"{silence}; {waiting}" if waiting else silence


def _waiting(visit: PageRequest, node_id: str) -> str:
    """Return how many workloads wait for a node, such as ``2 workloads wait for it``; empty for none."""
    with visit.site.context.store.read() as reader:
        number = reader.count_pending(node_id)
    return f"{count(number, 'workload')} wait{'s' * (number == 1)} for it" if number else ""


def _square(visit: PageRequest, node: NodeCapacity, look: str) -> PageData:
    """Return the square of a node, which shows how much of its memory is reserved."""
    share = min(100 * node.reserved.memory // node.total.memory, 100) if node.total.memory else 0
    words = f"{share} % of the memory reserved"
    if look:
        words = "never seen" if look == "never" else f"silent for {span(visit.now - node.seen)}"
    words += ", paused" * node.availability.paused
    return {"id": node.node_id, "name": visit.node(node.node_id), "reserved": share, "look": look, "words": words}


def _meters(nodes: Sequence[NodeCapacity]) -> list[PageData]:
    """Return the total resources of some nodes, with the percentages used and reserved."""
    meters: list[PageData] = []
    amounts = total_capacity(nodes)
    for field, title, unit in _RESOURCES:
        capacity, booked, busy = (getattr(each, field) for each in amounts)
        if capacity:
            used, reserved = (min(int(100 * part // capacity), 100) for part in (busy, booked))
            free = f"{_amount(max(round(capacity - booked, 3), 0), unit)} free"
            meters.append({"title": title, "used": used, "reserved": reserved, "free": free})
    return meters


def _amount(amount: float, unit: str) -> str:
    """Return an amount in a unit that keeps the number short."""
    if unit == "cores":
        return count(amount, "core")
    if unit == "MiB" and amount >= 1024:
        amount, unit = amount // 1024, "GiB"
    return f"{amount / 1024:,.1f} TiB" if unit == "GiB" and amount >= 10_000 else f"{amount:,} {unit}"


def node_page(visit: PageRequest) -> PageData:
    """Return the data of the page of one node."""
    node_id = visit.call("nodes_resolve", name=visit.request.path_params["id"]).node_id
    farm_id = visit.site.context.directory.get_node(node_id).farm_id
    farm = capacity_of_nodes(visit.site.context, farm_id)
    node, place = next(each for each in farm if each.node_id == node_id), visit.place(node_id)
    look, waiting = look_of(visit, node), _waiting(visit, node_id)
    others = sum(not look_of(visit, each) for each in farm if each is not node)
    rows, older = list_rows(visit, Filter(node_id=node_id, to_id=visit.number("cursor"), newest=True))
    return {
        "id": node_id,
        "farm": place,
        "farmer": visit.person(place.farmer_tid),
        "silent": look == "silent",
        "availability": node.availability,
        "path": node_path(node_id),
        "farm_id": farm_id,
        "manages": manages(visit, place.farmer_tid),
        "waiting": waiting,
        "seen": 0 if look == "never" else node.seen,
        "others": others,
        "meters": _meters([node]),
        "rows": rows,
        "older": older,
    }
