"""``volumes``, ``tmpfs``, ``configs`` and ``secrets``: empty folders become volumes, and local files are copied."""

import posixpath
import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from ...amounts import bytes_in
from ...errors import InputError
from ...rules import MAX_FILES_BYTES, File
from ...schema import brief, near_miss
from . import _keys as keys
from ._folder import joined
from ._image_keys import advise_on_code, is_built_code, is_built_in, require_code_in_image
from ._mount_names import CLOCK_PATH, SYSTEM_PATH, is_data, is_file_name, may_be_folder, volume_names
from ._project import Reading, Service, Volume
from ._reader import Reader
from ._tree import Part

_SHORT = re.compile(r"(?:((?:[A-Za-z]:(?=[\\/].*:/))?[^:]*):)?([^:]*)(?::([\w, ]*))?", re.DOTALL)
_WINDOWS = re.compile(r"[A-Za-z]:[\\/]|\.{1,2}\\")
_OCTAL = re.compile(r"0o?[0-7]{1,4}|1?[4-7][04-7]{2}|[67][0-7]{2}")  # other numbers are what YAML makes of these
_DEPENDENCIES = ("node_modules", ".venv", "venv", "vendor", ".next", ".nuxt", "__pycache__")
"""Files for development mount volumes at these folders of the code. After an update, they would have old content."""
_MAX_FILES = 128
_TOO_MUCH = f"a project carries {MAX_FILES_BYTES // 1024} KiB of files; put these into the image, or use a volume"


class _CannotCopy(Exception):
    """A mounted file or folder is too large for a reservation, or is not readable."""


class _Mount(NamedTuple):
    part: Part
    add: Callable[[str], None]  # adds it to the service, at its path in the container
    is_read_only: bool = False
    source: str = ""  # the folder or the volume, as it is written
    is_volume: bool = False


class Mounts:
    """Reads the mounts of all services, which share volumes and the size limit for files. Their aliases come first."""

    def __init__(self, reader: Reader, skipped: Part) -> None:
        self._reader = reader
        self._text = reader.text
        self._remaining_bytes = MAX_FILES_BYTES
        self._volumes: dict[str, Volume] = {}  # by how they are written
        services = reader.project.services.values()
        self._host_names = {
            name.lower() for service in services for name in (service.name, *service.settings.get("aliases", ()))
        }
        self._skipped: dict[str, Part] = {}  # the entries of ``skip_mounts``
        self._sources: set[str] = set()
        with reader.at(skipped):
            self._skipped = {_normalize(self._text(part)): part for part in skipped.items()}
        self._is_moving_in = reader.project.from_docker
        self._data_folders = set(self._find_data_folders()) if self._is_moving_in else set()

    def _find_data_folders(self) -> Iterator[str]:
        """Yield the folders of the project to which any service can write, except for code that its image has."""
        for service in self._reader.project.services.values():
            for target, mount in self._mounts_of(service):
                name, written = self._locate(mount.source)
                is_writable = mount.source and not (mount.is_volume or mount.is_read_only)
                is_folder = is_writable and name and may_be_folder(self._reader.folder, name)
                if is_folder and not is_built_code(self._reader, service, written, target):
                    yield written

    def read(self, service: Service) -> None:
        """Add the mounts of a service. As in Docker, a later one replaces one at its path, and hides what is below."""
        mounts: dict[str, _Mount] = {}
        for target, mount in self._mounts_of(service):
            if target in mounts and (earlier := mounts[target].part).source == mount.part.source:
                self._reader.note(earlier, f"is ignored: {mount.part.path} mounts {brief(target)}, too")
            mounts[target] = mount
        left_out = service.left_out
        for target, mount in sorted(mounts.items()):
            source = _normalize(mount.source or target)
            self._sources.add(source)
            with self._reader.at(mount.part):
                if source in self._skipped:
                    left_out.add(target)
                elif self._hides_code(service, target, mount, left_out) or not self._add(service, target, mount):
                    left_out.add(target)
                    self._note_code(service, target, mount)

    def _add(self, service: Service, target: str, mount: _Mount) -> bool:
        """Add a mount. Return False if it cannot be copied, but is code that the built image has."""
        for hidden in [each for each in service.files if f"{each}/".startswith(f"{target}/")]:
            del service.files[hidden]
        try:
            mount.add(target)
        except _CannotCopy as error:
            name, written = self._locate(mount.source)
            advice = "" if mount.is_read_only or service.build else self._advise_on_data(name or "")
            require_code_in_image(self._reader, service, written, target, f"{error}{advice}")
            return False
        if mount.is_read_only and (target in service.volumes or target in service.copies):
            service.settings.setdefault("read_only", []).append(target)
        return True

    def _note_code(self, service: Service, target: str, mount: _Mount) -> None:
        """Record a mount that is left out. Later revisions guard what the app writes to a writable folder."""
        self._reader.note(mount.part, "is left out, as the built image has this code: keep data on a volume")
        if mount.is_volume:
            return
        name, _ = self._locate(mount.source)
        kind = self._reader.folder.kind(name) if name else "folder"
        was_fixed = target in self._reader.deployed.fixed_code.get(service.name, ())
        is_file = kind == "file" or (kind == "missing" and was_fixed and is_file_name(mount.source, target))
        if mount.is_read_only or is_file:
            service.fixed_code.append(target)
        else:
            service.code_folders.append(target)

    def _hides_code(self, service: Service, target: str, mount: _Mount, left_out: set[str]) -> bool:
        if mount.is_volume:
            parent, name = posixpath.split(target)
            written = mount.source or f"{service.name}:{target}"
            has_code = parent in left_out or (service.build and not mount.source)
            return bool(has_code) and name in _DEPENDENCIES and not self._is_volume_already(written)
        if not mount.source:
            return False
        _, written = self._locate(mount.source)
        return is_built_in(self._reader, service, written, target) and not self._is_volume_already(written)

    def finish(self) -> None:
        """Refuse nested volumes, and note those that nothing mounts."""
        for source, part in self._skipped.items():
            if source not in self._sources:
                self._reader.note(part, "is ignored: no service mounts it")
        for written, volume in self._volumes.items():
            folders = (written[: end.start()] or "/" for end in re.finditer("/", written))
            if outer := next((each for each in folders if each in self._volumes), None):
                message = f"{brief(written)} is inside {brief(outer)}, which is a volume, too; use folders side by side"
                self._reader.refuse(volume.part, message)
        with self._reader.at(declared := self._reader.top.get("volumes")):
            for name, part in declared.fields().items():
                if name not in self._volumes and not name.startswith("x-"):
                    self._reader.note(part, "is not created: no service mounts it")

    def _mounts_of(self, service: Service) -> Iterator[tuple[str, _Mount]]:
        for key in ("tmpfs", "volumes", "configs", "secrets"):
            with self._reader.at(listed := service.part.get(key)):
                for part in listed.items():
                    with self._reader.at(part):
                        self._reader.spend(part, 1024)
                        target, mount = self._entry(service, key, part)
                        path = posixpath.normpath(f"/{target.lstrip('/')}")
                        if not target.startswith("/") or path == "/" or not path.isprintable():
                            raise part.error("needs an absolute path in the container, as in data:/var/lib/data")
                        if {":", ","} & {*path}:
                            raise part.error(f"nodes cannot mount at {brief(path)}, for its colon or comma")
                        yield path, mount

    def _entry(self, service: Service, key: str, part: Part) -> tuple[str, _Mount]:
        """Return where an entry of a list of mounts goes, and how to add it."""
        is_long = isinstance(part.content, dict)
        if key == "tmpfs":
            target, _, options = self._text(part).partition(":")
            return target, _Mount(part, partial(self._tmpfs, service, options.split(",")))
        if key != "volumes":
            self._reader.table(part if is_long else Part(None), keys.CONFIG_USE)
            name = self._text(part.get("source") if is_long else part)
            folder = "/run/secrets" if key == "secrets" else "/"
            target = posixpath.join(folder, self._text(part.get("target")) or name)
            return target, _Mount(part, partial(self._config, service, part, key, name))
        kind, source, target, is_read_only = self._long(part) if is_long else self._short(part)
        if kind == "tmpfs":
            options_of_tmpfs = self._tmpfs_options(part.get("tmpfs"))
            if is_read_only:
                options_of_tmpfs.append("ro")
            return target, _Mount(part, partial(self._tmpfs, service, options_of_tmpfs))
        if kind == "bind":
            add = partial(self._bind, service, part, source, is_read_only=is_read_only)
            return target, _Mount(part, add, is_read_only, source)
        return target, _Mount(part, partial(self._volume, service, part, source), is_read_only, source, is_volume=True)

    def _short(self, part: Part) -> tuple[str, str, str, bool]:
        """Split a mount in the short syntax. Interpolate first, since defaults contain colons, too."""
        found = _SHORT.fullmatch(self._text(part))
        if not found:
            raise part.error("is not SOURCE:PATH or SOURCE:PATH:ro, as in data:/var/lib/data")
        source, target, options = found.groups()
        if source == "":
            raise part.error("has nothing before its colon; is a variable not set?")
        if source and source.startswith("/") and target in ("ro", "rw"):
            target = source
            source = None
        is_folder = bool(source and (source.startswith((".", "/", "~")) or _WINDOWS.match(source)))
        return "bind" if is_folder else "volume", source or "", target, "ro" in (options or "").split(",")

    def _long(self, part: Part) -> tuple[str, str, str, bool]:
        fields = part.fields()
        if len(fields) == 1 and not fields.keys() & {*keys.MOUNT.taken}:
            raise part.error("has a space after its colon; write SOURCE:PATH")
        self._reader.table(part, keys.MOUNT)
        self._reader.table(part.get("volume"), keys.MOUNT_VOLUME)
        kind, source, target = (self._text(part.get(key)) for key in ("type", "source", "target"))
        if kind not in ("volume", "bind", "tmpfs"):
            raise part.get("type").error("must be volume, bind or tmpfs")
        if kind == "bind" and not source:
            raise part.get("source").error("is empty; is a variable not set?")
        return kind, source, target, self._reader.truth(part.get("read_only"))

    def _tmpfs_options(self, part: Part) -> list[str]:
        self._reader.table(part, keys.MOUNT_TMPFS)
        size = self._text(part.get("size"))
        mode = self._text(part.get("mode"))
        amount = int(size) if re.fullmatch("[0-9]{1,15}", size) else bytes_in(size or "0")
        return [f"size={amount}" if amount else "", f"mode={_mode(mode):03o}" if mode else ""]

    def _tmpfs(self, service: Service, options: list[str], target: str) -> None:
        listed = ",".join(filter(None, map(str.strip, options)))
        service.settings.setdefault("tmpfs", []).append(f"{target}:{listed}" if listed else target)

    def _volume(self, service: Service, part: Part, name: str, target: str) -> None:
        if not name:
            return self._add_volume(service, part, f"{service.name}:{target}", target)
        declared = self._reader.top.get("volumes").fields()
        if name not in declared:
            advice = f"; for a folder, write ./{brief(name)}" if "/" in name else near_miss(name, declared)
            raise part.error(f"{brief(name)} is not among the volumes at the top level{advice or '; add it there'}")
        if name not in self._volumes:
            about = declared[name]
            self._reader.table(about, keys.VOLUME)
            if self._is_external(about) and not (self._is_moving_in or self._is_volume_already(name)):
                advice = "leave it out for a new one, or bring it with up --from-docker"
                self._reader.refuse(about.get("external"), f"a node has none of your volumes; {advice}")
            if self._text(about.get("driver")) not in ("", "local"):
                self._reader.refuse(about.get("driver"), keys.VOLUME.refused["driver_opts"])
        return self._add_volume(service, part, name, target)

    def _is_external(self, part: Part) -> bool:
        external = part.get("external")
        return isinstance(external.content, dict) or self._reader.truth(external)

    def _add_volume(self, service: Service, part: Part, written: str, target: str) -> None:
        volumes = self._reader.project.volumes
        if written not in self._volumes:
            name, other_name = volume_names(written, self._host_names)
            if name.lower() in self._host_names:
                raise part.error(f"its volume would have the name {name}, which a service has; rename one")
            if taken := next((each for each in volumes.values() if each.name.lower() == name.lower()), None):
                raise part.error(f"{brief(written)} and {brief(taken.written)} would have one name; rename one")
            self._volumes[written] = volumes[name] = Volume(name, written, part, other_name)
        service.volumes[target] = self._volumes[written].name

    def _locate(self, source: str) -> tuple[str | None, str]:
        """Return the name of a path in the project's folder, or None if it is outside, and its usual spelling."""
        if _WINDOWS.match(source):
            source = re.sub("^([A-Za-z]):", r"/\1", source.replace("\\", "/"))
        name = self._reader.folder.inside(source)
        if name is None:
            return None, posixpath.normpath(source).replace("//", "/")
        return name, name if name == "." else f"./{name}"

    def _bind(self, service: Service, part: Part, source: str, target: str, *, is_read_only: bool) -> None:
        name, written = self._locate(source)
        if CLOCK_PATH.fullmatch(written):
            self._reader.note(part, "is ignored: containers have UTC; set the variable TZ for another zone")
        elif SYSTEM_PATH.fullmatch(written):
            raise part.error(f"{brief(written)}: {keys.SHARED}")
        elif self._is_volume_already(written):
            self._add_volume(service, part, written, target)
            self._note_empty(part, f"{brief(written)} stays the volume {service.volumes[target]}; nothing is copied")
        elif name and self._reader.folder.kind(name) == "missing" and self._is_copy_already(service, target):
            self._missing(service, part, written, target)
        elif name and (paths := self._copy_mounted(service, part, name, target)):
            service.copies[target] = written
            if not is_read_only and (paths != [""] or is_data(name, service.files[target])):
                note = f"{brief(written)} is copied, and is not a volume: for data, use a named volume"
                self._reader.note(part, note + self._advise_on_data(name))
        elif is_file_name(source, target) and not (name and self._reader.folder.kind(name) == "folder"):
            self._missing(service, part, written, target)
        else:
            self._add_volume(service, part, written, target)
            note = f"{brief(written)} becomes the volume {service.volumes[target]}; nothing is copied"
            self._note_empty(part, note if name else note + advise_on_code(service, written))

    def _advise_on_data(self, name: str) -> str:
        is_new_folder = may_be_folder(self._reader.folder, name) and not self._reader.deployed.memory
        return "; up --from-docker makes it one, with its files" if is_new_folder else ""

    def _note_empty(self, part: Part, note: str) -> None:
        if not self._is_moving_in:
            self._reader.note(part, note)

    def _is_volume_already(self, written: str) -> bool:
        """Return whether a folder has become a volume. Files that appear in it later must not take that away."""
        name, _ = volume_names(written, self._host_names)
        return name in self._reader.deployed.volumes or written in self._data_folders

    def _is_copy_already(self, service: Service, target: str) -> bool:
        """Return whether a service has files at a path. A computer that lacks them must not put a volume there."""
        return any(f"{path}/".startswith(f"{target}/") for path in self._reader.deployed.files.get(service.name, ()))

    def _copy_mounted(self, service: Service, part: Part, name: str, target: str) -> list[str]:
        """Copy a file or a folder of the project, and return its paths; none if it is empty or missing."""
        try:
            paths = self._paths(part, name)
            self._copy(service, name, paths, target)
        except InputError as error:
            raise _CannotCopy(error.message) from error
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

    def _missing(self, service: Service, part: Part, written: str, target: str) -> None:
        advice = "put it there, or end it with / if it is a folder" if ".volumes[" in part.path else "put it there"
        refusal = part.problem(f"the file {brief(written)} is not in the project's folder; {advice}")
        self._reader.lacks(Reading(service.name, "files", target, written, unset=(written,)), refusal)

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

    def _config(self, service: Service, part: Part, key: str, name: str, target: str) -> None:
        declared = self._reader.top.get(key).fields()
        if name not in declared:
            advice = near_miss(name, declared) or "; add it there"
            raise part.error(f"{brief(name)} is not among the {key} at the top level{advice}")
        about = declared[name]
        given = self._reader.table(about, keys.CONFIG)
        if self._is_external(about) or len(given.keys() & {"file", "content", "environment"}) != 1:
            raise about.error("needs one of file, content and environment; a node has no external ones")
        if "file" in given:
            written = self._text(given["file"]).replace("\\", "/")
            local = self._reader.folder.inside(written)
            if local is None or self._reader.folder.kind(local) != "file":
                return self._missing(service, given["file"], written, target)
            self._copy(service, local, [""], target)
            if key == "secrets":
                self._reader.project.secret_files.append(local)
        else:
            self._write(service, about, target)
        service.copies[target] = f"{key}.{name}"
        if (mode := self._text(part.get("mode"))) and not (part.get("uid").content or part.get("gid").content):
            service.files[target] = File(service.files[target].content, _mode(mode) & 0o777)
        return None

    def _write(self, service: Service, about: Part, target: str) -> None:
        """Add a file with the ``content`` of a config, or with the variable that its ``environment`` names."""
        part = about.get("content")
        if part.content is None:
            part = about.get("environment")
            value = self._reader.passed_on(part, variable := self._text(part))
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


def _normalize(source: str) -> str:
    return posixpath.normpath(source.replace("\\", "/"))


def _mode(text: str) -> int:
    if _OCTAL.fullmatch(text):
        return int(text, 8)
    if not re.fullmatch("[0-9]{1,4}", text) or int(text) > 0o1777:
        raise InputError("has a mode that is not octal, as 0440")
    return int(text)
