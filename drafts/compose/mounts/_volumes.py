"""Gives mounts their volumes (``docs/reference/compose-keys.md``, "Volumes and files").

The volume of a folder is named after its path. That path can differ on each computer, so a mount point of a running
app keeps the volume that it has.
"""

import re

from ....schema import brief
from .._project import Service, Volume
from .._reader import Reader
from .._tree import Part
from ._names import find_place, is_of_folder, is_respelled, volume_names


class Volumes:
    """Adds the volumes of all services to their project. `keep` comes first, for each mounted folder."""

    def __init__(self, reader: Reader) -> None:
        self._reader = reader
        services = reader.project.services.values()
        self._host_names = {
            name.lower() for service in services for name in (service.name, *service.settings.get("aliases", ()))
        }
        self._kept: dict[tuple[str, str], str] = {}  # the names of volumes, by service and mount point
        self._by_place: dict[str, str] = {}  # the same, by where their folders are on this computer
        self._claims: dict[str, str] = {}  # what each name in lower case was made from
        self._parts: dict[str, Part] = {}  # the first mount of each source, by how that is written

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

    def name_after(self, written: str) -> str:
        """Return the name that a source gives a new volume."""
        return volume_names(written, self._host_names)[0]

    def has(self, written: str) -> bool:
        """Return whether a source has been mounted as a volume."""
        return written in self._parts

    def add(self, service: Service, part: Part, written: str, target: str) -> None:
        """Mount a named volume, or one without a name."""
        name, other_name = volume_names(written, self._host_names)
        self._mount(service, target, Volume(name, written, part, other_name))

    def add_folder(self, service: Service, part: Part, written: str, target: str) -> None:
        """Mount the volume of a folder. All spellings of one folder get the same."""
        own = self.name_after(written)
        place = find_place(self._reader, written)
        name = self._kept.get((service.name, target))
        if name is None:
            name = own if self.exists(written) else self._by_place.get(place, own)
        is_borrowed = self.is_kept(service, target) and not is_respelled(name, own, self._reader.name)
        self._mount(service, target, Volume(name, written, part, own_name=own if is_borrowed else ""))
        self._by_place.setdefault(place, name)

    def _mount(self, service: Service, target: str, volume: Volume) -> None:
        written = volume.written
        own = self.name_after(written)
        if own.lower() in self._host_names:
            raise volume.part.error(f"its volume would have the name {own}, which a service has; rename one")
        taken = self._claims.setdefault(own.lower(), written)
        if find_place(self._reader, taken) != find_place(self._reader, written):
            raise volume.part.error(f"{brief(written)} and {brief(taken)} would have one name; rename one")
        self._parts.setdefault(written, volume.part)
        self._reader.project.volumes.setdefault(volume.name, volume)
        service.volumes[target] = volume.name

    def refuse_nested(self) -> None:
        """Refuse each folder that is inside of another one."""
        for written, part in self._parts.items():
            folders = (written[: end.start()] or "/" for end in re.finditer("/", written))
            if outer := next(filter(self.has, folders), None):
                message = f"{brief(written)} is inside {brief(outer)}, which is a volume, too; use folders side by side"
                self._reader.refuse(part, message)
