"""The phase and the running revision of a workload (``docs/reference/lists.md``), and the damage of its backups.

The stored results of nodes up to 0.20 have no such fields. For those, this module derives them from the words of a
message. No other module does that.
"""

import re

from ...models.documents import Result
from ..hosting._uploads import AWAITS_UPLOAD
from ..reservation._backups import DAMAGED, REPAIRED
from ..reservation._options import ContainerReport
from ..reservation._terms import ProgressPhase

LATE = "it is late: "
RESTARTING = "its node is starting it again"
NOT_HEALTHY = "its health check did not pass in"

_PHASES = {"pending": ("awaits_upload",), "error": ("error", "late", "restarting", "recovering")}
"""What a node can report of a workload, by the status of that."""
_OWN_WORDS = re.compile(
    r"it ran out of memory|it ended with code [0-9]{1,3}|its health check (fails|did not pass|has not passed)"
    r"|it does not listen on (its published port [0-9]{1,5}|any port)|its program has ended"
)


def decide_run(
    status: str,
    message: str,
    revision: int,
    result: Result | None,
    report: ContainerReport,
    stage: ProgressPhase | None,
) -> tuple[str, int]:
    """Return the phase and the running revision of a workload that some ``revision`` has last changed.

    ``report`` is that of the ``result``, and ``stage`` that of its progress. The revision is 0 if it is not known.
    """
    if status == "pending" and stage:
        phase, running = stage
    elif status == "pending":
        phase = ""
        running = report.running_revision or (1 if result and not report.since else 0)
    elif status in ("ok", "error"):
        phase = report.phase
        running = report.running_revision or (0 if report.reverted else revision)
    else:
        return status, 0
    return decide_phase(status, phase, message), running if running <= revision else 0


def decide_phase(status: str, reported: str, message: str) -> str:
    """Return the phase of a workload: the one that its node has reported, or else the one that its message names."""
    if reported in _PHASES.get(status, ()):
        return reported
    if status == "pending" and message == AWAITS_UPLOAD:
        return "awaits_upload"
    if status == "error" and message.startswith(LATE):
        return "late"
    if status == "error" and message.endswith(RESTARTING):
        return "restarting"
    return status


def tells_of_failed_health_check(message: str) -> bool:
    """Return whether a node up to 0.20 has ended a new version for its health check. Later ones say what to do."""
    return message.startswith(NOT_HEALTHY)


def read_damage(reported: str, failure: str) -> str:
    """Return whether the failure of some backups is about lost data: ``no``, ``yes`` or ``repaired``."""
    if failure and reported in ("no", "yes", "repaired"):
        return reported
    if REPAIRED in failure:
        return "repaired"
    return "yes" if DAMAGED in failure else "no"


def describe_lateness(message: str) -> str:
    """Return what a late service has not done yet, given the message of its node."""
    return message.removeprefix(LATE)


def quote_safely(message: str) -> str:
    """Return the beginning of a node's message that cannot quote the output of a program; empty if it has none."""
    found = _OWN_WORDS.match(describe_lateness(message))
    return found[0] if found else ""
