"""Reads the base of the next revision: the current revision, the pending one, and the ids and addresses in use."""

import json
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any, NamedTuple, Self

import msgspec

from ...models.documents import Data
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus, Revision
from ...rules import (
    OPEN,
    Restore,
    Site,
    digest_of,
    iter_network_members,
    options_in,
    parse_extras,
    parse_gwid,
    read_kept,
)
from ...schema import to_dict
from ...signing import Key, verify
from ..finishing._secret_digests import Entry
from ..inputs._defaults import DATA_MODEL, KINDS
from ..inputs._site_syntax import tcp_ports_in
from ..inputs._types import Fields
from ._devices import Device, devices_in


class Customer(NamedTuple):
    """The user who orders and signs."""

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
    """The signed JSON of one revision, as plain data with all defaults."""

    number: int
    text: str
    data: Fields  # the fields of the model
    options: dict[int, Fields]  # by workload id
    name: str = ""
    delete_data: tuple[int, ...] = ()
    sites: tuple[Site, ...] = ()
    devices: tuple[Device, ...] = ()

    @classmethod
    def read(cls, manager: Manager, text: str, number: int = 0) -> Self:
        """Parse signed JSON."""
        extras = parse_extras(text)
        options = {each.workload_id: msgspec.to_builtins(each) for each in extras.options}
        deleted = extras.heading.delete_data if extras.heading else ()
        data = data_in(manager, text)
        beside = extras.name, deleted, extras.sites, devices_in(data, text)
        return cls(number, text, to_dict(data), options, *beside)

    def of(self, kind: str) -> dict[int, Entry]:
        """Return the workloads of a list by id. Each has options, if only its ``workload_id``."""
        entries = {}
        for fields in self.data[kind]:
            number = fields["workload_id"]
            entries[number] = Entry(fields, self.options.get(number, {"workload_id": number}))
        return entries

    @property
    def services(self) -> dict[int, Entry]:
        """Its containers by id, without the one that takes its backups."""
        return {number: entry for number, entry in self.of("containers").items() if "backup" not in entry.options}

    @property
    def backup(self) -> Entry | None:
        """The container that takes its backups, if it has one."""
        return next((entry for entry in self.of("containers").values() if "backup" in entry.options), None)

    @property
    def restore(self) -> Restore | None:
        """The last restore that was asked for, if it still names one."""
        return options_in({"options": self.backup.options}).restore if self.backup else None

    @property
    def stopped(self) -> set[int]:
        """The ids of its containers that are stopped."""
        return {number for number, options in self.options.items() if options.get("stopped")}

    @cached_property
    def kept(self) -> dict[str, str]:
        """The customer's copies of its sealed values."""
        return read_kept(self.text)

    def orders(self) -> dict[int, object]:
        """Return a form to compare with another version: the workloads by id, and all other fields under 0."""
        others = {name: value for name, value in self.data.items() if name not in KINDS}
        found: dict[int, object] = {0: (others, frozenset(self.sites))}
        return found | {number: each.orders() for kind in KINDS for number, each in self.of(kind).items()}


@dataclass(frozen=True)
class RevisionBase:
    """The state of a reservation that its next revision depends on."""

    reply: ReservationWithStatus  # of `reservation_get`, with the status and the current data
    current: Version  # the current revision
    waiting: Version | None  # the one that waits for signatures
    next: int  # the number of the next revision
    base: str  # the SHA-256 of the current JSON
    last_id: int  # the highest workload id so far
    read_addresses: Callable[[], Iterator[tuple[str, str]]]
    is_own: bool  # whether both revisions are signed with the customer's key

    @cached_property
    def addresses(self) -> frozenset[tuple[str, str]]:
        """The ``(network name, address)`` pairs in use, also by other reservations and pending deletions."""
        return frozenset(self.read_addresses())

    @property
    def id(self) -> int:
        """The id of the reservation."""
        return self.reply.reservation.id

    @property
    def runs(self) -> bool:
        """Whether it is in deploy, the only state in which it can change."""
        return str(self.reply.reservation.next_action) == "deploy"

    def latest(self, kind: str) -> dict[int, Entry]:
        """Return the workloads of a list by id. The pending revision wins over the current one."""
        return self.current.of(kind) | (self.waiting.of(kind) if self.waiting else {})

    def latest_sites(self) -> list[Site]:
        """Return the public names of the containers in `latest`."""
        if not self.waiting:
            return [*self.current.sites]
        names = {each.name for each in self.waiting.sites}
        staying = self.waiting.of("containers")
        earlier = (each for each in self.current.sites if each.workload_id not in staying and each.name not in names)
        return [*self.waiting.sites, *earlier]

    def ports_of(self, container: Mapping[str, Any]) -> tuple[int, ...]:
        """Return a running container's HTTP ports, or else all its TCP ports; none if its image changes."""
        old = self.current.of("containers").get(container["workload_id"])
        for each in self.reply.status.workloads if old and old.fields["flist"] == container.get("flist") else ():
            if parse_gwid(each.workload_id).workload_id == container["workload_id"]:
                return tuple(each.http_ports) or tcp_ports_in(each.ports)
        return ()

    def versions_of(self, number: int) -> list[Entry]:
        """Return the versions of a container, the latest first."""
        lists = (each.of("containers") for each in (self.waiting, self.current) if each)
        return [each[number] for each in lists if number in each]

    def unsuccessful(self) -> set[int]:
        """Return the ids of the workloads that failed or were reverted."""
        statuses = (each for each in self.reply.status.workloads if each.status == "error" or each.reverted)
        return {parse_gwid(each.workload_id).workload_id for each in statuses}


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
    current, *waiting = (Version.read(manager, each.json, each.number) for each in revisions)
    addresses = partial(_addresses, manager, reply, current)
    is_deployed = str(reply.reservation.next_action) == "deploy"
    signed = [revision for revision in revisions if revision.signature or is_deployed]
    is_own = customer is None or all(is_signed_by(customer, reservation_id, revision) for revision in signed)
    numbers = history.next, digest_of(revisions[0].json), history.last_id
    return RevisionBase(reply, current, next(iter(waiting), None), *numbers, addresses, is_own)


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


def _addresses(manager: Manager, reply: ReservationWithStatus, current: Version) -> Iterator[tuple[str, str]]:
    tid = reply.reservation.customer_tid
    for reservation in manager.reservation_list(customer_tid=tid, state=list(OPEN), current=True).reservations:
        yield from (
            (member.network_id, member.ipaddress) for member in iter_network_members(reservation.data_reservation)
        )
    connections = (
        connection for container in current.data["containers"] for connection in container["network_connection"]
    )
    networks = {connection["network_id"] for connection in connections} | {
        network["name"] for network in current.data["networks"]
    }
    pending = (
        workload.address for workload in reply.status.workloads if workload.status == "pending" and workload.address
    )
    yield from ((network, address) for address in pending for network in networks)
