"""The workloads of an app as rows: services, disks and networks."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from .... import rules
from ....client.status._exits import Uptime, explain_uptime
from ....common.words import count
from ....engine import sees_secrets
from ....rules import NextAction, ReservationState, WorkloadKind, WorkloadRef, WorkloadStatus
from ....rules.reservation._reports import is_in_pool
from ....rules.status._states import RunState
from ....schema import NOT_SET
from ._labels import contents_of, image_of, name_disk, noun_of, one_line, part_name
from ._pools import select_pools
from ._site import PageData, PageRequest
from ._state import StateBadge, service_state

_MAX_IMAGE_LENGTH = 120


class WorkloadRow(NamedTuple):
    """A row on an app's dashboard page for one workload on one node, with its status."""

    ref: WorkloadRef
    status: WorkloadStatus
    state: StateBadge
    name: str  # its own, or else its kind and id
    since: int  # when its node last reported on it; 0 for never
    uptime: Uptime
    is_pooled: bool

    @property
    def id(self) -> str:
        """Its global id."""
        return self.status.workload_id

    @property
    def number(self) -> int:
        """Its id within the reservation."""
        return self.ref.workload_id

    @property
    def kind(self) -> str:
        """The name of its `WorkloadKind`."""
        return self.ref.kind.name

    @property
    def node_id(self) -> str:
        """Its node."""
        return self.status.node_id

    @property
    def message(self) -> str:
        """The message of its node."""
        return self.status.message

    @property
    def has_left_log(self) -> bool:
        """Whether its node has refused a change, as that would lose the log of a database."""
        return bool(self.status.left_logs)

    @property
    def word(self) -> str:
        """Its state as a verb, such as ``failed``."""
        return "went back" if self.status.reverted else self.state.kind

    @property
    def title(self) -> str:
        """Its kind and its own name, as ``service db``."""
        return f"{noun_of(self.kind)} {name_disk(self.status.name)}".rstrip()

    @property
    def label(self) -> str:
        """Its own name, or else its id."""
        return name_disk(self.status.name) or self.id

    @property
    def what(self) -> str:
        """Its size; for a network, its subnet on this node."""
        ref = self.ref
        if ref.kind is WorkloadKind.network:
            return next(part.iprange for part in ref.network.network_resources if part.node_id == self.node_id)
        if ref.kind is WorkloadKind.kubernetes:
            return f"{'worker' if ref.kubernetes.master_ips else 'master'}, size {ref.kubernetes.size}"
        if ref.kind is WorkloadKind.volume:
            return "no limit" if self.is_pooled else f"{ref.volume.size:,} GiB"
        if ref.kind is WorkloadKind.zdb:
            return f"{ref.zdb.size:,} GiB"
        capacity = ref.container.capacity
        cpu = rules.cores_of(ref.options.millicores if ref.options else 0) or capacity.cpu
        has_no_limit = self.is_pooled and not 0 < capacity.cpu < NOT_SET
        cores = count(cpu, "core") if 0 < cpu < NOT_SET and not has_no_limit else ""
        memory = _memory(capacity.memory) if 0 < capacity.memory < NOT_SET else ""
        return ", ".join(filter(None, (cores, memory)))


def _memory(mebibytes: int) -> str:
    return f"{mebibytes:,} MiB" if mebibytes % 1024 else f"{mebibytes // 1024:,} GiB"


def _list_awaited_pools(page: PageRequest, case: ReservationState) -> set[str]:
    """Return the nodes with a pool that have yet to make a volume or a container of a reservation."""
    awaited = [placement for placement, result in case.reports() if result is None]
    kinds = (WorkloadKind.volume, WorkloadKind.container)
    node_ids = {placement.node_id for placement in awaited if placement.kind in kinds}
    return select_pools(page, node_ids)


def items_of(page: PageRequest, case: ReservationState) -> list[WorkloadRow]:
    """Return every workload on each of its nodes, with its status there."""
    workloads = rules.workloads_of(case.reservation.data_reservation, case.options)
    found = {each.workload_id: each for each in workloads}
    pools = _list_awaited_pools(page, case)
    states = page.states(case)
    items = [
        WorkloadRow(
            found[placement.workload_id],
            status,
            service_state(page, status, state),
            part_name(case, status),
            result.epoch if result else 0,
            explain_uptime(status, result),
            is_in_pool(result) if result else placement.node_id in pools,
        )
        for (placement, result), status, state in zip(case.reports(), states.statuses, states.workloads, strict=True)
    ]
    return sorted(items, key=lambda each: each.number)


def first_failure(items: Sequence[WorkloadRow]) -> WorkloadRow | None:
    """Return the first workload that failed, or else the first that went back to its earlier version."""
    failed = (each for each in items if each.status.status == "error")
    return next(failed, None) or next((each for each in items if each.status.reverted), None)


def part_data(page: PageRequest, case: ReservationState, items: Sequence[WorkloadRow]) -> PageData:
    """Return the lists of services and disks. Only parties see images, options and variables."""
    containers = [each for each in items if each.kind == "container"]
    seen = containers if sees_secrets(page.caller, case) else []
    return {
        "services": [each for each in items if each.kind not in ("network", "volume") and not each.ref.is_backup],
        "disks": [
            (each, _kind_of_disk(each), _mounts(case, each, containers)) for each in items if each.kind == "volume"
        ],
        "images": {each.id: one_line(image_of(each.ref), _MAX_IMAGE_LENGTH) for each in seen},
        "contents": [(each, _list_contents(each)) for each in seen],
        "failed": [each for each in items if each.state.kind is RunState.FAILED and case.state is NextAction.deploy],
    }


def _list_contents(container: WorkloadRow) -> list[tuple[str, str]]:
    """Return the labelled lines about what a container runs. In a pool, it reserves nothing."""
    lines = contents_of(container.ref, _digest(container.status))
    return [(label, text) for label, text in lines if not (container.is_pooled and label == "reserves")]


def _kind_of_disk(disk: WorkloadRow) -> str:
    if disk.is_pooled:
        return "pool"
    return "SSD" if str(disk.ref.volume.type) == "SSD" else "hard disk"


def _mounts(case: ReservationState, disk: WorkloadRow, containers: Iterable[WorkloadRow]) -> list[tuple[str, str]]:
    """Return the folders at which a disk is mounted, each with the name of its service."""
    return [
        (mount.mountpoint, each.name)
        for each in containers
        for mount in each.ref.workload.volumes
        if mount.volume_id in (f"-{disk.number}", disk.id) and each.ref.is_service and each.number not in case.removed
    ]


def _digest(status: WorkloadStatus) -> str:
    """Return the digest of the running image; empty if that belongs to an earlier revision."""
    is_earlier = status.reverted or (status.revision > 1 and status.status == "pending")
    return "" if is_earlier else status.image_digest
