"""The meters of a node with a pool: what is in use, as nothing is reserved there."""

from collections.abc import Sequence

from ...rules.status._pools import Pool
from ...words import size


def list_pool_meters(pools: Sequence[Pool]) -> list[tuple[str, int, str]]:
    """Return the title, the percentage and the text of each meter, for some pools together."""
    amounts = (
        ("Memory", sum(pool.used_memory for pool in pools), sum(pool.memory for pool in pools)),
        ("Pool", sum(pool.used_disk for pool in pools), sum(pool.disk for pool in pools)),
    )
    return [
        (title, min(round(100 * used / total), 100), f"{size(used, 'MiB')} of {size(total, 'MiB')} in use")
        for title, used, total in amounts
        if total
    ]
