"""Fills in the defaults of a reservation: workload ids, quorums, networks, addresses and the signing deadline."""

import re
from collections.abc import Iterable, Iterator, Mapping
from ipaddress import ip_address, ip_network
from itertools import count, islice
from typing import Any, cast

from ...common.words import DAY
from ...errors import InputError, NotFound, Problem
from ...models.documents import Connection, Container, Data, Kubernetes, Network, Volume, Zdb
from ...models.manager import Manager
from ...schema import NOT_SET, Registry, near_miss, to_dict
from ._lookup import gwid_of
from ._site_syntax import Publication

DATA = "data_reservation"
DATA_MODEL = "tfgrid.workloads.reservation.data.1"
"""The URL of the model of a reservation's data."""
KINDS = ("containers", "volumes", "zdbs", "networks", "kubernetes")
SECRET_FIELDS = {"containers": "secret_environment", "zdbs": "password", "kubernetes": "cluster_secret"}
"""The field that holds what is sealed to a workload's node, by the list of the workload."""
PROVISIONING = DAY  # the default deadline for the signatures of a reservation, in seconds
PAYING = 7 * DAY  # the default deadline if it has to be paid, too

NO_ADDRESS = "0.0.0.0"  # noqa: S104 - nothing listens on it


def complete(
    registry: Registry, reservation: Mapping[str, Any], now: int, taken: Iterable[tuple[str, str]] = ()
) -> dict[str, Any]:
    """Fill in the fields that the data of a reservation leaves out.

    Workloads are numbered in the order of the fields. A reservation with signed ``json`` is returned unchanged.
    ``taken`` has the ``(network name, address)`` pairs that are in use. The public names of containers become the list
    ``publish``.
    """
    if reservation.get("json"):
        return dict(reservation)
    written = reservation.get(DATA, {})
    data = fill_defaults(registry, written, now, taken)
    sites = [
        {
            "name": publication.name,
            "port": publication.port,
            "workload_id": data.containers[at].workload_id,
            "node_id": publication.gateway,
        }
        for at, publication in names_in(written)
    ]
    return {**reservation, DATA: to_dict(data) | ({"publish": sites} if sites else {})}


def fill_defaults(
    registry: Registry, written: Mapping[str, Any], now: int, taken: Iterable[tuple[str, str]] = ()
) -> Data:
    """Return the data of a reservation with its defaults, as `complete` describes them, and without public names."""
    data: Data = registry.get(DATA_MODEL).convert(_without_names(written), path=DATA, now=now)
    kinds = sorted(KINDS, key=[*written, *KINDS].index)
    workloads: list[Container | Volume | Zdb | Network | Kubernetes] = [
        workload for kind in kinds for workload in getattr(data, kind)
    ]
    ids = {workload.workload_id for workload in workloads}
    free = (number for number in count(1) if number not in ids)
    for workload in workloads:
        if workload.workload_id == NOT_SET:
            workload.workload_id = next(free)
    for request in (data.signing_request_provision, data.signing_request_delete):
        if request.signers and request.quorum_min == NOT_SET:
            request.quorum_min = len(set(request.signers))
    _connect(data, taken)
    _mount(data)
    if data.expiration_reservation and not data.expiration_provisioning:
        data.expiration_provisioning = min(now + PROVISIONING, data.expiration_reservation)
    return data


def compute_payment_deadline(now: int, expiry: int) -> int:
    """Return the default ``expiration_provisioning`` of a reservation that has to be paid."""
    return min(now + PAYING, expiry)


def names_in(written: Mapping[str, Any]) -> list[tuple[int, Publication]]:
    """Return ``(container index, public name)`` pairs, in the order of the list ``publish``."""
    containers = enumerate(written.get("containers") or ())
    return [(at, name) for at, each in containers if isinstance(each, Mapping) for name in each.get("publish", ())]


def _without_names(written: Mapping[str, Any]) -> Mapping[str, Any]:
    if not names_in(written):
        return written
    containers = [{key: value for key, value in each.items() if key != "publish"} for each in written["containers"]]
    return {**written, "containers": containers}


def mount_by_name(manager: Manager, data: dict[str, Any], names: Mapping[str, int]) -> list[Problem]:
    """Replace the volume names in the mounts of completed data by ids. Return an error for each unknown name.

    ``names`` has the index of each volume by its name. ``7/data`` is a volume of reservation 7.
    """
    ids = {name.lower(): f"-{data['volumes'][at]['workload_id']}" for name, at in names.items()}
    problems = []
    for position, container in enumerate(data["containers"]):
        for index, mount in enumerate(container["volumes"]):
            name = mount["volume_id"]
            path = f"{DATA}.containers[{position}].volumes[{index}].volume_id"
            try:
                mount["volume_id"] = ids.get(name.lower()) or gwid_of(manager, name)
            except (InputError, NotFound) as error:
                problems.append(Problem(error.message, path))
            if mount["volume_id"] == name and re.fullmatch(r"[^/]*[A-Za-z][^/]*", name):
                advice = near_miss(name, names) or "; give its entry under volumes this name"
                problems.append(Problem(f'no volume has the name "{name}"{advice}', path))
    return problems


def _mount(data: Data) -> None:
    """Let mounts that name no volume use the only volume on their node."""
    for container in data.containers:
        volumes = [volume for volume in data.volumes if volume.node_id == container.node_id]
        for mount in container.volumes:
            if not mount.volume_id and len(volumes) == 1:
                mount.volume_id = f"-{volumes[0].workload_id}"


def _connect(data: Data, others: Iterable[tuple[str, str]]) -> None:
    """Put workloads that name no network into the only one, and give them free addresses there."""
    if len(data.networks) == 1:
        name = data.networks[0].name
        for container in data.containers:
            if not container.network_connection:
                # The assignment converts plain data to a connection with the model's defaults.
                container.network_connection = [cast("Connection", {})]
        for _, member in _members(data):
            member.network_id = member.network_id or name
    if all(member.ipaddress != NO_ADDRESS for _, member in _members(data)):
        return  # ``others`` can cost a list of all reservations of the customer
    addresses = {  # without the first, which is the node's own
        (network.name, resource.node_id): islice(ip_network(resource.iprange, strict=False).hosts(), 1, None)
        for network in data.networks
        for resource in network.network_resources
    }
    taken: set[tuple[str, object]] = {(member.network_id, ip_address(member.ipaddress)) for _, member in _members(data)}
    taken |= {(name, ip_address(address)) for name, address in others}
    for node_id, member in _members(data):
        if member.ipaddress == NO_ADDRESS:
            behind = addresses.get((member.network_id, node_id), iter(()))
            free = (address for address in behind if (member.network_id, address) not in taken)
            member.ipaddress = str(next(free, NO_ADDRESS))


def _members(data: Data) -> Iterator[tuple[str, Connection | Kubernetes]]:
    """Yield everything that has an address in a network, with its node."""
    for container in data.containers:
        for connection in container.network_connection:
            yield container.node_id, connection
    for machine in data.kubernetes:
        yield machine.node_id, machine
