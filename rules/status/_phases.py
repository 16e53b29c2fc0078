"""What a node's report says of a workload: its phase, its running revision, and why it or its backups have failed.

The stored results of earlier releases lack some of these fields. For those, this module derives them from the words of
a message. No other module does that.
"""

import re
import shlex

from ...models.documents import Result
from ..hosting._uploads import AWAITS_UPLOAD
from ..reservation._backups import DAMAGED, REPAIRED
from ..reservation._options import ContainerReport
from ..reservation._terms import ProgressPhase

LATE = "it is late: "
RESTARTING = "its node is starting it again"
NOT_HEALTHY = "its health check did not pass"

_PHASES = {"pending": ("awaits_upload",), "error": ("error", "late", "restarting", "recovering")}
"""What a node can report of a workload, by the status of that."""
_EARLIER_HEADLINE = re.compile(
    r"it ran out of memory|it ended with code [0-9]{1,3}|its health check (fails|did not pass|has not passed)"
    r"|it does not listen on (its published port [0-9]{1,5}|any port)|its program has ended"
)
_EARLIER_REFUSAL = "its program has left "
_EARLIER_FLAG = re.compile(r"--delete-data ((?:[^\s'\";]+|'[^']*'|\"'\")+)")  # with a label as `shlex.quote` writes it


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
        phase, running, _ = stage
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


def read_headline(report: ContainerReport, message: str) -> str:
    """Return why a container has failed, in words that cannot quote its output; empty if that is not known."""
    if report.headline:
        return report.headline
    found = _EARLIER_HEADLINE.match(describe_lateness(message))
    return found[0] if found else ""


def read_left_logs(report: ContainerReport, message: str) -> tuple[str, ...]:
    """Return the write-ahead logs for which a node has refused a change, each as ``SERVICE:PATH``."""
    labels = report.left_logs
    if not labels and message.startswith(_EARLIER_REFUSAL):
        labels = tuple(shlex.split(quoted)[0] for quoted in _EARLIER_FLAG.findall(message))
    return tuple(label for label in labels if ":/" in label)
