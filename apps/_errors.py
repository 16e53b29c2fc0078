"""The errors of operations that carry more than a message."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from ..client.status._labels import AppLabel
from ..errors import Conflict, Unavailable, WorkloadManagerError, printable
from ..models.documents import Data
from ..models.replies import StatusSite
from ..rules.status._phases import decide_phase, describe_lateness
from ._app import App


class Cancelled(Exception):
    """Raised when the calling program cancels a running operation on an app, such as ``up``.

    The caller has set ``cancel``. What is signed stays signed, and nothing is undone, as after Ctrl-C.
    """


class SignaturesNeeded(WorkloadManagerError):
    """Raised when the customer has signed, but an app still needs the signatures of co-signers or farmers.

    Attributes:
        app: the app that waits for them. That can also be a backup store, or the copy of a move.
        signers: the threebot ids of those who can sign now.
    """

    kind = "conflict"

    def __init__(self, app: App, signers: Sequence[int]) -> None:
        label = AppLabel.of(app)
        super().__init__(f"{label} waits for the signatures of others", next_step=label.status_command)
        self.app = app
        self.signers = list(dict.fromkeys(signers))


class Failure(NamedTuple):
    """The report on one workload that failed, is late or had its change reverted, with its node's message."""

    label: str  # as ``7/db``
    message: str  # of its node; the lines after the first quote its log
    is_reverted: bool = False
    has_logs: bool = False
    is_backup: bool = False
    phase: str = ""  # of its status

    @property
    def is_late(self) -> bool:
        """Whether it runs on, and may still come up."""
        return decide_phase("error", self.phase, self.message) == "late"

    def __str__(self) -> str:
        if self.is_late:
            return f"{self.label} is late: {describe_lateness(self.message)}"
        outcome = "went back to its earlier version" if self.is_reverted else "failed"
        return f"{self.label} {outcome}: {self.message or 'no reason given'}"


class WorkloadsFailed(Conflict):
    """Raised when nodes could not run the signed workloads of an app. The error's notes quote the logs.

    Attributes:
        failures: a `Failure` for each of these workloads.
    """

    def __init__(
        self,
        reservation_id: int,
        failures: Sequence[Failure],
        advice: Sequence[str] = (),
        label: AppLabel | None = None,
    ) -> None:
        label = label or AppLabel(reservation_id)
        self.failures = list(failures)
        failures = [failure._replace(label=label.name_workload(failure.label)) for failure in failures]
        self._reasons = "; ".join(map(str, failures))
        stopped = [failure for failure in failures if not failure.is_reverted]
        self._heading = f"{label} does not run"
        if not stopped:
            self._heading += " as it was changed"
        elif all(failure.is_late for failure in stopped):
            self._heading += " yet"
        next_step = label.status_command
        if with_logs := [failure for failure in stopped if failure.has_logs]:
            next_step = f"logs {with_logs[0].label} -n 100"
        first_lines = [str(failure).partition("\n")[0] for failure in failures]
        super().__init__(f"{self._heading}: {'; '.join(first_lines)}", next_step=next_step)
        for failure in failures:
            for line in str(failure).splitlines()[1:]:
                self.add_note(f"  {printable(line)}")
        self._advice = advice
        for line in self._advice:
            self.add_note(printable(line))

    def as_dict(self) -> dict[str, Any]:
        """Return the error as plain data. That has no notes, so its message includes the logs and the advice."""
        return Conflict("\n".join([f"{self._heading}: {self._reasons}", *self._advice])).as_dict()


class NotServed(Conflict):
    """Raised when an app runs, but its gateway could not yet serve some of the app's public host names.

    Attributes:
        sites: these names, with the reasons.
    """

    def __init__(self, reservation_id: int, sites: Sequence[StatusSite], label: AppLabel | None = None) -> None:
        label = label or AppLabel(reservation_id)
        names = ", ".join(site.name for site in sites)
        reasons = "; ".join(dict.fromkeys(site.message for site in sites))
        super().__init__(
            f"{label} is not served at {names} yet, and its gateway goes on trying: {reasons}",
            next_step=f"reservation watch {label.argument} --until running",
        )
        self.sites = list(sites)


class NodeUnreachable(Unavailable):
    """Raised when the customer's computer cannot reach the node of a workload over SSH.

    No SSH route leads to a node. ``tunnel`` is the reservation whose network this computer could still join.
    """

    tunnel: Data | None = None
