"""Reads the base of the next revision: the current revision, the pending one, and the ids and addresses in use."""

import json
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any, NamedTuple, Self

import msgspec

from ... import rules
from ...client.status._labels import AppLabel
from ...errors import Conflict
from ...models.documents import Data
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus, Revision
from ...rules.hosting._signed_text import SharedFolders, read_awaits_data, read_down, read_sharing
from ...rules.reservation._reports import list_pooled_ids
from ...rules.status._workloads import refine_status
from ...rules.validation._moving_in import NOT_FILLED
from ...schema import to_dict
from ...signing import Key, verify
from ..fields import ContainerFields, DataFields, ListedOptions, VolumeFields, WrittenData
from ..inputs._defaults import DATA, DATA_MODEL, KINDS, complete
from ..inputs._site_syntax import tcp_ports_in
from ..inputs._types import SignedFields, as_signed, as_written_container
from ..sealing._secret_digests import Entry
from ._devices import Device, devices_in
from ._entries import ContainerEntry, TypedEntry, VolumeEntry, list_uploads


class Customer(NamedTuple):
    """The threebot id and the signing key of the user who orders and signs reservations."""

    tid: int
    key: Key

    @property
    def seed(self) -> bytes:
        """The secret from which the WireGuard key of the customer's computers is derived."""
        return bytes.fromhex(self.key.seed_hex())


def data_in(manager: Manager, text: str) -> Data:
    """Return the ``data_reservation`` in signed JSON."""
    model = manager.registry.get(DATA_MODEL)
    data: Data = model.convert(json.loads(text), unknown="ignore", relative_dates=False, parsed=True)
    return data


@dataclass(frozen=True)
class Version:
    """One revision of a reservation: its signed JSON, and the same parsed into plain data with all defaults."""

    number: int
    text: str
    data: DataFields
    options: dict[int, ListedOptions]  # by workload id
    name: str = ""
    delete_data: tuple[int, ...] = ()
    sites: tuple[rules.Site, ...] = ()
    devices: tuple[Device, ...] = ()

    @classmethod
    def read(cls, manager: Manager, text: str, number: int = 0) -> Self:
        """Parse signed JSON."""
        extras = rules.parse_extras(text)
        data = data_in(manager, text)
        return cls(
            number=number,
            text=text,
            data=as_signed(to_dict(data)),
            options={options.workload_id: msgspec.to_builtins(options) for options in extras.options},
            name=extras.name,
            delete_data=extras.heading.delete_data if extras.heading else (),
            sites=extras.sites,
            devices=devices_in(data, text),
        )

    def get_options(self, workload_id: int) -> ListedOptions:
        """Return the options of a workload. If it has none, they consist of its id."""
        return self.options.get(workload_id, ListedOptions(workload_id=workload_id))

    def of(self, kind: str) -> dict[int, Entry]:
        """Return the workloads of any list by id. For typed keys, use `containers` and `volumes`."""
        lists: Mapping[str, Any] = self.data
        return {**self._index_workloads(lists[kind])}

    def _index_workloads[Workload: ContainerFields | VolumeFields](
        self, workloads: list[Workload]
    ) -> dict[int, TypedEntry[Workload]]:
        entries = [TypedEntry(fields, self.get_options(fields["workload_id"])) for fields in workloads]
        return {entry.id: entry for entry in entries}

    @property
    def containers(self) -> dict[int, ContainerEntry]:
        """Its containers by id."""
        return self._index_workloads(self.data["containers"])

    @property
    def uploads(self) -> set[str]:
        """The digests of its uploaded images and folders."""
        return {digest for container in self.containers.values() for _, digest in list_uploads(container)}

    @property
    def volumes(self) -> dict[int, VolumeEntry]:
        """Its volumes by id."""
        return self._index_workloads(self.data["volumes"])

    @property
    def services(self) -> dict[int, ContainerEntry]:
        """Its containers by id, without the one that takes its backups."""
        return {container.id: container for container in self.containers.values() if "backup" not in container.options}

    @property
    def backup(self) -> ContainerEntry | None:
        """The container that takes its backups, if it has one."""
        for container in self.containers.values():
            if "backup" in container.options:
                return container
        return None

    @property
    def backup_options(self) -> rules.WorkloadOptions:
        """The options of the container that takes its backups, with their defaults. Without one, all are defaults."""
        if self.backup is None:
            return rules.WorkloadOptions()
        return msgspec.convert(self.backup.options, rules.WorkloadOptions)

    @property
    def restore(self) -> rules.RestoreRequest | None:
        """The last restore that was asked for, if it still names one."""
        return self.backup_options.restore

    @property
    def stopped(self) -> set[int]:
        """The ids of its containers that are stopped."""
        return {number for number, options in self.options.items() if options.get("stopped")}

    @cached_property
    def down(self) -> set[int]:
        """Those of `stopped` that ``down`` has stopped, and that the next ``up`` starts."""
        return read_down(self.text) & self.stopped

    @cached_property
    def kept(self) -> dict[str, str]:
        """The customer's copies of its sealed values."""
        return rules.read_kept(self.text)

    @cached_property
    def sharing(self) -> SharedFolders:
        """The folders of the customer's server that she shares, and those that it lacks."""
        return read_sharing(self.text)

    def orders(self) -> dict[int, object]:
        """Return a form to compare with another version: the workloads by id, and all other fields under 0."""
        others = {name: value for name, value in self.data.items() if name not in KINDS}
        orders: dict[int, object] = {0: (others, frozenset(self.sites))}
        for kind in KINDS:
            for workload_id, workload in self.of(kind).items():
                orders[workload_id] = workload.orders()
        return orders


@dataclass(frozen=True)
class RevisionBase:
    """The state of a reservation on which its next revision is built: current and pending revision, and ids in use."""

    reply: ReservationWithStatus  # of `reservation_get`, with the status and the current data
    current: Version  # the current revision
    waiting: Version | None  # the one that waits for signatures
    next: int  # the number of the next revision
    base: str  # the SHA-256 of the current JSON
    last_id: int  # the highest workload id so far
    read_addresses: Callable[[], Iterator[tuple[str, str]]]
    is_own: bool  # whether both revisions are signed with the customer's key
    running: Mapping[int, ContainerEntry] = field(default_factory=dict)  # from `add_running`, by id
    running_kept: Mapping[str, str] = field(default_factory=dict)  # the customer's copies of their sealed values

    def iter_addresses(self) -> Iterator[tuple[str, str]]:
        """Yield the ``(network name, address)`` pairs in use, also by other reservations and pending deletions.

        The server is asked once, when the first one is needed.
        """
        yield from self._addresses

    @cached_property
    def _addresses(self) -> frozenset[tuple[str, str]]:
        return frozenset(self.read_addresses())

    @property
    def id(self) -> int:
        """The id of the reservation."""
        return self.reply.reservation.id

    @cached_property
    def label(self) -> AppLabel:
        """What messages call it."""
        return AppLabel.of(self.reply)

    @property
    def pooled_ids(self) -> set[int]:
        """The ids of the workloads that share a pool."""
        return list_pooled_ids(self.reply.reservation.results)

    @property
    def runs(self) -> bool:
        """Whether it is in deploy, the only state in which it can change."""
        return str(self.reply.reservation.next_action) == "deploy"

    @property
    def newest(self) -> Version:
        """The pending revision if there is one, or else the current one."""
        return self.waiting or self.current

    @property
    def down(self) -> set[int]:
        """The services that the next ``up`` starts, also if a pending revision is to start them."""
        return self.newest.down | (self.current.down - self.newest.stopped)

    def refuse_unfilled(self) -> None:
        """Raise `Conflict` if the app still awaits its data."""
        if read_awaits_data(self.current.text):
            raise Conflict(f"{self.label} stays stopped, as {NOT_FILLED}")

    def latest(self, kind: str) -> dict[int, Entry]:
        """Return the workloads of a list by id. The pending revision wins over the current one."""
        return self.current.of(kind) | self.newest.of(kind)

    def latest_services(self) -> dict[int, ContainerEntry]:
        """Return the services by id, each in the version from which the next revision takes what its file omits."""
        waiting = self.waiting.services if self.waiting else {}
        return {**self.current.services, **self.running, **waiting}

    def latest_sites(self) -> list[rules.Site]:
        """Return the public names of the containers in `latest`."""
        if not self.waiting:
            return [*self.current.sites]
        names = {site.name for site in self.waiting.sites}
        containers = self.waiting.containers
        earlier = [site for site in self.current.sites if site.workload_id not in containers and site.name not in names]
        return [*self.waiting.sites, *earlier]

    def ports_of(self, container: Mapping[str, object]) -> tuple[int, ...]:
        """Return a running container's HTTP ports, or else all its TCP ports; none if its image changes."""
        written = as_written_container(container)
        running = self.current.containers.get(written.get("workload_id") or 0)
        if running is None or running.fields["flist"] != written.get("flist"):
            return ()
        for workload in self.reply.status.workloads:
            if rules.parse_gwid(workload.workload_id).workload_id == running.id:
                return tuple(workload.http_ports) or tcp_ports_in(workload.ports)
        return ()

    def versions_of(self, number: int) -> list[Entry]:
        """Return the versions of a container, first that of `latest_services`."""
        lists = [self.waiting.containers if self.waiting else {}, self.running, self.current.containers]
        return [containers[number] for containers in lists if number in containers]

    def list_retried(self) -> set[int]:
        """Return those of `unsuccessful` that an unchanged file starts anew. A late service may be migrating."""
        workloads = self.reply.status.workloads
        failures = [workload for workload in workloads if refine_status(workload) == "error" or workload.reverted]
        return {rules.parse_gwid(workload.workload_id).workload_id for workload in failures}

    def list_misrouted(self, published: Collection[tuple[int, int]]) -> set[int]:
        """Return the services whose nodes would go on waiting for a port that is no longer published.

        ``published`` has the id and the port of each public name. Only a gateway hears that a name has another port,
        so a service on another node needs a new attempt.
        """
        unready = {
            rules.parse_gwid(workload.workload_id).workload_id: workload.node_id
            for workload in self.reply.status.workloads
            if workload.status != "ok"
        }
        dropped = [site for site in self.current.sites if (site.workload_id, site.port) not in published]
        return {site.workload_id for site in dropped if unready.get(site.workload_id, site.node_id) != site.node_id}

    def refuse_unrestored(self) -> None:
        """Raise `Conflict` if a restore has failed, and the app has not got its earlier data back."""
        backup = self.current.backup
        restore = self.current.restore
        status = self.reply.status
        if not (backup and restore and restore.number > status.backup.restored and backup.id in self.unsuccessful()):
            return
        has_errors = any(workload.status == "error" for workload in status.workloads)
        if has_errors and (restore.discard_present or not status.backup.last):
            message = f"the restore of {self.label} has failed, so it lacks its data; restore it again"
            raise Conflict(message, next_step=f"restore {self.label.argument} --at SNAPSHOT")

    def unsuccessful(self) -> set[int]:
        """Return the ids of the workloads that failed or were reverted."""
        workloads = self.reply.status.workloads
        failures = [workload for workload in workloads if workload.status == "error" or workload.reverted]
        return {rules.parse_gwid(workload.workload_id).workload_id for workload in failures}


def read_present(manager: Manager, reservation_id: int, customer: Customer | None) -> RevisionBase:
    """Read a reservation, and verify its signatures. Without ``customer``, as on the server, they are trusted."""
    while True:  # retry if a revision arrives between the two calls
        reply = manager.reservation_get(reservation_id=reservation_id, status=True, current=True)
        history = manager.reservation_revisions(reservation_id=reservation_id, current=True)
        if history.current == reply.status.revision and reply.status.waiting in (0, history.next - 1):
            break
    revisions = [*history.revisions]
    if reply.status.waiting:
        revisions += manager.reservation_revisions(reservation_id=reservation_id, number=reply.status.waiting).revisions
    current, *waiting = (Version.read(manager, revision.json, revision.number) for revision in revisions)
    is_deployed = str(reply.reservation.next_action) == "deploy"
    signed = [revision for revision in revisions if revision.signature or is_deployed]
    is_own = customer is None or all(is_signed_by(customer, reservation_id, revision) for revision in signed)
    return RevisionBase(
        reply=reply,
        current=current,
        waiting=waiting[0] if waiting else None,
        next=history.next,
        base=rules.digest_of(current.text),
        last_id=history.last_id,
        read_addresses=partial(_read_addresses, manager, reply, current),
        is_own=is_own,
    )


def complete_data(manager: Manager, present: RevisionBase, written: WrittenData, now: int) -> SignedFields:
    """Return the data of a revision with all defaults, and with a free address for each container that has none."""
    reservation = complete(manager.registry, {DATA: written}, now, present.iter_addresses())
    return as_signed(reservation[DATA])


def is_signed_by(customer: Customer, reservation_id: int, revision: Revision) -> bool:
    """Return whether a revision that the server sent is signed with the customer's key."""
    is_change = revision.number > 1
    form = verify(
        customer.key,
        revision.signature,
        purpose="change" if is_change else "customer",
        json=revision.json,
        reservation_id=reservation_id,
        tid=customer.tid,
        number=revision.number if is_change else 0,
    )
    return bool(form)


def read_digests(revision: Revision) -> dict[int, str]:
    """Return the digest of the image that each container ran in a revision, by workload id."""
    parts = (image.partition("=") for image in revision.images)
    return {int(number): digest for number, _, digest in parts}


def _read_addresses(manager: Manager, reply: ReservationWithStatus, current: Version) -> Iterator[tuple[str, str]]:
    tid = reply.reservation.customer_tid
    for reservation in manager.reservation_list(customer_tid=tid, state=list(rules.OPEN), current=True).reservations:
        for member in rules.iter_network_members(reservation.data_reservation):
            yield member.network_id, member.ipaddress
    network_names = {network["name"] for network in current.data["networks"]}
    for container in current.data["containers"]:
        network_names.update(connection["network_id"] for connection in container["network_connection"])
    for workload in reply.status.workloads:
        if workload.status == "pending" and workload.address:
            for network_name in network_names:
                yield network_name, workload.address
