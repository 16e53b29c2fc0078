"""The fields of the types. `make stubs` writes this file from the models."""

from typing import Any, Protocol

import msgspec

from ..schema import Enumeration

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

class SigningRequest(Protocol):
    """Who can sign, and how many have to."""

    signers: list[int]
    quorum_min: int

class Signature(Protocol):
    """A signature that was counted."""

    tid: int
    signature: str
    epoch: int

class Result(Protocol):
    """What a node reported about a workload."""

    category: Enumeration
    workload_id: str
    data_json: str
    signature: bytes
    state: Enumeration
    message: str
    epoch: int

class StatsAggregator(Protocol):
    """Where a workload sends its statistics."""

    addr: str
    port: int
    secret: str

class Mount(Protocol):
    """A volume inside a container."""

    volume_id: str
    mountpoint: str

class Connection(Protocol):
    """A container's address in a network."""

    network_id: str
    ipaddress: str
    public_ip6: bool

class Capacity(Protocol):
    """The cores and the memory of a container."""

    cpu: int
    memory: int

class Container(Protocol):
    """A container."""

    workload_id: int
    node_id: str
    flist: str
    hub_url: str
    environment: dict[str, Any]
    secret_environment: dict[str, Any]
    entrypoint: str
    interactive: bool
    volumes: list[Mount]
    network_connection: list[Connection]
    stats_aggregator: list[StatsAggregator]
    farmer_tid: int
    capacity: Capacity

class Volume(Protocol):
    """A volume."""

    workload_id: int
    node_id: str
    size: int
    type: Enumeration
    stats_aggregator: list[StatsAggregator]
    farmer_tid: int

class Zdb(Protocol):
    """A zdb namespace."""

    workload_id: int
    node_id: str
    size: int
    mode: Enumeration
    password: str
    disk_type: Enumeration
    public: bool
    stats_aggregator: list[StatsAggregator]
    farmer_tid: int

class Peer(Protocol):
    """A WireGuard peer of a network resource."""

    public_key: str
    allowed_iprange: list[str]
    endpoint: str
    iprange: str

class NetworkResource(Protocol):
    """A network's part on one node."""

    node_id: str
    wireguard_private_key_encrypted: str
    wireguard_public_key: str
    wireguard_listen_port: int
    iprange: str
    peers: list[Peer]

class Network(Protocol):
    """A network over one or more nodes."""

    name: str
    workload_id: int
    iprange: str
    stats_aggregator: list[StatsAggregator]
    network_resources: list[NetworkResource]
    farmer_tid: int

class Kubernetes(Protocol):
    """A kubernetes machine."""

    workload_id: int
    node_id: str
    size: int
    network_id: str
    ipaddress: str
    cluster_secret: str
    master_ips: list[str]
    ssh_keys: list[str]
    stats_aggregator: list[StatsAggregator]
    farmer_tid: int

class Data(Protocol):
    """The signed part of a reservation."""

    description: str
    signing_request_provision: SigningRequest
    signing_request_delete: SigningRequest
    containers: list[Container]
    volumes: list[Volume]
    zdbs: list[Zdb]
    networks: list[Network]
    kubernetes: list[Kubernetes]
    expiration_provisioning: int
    expiration_reservation: int

class Reservation(Protocol):
    """A reservation: its signed data, and its progress."""

    json: str
    data_reservation: Data
    customer_tid: int
    customer_signature: str
    next_action: Enumeration
    signatures_provision: list[Signature]
    signatures_farmer: list[Signature]
    signatures_delete: list[Signature]
    epoch: int
    results: list[Result]
    id: int

class Workload(Protocol):
    """A workload as a node gets it, in its envelope."""

    workload_id: str
    user: str
    type: Enumeration
    content: dict[str, Any]
    created: int
    duration: int
    signature: str
    to_delete: bool
    id: int

class UserEntry(User, Protocol):
    """A user."""

    name: str
    email: str
    pubkey: str
    ipaddr: str
    description: str
    signature: str
    id: int

class Price(Protocol):
    """A farmer's prices in one currency."""

    currency: Enumeration
    cru: float
    mru: float
    hru: float
    sru: float
    nru: float

class Interface(Protocol):
    """A network interface."""

    name: str
    addrs: list[str]
    gateway: list[str]

class PublicInterface(Protocol):
    """The connection of a node to the internet."""

    master: str
    type: Enumeration
    ipv4: str
    ipv6: str
    gw4: str
    gw6: str
    version: int

class Proof(Protocol):
    """A description of a node's hardware."""

    created: int
    hardware_hash: str
    disk_hash: str
    hardware: dict[str, Any]
    disks: dict[str, Any]
    hypervisor: list[str]

class FarmEntry(Farm, Protocol):
    """A farm."""

    threebot_id: int
    iyo_organization: str
    name: str
    wallet_addresses: list[str]
    location: Location
    email: str
    resource_prices: list[Price]
    prefix_zero: str
    id: int

class NodeEntry(Node, Protocol):
    """A node."""

    node_id: str
    node_id_v1: str
    farm_id: int
    os_version: str
    created: int
    updated: int
    uptime: int
    address: str
    location: Location
    total_resources: Amount
    used_resources: Amount
    reserved_resources: Amount
    proofs: list[Proof]
    ifaces: list[Interface]
    public_config: PublicInterface
    exit_node: bool
    approved: bool
    public_key_hex: str
    wg_ports: list[int]
    free_to_use: bool
    id: int
