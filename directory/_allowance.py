"""The quotas of farms, nodes, newcomers and deposits (``docs/reference/directory.md``, "Limits").

Anybody can run a node that adds itself to a farm. Such a node is *unclaimed* until somebody approves it. Unclaimed
nodes have a limit of their own, so that strangers cannot use up a farmer's quota. If such a node has only logged in
with a key, it also *waits*: there can be few of these, and each can store little.
"""

from shlex import quote

import msgspec

from ..bcdb import Key, Reader, Transaction
from ..bcdb.tables._records import HOST_PREFIX
from ..common.words import DAY, count
from ..errors import Conflict
from ._entries import AVAILABILITY, summaries_of

UNCLAIMED = "node_unclaimed"
"""The collection with an empty document for each unclaimed node."""
_DAILY = f"{HOST_PREFIX}daily_count"
"""The collection with the day and the count of each thing that has a daily limit."""

MAX_WAITING_BYTES = 16 * 1024  # of the entry of a node that waits, and of its offer
MAX_WAITING_PROOF_BYTES = 132 * 1024  # its two descriptions can have 64 KiB each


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


def check_waiting_nodes(reader: Reader, farmer_tid: int, maximum: int) -> None:
    """Refuse another node that would wait for a farmer for whom the maximum waits."""
    if reader.number(UNCLAIMED) < maximum:
        return
    farm_ids = _farms_of(reader, farmer_tid)
    node_ids = [node_id for farm_id in farm_ids for node_id in reader.lookup(UNCLAIMED, "farm_id", farm_id)]
    offers = AVAILABILITY.among(reader.get_documents(AVAILABILITY.collection, node_ids).items())
    if sum(offer.waits for offer in offers.values()) >= maximum:
        full = f"at most {count(maximum, 'node')} can wait for a farmer's approval (maximum_waiting_nodes)"
        raise Conflict(f"{full}; join with a token, or ask her to add this one", path="node.farm_id")


def is_waiting(reader: Reader, node_id: str) -> bool:
    """Return whether a node has logged in and added itself, and has never been approved."""
    return reader.document(UNCLAIMED, node_id) is not None and AVAILABILITY.get(reader, node_id).waits


def check_waiting_size(reader: Reader, node_id: str, document: object, maximum: int = MAX_WAITING_BYTES) -> None:
    """Refuse a large document about a node that waits."""
    size = len(msgspec.msgpack.encode(document))
    if size > maximum and is_waiting(reader, node_id):
        message = f"this would store {size} bytes; the most is {maximum} until the node is approved"
        raise Conflict(message, next_step=f"node approve {quote(node_id)}")


def count_today(transaction: Transaction, subject: str, now: int) -> int:
    """Count one more of something, and return its count on this day in UTC."""
    stored = transaction.document(_DAILY, subject)
    day, earlier = msgspec.msgpack.decode(stored, type=tuple[int, int]) if stored else (0, 0)
    today = now // DAY
    total = earlier + 1 if day == today else 1
    transaction.put_document(_DAILY, subject, msgspec.msgpack.encode((today, total)))
    return total


def move_unclaimed(transaction: Transaction, node_id: str, farm_id: int) -> None:
    """Count a node for another farm, if it is unclaimed."""
    if transaction.document(UNCLAIMED, node_id) is not None:
        transaction.put_document(UNCLAIMED, node_id, b"", indexed={"farm_id": farm_id})


def _farms_of(reader: Reader, farmer_tid: int) -> list[Key]:
    return [key for key, farm in summaries_of(dict(reader.documents("farm"))).items() if farm.threebot_id == farmer_tid]


def _nodes_in(reader: Reader, collection: str, farm_ids: list[Key]) -> int:
    return sum(1 for farm_id in farm_ids for _ in reader.lookup(collection, "farm_id", farm_id))
