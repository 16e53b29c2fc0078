"""The calls that nodes make about themselves."""

import hashlib
import json
from collections.abc import Mapping
from concurrent.futures import Future
from typing import Any

import msgspec

from ...bcdb import Transaction
from ...engine import Role, acting_node
from ...engine.transactions._farmer_decisions import announce_pause
from ...errors import InputError, NotFound, PermissionDenied
from ...models import replies
from ...models.documents import Amount, Interface, NodeEntry, Proof
from ...rules import Availability, with_fields
from ...rules.reservation._terms import NodePause
from ...rules.status._node_warnings import note_boot_id
from ...rules.status._pools import PoolUsage
from .._allowance import MAX_WAITING_PROOF_BYTES, check_waiting_size, is_waiting
from .._checks import (
    errors_by_argument,
    feature_problems,
    offer_problems,
    pool_problems,
    refuse,
    report_problems,
    service_problems,
    value_problems,
)
from .._entries import AVAILABILITY
from ._base import UPDATED, EntryCall

_MAX_PROOFS = 16


class NodesAdd(EntryCall):
    """Add a node to the directory, or update its entry.

    A node makes this call at each start. Empty fields do not change, nor do its proofs, its public interface and its
    time of creation. A logged-in node that adds itself takes no reservations until `nodes_approve`.

    Errors: ``input`` with all invalid fields at once; ``not_found`` if there is no such farm; ``conflict`` for a
    node that is in another farm, was lost by another farmer, or has another key or name, for a name that is taken, and
    beyond ``maximum_nodes`` or ``maximum_waiting_nodes``; ``permission`` for a node that adds another one, and for
    users other than the farmer.

    ```in
    node = (O) !tfgrid.directory.node.2   # the node, with its id and farm, and its key unless that is the id
    name = (S)                            # a unique name, which only the operator and the farmer can set
    ```

    ```out
    !tfgrid.directory.node.2   # the stored node
    ```
    """

    _unknown = "ignore"

    def nodes_add(self, *, node: NodeEntry, name: str = "") -> Future[object]:
        role = self._caller.role
        if role is Role.user:
            self._check_owner(self._farmer_to_be(node), "node.farm_id")
        else:
            acting_node(self._caller, node.node_id, path="node.node_id")
        decides = self._is_operator or role is Role.user
        if name and not decides:
            message = f"only the operator and the farmer can name a node; you are {self._caller}"
            raise PermissionDenied(message, path="name")
        approved = node.approved and decides
        change = self._directory.node_change(
            node, approved=approved, name=name, waits=role is Role.node, limits=self._limits, unclaimed=not decides
        )
        return self._write(change)

    def _farmer_to_be(self, node: NodeEntry) -> int:
        """Return the farmer of a node that is in the directory, or of the farm that a new one joins."""
        try:
            return self._farmer_of(node.node_id)
        except NotFound:
            with errors_by_argument(farm_id="node.farm_id"):
                return self._directory.get_farm(node.farm_id).threebot_id


class _NodeCall(EntryCall):
    """The base of the calls that set one field of a node, made by the node or on its behalf."""

    _unknown = "ignore"
    _blocks = UPDATED

    def _prepare(self, message: Mapping[str, Any]) -> Mapping[str, Any]:
        """Replace null by an empty list, as nodes send null."""
        return {name: [] if name in ("ifaces", "ports") and part is None else part for name, part in message.items()}

    def _write_part(self, node_id: str, part: str, value: object, path: str) -> Future[object]:
        """Set one field of the entry. ``path`` is the argument with its value."""
        node_id = acting_node(self._caller, node_id)
        change = self._directory.part_change(node_id, part, value, path=path)
        return self._write(change, self._updated)


def _capacity_call(kind: str, title: str, amount: str) -> type[_NodeCall]:
    """Return the actor of a call that sets the total, used or reserved capacity of a node."""

    def update(
        self: _NodeCall, *, node_id: str, resource: Amount | None = None, resources: Amount | None = None
    ) -> Future[object]:
        acting_node(self._caller, node_id)
        given, path = (resources, "resources") if resource is None else (resource, "resource")
        if given is None:
            raise InputError(f"is missing; {self._call.name} needs it or resources", path="resource")
        if resources not in (None, given):
            raise InputError("differs from resource; give one of them", path="resources")
        return self._write_part(node_id, f"{kind}_resources", given, path)

    help_text = f"""{title}

    Errors: ``input`` for an amount below 0, or none at all; ``not_found``; ``permission`` for other nodes and users.

    ```in
    node_id = (S)                                               # the node
    resource = (O) !tfgrid.directory.node.resource.amount.1     # {amount}; missing fields are 0
    resources = (O) !tfgrid.directory.node.resource.amount.1    # the same by another name
    ```
    """
    members = {"__doc__": help_text, f"nodes_update_{kind}_capacity": update}
    return type(f"NodesUpdate{kind.capitalize()}Capacity", (_NodeCall,), {**members, "__module__": __name__})


NodesUpdateTotalCapacity = _capacity_call("total", "Set the total capacity of a node's hardware.", "the total capacity")
NodesUpdateUsedCapacity = _capacity_call(
    "used", "Set how much of a node's capacity running workloads use.", "the used capacity"
)
NodesUpdateReservedCapacity = _capacity_call(
    "reserved",
    "Set how much of a node's capacity deployed reservations have reserved, used or not.",
    "the reserved capacity",
)


class NodesUptimeUpdate(_NodeCall):
    """Set the time since a node's last start. Nodes make this call at their start and every ten minutes.

    Errors: ``input`` for a number below 0; ``not_found``; ``permission`` for other nodes and users.

    ```in
    node_id = (S)   # the node
    uptime = (I)    # seconds since its last start
    ```
    """

    def nodes_uptime_update(self, *, node_id: str, uptime: int) -> Future[object]:
        return self._write_part(node_id, "uptime", uptime, "uptime")


class NodesPublishInterfaces(_NodeCall):
    """Set all network interfaces of a node. Nodes make this call at their start and after each change.

    Errors: ``input`` for a missing name or CIDR prefix length, all at once; ``not_found``; ``permission`` for other
    nodes and users.

    ```in
    node_id = (S)                                   # the node
    ifaces = (LO) !tfgrid.directory.node.iface.1    # its interfaces; null for none
    ```
    """

    def nodes_publish_interfaces(self, *, node_id: str, ifaces: list[Interface]) -> Future[object]:
        return self._write_part(node_id, "ifaces", ifaces, "ifaces")


class NodesPublishWgPorts(_NodeCall):
    """Set all UDP ports that the WireGuard tunnels of a node use.

    Errors: ``input`` for numbers that are no ports; ``not_found``; ``permission`` for other nodes and users.

    ```in
    node_id = (S)   # the node
    ports = (LI)    # the ports, 1 to 65535; null for none
    ```
    """

    def nodes_publish_wg_ports(self, *, node_id: str, ports: list[int]) -> Future[object]:
        return self._write_part(node_id, "wg_ports", ports, "ports")


class NodesAddProof(_NodeCall):
    """Add a description of a node's hardware. Nodes make this call at each start.

    The server sets the time, and computes the hashes: SHA-256 of the description as JSON text with sorted keys and
    without spaces. It stores the newest 16 descriptions of each node, and identical ones once.

    Errors: ``input`` for more than 64 KiB; ``not_found``; ``permission`` for other nodes and users.

    ```in
    node_id = (S)                                   # the node
    proof = (O) !tfgrid.directory.node.proof.1      # hardware, disks and hypervisor
    ```

    ```out
    node_id = (S)         # the node
    created = (T)         # when it was first added, in Unix time
    hardware_hash = (S)   # hex of the hash of hardware
    disk_hash = (S)       # hex of the hash of disks
    ```
    """

    def nodes_add_proof(self, *, node_id: str, proof: Proof) -> Future[object]:
        node_id = acting_node(self._caller, node_id)
        proofs = self._directory.proofs
        refuse(value_problems("proof", proof, "proof"))
        hashes = {"hardware_hash": _hash(proof.hardware), "disk_hash": _hash(proof.disks)}
        described = with_fields(proof, **hashes, created=0)

        def change(transaction: Transaction) -> Proof:
            self._directory.nodes.existing(transaction, node_id)
            kept = proofs.having(transaction, "node_id", node_id)
            for known in kept.values():
                if with_fields(known, created=0) == described:
                    return known
            check_waiting_size(transaction, node_id, described, MAX_WAITING_PROOF_BYTES)
            maximum = 1 if is_waiting(transaction, node_id) else _MAX_PROOFS
            for number in list(kept)[: max(len(kept) - maximum + 1, 0)]:
                transaction.delete_document("node_proof", number)
            stored = with_fields(described, created=self._context.clock())
            return proofs.put(transaction, transaction.next_number("node_proof"), stored, node_id=node_id)

        return self._write(change, lambda kept: self._output.type(node_id=node_id, created=kept.created, **hashes))


class NodesOffer(_NodeCall):
    """Set the kinds of workloads and images that a node takes. Nodes call this at their start and after each change.

    Other reservations for the node are refused. A node that never made an offer takes all that have no options.

    The feature ``options`` says that it understands options and ``hosts`` in the content of a workload; some options
    also need ``stop``, ``mounts`` or ``hostname``. ``networks`` says that a container joins all its networks. Other
    features are kept, and returned by `nodes_find`.

    Errors: ``input`` for an unknown kind or form, all at once; ``not_found``; ``permission`` for other nodes and users.

    ```in
    node_id = (S)        # the node
    kinds = (LS)         # the kinds of workloads that it runs: container, volume, network, zdb, kubernetes
    images = (LS)        # the forms of image addresses: docker for docker://…, flist for all others
    public_ip6 = (B)     # whether containers can have public IPv6 addresses
    features = (LS)      # what else it can do: options, networks, change, stop, mounts, hostname, grace, backup, ssh
    root_size = (I)      # the GiB that the root of each container takes, on SSD if it has any; counted, not priced
    architecture = (S)   # of its processor, as images name it: amd64, arm64
    registries = (LS)    # the private hosts that it pulls images from, each HOST or HOST:PORT
    gateway = (S)        # the domain below which it publishes containers, in lowercase
    name_price = (S)     # of a name for 30 days, as 0.50; it counts if its farm has prices, in their currency
    ssh_port = (I)       # the TCP port of the SSH server that lets customers into their containers
    bandwidth = (I)      # the limit of each network, in kbit/s; 0 for none
    boot_id = (S)        # new at each start of the node; if an earlier one returns, the node is paused as a clone
    warnings = (LS)      # what is wrong with its machine: disk, images, run, names, firewall, pool, memory
    pool = (O) !tfgrid.directory.node.pool.1   # with one, it is free, and only for its farmer and whom she accepts
    owner_id = (I)       # the user whose apps can mount its shared folders
    shares = (LS)        # those folders; only that user is told them, and only if none has over 255 characters
    unwritable = (dict)  # the cause for each path in them to which no app can write; empty for a writable one below
    version = (S)        # of workloadmanager, if the node runs it; one before 0.22 gets nothing new
    ```
    """

    def nodes_offer(
        self,
        *,
        node_id: str,
        kinds: list[str],
        images: list[str] | None = None,
        public_ip6: bool = False,
        features: list[str] | None = None,
        root_size: int = 0,
        architecture: str = "",
        registries: list[str] | None = None,
        gateway: str = "",
        name_price: str = "",
        ssh_port: int = 0,
        bandwidth: int = 0,
        boot_id: str = "",
        warnings: list[str] | None = None,
        pool: replies.Pool | None = None,
        owner_id: int = 0,
        shares: list[str] | None = None,
        unwritable: dict[str, Any] | None = None,
        version: str = "",
    ) -> Future[object]:
        node_id = acting_node(self._caller, node_id)
        images = images or []
        features = features or []
        registries = registries or []
        warnings = warnings or []
        problems = [*offer_problems(kinds, images), *feature_problems(features, root_size, architecture, registries)]
        problems += report_problems(bandwidth, boot_id, warnings)
        problems += value_problems("version", version, "version")
        problems += pool_problems(pool) if pool else ()
        refuse([*problems, *service_problems(gateway, name_price, ssh_port)])
        lists = {"kinds": kinds, "images": images, "features": features, "registries": registries, "warnings": warnings}
        offer: dict[str, object] = {name: tuple(dict.fromkeys(listed)) for name, listed in lists.items()}
        offer |= {"public_ip6": public_ip6, "root_size": root_size, "architecture": architecture, "version": version}
        offer |= {"gateway": gateway, "name_price": name_price, "ssh_port": ssh_port, "bandwidth": bandwidth}
        if any(value_problems("shares", shares, "shares")):  # a path that is too long must not cost a node its offer
            owner_id = 0
        offer |= {"owner_id": owner_id, "shares": tuple(shares or ()) if owner_id else ()}
        offer["unwritable"] = _list_causes(unwritable or {}) if owner_id else ()
        offer["pool"] = msgspec.convert(pool, PoolUsage, from_attributes=True) if pool and pool.disk else None

        def change(transaction: Transaction) -> NodeEntry:
            node = self._directory.nodes.edit(transaction, node_id, updated=self._context.clock())
            before = AVAILABILITY.get(transaction, node_id)
            after = note_boot_id(with_fields(before, **offer), boot_id)
            if after != before:
                check_waiting_size(transaction, node_id, after)
                AVAILABILITY.put(transaction, node_id, after)
            return node

        reply = self._write(change, self._updated)
        if boot_id and note_boot_id(self._read_offer(node_id), boot_id).is_cloned:
            reply.result()  # other reports do not block this actor, so that many share one commit
            self._announce_clone(node_id)
        return reply

    def _announce_clone(self, node_id: str) -> None:
        offer = self._read_offer(node_id)
        if offer.is_cloned:
            announce_pause(self._context, node_id, NodePause(offer.reason, offer.retires), "server")

    def _read_offer(self, node_id: str) -> Availability:
        with self._context.store.read() as reader:
            return AVAILABILITY.get(reader, node_id)


def _list_causes(unwritable: dict[str, Any]) -> tuple[tuple[str, str], ...]:
    """Return the paths with their causes; none if they are too many or too long to be stored."""
    pairs = [[path, str(cause)] for path, cause in unwritable.items()]
    if any(value_problems("unwritable", pairs, "unwritable")):
        return ()
    return tuple((path, cause) for path, cause in pairs)


def _hash(description: dict[str, Any]) -> str:
    """Return the SHA-256 of a description as JSON text with sorted keys and without spaces, in hex."""
    text = json.dumps(description, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    return hashlib.sha256(text.encode()).hexdigest()
