"""The form for a pasted Compose file. Its fields follow from the file: variables, a web address and sizes."""

from collections.abc import Collection
from contextlib import AbstractContextManager, nullcontext
from decimal import Decimal
from typing import NamedTuple

from starlette.datastructures import QueryParams

from .... import drafts
from ....client.web_names import label_from
from ....common.words import count, size
from ....drafts.compose._service_keys import set_memory, set_millicores
from ....drafts.placement._neighbours import find_meeting_node, list_neighbours
from ....errors import InputError, Problem
from ....models.manager import Manager
from ....rules import is_name
from ..page._labels import name_disk
from ._form import Fields, OrderForm, at_line, number_of, size_of
from ._secrets import read_digest_key
from ._suggestions import Suggestions
from ._variables import VariableValues, ask_for_passwords

_SMALL = drafts.ContainerRequirements(cpu=0.25)  # prices are shown for this until a file is pasted
_WEB_PORTS = ("80", "3000", "5000", "8000", "8080")  # which get a web address by default
_MAX_PORTS = 8  # of a service, to choose from
_SIZES = {"cpu": ("Cores of", ""), "memory": ("Memory of", "GiB"), "size": ("Volume", "GiB")}
_BESIDE = {"for": "How long", "farm": "Where"}  # keys of a file that the form overrides


class SizeField(NamedTuple):
    """A field of the order form for a resource size, such as memory or disk, in a pasted Compose file."""

    name: str
    label: str
    example: str  # the default
    unit: str = ""


class ComposeForm(OrderForm):
    """The dashboard's order form for a pasted Compose file.

    Attributes:
        pasted: the parsed file with its problems, after `read`.
        sizes: a field for each size, after `read`.
    """

    def __init__(self, given: QueryParams, calls: Manager, now: int, *, is_pooled: bool) -> None:
        super().__init__(given, is_pooled=is_pooled)
        self.once |= {name: given.get(name, "") for name in ("file", "web", "to", "port")}
        self.pasted = drafts.PastedFile(None, [], [])
        self.sizes = list[SizeField]()
        self._calls = calls
        self._now = now
        self.variables = VariableValues(given)
        self._draft: drafts.ProjectDraft | None = None

    @property
    def project(self) -> drafts.Project | None:
        """The parsed file; None if it is malformed."""
        return self.pasted.project

    @property
    def usual_name(self) -> str:
        """The name in the file, or else that of its first service."""
        return (self.project.name or label_from(next(iter(self.project.services))) if self.project else "") or "app"

    @property
    def is_named(self) -> bool:
        """Whether the customer typed a name, or her file has one."""
        return super().is_named or bool(self.project and self.project.name)

    def secrets(self) -> QueryParams:
        """Return the values of the variables."""
        return self.variables.secrets()

    def read(self) -> None:
        """Parse the file, and apply the fields beside it."""
        super().read()
        self.sizes = []
        self.requirements.containers = [_SMALL]
        self.needs = drafts.list_parts(self._calls.registry, self.requirements)
        if not self.once["file"].strip():
            self.errors["file"] = "Paste your Compose file here."
            return
        typed_name = self.once["name"].strip().lower()
        app_name = typed_name if is_name(typed_name) else label_from(typed_name)
        self.pasted = drafts.read_pasted(self.once["file"], self.variables.values, name=app_name)
        self.errors.update(ask_for_passwords(self.pasted))
        if self.pasted.problems:
            self.errors["file"] = "Correct what is listed below."
        if (project := self.project) is None:
            # Keep the typed sizes while the file is malformed.
            self.sizes = [_size_field(name) for name in self.given if name.startswith(("cpu.", "memory.", "size."))]
            return
        self.requirements.nodes = self.requirements.nodes or [*filter(None, [project.defaults.get("node")])]
        self.requirements.gateway = project.defaults.get("gateway", "")
        self._read_sizes(project)
        self._read_web_address(project)
        self.names = [name for each in project.services.values() for name in each.publish]
        if any(each.name in self.errors for each in self.sizes):
            self.needs = []
            return
        project.readings = [each for each in project.readings if not each.refusal]  # which are listed already
        try:
            self._draft = drafts.ProjectDraft(self._calls, project, self._now, read_digest_key(self.given))
            self.needs = [self._draft.part]
        except InputError as error:
            self.note(error)

    def follow_neighbours(self, tid: int) -> None:
        """After `read`, choose the node of the customer's apps that it joins, unless a node is named."""
        services = self.project.services.values() if self.project else ()
        networks = {network for service in services for network in service.shared_networks}
        if networks and not self.requirements.nodes:
            neighbours = list_neighbours(drafts.CustomerReservations(self._calls, tid).list_connected(), "")
            if node_id := find_meeting_node(self._calls, networks, neighbours, self.requirements):
                self.requirements.nodes = [node_id]

    def _read_sizes(self, project: drafts.Project) -> None:
        for name, service in project.services.items():
            if typed := self._size(f"cpu.{name}", Decimal(service.millicores) / 1000, service.stated):
                with self.field(f"cpu.{name}"):
                    set_millicores(service, number_of(typed, unit=1000))
            if typed := self._size(f"memory.{name}", Decimal(service.memory) / 1024, service.stated):
                with self.field(f"memory.{name}"):
                    set_memory(service, size_of(typed, "MiB"))
        if self.is_pooled:
            return
        for name, volume in project.volumes.items():
            if typed := self._size(f"size.{name}", Decimal(volume.size)):
                with self.field(f"size.{name}"):
                    volume.size = size_of(typed, "GiB")
                    volume.is_stated = True

    def _size(self, name: str, amount: Decimal, stated: Collection[str] = ()) -> str:
        """Add the field for a size, and return what was typed into it. ``stated`` has the limits that the file sets."""
        is_unlimited = self.is_pooled and name.partition(".")[0] not in stated
        self.sizes.append(_size_field(name, "no limit" if is_unlimited else f"{round(amount, 3).normalize():f}"))
        return self.given.get(name, "").strip()

    def targets(self) -> list[tuple[str, str]]:
        """Return the ports that a web address can lead to, as ``(value, label)``: websites first, private ones last."""
        services = self.project.services if self.project else {}
        ports = {name: [each[:-4] for each in one.ports if each.endswith("/tcp")] for name, one in services.items()}
        known = [(f"{name}:{port}", f"{name}, port {port}") for name in ports for port in ports[name][:_MAX_PORTS]]
        others = [(f"{name}:", f"{name}, {'another' if ports[name] else 'a'} port…") for name in ports]
        private = [(target, f"{label} (private in the file)") for target, label in known if self._is_private(target)]
        public = [(target, label) for target, label in known if not self._is_private(target)]
        return sorted(public, key=lambda target: not self._is_website(target[0])) + others + private

    def _is_private(self, target: str) -> bool:
        name, _, port = target.rpartition(":")
        ranges = self.project.services[name].private_ports if self.project and port else ()
        return any(int(port) in ports for ports in ranges)

    def _is_website(self, target: str) -> bool:
        name, _, port = target.rpartition(":")
        if self.project is None or self._is_private(target):
            return False
        known = drafts.look_up_image(self.project.services[name].image)
        return not known.is_database and port in (*_WEB_PORTS, str(known.port))

    def suggest(self, suggestions: Suggestions) -> None:
        """Give a file that opens the port of a website a web address, unless it has one."""
        if self.project:
            is_wanted = self._is_website(self.target) and not any(name.origin.source for name in self.names)
            name = label_from(self.once["name"]) or self.usual_name
            suggestions.fill_address(self.once, name if is_wanted else "")

    @property
    def target(self) -> str:
        """The chosen target as ``SERVICE:PORT``. If the port is empty, the field ``port`` has it."""
        targets = dict(self.targets())
        return self.once["to"] if self.once["to"] in targets else next(iter(targets), "")

    def _read_web_address(self, project: drafts.Project) -> None:
        if not self.once["web"].strip():
            return
        name, _, typed = self.target.rpartition(":")
        port = 0
        with self.field("port"):
            if not (port := drafts.port_in(typed or self.once["port"])):
                raise InputError(f"type the port on which {name} listens, such as 80 or 8000")
        with self.field("web"):
            project.services[name].publish.append(drafts.Publication(self.once["web"], port, origin=Problem("", "web")))
            project.notes = project.notes_without_ports([name])

    def problems(self) -> list[str]:
        """Return why the file cannot be ordered, each with its line."""
        return [at_line(each) for each in self.pasted.problems]

    def notes(self) -> list[str]:
        """Return the differences from Docker Compose, each with its line."""
        if not self.project:
            return []
        beside = [
            f"“{key}” in the file is ignored: “{_BESIDE[key]}” counts."
            for key in self.project.defaults
            if key in _BESIDE
        ]
        if self.project.backup.to and not self.project.backup.is_off:
            beside.append("“backup” in the file is ignored: turn backups on at the page of the app, once it runs.")
        return [*map(at_line, self.project.notes), *beside]

    def summary(self) -> tuple[str, str]:
        """Describe the file's services and volumes, and their total size."""
        if not self.project:
            return "", ""
        services = self.project.services.values()
        disks = self.project.volumes.values()
        cores = sum(service.millicores for service in services) / 1000
        memory = sum(service.memory for service in services)
        has = count(len(services), "service")
        sizes = [count(cores if cores % 1 else int(cores), "core"), f"{size(memory, 'MiB')} of memory"]
        if disks:
            has += f" and {count(len(disks), 'volume')}"
            sizes.append(f"{size(sum(disk.size for disk in disks), 'GiB')} of disk")
        return f"{self.project.name or 'The file'} has {has}", "" if self.is_pooled else ", ".join(sizes)

    def draft(self, tid: int, more: Fields, *, takes_names: bool) -> drafts.Draft:  # noqa: ARG002 - it needs such a node
        """Return the order with complete and sealed data."""
        if self._draft is None:
            raise InputError("correct the file first")
        if self.project:
            self.project.refuse_unprotected(())
        draft = self._draft.make(tid, self.requirements, more, kept=self.own_copies)
        name = self.requirements.network
        is_renamed = self.project and self.project.name != name
        finding = [f"To change it from your file later, write name: {name} at its top."] if is_renamed else []
        return draft._replace(remarks=[*self.notes(), *draft.remarks, *finding])

    def locating(self) -> AbstractContextManager[None]:
        """Add line numbers to the validation errors that a ``with`` block raises."""
        return self._draft.locating() if self._draft else nullcontext()

    def _field_of(self, problem: Problem) -> str:
        return "web" if problem.path == "web" else "file" if problem.source else "all"


def _size_field(name: str, example: str = "") -> SizeField:
    kind, _, owner = name.partition(".")
    label = name_disk(owner) if kind == "size" else owner
    return SizeField(name, f"{_SIZES[kind][0]} {label}", example, _SIZES[kind][1])
