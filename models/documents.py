"""The types of documents, for annotations.

The objects themselves are made at start from the files in this folder. Type checkers read the fields of these types in
``documents.pyi``, which ``make stubs`` writes from the same files.
"""

from typing import Protocol

import msgspec


class User(Protocol):
    """The protocol of a user (a threebot) as a phonebook returns it: a name and a public key."""

    @property
    def name(self) -> str:
        """The name, such as ``jane.3bot``."""

    @property
    def pubkey(self) -> str:
        """The ed25519 public key, as 64 hex digits."""


class Node(Protocol):
    """The protocol of a node as the directory of farms and nodes returns it: its farm and its public key."""

    @property
    def farm_id(self) -> int:
        """The farm of the node."""

    @property
    def public_key_hex(self) -> str:
        """Its ed25519 public key as 64 hex digits; empty if it is not known."""


class Farm(Protocol):
    """The protocol of a farm, a farmer's group of nodes, as the directory returns it: the farmer's user id."""

    @property
    def threebot_id(self) -> int:
        """The threebot id of the farmer."""


MODELS = {
    "SigningRequest": ("tfgrid.workloads.reservation.signing.request.1", "Who can sign, and how many have to"),
    "Signature": ("tfgrid.workloads.reservation.signing.signature.1", "A signature that was counted"),
    "Result": ("tfgrid.workloads.reservation.result.1", "What a node reported about a workload"),
    "StatsAggregator": ("tfgrid.workloads.reservation.statsaggregator.1", "Where a workload sends its statistics"),
    "Mount": ("tfgrid.workloads.reservation.container.mount.1", "A volume inside a container"),
    "Connection": ("tfgrid.workloads.reservation.network.connection.1", "A container's address in a network"),
    "Capacity": ("tfgrid.workloads.reservation.container.capacity.1", "The cores and the memory of a container"),
    "Container": ("tfgrid.workloads.reservation.container.1", "A container"),
    "Volume": ("tfgrid.workloads.reservation.volume.1", "A volume"),
    "Zdb": ("tfgrid.workloads.reservation.zdb.1", "A zdb namespace"),
    "Peer": ("tfgrid.workloads.wireguard.peer.1", "A WireGuard peer of a network resource"),
    "NetworkResource": ("tfgrid.workloads.network.net_resource.1", "A network's part on one node"),
    "Network": ("tfgrid.workloads.reservation.network.1", "A network over one or more nodes"),
    "Kubernetes": ("tfgrid.workloads.reservation.k8s.1", "A kubernetes machine"),
    "Data": ("tfgrid.workloads.reservation.data.1", "The signed part of a reservation"),
    "Reservation": ("tfgrid.workloads.reservation.1", "A reservation: its signed data, and its progress"),
    "Workload": ("tfgrid.workloads.reservation.workload.1", "A workload as a node gets it, in its envelope"),
    "UserEntry": ("tfgrid.phonebook.user.1", "A user", User),
    "Price": ("tfgrid.directory.node.resource.price.1", "A farmer's prices in one currency"),
    "Interface": ("tfgrid.directory.node.iface.1", "A network interface"),
    "PublicInterface": ("tfgrid.directory.node.public_iface.1", "The connection of a node to the internet"),
    "Proof": ("tfgrid.directory.node.proof.1", "A description of a node's hardware"),
    "FarmEntry": ("tfgrid.directory.farm.1", "A farm", Farm),
    "NodeEntry": ("tfgrid.directory.node.2", "A node", Node),
}
"""By type, the url of its model, what it is, and the type that any phonebook or directory has for it."""

for _name, (_url, _help, *_bases) in MODELS.items():
    _members = {"__doc__": f"{_help}: an object of ``{_url}``.", "__module__": __name__}
    globals()[_name] = type(Protocol)(_name, (*_bases, Protocol), _members)


class Location(msgspec.Struct, gc=False):
    """A place on earth: the fields of ``tfgrid.directory.location.1``."""

    city: str = ""
    country: str = ""
    latitude: float = 0
    longitude: float = 0


class Amount(msgspec.Struct, gc=False):
    """A node's cores, memory, HDD and SSD: the fields of ``tfgrid.directory.node.resource.amount.1``."""

    cru: int = 0
    mru: int = 0
    hru: int = 0
    sru: int = 0
