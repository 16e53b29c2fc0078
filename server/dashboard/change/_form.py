"""The form that changes an app. A field that is submitted as it was shown changes nothing."""

import json
import re
import shlex
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from starlette.datastructures import QueryParams

from .... import drafts
from ....common.amounts import millicores_in
from ....drafts import Edit, Edits, Entry, Publication, RevisionBase
from ....drafts.compose._project import VOLUME_SIZE
from ....drafts.fields import MountFields
from ....drafts.placement._nodes import list_pools
from ....errors import InputError, Problem, WorkloadManagerError
from ....models.manager import Manager
from ....rules import container_resources
from ..order._form import read_folder, size_of
from ..page._hints import sentence_of
from ..page._labels import as_typed

_FIELDS = {"flist": "image", "environment": "variables", "secret_environment": "secrets", "command": "command"}
_FIELDS |= {"cpu": "cpu", "millicores": "cpu", "memory": "memory", "size": "size"}
"""The form field that shows the errors of each workload field."""


class ChangeForm:
    """The dashboard form that edits an app: its current revision as fields, the submitted values, and errors.

    Attributes:
        services: the containers of the current revision by workload id, without the one for backups.
        disks: the same for its volumes.
        sized_disks: the ids of those that are in no pool.
        pooled_services: the ids of the services in a pool, where a new volume needs no size.
        values: the fields by name, as ``image-4``. After `edits`, new passwords are sealed in ``sealed-4``, and
            the customer's own copies of them are in ``kept-4``.
        errors: the validation errors by field name; "all" for those without a field.
    """

    def __init__(self, manager: Manager, present: RevisionBase, given: QueryParams) -> None:
        self._manager = manager
        self._present = present
        self.services = present.current.services
        self.disks = present.current.of("volumes")
        self.sized_disks = [number for number in self.disks if number not in present.pooled_ids]
        nodes = {number: service.fields["node_id"] for number, service in self.services.items()}
        pools = list_pools(manager, nodes.values())
        self.pooled_services = {number for number, node_id in nodes.items() if node_id in pools}
        self._shown = {f"size-{number}": str(disk.fields["size"]) for number, disk in self.disks.items()}
        for number, service in self.services.items():
            self._shown |= {f"{name}-{number}": text for name, text in _fields_of(service).items()}
            rows = [(site.name, str(site.port)) for site in present.current.sites if site.workload_id == number]
            for row, (name, port) in enumerate([*rows, ("", "")], 1):
                self._shown |= {f"address-{number}-{row}": name, f"port-{number}-{row}": port}
            self._shown |= {name: mount["mountpoint"] for name, mount in self.list_mounts(number).items()}
            suggested = "" if number in self.pooled_services else next(iter(self.list_bare(number)), "")
            self._shown |= {f"new-size-{number}": "", f"new-folder-{number}": suggested}
        self.values = {name: given.get(name, text) for name, text in self._shown.items()}
        self.errors = defaultdict[str, str](str)

    def rows(self, number: int) -> list[str]:
        """Return the suffixes of a service's address and port fields, as ``4-1``. The last one is for a new address."""
        return [name.removeprefix("address-") for name in self._shown if name.startswith(f"address-{number}-")]

    def list_mounts(self, number: int) -> dict[str, MountFields]:
        """Return the mounts of a service, by the names of the fields for their folders."""
        return {f"folder-{number}-{row}": mount for row, mount in enumerate(self.services[number].fields["volumes"], 1)}

    def list_bare(self, number: int) -> list[str]:
        """Return the folders in which a service keeps data without a disk."""
        return drafts.list_bare_folders(self._present, number)

    def unshown(self, number: int) -> list[str]:
        """Return the names of a service's variables that cannot be edited as ``NAME=value`` lines."""
        fields = self.services[number].fields
        names = [name for name, value in fields["environment"].items() if not _fits(name, value)]
        return names + [name for name in fields["secret_environment"] if not _fits(name)]

    def has_command(self, number: int) -> bool:
        """Return whether the form shows a service's command. It does not if the command may be sealed."""
        service = self.services[number]
        return "command" in service.options or not drafts.may_be_sealed(service, "command")

    def typed_anew(self, number: int) -> dict[str, str]:
        """Return the new secrets of a service from an earlier submission of the form, sealed, by name."""
        return self._read_object(f"sealed-{number}")

    def _read_object(self, field: str) -> dict[str, str]:
        with suppress(ValueError, AttributeError, RecursionError):
            return {name: str(text) for name, text in json.loads(self.values[field]).items()}
        return {}

    def is_touched(self, *names: str) -> bool:
        """Return whether any of some fields was edited. Line endings are ignored, as browsers change them."""
        return any(self.values[name].strip().splitlines() != self._shown[name].strip().splitlines() for name in names)

    @contextmanager
    def _field(self, name: str) -> Iterator[str]:
        """Yield the value of a field, and record an error of the ``with`` block as that field's error."""
        try:
            yield self.values[name].strip()
        except WorkloadManagerError as error:
            self.errors[name] = sentence_of(error)

    def note(self, error: WorkloadManagerError) -> None:
        """Record the problems of a refused change, each at its field if it has one."""
        ids = {"containers": list(self._present.current.containers), "volumes": list(self.disks)}
        for each in error.problems:
            found = re.search(r"(containers|volumes)\[(\d+)\]\.(?:capacity\.)?([a-z_]+)", each.path)
            name = each.path
            if found and int(found[2]) < len(ids[found[1]]):  # a new disk has no id yet
                name = f"{_FIELDS.get(found[3])}-{ids[found[1]][int(found[2])]}"
            name = name if name in self.values else "all"
            self.errors[name] = f"{self.errors[name]} {sentence_of(each)}".strip()

    def edits(self) -> Edits:
        """Return what the customer wants to change."""
        edits = Edits({number: self._edit(number) for number in self.services})
        for number in self.services:
            edits.kept.update(self._read_object(f"kept-{number}"))
        for number, disk in self.disks.items():
            with self._field(f"size-{number}") as text:
                edits.sizes[number] = size_of(text, "GiB") if self.is_touched(f"size-{number}") else disk.fields["size"]
                if edits.sizes[number] < disk.fields["size"]:
                    raise InputError(f"a volume cannot shrink: type {disk.fields['size']} or more")
        return edits

    def _edit(self, number: int) -> Edit:
        edit = Edit()
        fields = self.services[number].fields
        readers: dict[str, tuple[str, Callable[[str], object]]] = {
            "image": ("image", drafts.image_address),
            "cpu": ("millicores", _millicores),
            "memory": ("memory", lambda text: size_of(text, "MiB")),
            "command": ("command", lambda text: drafts.split_command("\n".join(text.splitlines()))),
        }
        for name, (field, read) in readers.items():
            with self._field(f"{name}-{number}") as text:
                if self.is_touched(f"{name}-{number}") and (name != "command" or self.has_command(number)):
                    setattr(edit, field, read(text))
        with self._field(f"variables-{number}") as text:
            kept = {name: value for name, value in fields["environment"].items() if not _fits(name, value)}
            edit.environment = kept | drafts.variables_of(("", line) for line in _lines(text))
        with self._field(f"secrets-{number}") as text:
            edit.secret_environment = self._secrets(number, text)
            before = fields["environment"].keys() & fields["secret_environment"].keys()
            if twice := ((edit.environment or {}).keys() & edit.secret_environment.keys()) - before:
                raise InputError(f"{min(twice)} is a variable above, too; delete one of its lines")
        if self.is_touched(*(f"{name}-{row}" for row in self.rows(number) for name in ("address", "port"))):
            edit.publish = [each for row in self.rows(number) for each in self._publication(row)]
        self._read_mounts(number, edit)
        return edit

    def _read_mounts(self, number: int, edit: Edit) -> None:
        """Read to which folders the disks of a service move, and whether it gets a new one."""
        mounts = self.list_mounts(number)
        taken = [mount["mountpoint"] for name, mount in mounts.items() if not self.is_touched(name)]

        def take_folder(text: str) -> str:
            folder = read_folder(text)
            if folder in taken:
                raise InputError("another volume is at this folder")
            taken.append(folder)
            return folder

        for name in filter(self.is_touched, mounts):
            with self._field(name) as text:
                edit.moved_mounts[mounts[name]["mountpoint"]] = take_folder(text)
        size = 0
        with self._field(f"new-size-{number}") as text:
            size = size_of(text or "0", "GiB", minimum=0)
        with self._field(f"new-folder-{number}") as text:
            if size or (text and number in self.pooled_services):
                edit.new_volumes[take_folder(text)] = size or VOLUME_SIZE

    def _secrets(self, number: int, text: str) -> dict[str, str]:
        """Return all secrets of a service, sealed. New values are removed from the form, and kept only sealed."""
        service = self.services[number]
        anew = self.typed_anew(number)
        old = service.fields["secret_environment"]
        lines = [f"{line}=" if line in old | anew else line for line in _lines(text)]
        valid = [line for line in lines if re.match(r"[^\s=]+=", line)]
        names = dict.fromkeys([*filter(_fits, old | anew), *(line.partition("=")[0] for line in valid)])
        self.values[f"secrets-{number}"] = "\n".join(f"{name}=" for name in names)  # also after an error
        typed = drafts.variables_of(("", line) for line in valid)
        if len(valid) < len(lines):  # such a line can hold a value, so it is neither quoted nor shown again
            typed = dict.fromkeys(names, "") | typed
        anew |= {name: drafts.seal_for(self._manager, service, value) for name, value in typed.items() if value}
        self._keep_copies(number, {anew[name]: value for name, value in typed.items() if value})
        anew = {name: value for name, value in anew.items() if name in typed}
        self.values[f"secrets-{number}"] = "\n".join(f"{name}=" for name in typed)
        self.values[f"sealed-{number}"] = json.dumps(anew) if anew else ""
        if len(valid) < len(lines):
            raise InputError("a line was not NAME=VALUE, with no space before =, and was left out; type it again")
        if empty := [name for name in typed if name not in old | anew]:
            raise InputError(f"{empty[0]} is new, and has no value")
        return {name: value for name, value in (old | anew).items() if name in typed or not _fits(name)}

    def _keep_copies(self, number: int, plaintexts: dict[str, str]) -> None:
        """Add the customer's own copies of some sealed values to the form."""
        if plaintexts:
            customer = self._manager.phonebook.get(self._present.reply.reservation.customer_tid)
            copies = self._read_object(f"kept-{number}") | drafts.make_copies(customer.pubkey, plaintexts)
            self.values[f"kept-{number}"] = json.dumps(copies)

    def _publication(self, row: str) -> Iterator[Publication]:
        port = 0
        with self._field(f"port-{row}") as text:
            port = drafts.port_in(text)
        with self._field(f"address-{row}") as text:
            if text:
                yield Publication(text, port, origin=Problem("", f"address-{row}"))
            elif port and not self._shown[f"address-{row}"]:
                raise InputError("type the address that leads to this port")


def _fields_of(service: Entry) -> dict[str, str]:
    """Return the fields of a service as the form shows them."""
    fields, options = service
    resources = container_resources(fields["capacity"], options.get("millicores", 0))
    return {
        "image": as_typed(fields["flist"]),
        "cpu": f"{resources.cpu:g}" if fields["capacity"]["cpu"] else "",
        "memory": f"{resources.memory / 1024:g}" if fields["capacity"]["memory"] else "",
        "command": shlex.join(options.get("command", ())),
        "variables": "\n".join(f"{name}={text}" for name, text in fields["environment"].items() if _fits(name, text)),
        "secrets": "\n".join(f"{name}=" for name in fields["secret_environment"] if _fits(name)),
        "sealed": "",
        "kept": "",
    }


def _fits(name: str, value: str = "") -> bool:
    """Return whether a variable survives the round trip through a ``NAME=value`` line."""
    is_plain = f"{name}{value}".isprintable() and value == value.strip()
    return is_plain and re.fullmatch(r"[^\s=]+", name) is not None


def _millicores(text: str) -> int:
    if millicores := millicores_in(text):
        return millicores
    raise InputError("type a number above 0, such as 0.5 or 2")


def _lines(text: str) -> list[str]:
    return [line.strip() for line in text.splitlines() if line.strip()]
