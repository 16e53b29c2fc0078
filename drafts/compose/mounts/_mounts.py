"""``volumes``, ``tmpfs``, ``configs`` and ``secrets``: writable folders become volumes, and other files are copied."""

import posixpath
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from ....common.words import brief
from ....errors import InputError, Message
from ....rules import find_mountpoint
from ....rules.hosting._data_layout import has_database_name, is_within
from ....schema import near_miss
from .. import _keys as keys
from .._image_keys import advise_on_code, is_built_code, is_built_in, require_code_in_image
from .._project import Service
from .._reader import ComposeReader
from .._tree import SourceValue
from ._bind import BindMount
from ._copies import CannotCopy, FileCopier, is_external
from ._empty_folders import EmptyFolders
from ._filled import FilledVolumes, is_private_and_empty
from ._ignored_files import IgnoredFiles
from ._names import CLOCK_PATH, SYSTEM_PATH, is_data, is_file_name, is_only_read, may_be_folder
from ._private_files import report_private_files
from ._resolv_conf import read_dns
from ._shares import HostFolderMounts, advise_sharing
from ._syntax import WINDOWS_PATH, check_modes, read_long, read_short, read_tmpfs_options
from ._uploads import MountSize, UploadPlanner
from ._volumes import VolumeCollector

_DEPENDENCIES = ("node_modules", ".venv", "venv", "vendor", ".next", ".nuxt", "__pycache__")
"""Files for development mount volumes at these folders of the code. After an update, they would have old content."""


class _Mount(NamedTuple):
    """A parsed volume, config or secret entry of a Compose service, before it is added to the service."""

    part: SourceValue
    add: Callable[[str], None]  # adds it to the service, at its path in the container
    is_read_only: bool = False
    source: str = ""  # the folder or the volume, as it is written
    is_volume: bool = False
    size: int | None = None  # the bytes of a config or a secret


class MountReader:
    """Reads the ``volumes``, ``configs`` and ``secrets`` of all services of a Compose file."""

    def __init__(self, reader: ComposeReader, extension: SourceValue, shares: Sequence[str]) -> None:
        self._reader = reader
        self._text = reader.text
        self._copies = FileCopier(reader)
        self._volumes = VolumeCollector(reader)
        self._shares = HostFolderMounts(reader, extension.get("share"), shares)
        self._skipped: dict[str, SourceValue] = {}  # the entries of ``skip_mounts``
        self._sources: set[str] = set()
        self._bound_volumes: set[str] = set()  # the named ones that stand for a folder
        skipped = extension.get("skip_mounts")
        with reader.at(skipped):
            self._skipped = {_normalize(self._text(part)): part for part in skipped.items()}
        self._is_moving_in = reader.project.from_docker
        self._mounts = {name: self._list_mounts(service) for name, service in reader.project.services.items()}
        self._data_folders: set[str] = set()  # those of the project that move in
        self._data_files: set[str] = set()
        self._empty_folders = EmptyFolders(reader)
        binds = list[BindMount]()
        for service in reader.project.services.values():
            service.default_modes.update(reader.deployed.default_modes.get(service.name, ()))
            for target, mount in self._mounts[service.name].items():
                if mount.source and not mount.is_volume and self._look_ahead(service, target, mount):
                    binds.append(self._describe_bind(service, target))
        self._ignored = IgnoredFiles(reader, self._volumes, binds, self._skipped.keys())
        self._uploads = UploadPlanner(reader, self._copies, self._ignored)
        self._filled = FilledVolumes(reader, self._volumes, self._copies, self._uploads)
        self._choose_ways(binds)

    def _choose_ways(self, binds: Sequence[BindMount]) -> None:
        """Decide which files are sent, which of them are uploaded, and which go into volumes."""
        if not self._is_moving_in:
            self._sources.update(self._ignored.screen())
        sealed = [
            MountSize(name, [target], mount.size)
            for name, mounts in self._mounts.items()
            for target, mount in mounts.items()
            if mount.size is not None
        ]
        self._uploads.choose([bind for bind in binds if self._filled.can_upload(bind)], self._volumes, sealed)
        for bind in binds:
            self._filled.look_at(bind)

    def _list_mounts(self, service: Service) -> dict[str, _Mount]:
        """Return the mounts of a service by their paths. As in Docker, a later one replaces one at its path."""
        mounts: dict[str, _Mount] = {}
        for target, mount in self._mounts_of(service):
            if target in mounts and (earlier := mounts[target].part).source == mount.part.source:
                self._reader.ignore(earlier, f"{mount.part.path} mounts {brief(target)}, too")
            mounts[target] = mount
        return mounts

    def _look_ahead(self, service: Service, target: str, mount: _Mount) -> bool:
        """Record what a mounted folder means for the other services that mount it. Return whether it may send files."""
        name, written = self._locate(mount.source)
        self._empty_folders.look_at(name)
        typed = mount.part.get("source") if isinstance(mount.part.content, dict) else mount.part
        has_variable = "$" in typed.typed()
        if _normalize(mount.source) not in self._skipped:
            with self._reader.at(mount.part):
                self._shares.look_at(service, target, written, has_variable=has_variable)
        if self._shares.has(service, target):
            return False
        is_fixed = name is not None and not mount.source.startswith("/") and not has_variable
        self._volumes.keep(service, target, written, is_fixed=is_fixed)
        if not mount.is_read_only and self._can_move_in(service, mount.source, target):
            self._data_folders.add(written)
        elif self._is_data_file(service, target, mount):
            self._data_files.add(written)
        else:
            return _normalize(mount.source) not in self._skipped
        return False

    def _describe_bind(self, service: Service, target: str) -> BindMount:
        mount = self._mounts[service.name][target]
        sent = self._list_sent(service, target)
        return BindMount(service, mount.part, target, *self._locate(mount.source), sent, mount.is_read_only)

    def _is_data_file(self, service: Service, target: str, mount: _Mount) -> bool:
        """Return whether a mounted file gets a volume. Only Docker can fill that, so otherwise it has to be new."""
        name, written = self._locate(mount.source)
        if not self._is_file(mount.source, target) or self._is_copy_already(service, target):
            return False
        if name is None and self._is_moving_in:  # it cannot be copied
            return True
        if mount.is_read_only or is_only_read(written) or is_built_code(self._reader, service, written, target):
            return False
        with suppress(InputError):
            if name and self._reader.folder.kind(name) == "file":
                is_sent = is_private_and_empty(self._reader, self._describe_bind(service, target))
                return self._is_moving_in or not (is_sent or self._reader.folder.describe(name).size)
            return self._is_moving_in or has_database_name(written)
        return self._is_moving_in

    def _is_file(self, source: str, target: str) -> bool:
        """Return whether a source is a file. If this computer does not have it in the project, its name decides."""
        name, _ = self._locate(source)
        with suppress(InputError):
            if name and (kind := self._reader.folder.kind(name)) != "missing":
                return kind == "file"
        return is_file_name(source, target)

    def _can_move_in(self, service: Service, source: str, target: str) -> bool:
        """Return whether a source is a folder of the project that can be filled from Docker. Built code cannot."""
        name, written = self._locate(source)
        if not (self._is_moving_in and name and may_be_folder(self._reader.folder, name)):
            return False
        return not is_built_code(self._reader, service, written, target)

    def read(self, service: Service) -> None:
        """Add the mounts of a service. As in Docker, each hides what another one has below it."""
        left_out = service.left_out
        for target, mount in sorted(self._mounts[service.name].items()):
            source = _normalize(mount.source or target)
            self._sources.add(source)
            with self._reader.at(mount.part):
                if source in self._skipped:
                    left_out.add(target)
                elif self._hides_code(service, target, mount, left_out) or not self._add(service, target, mount):
                    left_out.add(target)
                    self._note_code(service, target, mount)
                elif mount.source and not mount.is_volume:
                    self._report_private_files(service, target)
        read_dns(self._reader, service, self._mounts[service.name].keys() - left_out)

    def _report_private_files(self, service: Service, target: str) -> None:
        bind = self._describe_bind(service, target)
        if bind.name and (bind.sent or target in service.copies or self._filled.has(bind)):
            named = {_normalize(other.source) for other in self._mounts[service.name].values()}
            with suppress(InputError):  # the folder is too large, and the service gets none of it
                self._sources.update(report_private_files(self._reader, bind, {*named, *self._skipped}))

    def _add(self, service: Service, target: str, mount: _Mount) -> bool:
        """Add a mount. Return False if it cannot be copied, but is code that the built image has."""
        for hidden in [each for each in service.files if f"{each}/".startswith(f"{target}/")]:
            del service.files[hidden]
        try:
            mount.add(target)
        except CannotCopy as error:
            name, written = self._locate(mount.source)
            is_file = self._is_file(mount.source, target)
            can_be_filled = is_file and self._is_moving_in and not is_built_code(self._reader, service, written, target)
            if not (can_be_filled or self._can_move_in(service, mount.source, target)):
                advice = "" if service.build else self._advise_on_data(name or "", is_read_only=mount.is_read_only)
                require_code_in_image(self._reader, service, written, target, f"{error}{advice}")
                return False
            self._volumes.add_folder(service, mount.part, written, target, is_file=is_file)
        if mount.is_read_only and target in (*service.volumes, *service.copies, *service.folders):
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
            has_code = parent in left_out or (
                service.build and not mount.source and not self._is_uploaded(service, parent)
            )
            return bool(has_code) and name in _DEPENDENCIES and not self._volumes.exists(written)
        if not mount.source or self._shares.has(service, target):
            return False
        _, written = self._locate(mount.source)
        is_code = is_built_in(self._reader, service, written, target)
        return is_code and not self._is_volume_already(service, written, target)

    def _is_uploaded(self, service: Service, target: str) -> bool:
        """Return whether uploaded files hide those of the image at a path."""
        return target in self._mounts[service.name] and self._uploads.has(self._describe_bind(service, target))

    def finish(self) -> None:
        """Add the volumes that lie in others, and note those that nothing mounts."""
        for source, part in self._skipped.items():
            if source not in self._sources:
                self._reader.ignore(part, "no service mounts it")
        self._shares.note_unused()
        self._volumes.finish()
        self._uploads.finish()
        with self._reader.at(declared := self._reader.top.get("volumes")):
            for name, part in declared.fields().items():
                if not (self._volumes.has(name) or name in self._bound_volumes or name.startswith("x-")):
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

    def _entry(self, service: Service, key: str, part: SourceValue) -> tuple[str, _Mount]:
        """Return where an entry of a list of mounts goes, and how to add it."""
        is_long = isinstance(part.content, dict)
        if key == "tmpfs":
            target, _, options = self._text(part).partition(":")
            return target, _Mount(part, partial(self._tmpfs, service, options.split(",")))
        if key != "volumes":
            self._reader.table(part if is_long else SourceValue(None), keys.CONFIG_USE)
            name = self._text(part.get("source") if is_long else part)
            folder = "/run/secrets" if key == "secrets" else "/"
            target = posixpath.join(folder, self._text(part.get("target")) or name)
            add = partial(self._copies.add_config, service, part, key, name)
            return target, _Mount(part, add, size=self._copies.measure_config(key, name))
        kind, source, target, is_read_only = (
            read_long(self._reader, part) if is_long else read_short(self._reader, part)
        )
        if kind == "tmpfs":
            options_of_tmpfs = read_tmpfs_options(self._reader, part.get("tmpfs"))
            if is_read_only:
                options_of_tmpfs.append("ro")
            return target, _Mount(part, partial(self._tmpfs, service, options_of_tmpfs))
        if kind == "volume" and (device := self._read_device(source)):
            kind = "bind"
            source, options_of_device = device
            is_read_only = is_read_only or "ro" in options_of_device
        if kind == "volume":
            self._refuse_nocopy(service, part, target)
        if kind == "bind":
            return target, _Mount(part, partial(self._bind, service, part, source), is_read_only, source)
        return target, _Mount(part, partial(self._volume, service, part, source), is_read_only, source, is_volume=True)

    def _refuse_nocopy(self, service: Service, part: SourceValue, target: str) -> None:
        """Refuse a new mount that is to stay without the image's files."""
        if isinstance(part.content, dict):
            is_asked = self._reader.truth(part.get("volume").get("nocopy"))
        else:
            is_asked = "nocopy" in self._text(part).rpartition(":")[2].split(",")
        if is_asked and target not in self._reader.deployed.mounts.get(service.name, {}):
            raise part.error("an empty volume always gets the files that the image has there; leave nocopy out")

    def _read_device(self, name: str) -> tuple[str, list[str]] | None:
        """Return the folder and the mount options of a named volume whose ``driver_opts`` only bind that folder."""
        about = self._reader.top.get("volumes").fields().get(name)
        if about is None or about.get("driver_opts").content is None:
            return None
        given = {key: self._text(part) for key, part in about.get("driver_opts").fields().items()}
        options = [option.strip() for option in given.get("o", "").split(",")]
        is_local = self._text(about.get("driver")) in ("", "local") and not is_external(self._reader, about)
        if not (is_local and given.get("device") and {"bind", "rbind"} & {*options}):
            return None
        self._bound_volumes.add(name)
        return given["device"], options

    def _tmpfs(self, service: Service, options: list[str], target: str) -> None:
        listed = ",".join(filter(None, map(str.strip, options)))
        service.settings.setdefault("tmpfs", []).append(f"{target}:{listed}" if listed else target)

    def _volume(self, service: Service, part: SourceValue, name: str, target: str) -> None:
        if not name:
            return self._volumes.add(service, part, f"{service.name}:{target}", target)
        declared = self._reader.top.get("volumes").fields()
        if name not in declared:
            advice = f"; for a folder, write ./{brief(name)}" if "/" in name else near_miss(name, declared)
            raise part.error(f"{brief(name)} is not among the volumes at the top level{advice or '; add it there'}")
        if not self._volumes.has(name):
            about = declared[name]
            self._reader.table(about, keys.VOLUME)
            if is_external(self._reader, about) and not (self._is_moving_in or self._volumes.exists(name)):
                advice = "leave it out for a new one, or bring it with up --from-docker"
                self._reader.refuse(about.get("external"), f"a node has none of your volumes; {advice}")
            if self._text(about.get("driver")) not in ("", "local"):
                self._reader.refuse(about.get("driver"), keys.VOLUME.refused["driver_opts"])
        return self._volumes.add(service, part, name, target)

    def _locate(self, source: str) -> tuple[str | None, str]:
        """Return the name of a path in the project's folder, or None if it is outside, and its usual spelling."""
        if WINDOWS_PATH.match(source):
            source = re.sub("^([A-Za-z]):", r"/\1", source.replace("\\", "/"))
        name = self._reader.folder.inside(source)
        if name is None:
            return None, posixpath.normpath(source).replace("//", "/")
        return name, name if name == "." else f"./{name}"

    def _bind(self, service: Service, part: SourceValue, source: str, target: str) -> None:
        _, written = self._locate(source)
        if CLOCK_PATH.fullmatch(written):
            self._reader.ignore(part, "containers have UTC; set the variable TZ for another zone")
        elif self._shares.has(service, target):
            check_modes(self._reader, part)
            self._shares.add(service, part, target)
        elif SYSTEM_PATH.fullmatch(written):
            raise part.error(f"{brief(written)}: {keys.SHARED}")
        else:
            self._add_local(self._describe_bind(service, target), source)

    def _add_local(self, bind: BindMount, source: str) -> None:
        """Add the mount of a file or a folder that is not shared."""
        service, part, target, name, written, sent, _ = bind
        mounts = self._mounts[service.name]
        kind = bind.find_kind(self._reader.folder)
        if self._filled.has(bind):
            self._filled.add(bind, is_file=self._is_file(source, target))
            if not self._uploads.has(bind):
                self._keep_ignored(bind)
                self._empty_folders.add(bind, mounts)
        elif self._is_volume_already(service, written, target):
            self._volumes.add_folder(service, part, written, target, is_file=self._is_file(source, target))
            self._note_volume(service, part, source, target)
        elif sent and (not name or self._reader.folder.kind(name) == "missing"):
            if self._copies.keep_missing(bind, sent, written, target):
                self._reader.note(part, f"this computer lacks {brief(written)}, so the app keeps its files")
            service.copies[target] = written
            service.code_folders += {target}.intersection(self._reader.deployed.code_folders.get(service.name, ()))
        elif name and (paths := [*self._copies.add_mounted(bind), *self._keep_ignored(bind)]):
            service.copies[target] = written
            self._note_copy(service, part, name, target, is_folder=paths != [""])
            self._empty_folders.note_missing(bind, mounts)
        elif is_file_name(source, target) and kind != "folder":
            self._copies.add_missing(service, part, written, target)
        else:
            self._volumes.add_folder(service, part, written, target)
            note = f"{brief(written)} becomes the volume {service.volumes[target]}; nothing is copied"
            if not name:
                advice = advise_on_code(service, written) or advise_sharing(self._reader, written, "the real folder")
                note = Message(t"{note}{advice}")
            self._note_empty(part, note)
            self._empty_folders.note_missing(bind, mounts)

    def _keep_ignored(self, bind: BindMount) -> list[str]:
        """Send the files once more that git has not brought to this computer, and return their names."""
        if bind.find_kind(self._reader.folder) != "folder":
            return []
        gone = {bind.find_name(path): path for path in bind.sent if path not in bind.service.files}
        names = self._ignored.select_kept(bind, gone)
        for name in names:
            self._copies.keep_missing(bind, [gone[name]], f"./{name}", gone[name])
        return names

    def _note_copy(self, service: Service, part: SourceValue, name: str, target: str, *, is_folder: bool) -> None:
        """Note a copy that may get data. Such a folder is code, and later revisions guard what is written there."""
        if self._mounts[service.name][target].is_read_only:
            return
        if is_folder:
            service.code_folders.append(target)
        if is_folder or is_data(name, service.files[target]):
            note = f"{brief(service.copies[target])} is copied, and is not a volume: for data, use a named volume"
            self._reader.note(part, note + self._advise_on_data(name))

    def _note_volume(self, service: Service, part: SourceValue, source: str, target: str) -> None:
        """Note a volume that gets no files, unless it runs already. A single file does not get an edit."""
        name, written = self._locate(source)
        volume = service.volumes[target]
        stays = volume in self._reader.deployed.volumes and volume == self._volumes.name_after(written)
        if not (stays and name) or (self._is_file(source, target) and self._copies.read_head(name, 1)):
            self._note_empty(part, self._describe_volume(service, written, target))

    def _describe_volume(self, service: Service, written: str, target: str) -> str:
        name = service.volumes[target]
        if name not in self._reader.deployed.volumes and written in self._data_files:
            return f"{brief(written)} becomes the volume {name}, with an empty file"
        if name == self._volumes.name_after(written):
            return f"{brief(written)} stays the volume {name}; nothing is copied, except by cp"
        return f"{brief(target)} keeps its volume {name}; for an empty one, mount a named volume there"

    def _advise_on_data(self, name: str, *, is_read_only: bool = False) -> str:
        is_new = not self._reader.deployed.memory
        if not may_be_folder(self._reader.folder, name):
            return "; up --from-docker gives it a volume, with its content" if is_new and name else ""
        advice = "; up --from-docker makes it one, with its files" if is_new else ""
        return f"{advice}; cp fills a named volume that has no :ro" if is_read_only else advice

    def _note_empty(self, part: SourceValue, note: str) -> None:
        if not self._is_moving_in:
            self._reader.note(part, note)

    def _is_volume_already(self, service: Service, written: str, target: str) -> bool:
        """Return whether a folder has become a volume. Files that appear in it later must not take that away."""
        if self._volumes.is_kept(service, target) or self._volumes.exists(written) or written in self._data_files:
            return True
        return written in self._data_folders or self._overlaps_data(written, target)

    def _overlaps_data(self, written: str, target: str) -> bool:
        """Return whether a folder moves in around data, or as a part of it. A copy would miss what is written there."""
        is_inside = any(written.startswith(f"{folder}/") for folder in self._data_folders - {"."})
        is_around = any(other.startswith(f"{written}/") for other in self._data_folders | self._data_files)
        return self._is_moving_in and written != "." and (is_inside or is_around) and not self._is_file(written, target)

    def _is_copy_already(self, service: Service, target: str) -> bool:
        """Return whether a mount has brought files. A computer that lacks them must not put a volume there."""
        return bool(self._list_sent(service, target))

    def _list_sent(self, service: Service, target: str) -> list[str]:
        """Return the paths of the files that a mount has brought to the running service.

        A new mount has not brought those that have gone into a volume below it.
        """
        deployed = self._reader.deployed
        paths = deployed.files.get(service.name, ())
        if target not in deployed.mounts.get(service.name, {}):
            inner = [at for at in deployed.filled.get(service.name, {}) if is_within(at, target)]
            paths = [path for path in paths if not find_mountpoint(inner, path)]
        return [path for path in paths if find_mountpoint(self._mounts[service.name], path) == target]


def _normalize(source: str) -> str:
    return posixpath.normpath(source.replace("\\", "/"))
