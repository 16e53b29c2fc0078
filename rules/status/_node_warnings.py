"""What can be wrong with a node that is online (``docs/reference/nodes.md``, "Reports")."""

from typing import Literal, NamedTuple

from ..hosting._offers import Availability
from ..reservation._case import with_fields

_MAX_BOOT_IDS = 4
_CLONE_REASON = "The server has found two machines with the key of this node, so an app can run twice"


class NodeWarning(NamedTuple):
    """A task of a farmer."""

    problem: str  # a sentence about the node, without its full stop
    advice: str
    resource: Literal["", "disk", "memory"] = ""  # what the apps in its pool have nearly used up


NODE_WARNINGS = {
    "node_clone": NodeWarning(
        "Two machines use its key",
        "It is paused, because its apps can run twice, with different data. Shut the copy down, then resume the node.",
    ),
    "node_disk": NodeWarning(
        "Its disk is nearly full",
        "It has no room for new volumes and containers. "
        "Delete other files, until more than a tenth of its bytes and inodes is free.",
    ),
    "node_images": NodeWarning(
        "Its space for images is nearly full",
        "When it is full, updates, health checks, backups and exec fail. "
        "Delete an app, or give the node a larger --image-space and restart the machine.",
    ),
    "node_run": NodeWarning(
        "Its /run is nearly full",
        "When it is full, no container can start. On the machine, sudo workloadmanager node doctor prints the fix.",
    ),
    "node_names": NodeWarning(
        "None of its name servers answers",
        "Its apps find no names. On the machine, sudo workloadmanager node doctor prints the fix.",
    ),
    "node_firewall": NodeWarning(
        "Its firewall keeps containers from the internet, or visitors out",
        "On the machine, sudo workloadmanager node doctor prints the fix.",
    ),
    "node_certificate": NodeWarning(
        "A certificate of its gateway was not renewed",
        "On the machine, sudo workloadmanager node doctor prints the name and the reason.",
    ),
    "node_pool": NodeWarning(
        "Its pool is nearly full",
        "When it is full, no app can write. Delete files or an app, or give the node a larger --pool.",
        "disk",
    ),
    "node_memory": NodeWarning(
        "Its memory is nearly full",
        "When it is full, the largest process is killed. Stop an app, or give one a mem_limit.",
        "memory",
    ),
}
"""The warnings by the names of their tasks."""


def list_warnings(node: Availability) -> list[str]:
    """Return the keys of `NODE_WARNINGS` that apply to a node. A later version of the node can report others."""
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
