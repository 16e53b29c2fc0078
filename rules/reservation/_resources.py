"""The resources that workloads reserve on their nodes: cores, memory and disk."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from operator import le
from types import MappingProxyType
from typing import NamedTuple, Protocol

from ...errors import Problem
from ...schema import NOT_SET
from ._enums import NextAction, ResultState, WorkloadKind
from ._formats import format_gwid
from ._state import ReservationState, WorkloadRef, workloads_of
from ._terms import Amounts

_MEMORY_OF_SIZE = 2048
_DISK_OF_SIZE = 50
_CORES_BY_DEFAULT = 1
_MEMORY_BY_DEFAULT = 1024
_UNITS = {"cpu": "cores", "memory": "MiB of memory", "hdd": "GiB of hard disk", "ssd": "GiB of solid-state disk"}


class Hardware(Protocol):
    """What a node has (``tfgrid.directory.node.resource.amount.1``): cores, and GiB of memory and disks."""

    cru: int
    mru: int
    hru: int
    sru: int


class Resources(NamedTuple):
    """An amount of each resource: virtual cores, memory in MiB, and disks in GiB."""

    cpu: int | float = 0  # a fraction is exact to a thousandth
    memory: int = 0
    hdd: int = 0
    ssd: int = 0

    @property
    def millicores(self) -> int:
        """The cores in thousandths."""
        return round(self.cpu * 1000)

    @property
    def amounts(self) -> Amounts:
        """The resources as they are stored: whole numbers, with the cores in thousandths."""
        return self.millicores, self.memory, self.hdd, self.ssd

    @classmethod
    def of(cls, amounts: Sequence[int]) -> Resources:
        """Return the resources for a tuple in the form of `amounts`."""
        return cls(cores_of(amounts[0]), *amounts[1:])

    def above(self, other: Resources) -> Resources:
        """Return by how much each amount exceeds that of ``other``; 0 where it does not."""
        return Resources.of([max(amount, 0) for amount in self.minus(other).amounts])

    def plus(self, other: Resources, times: int = 1) -> Resources:
        """Return the sum with ``times`` times ``other``."""
        cpu = self.cpu + other.cpu * times
        return Resources(
            cpu if isinstance(cpu, int) else cores_of(round(cpu * 1000)),
            self.memory + other.memory * times,
            self.hdd + other.hdd * times,
            self.ssd + other.ssd * times,
        )

    def minus(self, other: Resources) -> Resources:
        """Return the difference, which can be negative."""
        return self.plus(other, -1)


NOTHING = Resources()
"""No resources at all."""


def cores_of(millicores: int) -> int | float:
    """Return thousandths of cores as cores: 0.25, or 2 rather than 2.0."""
    return millicores / 1000 if millicores % 1000 else millicores // 1000


def root_resources(root_size: int, ssd: int) -> Resources:
    """Return what the root of a container takes on a node with ``ssd`` GiB of SSD: SSD if it has any, else HDD."""
    return Resources(ssd=root_size) if ssd else Resources(hdd=root_size)


def container_resources(capacity: Mapping[str, int], millicores: int = 0) -> Resources:
    """Return the cores and the memory of a container. The defaults, for 0 or not set, are one core and 1 GiB.

    ``capacity`` is the field of that name, as plain data. The option ``millicores``, if set, replaces its cores.
    """
    cores: int | float = _read_amount(capacity["cpu"]) or _CORES_BY_DEFAULT
    if 0 < millicores < NOT_SET:
        cores = cores_of(millicores)
    memory = _read_amount(capacity["memory"]) or _MEMORY_BY_DEFAULT
    return Resources(cores, memory)


def compute_resources(ref: WorkloadRef) -> Resources:
    """Return what a workload reserves on its node, and pays for.

    A container reserves its `container_resources`. A kubernetes machine of size n has n cores, n times 2 GiB
    of memory and n times 50 GiB on a solid-state disk. A network reserves nothing.
    """
    workload = ref.workload
    match ref.kind:
        case WorkloadKind.container:
            capacity = {"cpu": workload.capacity.cpu, "memory": workload.capacity.memory}
            return container_resources(capacity, ref.options.millicores if ref.options else 0)
        case WorkloadKind.volume:
            return _make_disk_resources(workload.type, workload.size)
        case WorkloadKind.zdb:
            return _make_disk_resources(workload.disk_type, workload.size)
        case WorkloadKind.kubernetes:
            size = _read_amount(workload.size)
            return Resources(size, size * _MEMORY_OF_SIZE, 0, size * _DISK_OF_SIZE)
    return NOTHING


def node_resources(workloads: Iterable[WorkloadRef]) -> Iterator[tuple[str, Resources]]:
    """Yield the nodes on which workloads reserve something, with what each reserves there."""
    for ref in workloads:
        resources = compute_resources(ref)
        if any(resources):
            yield ref.workload.node_id, resources


def reserved_by(case: ReservationState) -> Mapping[str, Resources]:
    """Return what a reservation reserves on its nodes; nodes on which it reserves nothing are absent.

    It reserves capacity while `ReservationState.holds` is true. A workload that its node reported as deleted reserves
    nothing; a failed one does, as it can be retried.
    """
    return sum_by_node([*node_resources(reserving(case)), *compute_spare_resources(case).items()])


def sum_by_node(reserved: Iterable[tuple[str, Resources]]) -> dict[str, Resources]:
    """Return the sum of the resources on each node."""
    sums: dict[str, Resources] = {}
    for node_id, resources in reserved:
        sums[node_id] = sums.get(node_id, NOTHING).plus(resources)
    return sums


def compute_spare_resources(case: ReservationState) -> dict[str, Resources]:
    """Return the capacity that is confirmed but unused since a revision shrank, by node. It stays reserved."""
    if case.terms.changes is None or case.state is not NextAction.deploy:
        return {}
    used = sum_by_node(node_resources(reserving(case)))
    running = case.running_farmers()
    spare = {}
    for node_id, share in case.terms.changes.confirmed.items():
        if case.owner_of(node_id) not in running or node_id in case.terms.refunded_nodes:
            continue
        unused = Resources.of(share.resources).above(used.get(node_id, NOTHING))
        if any(unused):
            spare[node_id] = unused
    return spare


def reserving(case: ReservationState) -> list[WorkloadRef]:
    """Return the workloads of a reservation that count in `reserved_by`."""
    reservation = case.reservation
    if not case.holds:
        return []
    # The id of the workload is enough: only networks are on several nodes, and they reserve nothing.
    ended = _collect_deleted_ids(case)
    workloads = workloads_of(reservation.data_reservation, case.options)
    return [ref for ref in workloads if format_gwid(reservation.id, ref.workload.workload_id) not in ended]


def reserves_the_same(before: ReservationState, after: ReservationState) -> bool:
    """Return whether an event cannot have changed what a reservation reserves, as with a result ok or error."""
    if before.terms.changes and after.terms.changes:
        before = before.changed(stamps=after.terms.changes.stamps)
    return (
        before.reservation.data_reservation is after.reservation.data_reservation
        and (before.state, before.terms) == (after.state, after.terms)
        and (before.options, before.proposal) == (after.options, after.proposal)
        and _collect_deleted_ids(before) == _collect_deleted_ids(after)
    )


def _collect_deleted_ids(case: ReservationState) -> set[str]:
    deleted = int(ResultState.deleted)  # the enumerations of models compare slowly
    return {result.workload_id for result in case.reservation.results if int(result.state) == deleted}


def total_of(hardware: Hardware) -> Resources:
    """Return the total capacity of a node."""
    return Resources(hardware.cru, hardware.mru * 1024, hardware.hru, hardware.sru)


def check_capacity(
    workloads: Sequence[WorkloadRef],
    there: Mapping[str, Resources],
    tell: Callable[[str, Resources], str],
    roots: Mapping[str, Resources] = MappingProxyType({}),
) -> Iterator[Problem]:
    """Find the workloads that do not fit on their nodes, together with the workloads before them.

    Arguments:
        workloads: those of one reservation.
        there: the available capacity, by node id; other nodes are not checked.
        tell: returns the end of a message, given what the node has, and what the workloads need there so far.
        roots: what the root of each container takes, by node.
    """
    needed: dict[str, Resources] = {}
    for ref in workloads:
        node_id = getattr(ref.workload, "node_id", "")  # a network has none, and reserves nothing
        if node_id not in there:
            continue
        resources = compute_resources(ref)
        is_container = ref.kind is WorkloadKind.container
        if is_container and node_id in roots:
            resources = resources.plus(roots[node_id])
        together = needed[node_id].plus(resources) if node_id in needed else resources
        needed[node_id] = together
        if all(map(le, together, there[node_id], strict=False)):
            continue
        for name, own, wanted, available in zip(Resources._fields, resources, together, there[node_id], strict=True):
            if own and wanted > available:
                others = " with the workloads before it" if wanted > own else ""
                field = f"capacity.{name}" if is_container else "size"
                if is_container and name in ("hdd", "ssd"):
                    field = "node_id"
                    others = f" for its root{others}"
                elif others and getattr(roots.get(node_id, NOTHING), name):
                    others += " and the roots of its containers"
                reason = tell(_format_amount(name, max(available, 0)), together)
                yield Problem(f"needs {_format_amount(name, wanted)}{others}, {reason}", f"{ref.path}.{field}")


def _format_amount(resource: str, amount: float) -> str:
    """Return an amount of a resource, as ``10 GiB of hard disk``."""
    return "1 core" if (resource, amount) == ("cpu", 1) else f"{amount} {_UNITS[resource]}"


def _make_disk_resources(disk_type: int, size: int) -> Resources:
    """Return the resources for ``size`` GiB on a type of disk: 0 is a hard disk, 1 an SSD."""
    if disk_type != 0:
        return Resources(ssd=_read_amount(size))
    return Resources(hdd=_read_amount(size))


def _read_amount(amount: int) -> int:
    """Return an amount, or 0 if it is not set."""
    return amount if 0 < amount < NOT_SET else 0
