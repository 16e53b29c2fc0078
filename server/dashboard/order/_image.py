"""The form for one image, to which further services, disks and databases can be added."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import ClassVar

from starlette.datastructures import QueryParams

from .... import drafts
from ....client.web_names import label_from
from ....errors import InputError, Problem, WorkloadManagerError, as_warning
from ....models.manager import Manager
from ....rules import MAX_NAME, image_form, name_problem
from ..page._labels import as_typed
from ._again import DATA_FOLDER, CopyLink, EarlierOrder
from ._form import Fields, OrderForm, free_name, number_of, read_folder, size_of
from ._postgres import POSTGRES_FIELDS, PostgresPart
from ._suggestions import Suggestions

_FIELDS = {"flist": "image", "environment": "variables", "secret_environment": "secrets", "signers": "signer"}
_FIELDS |= {"cpu": "cpu", "memory": "memory", "web": "web", "mountpoint": "folder"}
"""The form field that shows the errors of each reservation field."""

_SIZES = {"cpu", "memory", "disk", "size", "room", "machines", "postgres_size"}
_MIN_MILLICORES = 10


@dataclass(kw_only=True)
class _Container(drafts.ContainerRequirements):
    """The image, sizes and disks of a container, as typed into the dashboard's order form or taken from an old app."""

    likes: list[str] = field(default_factory=list)  # the earlier disk for each mount
    usual_folder: str = DATA_FOLDER  # of its first disk

    @property
    def known(self) -> drafts.KnownImage:
        """What is known of its image."""
        return drafts.look_up_image(self.image, self.environment)


class ImageForm(OrderForm):
    """The order form with separate fields for each service, disk and database.

    Attributes:
        earlier: the reservation that it copies, if any.
        asked_passwords: the variable that a service lacks, by its number from 1, after `read`.
        services: the typed containers, after `read`.
        postgres: the added PostgreSQL, if any, after `read`.
    """

    PARTS: ClassVar[Mapping[str, Mapping[str, str]]] = {
        "container": {"image": "", "service": "", "web": "", "port": "", "cpu": "1", "memory": "1", "disk": "5"}
        | {"folder": "", "command": "", "variables": "", "secrets": "", "like": "", "data_like": ""},
        "disk": {"size": "10", "path": "", "user": "1", "disk_like": ""},
        "postgres": POSTGRES_FIELDS,
        "database": {"room": "5", "database_like": ""},
        "cluster": {"machines": "3", "ssh_keys": ""},
        **OrderForm.PARTS,
    }
    """Fields that end with ``like`` name a workload of the earlier order. A ``database`` is a 0-db."""

    def __init__(
        self, given: QueryParams, calls: Manager, now: int, earlier: EarlierOrder | None, *, is_pooled: bool
    ) -> None:
        super().__init__(given, is_pooled=is_pooled)
        self.earlier = earlier
        self.asked_passwords = dict[int, str]()
        self._calls = calls
        self._now = now
        self.services = list[_Container]()
        self.postgres: PostgresPart | None = None
        self._copies: dict[str, list[CopyLink]] = {}  # of each container, volume and zdb, in the order of the draft

    def remove_part(self, kind: str, number: int) -> None:
        """Remove a part. Each volume stays with its service; those of a removed one are used by none."""
        super().remove_part(kind, number)
        for disk in self.parts["disk"] if kind == "container" else ():
            if (user := _read_user(disk)) >= number:
                disk["user"] = str(user - 1 if user > number else 0)

    def suggest_image(self) -> None:
        """Give the last service an image that this grid can run. Call it after `read`."""
        with suppress(WorkloadManagerError):  # no node has capacity
            self.parts["container"][-1]["image"] = drafts.default_image(self._calls, self.requirements)

    def suggest(self, suggestions: Suggestions) -> None:
        """Give the first service a web address, unless it is a database. Only a known image gets a port."""
        if not self.services or not self.services[0].image:
            return
        first = self.services[0]
        typed = self.parts["container"][0]
        may_be_website = image_form(first.image) == "docker" and not first.known.is_database
        name = label_from(self.once["name"]) or self.usual_name
        suggestions.fill_address(typed, name if may_be_website else "")
        suggestions.fill_port(typed, first.known.port if may_be_website else 0)

    @property
    def usual_name(self) -> str:
        """The name of its first image."""
        return next((_stem_of(each.image) for each in self.services), "app")

    @property
    def is_named(self) -> bool:
        """Whether the customer typed a name other than that of the earlier reservation."""
        return super().is_named and not (self.earlier and self.earlier.name == self.once["name"])

    def secrets(self) -> QueryParams:
        """Return the passwords of each service."""
        fields = [("secrets", typed["secrets"]) for typed in self.parts["container"]]
        if self.postgres:
            fields += self.postgres.secrets.items()
        return QueryParams(fields)

    def read(self) -> None:
        """Parse the fields into `requirements`, and record validation errors."""
        super().read()
        requirements = self.requirements
        zdbs = list[int]()
        self._copies = {"containers": [], "zdbs": [CopyLink(each["database_like"]) for each in self.parts["database"]]}
        self.services = [self._container(*each) for each in enumerate(self.parts["container"], 1)]
        requirements.containers = [*self.services, *self._read_postgres()]
        requirements.disks = self._disks()
        requirements.zdbs = zdbs
        for index, typed in enumerate(self.parts["database"], 1):
            with self.field(f"room-{index}"):
                zdbs.append(size_of(typed["room"], "GiB"))
        for index, typed in enumerate(self.parts["cluster"], 1):
            with self.field(f"machines-{index}"):
                requirements.machines += number_of(typed["machines"], maximum=250)
            with self.field(f"ssh_keys-{index}"):
                requirements.ssh_keys = drafts.ssh_keys_of(typed["ssh_keys"], "this")
        self.names = [name for each in self.services for name in each.publish]
        if not any(name.partition("-")[0] in _SIZES for name in self.errors):
            try:
                self.needs = self._list_needs()
            except InputError as error:
                self.note(error)

    def _read_postgres(self) -> list[drafts.ContainerRequirements]:
        """Return the container of the added PostgreSQL. An order has at most one."""
        del self.parts["postgres"][1:]
        if not self.parts["postgres"]:
            return []
        taken = [typed["service"].strip().lower() for typed in self.parts["container"]]
        if self.earlier:
            taken += self.earlier.list_names()
        self.postgres = PostgresPart(self, taken)
        self._copies["containers"].append(CopyLink(""))
        return [self.postgres.read(self.services)]

    def _list_needs(self) -> list[drafts.WorkloadGroup]:
        """Return what each part needs of its node, with the options that it copies."""
        parts = drafts.list_parts(self._calls.registry, self.requirements)
        for index, container in enumerate(self.services):
            if self.earlier and self.earlier.has_options(self.parts["container"][index]["like"], *container.likes):
                parts[index] = parts[index]._replace(needs=parts[index].needs | {"options"})
        return parts

    def _disks(self) -> list[int]:
        """Give the services their further disks, and return the sizes of those that none mounts."""
        containers = self.services
        sizes = list[int]()
        unmounted = list[str]()
        for index, typed in enumerate(self.parts["disk"], 1):
            with self.field(f"size-{index}"):
                size = size_of(typed["size"], "GiB")
                user = _read_user(typed)
                if 0 < user <= len(containers):
                    one = containers[user - 1]
                    path = typed["path"].strip() or f"/disk{index}"
                    one.mounts = [*one.mounts, (size, path)]
                    one.likes.append(typed["disk_like"])
                else:
                    sizes.append(size)
                    unmounted.append(typed["disk_like"])
            if typed["path"].strip()[:1] not in ("", "/"):
                self.errors[f"path-{index}"] = "It begins with /, as in /data."
        mounted = [like for container in containers for like in container.likes]
        if self.postgres:
            mounted.append("")
        self._copies["volumes"] = [CopyLink(like) for like in (*mounted, *unmounted)]
        return sizes

    def _container(self, index: int, typed: Mapping[str, str]) -> _Container:
        one = _Container()
        with self.field(f"image-{index}"):
            one.image = drafts.image_address(typed["image"])
        if not one.image and "flist" not in typed["image"]:  # the error would mention flists
            self.errors[f"image-{index}"] = "Type the name of an image in small letters, such as nginx:1.27."
        with self.field(f"cpu-{index}"):
            one.cpu = 0 if self._is_unlimited(typed["cpu"]) else _read_cores(typed["cpu"])
        with self.field(f"memory-{index}"):
            one.memory = 0 if self._is_unlimited(typed["memory"]) else size_of(typed["memory"], "MiB")
        with self.field(f"command-{index}"):
            if command := drafts.split_command(typed["command"]):
                one.options = {"command": command}
        if name := typed["service"].strip().lower():
            one.options = {**one.options, "name": name}
            if problem := name_problem(name, MAX_NAME):
                self.errors[f"service-{index}"] = f"This {problem}."
        one.publish = self._web_address(index, typed)
        kept = self._environment(index, typed, one)
        self._copies["containers"].append(CopyLink(typed["like"], kept))
        self._read_first_disk(index, typed, one)
        if not (typed["like"] or typed["command"].strip() or f"secrets-{index}" in self.errors):
            self._ask_for_password(index, one)
        return one

    def _is_unlimited(self, typed: str) -> bool:
        return self.is_pooled and not typed.strip()

    def _read_first_disk(self, index: int, typed: Mapping[str, str], one: _Container) -> None:
        """Mount the disk of a service: by default where its image keeps its data, unless another disk is there."""
        others = [disk["path"].strip() for disk in self.parts["disk"] if disk["user"] == str(index)]
        if one.known.folder and not one.known.is_on_volume(others):
            one.usual_folder = one.known.folder
        folder = one.usual_folder
        with self.field(f"folder-{index}"):
            folder = read_folder(typed["folder"].strip() or folder)
        with self.field(f"disk-{index}"):
            if size := size_of(typed["disk"].strip() or "0", "GiB", minimum=0):
                one.mounts = [(size, folder)]
                one.likes = [typed["data_like"]]

    def _ask_for_password(self, index: int, one: _Container) -> None:
        """Ask for the password without which an image does not start."""
        name = one.known.find_missing_password({*one.environment, *one.secret_environment})
        if name:
            self.errors[f"secrets-{index}"] = f"This image starts only with a password. Type one after {name}="
            self.asked_passwords[index] = name

    def _web_address(self, index: int, typed: Mapping[str, str]) -> list[drafts.Publication]:
        port = 0
        names = list[drafts.Publication]()
        with self.field(f"port-{index}"):
            if not (port := drafts.port_in(typed["port"])) and typed["web"].strip():
                raise InputError("type the port to which the public name leads, such as 80 or 8000; or empty the name")
        with self.field(f"web-{index}"):
            if typed["web"].strip():
                names.append(drafts.Publication(typed["web"], port, origin=Problem("", f"web[{index - 1}]")))
        return names

    def _environment(self, index: int, typed: Mapping[str, str], one: _Container) -> list[str]:
        """Set a container's variables and secrets. Return the names of the secrets that keep their sealed value."""
        kept = list[str]()
        with self.field(f"variables-{index}"):
            one.environment = drafts.variables_of(_lines(typed["variables"]))
        with self.field(f"secrets-{index}"):
            if not all(re.match(r"[^\s=]+=", line) for _, line in _lines(typed["secrets"])):  # never quote the line
                raise InputError("write each variable in a line of its own, as NAME=VALUE, with no space before =")
            secrets = drafts.variables_of(_lines(typed["secrets"]))
            kept = [
                name
                for name in (self.earlier.secrets(typed["like"]) if self.earlier else ())
                if secrets.get(name) == ""
            ]
            one.secret_environment = {name: value for name, value in secrets.items() if name not in kept}
            if twice := one.environment.keys() & secrets.keys():
                raise InputError(f"{min(twice)} is a variable above, too")
            if empty := [name for name, value in one.secret_environment.items() if not value]:
                raise InputError(f"{empty[0]} has no value")
        return kept

    def draft(self, tid: int, more: Fields, *, takes_names: bool) -> drafts.Draft:
        """Return the order with complete data. `requirements` has to name the node of each part by its id."""
        spec = drafts.read_requirements_spec(self.requirements)
        unlike = self.earlier.copy(spec, self._copies, self.requirements.nodes, tid) if self.earlier else []
        if self.postgres:
            self.postgres.start_first(spec, self.requirements.nodes)
        if takes_names:
            for workload, stem in _list_default_names(spec):
                taken = [other.options.public.get("name", "").lower() for other in spec.workloads]
                workload.options.public.setdefault("name", free_name(stem, taken))
        if self.earlier:
            self.own_copies.update(self.earlier.own_copies)
        draft = drafts.make_draft(self._calls, tid, self.requirements, more, self._now, spec, kept=self.own_copies)
        self._collect_passwords(spec, draft)
        draft.remarks.extend(unlike)
        return draft

    def _collect_passwords(self, spec: drafts.Spec, draft: drafts.Draft) -> None:
        """Take note of the passwords that only the review shows. They get a box there, in place of a remark."""
        if self.postgres and self.postgres.made_password:
            self.passwords["PostgreSQL"] = self.postgres.made_password
        if any(zdb["password"] for zdb in draft.data["zdbs"]):
            password = str(spec.select("zdbs")[0].secrets["password"])
            self.passwords["0-db"] = password
            draft.remarks[:] = [remark for remark in draft.remarks if password not in remark]

    def list_rows(self) -> list[tuple[str, list[str]]]:
        """Return the row about an added PostgreSQL."""
        return [("PostgreSQL", [self.postgres.describe()])] if self.postgres else []

    def list_data_risks(self) -> list[str]:
        """Return a warning for each service whose data may be on none of its volumes."""
        return [warning for service in self.services for warning in _warn_of_folder(service)]

    def _field_of(self, problem: Problem) -> str:
        keys = re.findall("[a-z_]+", problem.path)
        number = int(next(iter(re.findall(r"\[(\d+)\]", problem.path)), 0))
        if "publish" in keys and number < len(self.names):
            return self._field_of(self.names[number].origin)
        name = next((_FIELDS[key] for key in reversed(keys) if key in _FIELDS), "")
        kind = next((kind for kind, fields in self.PARTS.items() if name in fields), "")
        return f"{name}-{number + 1}" if number < len(self.parts.get(kind, ())) else "all"


def _read_user(disk: Mapping[str, str]) -> int:
    """Return the number of the service that uses a volume; 0 for none."""
    return int(disk["user"]) if re.fullmatch("[0-9]{1,3}", disk["user"]) else 0


def _warn_of_folder(service: _Container) -> Iterator[str]:
    """Yield a warning if the data of a service is on none of its disks, or if nobody knows."""
    image = as_typed(service.image)
    mountpoints = [path for _, path in service.mounts]
    folder = service.known.folder
    if folder and not service.known.is_on_volume(mountpoints):
        yield as_warning(f"{image} keeps its data in {folder}, where it has no volume.")
    elif not folder and mountpoints == [DATA_FOLDER]:
        yield f"Only what {image} writes to {DATA_FOLDER} is on its volume. Check that it keeps its data there."


def _list_default_names(spec: drafts.Spec) -> Iterator[tuple[drafts.WorkloadSpec, str]]:
    """Yield each container and volume with its default name."""
    paths = {}
    for container in spec.select("containers"):
        first = "web" if "publish" in container.fields else "app"
        yield container, _stem_of(container.fields["flist"]) if container.index else first
        for mount in container.fields.get("volumes", ()):
            paths[mount["volume_id"]] = mount["mountpoint"]
    for volume in spec.select("volumes"):
        path = paths.get(f"-{volume.fields.get('workload_id')}", "")
        stem = label_from(path.rstrip("/").rpartition("/")[2])
        yield volume, "disk" if name_problem(stem, MAX_NAME) else stem


def _stem_of(image: str) -> str:
    """Return a name from an image: ``nginx`` for ``docker://docker.io/library/nginx:1.27``."""
    stem = label_from(re.split("[:.]", image.partition("@")[0].rpartition("/")[2])[0])
    return "app" if name_problem(stem, MAX_NAME) else stem


def _lines(text: str) -> Iterator[tuple[str, str]]:
    """Yield ``("", line)`` for each line that is not blank, as `variables_of` takes them."""
    return (("", line.strip()) for line in text.splitlines() if line.strip())


def _read_cores(typed: str) -> float:
    millicores = number_of(typed, unit=1000)
    if millicores < _MIN_MILLICORES:
        raise InputError(f"type at least {_MIN_MILLICORES / 1000}")
    return millicores / 1000 if millicores % 1000 else millicores // 1000
