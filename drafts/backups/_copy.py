"""The order of the same app on another node: its images, sizes, secrets and public names, in a new network."""

import json
from collections.abc import Collection, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass
from functools import cached_property

import msgspec

from ...errors import Conflict, Problem
from ...models.manager import Manager
from ...models.replies import FoundNode
from ...rules import SOURCE_PREFIX, RegistryLogin, Restore, Site, is_below
from ..finishing._secret_digests import Entry, move_digests
from ..inputs._options import WrittenOptions
from ..inputs._site_syntax import Publication
from ..inputs._spec import Spec, WorkloadSpec
from ..inputs._types import Fields
from ..placement._gateways import Gateways
from ..placement._nodes import is_online
from ..revisions._base import Version
from ..revisions._matching import FIXED_KINDS
from ..revisions._rollback import pin_image
from ._container import Backups, write_login
from ._originals import Original
from ._repository import Repository

SIGNERS = ("signing_request_provision", "signing_request_delete")

_OF_THE_NODE = ("node_id", "farmer_tid", "network_connection", "type")
_OF_THE_REVISION = ("workload_id", "sealed", "secrets", "attempt", "pull", "stopped")


@dataclass(frozen=True)
class Copy:
    """A copy of an app. Its ``stopped`` and ``sites`` have the ids of the original."""

    original: Original
    stopped: Collection[int]  # the containers that do not start
    sites: Sequence[Site] = ()

    def make_spec(self) -> Spec:
        """Return its order without the backup container. Raise `Conflict` for what cannot be copied."""
        version = self.original.version
        services = version.services.values()
        volumes = version.of("volumes").values()
        containers = [self._copy_container(index, service) for index, service in enumerate(services)]
        disks = [_copy_workload("volumes", index, volume, {}, {}) for index, volume in enumerate(volumes)]
        for workload in (*containers, *disks):
            workload.fields["workload_id"] = self._ids[workload.fields["workload_id"]]
        remarks = []
        if any(version.data[kind] for kind in FIXED_KINDS):
            remarks.append("Warning: its 0-db and its Kubernetes machines are not copied.")
        if jobs := [job.options.get("name", "one without a name") for job in services if "restart" in job.options]:
            remarks.append(f"Its jobs run again there: {', '.join(jobs)}.")
        if version.devices:
            remarks.append("Its network is new, so your devices need new files.")
        terms = {"description": version.data["description"]}
        if self.original.is_from_here:
            terms |= {request: deepcopy(version.data[request]) for request in SIGNERS}
        elif any(version.data[request]["signers"] for request in SIGNERS):
            remarks.append("Warning: it gets no co-signers, as this server does not know the original.")
        return Spec(workloads=[*containers, *disks], terms=terms, remarks=remarks)

    def make_backup(self, backups: Backups, restore: Restore, source: Repository) -> Entry:
        """Return its backup container, which has the settings and the folders of the original's."""
        container = backups.apply(None)
        if old := self.original.version.backup:
            digest = self.original.images.get(old.fields["workload_id"], "")
            container.fields["flist"] = backups.image or pin_image(old.fields["flist"], digest)
            container.fields["capacity"] = deepcopy(old.fields["capacity"])
            container.fields["volumes"] = self._copy_mounts(old)
            container.options["backup"] = old.options["backup"] | container.options["backup"]
        container.options["restore"] = msgspec.to_builtins(restore)
        write_login(container, source, str, SOURCE_PREFIX)
        return container

    @cached_property
    def _ids(self) -> dict[int, int]:
        return renumber(self.original.version)

    def _copy_mounts(self, container: Entry) -> list[Fields]:
        volumes = {f"-{old}": f"-{new}" for old, new in self._ids.items()}
        mounts = container.fields["volumes"]
        if foreign := [mount["volume_id"] for mount in mounts if mount["volume_id"] not in volumes]:
            error = Conflict(f"the app mounts volume {foreign[0]} of another reservation, which is not copied")
            error.add_note("Order it without that mount with up --name --backup, and get its data with restore --from.")
            raise error
        return [mount | {"volume_id": volumes[mount["volume_id"]]} for mount in mounts]

    def _copy_container(self, index: int, service: Entry) -> WorkloadSpec:
        original = self.original
        number = service.fields["workload_id"]
        name = service.options.get("name", f"container {number}")
        boxes = service.fields["secret_environment"]
        secrets = {variable: original.unseal(box, name) for variable, box in boxes.items()}
        hidden = json.loads(original.unseal(service.options["sealed"], name)) if "sealed" in service.options else {}
        if "registry_login" in hidden:
            hidden["registry_login"] = RegistryLogin(**hidden["registry_login"])
        copy = _copy_workload("containers", index, service, secrets, hidden)
        copy.fields["volumes"] = self._copy_mounts(service)
        copy.fields["flist"] = pin_image(service.fields["flist"], original.images.get(number, ""))
        if any(connection["public_ip6"] for connection in service.fields["network_connection"]):
            copy.fields["network_connection"] = [{"public_ip6": True}]
        for site in self.sites:
            if site.workload_id == number:
                publication = Publication(site.name, site.port, site.node_id, origin=Problem("", site.name))
                copy.fields.setdefault("publish", []).append(publication)
        copy.options.public["secrets"] = move_digests(service)
        if number in self.stopped:
            copy.options.public["stopped"] = True
        return copy


def renumber(version: Version) -> dict[int, int]:
    """Return the id that each volume and service has in a copy. Revisions leave gaps, which an order cannot have."""
    numbers = [*sorted(version.of("volumes")), *sorted(version.services)]
    return {old: new for new, old in enumerate(numbers, 1)}


def _copy_workload(
    kind: str, index: int, old: Entry, secrets: Mapping[str, str], hidden: dict[str, object]
) -> WorkloadSpec:
    fields = {name: deepcopy(value) for name, value in old.fields.items() if name not in _OF_THE_NODE}
    public = {name: deepcopy(value) for name, value in old.options.items() if name not in _OF_THE_REVISION}
    return WorkloadSpec(
        kind,
        index,
        fields,
        names=[public["name"]] if "name" in public else [],
        stated=("cpu", "memory", "size"),
        options=WrittenOptions(public, hidden),
        secrets=secrets,
    )


def move_sites(
    manager: Manager, sites: Sequence[Site], requested: str, dead: Collection[str] = ()
) -> tuple[list[Site], list[str]]:
    """Return the public names of a copy, and warnings. Each stays at its gateway, unless that is dead or offline.

    ``requested`` is as `Requirements.gateway`.
    """
    if not sites:
        return [], []
    known = {node.node_id: node for node in manager.nodes_find(gateways=True).nodes}
    usable = [node for node in known.values() if is_online(node) and node.approved and node.node_id not in dead]
    if requested:
        usable = [known[node_id] for node_id in Gateways(manager, (), requested).used]
    moved = []
    warnings = []
    for site in sites:
        if not usable:
            warnings.append(f"Warning: {site.name} is not published there, as it has no gateway. --gateway names one.")
            continue
        new = _move_site(site, usable, known.get(site.node_id))
        if new.name != site.name:
            warnings.append(f"Warning: {site.name} stays with its gateway. The app gets {new.name}.")
        elif new != site:
            warnings.append(f"Warning: {site.name} gets another gateway, and its DNS record has to lead there.")
        if site.node_id not in known:
            warnings.append(f"If {site.name} is no domain of yours, it is lost with its gateway; publish another name.")
        moved.append(new)
    return moved, warnings


def _move_site(site: Site, usable: Sequence[FoundNode], old: FoundNode | None) -> Site:
    gateway = max(usable, key=lambda node: (node.node_id == site.node_id, is_below(site.name, node.gateway)))
    name = site.name
    if old and is_below(name, old.gateway):
        name = name.removesuffix(old.gateway) + gateway.gateway
    return Site(name, site.port, site.workload_id, gateway.node_id)
