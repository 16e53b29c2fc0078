"""Gives mounts their volumes (``docs/reference/compose-keys.md``, "Volumes and files").

The volume of a folder is named after its path. That path can differ on each computer, so a mount point of a running
app keeps the volume that it has.
"""

import posixpath

from ....common.words import brief
from ....rules import find_mountpoint
from .._project import FILE_VOLUME_SIZE, Service, Volume
from .._reader import ComposeReader
from .._tree import SourceValue
from ._names import find_place, is_named_inside, is_of_folder, is_respelled, volume_names


class VolumeCollector:
    """Collects the volumes that the services of a Compose file mount.

    Adds the volumes of all services to their project. `keep` comes first, for each mounted folder.
    """

    def __init__(self, reader: ComposeReader) -> None:
        self._reader = reader
        services = reader.project.services.values()
        self._host_names = {
            name.lower() for service in services for name in (service.name, *service.settings.get("aliases", ()))
        } | reader.project.inactive
        self._kept: dict[tuple[str, str], str] = {}  # the names of volumes, by service and mount point
        self._by_place: dict[str, str] = {}  # the same, by where their folders are on this computer
        self._claims: dict[str, str] = {}  # what each name in lower case was made from
        self._sources: set[str] = set()  # those that are mounted, as they are written
        self._places: dict[tuple[str, str], str] = {}  # the mounted folders and files, by service and mount point
        deployed = reader.deployed
        self._is_file = {  # by the names of volumes
            name: target in deployed.single_files.get(service, ())
            for service, mounts in deployed.mounts.items()
            for target, name in mounts.items()
        }
        self._in_use = set(self._is_file)  # the volumes that the running app mounts

    def keep(self, service: Service, target: str, written: str, *, is_fixed: bool) -> None:
        """Let a mount point keep the volume of its folder, unless the file now names another folder of the project.

        ``is_fixed`` says that the path is the same on each computer: it is relative, and reads no variable.
        """
        present = self._reader.deployed.mounts.get(service.name, {}).get(target, "")
        own = self.name_after(written)
        place = find_place(self._reader, written)
        is_edited = is_fixed and not is_respelled(present, own, self._reader.name)
        if is_of_folder(present) and not is_edited:
            self._kept[service.name, target] = present
            self._by_place[place] = present
        elif is_fixed:  # so that this spelling names the volume, as it is the only one that cannot change
            self._by_place.setdefault(place, own)

    def is_kept(self, service: Service, target: str) -> bool:
        """Return whether a mount point keeps its volume, whatever is at its path on this computer."""
        return (service.name, target) in self._kept

    def exists(self, written: str) -> bool:
        """Return whether the app has a volume that is named after a source."""
        return self.name_after(written) in self._reader.deployed.volumes

    def find_present(self, service: Service, target: str, written: str) -> str:
        """Return the volume that the app has for a mounted folder; empty if it has none."""
        return self._kept.get((service.name, target)) or (self.name_after(written) if self.exists(written) else "")

    def name_after(self, written: str) -> str:
        """Return the name that a source gives a new volume."""
        return volume_names(written, self._host_names)[0]

    def has(self, written: str) -> bool:
        """Return whether a source has been mounted as a volume."""
        return written in self._sources

    def add(self, service: Service, part: SourceValue, written: str, target: str) -> None:
        """Mount a named volume, or one without a name."""
        name, other_name = volume_names(written, self._host_names)
        self._mount(service, target, Volume(name, written, part, other_name))

    def add_folder(
        self, service: Service, part: SourceValue, written: str, target: str, *, is_file: bool = False
    ) -> None:
        """Mount the volume of a folder or a file. All spellings of one get the same, which never changes its kind."""
        own = self.name_after(written)
        place = find_place(self._reader, written)
        name = self._kept.get((service.name, target))
        if name is None:
            name = own if self.exists(written) else self._by_place.get(place, own)
        is_borrowed = self.is_kept(service, target) and not is_respelled(name, own, self._reader.name)
        volume = Volume(name, written, part, own_name=own if is_borrowed else "")
        if self._is_file.setdefault(name, is_file):
            volume.size = FILE_VOLUME_SIZE
        self._mount(service, target, volume)
        is_in_project = written.partition("/")[0] == "."  # what lies around the project differs on each computer
        self._places[service.name, target] = written if is_in_project else place
        self._by_place.setdefault(place, name)

    def _mount(self, service: Service, target: str, volume: Volume) -> None:
        written = volume.written
        own = self.name_after(written)
        if own.lower() in self._host_names:
            raise volume.part.error(f"its volume would have the name {own}, which a service has; rename one")
        taken = self._claims.setdefault(own.lower(), written)
        if find_place(self._reader, taken) != find_place(self._reader, written):
            raise volume.part.error(f"{brief(written)} and {brief(taken)} would have one name; rename one")
        self._sources.add(written)
        self._reader.project.volumes.setdefault(volume.name, volume)
        service.volumes[target] = volume.name

    def finish(self) -> None:
        """Mount each folder that lies in another one wherever that is, and say which volumes are files or get some."""
        project = self._reader.project
        places = {project.services[name].volumes[target]: place for (name, target), place in self._places.items()}
        for (name, target), place in self._places.items():
            service = project.services[name]
            inside = {
                target + other.removeprefix(place): volume for volume, other in places.items() if _lies_in(other, place)
            }
            self._mount_inside(service, target, inside | self._list_kept_inside(service, target))
        for name in project.volumes:
            if self._is_file.get(name):
                project.set_kind(name, is_file=True)
        for service in project.services.values():
            service.filled = {target for target, name in service.volumes.items() if project.volumes[name].gets_files}

    def _list_kept_inside(self, service: Service, target: str) -> dict[str, str]:
        """Return the volumes that a running mount has inside. On this computer, their folders may lie elsewhere."""
        project = self._reader.project
        deployed = self._reader.deployed
        inside = {
            path: name
            for path, name in deployed.mounts.get(service.name, {}).items()
            if _lies_in(path, target)
            and is_named_inside(name, service.volumes[target], posixpath.relpath(path, target))
        }
        inactive = [mounts for other, mounts in deployed.mounts.items() if other.lower() in project.inactive]
        for name in inside.values():
            if any(name in mounts.values() for mounts in inactive):
                gets_files = name in deployed.filled_volumes
                project.volumes.setdefault(name, Volume(name, name, service.part, gets_files=gets_files))
        return {path: name for path, name in inside.items() if name in project.volumes}

    def _mount_inside(self, service: Service, target: str, volumes: dict[str, str]) -> None:
        """Add some volumes below a mount point, unless the service has something else there.

        Two volumes that already run side by side stay so, as each may have data of its own. Nor does a file cover
        the one in a volume that runs, as the data of a file never moves.
        """
        present = self._reader.deployed.mounts.get(service.name, {})
        others = [*service.copies, *service.folders, *service.left_out, *service.tmpfs]
        own = [path for path in service.volumes if path not in service.inner_volumes]
        for path, name in sorted(volumes.items()):
            runs_apart = present.get(target) == service.volumes[target] and name in self._in_use and path not in present
            if find_mountpoint([*own, *others], path) != target:
                continue
            if self._is_file.get(name) and (runs_apart or self._runs_without(service.volumes[target], name)):
                self._note_own_file(service, target, name)
                continue
            if runs_apart:
                continue
            self._reader.spend(service.part, 256)
            service.volumes[path] = name
            service.inner_volumes.add(path)
            if target in service.settings.get("read_only", ()):
                service.settings["read_only"].append(path)

    def _runs_without(self, outer: str, inner: str) -> bool:
        """Return whether a volume is in use, and no running service has another one beside it."""
        mounted = [set(mounts.values()) for mounts in self._reader.deployed.mounts.values()]
        return outer in self._in_use and not any({outer, inner} <= names for names in mounted)

    def _note_own_file(self, service: Service, target: str, name: str) -> None:
        volumes = self._reader.project.volumes
        file = volumes[name]
        folder = volumes[service.volumes[target]]
        difference = f"{brief(file.written)} is not the file that {service.name} has in {brief(target)}"
        self._reader.note(file.part, f"{difference}; to share that, mount {brief(folder.written)} in its place")


def _lies_in(path: str, folder: str) -> bool:
    return path.startswith(f"{folder}/")
