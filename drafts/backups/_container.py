"""The container that takes the backups of an app. No file describes it, and each revision carries it along."""

import base64
from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace

import msgspec

from ...errors import InputError
from ...models.documents import Data
from ...models.manager import Manager
from ...rules import SOURCE_PREFIX, VOLUMES_FOLDER, EmbeddedFile, WorkloadOptions, workloads_of
from ...rules.reservation._backups import DEFAULT_KEEP_DAYS
from ...schema import NOT_SET
from ...signing import Key
from ..fields import ContainerFields, OptionFields, WrittenContainer, WrittenData
from ..inputs._options import WrittenOptions
from ..inputs._requirements import image_address
from ..inputs._spec import Spec, WorkloadSpec
from ..inputs._types import RevisionFields, SignedFields, as_written_container
from ..revisions._base import RevisionBase, complete_data
from ..revisions._entries import (
    ContainerEntry,
    TypedEntry,
    as_container,
    find_free_name,
    list_names,
    list_revisable_ids,
)
from ..sealing._kept import Kept, open_copy
from ..sealing._secret_digests import Entry
from ._repository import CERTIFICATE, Repository

BACKUP_IMAGE = "restic/restic:0.18.1"

Seal = Callable[[str], str]
"""Seals a secret to the node. A new reservation has none yet, so there it is `str`, and `plan` seals."""


@dataclass(frozen=True)
class BackupConfig:
    """The resolved settings for an app's backup container: restic repository, interval, retention and limits.

    What is None, 0 or empty stays as it is, or gets its default.
    """

    repository: Repository | None = None
    every: int = 0  # seconds
    max_pause: float = 0  # seconds
    image: str = ""  # its full address
    keep_days: int = 0
    memory: int = 0  # MiB

    def apply(self, old: ContainerEntry | None, seal: Seal = str) -> ContainerEntry:
        """Return the backup container with these settings. A new one has no id, node, address or mounts yet."""
        container = deepcopy(old) or _make_container()
        settings = container.options.setdefault("backup", {"to": ""})
        if self.repository:
            settings["to"] = self.repository.url
            write_login(container, self.repository, seal)
        if self.every:
            settings["every"] = self.every
        if self.max_pause:
            settings["max_pause"] = self.max_pause
        if self.keep_days == DEFAULT_KEEP_DAYS:
            settings.pop("keep_days", None)  # nodes without the feature refuse the field
        elif self.keep_days:
            settings["keep_days"] = self.keep_days
        if self.memory:
            container.fields["capacity"]["memory"] = self.memory
        if self.image:
            container.fields["flist"] = self.image
        return container


def _make_container() -> ContainerEntry:
    fields: ContainerFields = {
        "workload_id": NOT_SET,
        "node_id": "",
        "flist": image_address(BACKUP_IMAGE),
        "hub_url": "",
        "environment": {},
        "secret_environment": {},
        "entrypoint": "",
        "interactive": False,
        "volumes": [],
        "network_connection": [],
        "stats_aggregator": [],
        "farmer_tid": NOT_SET,
        "capacity": {"cpu": 1, "memory": 512},
    }
    return TypedEntry(fields, {"name": "backup", "millicores": 250})


def write_login(container: ContainerEntry, repository: Repository, seal: Seal, prefix: str = "") -> None:
    """Give the container what opens its own repository, or with `SOURCE_PREFIX`, the one to restore from."""
    fields = container.fields
    options = container.options
    boxes = fields["secret_environment"]
    for name in [name for name in boxes if name.startswith(SOURCE_PREFIX) == bool(prefix)]:
        del boxes[name]
    boxes.update({f"{prefix}{name}": seal(text) for name, text in repository.variables.items()})
    options.pop("secrets", None)
    path = _locate_certificate(prefix)
    options.get("files", {}).pop(path, None)
    fields["environment"].pop(f"{prefix}{CERTIFICATE}", None)
    if repository.certificate:
        options.setdefault("files", {})[path] = {"content": base64.b64encode(repository.certificate).decode()}
        fields["environment"][f"{prefix}{CERTIFICATE}"] = path


def read_repository(container: ContainerEntry | None, copies: Kept, keys: Sequence[Key]) -> Repository | None:
    """Return the repository that a container writes to; None if there is none, or these keys cannot open it."""
    if container is None:
        return None
    options = msgspec.convert(container.options, WorkloadOptions)
    if options.backup is None:
        return None
    variables = {}
    for name, box in container.fields["secret_environment"].items():
        if not name.startswith(SOURCE_PREFIX):
            text = open_copy(copies, box, keys)
            if text is None:
                return None
            variables[name] = text
    certificate = options.files.get(_locate_certificate(""), EmbeddedFile(b""))
    return Repository(options.backup.to, variables, certificate.content)


def _locate_certificate(prefix: str) -> str:
    return f"/etc/restic/{prefix.lower()}authority.pem"


def add_to_spec(spec: Spec, model: Data, backup: Entry) -> Spec:
    """Return a new order with a backup container. ``model`` is its data so far, whose workloads keep their ids."""
    services = spec.select("containers")
    if not services:
        raise InputError("needs an app with containers", path="--backup")
    container = as_container(backup)
    secrets = container.fields["secret_environment"]
    fields = _place_beside(container.fields, as_written_container(services[0].fields))
    fields["workload_id"] = max(ref.workload_id for ref in workloads_of(model)) + 1
    fields["secret_environment"] = dict.fromkeys(secrets, "")
    options = WrittenOptions(dict(container.options))
    added = WorkloadSpec(
        "containers", len(services), dict(fields), options=options, secrets=secrets, group=services[0].group
    )
    return replace(spec, workloads=[*spec.workloads, added])


def carry_over(present: RevisionBase) -> ContainerEntry | None:
    """Return the backup container for the next revision. One that has failed is tried again, but restores nothing."""
    container = deepcopy(present.newest.backup)
    if container is None:
        return None
    options = container.options
    restore = options.get("restore")
    if present.waiting and restore and restore["number"] == present.waiting.number:
        return deepcopy(present.current.backup)
    if container.id in present.unsuccessful() and not present.waiting:
        options["attempt"] = options.get("attempt", 0) + 1
        if present.reply.status.backup.last:  # else the app is new, and waits for its data
            options.pop("restore", None)
    return container


def add_to_revision(
    manager: Manager, present: RevisionBase, data: RevisionFields, container: ContainerEntry | None, now: int
) -> RevisionFields:
    """Return the data of a revision with this backup container, or with none."""
    backup_ids = {options["workload_id"] for options in data["options"] if "backup" in options}
    containers = [fields for fields in data["containers"] if fields["workload_id"] not in backup_ids]
    listed_options = [options for options in data["options"] if options["workload_id"] not in backup_ids]
    if container and containers:
        if container.id not in present.current.containers:
            placed = _place_beside(container.fields, containers[0])
            placed["workload_id"] = max(present.last_id, *list_revisable_ids(data)) + 1
            written: WrittenData = {"containers": [*containers, placed], "networks": data["networks"]}
            completed = complete_data(manager, present, written, now)
            container = TypedEntry(completed["containers"][-1], container.options)
        containers.append(container.fields)
        listed_options.append(container.listed_options)
    return {**data, "containers": containers, "options": listed_options}


def _place_beside(container: ContainerFields, neighbour: ContainerFields | WrittenContainer) -> WrittenContainer:
    """Return a container on the node and in the first network of another one, as far as that names them."""
    placed: WrittenContainer = {**container, "node_id": neighbour.get("node_id") or "", "network_connection": []}
    connections = neighbour.get("network_connection")
    if connections and (network_name := connections[0].get("network_id")):
        placed["network_connection"] = [{"network_id": network_name}]
    return placed


def follow_app(data: SignedFields) -> None:
    """Let the backup container in some data mount all volumes, and have a name of its own."""
    options_by_id = {options["workload_id"]: options for options in data.get("options", ())}
    for container in data["containers"]:
        options = options_by_id.get(container["workload_id"])
        if options is None or "backup" not in options:
            continue
        taken_names = {name for other in options_by_id.values() if other is not options for name in list_names(other)}
        options["name"] = find_free_name(options.get("name", "backup"), taken_names)
        _mount_volumes(container, [volume["workload_id"] for volume in data["volumes"]], options_by_id)


def _mount_volumes(container: ContainerFields, volume_ids: Iterable[int], options: Mapping[int, OptionFields]) -> None:
    """Mount each volume in a folder with its name. A renamed one keeps its folder, so that earlier snapshots fit."""
    folders = {mount["volume_id"]: mount["mountpoint"] for mount in container["volumes"]}
    container["volumes"] = []
    for volume_id in sorted(volume_ids):
        reference = f"-{volume_id}"
        if reference not in folders:
            name = options.get(volume_id, OptionFields()).get("name", volume_id)
            folders[reference] = find_free_name(f"{VOLUMES_FOLDER}/{name}", folders.values())
        container["volumes"].append({"volume_id": reference, "mountpoint": folders[reference]})
