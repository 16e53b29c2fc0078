"""The quotas of farms and nodes for one user (``docs/reference/directory.md``, "Limits").

Anybody can run a node that adds itself to a farm. Such a node is *unclaimed* until somebody approves it. Unclaimed
nodes have a limit of their own, so that strangers cannot use up a farmer's quota.
"""

from ..bcdb import Key, Reader, Transaction
from ..errors import Conflict
from ..words import count
from ._entries import summaries_of

UNCLAIMED = "node_unclaimed"
"""The collection with an empty document for each unclaimed node."""


def check_farms(reader: Reader, farmer_tid: int, maximum: int, path: str) -> None:
    """Refuse another farm of a user who has the maximum."""
    if reader.number("farm") >= maximum and len(_farms_of(reader, farmer_tid)) >= maximum:
        message = f"one user can have {count(maximum, 'farm')}; remove one, or ask the operator to add this one"
        raise Conflict(message, path=path, next_step="farm list")


def check_nodes(reader: Reader, farmer_tid: int, maximum: int, path: str) -> None:
    """Refuse another node of a farmer who has the maximum. Unclaimed nodes do not count."""
    farm_ids = _farms_of(reader, farmer_tid)
    if _nodes_in(reader, "node", farm_ids) - _nodes_in(reader, UNCLAIMED, farm_ids) >= maximum:
        message = f"one user can have {count(maximum, 'node')}; remove one, or ask the operator to do this"
        raise Conflict(message, path=path, next_step="node list")


def add_unclaimed(transaction: Transaction, node_id: str, farm_id: int, farmer_tid: int, maximum: int) -> None:
    """Store that a node has added itself to a farm. Refuse it if the farmer has the maximum of such nodes."""
    so_far = transaction.next_number(UNCLAIMED) - 1  # an upper bound for the whole grid, which saves counting
    if so_far >= maximum and _nodes_in(transaction, UNCLAIMED, _farms_of(transaction, farmer_tid)) >= maximum:
        full = f"the farmer of farm {farm_id} has {count(maximum, 'node')} that nobody has approved"
        raise Conflict(f"{full}; ask her to add this one, or to approve or remove others", path="node.farm_id")
    transaction.put_document(UNCLAIMED, node_id, b"", indexed={"farm_id": farm_id})


def move_unclaimed(transaction: Transaction, node_id: str, farm_id: int) -> None:
    """Count a node for another farm, if it is unclaimed."""
    if transaction.document(UNCLAIMED, node_id) is not None:
        transaction.put_document(UNCLAIMED, node_id, b"", indexed={"farm_id": farm_id})


def _farms_of(reader: Reader, farmer_tid: int) -> list[Key]:
    return [key for key, farm in summaries_of(dict(reader.documents("farm"))).items() if farm.threebot_id == farmer_tid]


def _nodes_in(reader: Reader, collection: str, farm_ids: list[Key]) -> int:
    return sum(1 for farm_id in farm_ids for _ in reader.lookup(collection, "farm_id", farm_id))
