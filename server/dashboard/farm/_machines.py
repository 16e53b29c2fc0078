"""A farmer's nodes: the state of each, and the pages that approve, pause and remove one."""

from collections.abc import Sequence

from ....common.amounts import deadline_in
from ....common.words import as_sentence, date, span
from ....directory import NodeCapacity
from ....errors import Conflict, InputError
from ....models.documents import NodeEntry
from ....rules import AVAILABLE
from ..page._farm_access import ask_to_manage
from ..page._labels import natural_key
from ..page._node_state import NodeCondition, liveness_of, node_state
from ..page._pools import list_pool_meters, percent_of
from ..page._site import PageData, PageRequest, Redirect, node_path

_PAUSES = {
    NodeCondition.PAUSED: "no new orders",
    NodeCondition.RETIRING: "no new orders",
    NodeCondition.RETIRED: "its apps are suspended, and run again if you resume it",
}
_GIB = 1024  # in MiB


def urgency(page: PageRequest, node: NodeCapacity) -> int:
    """Return a sort key that puts unapproved and offline nodes first. Pausing a node does not move it."""
    return min(node_state(page, node).kind, NodeCondition.RETIRED)


def sort_by_name(page: PageRequest, nodes: Sequence[NodeCapacity]) -> list[NodeCapacity]:
    """Sort nodes by the names that pages show."""
    names = page.nodes([node.node_id for node in nodes])
    return sorted(nodes, key=lambda node: natural_key(names[node.node_id]))


def machine_of(page: PageRequest, node: NodeCapacity) -> PageData:
    """Return a node's row on the page of its farm: state, notes, and reserved capacity."""
    offer = node.availability
    liveness = liveness_of(page, node)
    state = node_state(page, node)
    notes = [
        {"never": "has not reported yet", "offline": f"last heard {span(page.now - node.seen)} ago"}.get(liveness),
        offer.paused and _PAUSES.get(state.kind, f"retires {date(offer.retires)}" if offer.retires else "paused"),
        offer.gateway and f"serves *.{offer.gateway}",
    ]
    total = node.total
    ordered = node.reserved
    amounts = (
        ("Cores", ordered.cpu, total.cpu, ""),
        ("Memory", ordered.memory / _GIB, total.memory / _GIB, " GiB"),
        ("SSD", ordered.ssd, total.ssd, " GiB"),
        ("Hard disk", ordered.hdd, total.hdd, " GiB"),
    )
    meters = [
        (title, percent_of(part, whole), f"{_number(part)} of {_number(whole)}{unit}")
        for title, part, whole, unit in amounts
        if whole
    ]
    return {
        "id": node.node_id,
        "path": node_path(node.node_id),
        "state": state,
        "notes": list(filter(None, notes)),
        "offer": offer,
        "usage": list_pool_meters([offer.pool]) if offer.pool else meters,
    }


def _number(amount: float) -> str:
    return f"{amount:,.2f}".rstrip("0").rstrip(".") if amount < 10 else f"{amount:,.0f}"


def _own_node(page: PageRequest) -> NodeEntry:
    """Return the node in the URL if the user may manage it; otherwise raise as `ask_to_manage` does."""
    node_id = page.calls.nodes_resolve(name=page.request.path_params["id"]).node_id
    ask_to_manage(page, page.location(node_id).farmer_tid)
    return page.calls.nodes_get(node_id=node_id)


def pause_page(page: PageRequest, *, paused: bool) -> PageData:
    """Pause or resume a machine, if a form was sent.

    Raises:
        Redirect: to the page of the node, or to that of its farm if the parameter ``page`` is set.
    """
    node = _own_node(page)
    if page.form is not None:
        page.calls.nodes_pause(node_id=node.node_id, paused=paused)
    page_number = page.number("page")
    if not page_number:
        raise Redirect(node_path(node.node_id))
    query = f"?page={page_number}" if page_number > 1 else ""
    raise Redirect(f"/farms/{node.farm_id}{query}")


def retire_page(page: PageRequest) -> PageData:
    """Return the data of the page that pauses a node with a reason and a last day, or do that.

    Raises:
        Redirect: the node, once it is paused.
    """
    node = _own_node(page)
    offer = page.site.context.nodes.availability_of({node.node_id}).get(node.node_id, AVAILABLE)
    stored = {"reason": offer.reason, "retires": _format_day(offer.retires)}
    typed = stored
    errors = {}
    if page.form is not None:
        typed = {name: page.form.get(name, "").strip() for name in typed}
        try:
            if typed["retires"] == stored["retires"]:
                retires = 0  # the call then keeps the date, even one that has passed
            elif typed["retires"]:
                retires = deadline_in(typed["retires"], page.now, path="retires")
            else:
                raise InputError("to call the retirement off, resume the node on its page", path="retires")
            page.calls.nodes_pause(node_id=node.node_id, reason=typed["reason"], retires=retires)
        except InputError as error:
            errors[error.path] = as_sentence(error.message)
        else:
            raise Redirect(node_path(node.node_id))
    return {"node": node, "path": node_path(node.node_id), "typed": typed, "errors": errors, "is_sent": bool(errors)}


def _format_day(seconds: int) -> str:
    return date(seconds).removesuffix(" UTC").removesuffix(" 00:00") if seconds else ""


def approve_page(page: PageRequest) -> PageData:
    """Return the data of the page on which a farmer approves a machine, or approve it.

    Raises:
        Redirect: its farm, once it is approved.
    """
    node = _own_node(page)
    problem = ""
    try:
        if page.form is not None:
            page.calls.nodes_approve(node_id=node.node_id)
    except Conflict as error:
        problem = as_sentence(error.message)
    (found,) = page.calls.nodes_find(node_id=node.node_id).nodes
    if found.approved:
        raise Redirect(f"/farms/{node.farm_id}")
    return {"node": node, "path": node_path(node.node_id), "problem": problem}


def remove_page(page: PageRequest) -> PageData:
    """Return the data of the page on which a farmer removes a node, or remove it.

    A node with reservations has to be marked as lost, which takes a second confirmation.

    Raises:
        Redirect: its farm, once it is removed.
    """
    node = _own_node(page)
    has_apps = False
    if page.form is not None:
        try:
            page.calls.nodes_remove(node_id=node.node_id, lost="lost" in page.form)
        except Conflict:
            has_apps = True
        else:
            raise Redirect(f"/farms/{node.farm_id}")
    return {"node": node, "path": node_path(node.node_id), "has_apps": has_apps}
