"""The log files of containers, in podman's format ``k8s-file``. Each has two parts of 5 MB at most."""

import io
import os
from collections.abc import Generator, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import IO

from ._log_rotation import RotationWatcher, keep_previous_part, previous_part, remove_log

FOLLOW_INTERVAL = 0.3  # seconds between polls for new lines
_QUOTED_LINES = 5  # in the message about a container that ended


class Logs:
    """The logs of containers, in a folder for each network, so that customers find only their own."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._rotations = RotationWatcher()

    def folder_of(self, netns_name: str) -> Path:
        return self._folder / (netns_name or "none")

    def create(self, netns_name: str, gwid: str) -> Path:
        """Return the log file of a container. A missing one is created."""
        self._folder.mkdir(exist_ok=True, mode=0o700)
        while True:
            self.folder_of(netns_name).mkdir(exist_ok=True, mode=0o700)
            with suppress(FileNotFoundError):  # the folder went with the last other file
                (path := self.folder_of(netns_name) / gwid).touch(mode=0o600)
                self._rotations.watch(path)
                return path

    def watch(self, gwid: str) -> None:
        """Keep the newest lines of a running container's log when that is full."""
        if path := self.file_of(gwid):
            self._rotations.watch(path)

    def file_of(self, gwid: str) -> Path | None:
        """Return the log file of a container, if it has one; the latest if it has changed its network."""
        return max(self._folder.glob(f"*/{gwid}"), key=lambda path: path.stat().st_mtime, default=None)

    def last_lines(self, gwid: str, offset: int = 0) -> list[str]:
        """Return a container's last log lines that are not empty. Lines before the byte ``offset`` are skipped."""
        for path in self._folder.glob(f"*/{gwid}"):
            content = path.read_bytes()
            if 0 < offset <= len(content):
                file = io.BytesIO(content[offset:])
            else:  # podman has begun a new part since, or there was no earlier start
                file = io.BytesIO(_read_previous_part(path) + content)
            _seek_last_lines(file, _QUOTED_LINES)
            lines = map(str.strip, _text_of(file).decode(errors="replace").splitlines())
            return list(filter(None, lines))
        return []

    def remove(self, gwid: str) -> None:
        """Delete the logs of a container. Idempotent."""
        for path in self._folder.glob(f"*/{gwid}"):
            remove_log(path)
            with suppress(OSError):  # there are more logs of this network
                path.parent.rmdir()


def follow(path: Path, lines: int) -> Generator[bytes, None, None]:
    """Yield a log file, or its last ``lines``, and then follow it. An empty chunk means the end of the file for now."""
    is_first = True
    part = path
    while True:
        with part.open("rb") as file:
            if is_first:
                yield from _read_past(path, file, lines)
            is_first = False
            is_current = True
            while is_current:  # until podman rotates the file
                is_current = path.samefile(f"/proc/self/fd/{file.fileno()}")  # before the end is read
                yield from _read_texts(file)
                if is_current:
                    yield b""
            part = _find_next_part(path, file)


def _find_next_part(path: Path, finished: IO[bytes]) -> Path:
    """Return the part of a log after a full one. For a slow reader, that can be the previous part by now."""
    keep_previous_part(path)
    previous = previous_part(path)
    if previous.exists() and not previous.samefile(f"/proc/self/fd/{finished.fileno()}"):
        return previous
    return path


def _read_past(path: Path, file: IO[bytes], lines: int) -> Iterator[bytes]:
    """Yield the last ``lines`` of both parts of a log, or with 0 its previous part. ``file`` is the current part."""
    past = _read_previous_part(path)
    if lines:
        current = file.read()
        end = current.rfind(b"\n") + 1
        file.seek(end)
        past += current[:end]
    kept = io.BytesIO(past)
    if lines:
        _seek_last_lines(kept, lines)
    yield from _read_texts(kept)


def _read_previous_part(path: Path) -> bytes:
    keep_previous_part(path)
    try:
        return previous_part(path).read_bytes()
    except FileNotFoundError:
        return b""


def _read_texts(file: IO[bytes]) -> Iterator[bytes]:
    """Yield what the container wrote, in chunks that are not empty, up to the last whole line of a file."""
    while whole := _whole_lines(file):
        if text := _text_of(whole):
            yield text


def _seek_last_lines(file: IO[bytes], lines: int) -> None:
    """Go to the beginning of the last lines that the container wrote."""
    text = file.read()
    start = len(text)
    while start:
        before = text.rfind(b"\n", 0, start - 1) + 1
        if start < len(text) and text[before:start].split(b" ", 3)[2:3] == [b"F"]:  # a line of the container ends here
            lines -= 1
            if not lines:
                break
        start = before
    file.seek(start)


def _whole_lines(file: IO[bytes]) -> list[bytes]:
    """Read some lines, but not the last one while podman is still writing it."""
    lines = file.readlines(65_536)
    if lines and not lines[-1].endswith(b"\n"):
        file.seek(-len(lines.pop()), os.SEEK_CUR)
    return lines


def _text_of(lines: Iterable[bytes]) -> bytes:
    """Return the payload of ``k8s-file`` lines: time, stream, tag, payload. The tag is F (full) or P (partial)."""
    parts = [line.split(b" ", 3) for line in lines]
    return b"".join(part[3] if part[2] == b"F" else part[3].rstrip(b"\n") for part in parts if len(part) == 4)
