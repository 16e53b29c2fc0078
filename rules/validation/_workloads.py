"""Checks a single workload: its nodes, sizes, secrets, environment and mounts (``docs/reference/registration.md``)."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from ...common.words import brief
from ...errors import Problem
from ...models.documents import Capacity, Container
from ...schema import NOT_SET
from ..hosting._offers import check_availability
from ..reservation import _formats as formats
from ..reservation._enums import WorkloadKind
from ..reservation._settings import Settings
from ..reservation._state import WorkloadRef
from ._known import KnownEntries

_MAX_NODE_ID_LENGTH = 255  # the maximum length of a node id in bytes of UTF-8, as it is a key in the store
_MAX_SIZES = {WorkloadKind.volume: 2**20, WorkloadKind.zdb: 2**20, WorkloadKind.kubernetes: 255}
"""The largest size of a workload: GiB of disk, or the number of a kubernetes size, which is one byte in nodes."""

_MAX_CAPACITY = {"cpu": 1024, "memory": 2**24}  # the maximum of virtual cores, and of MiB of memory, of one container
_NOT_SEALED = (
    "is not sealed: others could read it, and the node could not; seal it to the node's key with signing.seal, "
    "or leave it empty if the node has no key"
)
_NO_VOLUME_ID = (
    "is neither -<workload id>, for a volume of this reservation as in -3, "
    "nor <reservation id>-<workload id>, for one of another as in 12-3"
)


def check_workload(
    ref: WorkloadRef, by_id: Mapping[int, WorkloadRef], known: KnownEntries, settings: Settings
) -> Iterator[Problem]:
    """Check one workload. ``by_id`` has all workloads of the reservation."""
    workload = ref.workload
    path = ref.path
    yield from _check_nodes(ref, known, settings)
    if known.availability:
        yield from check_availability(ref, known.availability)
    for position, aggregator in enumerate(workload.stats_aggregator):
        if not formats.is_port(aggregator.port):
            yield formats.make_port_problem(aggregator.port, f"{path}.stats_aggregator[{position}].port")
    for field, text, subpath in _iter_secrets(ref, settings):
        if isinstance(text, str) and formats.is_open_secret(field, text):
            yield Problem(_NOT_SEALED, f"{path}.{subpath}")
    if ref.kind is WorkloadKind.container:
        yield from _check_container(workload, path, by_id, settings)
        yield from _check_capacity_limits(workload.capacity, f"{path}.capacity")
    elif ref.kind in _MAX_SIZES:
        yield from _check_size(workload.size, _MAX_SIZES[ref.kind], f"{path}.size")
    if ref.kind is WorkloadKind.kubernetes:
        yield from formats.check_ssh_keys(workload.ssh_keys, f"{path}.ssh_keys")


def check_kept_mounts(ref: WorkloadRef, by_id: Mapping[int, WorkloadRef]) -> Iterator[Problem]:
    """Check that the volumes of a container that does not change are still there."""
    for index, mount in enumerate(ref.workload.volumes):
        problem = _explain_bad_mount(mount.volume_id, ref.workload, by_id)
        if problem:
            yield Problem(problem, f"{ref.path}.volumes[{index}].volume_id")


def check_user(tid: int, users: Collection[int], path: str) -> Iterator[Problem]:
    """Check that a threebot id is set, and is one of the known ``users``."""
    if tid == NOT_SET:
        yield Problem("the threebot id is not set", path)
    elif tid not in users:
        yield Problem(f"threebot {tid} is not in the phonebook", path)


def _iter_secrets(ref: WorkloadRef, settings: Settings) -> Iterator[tuple[str, object, str]]:
    """Yield what only the node of a workload may read: the field, its value, and its path in the workload."""
    workload = ref.workload
    for position, aggregator in enumerate(workload.stats_aggregator):
        yield "secret", aggregator.secret, f"stats_aggregator[{position}].secret"
    match ref.kind:
        case WorkloadKind.container:
            for name, value in workload.secret_environment.items():
                if not _explain_bad_variable(name, value, settings.maximum_environment_bytes):  # one error is enough
                    yield "secret_environment", value, f"secret_environment.{brief(name)}"
        case WorkloadKind.network:
            field = "wireguard_private_key_encrypted"
            for position, resource in enumerate(workload.network_resources):
                yield field, resource.wireguard_private_key_encrypted, f"network_resources[{position}].{field}"
        case WorkloadKind.zdb:
            yield "password", workload.password, "password"
        case WorkloadKind.kubernetes:
            yield "cluster_secret", workload.cluster_secret, "cluster_secret"


def _check_nodes(ref: WorkloadRef, known: KnownEntries, settings: Settings) -> Iterator[Problem]:
    """Check that the nodes of a workload are in the directory, or have a declared farmer where that is allowed."""
    farmer = ref.workload.farmer_tid
    is_declared = False
    for index, node_id in enumerate(ref.node_ids):
        if not node_id:
            yield Problem("names no node", ref.node_path(index), next_step="node list")
        elif len(node_id.encode()) > _MAX_NODE_ID_LENGTH:
            yield Problem(f"a node id has at most {_MAX_NODE_ID_LENGTH} bytes", ref.node_path(index))
        elif node_id not in known.farmers:
            is_declared = settings.unknown_nodes == "declared"
            if not is_declared:
                yield Problem(f"node {node_id!r} is not in the directory", ref.node_path(index))
    if is_declared and farmer == NOT_SET:
        message = "is not set, and the directory does not know the node: nobody could sign as its farmer"
        yield Problem(message, f"{ref.path}.farmer_tid")
    elif is_declared:
        yield from check_user(farmer, known.keys.keys(), f"{ref.path}.farmer_tid")


def _check_container(
    container: Container, path: str, by_id: Mapping[int, WorkloadRef], settings: Settings
) -> Iterator[Problem]:
    """Check that a container has what its node needs to start it."""
    if not container.flist:
        yield Problem("is empty; a node cannot start the container without it", f"{path}.flist")
    yield from formats.check_image(container, path)
    if not container.network_connection:
        yield Problem("is empty; a container is in at least one network", f"{path}.network_connection")
    yield from _check_environment(container.environment, f"{path}.environment", settings)
    yield from _check_environment(container.secret_environment, f"{path}.secret_environment", settings)
    taken: dict[str, str] = {}
    for index, mount in enumerate(container.volumes):
        where = f"{path}.volumes[{index}]"
        point = formats.read_path(mount.mountpoint)
        if point is None:
            message = f"{mount.mountpoint!r} is not an absolute path in the container, such as /data"
            yield Problem(message, f"{where}.mountpoint")
        elif point in taken:
            yield Problem(f"{taken[point]} already has the mountpoint {point}", f"{where}.mountpoint")
        else:
            taken[point] = where
        problem = _explain_bad_mount(mount.volume_id, container, by_id)
        if problem:
            yield Problem(problem, f"{where}.volume_id")


def _check_environment(environment: Mapping[str, Any], path: str, settings: Settings) -> Iterator[Problem]:
    """Check the number of variables in an environment, and each variable."""
    if len(environment) > settings.maximum_environment_entries:
        yield Problem(f"{len(environment)} entries; the most is {settings.maximum_environment_entries}", path)
    for name, value in environment.items():
        reason = _explain_bad_variable(name, value, settings.maximum_environment_bytes)
        if reason:
            yield Problem(reason, f"{path}.{brief(name)}")


def _explain_bad_variable(name: str, value: object, maximum: int) -> str:
    """Return why an environment variable is invalid; empty if it is valid."""
    if not isinstance(value, str):
        return f"is of type {type(value).__name__}; the values of an environment are texts"
    size = len(value.encode())
    if size > maximum:
        return f"{size} bytes; the most is {maximum}"
    if not name or "=" in name or "\0" in name + value:
        return "this is not a valid variable: its name is empty or has a =, or there is a zero byte"
    return ""


def _explain_bad_mount(volume_id: str, container: Container, by_id: Mapping[int, WorkloadRef]) -> str:
    """Return why a container cannot mount a volume; empty if it can, or if the volume is in another reservation."""
    local = formats.read_local_id(volume_id)
    if local is None:
        return "" if formats.read_gwid(volume_id) else _NO_VOLUME_ID
    ref = by_id.get(local)
    if ref is None:
        return f"there is no workload {local} in this reservation"
    if ref.kind != WorkloadKind.volume:
        return f"workload {local} is of kind {ref.kind.name}, not a volume"
    node_id = ref.workload.node_id
    if node_id != container.node_id:
        return f"volume -{local} is on node {node_id!r}, but the container is on node {container.node_id!r}"
    return ""


def _check_capacity_limits(capacity: Capacity, path: str) -> Iterator[Problem]:
    """Check the cores and memory of a container. They can be 0 or not set, as existing clients do not send them."""
    for field, maximum in _MAX_CAPACITY.items():
        amount = getattr(capacity, field)
        if amount < 0:
            yield Problem(f"is {amount}; it cannot be negative", f"{path}.{field}")
        elif amount > maximum and amount != NOT_SET:
            yield Problem(f"is {amount}; the largest is {maximum}", f"{path}.{field}")


def _check_size(size: int, maximum: int, path: str) -> Iterator[Problem]:
    """Check the size of a volume, a zdb or a kubernetes machine."""
    if size == NOT_SET:
        yield Problem("is not set", path)
    elif size <= 0:
        yield Problem(f"is {size}; a size is more than 0", path)
    elif size > maximum:
        yield Problem(f"is {size}; the largest is {maximum}", path)
