"""The page "Nodes" and the page of one node."""

from collections import Counter, defaultdict
from collections.abc import Sequence

from ....bcdb import Filter
from ....common.words import count, size, span
from ....directory import NodeCapacity, capacity_of_nodes, total_capacity
from ....rules.hosting._traffic import describe_traffic
from ....rules.lifecycle._task_kinds import NODE_WARNINGS
from ....rules.status._node_warnings import list_warnings
from ....rules.status._pools import label_app
from ..farm._machines import sort_by_name
from ..page._farm_access import manages
from ..page._node_state import NodeCondition, liveness_of, node_state
from ..page._pools import format_used, list_pool_meters, percent_of
from ..page._site import PageData, PageRequest, node_path
from ._reservation_list import list_rows

_MAX_SQUARES = 2000
_MAX_DRAWN = 500
"""With more than `_MAX_SQUARES` nodes, the farms share this number. A farm above its share shows no online nodes."""
_SMALL_FROM = 200
"""Farms with more nodes have small squares."""
_MAX_NAMED = 5
_LEAVING = (NodeCondition.RETIRING, NodeCondition.RETIRED)
_RESOURCES = (("cpu", "CPU", "cores"), ("memory", "Memory", "MiB"), ("ssd", "SSD", "GiB"), ("hdd", "Disk", "GiB"))


def nodes_page(page: PageRequest) -> PageData:
    """Return the data of the page."""
    wanted = page.number("farm")
    nodes = capacity_of_nodes(page.site.context, wanted)
    liveness_by_id = Counter(liveness_of(page, each) for each in nodes)
    return {
        "number": len(nodes),
        "online": liveness_by_id[""],
        "offline": liveness_by_id["offline"],
        "farms": farms_of(page, nodes),
        "is_one": bool(wanted),
    }


def farms_of(page: PageRequest, nodes: Sequence[NodeCapacity]) -> list[PageData]:
    """Group some nodes by farm, and return the card of each farm."""
    farms = defaultdict[int, list[NodeCapacity]](list)
    for each in sort_by_name(page, nodes):
        farms[each.farm_id].append(each)
    limit = _MAX_DRAWN // len(farms) if len(nodes) > _MAX_SQUARES else _MAX_SQUARES
    return [_farm(page, each, limit) for _, each in sorted(farms.items())]


def _farm(page: PageRequest, nodes: Sequence[NodeCapacity], limit: int) -> PageData:
    """Return the card of a farm. ``notes`` has an id and a sentence for nodes that are unapproved or offline."""
    location = page.location(nodes[0].node_id)
    liveness_by_id = {each.node_id: liveness_of(page, each) for each in nodes}
    farmer = page.person(location.farmer_tid)
    shown = nodes if len(nodes) <= limit else [each for each in nodes if liveness_by_id[each.node_id]][:limit]
    states = {each.node_id: node_state(page, each) for each in nodes}
    leaving = [(node_id, state) for node_id, state in states.items() if state.kind in _LEAVING]
    offline = [each for each in nodes if liveness_by_id[each.node_id] == "offline"]
    offline = [each for each in offline if states[each.node_id].kind is not NodeCondition.RETIRED]
    waiting = [each for each in nodes if each.availability.waits and each not in offline]
    named = waiting[:_MAX_NAMED]
    notes = [(each.node_id, f"{page.node(each.node_id)} waits until {farmer} approves it") for each in named]
    notes += [(each.node_id, _offline_note(page, each)) for each in offline[: _MAX_NAMED - len(named)]]
    paused = [each.node_id for each in nodes if each.availability.paused and states[each.node_id].kind not in _LEAVING]
    return {
        "id": nodes[0].farm_id,
        "name": location.farm,
        "town": location.town,
        "farmer": farmer,
        "squares": [_square(page, each, liveness_by_id[each.node_id]) for each in shown],
        "is_small": len(shown) > _SMALL_FROM,
        "notes": notes,
        "more": len(waiting) + len(offline) - len(notes),
        "paused": [(node_id, page.node(node_id)) for node_id in paused[:_MAX_NAMED]],
        "more_paused": max(len(paused) - _MAX_NAMED, 0),
        "leaving": [(node_id, page.node(node_id), state.word) for node_id, state in leaving[:_MAX_NAMED]],
        "more_leaving": max(len(leaving) - _MAX_NAMED, 0),
        "manages": manages(page, location.farmer_tid),
        "meters": _meters(nodes),
    }


def _offline_note(page: PageRequest, node: NodeCapacity) -> str:
    waiting = _waiting(page, node.node_id)
    note = f"{page.node(node.node_id)} has been offline for {span(page.now - node.seen)}"
    return f"{note}; {waiting}" if waiting else note


def _waiting(page: PageRequest, node_id: str) -> str:
    """Return how many workloads wait for a node, such as ``2 workloads wait for it``; empty for none."""
    with page.site.context.store.read() as reader:
        number = reader.count_pending(node_id)
    verb = "waits" if number == 1 else "wait"
    return f"{count(number, 'workload')} {verb} for it" if number else ""


def _square(page: PageRequest, node: NodeCapacity, liveness: str) -> PageData:
    """Return the square of a node, which shows how much of its memory is reserved."""
    share = percent_of(node.reserved.memory, node.total.memory)
    label = f"{share} % of the memory reserved"
    pool = node.availability.pool
    if pool and pool.memory:
        share = percent_of(pool.used_memory, pool.memory)
        label = f"{share} % of the memory in use"
    if liveness:
        label = "never seen" if liveness == "never" else f"offline for {span(page.now - node.seen)}"
    if node.availability.paused:
        state = node_state(page, node)
        label += f", {state.word}" if state.kind in _LEAVING else ", paused"
    return {
        "id": node.node_id,
        "name": page.node(node.node_id),
        "reserved": share,
        "liveness": liveness,
        "label": label,
    }


def _meters(nodes: Sequence[NodeCapacity]) -> list[PageData]:
    """Return the total resources of some nodes, with the percentages used and reserved."""
    meters: list[PageData] = []
    amounts = total_capacity(nodes)
    for field, title, unit in _RESOURCES:
        capacity, booked, busy = (getattr(each, field) for each in amounts)
        if capacity:
            used, reserved = (percent_of(part, capacity) for part in (busy, booked))
            free = f"{_amount(max(round(capacity - booked, 3), 0), unit)} free"
            meters.append({"title": title, "used": used, "reserved": reserved, "free": free})
    pools = [node.availability.pool for node in nodes if node.availability.pool]
    for title, used, text in list_pool_meters(pools):
        meters.append({"title": title, "used": used, "reserved": 0, "free": text})
    return meters


def _amount(amount: float, unit: str) -> str:
    """Format an amount in a unit that keeps the number short."""
    if unit == "cores":
        return count(amount, "core")
    if unit == "MiB":
        return size(amount, unit)
    return f"{amount / 1024:,.1f} TiB" if unit == "GiB" and amount >= 10_000 else f"{amount:,} {unit}"


def _list_pool_apps(node: NodeCapacity) -> list[tuple[int, str, str, str]]:
    """Return the id, the name, the memory and the disk of each app in the pool of a node."""
    apps = node.availability.pool.apps if node.availability.pool else ()
    return [(app.reservation_id, label_app(app), format_used(app.memory), format_used(app.disk)) for app in apps]


def node_page(page: PageRequest) -> PageData:
    """Return the data of the page of one node."""
    node_id = page.calls.nodes_resolve(name=page.request.path_params["id"]).node_id
    farm_id = page.site.context.directory.get_node(node_id).farm_id
    farm = capacity_of_nodes(page.site.context, farm_id)
    node = next(member for member in farm if member.node_id == node_id)
    location = page.location(node_id)
    liveness = liveness_of(page, node)
    waiting = _waiting(page, node_id)
    others = sum(not liveness_of(page, member) for member in farm if member is not node)
    rows, older = list_rows(page, Filter(node_id=node_id, to_id=page.number("cursor"), newest=True))
    return {
        "id": node_id,
        "farm": location,
        "farmer": page.person(location.farmer_tid),
        "doing": node_state(page, node),
        "offline": liveness == "offline",
        "availability": node.availability,
        "traffic": describe_traffic(node.availability.features, node.availability.bandwidth),
        "warnings": [NODE_WARNINGS[name] for name in list_warnings(node.availability)],
        "path": node_path(node_id),
        "farm_id": farm_id,
        "manages": manages(page, location.farmer_tid),
        "waiting": waiting,
        "seen": 0 if liveness == "never" else node.seen,
        "others": others,
        "meters": _meters([node]),
        "apps": _list_pool_apps(node) if manages(page, location.farmer_tid) else [],
        "rows": rows,
        "older": older,
    }
