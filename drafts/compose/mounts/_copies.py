"""Copies local files, configs and secrets into the services that mount them."""

import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import replace
from shlex import quote

from ....common.words import brief
from ....errors import InputError, Message
from ....rules import MAX_FILES_BYTES, EmbeddedFile, find_mountpoint
from ....rules.hosting._data_layout import DATABASE_HEAD, is_database
from ....rules.reservation._files import get_default_mode, is_private
from ....schema import near_miss
from ...inputs._options import whole_number
from .. import _keys as keys
from .._folder import LocalFile, joined
from .._project import LocalDependency, Service
from .._reader import ComposeReader
from .._tree import SourceValue
from ._bind import BindMount
from ._shares import advise_sharing

_OCTAL = re.compile(r"0o?[0-7]{1,4}|1?[4-7][04-7]{2}|[67][0-7]{2}")  # other numbers are what YAML makes of these
MAX_FILES = 128
_TOO_MUCH = Message(
    f"configs, secrets and code can have {MAX_FILES_BYTES // 1024} KiB together", "mount more under volumes"
)


class CannotCopy(Exception):
    """Raised when a mounted file or folder is unreadable, or too large to go encrypted into the reservation."""


class FileCopier:
    """Embeds small mounted files in a Compose project's services, within one size limit for the whole reservation."""

    def __init__(self, reader: ComposeReader) -> None:
        self._reader = reader
        self._remaining_bytes = MAX_FILES_BYTES

    def add_mounted(self, bind: BindMount) -> list[str]:
        """Copy a file or a folder of the project, and return its paths; none if it is empty or missing."""
        try:
            files = dict(self._list_files(bind))
            self.choose_modes(bind, files)
            self._copy(bind.service, files, bind.target)
        except InputError as error:
            raise CannotCopy(Message(error.cause, error.suggestion)) from error
        return list(files)

    def _list_files(self, bind: BindMount) -> dict[str, LocalFile]:
        if self._reader.folder.kind(bind.name or "") == "folder":
            self._reader.spend(bind.part, 8192)
        try:
            return self._reader.folder.list_below(bind.name or "").files
        except InputError as error:
            advice = "; ".join(filter(None, [error.suggestion, "for a folder of data, use a named volume"]))
            raise InputError(Message(error.cause, advice)) from error

    def choose_modes(self, bind: BindMount, files: dict[str, LocalFile]) -> None:
        """Let the ``files`` of a mount that 0.22 has sent keep their modes, as a program may depend on that."""
        service = bind.service
        for target in sorted(service.default_modes):
            path = "" if target == bind.target else target.removeprefix(f"{bind.target}/")
            if (file := files.get(path)) is None:
                continue
            if file.mode == (mode := get_default_mode(file.mode)) or find_mountpoint(service.overwrites, target):
                service.default_modes.discard(target)
            else:
                files[path] = file._replace(mode=mode)
                flag = f"--delete-data {quote(f'{service.name}:{target}')}"
                self._reader.note(
                    bind.part, f"{brief(target, 200)} keeps the mode {mode:o}; {flag} sends {file.mode:o}"
                )
        service.private_files.update(joined(bind.target, path) for path, file in files.items() if is_private(file.mode))

    def is_database(self, bind: BindMount) -> bool:
        """Return whether the source of a mount is a database file."""
        return is_database(bind.written, self.read_head(bind.name or "", DATABASE_HEAD))

    def read_head(self, name: str, size: int) -> bytes:
        """Return the beginning of a file; nothing for anything else."""
        with suppress(InputError):
            if name and self._reader.folder.kind(name) == "file":
                return self._reader.folder.read(name, size).content[:size]
        return b""

    def add_missing(self, service: Service, part: SourceValue, written: str, target: str) -> None:
        """Record a file that this computer lacks. That is an error, unless the service has it already."""
        advice = "put it there, or end it with / if it is a folder" if ".volumes[" in part.path else "put it there"
        if ".volumes[" in part.path and written.startswith("/"):
            advice = Message(t"{advice}{advise_sharing(self._reader, written, 'a file')}")
        refusal = part.problem(Message(f"the file {brief(written)} is not in the project's folder", advice))
        self._reader.lacks(LocalDependency(service.name, "files", target, written, unset=(written,)), refusal)
        service.copies[target] = written

    def keep_missing(self, bind: BindMount, paths: Collection[str], written: str, target: str) -> bool:
        """Send some files of the running service once more. Return False if only their sealed box has them."""
        service = bind.service
        contents = self._reader.deployed.contents.get(service.name, {})
        service.private_files.update(set(paths).intersection(self._reader.deployed.private_files.get(service.name, ())))
        if paths and contents.keys() >= set(paths):
            service.files |= {path: contents[path] for path in paths}
            return True
        self.add_missing(service, bind.part, written, target)
        del service.copies[target]
        service.kept_files.update(paths)
        return False

    def _copy(self, service: Service, local: Mapping[str, LocalFile], target: str) -> None:
        """Copy files by their paths in a folder. An empty path stands for a single file."""
        if (count := len(service.files) + len(local)) > MAX_FILES:
            raise InputError(
                Message(f"makes {count} files", f"a service can have {MAX_FILES} configs, secrets and files of code")
            )
        files = dict[str, EmbeddedFile]()
        remaining = self._remaining_bytes
        for path, file in local.items():
            if not can_be_mounted(path):
                raise InputError(Message(f"{brief(file.name)} has a name that cannot be mounted", "rename it"))
            content = self._reader.folder.read(file.name, remaining).content
            files[joined(target, path)] = EmbeddedFile(content, file.mode)
            self._reader.spend(service.part, 256 + len(content) // 16)
            if (remaining := remaining - len(content)) < 0:
                raise InputError(_TOO_MUCH)
        self._remaining_bytes = remaining
        service.files |= files
        self._reader.project.files += [file.name for file in local.values()]

    def measure_config(self, key: str, name: str) -> int:
        """Return about the bytes of an entry of ``configs`` or ``secrets``. Errors are reported when it is added."""
        with self._reader.aside() as reader, suppress(InputError):
            about = reader.top.get(key).get(name)
            local = reader.folder.inside(reader.text(about.get("file")).replace("\\", "/"))
            if local and reader.folder.kind(local) == "file":
                return reader.folder.describe(local).size
            return len(reader.text(about.get("content")).encode())
        return 0

    def add_config(self, service: Service, part: SourceValue, key: str, name: str, target: str) -> None:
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
                file = self._reader.folder.describe(local)
                self._copy(service, {"": file._replace(mode=get_default_mode(file.mode))}, target)
                self._reader.project.secret_files += [local] if key == "secrets" else []
        else:
            self._write(service, about, target)
        service.default_modes.discard(target)
        service.private_files.discard(target)
        if target in service.files:
            service.copies[target] = f"{key}.{name}"
        mode, user, group = (self._reader.text(part.get(each)) for each in ("mode", "uid", "gid"))
        if user or group:  # beside the sealed file, so that a computer that lacks it can change them
            owner = [whole_number(user or "0"), whole_number(group or "0"), read_mode(mode or "0444") & 0o777]
            service.settings.setdefault("owners", {})[target] = owner
        elif mode and target in service.files:
            service.files[target] = EmbeddedFile(service.files[target].content, read_mode(mode) & 0o777)

    def _write(self, service: Service, about: SourceValue, target: str) -> None:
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
        service.files[target] = EmbeddedFile(content)


def can_be_mounted(path: str) -> bool:
    """Return whether a sealed file can have some path."""
    return path.isprintable() and not {":", ","} & {*path}


def is_external(reader: ComposeReader, part: SourceValue) -> bool:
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
