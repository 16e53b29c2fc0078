"""Decides which mounts get the real files and folders of the customer's own server (``docs/shared-folders.md``)."""

import re
from collections.abc import Sequence

from ....common.words import brief
from ....errors import Hint, InputError, Message
from ....rules.hosting._data_layout import is_within
from ....rules.validation._folders import describe_danger
from ...inputs._share_syntax import is_shared, read_share
from .._keys import SHARE_KEY
from .._project import Service
from .._reader import ComposeReader
from .._tree import SourceValue
from ._names import find_place

_START = re.compile(r"\A(?:\.\.?/|~/)+")  # the part of a path that differs between computers


class HostFolderMounts:
    """Decides which bind mounts of a Compose project get real folders of the customer's own server.

    The shared folders of a project: those of the flags, or else of its key ``share``, or else the deployed ones.
    """

    def __init__(self, reader: ComposeReader, key: SourceValue, flags: Sequence[str]) -> None:
        self._reader = reader
        self._listed: dict[str, SourceValue] = {}
        self._folders: dict[tuple[str, str], str] = {}  # by service and mount point
        if flags:
            self._read([SourceValue(text.replace("$", "$$"), "--share") for text in flags])
        else:
            with reader.at(key):
                self._read(key.items())
        if flags or key.content is not None:
            self._shares = reader.project.share = tuple(sorted(self._listed))
        else:  # an app of an earlier version has no list, only its mounts
            mounted = [folder for folders in reader.deployed.folders.values() for folder in folders.values()]
            self._shares = (*reader.deployed.share, *mounted)

    def _read(self, parts: Sequence[SourceValue]) -> None:
        for part in parts:
            with self._reader.at(part):
                if share := read_share(self._reader.text(part), is_alone=len(parts) == 1):
                    self._listed[share] = part

    def look_at(self, service: Service, target: str, written: str, *, has_variable: bool) -> None:
        """Decide whether a mount is shared. One that is keeps its folder, from whichever computer it is deployed."""
        place = find_place(self._reader, written)
        present = self._reader.deployed.folders.get(service.name, {}).get(target, "")
        is_kept = self._is_shared(present)
        if is_kept and _may_mean(written, present):
            self._folders[service.name, target] = present
        elif self._is_shared(place):
            self._folders[service.name, target] = place
        elif is_kept and (has_variable or self._reader.deployed.keeps_folders):
            self._folders[service.name, target] = present
        elif is_kept:
            how = Hint("with --share, or give --share none", "in x-workloadmanager.share, or write none there")
            problem = f"{brief(written)} is not shared, and would replace {brief(present)}"
            raise InputError(Message(problem, t"name all folders that are shared now {how}"))

    def _is_shared(self, path: str) -> bool:
        return is_shared(path, self._shares)

    def has(self, service: Service, target: str) -> bool:
        """Return whether `look_at` has found a mount to be shared."""
        return (service.name, target) in self._folders

    def add(self, service: Service, part: SourceValue, target: str) -> None:
        """Add such a mount to its service."""
        folder = self._folders[service.name, target]
        service.settings.setdefault("folders", {})[target] = folder
        self._reader.note(part, f"{brief(folder, 200)} is mounted from your server, and is in no backup")

    def note_unused(self) -> None:
        """Note each listed folder that no mount is in."""
        for share, part in self._listed.items():
            if not any(is_within(folder, share) for folder in self._folders.values()):
                self._reader.note(part, f"{brief(share)} is ignored: no service mounts it, or anything in it")


def advise_sharing(reader: ComposeReader, written: str, what: str) -> str:
    """Return the advice to share a source, as the end of a message; empty if no node would share it."""
    place = find_place(reader, written)
    if place.startswith("/") and describe_danger(place):
        return ""
    return Message(t"; for {what} of your own server, {Hint('give --share', f'add {SHARE_KEY}')}")


def _may_mean(written: str, folder: str) -> bool:
    """Return whether a source can be some folder of the server, if the project or the home folder were elsewhere."""
    if written.startswith("/"):
        return written == folder
    return written in (".", "..") or folder.endswith(f"/{_START.sub('', written)}")
