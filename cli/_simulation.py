"""What simulated nodes offer and report, in ``node simulate`` and in the demos."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, TypedDict, Unpack

from ._lazy import rules

if TYPE_CHECKING:
    from ..client import Workload
    from ..models.manager import Manager
    from ..rules import Snapshot

_SNAPSHOT_SIZE = 48 * 2**20  # bytes
_SNAPSHOT_PAUSE = 0.4  # seconds


class SimulatedOffer(TypedDict, total=False):
    """The keyword arguments for what a simulated node offers: images, public IPv6 and a public name's price.

    The arguments of `nodes_offer` in which simulated nodes differ.
    """

    images: Sequence[str]
    public_ip6: bool
    name_price: str


def offer_everything(manager: Manager, node_id: str, gateway: str = "", **offer: Unpack[SimulatedOffer]) -> None:
    """Offer all kinds of workloads, and all options but ``folders``, as the node has none to share.

    Without an architecture, nobody asks registries for the node.
    """
    kinds = list(rules.WorkloadKind.__members__)
    of_options = dict.fromkeys(feature for option, feature in rules.OPTION_FEATURES.items() if option != "folders")
    features = ["options", "networks", "change", *of_options, rules.GRACE_FEATURE, rules.RECOVERY_FEATURE]
    manager.nodes_offer(**offer, node_id=node_id, kinds=kinds, features=features, gateway=gateway)


def simulated_report(workload: Workload) -> dict[str, Any] | None:
    """Return the data of a result: a job is done and a name is served at once. No port is known."""
    import msgspec  # slow to load

    if str(workload.type) == "network" and (routes := rules.routes_in(workload.content)):
        return {"urls": [f"https://{route.name}" for route in routes]}
    if str(workload.type) != "container":
        return None
    options = rules.options_in(workload.content)
    is_suspended = "suspended" in workload.content
    is_stopped = options.stopped or is_suspended
    report = rules.ContainerReport(done=options.is_job or options.has_run, stopped=is_stopped, suspended=is_suspended)
    return msgspec.to_builtins(report) or None


class SimulatedNodes:
    """Simulates nodes for ``node simulate`` and the demos: it runs nothing, and invents results and backups.

    A backup container takes one when it starts, and one for each revision in which all others are stopped.
    """

    def __init__(self, clock: Callable[[], float] = time.time) -> None:
        self._clock = clock
        self._containers: dict[int, dict[str, Workload]] = {}  # by reservation and global id
        self._snapshots: dict[tuple[int, str], dict[str, Snapshot]] = {}  # by reservation and repository, and by id

    def deploy(self, workload: Workload) -> dict[str, Any] | None:
        """Return the data of the result for a new workload, or a new version."""
        if str(workload.type) == "container":
            self._containers.setdefault(workload.content["reservation_id"], {})[workload.workload_id] = workload
        return self.describe(workload) or simulated_report(workload)

    def delete(self, workload: Workload) -> None:
        """Forget a workload."""
        self._containers.get(workload.content["reservation_id"], {}).pop(workload.workload_id, None)

    def list_containers(self, reservation_id: int) -> list[Workload]:
        """Return the deployed containers of a reservation."""
        return list(self._containers.get(reservation_id, {}).values())

    def describe(self, workload: Workload) -> dict[str, Any] | None:
        """Return the present data of a backup container's result; None for any other workload."""
        import msgspec  # slow to load

        options = rules.options_in(workload.content)
        if options.backup is None:
            return None
        reservation_id = workload.content["reservation_id"]
        snapshots = self._snapshots.setdefault((reservation_id, options.backup.to), {})
        if not (options.restore and options.restore.preload):
            for snapshot in self._make_snapshots(workload):
                snapshots.setdefault(snapshot.id, snapshot)
        listed = tuple(snapshots.values())[-rules.MAX_LISTED_SNAPSHOTS :]
        restored = options.restore.number if options.restore else 0
        report = rules.BackupReport(reservation_id, options.backup.to, listed, restored=restored)
        return (simulated_report(workload) or {}) | {"backup": msgspec.to_builtins(report)}

    def _make_snapshots(self, backup: Workload) -> Iterator[Snapshot]:
        containers = self.list_containers(backup.content["reservation_id"])
        others = [container for container in containers if container.workload_id != backup.workload_id]
        yield self._make_snapshot(backup, _read_revision(backup, "number"), is_stopped=False)
        if others and all((simulated_report(other) or {}).get("stopped") for other in others):
            current = max(_read_revision(container, "current") for container in containers)
            yield self._make_snapshot(backup, current, is_stopped=True)

    def _make_snapshot(self, backup: Workload, revision: int, *, is_stopped: bool) -> Snapshot:
        """Return a snapshot whose id is the same in each run of the node."""
        snapshot_id = hashlib.sha256(f"{backup.workload_id} {revision} {is_stopped}".encode()).hexdigest()
        pause = 0 if is_stopped else _SNAPSHOT_PAUSE
        return rules.Snapshot(snapshot_id, int(self._clock()), revision, _SNAPSHOT_SIZE, pause, is_stopped)


def _read_revision(workload: Workload, field: str) -> int:
    return int(workload.content.get("revision", {}).get(field, 1))


def simulated_change(deploy: Callable[[Workload], object]) -> Callable[[Workload, Workload], object]:
    """Return the ``change`` of a node agent that simply deploys the new version. If that raises, it goes back."""
    return lambda _, workload: deploy(workload)
