"""How the commands about nodes show one node, and a list of them."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from copy import copy
from shlex import quote
from typing import TYPE_CHECKING

from ....common.words import count, date, duration, size
from ....errors import printable
from ....models.node_lookup import look_up_node
from ..._lazy import rules, schema
from ..._session import Session
from ..._text import NOT_SET, Column, describe, indented_rows

if TYPE_CHECKING:
    from ....models.documents import NodeEntry
    from ....models.replies import FoundNode, NodeResources, Pool


def print_node(session: Session, node: NodeEntry) -> None:
    """Write a node as the result, with its name and what it offers."""
    manager = session.manager
    blank: FoundNode = manager.registry.get("tfgrid.directory.node.found.1").new()
    found = look_up_node(manager, node.node_id) or blank  # a private grid does not list it to everybody
    shown = copy(node)
    shown.approved = found.approved  # the entry only tells who was approved explicitly
    text = (describe(shown) or "").replace("node", f"node {found.name}".strip(), 1)  # in its heading
    root_size = 0 if found.root_size == NOT_SET else found.root_size
    offer = {
        "kinds": found.kinds,
        "images": found.images,
        "public_ip6": found.public_ip6,
        "waits": not found.approved,
        "features": found.features,
        "architecture": found.architecture,
        "version": found.version,
        "registries": found.registries,
        "gateway": found.gateway,
        "name_price": found.name_price,
        "root_size": root_size,
        "bandwidth": 0 if found.bandwidth == NOT_SET else found.bandwidth,
        "warnings": found.warnings,
        "reason": found.reason,
        "retires": found.retires,
        "shares": found.shares,
        "pool": schema.to_dict(found.pool) if found.pool.disk else None,
    }
    session.result({"name": found.name, **schema.to_dict(node), **offer, "paused": found.paused}, text)
    if found.kinds:
        session.note(f"It runs {_describe_offer(found)}{found.architecture and f', on {found.architecture}'}.")
    _note_version(session, found)
    if found.features:
        session.note(f"Its features are {', '.join(found.features)}.")
    if found.gateway:
        price = _name_price(session, found)
        session.note(
            f"It is a gateway: names below {found.gateway} and own domains {f'cost {price}' if price else 'are free'}."
        )
    if root_size:
        session.note(f"The root of each container takes {root_size} GiB of its disk.")
    _note_sources(session, found)
    if found.pool.disk:
        _note_pool(session, found.pool)
    _note_traffic_and_warnings(session, found)
    if not found.approved:
        session.note("It gets no reservations until its farmer or the operator approves it.")
    elif found.paused:
        reason = f" ({printable(found.reason)})" if found.reason else ""
        retirement = f" It retires at {date(found.retires)}." if found.retires else ""
        who = "the server" if "node_clone" in found.warnings else "its farmer"
        session.note(f"It gets no new reservations, as {who} paused it{reason}.{retirement}")
    else:
        return
    if session.may_act_as(f"user:{manager.directory.get_farm(node.farm_id).threebot_id}"):
        session.next_step(f"node {'resume' if found.approved else 'approve'} {quote(found.name or node.node_id)}")


def _note_version(session: Session, found: FoundNode) -> None:
    from ....rules.hosting._offers import is_outdated

    if is_outdated(found):
        session.note("It gets no reservations and no revisions until its farmer upgrades it.")
    elif found.version:
        session.note(f"It has version {printable(found.version)}.")


def _note_sources(session: Session, found: FoundNode) -> None:
    """Say where containers can get images and files from, beside the usual places."""
    if found.registries:
        session.note(f"Beside public registries, it pulls from {', '.join(found.registries)}.")
    if found.shares:
        session.note(f"It shares {', '.join(found.shares)} with the apps of its owner.")


def _note_pool(session: Session, pool: Pool) -> None:
    from ....rules.status._pools import label_app

    memory = f"{size(pool.used_memory, 'MiB')} of {size(pool.memory, 'MiB')}"
    disk = f"{size(pool.used_disk, 'MiB')} of {size(pool.disk, 'MiB')}"
    session.note(f"Its apps share {count(pool.cores, 'core')}, and use {memory} of memory, and {disk} of its pool.")
    rows = [(label_app(app), f"memory {size(app.memory, 'MiB')}", f"disk {size(app.disk, 'MiB')}") for app in pool.apps]
    for line in indented_rows(rows):
        session.note(line, "")


def _note_traffic_and_warnings(session: Session, found: FoundNode) -> None:
    from ....rules.hosting._traffic import describe_traffic
    from ....rules.lifecycle._task_kinds import NODE_WARNINGS

    if traffic := describe_traffic(found.features, found.bandwidth):
        session.note(traffic)
    for warning in filter(None, map(NODE_WARNINGS.get, found.warnings)):
        session.note(f"Warning: {warning.title}. {warning.advice}")


def label_node(node: FoundNode) -> str:
    """Return the name of a node, or its id if it has none."""
    return node.name or node.node_id


def _name_price(session: Session, node: FoundNode) -> str:
    """Return what a gateway asks for a name; empty for nothing, as in a farm without prices."""
    if not node.name_price or node.pool.disk or session.manager.directory.get_node(node.node_id).free_to_use:
        return ""
    currency = session.manager.farms_terms(farm_id=node.farm_id).currency
    return f"{node.name_price} {currency} each for 30 days" if currency else ""


def _describe_offer(node: FoundNode) -> str:
    """Return which workloads a node takes, as ``container (docker), volume``."""
    return rules.Availability(kinds=tuple(node.kinds), images=tuple(node.images), public_ip6=node.public_ip6).offer


def _count_cores(resources: NodeResources) -> float:
    """Return the cores among some resources."""
    return rules.cores_of(resources.millicores)


def _describe_capacity(node: FoundNode, get_amount: Callable[[NodeResources], float], unit: str = "") -> str:
    """Return how much of a resource is free on a node, and how much of it there is."""
    free = get_amount(node.free)
    total = get_amount(node.total)
    reserved = get_amount(node.reserved)
    if not node.known:
        return f"? ({size(reserved, unit)} reserved)" if reserved else "?"
    overbooked = f" ({size(reserved, unit)} reserved)" if reserved > total else ""
    return _describe_free(free, total, unit) + overbooked


def _describe_free(free: float, total: float, unit: str) -> str:
    there = size(total, unit)
    return f"{size(free, unit).removesuffix(there.lstrip('0123456789.'))} of {there}"


def _describe_resources(node: FoundNode) -> dict[str, str]:
    """Return what is free on a node: unreserved, or in a pool, unused."""
    pool = node.pool
    if pool.disk:
        return {
            "cores": f"{pool.cores} shared",
            "memory": _describe_free(max(pool.memory - pool.used_memory, 0), pool.memory, "MiB"),
            "hdd": "",
            "ssd": f"{_describe_free(max(pool.disk - pool.used_disk, 0), pool.disk, 'MiB')} (pool)",
        }
    return {
        "cores": _describe_capacity(node, _count_cores),
        "memory": _describe_capacity(node, lambda resources: resources.memory, "MiB"),
        "hdd": _describe_capacity(node, lambda resources: resources.hdd, "GiB"),
        "ssd": _describe_capacity(node, lambda resources: resources.ssd, "GiB"),
    }


COLUMNS: Sequence[Column[FoundNode]] = (
    Column("node", label_node, folds=True),
    Column("farm", lambda node: node.farm),
    Column("free cores", lambda node: _describe_resources(node)["cores"]),
    Column("free memory", lambda node: _describe_resources(node)["memory"]),
    Column("free hdd", lambda node: _describe_resources(node)["hdd"]),
    Column("free ssd", lambda node: _describe_resources(node)["ssd"]),
    Column("seen", lambda node: f"{duration(max(int(time.time() - node.seen), 0))} ago"),
)
"""The columns of a list of nodes with their capacity."""


def node_columns(session: Session, nodes: Sequence[FoundNode]) -> Sequence[Column[FoundNode]]:
    """Return the columns of a list of nodes. Those for offers, features and gateways appear only if they apply."""

    def taken(node: FoundNode) -> str:
        if not node.approved:
            return "nothing: waits for approval"
        return "nothing: paused" if node.paused else _describe_offer(node)

    offers = {node.node_id: taken(node) for node in nodes}
    prices = {node.node_id: _name_price(session, node) or "free" for node in nodes if node.gateway}
    *columns, seen = COLUMNS
    if any(node.features for node in nodes):
        columns.append(Column("features", lambda node: ", ".join(node.features)))
    if prices:
        columns.append(Column("gateway", lambda node: node.gateway))
        columns.append(Column("names", lambda node: prices.get(node.node_id, ""), folds=True))
    columns.append(seen)
    if set(offers.values()) - {"everything"}:
        columns.append(Column("takes", lambda node: offers[node.node_id], folds=True))
    return columns
