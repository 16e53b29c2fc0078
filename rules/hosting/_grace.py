"""Which grace period a new reservation gets (``docs/paying.md``)."""

from collections.abc import Mapping

from ...common.words import DAY
from ...models.documents import Data
from ..reservation._enums import WorkloadKind
from ..reservation._state import placements_of
from ._offers import AVAILABLE, Availability

GRACE_FEATURE = "grace"
"""The feature of a node that suspends containers."""
DEFAULT_GRACE = 7 * DAY
"""The seconds for which a farm keeps the data of an expired reservation, unless its farmer sets another time."""
MAX_GRACE = 90 * DAY
"""The most seconds that a farmer can set for that."""


def decide_grace(data: Data, nodes: Mapping[str, Availability], graces: Mapping[str, int]) -> int:
    """Return the seconds of grace of a reservation that asks for it: the shortest time at a farm that has its data.

    It gets none if something would go on running unpaid. ``graces`` has the times that farmers have set, by node id.
    """
    hosts = {container.node_id for container in data.containers}
    if data.kubernetes or any(GRACE_FEATURE not in nodes.get(node_id, AVAILABLE).features for node_id in hosts):
        return 0
    placements = placements_of(data)
    with_data = [placement for placement in placements if placement.kind != WorkloadKind.network]
    return min(graces.get(placement.node_id, DEFAULT_GRACE) for placement in with_data or placements)
