"""Validates a new reservation, and reports all errors with their paths (``docs/registration.md``).

The model has already refused unknown fields and wrong types. `_networks` checks networks, and `_known` checks what
depends on other reservations.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import Any

import msgspec

from ...errors import Problem
from ...models.documents import Capacity, Container, Data, Reservation, SigningRequest
from ...schema import NOT_SET, brief
from ...words import moment
from ..hosting._networks import check_networks
from ..hosting._offers import AVAILABLE, check_availability, check_option_support
from ..hosting._option_checks import check_options
from ..hosting._plan import plan_of
from ..hosting._sites import check_sites
from ..money._shares import added_amounts
from ..reservation import _formats as formats
from ..reservation._case import Case, Proposal, WorkloadRef, with_fields, workloads_of
from ..reservation._enums import WorkloadKind
from ..reservation._resources import check_capacity, total_of
from ..reservation._settings import Settings
from ._known import KnownEntries

_MAX_NODE_ID_LENGTH = 255  # the maximum length of a node id in bytes of UTF-8, as it is a key in the store
_MAX_SIZES = {WorkloadKind.volume: 2**20, WorkloadKind.zdb: 2**20, WorkloadKind.kubernetes: 255}
"""The largest size of a workload: GiB of disk, or the number of a kubernetes size, which is one byte in nodes."""

_MAX_CAPACITY = {"cpu": 1024, "memory": 2**24}  # the maximum of virtual cores, and of MiB of memory, of one container
_UNSET = frozenset((0, NOT_SET))
_NOT_SEALED = (
    "is not sealed: others could read it, and the node could not; seal it to the node's key with signing.seal, "
    "or leave it empty if the node has no key"
)
_NO_VOLUME_ID = (
    "is neither -<workload id>, for a volume of this reservation as in -3, "
    "nor <reservation id>-<workload id>, for one of another as in 12-3"
)


def check_registration(
    reservation: Reservation, surroundings: KnownEntries, *, now: int, settings: Settings
) -> list[Problem]:
    """Check a new reservation, without looking at other reservations.

    The reservation has both ``json`` and ``data_reservation``. ``surroundings`` has the entries of phonebook and
    directory that it `needs`, and its options.
    """
    known = surroundings  # the parameter's name is released
    data = reservation.data_reservation
    users = known.keys.keys()
    found = known.needs.workloads or workloads_of(data)
    by_id = {each.workload.workload_id: each for each in found}
    return [
        *_user(reservation.customer_tid, users, "customer_tid"),
        *_signing_request(data.signing_request_provision, "signing_request_provision", 0, users, settings),
        *_signing_request(data.signing_request_delete, "signing_request_delete", 1, users, settings),
        *_workload_ids(found, settings.maximum_workloads),
        *(problem for each in found for problem in _workload(each, by_id, known, settings)),
        *(_options(known, found, by_id) if known.needs.options else ()),
        *(_fits_hardware(known, found) if known.hardware else ()),
        *check_networks(data),
        *(check_sites(sites, data, known.availability) if (sites := known.needs.sites) else ()),
        *_expirations(data, now, settings),
        *_private_keys(reservation),
    ]


def check_revision(case: Case, proposal: Proposal, text: str, known: KnownEntries, settings: Settings) -> list[Problem]:
    """Check the text and the data of a revision as `check_registration` would, but only the workloads that it touches.

    What can change at all is checked when the revision is applied.
    """
    found = known.needs.workloads
    limit = settings.maximum_workloads
    touched = {each.workload_id for each in plan_of(case, proposal)}
    # A paused or unapproved node takes no new reservations, but those that it runs can change.
    offers = {node_id: with_fields(each, paused=False, waits=False) for node_id, each in known.availability.items()}
    owners = {each.node_id: case.owner_of(each.node_id) for each in case.placements}
    known = with_fields(known, availability=offers, farmers={**known.farmers, **owners})
    by_id = {each.workload.workload_id: each for each in found}
    changed = [each for each in found if each.workload.workload_id in touched]
    return [
        *([Problem(f"{len(found)} workloads; the most is {limit}", "data_reservation")] if len(found) > limit else ()),
        *(problem for each in changed for problem in _workload(each, by_id, known, settings)),
        *(problem for each in found if each not in changed for problem in _mounts_left(each, by_id)),
        *check_options(known.needs.options, by_id),
        *check_option_support(changed, known.availability),
        *check_networks(proposal.data),
        *check_sites(proposal.sites, proposal.data, known.availability, kept=case.terms.sites),
        *_private_keys(with_fields(case.reservation, json=text, data_reservation=proposal.data)),
    ]


def check_nodes_take(case: Case, proposal: Proposal, known: KnownEntries) -> Iterator[Problem]:
    """Check that the nodes of a revision support changes, and can give the capacity that it adds."""
    touched = {node_id for each in plan_of(case, proposal) for node_id in each.node_ids} - case.lost_nodes()
    added = added_amounts(case, proposal)
    for node_id in sorted(touched):
        node = known.availability.get(node_id, AVAILABLE)
        if "change" not in node.features:
            yield Problem(f"node {node_id!r} cannot change what runs; its farmer has to upgrade it", "data_reservation")
        elif node_id in added and (node.paused or node.waits or known.farmers.get(node_id) != case.owner_of(node_id)):
            why = "its farmer paused it" if node.paused else "it is not approved" if node.waits else "it was sold"
            yield Problem(f"node {node_id!r} gives no more capacity, as {why}", "data_reservation")
    if added and known.hardware:
        yield from _fits_hardware(
            known, [each for each in known.needs.workloads if not added.keys().isdisjoint(each.node_ids)]
        )


def _mounts_left(found: WorkloadRef, by_id: Mapping[int, WorkloadRef]) -> Iterator[Problem]:
    """Check that the volumes of a container that does not change are still there."""
    for index, mount in enumerate(found.workload.volumes if found.kind is WorkloadKind.container else ()):
        if problem := _volume_problem(mount.volume_id, found.workload, by_id):
            yield Problem(problem, f"{found.path}.volumes[{index}].volume_id")


def check_json(text: str) -> list[Problem]:
    """Check that a reservation's json text begins with ``{``, so that no form of signed bytes is read as another."""
    return [] if text.startswith("{") else [Problem("the text that is signed begins with {", "json")]


def check_document_size(
    size: int, settings: Settings, *, what: str = "the reservation", path: str = ""
) -> list[Problem]:
    """Check the size of a reservation or a result; ``what`` names it in the message."""
    limit = settings.maximum_document_bytes
    return [Problem(f"{what} has {size} bytes; the most is {limit}", path)] if size > limit else []


def _options(
    known: KnownEntries, workloads: Sequence[WorkloadRef], by_id: Mapping[int, WorkloadRef]
) -> Iterator[Problem]:
    yield from check_options(known.needs.options, by_id)
    yield from check_option_support(workloads, known.availability)


def _fits_hardware(known: KnownEntries, workloads: Sequence[WorkloadRef]) -> Iterator[Problem]:
    totals = {node_id: total_of(each) for node_id, each in known.hardware.items()}
    return check_capacity(workloads, totals, lambda there, _: f"but its node has {there}", known.roots())


def _user(tid: int, users: Collection[int], path: str) -> Iterator[Problem]:
    if tid == NOT_SET:
        yield Problem("the threebot id is not set", path)
    elif tid not in users:
        yield Problem(f"threebot {tid} is not in the phonebook", path)


def _signing_request(
    request: SigningRequest, name: str, minimum: int, users: Collection[int], settings: Settings
) -> Iterator[Problem]:
    """Check the signers, and that they can reach the quorum. ``minimum`` is the lowest valid quorum."""
    path = f"data_reservation.{name}"
    signers = request.signers
    needed = request.quorum_min
    if len(signers) > settings.maximum_signers:
        yield Problem(f"{len(signers)} signers; the most is {settings.maximum_signers}", f"{path}.signers")
    for position, tid in enumerate(signers):
        yield from _user(tid, users, f"{path}.signers[{position}]")
    distinct = len(set(signers))
    if distinct and not minimum <= needed <= distinct:
        message = (
            f"the quorum of {distinct} signers is {minimum} to {distinct}, but it {formats.describe_number(needed)}"
        )
        yield Problem(message, f"{path}.quorum_min")
    elif not distinct and needed not in _UNSET:
        message = (
            f"a quorum of {needed} without signers cannot be reached; leave it out to let the customer decide alone"
        )
        yield Problem(message, f"{path}.quorum_min")


def _workload_ids(workloads: Sequence[WorkloadRef], maximum: int) -> Iterator[Problem]:
    """Check the number of workloads, and that their ids over all kinds are 1 to n."""
    amount = len(workloads)
    if not amount:
        yield Problem("the reservation has no workloads", "data_reservation")
    elif amount > maximum:
        yield Problem(f"{amount} workloads; the most is {maximum}", "data_reservation")
    wanted = f"the ids of {amount} workloads are 1 to {amount}" if amount > 1 else "the id of a single workload is 1"
    taken: dict[int, WorkloadRef] = {}
    for found in workloads:
        workload_id = found.workload.workload_id
        if not 1 <= workload_id <= amount:
            yield Problem(f"{formats.describe_number(workload_id)}; {wanted}", f"{found.path}.workload_id")
        elif (earlier := taken.setdefault(workload_id, found)) is not found:
            yield Problem(f"is {workload_id}, which {earlier.path} has already", f"{found.path}.workload_id")


def _workload(
    found: WorkloadRef, by_id: Mapping[int, WorkloadRef], known: KnownEntries, settings: Settings
) -> Iterator[Problem]:
    """Check one workload. ``by_id`` has all workloads of the reservation."""
    workload = found.workload
    path = found.path
    yield from _nodes(found, known, settings)
    if known.availability:
        yield from check_availability(found, known.availability)
    for position, aggregator in enumerate(workload.stats_aggregator):
        if not formats.is_port(aggregator.port):
            yield formats.wrong_port(aggregator.port, f"{path}.stats_aggregator[{position}].port")
    for field, text, subpath in _secrets_of(found, settings):
        if isinstance(text, str) and formats.is_open_secret(field, text):
            yield Problem(_NOT_SEALED, f"{path}.{subpath}")
    if found.kind is WorkloadKind.container:
        yield from _container(workload, path, by_id, settings)
        yield from _capacity(workload.capacity, f"{path}.capacity")
    elif found.kind in _MAX_SIZES and (reason := _size_problem(workload.size, _MAX_SIZES[found.kind])):
        yield Problem(reason, f"{path}.size")
    if found.kind is WorkloadKind.kubernetes:
        yield from formats.check_ssh_keys(workload.ssh_keys, f"{path}.ssh_keys")


def _secrets_of(found: WorkloadRef, settings: Settings) -> Iterator[tuple[str, object, str]]:
    """Yield what only the node of a workload may read: the field, its value, and its path in the workload."""
    workload = found.workload
    for position, aggregator in enumerate(workload.stats_aggregator):
        yield "secret", aggregator.secret, f"stats_aggregator[{position}].secret"
    match found.kind:
        case WorkloadKind.container:
            for name, value in workload.secret_environment.items():
                if not _variable_problem(name, value, settings.maximum_environment_bytes):  # one error is enough
                    yield "secret_environment", value, f"secret_environment.{brief(name)}"
        case WorkloadKind.network:
            field = "wireguard_private_key_encrypted"
            for position, resource in enumerate(workload.network_resources):
                yield field, resource.wireguard_private_key_encrypted, f"network_resources[{position}].{field}"
        case WorkloadKind.zdb:
            yield "password", workload.password, "password"
        case WorkloadKind.kubernetes:
            yield "cluster_secret", workload.cluster_secret, "cluster_secret"


def _nodes(found: WorkloadRef, known: KnownEntries, settings: Settings) -> Iterator[Problem]:
    farmer = found.workload.farmer_tid
    is_declared = False
    for index, node_id in enumerate(found.node_ids):
        if not node_id:
            yield Problem("names no node", found.node_path(index), next_step="node list")
        elif len(node_id.encode()) > _MAX_NODE_ID_LENGTH:
            yield Problem(f"a node id has at most {_MAX_NODE_ID_LENGTH} bytes", found.node_path(index))
        elif node_id not in known.farmers:
            is_declared = settings.unknown_nodes == "declared"
            if not is_declared:
                yield Problem(f"node {node_id!r} is not in the directory", found.node_path(index))
    if is_declared and farmer == NOT_SET:
        message = "is not set, and the directory does not know the node: nobody could sign as its farmer"
        yield Problem(message, f"{found.path}.farmer_tid")
    elif is_declared:
        yield from _user(farmer, known.keys.keys(), f"{found.path}.farmer_tid")


def _container(
    container: Container, path: str, by_id: Mapping[int, WorkloadRef], settings: Settings
) -> Iterator[Problem]:
    """Check that a container has what its node needs to start it."""
    if not container.flist:
        yield Problem("is empty; a node cannot start the container without it", f"{path}.flist")
    yield from formats.check_image(container, path)
    if not container.network_connection:
        yield Problem("is empty; a container is in at least one network", f"{path}.network_connection")
    yield from _environment(container.environment, f"{path}.environment", settings)
    yield from _environment(container.secret_environment, f"{path}.secret_environment", settings)
    taken: dict[str, str] = {}
    for index, mount in enumerate(container.volumes):
        where = f"{path}.volumes[{index}]"
        point = formats.read_path(mount.mountpoint)
        if point is None:
            message = f"{mount.mountpoint!r} is not an absolute path in the container, such as /data"
            yield Problem(message, f"{where}.mountpoint")
        elif (earlier := taken.setdefault(point, where)) != where:
            yield Problem(f"{earlier} already has the mountpoint {point}", f"{where}.mountpoint")
        if problem := _volume_problem(mount.volume_id, container, by_id):
            yield Problem(problem, f"{where}.volume_id")


def _environment(environment: Mapping[str, Any], path: str, settings: Settings) -> Iterator[Problem]:
    if len(environment) > settings.maximum_environment_entries:
        yield Problem(f"{len(environment)} entries; the most is {settings.maximum_environment_entries}", path)
    for name, value in environment.items():
        if reason := _variable_problem(name, value, settings.maximum_environment_bytes):
            yield Problem(reason, f"{path}.{brief(name)}")


def _variable_problem(name: str, value: object, maximum: int) -> str:
    """Return why an environment variable is invalid; empty if it is valid."""
    if not isinstance(value, str):
        return f"is of type {type(value).__name__}; the values of an environment are texts"
    if (size := len(value.encode())) > maximum:
        return f"{size} bytes; the most is {maximum}"
    if not name or "=" in name or "\0" in name + value:
        return "this is not a valid variable: its name is empty or has a =, or there is a zero byte"
    return ""


def _volume_problem(volume_id: str, container: Container, by_id: Mapping[int, WorkloadRef]) -> str:
    """Return why a container cannot mount a volume; empty if it can, or if the volume is in another reservation."""
    local = formats.local_workload_id(volume_id)
    if local is None:
        return "" if formats.read_gwid(volume_id) else _NO_VOLUME_ID
    found = by_id.get(local)
    if found is None:
        return f"there is no workload {local} in this reservation"
    if found.kind != WorkloadKind.volume:
        return f"workload {local} is of kind {found.kind.name}, not a volume"
    node_id = found.workload.node_id
    if node_id != container.node_id:
        return f"volume -{local} is on node {node_id!r}, but the container is on node {container.node_id!r}"
    return ""


def _capacity(capacity: Capacity, path: str) -> Iterator[Problem]:
    # If it is 0 or not set, there is a default: existing clients do not send the field.
    for field, maximum in _MAX_CAPACITY.items():
        amount = getattr(capacity, field)
        if amount < 0:
            yield Problem(f"is {amount}; it cannot be negative", f"{path}.{field}")
        elif maximum < amount != NOT_SET:
            yield Problem(f"is {amount}; the largest is {maximum}", f"{path}.{field}")


def _size_problem(size: int, maximum: int) -> str:
    if size == NOT_SET:
        return "is not set"
    if size <= 0:
        return f"is {size}; a size is more than 0"
    return f"is {size}; the largest is {maximum}" if size > maximum else ""


def _expirations(data: Data, now: int, settings: Settings) -> Iterator[Problem]:
    """``now < expiration_provisioning <= expiration_reservation <= now + maximum``."""
    latest = now + settings.maximum_duration
    provisioning = data.expiration_provisioning
    reservation = data.expiration_reservation
    if provisioning in _UNSET:
        yield Problem("is not set", "data_reservation.expiration_provisioning")
    elif provisioning <= now:
        message = f"{moment(provisioning)} has passed: it is {moment(now)}"
        yield Problem(message, "data_reservation.expiration_provisioning")
    if reservation in _UNSET:
        yield Problem("is not set", "data_reservation.expiration_reservation")
        return
    if reservation < provisioning and provisioning not in _UNSET:
        message = f"{moment(reservation)} is before expiration_provisioning, {moment(provisioning)}"
        yield Problem(message, "data_reservation.expiration_reservation")
    if reservation > latest:
        message = f"{moment(reservation)} is too far away: the latest is {moment(latest)}"
        yield Problem(message, "data_reservation.expiration_reservation")


def _private_keys(reservation: Reservation) -> list[Problem]:
    """Find private keys that others could read, also in signed fields that the model does not have."""
    signed = list(formats.check_private_keys(reservation.json, "json"))
    return signed and (list(formats.check_private_keys(reservation.data_reservation, "data_reservation")) or signed)


_ABSENT = object()


def same_data(a: object, b: object) -> str | None:
    """Compare two documents, or two parts of them. The order of keys makes no difference; that of lists does.

    Returns:
        None if they are the same; otherwise the path of the first field that differs, as
        ``containers[0].environment.HOME``.
    """
    path = next(_differences(msgspec.to_builtins(a), msgspec.to_builtins(b), ""), None)
    return None if path is None else brief(path.removeprefix("."))


def _differences(a: object, b: object, path: str) -> Iterator[str]:
    if isinstance(a, dict) and isinstance(b, dict):
        for name in dict.fromkeys((*a, *b)):
            yield from _differences(a.get(name, _ABSENT), b.get(name, _ABSENT), f"{path}.{name}")
    elif isinstance(a, list | tuple) and isinstance(b, list | tuple):
        for index, (one, other) in enumerate(zip_longest(a, b, fillvalue=_ABSENT)):
            yield from _differences(one, other, f"{path}[{index}]")
    elif type(a) is not type(b) or a != b:
        yield path
