"""The files of a project, on this computer or in memory. Nothing outside its folder is read."""

import posixpath
import stat
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from itertools import islice
from pathlib import Path
from typing import Literal

from ...errors import InputError
from ...rules import File
from ...rules.hosting._data_layout import RECORD_FOLDER
from ...schema import brief

COMPOSE_FILES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
OVERRIDE_FILES = (
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
)
"""The files that Docker looks for, in its order."""

ENV_FILES = (".env", ".env.local")
GIT = ".git"

_MAX_ENTRIES = 1024  # of a mounted folder, with those of the folders in it
_MAX_DEPTH = 16
_PLACEHOLDERS = (".gitkeep", ".keep", ".gitignore", ".DS_Store", "Thumbs.db", "desktop.ini", RECORD_FOLDER)
"""What git, a file manager or an export puts into a folder, which counts as empty with them."""

Kind = Literal["file", "folder", "missing"]


class Folder(ABC):
    """Read access to the files of a project. Names are normalized and relative, as ``conf/app.ini`` or ``.``.

    All methods raise `InputError` for a path that is unreadable, or leads outside the folder.

    Attributes:
        private_files: those that no listing of a folder has, as it has no ``.git``. They can be read by their names.
    """

    def __init__(self) -> None:
        self.private_files = set(ENV_FILES)

    def inside(self, written: str) -> str | None:
        """Normalize a path from a Compose file. Return None if it is outside the folder."""
        name = posixpath.normpath(written)
        return None if written.startswith(("/", "~")) or name.partition("/")[0] == ".." else name

    def locate(self, written: str) -> str:
        """Return one spelling for all paths that mean the same place. Nothing is read for that."""
        return posixpath.normpath(written)

    @abstractmethod
    def kind(self, name: str) -> Kind:
        """Return whether a name is a file, a folder or missing."""

    @abstractmethod
    def read(self, name: str, max_bytes: int) -> File:
        """Read at most ``max_bytes + 1`` bytes of a file, so that the caller can tell if it is too large."""

    @abstractmethod
    def entries(self, name: str) -> Iterator[str]:
        """Yield the names in a folder, without their path."""

    def files_below(self, name: str) -> list[str]:
        """Return the paths of all files in a folder and below it, relative to it."""
        return self._walk(name)[0]

    def empty_folders_below(self, name: str) -> list[str]:
        """Return the paths of the empty folders below a name, relative to it. A file has none."""
        return self._walk(name)[1] if self.kind(name) == "folder" else []

    def private_below(self, name: str) -> list[str]:
        """Return the paths that `files_below` leaves out as they are private."""
        return self._walk(name)[2] if self.kind(name) == "folder" else []

    def _walk(self, name: str) -> tuple[list[str], list[str], list[str]]:
        """Return the files, the empty folders and the private entries in a folder and below it."""
        private = list[str]()
        files = list[str]()
        empty = list[str]()
        waiting = [""]
        remaining = _MAX_ENTRIES
        while waiting:
            inner = waiting.pop()
            if inner.count("/") >= _MAX_DEPTH:
                raise InputError(f"{brief(name)} has folders more than {_MAX_DEPTH} deep, or a link to itself")
            entries = list(islice(self.entries(joined(name, inner)), remaining + 1))
            if (remaining := remaining - len(entries)) < 0:
                raise InputError(f"{brief(name)} has more than {_MAX_ENTRIES} entries; put them into the image")
            paths = [posixpath.join(inner, each) for each in entries if each not in _PLACEHOLDERS]
            private += [path for path in paths if self._is_private(joined(name, path))]
            paths = [path for path in paths if path not in private]
            if inner and not paths:
                empty.append(inner)
            for path in paths:
                kind = self.kind(joined(name, path))
                if kind == "missing":
                    raise InputError(f"{brief(joined(name, path))} is a link to nothing; remove it")
                (waiting if kind == "folder" else files).append(path)
        return sorted(files), sorted(empty), sorted(private)

    def _is_private(self, name: str) -> bool:
        return posixpath.basename(name) == GIT or name in self.private_files

    def sample_files(self, name: str) -> Iterator[str]:
        """Yield the names of the topmost files of a folder of any size, or that of a file. Skip what is unreadable."""
        paths = [name]
        for path in paths:
            with suppress(InputError):
                kind = self.kind(path)
                if kind == "file":
                    yield path
                elif kind == "folder":
                    entries = islice(self.entries(path), _MAX_ENTRIES - len(paths))
                    paths.extend(joined(path, entry) for entry in sorted(entries))


def joined(folder: str, name: str) -> str:
    """Return the normalized path of a name in a folder. An empty name stands for the folder itself."""
    return posixpath.normpath(posixpath.join(folder, name))


def folder_at(path: Path) -> Folder:
    """Return the files in a local folder. Symlinks are followed only within it."""
    return _OnDisk(path)


def folder_of(files: Mapping[str, bytes]) -> Folder:
    """Return files in memory, such as uploaded ones, by their paths in the project."""
    return _InMemory(files)


def compose_file_in(path: Path) -> Path | None:
    """Return the Compose file that Docker would take in a folder."""
    return next((path / name for name in COMPOSE_FILES if (path / name).is_file()), None)


class _OnDisk(Folder):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self._root = path.resolve()
        self._as_typed = path.absolute()

    def inside(self, written: str) -> str | None:
        path = Path(posixpath.normpath(written))
        roots = (each for each in (self._root, self._as_typed) if path.is_relative_to(each) and each != each.parent)
        return next((path.relative_to(each).as_posix() for each in roots), super().inside(written))

    def locate(self, written: str) -> str:
        return joined(self._root.as_posix(), written)

    @contextmanager
    def _opening(self, name: str) -> Iterator[Path]:
        try:
            path = (self._root / name).resolve()
            if not path.is_relative_to(self._root):
                raise InputError(f"{brief(name)} is a link that leads out of the project's folder; copy what it needs")
            yield path
        except (OSError, ValueError, RuntimeError) as error:  # also a zero byte, and links that make a loop
            reason = getattr(error, "strerror", "") or "it is not a valid path"
            raise InputError(f"{brief(name)} cannot be read: {reason}") from error

    def kind(self, name: str) -> Kind:
        with self._opening(name) as path:
            try:
                mode = path.stat().st_mode
            except (FileNotFoundError, NotADirectoryError):
                return "missing"
        if not (stat.S_ISREG(mode) or stat.S_ISDIR(mode)):
            raise InputError(f"{brief(name)} is a socket, a pipe or a device, which cannot be copied")
        return "folder" if stat.S_ISDIR(mode) else "file"

    def read(self, name: str, max_bytes: int) -> File:
        with self._opening(name) as path, path.open("rb") as stream:
            return File(stream.read(max_bytes + 1), 0o755 if path.stat().st_mode & stat.S_IXUSR else 0o644)

    def entries(self, name: str) -> Iterator[str]:
        with self._opening(name) as path:
            yield from (each.name for each in path.iterdir())


class _InMemory(Folder):
    def __init__(self, files: Mapping[str, bytes]) -> None:
        super().__init__()
        self._files = {name: content for path, content in files.items() if (name := self.inside(path))}

    def kind(self, name: str) -> Kind:
        return "file" if name in self._files else "folder" if any(self.entries(name)) else "missing"

    def read(self, name: str, max_bytes: int) -> File:
        content = self._files[name]
        return File(content[: max_bytes + 1], 0o755 if content.startswith(b"#!") else 0o644)

    def entries(self, name: str) -> Iterator[str]:
        start = "" if name == "." else f"{name}/"
        below = (each.removeprefix(start) for each in self._files if each.startswith(start))
        return iter(dict.fromkeys(each.partition("/")[0] for each in below))
