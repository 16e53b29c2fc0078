"""Copies local files, configs and secrets into the services that mount them."""

import re
from dataclasses import replace

from ....errors import InputError
from ....rules import MAX_FILES_BYTES, File
from ....schema import brief, near_miss
from ...inputs._options import whole_number
from .. import _keys as keys
from .._folder import joined
from .._project import Reading, Service
from .._reader import Reader
from .._tree import Part
from ._shares import advise_sharing

_OCTAL = re.compile(r"0o?[0-7]{1,4}|1?[4-7][04-7]{2}|[67][0-7]{2}")  # other numbers are what YAML makes of these
_MAX_FILES = 128
_TOO_MUCH = f"a project carries {MAX_FILES_BYTES // 1024} KiB of files; put these into the image, or use a volume"


class CannotCopy(Exception):
    """A mounted file or folder is too large for a reservation, or is not readable."""

    @property
    def cause(self) -> str:
        """Its message without the advice, which does not hold once the app has data there."""
        return str(self).partition("; ")[0]


class Copies:
    """Adds files to services, which share one limit for their size."""

    def __init__(self, reader: Reader) -> None:
        self._reader = reader
        self._remaining_bytes = MAX_FILES_BYTES

    def add_mounted(self, service: Service, part: Part, name: str, target: str) -> list[str]:
        """Copy a file or a folder of the project, and return its paths; none if it is empty or missing."""
        try:
            paths = self._paths(part, name)
            self._copy(service, name, paths, target)
        except InputError as error:
            raise CannotCopy(error.message) from error
        return paths

    def _paths(self, part: Part, name: str) -> list[str]:
        """Return the paths of the files in a folder of the project, or an empty path for a file."""
        kind = self._reader.folder.kind(name)
        if kind != "folder":
            return [""] if kind == "file" else []
        self._reader.spend(part, 8192)
        try:
            return self._reader.folder.files_below(name)
        except InputError as error:
            raise InputError(f"{error.message}; for a folder of data, use a named volume") from error

    def add_missing(self, service: Service, part: Part, written: str, target: str) -> None:
        """Record a file that this computer lacks. That is an error, unless the service has it already."""
        advice = "put it there, or end it with / if it is a folder" if ".volumes[" in part.path else "put it there"
        if ".volumes[" in part.path and written.startswith("/"):
            advice += advise_sharing(self._reader, written, "a file")
        refusal = part.problem(f"the file {brief(written)} is not in the project's folder; {advice}")
        self._reader.lacks(Reading(service.name, "files", target, written, unset=(written,)), refusal)
        service.copies[target] = written

    def _copy(self, service: Service, name: str, paths: list[str], target: str) -> None:
        """Copy the files at some paths in a folder. An empty path stands for a single file."""
        files = dict[str, File]()
        remaining = self._remaining_bytes
        for path in paths:
            if not path.isprintable() or {":", ","} & {*path}:
                raise InputError(f"{brief(joined(name, path))} has a name that cannot be mounted; rename it")
            file = files[joined(target, path)] = self._reader.folder.read(joined(name, path), remaining)
            self._reader.spend(service.part, 256 + len(file.content) // 16)
            if (remaining := remaining - len(file.content)) < 0:
                raise InputError(_TOO_MUCH)
        if (count := len(service.files) + len(files)) > _MAX_FILES:
            raise InputError(f"makes {count} files; a service carries {_MAX_FILES}: put these into the image")
        self._remaining_bytes = remaining
        service.files |= files
        self._reader.project.files += [joined(name, path) for path in paths]

    def add_config(self, service: Service, part: Part, key: str, name: str, target: str) -> None:
        """Add the file of an entry of ``configs`` or ``secrets``."""
        declared = self._reader.top.get(key).fields()
        if name not in declared:
            advice = near_miss(name, declared) or "; add it there"
            raise part.error(f"{brief(name)} is not among the {key} at the top level{advice}")
        about = declared[name]
        given = self._reader.table(about, keys.CONFIG)
        if is_external(self._reader, about) or len(given.keys() & {"file", "content", "environment"}) != 1:
            raise about.error("needs one of file, content and environment; a node has no external ones")
        if "file" in given:
            written = self._reader.text(given["file"]).replace("\\", "/")
            local = self._reader.folder.inside(written)
            if local is None or self._reader.folder.kind(local) != "file":
                self.add_missing(service, given["file"], written, target)
            else:
                self._copy(service, local, [""], target)
                self._reader.project.secret_files += [local] if key == "secrets" else []
        else:
            self._write(service, about, target)
        if target in service.files:
            service.copies[target] = f"{key}.{name}"
        mode, user, group = (self._reader.text(part.get(each)) for each in ("mode", "uid", "gid"))
        if user or group:  # beside the sealed file, so that a computer that lacks it can change them
            owner = [whole_number(user or "0"), whole_number(group or "0"), read_mode(mode or "0444") & 0o777]
            service.settings.setdefault("owners", {})[target] = owner
        elif mode and target in service.files:
            service.files[target] = File(service.files[target].content, read_mode(mode) & 0o777)

    def _write(self, service: Service, about: Part, target: str) -> None:
        """Add a file with the ``content`` of a config, or with the variable that its ``environment`` names."""
        part = about.get("content")
        if part.content is None:
            part = about.get("environment")
            value = self._reader.passed_on(part, variable := self._reader.text(part))
            if variable in value.unset:
                demand = f"needs the variable {brief(variable)}; {self._reader.advice.set_variable}"
                value = replace(value, demand=demand)
        else:
            value = self._reader.value(part)
        if len(content := value.text.encode()) > self._remaining_bytes:
            raise part.error(_TOO_MUCH)
        self._remaining_bytes -= len(content)
        self._reader.sealed(part, service.name, "files", value, target)
        service.files[target] = File(content)


def is_external(reader: Reader, part: Part) -> bool:
    """Return whether a volume, a config or a secret is declared as ``external``."""
    external = part.get("external")
    return isinstance(external.content, dict) or reader.truth(external)


def read_mode(text: str) -> int:
    """Return the permissions that a ``mode`` means."""
    if _OCTAL.fullmatch(text):
        return int(text, 8)
    if not re.fullmatch("[0-9]{1,4}", text) or int(text) > 0o1777:
        raise InputError("has a mode that is not octal, as 0440")
    return int(text)
