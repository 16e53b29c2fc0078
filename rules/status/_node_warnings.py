"""What can be wrong with a node that is online (``docs/reference/nodes.md``, "Reports")."""

from ..hosting._offers import Availability
from ..reservation._state import with_fields

_MAX_BOOT_IDS = 4
_CLONE_REASON = "The server has found two machines with the key of this node, so an app can run twice"


def list_warnings(node: Availability) -> list[str]:
    """Return the keys of `NODE_WARNINGS` that apply to a node. A later version of the node can report others."""
    from ..lifecycle._task_kinds import NODE_WARNINGS  # slow to load

    names = [f"node_{warning}" for warning in node.warnings]
    if node.is_cloned:
        names.append("node_clone")
    return [name for name in NODE_WARNINGS if name in names]


def note_boot_id(node: Availability, boot_id: str) -> Availability:
    """Return a node after a report. One machine never goes back to an earlier boot id, so that pauses it as a clone."""
    if not boot_id or boot_id in node.boot_ids[-1:]:
        return node
    if boot_id in node.boot_ids:
        return with_fields(node, is_cloned=True, paused=True, reason=node.reason or _CLONE_REASON)
    return with_fields(node, boot_ids=(*node.boot_ids, boot_id)[-_MAX_BOOT_IDS:])
