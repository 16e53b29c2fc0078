"""The files of a project, on this computer or in memory. Nothing outside its folder is read."""

import io
import os
import posixpath
import stat
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import BinaryIO, Literal, NamedTuple

from ...common.words import brief
from ...errors import InputError, Message
from ...rules import EmbeddedFile
from ...rules.hosting._data_layout import RECORD_FOLDER
from ...rules.reservation._files import MAX_PROJECT_FILES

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

_MAX_SAMPLE = 1024
_MAX_DEPTH = 32
_FOR_ALL = 0o666
_PLACEHOLDERS = (".gitkeep", ".keep", ".gitignore", ".DS_Store", "Thumbs.db", "desktop.ini", RECORD_FOLDER)
"""What git, a file manager or an export puts into a folder, which counts as empty with them."""

Kind = Literal["file", "folder", "missing"]


class LocalFile(NamedTuple):
    """The name, size, mode and timestamps of a file in a Compose project's folder, without the content."""

    name: str
    size: int
    mode: int
    stamp: tuple[int, int, int] = (0, 0, 0)  # its mtime, its ctime and its inode


class FolderListing(NamedTuple):
    """The recursive listing of a folder in a Compose project: its files and empty folders, by relative path."""

    files: dict[str, LocalFile]
    empty_folders: list[str]
    private: list[str]  # the entries that the others leave out


class Folder(ABC):
    """Read access to a Compose project's files. Names are normalized and relative, as ``conf/app.ini`` or ``.``.

    All methods raise `InputError` for a path that is unreadable, or leads outside the folder.

    Attributes:
        private_files: those that no listing of a folder has, as it has no ``.git``. They can be read by their names.
        path: where it is on this computer; None for files in memory.
    """

    def __init__(self, path: Path | None = None) -> None:
        self.private_files = set(ENV_FILES)
        self.path = path
        self._hidden = set[str]()
        self._listings = dict[str, FolderListing | InputError]()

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
    def describe(self, name: str) -> LocalFile:
        """Return the size and the mode of a file."""

    @abstractmethod
    def open(self, name: str) -> AbstractContextManager[BinaryIO]:
        """Open a file for reading."""

    @abstractmethod
    def _scan(self, name: str) -> Iterator[tuple[str, LocalFile | InputError | None]]:
        """Yield the names in a folder, each with its file, with why it cannot be sent, or with None for a folder."""

    def read(self, name: str, max_bytes: int) -> EmbeddedFile:
        """Read at most ``max_bytes + 1`` bytes of a file, so that the caller can tell if it is too large."""
        with self.open(name) as stream:
            return EmbeddedFile(stream.read(max_bytes + 1), self.describe(name).mode)

    def list_entries(self, name: str) -> list[str]:
        """Return the names in a folder, with their paths."""
        start = "" if name == "." else f"{name}/"
        return sorted(start + entry for entry, _ in self._scan(name))

    def is_sendable(self, name: str) -> bool:
        """Return whether a listing would have an entry."""
        return not (name.rpartition("/")[2] in _PLACEHOLDERS or self._is_private(name))

    def hide(self, names: Collection[str]) -> None:
        """Let the listings lack some files and folders from now on."""
        if names:
            self._hidden.update(names)
            self._listings.clear()

    def list_below(self, name: str) -> FolderListing:
        """Return what a folder has. A file has only itself, with an empty path, and what is missing has nothing."""
        if name not in self._listings:
            try:
                self._listings[name] = self._list(name)
            except InputError as error:
                self._listings[name] = error
        listing = self._listings[name]
        if isinstance(listing, InputError):
            raise listing
        return listing

    def _list(self, name: str) -> FolderListing:
        kind = self.kind(name)
        if kind == "file":
            return FolderListing({"": self.describe(name)}, [], [])
        is_hidden = not self._hidden.isdisjoint((name, *map(str, PurePosixPath(name).parents)))
        return FolderListing({}, [], []) if kind == "missing" or is_hidden else self._walk(name)

    def _walk(self, name: str) -> FolderListing:
        listing = FolderListing({}, [], [])
        top = "" if name == "." else f"{name}/"
        waiting = [""]
        remaining = MAX_PROJECT_FILES
        while waiting:
            inner = waiting.pop()
            if inner.count("/") >= _MAX_DEPTH:
                raise InputError(f"{brief(name)} has folders more than {_MAX_DEPTH} deep, or a link to itself")
            start = inner and f"{inner}/"
            scanned = islice(self._scan(joined(name, inner)), remaining + 1)
            entries = {start + entry: found for entry, found in scanned if entry not in _PLACEHOLDERS}
            if (remaining := remaining - len(entries)) < 0:
                raise InputError(f"{brief(name)} has more than the {MAX_PROJECT_FILES:,} files that a project can send")
            private = [path for path in entries if self._is_private(top + path)]
            listing.private.extend(private)
            if inner and len(entries) == len(private):
                listing.empty_folders.append(inner)
            for path, found in entries.items():
                if path in private or top + path in self._hidden:
                    continue
                if isinstance(found, InputError):
                    raise found
                if found is None:
                    waiting.append(path)
                else:
                    listing.files[path] = found
        return FolderListing(
            dict(sorted(listing.files.items())), sorted(listing.empty_folders), sorted(listing.private)
        )

    def _is_private(self, name: str) -> bool:
        return name in self.private_files or name == GIT or name.endswith(f"/{GIT}")

    def sample_files(self, name: str) -> Iterator[str]:
        """Yield the names of the topmost files of a folder of any size, or that of a file. Skip what is unreadable."""
        paths = [name]
        for path in paths:
            with suppress(InputError):
                kind = self.kind(path)
                if kind == "file":
                    yield path
                elif kind == "folder":
                    entries = islice(self._scan(path), _MAX_SAMPLE - len(paths))
                    paths.extend(sorted(joined(path, entry) for entry, _ in entries))


def joined(folder: str, name: str) -> str:
    """Return the normalized path of a name in a folder. An empty name stands for the folder itself."""
    return posixpath.normpath(posixpath.join(folder, name))


def folder_at(path: Path) -> Folder:
    """Return the files in a local folder. Symlinks are followed only within it."""
    return _DiskFolder(path)


def folder_of(files: Mapping[str, bytes]) -> Folder:
    """Return files in memory, such as uploaded ones, by their paths in the project."""
    return _MemoryFolder(files)


def compose_file_in(path: Path) -> Path | None:
    """Return the Compose file that Docker would take in a folder."""
    return next((path / name for name in COMPOSE_FILES if (path / name).is_file()), None)


class _DiskFolder(Folder):
    """Read access to the files of a Compose project in a folder on this computer's disk."""

    def __init__(self, path: Path) -> None:
        self._root = path.resolve()
        self._as_typed = path.absolute()
        super().__init__(self._root)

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
                raise InputError(
                    Message(f"{brief(name)} is a link that leads out of the project's folder", "copy what it needs")
                )
            yield path
        except (OSError, ValueError, RuntimeError) as error:  # also a zero byte, and links that make a loop
            reason = getattr(error, "strerror", "") or "it is not a valid path"
            raise InputError(f"{brief(name)} cannot be read: {reason}") from error

    def kind(self, name: str) -> Kind:
        with self._opening(name) as path:
            try:
                mode = path.stat().st_mode
            except FileNotFoundError, NotADirectoryError:
                return "missing"
        if not (stat.S_ISREG(mode) or stat.S_ISDIR(mode)):
            raise InputError(f"{brief(name)} is a socket, a pipe or a device, which cannot be copied")
        return "folder" if stat.S_ISDIR(mode) else "file"

    def describe(self, name: str) -> LocalFile:
        with self._opening(name) as path:
            return _describe(name, path.stat())

    @contextmanager
    def open(self, name: str) -> Iterator[BinaryIO]:
        with self._opening(name) as path, path.open("rb") as stream:
            yield stream

    def _scan(self, name: str) -> Iterator[tuple[str, LocalFile | InputError | None]]:
        start = "" if name == "." else f"{name}/"
        with self._opening(name) as path, os.scandir(path) as entries:
            for entry in entries:
                if entry.is_file(follow_symlinks=False):
                    yield entry.name, _describe(start + entry.name, entry.stat())
                else:
                    yield entry.name, None if entry.is_dir(follow_symlinks=False) else self._follow(start + entry.name)

    def _follow(self, name: str) -> LocalFile | InputError | None:
        try:
            kind = self.kind(name)
            if kind == "missing":
                return InputError(Message(f"{brief(name)} is a link to nothing", "remove it"))
            return self.describe(name) if kind == "file" else None
        except InputError as error:
            return error


def _describe(name: str, status: os.stat_result) -> LocalFile:
    """Return a file with its mode. Many computers let a whole group write, and programs refuse such settings."""
    mode = status.st_mode & 0o777
    stamp = (status.st_mtime_ns, status.st_ctime_ns, status.st_ino)
    return LocalFile(name, status.st_size, mode if mode == _FOR_ALL else mode & 0o755, stamp)


class _MemoryFolder(Folder):
    """The folder of a Compose project whose files are held in memory, as a calling program has given them."""

    def __init__(self, files: Mapping[str, bytes]) -> None:
        super().__init__()
        self._files = {name: content for path, content in files.items() if (name := self.inside(path))}

    def kind(self, name: str) -> Kind:
        return "file" if name in self._files else "folder" if any(self._scan(name)) else "missing"

    def describe(self, name: str) -> LocalFile:
        content = self._files[name]
        return LocalFile(name, len(content), 0o755 if content.startswith(b"#!") else 0o644)

    def open(self, name: str) -> AbstractContextManager[BinaryIO]:
        return nullcontext(io.BytesIO(self._files[name]))

    def _scan(self, name: str) -> Iterator[tuple[str, LocalFile | None]]:
        start = "" if name == "." else f"{name}/"
        below = (each.removeprefix(start) for each in self._files if each.startswith(start))
        for entry in dict.fromkeys(each.partition("/")[0] for each in below):
            yield entry, self.describe(start + entry) if start + entry in self._files else None
