"""What nodes offer, and which workloads they therefore refuse (``docs/reference/directory.md``)."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

import msgspec

from ...common.versions import is_too_old
from ...errors import Problem
from ...models.documents import Container
from ..reservation._backups import DEFAULT_KEEP_DAYS, RECOVERY_FEATURE
from ..reservation._enums import WorkloadKind
from ..reservation._options import FILLED_FEATURE, HARDENING_FEATURE, OPTION_FEATURES, RESTARTS_FEATURE, SYNC_FEATURE
from ..reservation._state import WorkloadRef
from ..status._pools import PoolUsage
from ._registries import may_pull_from, registry_of
from ._uploads import UPLOAD_FEATURE, is_uploaded

if TYPE_CHECKING:
    from ...models.replies import FoundNode

IMAGES = ("docker", "flist")
"""The forms of the address of an image: ``docker`` begins with ``docker://``, ``flist`` is any other."""

_OTHERS = "workloadmanager node list shows what other nodes offer"
_FIRST_USER_PORT = 1024
_LATE_FEATURES = (RESTARTS_FEATURE, HARDENING_FEATURE, SYNC_FEATURE, "tty", "extra_hosts")  # 0.22 refuses their options
_FEATURES_OF_0_9 = {"options", "networks", "change"}
_FEATURES_OF_0_17 = _FEATURES_OF_0_9 | {"stop", "mounts", "hostname", "grace", "backup"}


class Availability(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a node supports, such as kinds of workloads, and whether it takes orders now. By default, it takes all."""

    kinds: tuple[str, ...] = ()  # the kinds of workloads that it runs; empty without an offer
    images: tuple[str, ...] = ()  # the forms of image addresses that it takes, from `IMAGES`
    public_ip6: bool = False  # whether its containers can have public IPv6 addresses
    waits: bool = False  # whether it waits for approval, and gets no reservations
    paused: bool = False  # whether its farmer paused it, so that it gets no new reservations
    seen: int = 0  # its last poll, in Unix time; stored at its first poll, and then every ten minutes
    features: tuple[str, ...] = ()  # what else it can do, such as ``options`` and ``networks``
    root_size: int = 0  # the GiB of its disk that the root of each container takes
    architecture: str = ""  # of its processor, as images name it: amd64, arm64
    registries: tuple[str, ...] = ()  # private hosts that it pulls from, each with or without a port
    gateway: str = ""  # the domain below which it publishes containers; empty if it is no gateway
    name_price: str = ""  # of a name for 30 days, in the currency of its farm; empty for nothing
    ssh_port: int = 0  # the TCP port of its SSH server for customers; 0 for none
    bandwidth: int = 0  # the limit of each network, in kbit/s; 0 for none
    warnings: tuple[str, ...] = ()  # what it has found wrong with its machine, such as disk or firewall
    boot_ids: tuple[str, ...] = ()  # those of its last starts, the latest last
    is_cloned: bool = False  # whether two machines have reported with its key since it was last resumed
    reason: str = ""  # why it is paused, for its customers
    retires: int = 0  # from when nothing runs on it, in Unix time; 0 for never
    pool: PoolUsage | None = None
    owner_id: int = 0  # the user who gets its shared folders, and who alone may learn of them; 0 if it does not say
    shares: tuple[str, ...] = ()  # those folders
    unwritable: tuple[tuple[str, str], ...] = ()  # paths in them, each with the cause for which no app can write there
    version: str = ""  # of this package on the node; empty if it does not say

    @property
    def offer(self) -> str:
        """The offer as a label, such as ``container (docker), volume`` or ``everything``."""
        if self.public_ip6 and {*self.kinds, *self.images} == {*WorkloadKind.__members__, *IMAGES}:
            return "everything"
        details = list(self.images)
        if self.public_ip6:
            details.append("public IPv6")
        labels = [f"{kind} ({', '.join(details)})" if kind == "container" else kind for kind in self.kinds]
        return ", ".join(labels) or "everything"


AVAILABLE = Availability()
"""A node that accepts everything."""


def image_form(address: str) -> str:
    """Return the form of the address of an image, from `IMAGES`."""
    return "docker" if address.startswith("docker://") else "flist"


def check_availability(ref: WorkloadRef, nodes: Mapping[str, Availability]) -> Iterator[Problem]:
    """Check that the nodes of a workload take it. Nodes that are not in ``nodes`` take everything."""
    for index, node_id in enumerate(ref.node_ids):
        node = nodes.get(node_id, AVAILABLE)
        path = ref.node_path(index)
        kind = ref.kind.name
        if node.waits:
            yield Problem(f"node {node_id!r} gets no orders until its farmer approves it; {_OTHERS}", path)
        elif node.paused:
            yield Problem(f"node {node_id!r} gets no new orders, as its farmer paused it; {_OTHERS}", path)
        if node.kinds and kind not in node.kinds:
            message = f"node {node_id!r} does not run workloads of kind {kind}, only {', '.join(node.kinds)}; {_OTHERS}"
            yield Problem(message, path)
        elif node.kinds and ref.kind is WorkloadKind.container:
            yield from _check_container(ref.workload, ref.path, node)
        elif node.kinds and ref.kind is WorkloadKind.network:
            port = ref.workload.network_resources[index].wireguard_listen_port
            if 0 < port < _FIRST_USER_PORT:
                message = f"is {port}, a system port of its node; use one from {_FIRST_USER_PORT} on"
                yield Problem(message, f"{ref.path}.network_resources[{index}].wireguard_listen_port")


def _check_container(container: Container, path: str, node: Availability) -> Iterator[Problem]:
    """Check that a node supports the image, the networks and the mounts of a container."""
    form = image_form(container.flist)
    if container.flist and form not in node.images:
        wanted = "flists, as https://hub.grid.tf/example/web.flist"
        if form == "flist":
            wanted = "images whose address begins with docker://, as docker://docker.io/library/nginx:1.27"
        yield Problem(f"its node takes only {wanted}", f"{path}.flist")
    if is_uploaded(container.flist) and UPLOAD_FEATURE not in node.features:
        yield Problem(f"its node runs no uploaded images; its farmer has to upgrade it, or {_OTHERS}", f"{path}.flist")
    for index, connection in enumerate(container.network_connection):
        if connection.public_ip6 and not node.public_ip6:
            message = f"its node has no public IPv6 addresses for containers; {_OTHERS}"
            yield Problem(message, f"{path}.network_connection[{index}].public_ip6")
    if len(container.network_connection) > 1 and "networks" not in node.features:
        message = f"its node connects a container to one network only; {_OTHERS}"
        yield Problem(message, f"{path}.network_connection[1]")
    if "options" in node.features:
        if form == "docker":
            yield from _check_registry(container.flist, f"{path}.flist", node)
        yield from _check_mountpoints(container, path)


def _check_registry(image: str, path: str, node: Availability) -> Iterator[Problem]:
    """Check that a node pulls from the registry of an image."""
    host = registry_of(image)
    if not may_pull_from(host, node.registries):
        advice = "ask its farmer to allow that registry"
        yield Problem(f"its node does not pull from {host}, which is a private address; {advice}", path)


def _check_mountpoints(container: Container, path: str) -> Iterator[Problem]:
    """Check that no mount point has a character that podman reads as a separator."""
    for index, mount in enumerate(container.volumes):
        if ":" in mount.mountpoint or "," in mount.mountpoint:
            yield Problem("its node cannot mount at a path with : or , in it", f"{path}.volumes[{index}].mountpoint")


def check_option_support(workloads: Sequence[WorkloadRef], nodes: Mapping[str, Availability]) -> Iterator[Problem]:
    """Check that nodes understand the options of their workloads, and the names of the containers beside them."""
    containers = [ref for ref in workloads if ref.kind is WorkloadKind.container]
    named = [ref for ref in containers if ref.options and (ref.options.name or ref.options.aliases)]
    networks = {connection.network_id for ref in named for connection in ref.workload.network_connection}
    volumes = [ref for ref in workloads if ref.kind is WorkloadKind.volume]
    for ref in containers + volumes:
        node_id = ref.workload.node_id
        if not node_id:
            continue
        features = nodes.get(node_id, AVAILABLE).features
        advice = f"its farmer has to upgrade it, or {_OTHERS}"
        if "options" in features:
            lacking = _list_unsupported_options(ref, features)
            if "folders" in lacking:
                message = f"node {node_id!r} shares no folders; there, give them to setup or node join, with --share"
                yield Problem(message, ref.node_path(0))
            elif "ports" in lacking:
                needs = "that needs an owner: run setup there, or node join with --owner-id"
                yield Problem(f"node {node_id!r} opens no ports; {needs}", ref.node_path(0))
            elif lacking == ["unless_done"]:
                ways = "its farmer has to upgrade it, or give the service restart: always or on-failure"
                yield Problem(f"node {node_id!r} cannot let a service without restart end; {ways}", ref.node_path(0))
            elif lacking:
                yield Problem(f"node {node_id!r} does not support {', '.join(lacking)}; {advice}", ref.node_path(0))
        elif ref.options:
            yield Problem(f"node {node_id!r} does not support names and other options; {advice}", ref.node_path(0))
        elif _is_connected(ref, networks):
            yield Problem(f"on node {node_id!r} it cannot find containers by name; {advice}", ref.node_path(0))


def is_outdated(node: Availability | FoundNode) -> bool:
    """Return whether a node is too old for new orders.

    Nodes say no version up to 0.22, and those of other makers never do. The features of our releases tell them apart.
    """
    if node.version:
        return is_too_old(node.version)
    features = set(node.features) - {"ssh"}
    is_ours = bool(node.architecture) and (features == _FEATURES_OF_0_9 or features >= _FEATURES_OF_0_17)
    return is_ours and FILLED_FEATURE not in features


def check_versions(workloads: Sequence[WorkloadRef], nodes: Mapping[str, Availability]) -> Iterator[Problem]:
    """Check that each node of a new text is recent enough. An outdated one keeps what it has, and gets nothing new.

    A gateway verifies the whole text, too, and refuses the options of other nodes if it cannot read them.
    """
    hosts = {ref.workload.node_id for ref in workloads if ref.kind is WorkloadKind.container}
    needed = {feature for ref in workloads for feature in _list_features(ref)}.intersection(_LATE_FEATURES)
    paths = {node_id: ref.node_path(index) for ref in workloads for index, node_id in enumerate(ref.node_ids)}
    for node_id, path in paths.items():
        node = nodes.get(node_id, AVAILABLE)
        if is_outdated(node):
            yield Problem(f"node {node_id!r} gets no orders and no changes until its farmer upgrades it", path)
        elif node_id not in hosts and node.architecture and not needed.issubset(node.features):
            advice = "its farmer has to upgrade it, or choose another gateway"
            yield Problem(f"node {node_id!r} cannot read the settings of this app; {advice}", path)


def _list_features(ref: WorkloadRef) -> list[str]:
    return [feature for name, feature in OPTION_FEATURES.items() if getattr(ref.options, name, None)]


def _list_unsupported_options(ref: WorkloadRef, features: Collection[str]) -> list[str]:
    """Return the options of a container or a volume that need more than the ``features`` of its node."""
    names = OPTION_FEATURES if ref.kind is WorkloadKind.container else ["gets_files"]
    lacking = [name for name in names if getattr(ref.options, name, None) and OPTION_FEATURES[name] not in features]
    if ref.options and RECOVERY_FEATURE not in features:
        if ref.options.backup and ref.options.backup.keep_days != DEFAULT_KEEP_DAYS:
            lacking.append("keep_days")
        if ref.options.restore and ref.options.restore.discard_present:
            lacking.append("discard_present")
    return lacking


def _is_connected(ref: WorkloadRef, networks: Collection[str]) -> bool:
    """Return whether a workload is connected to any of the networks with these names."""
    return any(connection.network_id in networks for connection in getattr(ref.workload, "network_connection", ()))
