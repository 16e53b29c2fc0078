"""Reads and changes the files of a volume while its containers can replace each name by a link.

A folder is opened as if the volume were the root, and then used by its descriptor. The last part of a path is never
followed.
"""

import os
import posixpath
import stat
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import BinaryIO

from ...containers._volume_copy import sync_file_system
from ...containers._volume_populate import make_folder, open_folder, path_to

Owner = tuple[int, int]
"""A user and a group, as the host numbers them."""

CHUNK = 2**20  # bytes
_NEW_FILE = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC


@dataclass(frozen=True, slots=True)
class Tree:
    """Reads and changes files in a volume by relative paths, without letting symbolic links lead outside."""

    root: Path

    def stat(self, path: str) -> os.stat_result | None:
        """Return the status of an entry; None if there is none."""
        with suppress(OSError), self._open(path) as opened:
            return os.fstat(opened)
        return None

    def is_folder(self, path: str) -> bool:
        status = self.stat(path)
        return bool(status and stat.S_ISDIR(status.st_mode))

    def iter_files(self, folder: str, excluded: str) -> Iterator[str]:
        """Yield the paths of all entries below a folder that are no folders, but for those in an ``excluded`` one."""
        waiting = [folder]
        while waiting:
            parent = waiting.pop()
            start = parent and f"{parent}/"
            with open_folder(self.root, f"/{parent}") as opened, os.scandir(opened) as entries:
                for entry in entries:
                    if not entry.is_dir(follow_symlinks=False):
                        yield start + entry.name
                    elif start + entry.name != excluded:
                        waiting.append(start + entry.name)

    def list_names(self, path: str) -> list[str]:
        with open_folder(self.root, f"/{path}") as folder:
            return sorted(os.listdir(folder))  # noqa: PTH208 - a descriptor

    @contextmanager
    def open_file(self, path: str) -> Iterator[BinaryIO]:
        """Open a regular file for reading. Anything else counts as missing."""
        with self._open(path) as opened:
            if not stat.S_ISREG(os.fstat(opened).st_mode):
                raise FileNotFoundError(path)
            with path_to(opened).open("rb") as stream:
                yield stream

    def read(self, path: str, max_bytes: int) -> bytes | None:
        """Return the beginning of a regular file; None for anything else."""
        with suppress(FileNotFoundError, NotADirectoryError), self.open_file(path) as stream:
            return stream.read(min(max_bytes, os.fstat(stream.fileno()).st_size))
        return None

    def read_link(self, path: str) -> str:
        with self.open_parent(path) as (folder, name):
            return os.readlink(name, dir_fd=folder)

    def write(self, path: str, chunks: Iterable[bytes], mode: int, owner: Owner) -> None:
        """Make a new file."""
        with self.open_parent(path) as (folder, name):
            with suppress(FileNotFoundError):
                os.unlink(name, dir_fd=folder)
            created = os.open(name, _NEW_FILE, 0o600, dir_fd=folder)
        with os.fdopen(created, "wb") as file:
            os.fchown(created, *owner)
            os.fchmod(created, mode)
            file.writelines(chunks)

    def remove(self, path: str) -> None:
        """Delete a file, if it is there."""
        with suppress(FileNotFoundError, NotADirectoryError), self.open_parent(path) as (folder, name):
            os.unlink(name, dir_fd=folder)

    def remove_empty_folders(self, path: str) -> None:
        """Delete a folder, as far as it has only folders."""
        if self.is_folder(path):
            with suppress(OSError, RecursionError), self.open_parent(path) as (folder, name):
                for inner in self.list_names(path):
                    self.remove_empty_folders(f"{path}/{inner}")
                os.rmdir(name, dir_fd=folder)

    def move(self, path: str, new_path: str, source: Tree | None = None) -> None:
        """Rename an entry of this tree, or of a ``source`` on the same file system. Missing folders are made."""
        try:
            self._rename(path, new_path, source or self)
        except FileNotFoundError:
            self.make_folders(posixpath.dirname(new_path))
            self._rename(path, new_path, source or self)

    def _rename(self, path: str, new_path: str, source: Tree) -> None:
        with source.open_parent(path) as (folder, name), self.open_parent(new_path) as (target, new_name):
            os.rename(name, new_name, src_dir_fd=folder, dst_dir_fd=target)

    def make_folders(self, path: str) -> None:
        """Make a folder and its parents. They get the owner and the mode of the nearest one that exists."""
        like = self.stat_nearest_folder(path)
        make_folder(self.root, f"/{path}", like.st_uid, like.st_gid, like.st_mode & 0o777)

    def stat_nearest_folder(self, path: str) -> os.stat_result:
        """Return the status of a folder, or of the nearest one above it that exists."""
        wanted = PurePosixPath("/", path)
        for candidate in (wanted, *wanted.parents):
            with suppress(OSError), open_folder(self.root, str(candidate)) as folder:
                return os.fstat(folder)
        return self.root.stat()

    def change_owner(self, path: str, old_user: int, user: int, group: int) -> None:
        """Give a file or a folder to another user, if it is there and belongs to ``old_user``."""
        with suppress(OSError), self._open(path) as opened:
            status = os.fstat(opened)
            if status.st_uid == old_user and not stat.S_ISLNK(status.st_mode):
                os.chown(path_to(opened), user, group)

    def change_mode(self, path: str, mode: int) -> None:
        """Change the mode of a regular file. Anything else stays as it is."""
        with self._open(path) as opened:
            if stat.S_ISREG(os.fstat(opened).st_mode):
                path_to(opened).chmod(mode)

    def protect_folder(self, path: str) -> None:
        """Let only its owner write to a folder."""
        with open_folder(self.root, f"/{path}") as folder:
            os.fchmod(folder, stat.S_IMODE(os.fstat(folder).st_mode) & ~0o022)

    def sync(self) -> None:
        with open_folder(self.root, "/") as top:
            sync_file_system(top)

    @contextmanager
    def _open(self, path: str) -> Iterator[int]:
        with self.open_parent(path) as (folder, name):
            opened = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
        try:
            yield opened
        finally:
            os.close(opened)

    @contextmanager
    def open_parent(self, path: str) -> Iterator[tuple[int, str]]:
        """Yield the folder of an entry, and its name there. A path can come from a file that the tenant has written."""
        if ".." in path.split("/") or "\0" in path:
            raise FileNotFoundError(path)
        parent, name = posixpath.split(f"/{path}")
        with open_folder(self.root, parent) as folder:
            yield folder, name or "."
