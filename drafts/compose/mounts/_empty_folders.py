"""The empty folders inside a mounted folder. Under Docker, a program finds them, and many do not make their own.

A volume that gets the project's files gets these, too. Where one is left out, a note names it. A file cannot stand in
for it, as programs such as PostgreSQL refuse a folder that is not empty.
"""

from collections.abc import Collection

from ....common.words import brief
from ....errors import printable
from ....rules import find_mountpoint
from ....rules.hosting._data_layout import MAX_EMPTY_FOLDERS
from ....rules.hosting._option_checks import is_path
from .._folder import joined
from .._reader import ComposeReader
from ._bind import BindMount


class EmptyFolders:
    """Gives a Compose service the empty folders inside its bind mounts, or notes those that it does not get.

    Adds them to services. `look_at` comes first, for each mount. ``mounts`` are the mount points of a service.
    """

    def __init__(self, reader: ComposeReader) -> None:
        self._reader = reader
        self._mounted: set[str] = set()  # the names of all sources in the project

    def look_at(self, name: str | None) -> None:
        if name:
            self._mounted.add(name)

    def add(self, bind: BindMount, mounts: Collection[str]) -> None:
        """Add those of a folder whose volume gets the project's files."""
        paths = list(self._find(bind, mounts).values())
        added = [path for path in paths if is_path(path)][:MAX_EMPTY_FOLDERS]
        bind.service.empty_folders.update(f"{path}/" for path in added)
        self._note(bind, [path for path in paths if path not in added])

    def note_missing(self, bind: BindMount, mounts: Collection[str]) -> None:
        """Name those of a new copy, or of a volume that begins empty. One that is mounted itself has a volume."""
        if bind.sent or self._reader.project.from_docker:
            return
        found = self._find(bind, mounts)
        is_volume = bind.target in bind.service.volumes
        self._note(bind, [path for name, path in found.items() if not (is_volume and name in self._mounted)])

    def _find(self, bind: BindMount, mounts: Collection[str]) -> dict[str, str]:
        """Return the path in the container of each one that no other mount hides, by its name in the project."""
        if not bind.name:
            return {}
        below = self._reader.folder.list_below(bind.name).empty_folders
        self._reader.spend(bind.part, 64 * len(below))
        paths = {joined(bind.name, each): joined(bind.target, each) for each in below}
        return {name: path for name, path in paths.items() if find_mountpoint(mounts, path) == bind.target}

    def _note(self, bind: BindMount, paths: list[str]) -> None:
        if paths:
            noun = "folder" if len(paths) == 1 else "folders"
            missing = f"{bind.service.name} does not get the empty {noun} {printable(brief(', '.join(paths), 200))}"
            self._reader.note(bind.part, f"{missing}; mount each one that its program does not make itself")
