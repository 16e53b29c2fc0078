"""Words what a customer can do about a late service or a failed update, for commands, pages and notifications."""

import posixpath
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Annotated, Any, NamedTuple

import msgspec

from ...common.words import brief, moment, time_left
from ...errors import printable
from ...models.documents import Result
from ...models.replies import StatusWorkload
from ...rules.reservation._formats import parse_gwid
from ...rules.reservation._options import WorkloadOptions
from ...rules.status._phases import tells_of_failed_health_check
from ...rules.status._workloads import WorkloadStatus, refine_status

ON_TRIAL = "on_trial"
"""The field in the result of a late service which says that an earlier version has run."""

_MAX_SHARES = 8  # in a sentence
_MAX_PATH_LENGTH = 200


class PreUpdateSnapshot(msgspec.Struct, frozen=True, omit_defaults=True):
    """The last backup snapshot before a service's update, as a node reports it in the result's field ``backup``."""

    snapshot_id: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{64}\Z")]
    time: Annotated[int, msgspec.Meta(gt=0, lt=2**32)]
    lag: Annotated[int, msgspec.Meta(ge=0, lt=2**32)] = 0  # seconds until the update, if that got none of its own
    shares: tuple[str, ...] = ()  # what the service can write beside its volumes


class UpdateReport(msgspec.Struct, omit_defaults=True):
    """A node's report on a service's update that has not succeeded, parsed from the result's ``data_json``."""

    backup: PreUpdateSnapshot | None = None
    is_on_trial: bool = msgspec.field(default=False, name=ON_TRIAL)
    is_unsaved: bool = False  # whether it has run without a snapshot of its own
    needs_snapshot: int = 0  # the revision that has not begun, as it has got no snapshot


class UpdateAdvice(NamedTuple):
    """The sentences and commands that advise the customer about a service's failed or late update.

    What a customer reads of an update that has failed or is late. It has nothing that a service has printed.
    """

    sentences: list[str]
    commands: dict[str, str]  # without the name of the program, each with its purpose

    @property
    def lines(self) -> list[str]:
        ways = [f"{purpose}: workloadmanager {command}" for command, purpose in self.commands.items()]
        return [*self.sentences, *ways]


def select_versions(container: Mapping[str, Any]) -> dict[str, str]:
    """Return the variables of a container that name a version. Some images download that version at their start."""
    variables = {**(container.get("environment") or {}), **(container.get("secret_environment") or {})}
    return {name: value for name, value in variables.items() if name.rpartition("_")[2] == "VERSION"}


def list_writable_shares(services: Iterable[WorkloadOptions]) -> tuple[str, ...]:
    """Return the shared files and folders to which some services can write, by their paths on the node."""
    shares = set[str]()
    for options in services:
        read_only = set(map(posixpath.normpath, options.read_only))
        shares.update(path for target, path in options.folders.items() if posixpath.normpath(target) not in read_only)
    return tuple(sorted(shares))


def describe_kept_shares(shares: Sequence[str]) -> str:
    """Return the sentence that some shares stay as they are in a restore."""
    paths = [printable(brief(path, _MAX_PATH_LENGTH)) for path in shares[:_MAX_SHARES]]
    if len(shares) > _MAX_SHARES:
        paths.append(f"and {len(shares) - _MAX_SHARES} more")
    return f"Shared folders are in no snapshot, so a restore does not take these back: {', '.join(paths)}."


def advise_on_updates(
    app_name: str, statuses: Iterable[WorkloadStatus | StatusWorkload], results: Sequence[Result]
) -> UpdateAdvice:
    """Return the advice for the services that are late, and for those whose failed update has a way back."""
    sentences = []
    commands = {}
    for status, update in _iter_updates(statuses, results):
        app = app_name or parse_gwid(status.workload_id).reservation_id
        service = status.name or status.workload_id
        if refine_status(status) == "late":
            sentences.append(f"{service} may be migrating its data, so its node lets it run until it is ready.")
            commands[f"logs {app}/{service}" if status.name else f"logs {service}"] = "To see what it does"
            if update.is_on_trial:
                commands[f"rollback {app}"] = "To run the earlier version on the data as it is now"
        elif update.backup or update.is_unsaved:
            sentences.append(f"The update of {service} may have changed its data.")
        if status.running_revision in (0, status.revision) and tells_of_failed_health_check(status.message):
            sentences.append(f"If {service} needs longer, as for a migration, give its healthcheck a start_period.")
        sentences += _describe_gaps(update)
        if update.backup:
            purpose = f"To get the earlier version back with its data of {moment(update.backup.time)}"
            commands[f"restore {app} --at {update.backup.snapshot_id[:8]}"] = purpose
    return UpdateAdvice(list(dict.fromkeys(sentences)), commands)


def _describe_gaps(update: UpdateReport) -> Iterator[str]:
    """Yield what the way back of an update does not bring back."""
    way_back = update.backup
    if update.is_unsaved and way_back:
        yield f"The update has run without a snapshot, and the last good one was {time_left(way_back.lag)} old then."
    elif update.is_unsaved:
        yield "The update has run without a snapshot, and there is no earlier one to go back to."
    if way_back and way_back.shares:
        yield describe_kept_shares(way_back.shares)


def find_way_back(statuses: Iterable[WorkloadStatus | StatusWorkload], results: Sequence[Result]) -> str:
    """Return the id of the snapshot from before an update that has failed lately; empty if none has."""
    ways_back = filter(None, (update.backup for _, update in _iter_updates(statuses, results)))
    oldest = min(ways_back, key=lambda way_back: way_back.time, default=None)
    return oldest.snapshot_id if oldest else ""


def is_refused_for_snapshot(revision: int, statuses: Iterable[StatusWorkload], results: Sequence[Result]) -> bool:
    """Return whether a node has left a revision unapplied, as that has got no snapshot."""
    return any(update.needs_snapshot == revision for _, update in _iter_updates(statuses, results))


def _iter_updates(
    statuses: Iterable[WorkloadStatus | StatusWorkload], results: Sequence[Result]
) -> Iterator[tuple[WorkloadStatus | StatusWorkload, UpdateReport]]:
    """Yield each workload whose result is up to date, with what that says of its update."""
    data = {result.workload_id: result.data_json for result in results}
    for status in statuses:
        if status.status in ("ok", "error"):
            try:
                update = msgspec.json.decode(data.get(status.workload_id, ""), type=UpdateReport)
            except ValueError, RecursionError:
                update = UpdateReport()
            yield status, update
