"""Matches the workloads of a `Spec` to those of a reservation, and carries over ids, nodes, addresses and sizes."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from copy import deepcopy
from dataclasses import replace
from itertools import count
from typing import Final, NamedTuple

from ...errors import Problem
from ...models.documents import Data
from ...models.manager import Manager
from ...rules import registry_of
from ...schema import NOT_SET
from ..building._names import read_fingerprint
from ..fields import ContainerFields, VolumeFields, WrittenContainer, WrittenVolume
from ..images._checks import RegistryLogins, StoredLogins
from ..inputs._defaults import DATA, KINDS
from ..inputs._order_file import MOMENTS
from ..inputs._spec import LEAST_SIZE, LocalInput, Spec, WorkloadSpec
from ..inputs._types import as_written
from ._base import RevisionBase
from ._endpoints import renew_endpoints
from ._entries import ContainerEntry, VolumeEntry
from ._mounts import choose_disk_type

FIXED_KINDS: Final = ("zdbs", "kubernetes")
_LOGIN = "registry_login"

type _Container = WrittenContainer | ContainerFields
type _Volume = WrittenVolume | VolumeFields


class _Traits(NamedTuple):
    """The names, id, addresses and image by which a container or volume in a file is matched to a running one."""

    names: list[str]  # in lower case: its name, and others that it may have had
    workload_id: int | None
    addresses: frozenset[str] = frozenset()
    image: str | None = None

    @property
    def is_anonymous(self) -> bool:
        return not (self.names or self.workload_id or self.addresses)


_CRITERIA: Sequence[Callable[[_Traits, _Traits], bool]] = (
    lambda new, old: any(name in old.names for name in new.names[:1]),
    lambda new, old: any(name in old.names for name in new.names),
    lambda new, old: not new.addresses.isdisjoint(old.addresses),
    lambda new, old: new.workload_id == old.workload_id,
    lambda new, old: new.is_anonymous and not old.names and new.image == old.image,
    lambda new, old: new.is_anonymous and not old.names,
)
"""The signs that a workload of the file is one of the reservation, the strongest first."""


class RevisionMatch:
    """Matches the workloads in an app's file to the running ones, and carries over ids, nodes and addresses.

    A spec, matched to a running reservation. ``model`` is its data with the defaults of a new reservation.

    Containers are matched by name, then by address, then by an explicit id; volumes by name, then by an explicit id.
    A workload with none of these is matched only if there is one candidate. The order in the file never matters.

    Attributes:
        data: the file's fields plus those carried over; without 0-dbs and Kubernetes machines, which never change.
        containers: the containers in ``data``.
        earlier_containers: the matched containers of the reservation, by their index in the file.
        problems: an error for each workload that cannot be matched, and each image that is missing.
    """

    def __init__(self, manager: Manager, spec: Spec, model: Data, present: RevisionBase) -> None:
        self._manager = manager
        self._spec = spec
        self._present = present
        self.problems = list[Problem]()
        self.data = deepcopy(spec.as_data())
        self._written = as_written(self.data)
        self.containers = self._written.get("containers") or []
        self._volumes = self._written.get("volumes") or []
        self._written["containers"] = self.containers
        self._written["volumes"] = self._volumes
        self.earlier_containers = self._match_containers()
        self._earlier_volumes = self._match_volumes()
        self._assign_ids()
        self._update_mounts(model)
        self._complete_containers()
        self._complete_volumes()
        self._drop_fixed_workloads(model)
        self._keep_terms()
        self._keep_networks()
        self._check_images()

    def has_new_image(self) -> bool:
        """Return whether a container has an image that none of the reservation has."""
        current_images = {container["flist"] for container in self._present.current.data["containers"]}
        return any(container.get("flist") not in current_images for container in self.containers)

    def _match_containers(self) -> dict[int, ContainerEntry]:
        services = self._present.latest_services()
        new = [_describe_container(self.containers[spec.index], spec.names) for spec in self._spec.select("containers")]
        old = {service.id: _describe_container(service.fields, [service.name]) for service in services.values()}
        return {index: services[workload_id] for index, workload_id in self._match("container", new, old).items()}

    def _match_volumes(self) -> dict[int, VolumeEntry]:
        volumes = self._present.current.volumes | self._present.newest.volumes
        new = [_describe_workload(self._volumes[spec.index], spec.names) for spec in self._spec.select("volumes")]
        old = {volume.id: _describe_workload(volume.fields, [volume.name]) for volume in volumes.values()}
        return {index: volumes[workload_id] for index, workload_id in self._match("volume", new, old).items()}

    def _match(self, noun: str, new: Sequence[_Traits], old: Mapping[int, _Traits]) -> dict[int, int]:
        """Pair the workloads that match each other and nothing else. Return their ids, by their index in the file."""
        unmatched_new = dict(enumerate(new))
        unmatched_old = dict(old)
        pairs = {}
        for is_same in _CRITERIA:
            candidates = {}
            for index, traits in unmatched_new.items():
                candidates[index] = [old_id for old_id in unmatched_old if is_same(traits, old[old_id])]
            claims = Counter(old_id for old_ids in candidates.values() for old_id in old_ids)
            for index, old_ids in candidates.items():
                if len(old_ids) == 1 and claims[old_ids[0]] == 1:
                    pairs[index] = old_ids[0]
                    del unmatched_new[index]
                    del unmatched_old[old_ids[0]]
        choices = " or ".join(str(old_id) for old_id, traits in unmatched_old.items() if not traits.names)
        for index, traits in unmatched_new.items():
            if choices and traits.is_anonymous:
                reason = f"has no name, so it is not clear which {noun} of {self._present.label} it is"
                message = f"{reason}; give it its workload_id, {choices}"
                self.problems.append(Problem(message, f"{DATA}.{noun}s[{index}]"))
        return pairs

    def _assign_ids(self) -> None:
        """Give each workload the id of its match. A new workload keeps an explicit id that was never used."""
        workloads: list[_Container | _Volume] = [*self.containers, *self._volumes]
        ids = {index: container.id for index, container in self.earlier_containers.items()}
        ids |= {len(self.containers) + index: volume.id for index, volume in self._earlier_volumes.items()}
        for position, workload in enumerate(workloads):
            explicit_id = workload.get("workload_id") or 0
            if explicit_id > self._present.last_id and explicit_id not in ids.values():
                ids.setdefault(position, explicit_id)
        free_ids = (number for number in count(self._present.last_id + 1) if number not in ids.values())
        for position, workload in enumerate(workloads):
            workload["workload_id"] = ids.get(position) or next(free_ids)

    def _update_mounts(self, model: Data) -> None:
        """Let mounts refer to the ids that the volumes have got."""
        references = {}
        for in_file, volume in zip(model.volumes, self._volumes, strict=True):
            references[f"-{in_file.workload_id}"] = f"-{volume.get('workload_id')}"
        for container in self.containers:
            for mount in container.get("volumes") or ():
                if reference := references.get(mount.get("volume_id") or ""):
                    mount["volume_id"] = reference

    def _complete_containers(self) -> None:
        for spec in self._spec.select("containers"):
            container = self.containers[spec.index]
            if old := self.earlier_containers.get(spec.index):
                _carry_over_container(container, old.fields, spec.stated)
            else:
                self._choose_node(container)

    def _complete_volumes(self) -> None:
        for spec in self._spec.select("volumes"):
            volume = self._volumes[spec.index]
            if old := self._earlier_volumes.get(spec.index):
                _carry_over_volume(volume, old.fields, spec.stated)
                continue
            self._choose_node(volume)
            node_id = volume.get("node_id") or ""
            if volume.get("type") is None and node_id in self._list_nodes():
                volume["type"] = choose_disk_type(self._manager, node_id, volume.get("size") or 1)

    def _choose_node(self, workload: _Container | _Volume) -> None:
        """Put a new workload on the reservation's node. If there are several, the server asks for a ``node_id``."""
        node_ids = self._list_nodes()
        if not workload.get("node_id") and len(node_ids) == 1:
            workload["node_id"] = node_ids.pop()

    def _list_nodes(self) -> set[str]:
        """Return the nodes of the reservation. One that has only the network counts only if there is no other."""
        node_ids = set[str]()
        for kind in ("containers", "volumes", "zdbs", "kubernetes"):
            for workload in self._present.current.data[kind]:
                node_ids.add(workload["node_id"])
        return node_ids or {status.node_id for status in self._present.reply.status.workloads}

    def _drop_fixed_workloads(self, model: Data) -> None:
        """Take the 0-dbs and the Kubernetes machines out of the data, and report them if they have changed."""
        for kind in FIXED_KINDS:
            current_sizes = sorted(workload["size"] for workload in self._present.current.data[kind])
            if sorted(workload.size for workload in getattr(model, kind)) != current_sizes:
                message = f"cannot change; {self._present.label} keeps the {len(current_sizes)} that it has"
                self.problems.append(Problem(message, f"{DATA}.{kind}"))
            self.data.pop(kind, None)

    def _keep_terms(self) -> None:
        """Keep the deadlines, and the other fields beside the workloads unless the file has them."""
        for name, value in self._present.current.data.items():
            if name in MOMENTS or (name not in KINDS and _is_missing(self.data.get(name))):
                self.data[name] = deepcopy(value)

    def _keep_networks(self) -> None:
        current_networks = deepcopy(self._present.current.data["networks"])
        if self._present.runs:  # before that, it cannot change
            for current in current_networks:
                renew_endpoints(current, self._manager.directory.get_node)
        networks = self._written.get("networks") or current_networks
        self._written["networks"] = networks
        ids = {network["name"]: network["workload_id"] for network in current_networks}
        for position, network in enumerate(networks):
            if workload_id := ids.get(network.get("name") or ""):
                network["workload_id"] = workload_id
            else:
                message = f"cannot be added; {self._present.label} has {', '.join(ids) or 'none'}"
                self.problems.append(Problem(message, f"{DATA}.networks[{position}]"))

    def _check_images(self) -> None:
        for spec in self._spec.select("containers"):
            if not self.containers[spec.index].get("flist"):
                self.problems += [need.refusal for need in spec.needs if need.label == "image" and need.refusal]


def _describe_workload(workload: _Container | _Volume, names: Sequence[str]) -> _Traits:
    return _Traits([name.lower() for name in names if name], workload.get("workload_id"))


def _describe_container(container: _Container, names: Sequence[str]) -> _Traits:
    addresses = set()
    for connection in container.get("network_connection") or ():
        if address := connection.get("ipaddress"):
            addresses.add(str(address))
    return _describe_workload(container, names)._replace(addresses=frozenset(addresses), image=container.get("flist"))


def _carry_over_container(container: _Container, old: ContainerFields, stated: Collection[str]) -> None:
    """Give a container the node, the image, the addresses and the sizes that it has, unless the file has others."""
    _carry_over_node(container, old)
    container["flist"] = container.get("flist") or old["flist"]
    if connections := container.get("network_connection"):
        for connection, old_connection in zip(connections, old["network_connection"], strict=False):
            connection["network_id"] = connection.get("network_id") or old_connection["network_id"]
            connection["ipaddress"] = connection.get("ipaddress") or old_connection["ipaddress"]
    else:
        container["network_connection"] = deepcopy(old["network_connection"])
    if capacity := container.get("capacity"):
        for resource in ("cpu", "memory"):
            if resource not in stated:
                capacity[resource] = old["capacity"][resource]
    else:
        container["capacity"] = old["capacity"].copy()


def _carry_over_volume(volume: _Volume, old: VolumeFields, stated: Collection[str]) -> None:
    """Give a volume the node, the kind of disk and the size that it has, unless the file has others."""
    _carry_over_node(volume, old)
    if _is_missing(volume.get("type")):
        volume["type"] = old["type"]
    if LEAST_SIZE in stated:
        volume["size"] = max(volume.get("size") or 0, old["size"])
    elif "size" not in stated:
        volume["size"] = old["size"]


def _carry_over_node(workload: _Container | _Volume, old: ContainerFields | VolumeFields) -> None:
    if _is_missing(workload.get("node_id")):
        workload["node_id"] = old["node_id"]
    if _is_missing(workload.get("farmer_tid")):
        workload["farmer_tid"] = old.get("farmer_tid", NOT_SET)


def _is_missing(value: object) -> bool:
    """Return whether a file gives no value for a field. The number 0 is a value."""
    return value in (None, "", [])


def keep_logins(spec: Spec, matching: RevisionMatch, logins: RegistryLogins) -> Spec:
    """Return a spec whose containers keep their registry logins.

    One that this computer lacks becomes a `LocalInput`.
    """
    return replace(spec, workloads=[_keep_login(workload, matching, logins) for workload in spec.workloads])


def _keep_login(container: WorkloadSpec, matching: RevisionMatch, logins: RegistryLogins) -> WorkloadSpec:
    old = matching.earlier_containers.get(container.index)
    if container.kind != "containers" or old is None or _LOGIN not in old.digests:
        return container
    image = matching.containers[container.index].get("flist") or ""
    is_refused = container.options.outline.get(_LOGIN) is False
    is_written = any(need.label == _LOGIN for need in container.needs)
    if is_refused or is_written or registry_of(image) != registry_of(old.fields["flist"]):
        return container
    is_built = bool(read_fingerprint(image))  # then the stored login can push, and must not replace one that cannot
    has_login = registry_of(image) in logins.given or bool(not is_built and StoredLogins(logins).find(image))
    needs = list(container.needs)
    if not has_login:
        lacking = f"--registry-login for {registry_of(image)}" if is_built else f"your login at {registry_of(image)}"
        needs.append(LocalInput(_LOGIN, lacking, {}, (lacking,)))
    return replace(container, options=replace(container.options, sends_login=has_login), needs=needs)
