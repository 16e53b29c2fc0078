"""The log files of containers, in podman's format ``k8s-file``. Each has two parts of 5 MB at most."""

import io
import os
import re
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import IO

from ._log_quote import SEARCHED_LINES, quote_log
from ._log_rotation import RotationWatcher, keep_previous_part, previous_part, remove_log

_Render = Callable[[Iterable[bytes]], bytes]

FOLLOW_INTERVAL = 0.3  # seconds between polls for new lines


class ContainerLogs:
    """Manages containers' log files, in a folder for each network, so that customers find only their own."""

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
        """Return the lines that explain a container's end. Lines before the byte ``offset`` are skipped."""
        for path in self._folder.glob(f"*/{gwid}"):
            content = path.read_bytes()
            if 0 < offset <= len(content):
                file = io.BytesIO(content[offset:])
            else:  # podman has begun a new part since, or there was no earlier start
                file = io.BytesIO(_read_previous_part(path) + content)
            _seek_last_lines(file, SEARCHED_LINES)
            return quote_log(_text_of(file).decode(errors="replace"))
        return []

    def remove(self, gwid: str) -> None:
        """Delete the logs of a container. Idempotent."""
        for path in self._folder.glob(f"*/{gwid}"):
            remove_log(path)
            with suppress(OSError):  # there are more logs of this network
                path.parent.rmdir()


def follow(path: Path, lines: int, *, since: int = 0, timestamps: bool = False) -> Generator[bytes]:
    """Yield a log file, or its last ``lines``, and then follow it. An empty chunk means the end of the file for now.

    Lines that began before ``since``, in nanoseconds of Unix time, are left out. With ``timestamps``, each line begins
    with its time and a space, as ``2026-11-24T18:00:00.000000000Z``.
    """
    render = _Times(since, timestamps=timestamps).render if since or timestamps else _text_of
    is_first = True
    part = path
    while True:
        with part.open("rb") as file:
            if is_first:
                yield from _read_past(path, file, lines, render)
            is_first = False
            is_current = True
            while is_current:  # until podman rotates the file
                is_current = path.samefile(f"/proc/self/fd/{file.fileno()}")  # before the end is read
                yield from _read_texts(file, render)
                if is_current:
                    yield b""
            part = _find_next_part(path, file)


def time_of(line: bytes) -> int:
    """Return the time with which a line begins, in nanoseconds of Unix time; 0 if it has none."""
    if found := re.match(rb"([0-9T:-]{19})(?:\.([0-9]{1,9}))?(Z|[+-][0-9:]{5}) ", line):
        seconds, fraction, zone = found.groups(b"")
        with suppress(ValueError):
            moment = datetime.fromisoformat((seconds + zone).decode())
            return int(moment.timestamp()) * 10**9 + int(fraction.ljust(9, b"0"))
    return 0


class _Times:
    """Filters the lines of a container's log by time, and puts timestamps before them if asked.

    Selects and stamps the lines of a log. A line that was written in pieces has the time of its first piece.
    """

    def __init__(self, since: int, *, timestamps: bool) -> None:
        self._since = since
        self._timestamps = timestamps
        self._is_inside_line = False
        self._is_selected = False

    def render(self, pieces: Iterable[bytes]) -> bytes:
        text = bytearray()
        for piece in pieces:
            if not (payload := _text_of([piece])):
                continue
            if not self._is_inside_line:
                time = time_of(piece)
                self._is_selected = time >= self._since
                if self._is_selected and self._timestamps:
                    seconds, fraction = divmod(time, 10**9)
                    text += f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%S}.{fraction:09}Z ".encode()
            if self._is_selected:
                text += payload
            self._is_inside_line = not payload.endswith(b"\n")
        return bytes(text)


def _find_next_part(path: Path, finished: IO[bytes]) -> Path:
    """Return the part of a log after a full one. For a slow reader, that can be the previous part by now."""
    keep_previous_part(path)
    previous = previous_part(path)
    if previous.exists() and not previous.samefile(f"/proc/self/fd/{finished.fileno()}"):
        return previous
    return path


def _read_past(path: Path, file: IO[bytes], lines: int, render: _Render) -> Iterator[bytes]:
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
    yield from _read_texts(kept, render)


def _read_previous_part(path: Path) -> bytes:
    keep_previous_part(path)
    try:
        return previous_part(path).read_bytes()
    except FileNotFoundError:
        return b""


def _read_texts(file: IO[bytes], render: _Render) -> Iterator[bytes]:
    """Yield what the container wrote, in chunks that are not empty, up to the last whole line of a file."""
    while whole := _whole_lines(file):
        if text := render(whole):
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
