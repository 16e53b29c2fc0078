"""Looks at the files of an old mount before anything is ordered: how much they take, and who owns them."""

import os
import stat
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from time import monotonic
from typing import NamedTuple

from ...common.words import format_bytes
from ...errors import Unavailable
from ._docker import open_archive
from ._tar_streams import iter_members

MAX_OWNER = 65_535
"""The highest id of a user or a group in a container."""


class _SurveyedFile(NamedTuple):
    """The path, size and owner of a file in a Docker container's mount, as found by a scan before the import."""

    path: PurePosixPath  # in the mount
    size: int  # bytes
    owner: int  # the higher one of its user and its group


class _OutOfTime(Exception):
    """Raised when the scan of the files in a Docker container's mount passes its deadline, to end the scan."""


@dataclass
class MountSurvey:
    """The result of scanning a Docker container's mount before its import: total size and unusable owners."""

    size: int = 0  # bytes
    has_files: bool = False
    is_whole: bool = False
    stray: _SurveyedFile | None = None  # one whose owner no container can have
    failure: str = ""  # why they cannot be read

    @property
    def is_empty(self) -> bool:
        """Whether it is known to have no files."""
        return self.is_whole and not self.has_files

    def describe(self) -> str:
        """Return the end of a sentence about the mount."""
        if self.failure:
            return f"which cannot be read: {self.failure}"
        if self.is_empty:
            return "which is empty"
        at_least = "" if self.is_whole else "at least "
        return f"which has {at_least}{format_bytes(self.size)}"


def survey_mount(
    folder: Path | None, command: list[str], inner_mounts: Collection[PurePosixPath], seconds: float
) -> MountSurvey:
    """Look at a mount for some seconds at most: in its local folder, or else in the archive that a command prints."""
    deadline = monotonic() + seconds
    if folder:
        with suppress(OSError):  # Docker can enter folders that the customer cannot
            return _sum_up(_walk(folder, deadline), inner_mounts)
    try:
        with open_archive(command) as chunks:
            return _sum_up(_read_archive(chunks, deadline), inner_mounts)
    except Unavailable as error:
        return MountSurvey(failure=error.message)


def _sum_up(entries: Iterable[_SurveyedFile], inner_mounts: Collection[PurePosixPath]) -> MountSurvey:
    survey = MountSurvey()
    with suppress(_OutOfTime):
        for entry in entries:
            if any(map(entry.path.is_relative_to, inner_mounts)):
                continue
            survey.size += entry.size
            survey.has_files |= bool(entry.path.parts or entry.size)
            if entry.owner > MAX_OWNER:
                survey.stray = entry
        survey.is_whole = True
    return survey


def _walk(folder: Path, deadline: float) -> Iterator[_SurveyedFile]:
    linked = set[tuple[int, int]]()  # the files with several names that are counted
    waiting = [(PurePosixPath(), folder.stat())]
    while waiting:
        _check_time(deadline)
        path, status = waiting.pop()
        inode = (status.st_dev, status.st_ino)
        counts = stat.S_ISREG(status.st_mode) and inode not in linked
        if counts and status.st_nlink > 1:
            linked.add(inode)
        yield _SurveyedFile(path, status.st_size if counts else 0, max(status.st_uid, status.st_gid))
        if stat.S_ISDIR(status.st_mode):
            waiting += _list_folder(folder, path)


def _list_folder(folder: Path, path: PurePosixPath) -> list[tuple[PurePosixPath, os.stat_result]]:
    """Return the entries of a folder. A running program can remove any of them meanwhile."""
    entries = []
    with suppress(FileNotFoundError):
        for entry in (folder / path).iterdir():
            with suppress(FileNotFoundError):
                entries.append((path / entry.name, entry.lstat()))
    return entries


def _read_archive(chunks: Iterator[bytes], deadline: float) -> Iterator[_SurveyedFile]:
    def read_in_time() -> Iterator[bytes]:
        for chunk in chunks:
            yield chunk
            _check_time(deadline)

    for member in iter_members(read_in_time()):
        yield _SurveyedFile(PurePosixPath(member.name.lstrip("/")), member.size, max(member.uid, member.gid))


def _check_time(deadline: float) -> None:
    if monotonic() > deadline:
        raise _OutOfTime
