"""Words what a customer can do about a late service or a failed update, for commands, pages and notifications."""

from collections.abc import Iterable, Sequence
from typing import Annotated, NamedTuple

import msgspec

from ...models.documents import Result
from ...models.replies import StatusWorkload
from ...words import moment
from ..reservation._formats import parse_gwid
from ._phases import lacks_health_advice
from ._workloads import WorkloadStatus, refine_status

ON_TRIAL = "on_trial"
"""The field in the result of a late service which says that an earlier version has run."""


class WayBack(msgspec.Struct, frozen=True):
    """The snapshot from before the update of a service. It is the field ``backup`` of that service's result."""

    snapshot_id: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{64}\Z")]
    time: Annotated[int, msgspec.Meta(gt=0, lt=2**32)]


class _Update(msgspec.Struct):
    backup: WayBack | None = None
    is_on_trial: bool = msgspec.field(default=False, name=ON_TRIAL)


class Advice(NamedTuple):
    """What a customer reads of an update. It has nothing that a service has printed."""

    sentences: list[str]
    commands: dict[str, str]  # without the name of the program, each with its purpose

    @property
    def lines(self) -> list[str]:
        ways = [f"{purpose}: workloadmanager {command}" for command, purpose in self.commands.items()]
        return [*self.sentences, *ways]


def advise_on_updates(
    app_name: str, statuses: Iterable[WorkloadStatus | StatusWorkload], results: Sequence[Result]
) -> Advice:
    """Return the advice for the services that are late, and for those whose failed update has a way back."""
    sentences = []
    commands = {}
    for status in statuses:
        if not (_is_down(status) or status.reverted):
            continue
        update = _read_update(status, results)
        app = app_name or parse_gwid(status.workload_id).reservation_id
        service = status.name or status.workload_id
        if refine_status(status) == "late":
            sentences.append(f"{service} may be migrating its data, so its node lets it run until it is ready.")
            commands[f"logs {app}/{service}" if status.name else f"logs {service}"] = "To see what it does"
            if update.is_on_trial:
                commands[f"rollback {app}"] = "To run the earlier version on the data as it is now"
        elif update.backup:
            sentences.append(f"The update of {service} may have changed its data.")
        if lacks_health_advice(status):
            sentences.append(f"If {service} needs longer, as for a migration, give its healthcheck a start_period.")
        if update.backup:
            purpose = f"To get the earlier version back with its data of {moment(update.backup.time)}"
            commands[f"restore {app} --at {update.backup.snapshot_id[:8]}"] = purpose
    return Advice(sentences, commands)


def find_way_back(statuses: Iterable[WorkloadStatus | StatusWorkload], results: Sequence[Result]) -> str:
    """Return the id of the snapshot from before an update that has left an app down; empty if none has."""
    ways_back = filter(None, (_read_update(status, results).backup for status in statuses if _is_down(status)))
    oldest = min(ways_back, key=lambda way_back: way_back.time, default=None)
    return oldest.snapshot_id if oldest else ""


def _is_down(status: WorkloadStatus | StatusWorkload) -> bool:
    return refine_status(status) in ("late", "error")


def _read_update(status: WorkloadStatus | StatusWorkload, results: Sequence[Result]) -> _Update:
    data_json = next((result.data_json for result in results if result.workload_id == status.workload_id), "")
    try:
        return msgspec.json.decode(data_json, type=_Update)
    except (ValueError, RecursionError):
        return _Update()
