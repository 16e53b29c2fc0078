"""The keys of a signed text. `make stubs` writes this file from the models and from ``rules``.

Each model has two types: `ContainerFields` is a container with its defaults filled in, and `WrittenContainer` is one as
a customer can write it. `OptionFields` are the options of a workload. `ListedOptions` adds its id, which each entry of
the list ``options`` needs.
"""

from collections.abc import Sequence
from typing import Literal, NotRequired, TypedDict


class SigningRequestFields(TypedDict):
    """The dictionary type for the model `SigningRequest` in a reservation's JSON, with its defaults filled in."""

    signers: list[int]
    quorum_min: int


class WrittenSigningRequest(TypedDict, total=False):
    """The dictionary type for the model `SigningRequest` as a customer can write it in an order: all is optional."""

    signers: Sequence[int] | None
    quorum_min: int | None


class MountFields(TypedDict):
    """The dictionary type for the model `Mount` in a reservation's JSON, with its defaults filled in."""

    volume_id: str
    mountpoint: str


class WrittenMount(TypedDict, total=False):
    """The dictionary type for the model `Mount` as a customer can write it in an order: all is optional."""

    volume_id: str | None
    mountpoint: str | None


class ConnectionFields(TypedDict):
    """The dictionary type for the model `Connection` in a reservation's JSON, with its defaults filled in."""

    network_id: str
    ipaddress: str
    public_ip6: bool


class WrittenConnection(TypedDict, total=False):
    """The dictionary type for the model `Connection` as a customer can write it in an order: all is optional."""

    network_id: str | None
    ipaddress: str | None
    public_ip6: bool | None


class StatsAggregatorFields(TypedDict):
    """The dictionary type for the model `StatsAggregator` in a reservation's JSON, with its defaults filled in."""

    addr: str
    port: int
    secret: str


class WrittenStatsAggregator(TypedDict, total=False):
    """The dictionary type for the model `StatsAggregator` as a customer can write it in an order: all is optional."""

    addr: str | None
    port: int | None
    secret: str | None


class CapacityFields(TypedDict):
    """The dictionary type for the model `Capacity` in a reservation's JSON, with its defaults filled in."""

    cpu: int
    memory: int


class WrittenCapacity(TypedDict, total=False):
    """The dictionary type for the model `Capacity` as a customer can write it in an order: all is optional."""

    cpu: int | None
    memory: int | None


class ContainerFields(TypedDict):
    """The dictionary type for the model `Container` in a reservation's JSON, with its defaults filled in."""

    workload_id: int
    node_id: str
    flist: str
    hub_url: str
    environment: dict[str, str]
    secret_environment: dict[str, str]
    entrypoint: str
    interactive: bool
    volumes: list[MountFields]
    network_connection: list[ConnectionFields]
    stats_aggregator: list[StatsAggregatorFields]
    farmer_tid: int
    capacity: CapacityFields


class WrittenContainer(TypedDict, total=False):
    """The dictionary type for the model `Container` as a customer can write it in an order: all is optional."""

    workload_id: int | None
    node_id: str | None
    flist: str | None
    hub_url: str | None
    environment: dict[str, str] | None
    secret_environment: dict[str, str] | None
    entrypoint: str | None
    interactive: bool | None
    volumes: Sequence[MountFields | WrittenMount] | None
    network_connection: Sequence[ConnectionFields | WrittenConnection] | None
    stats_aggregator: Sequence[StatsAggregatorFields | WrittenStatsAggregator] | None
    farmer_tid: int | None
    capacity: CapacityFields | WrittenCapacity | None


class VolumeFields(TypedDict):
    """The dictionary type for the model `Volume` in a reservation's JSON, with its defaults filled in."""

    workload_id: int
    node_id: str
    size: int
    type: str
    stats_aggregator: NotRequired[list[StatsAggregatorFields]]
    farmer_tid: NotRequired[int]


class WrittenVolume(TypedDict, total=False):
    """The dictionary type for the model `Volume` as a customer can write it in an order: all is optional."""

    workload_id: int | None
    node_id: str | None
    size: int | None
    type: str | None
    stats_aggregator: Sequence[StatsAggregatorFields | WrittenStatsAggregator] | None
    farmer_tid: int | None


class ZdbFields(TypedDict):
    """The dictionary type for the model `Zdb` in a reservation's JSON, with its defaults filled in."""

    workload_id: int
    node_id: str
    size: int
    mode: str
    password: str
    disk_type: str
    public: bool
    stats_aggregator: list[StatsAggregatorFields]
    farmer_tid: int


class WrittenZdb(TypedDict, total=False):
    """The dictionary type for the model `Zdb` as a customer can write it in an order: all is optional."""

    workload_id: int | None
    node_id: str | None
    size: int | None
    mode: str | None
    password: str | None
    disk_type: str | None
    public: bool | None
    stats_aggregator: Sequence[StatsAggregatorFields | WrittenStatsAggregator] | None
    farmer_tid: int | None


class PeerFields(TypedDict):
    """The dictionary type for the model `Peer` in a reservation's JSON, with its defaults filled in."""

    public_key: str
    allowed_iprange: list[str]
    endpoint: str
    iprange: str


class WrittenPeer(TypedDict, total=False):
    """The dictionary type for the model `Peer` as a customer can write it in an order: all is optional."""

    public_key: str | None
    allowed_iprange: Sequence[str] | None
    endpoint: str | None
    iprange: str | None


class NetworkResourceFields(TypedDict):
    """The dictionary type for the model `NetworkResource` in a reservation's JSON, with its defaults filled in."""

    node_id: str
    wireguard_private_key_encrypted: str
    wireguard_public_key: str
    wireguard_listen_port: int
    iprange: str
    peers: list[PeerFields]


class WrittenNetworkResource(TypedDict, total=False):
    """The dictionary type for the model `NetworkResource` as a customer can write it in an order: all is optional."""

    node_id: str | None
    wireguard_private_key_encrypted: str | None
    wireguard_public_key: str | None
    wireguard_listen_port: int | None
    iprange: str | None
    peers: Sequence[PeerFields | WrittenPeer] | None


class NetworkFields(TypedDict):
    """The dictionary type for the model `Network` in a reservation's JSON, with its defaults filled in."""

    name: str
    workload_id: int
    iprange: str
    stats_aggregator: list[StatsAggregatorFields]
    network_resources: list[NetworkResourceFields]
    farmer_tid: int


class WrittenNetwork(TypedDict, total=False):
    """The dictionary type for the model `Network` as a customer can write it in an order: all is optional."""

    name: str | None
    workload_id: int | None
    iprange: str | None
    stats_aggregator: Sequence[StatsAggregatorFields | WrittenStatsAggregator] | None
    network_resources: Sequence[NetworkResourceFields | WrittenNetworkResource] | None
    farmer_tid: int | None


class KubernetesFields(TypedDict):
    """The dictionary type for the model `Kubernetes` in a reservation's JSON, with its defaults filled in."""

    workload_id: int
    node_id: str
    size: int
    network_id: str
    ipaddress: str
    cluster_secret: str
    master_ips: list[str]
    ssh_keys: list[str]
    stats_aggregator: list[StatsAggregatorFields]
    farmer_tid: int


class WrittenKubernetes(TypedDict, total=False):
    """The dictionary type for the model `Kubernetes` as a customer can write it in an order: all is optional."""

    workload_id: int | None
    node_id: str | None
    size: int | None
    network_id: str | None
    ipaddress: str | None
    cluster_secret: str | None
    master_ips: Sequence[str] | None
    ssh_keys: Sequence[str] | None
    stats_aggregator: Sequence[StatsAggregatorFields | WrittenStatsAggregator] | None
    farmer_tid: int | None


class DataFields(TypedDict):
    """The dictionary type for the model `Data` in a reservation's JSON, with its defaults filled in."""

    description: str
    signing_request_provision: SigningRequestFields
    signing_request_delete: SigningRequestFields
    containers: list[ContainerFields]
    volumes: list[VolumeFields]
    zdbs: list[ZdbFields]
    networks: list[NetworkFields]
    kubernetes: list[KubernetesFields]
    expiration_provisioning: int
    expiration_reservation: int


class WrittenData(TypedDict, total=False):
    """The dictionary type for the model `Data` as a customer can write it in an order: all is optional."""

    description: str | None
    signing_request_provision: SigningRequestFields | WrittenSigningRequest | None
    signing_request_delete: SigningRequestFields | WrittenSigningRequest | None
    containers: Sequence[ContainerFields | WrittenContainer] | None
    volumes: Sequence[VolumeFields | WrittenVolume] | None
    zdbs: Sequence[ZdbFields | WrittenZdb] | None
    networks: Sequence[NetworkFields | WrittenNetwork] | None
    kubernetes: Sequence[KubernetesFields | WrittenKubernetes] | None
    expiration_provisioning: int | None
    expiration_reservation: int | None


class EmbeddedFileFields(TypedDict):
    """The dictionary type for `EmbeddedFile` in the signed JSON of a reservation."""

    content: str
    mode: NotRequired[int]


class HealthcheckFields(TypedDict):
    """The dictionary type for `Healthcheck` in the signed JSON of a reservation."""

    test: NotRequired[Sequence[str]]
    interval: NotRequired[float]
    timeout: NotRequired[float]
    start_period: NotRequired[float]
    start_interval: NotRequired[float]
    retries: NotRequired[int]


class RegistryLoginFields(TypedDict):
    """The dictionary type for `RegistryLogin` in the signed JSON of a reservation."""

    username: str
    password: str


class BackupOptionsFields(TypedDict):
    """The dictionary type for `BackupOptions` in the signed JSON of a reservation."""

    to: str
    every: NotRequired[int]
    max_pause: NotRequired[float]
    keep_days: NotRequired[int]


class RestoreRequestFields(TypedDict):
    """The dictionary type for `RestoreRequest` in the signed JSON of a reservation."""

    snapshot: str
    number: int
    source: NotRequired[str]
    preload: NotRequired[bool]
    discard_present: NotRequired[bool]


class SiteFields(TypedDict):
    """The dictionary type for `Site` in the signed JSON of a reservation."""

    name: str
    port: int
    workload_id: int
    node_id: str


class HeadingFields(TypedDict, total=False):
    """The dictionary type for the header of a revision in its signed JSON, such as its number."""

    revision: int
    base: str
    issued: int
    delete_data: Sequence[int]


class OptionFields(TypedDict, total=False):
    """The dictionary type for a workload's Compose-style options in the signed JSON of a reservation."""

    name: str
    aliases: Sequence[str]
    entrypoint: Sequence[str]
    command: Sequence[str]
    user: str
    working_dir: str
    init: bool
    shm_size: int
    tmpfs: Sequence[str]
    files: dict[str, EmbeddedFileFields]
    healthcheck: HealthcheckFields
    depends_on: dict[str, Literal["service_started", "service_healthy", "service_completed_successfully"]]
    restart: Literal["always", "no", "on-failure", "unless-done"]
    millicores: int
    registry_login: RegistryLoginFields
    sealed: str
    attempt: int
    pull: int
    secrets: dict[str, str]
    stop_grace_period: float
    stop_signal: str
    stopped: bool
    read_only: Sequence[str]
    hostname: str
    backup: BackupOptionsFields
    restore: RestoreRequestFields
    folders: dict[str, str]
    single_files: Sequence[str]
    ports: dict[str, int]
    shared_networks: dict[str, Sequence[str]]
    group_add: Sequence[str]
    filled: dict[str, Sequence[str]]
    gets_files: bool
    no_new_privileges: bool
    max_restarts: int
    optional: Sequence[str]
    rerun: int
    has_run: bool
    read_only_root: bool
    cap_drop: Sequence[str]
    segments: dict[str, int]
    internal: bool
    owners: dict[str, Sequence[int]]
    pids_limit: int
    ulimits: dict[str, Sequence[int]]
    discards_logs: bool
    tty: bool
    stdin_open: bool
    extra_hosts: dict[str, Sequence[str]]
    uploads: dict[str, str]
    files_revision: int
    overwrites: Sequence[str]
    user_files: Sequence[str]


class ListedOptions(OptionFields):
    """The dictionary type for an entry of the signed list ``options``: a workload's id with its options."""

    workload_id: int
