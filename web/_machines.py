"""A farmer's machines: how each is doing, and the pages on which she approves, pauses or removes one."""

from typing import Any

from ..directory import NodeCapacity
from ..errors import Conflict
from ..words import as_sentence, span
from ._farms import ask_to_manage
from ._site import PageData, PageRequest, Redirect, node_path

_MARKS = {"Waiting for approval": "wait", "Silent": "bad", "Paused": "open", "Online": "ok"}
"""The states of a machine with their symbols, first those that need a look."""
_GIB = 1024  # in MiB


def look_of(visit: PageRequest, node: NodeCapacity) -> str:
    """Return ``silent``, ``never`` (seen), or an empty text for a node that polls."""
    if node.node_id in visit.silences:
        return "silent" if visit.silence(node.node_id) else ""
    if not any(node.total):
        return "never"
    return "silent" if node.is_silent else ""


def _word(visit: PageRequest, node: NodeCapacity) -> str:
    if node.availability.waits:
        return "Waiting for approval"
    return "Silent" if look_of(visit, node) else "Paused" if node.availability.paused else "Online"


def urgency(visit: PageRequest, node: NodeCapacity) -> int:
    """Return a number by which machines that wait or are silent come first. Pausing one does not move it."""
    return min(list(_MARKS).index(_word(visit, node)), 2)


def machine_of(visit: PageRequest, node: NodeCapacity) -> PageData:
    """Return a machine for the page of its farm: its state, what else to know, and how much of it is ordered."""
    offer, look, word = node.availability, look_of(visit, node), _word(visit, node)
    notes = [
        {"never": "has not reported yet", "silent": f"last heard {span(visit.now - node.seen)} ago"}.get(look),
        offer.paused and ("no new orders" if word == "Paused" else "paused"),
        offer.gateway and f"serves *.{offer.gateway}",
    ]
    total, ordered = node.total, node.reserved
    amounts = (
        ("Cores", ordered.cpu, total.cpu, ""),
        ("Memory", ordered.memory / _GIB, total.memory / _GIB, " GiB"),
        ("SSD", ordered.ssd, total.ssd, " GiB"),
        ("Hard disk", ordered.hdd, total.hdd, " GiB"),
    )
    return {
        "id": node.node_id,
        "path": node_path(node.node_id),
        "state": {"word": word, "mark": _MARKS[word]},
        "notes": list(filter(None, notes)),
        "offer": offer,
        "usage": [
            (title, min(round(100 * part / whole), 100), f"{_number(part)} of {_number(whole)}{unit}")
            for title, part, whole, unit in amounts
            if whole
        ],
    }


def _number(amount: float) -> str:
    return f"{amount:,.2f}".rstrip("0").rstrip(".") if amount < 10 else f"{amount:,.0f}"


def _own_node(visit: PageRequest) -> Any:  # noqa: ANN401 - an object of a schema
    """Return the node in the path to its farmer or the operator; raise as `ask_to_manage` does for others."""
    node_id = visit.call("nodes_resolve", name=visit.request.path_params["id"]).node_id
    ask_to_manage(visit, visit.place(node_id).farmer_tid)
    return visit.call("nodes_get", node_id=node_id)


def pause_page(visit: PageRequest, *, paused: bool) -> PageData:
    """Pause or resume a machine, if a form was sent.

    Raises:
        Redirect: the page that has the button: that of the machine, or with ``page`` that of its farm.
    """
    node = _own_node(visit)
    if visit.form is not None:
        visit.call("nodes_pause", node_id=node.node_id, paused=paused)
    page = visit.number("page")
    raise Redirect(f"/farms/{node.farm_id}{f'?page={page}' * (page > 1)}" if page else node_path(node.node_id))


def approve_page(visit: PageRequest) -> PageData:
    """Return the data of the page on which a farmer approves a machine, or approve it.

    Raises:
        Redirect: its farm, once it is approved.
    """
    node, problem = _own_node(visit), ""
    try:
        if visit.form is not None:
            visit.call("nodes_approve", node_id=node.node_id)
    except Conflict as error:
        problem = as_sentence(error.message)
    (found,) = visit.call("nodes_find", node_id=node.node_id).nodes
    if found.approved:
        raise Redirect(f"/farms/{node.farm_id}")
    return {"node": node, "path": node_path(node.node_id), "problem": problem}


def remove_page(visit: PageRequest) -> PageData:
    """Return the data of the page on which a farmer removes a machine, or remove it.

    One with apps is only given up after a second question, as their customers lose them.

    Raises:
        Redirect: its farm, once it is removed.
    """
    node, has_apps = _own_node(visit), False
    if visit.form is not None:
        try:
            visit.call("nodes_remove", node_id=node.node_id, lost="lost" in visit.form)
        except Conflict:
            has_apps = True
        else:
            raise Redirect(f"/farms/{node.farm_id}")
    return {"node": node, "path": node_path(node.node_id), "has_apps": has_apps}
