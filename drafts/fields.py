"""The keys of a signed text. `make stubs` writes this file from the models and from ``rules``.

Each model has two types: `ContainerFields` is a container with its defaults filled in, and `WrittenContainer` is one as
a customer can write it. `OptionFields` are the options of a workload. `ListedOptions` adds its id, which each entry of
the list ``options`` needs.
"""

# ruff: noqa: D101

from collections.abc import Sequence
from typing import Literal, NotRequired, TypedDict


class SigningRequestFields(TypedDict):
    signers: list[int]
    quorum_min: int


class WrittenSigningRequest(TypedDict, total=False):
    signers: Sequence[int] | None
    quorum_min: int | None


class MountFields(TypedDict):
    volume_id: str
    mountpoint: str


class WrittenMount(TypedDict, total=False):
    volume_id: str | None
    mountpoint: str | None


class ConnectionFields(TypedDict):
    network_id: str
    ipaddress: str
    public_ip6: bool


class WrittenConnection(TypedDict, total=False):
    network_id: str | None
    ipaddress: str | None
    public_ip6: bool | None


class StatsAggregatorFields(TypedDict):
    addr: str
    port: int
    secret: str


class WrittenStatsAggregator(TypedDict, total=False):
    addr: str | None
    port: int | None
    secret: str | None


class CapacityFields(TypedDict):
    cpu: int
    memory: int


class WrittenCapacity(TypedDict, total=False):
    cpu: int | None
    memory: int | None


class ContainerFields(TypedDict):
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
    workload_id: int
    node_id: str
    size: int
    type: str
    stats_aggregator: NotRequired[list[StatsAggregatorFields]]
    farmer_tid: NotRequired[int]


class WrittenVolume(TypedDict, total=False):
    workload_id: int | None
    node_id: str | None
    size: int | None
    type: str | None
    stats_aggregator: Sequence[StatsAggregatorFields | WrittenStatsAggregator] | None
    farmer_tid: int | None


class ZdbFields(TypedDict):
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
    public_key: str
    allowed_iprange: list[str]
    endpoint: str
    iprange: str


class WrittenPeer(TypedDict, total=False):
    public_key: str | None
    allowed_iprange: Sequence[str] | None
    endpoint: str | None
    iprange: str | None


class NetworkResourceFields(TypedDict):
    node_id: str
    wireguard_private_key_encrypted: str
    wireguard_public_key: str
    wireguard_listen_port: int
    iprange: str
    peers: list[PeerFields]


class WrittenNetworkResource(TypedDict, total=False):
    node_id: str | None
    wireguard_private_key_encrypted: str | None
    wireguard_public_key: str | None
    wireguard_listen_port: int | None
    iprange: str | None
    peers: Sequence[PeerFields | WrittenPeer] | None


class NetworkFields(TypedDict):
    name: str
    workload_id: int
    iprange: str
    stats_aggregator: list[StatsAggregatorFields]
    network_resources: list[NetworkResourceFields]
    farmer_tid: int


class WrittenNetwork(TypedDict, total=False):
    name: str | None
    workload_id: int | None
    iprange: str | None
    stats_aggregator: Sequence[StatsAggregatorFields | WrittenStatsAggregator] | None
    network_resources: Sequence[NetworkResourceFields | WrittenNetworkResource] | None
    farmer_tid: int | None


class KubernetesFields(TypedDict):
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


class FileFields(TypedDict):
    content: str
    mode: NotRequired[int]


class HealthcheckFields(TypedDict):
    test: NotRequired[Sequence[str]]
    interval: NotRequired[float]
    timeout: NotRequired[float]
    start_period: NotRequired[float]
    start_interval: NotRequired[float]
    retries: NotRequired[int]


class RegistryLoginFields(TypedDict):
    username: str
    password: str


class BackupOptionsFields(TypedDict):
    to: str
    every: NotRequired[int]
    max_pause: NotRequired[float]
    keep_days: NotRequired[int]


class RestoreRequestFields(TypedDict):
    snapshot: str
    number: int
    source: NotRequired[str]
    preload: NotRequired[bool]
    discard_present: NotRequired[bool]


class SiteFields(TypedDict):
    name: str
    port: int
    workload_id: int
    node_id: str


class HeadingFields(TypedDict, total=False):
    revision: int
    base: str
    issued: int
    delete_data: Sequence[int]


class OptionFields(TypedDict, total=False):
    name: str
    aliases: Sequence[str]
    entrypoint: Sequence[str]
    command: Sequence[str]
    user: str
    working_dir: str
    init: bool
    shm_size: int
    tmpfs: Sequence[str]
    files: dict[str, FileFields]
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
    workload_id: int
