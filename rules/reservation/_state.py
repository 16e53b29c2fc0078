"""A reservation with what the server knows about it, and where its workloads run."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, Self, cast

import msgspec

from ...errors import PermissionDenied
from ...models.documents import Container, Data, Kubernetes, Network, Reservation, Result, Volume, Zdb
from ._enums import NextAction, ResultState, WorkloadKind
from ._formats import format_gwid
from ._options import Options, WorkloadOptions, is_suspension
from ._terms import Approval, CapacityIncrease, Sites, Terms, WorkloadVersion

ANSWER_TIME = 3 * 86400
"""The seconds for which workloads run on after their end, if their farmer has not answered an extension."""

_GRACE_PART = 4  # a grace period lasts at most a quarter of the paid time


_FAMILIES = {
    "containers": WorkloadKind.container,
    "volumes": WorkloadKind.volume,
    "zdbs": WorkloadKind.zdb,
    "networks": WorkloadKind.network,
    "kubernetes": WorkloadKind.kubernetes,
}
"""The fields of the data that hold workloads, in the order of the model."""

_STATES = tuple(NextAction)  # the states by their numbers, as calling `NextAction` is much slower

_UNCHANGED = WorkloadVersion(1, 0, is_pending=False)

QueueRow = tuple[str, int]
"""A row of a node's pending queue: ``(node_id, workload_id)`` of the case's reservation."""


class Placement(NamedTuple):
    """The assignment of one workload to one node. A network has one for each node that it spans."""

    workload_id: int  # the id within the reservation, 1 or more
    kind: int  # the number of its `WorkloadKind`
    node_id: str

    @property
    def row(self) -> QueueRow:
        """Its row in the queue of its node."""
        return self.node_id, self.workload_id


class ProgressMessage(NamedTuple):
    """A node's progress message for a workload that it has not reported on yet."""

    workload_id: int  # the id within the reservation
    node_id: str
    message: str


class WorkloadRef(msgspec.Struct, frozen=True):
    """A reference to one workload of a reservation, with its kind and its field path in the reservation's data."""

    kind: WorkloadKind
    path: str  # its path, such as ``data_reservation.zdbs[0]``
    workload: Any  # its type depends on ``kind``; the properties below have it
    node_ids: tuple[str, ...] = ()  # the nodes that it runs on; only networks have several
    options: WorkloadOptions | None = None  # its entry in the options, if it has one

    def __post_init__(self) -> None:
        located = self.workload.network_resources if self.kind is WorkloadKind.network else (self.workload,)
        msgspec.structs.force_setattr(self, "node_ids", tuple([part.node_id for part in located]))

    @property
    def workload_id(self) -> int:
        """The number of the workload in its reservation."""
        return cast("int", self.workload.workload_id)

    @property
    def is_backup(self) -> bool:
        """Whether it is the container that takes the backups of its app."""
        return self.options is not None and self.options.backup is not None

    @property
    def is_service(self) -> bool:
        """Whether it is any other container."""
        return self.kind is WorkloadKind.container and not self.is_backup

    @property
    def container(self) -> Container:
        """The workload with its type, if it is a container."""
        return cast("Container", self.workload)

    @property
    def volume(self) -> Volume:
        """The workload with its type, if it is a volume."""
        return cast("Volume", self.workload)

    @property
    def zdb(self) -> Zdb:
        """The workload with its type, if it is a zdb."""
        return cast("Zdb", self.workload)

    @property
    def network(self) -> Network:
        """The workload with its type, if it is a network."""
        return cast("Network", self.workload)

    @property
    def kubernetes(self) -> Kubernetes:
        """The workload with its type, if it is a kubernetes machine."""
        return cast("Kubernetes", self.workload)

    def node_path(self, place: int) -> str:
        """Return the path of the field that holds ``node_ids[place]``."""
        resource = f".network_resources[{place}]" if self.kind is WorkloadKind.network else ""
        return f"{self.path}{resource}.node_id"


class PendingRevision(msgspec.Struct, frozen=True):
    """A revision that waits for signatures. Its text is stored separately."""

    number: int
    digest: str  # of its text
    epoch: int  # when its customer signed it
    data: Data
    options: Options = ()
    delete_data: tuple[int, ...] = ()  # the workloads whose data may be deleted
    agreed: tuple[Approval, ...] = ()  # of co-signers
    sites: Sites = ()


class ReservationState(msgspec.Struct, frozen=True, gc=False):
    """The whole server-side state of a reservation. The rules are functions of it, and call it ``case``."""

    reservation: Reservation  # immutable; it has the data of the current revision
    farmers: tuple[int, ...] = ()  # the threebot ids of the farmers whose nodes it uses, as they were at registration
    placements: tuple[Placement, ...] = ()  # every workload on every node it runs on
    reporters: tuple[str, ...] = ()  # the node that sent each result: ``reporters[i]`` sent ``reservation.results[i]``
    progress: tuple[ProgressMessage, ...] = ()  # the progress messages of pending workloads
    terms: Terms = Terms()  # what was agreed on since its registration
    options: Options = ()  # of the current revision
    proposal: PendingRevision | None = None

    @property
    def state(self) -> NextAction:
        """The state of the reservation."""
        return _STATES[self.reservation.next_action]

    @property
    def is_over(self) -> bool:
        """Whether the reservation is invalid or deleted."""
        return self.state in (NextAction.invalid, NextAction.deleted)

    @property
    def holds(self) -> bool:
        """Whether it holds capacity, names and ports: until it is over, or has been unpaid for too long."""
        return not self.is_over and not (self.terms.is_released and self.state < NextAction.deploy)

    @property
    def has_expired(self) -> bool:
        """Whether all of it is in its grace period or suspended, but for networks. Otherwise a part can be."""
        if not self.terms.suspended:
            return False
        hosts = {placement.node_id for placement in self.placements if placement.kind != WorkloadKind.network}
        return all(self.is_suspended(node_id) or self.owner_of(node_id) in self.terms.stop_times for node_id in hosts)

    @property
    def revision(self) -> int:
        """The number of the current revision; 1 if it was never changed."""
        return self.terms.changes.current if self.terms.changes else 1

    @property
    def growths(self) -> tuple[CapacityIncrease, ...]:
        """The capacity that each revision added or asked for, oldest first."""
        return self.terms.changes.growths if self.terms.changes else ()

    @property
    def growth(self) -> CapacityIncrease | None:
        """The capacity that the waiting revision adds; None if no revision waits, or it adds none."""
        growths = self.growths
        if self.proposal and growths and growths[-1].revision == self.proposal.number:
            return growths[-1]
        return None

    @property
    def removed(self) -> tuple[int, ...]:
        """The workloads that a revision has removed. They stay in the data until their nodes have deleted them."""
        return self.terms.changes.removed if self.terms.changes else ()

    @property
    def backup_options(self) -> WorkloadOptions | None:
        """The options of the container that takes its backups; None if they are off."""
        for options in self.options:
            if options.backup and options.workload_id not in self.removed:
                return options
        return None

    @property
    def backup_id(self) -> str:
        """The global id of that container; empty if backups are off."""
        options = self.backup_options
        return format_gwid(self.reservation.id, options.workload_id) if options else ""

    @property
    def is_preloading(self) -> bool:
        """Whether it is the target of a move that has not ended."""
        options = self.backup_options
        return bool(options and options.restore and options.restore.preload)

    def stamp_of(self, node_id: str, workload_id: int) -> WorkloadVersion:
        """Return which revision last changed a workload on a node."""
        if self.terms.changes is None:
            return _UNCHANGED
        return self.terms.changes.stamps.get((node_id, workload_id), _UNCHANGED)

    def changed(self, **changes: object) -> Self:
        """Return a copy with some fields of `Terms.changes` replaced. That must not be None."""
        return self.with_terms(changes=with_fields(self.terms.changes, **changes))

    def with_reservation(self, reservation: Reservation) -> Self:
        """Return a copy with another reservation in it."""
        return with_fields(self, reservation=reservation)

    def with_terms(self, **terms: object) -> Self:
        """Return a copy with some fields of its terms replaced."""
        return with_fields(self, terms=with_fields(self.terms, **terms))

    def with_results(self, results: Mapping[tuple[str, str], Result]) -> Self:
        """Return a copy with other results, in the form that `results` returns."""
        reservation = with_fields(self.reservation, results=list(results.values()))
        return with_fields(self, reservation=reservation, reporters=tuple([node_id for _, node_id in results]))

    def check_placed(self, workload_id: int, node_id: str, *, path: str) -> None:
        """Raise `PermissionDenied`, with the given path, if a workload does not run on a node."""
        if not any(each.workload_id == workload_id and each.node_id == node_id for each in self.placements):
            gwid = format_gwid(self.reservation.id, workload_id)
            raise PermissionDenied(f"workload {gwid} does not run on node {node_id!r}", path=path)

    def results(self) -> dict[tuple[str, str], Result]:
        """Return the results in their order, by the global id of the workload and the node that sent it."""
        pairs = zip(self.reservation.results, self.reporters, strict=True)
        return {(result.workload_id, node_id): result for result, node_id in pairs}

    def reports(self) -> list[tuple[Placement, Result | None]]:
        """Return each placement with its node's last result; None if there is none yet."""
        results = self.results()
        reservation_id = self.reservation.id
        return [
            (placement, results.get((format_gwid(reservation_id, placement.workload_id), placement.node_id)))
            for placement in self.placements
        ]

    def is_pending(self, placement: Placement, result: Result | None) -> bool:
        """Return whether a node still has to run or delete a workload, given its last report on it."""
        if self.state not in (NextAction.deploy, NextAction.delete):
            return False
        if self.is_ending(*placement.row):
            return not is_deletion(result)
        if result is None or self.stamp_of(*placement.row).is_pending:
            return True
        can_be_suspended = bool(self.terms.grace or self.terms.suspensions) and placement.kind == WorkloadKind.container
        return can_be_suspended and is_suspension(result.data_json) != self.is_suspended(placement.node_id)

    def is_suspended(self, node_id: str) -> bool:
        """Return whether a node has to keep the containers stopped, as they have expired or were suspended."""
        return self.owner_of(node_id) in self.terms.suspended

    def is_ending(self, node_id: str, workload_id: int) -> bool:
        """Return whether a node has to delete a workload, if it has not done so yet."""
        is_dropped = self.owner_of(node_id) in self.terms.stop_times or node_id in self.terms.refunded_nodes
        is_removed = (node_id, workload_id) in self.terms.retries or workload_id in self.removed
        return self.state > NextAction.deploy or is_dropped or is_removed or node_id in self.terms.closed_gateways

    def not_yet_deleted(self) -> list[Placement]:
        """Return the placements that their nodes have not reported as deleted."""
        return [placement for placement, result in self.reports() if not is_deletion(result)]

    def failed(self) -> list[Placement]:
        """Return the placements that failed, and can be retried."""
        return [
            placement
            for placement, result in self.reports()
            if result is not None
            and result.state == ResultState.error
            and not self.is_ending(*placement.row)
            and not (self.is_suspended(placement.node_id) or self.is_pending(placement, result))
            and placement.node_id not in self.terms.lost_nodes
        ]

    # For each farmer

    def owner_of(self, node_id: str) -> int:
        """Return the threebot id of the farmer of a node, as it was at the registration."""
        return self.terms.owners.get(node_id, self.farmers[0] if self.farmers else 0)

    def running_farmers(self) -> list[int]:
        """Return the farmers whose nodes are not told to delete everything."""
        farmers = self.farmers or (0,)  # without farmers, `owner_of` returns 0 for every node
        return [farmer for farmer in farmers if farmer not in self.terms.stop_times]

    def nodes_of(self, farmer: int) -> set[str]:
        """Return the nodes of a farmer that the reservation uses."""
        return {placement.node_id for placement in self.placements if self.owner_of(placement.node_id) == farmer}

    def lost_nodes(self) -> set[str]:
        """Return the nodes that are marked as lost, and those that were when the customer confirmed their refund."""
        return {*self.terms.lost_nodes, *self.terms.refunded_nodes}

    @property
    def first_end(self) -> int:
        """Its end without extensions, in Unix time: the signed end, plus the time that it waited to be deployed."""
        return self.reservation.data_reservation.expiration_reservation + self.terms.delay

    @property
    def ends(self) -> int:
        """Until when it runs, in Unix time: the earliest of its farmers' ends; 0 if everything is deleted."""
        if self.state > NextAction.deploy:
            return 0
        farmers = self.running_farmers()
        unsuspended = [farmer for farmer in farmers if not self.terms.find_suspension(farmer)]
        return min(map(self.end_of, unsuspended or farmers), default=0)

    def end_of(self, farmer: int) -> int:
        """Return until when the workloads at a farmer's nodes are paid, in Unix time."""
        return self.terms.ends.get(farmer, self.first_end)

    def grace_of(self, farmer: int) -> int:
        """Return for how many seconds a farmer's nodes keep the workloads after they have expired."""
        if not self.terms.grace:
            return 0
        paid = self.end_of(farmer) - self.terms.priced_from - self.terms.delay
        return min(self.terms.grace, paid // _GRACE_PART)

    def end_of_workload(self, workload_id: int, node_id: str = "") -> int:
        """Return until when a workload is paid on a node, or on the last of its nodes."""
        nodes = [placement.node_id for placement in self.placements if placement.workload_id == workload_id]
        return max([self.end_of(self.owner_of(node)) for node in nodes if node_id in ("", node)], default=0)


class Transition(msgspec.Struct, frozen=True):
    """The result of applying an event to a reservation. It is written in one transaction."""

    case: ReservationState  # the reservation afterwards
    changed: bool = True  # whether there is anything to write; repeating a call changes nothing
    moves: tuple[NextAction, ...] = ()  # the states that were entered, in order; one event may move several steps
    enqueue: tuple[QueueRow, ...] = ()  # the rows to add to the nodes' queues
    dequeue: tuple[QueueRow, ...] = ()  # the rows to remove from them


def with_fields[Document](document: Document, **fields: object) -> Document:
    """Return a copy of a document with some fields replaced."""
    generated: Any = document  # the types are created at start, so type checkers only know the protocols
    changed: Document = msgspec.structs.replace(generated, **fields)
    return changed


def is_deletion(result: Result | None) -> bool:
    """Return whether a result says that its workload is deleted; False without a result."""
    return result is not None and result.state == ResultState.deleted


def find_growth(case: ReservationState, revision: int) -> CapacityIncrease | None:
    """Return the capacity that a revision added or asked for; None if there is none."""
    for growth in reversed(case.growths):
        if growth.revision == revision:
            return growth
    return None


def workloads_of(data: Data, options: Options = ()) -> list[WorkloadRef]:
    """Return every workload of a reservation's data with its options, in the order of the model."""
    refs = [
        WorkloadRef(kind, f"data_reservation.{family}[{position}]", workload)
        for family, kind in _FAMILIES.items()
        for position, workload in enumerate(getattr(data, family))
    ]
    if not options:
        return refs
    by_id = {entry.workload_id: entry for entry in options}
    return [with_fields(ref, options=by_id.get(ref.workload.workload_id)) for ref in refs]


def placements_of(data: Data, workloads: Sequence[WorkloadRef] = ()) -> tuple[Placement, ...]:
    """Return each pair of a workload and its node, in the order of the model. Pass ``workloads`` if you have them."""
    refs = workloads or workloads_of(data)
    return tuple(
        [Placement(ref.workload.workload_id, int(ref.kind), node_id) for ref in refs for node_id in ref.node_ids]
    )
