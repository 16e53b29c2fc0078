"""The grant with which a customer reads the log and usage of a container (``docs/internals/mailbox.md``)."""

from typing import Annotated

import msgspec

from ...errors import InputError, PermissionDenied
from ..reservation._signatures import verifies

LIVE_FEATURE = "live"
"""The feature of nodes that answer grants."""

_MAX_LENGTH = 1024
_MAX_LIFETIME = 900  # seconds: ten minutes, and five for clocks that differ


class NodeQueryGrant(msgspec.Struct, frozen=True):
    """A customer's signed request to a node for a container's log and usage, with the key to encrypt the answer to."""

    node_id: str
    gwid: str
    expires: int  # in Unix time
    key: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{64}\Z")]  # the X25519 key to which the answer is encrypted
    lines_since: str = ""  # the time of the last line that the customer has
    log_version: str = ""  # from the last answer
    samples_after: int = 0  # the time of the last sample that the customer has


def read_grant(text: str) -> NodeQueryGrant:
    """Parse the JSON text of a grant, or raise `InputError`."""
    if len(text) > _MAX_LENGTH:
        raise InputError(f"has {len(text)} characters; the maximum is {_MAX_LENGTH}", path="grant")
    try:
        return msgspec.json.decode(text, type=NodeQueryGrant)
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise InputError(f"cannot be read: {error}", path="grant") from error


def is_grant_signed(text: str, signature: str, key: bytes) -> bool:
    """Return whether a key has signed the text of a grant."""
    try:
        return verifies(key, f"tfgrid.tools/1 grant\n{text}".encode(), bytes.fromhex(signature))
    except ValueError:
        return False


def check_grant_time(grant: NodeQueryGrant, now: int) -> None:
    """Raise `PermissionDenied` for a grant that has expired, or would last too long."""
    if not now < grant.expires <= now + _MAX_LIFETIME:
        problem = f"the grant has expired, or lasts more than {_MAX_LIFETIME // 60} minutes"
        raise PermissionDenied(f"{problem}; check the clocks of the server and the node")


def answer_message(grant: str, answer: str) -> bytes:
    """Return what a node signs for its encrypted answer to the text of a grant."""
    return f"tfgrid.tools/1 answer\n{grant}\n{answer}".encode()
