"""What is in use on a node with a pool, as nothing is reserved there."""

from collections.abc import Sequence

from ....common.words import size
from ....rules import ReservationState
from ....rules.reservation._reports import list_pool_nodes
from ....rules.status._pools import PoolUsage
from ._site import PageRequest


def select_pools(page: PageRequest, node_ids: set[str]) -> set[str]:
    """Return those of some nodes that have a pool."""
    offers = page.site.context.parties((), node_ids).availability if node_ids else {}
    return {node_id for node_id, offer in offers.items() if offer.pool}


def list_pool_meters(pools: Sequence[PoolUsage]) -> list[tuple[str, int, str]]:
    """Return the title, the percentage and the text of each meter, for some pools together."""
    amounts = (
        ("Memory", sum(pool.used_memory for pool in pools), sum(pool.memory for pool in pools)),
        ("Pool", sum(pool.used_disk for pool in pools), sum(pool.disk for pool in pools)),
    )
    return [
        (title, percent_of(used, total), f"{format_used(used)} of {size(total, 'MiB')} in use")
        for title, used, total in amounts
        if total
    ]


def percent_of(part: float, whole: float) -> int:
    """Return the percentage of a meter. It is 0 only for nothing."""
    if not (part and whole):
        return 0
    return min(max(round(100 * part / whole), 1), 100)


def describe_usage(page: PageRequest, case: ReservationState) -> str:
    """Return what an app uses in pools, as ``300 MiB of memory and 2 GiB of disk``; empty if no node has said that."""
    node_ids = [node_id for node_id in list_pool_nodes(case) if not page.offline_for(node_id)]
    offers = page.site.context.nodes.availability_of(node_ids).values() if node_ids else ()
    apps = [app for offer in offers if offer.pool for app in offer.pool.apps]
    own = [app for app in apps if app.reservation_id == case.reservation.id]
    if not own:
        return ""
    memory = format_used(sum(app.memory for app in own))
    disk = format_used(sum(app.disk for app in own))
    return f"{memory} of memory and {disk} of disk"


def format_used(mebibytes: int) -> str:
    """Return an amount that a pool has reported. Its node rounds down to whole MiB."""
    return size(mebibytes, "MiB") if mebibytes else "under 1 MiB"
