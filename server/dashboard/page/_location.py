"""Where an app runs, through which machines it is reached, and who can read its traffic there."""

from collections.abc import Collection, Iterator

from ....rules import ReservationState, WorkloadKind
from ._site import PageRequest


def list_places(page: PageRequest, case: ReservationState, node_ids: Collection[str], *, with_ids: bool) -> list[str]:
    """Return a line for each place of some nodes, with those last that only pass traffic on.

    ``with_ids`` tells nodes without a name apart, as their farmer or an operator needs it.
    """
    named = page.site.context.nodes.names_of(list(node_ids))
    relays = _list_relays(case)
    lines = []
    for node_id in sorted(node_ids, key=lambda node_id: node_id in relays):
        place = " in ".join(filter(None, page.location(node_id)[:2]))
        machine = f"node {page.node(node_id)}" if with_ids or named.get(node_id) or not place else ""
        line = ", ".join(filter(None, (place, machine)))
        lines.append(f"reached through {line}" if node_id in relays else line)
    return list(dict.fromkeys(lines))


def warn_of_relays(page: PageRequest, case: ReservationState) -> Iterator[str]:
    """Yield a warning for each farmer who runs nothing of an app, and can read its traffic.

    See ``docs/domains.md``.
    """
    relays = _list_relays(case)
    hosts = {case.owner_of(placement.node_id) for placement in case.placements if placement.node_id not in relays}
    for farmer in sorted({case.owner_of(node_id) for node_id in relays} - hosts):
        name = page.person(farmer)
        yield (
            f"Visitors and devices reach it through a node of {name}. {name} can read and change that traffic, "
            "also with a public name that has HTTPS, and reach the private network."
        )


def _list_relays(case: ReservationState) -> set[str]:
    """Return the nodes that have only the network of an app which runs elsewhere."""
    nodes = {placement.node_id for placement in case.placements}
    hosts = {placement.node_id for placement in case.placements if placement.kind != WorkloadKind.network}
    return nodes - hosts if hosts else set()
