"""When a node counts as offline. Calls, commands, pages and notifications all go by this."""

OFFLINE_AFTER = 20 * 60
"""The seconds after its last poll or report. Nodes report every ten minutes, so an offline one has missed two."""


def is_online(seen: int, now: float) -> bool:
    """Return whether a node is online, given the Unix time of its last poll or report."""
    return now - seen <= OFFLINE_AFTER
