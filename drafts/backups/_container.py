"""The container that takes the backups of an app. No file describes it, and each revision carries it along."""

import base64
from collections.abc import Callable, Iterable, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from itertools import chain, count

from ...errors import InputError
from ...models.documents import Data
from ...models.manager import Manager
from ...rules import DEFAULT_KEEP_DAYS, SOURCE_PREFIX, VOLUMES_FOLDER, workloads_of
from ...signing import Key
from ..finishing._kept import Kept, open_copy
from ..finishing._secret_digests import Entry
from ..inputs._defaults import DATA, KINDS, complete
from ..inputs._options import WrittenOptions
from ..inputs._requirements import image_address
from ..inputs._spec import Spec, WorkloadSpec
from ..inputs._types import Fields
from ..revisions._base import RevisionBase
from ._repository import CERTIFICATE, Repository

BACKUP_IMAGE = "restic/restic:0.18.0"

Seal = Callable[[str], str]
"""Seals a secret to the node. A new reservation has none yet, so there it is `str`, and `plan` seals."""


@dataclass(frozen=True)
class Backups:
    """How an app is backed up. What is None, 0 or empty stays as it is, or gets its default."""

    repository: Repository | None = None
    every: int = 0  # seconds
    max_pause: float = 0  # seconds
    image: str = ""  # its full address
    keep_days: int = 0
    memory: int = 0  # MiB

    def apply(self, old: Entry | None, seal: Seal = str) -> Entry:
        """Return the backup container with these settings. A new one has no id, node, address or mounts yet."""
        container = deepcopy(old) or _make_container()
        if self.repository:
            container.options["backup"]["to"] = self.repository.url
            write_login(container, self.repository, seal)
        if self.every:
            container.options["backup"]["every"] = self.every
        if self.max_pause:
            container.options["backup"]["max_pause"] = self.max_pause
        if self.keep_days == DEFAULT_KEEP_DAYS:
            container.options["backup"].pop("keep_days", None)  # older nodes refuse the field, whatever its value
        elif self.keep_days:
            container.options["backup"]["keep_days"] = self.keep_days
        if self.memory:
            container.fields["capacity"]["memory"] = self.memory
        if self.image:
            container.fields["flist"] = self.image
        return container


def _make_container() -> Entry:
    fields: Fields = {
        "flist": image_address(BACKUP_IMAGE),
        "interactive": False,
        "capacity": {"cpu": 1, "memory": 512},
        "environment": {},
        "secret_environment": {},
        "volumes": [],
    }
    return Entry(fields, {"name": "backup", "millicores": 250, "backup": {}})


def write_login(container: Entry, repository: Repository, seal: Seal, prefix: str = "") -> None:
    """Give the container what opens its own repository, or with `SOURCE_PREFIX`, the one to restore from."""
    fields, options = container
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


def read_repository(container: Entry, kept: Kept, keys: Sequence[Key]) -> Repository | None:
    """Return the repository that a container writes to, or None if these keys cannot read its password."""
    variables = {}
    for name, box in container.fields["secret_environment"].items():
        if not name.startswith(SOURCE_PREFIX):
            if (text := open_copy(kept, box, keys)) is None:
                return None
            variables[name] = text
    certificate = container.options.get("files", {}).get(_locate_certificate(""), {}).get("content", "")
    return Repository(container.options["backup"]["to"], variables, base64.b64decode(certificate))


def _locate_certificate(prefix: str) -> str:
    return f"/etc/restic/{prefix.lower()}authority.pem"


def add_to_spec(spec: Spec, model: Data, container: Entry) -> Spec:
    """Return a new order with a backup container. ``model`` is its data so far, whose workloads keep their ids."""
    others = spec.select("containers")
    if not others:
        raise InputError("needs an app with containers", path="--backup")
    fields = container.fields | _place_beside(others[0].fields)
    fields["workload_id"] = max(ref.workload_id for ref in workloads_of(model)) + 1
    secrets = fields["secret_environment"]
    fields["secret_environment"] = dict.fromkeys(secrets, "")
    options = WrittenOptions(container.options)
    added = WorkloadSpec("containers", len(others), fields, options=options, secrets=secrets, group=others[0].group)
    return replace(spec, workloads=[*spec.workloads, added])


def carry_over(present: RevisionBase) -> Entry | None:
    """Return the backup container for the next revision. One that has failed is tried again, but restores nothing."""
    container = deepcopy((present.waiting or present.current).backup)
    if container is None:
        return None
    options = container.options
    if present.waiting and options.get("restore", {}).get("number") == present.waiting.number:
        return deepcopy(present.current.backup)
    if options["workload_id"] in present.unsuccessful() and not present.waiting:
        options["attempt"] = options.get("attempt", 0) + 1
        if present.reply.status.backup.last:  # else the app is new, and waits for its data
            options.pop("restore", None)
    return container


def add_to_revision(manager: Manager, present: RevisionBase, data: Fields, container: Entry | None, now: int) -> Fields:
    """Return the data of a revision with this backup container, or with none."""
    old = {options["workload_id"] for options in data["options"] if "backup" in options}
    containers = [fields for fields in data["containers"] if fields["workload_id"] not in old]
    options = [options for options in data["options"] if options["workload_id"] not in old]
    if container and containers:
        fields = container.fields
        if fields.get("workload_id") not in present.current.of("containers"):
            highest = max(present.last_id, *(workload["workload_id"] for kind in KINDS for workload in data[kind]))
            fields = fields | _place_beside(containers[0]) | {"workload_id": highest + 1}
            written = {"containers": [*containers, fields], "networks": data["networks"]}
            fields = complete(manager.registry, {DATA: written}, now, present.addresses)[DATA]["containers"][-1]
        containers.append(fields)
        options.append(container.options | {"workload_id": fields["workload_id"]})
    return data | {"containers": containers, "options": options}


def _place_beside(neighbour: Fields) -> Fields:
    """Return the node and the first network of a container, as far as it names them."""
    networks = [connection.get("network_id") for connection in neighbour.get("network_connection") or ()]
    connections = [{"network_id": network} for network in networks[:1] if network]
    return {"node_id": neighbour.get("node_id") or "", "network_connection": connections}


def follow_app(data: Fields) -> None:
    """Let the backup container in some data mount all volumes, and have a name of its own.

    A volume keeps its folder when it is renamed, so that earlier snapshots still fit.
    """
    options = {entry["workload_id"]: entry for entry in data.get("options", ())}
    for container in data["containers"]:
        own = options.get(container["workload_id"], {})
        if "backup" not in own:
            continue
        others = [entry for entry in options.values() if entry is not own]
        names = [name.lower() for entry in others for name in (entry.get("name", ""), *entry.get("aliases", ()))]
        own["name"] = _find_free(own.get("name", "backup"), names)
        folders = {mount["volume_id"]: mount["mountpoint"] for mount in container["volumes"]}
        container["volumes"] = []
        for number in sorted(volume["workload_id"] for volume in data["volumes"]):
            name = options.get(number, {}).get("name", number)
            folder = folders.setdefault(f"-{number}", _find_free(f"{VOLUMES_FOLDER}/{name}", folders.values()))
            container["volumes"].append({"volume_id": f"-{number}", "mountpoint": folder})


def _find_free(name: str, taken: Iterable[str]) -> str:
    used = set(taken)
    candidates = chain([name], (f"{name}-{number}" for number in count(2)))
    return next(candidate for candidate in candidates if candidate not in used)
