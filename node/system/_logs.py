"""The log files of containers, in podman's format ``k8s-file``. Each has 10 MB at most."""

import os
from collections.abc import Generator, Iterable
from contextlib import suppress
from pathlib import Path
from typing import IO

FOLLOW_INTERVAL = 0.3  # seconds between polls for new lines
_QUOTED_LINES = 5  # in the message about a container that ended


class Logs:
    """The logs of containers, in a folder for each network, so that customers find only their own."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def folder_of(self, netns_name: str) -> Path:
        return self._folder / (netns_name or "none")

    def create(self, netns_name: str, gwid: str) -> Path:
        """Return the log file of a container. A missing one is created."""
        self._folder.mkdir(exist_ok=True, mode=0o700)
        while True:
            self.folder_of(netns_name).mkdir(exist_ok=True, mode=0o700)
            with suppress(FileNotFoundError):  # the folder went with the last other file
                (path := self.folder_of(netns_name) / gwid).touch(mode=0o600)
                return path

    def file_of(self, gwid: str) -> Path | None:
        """Return the log file of a container, if it has one; the latest if it has changed its network."""
        return max(self._folder.glob(f"*/{gwid}"), key=lambda path: path.stat().st_mtime, default=None)

    def last_lines(self, gwid: str, offset: int = 0) -> list[str]:
        """Return a container's last log lines that are not empty. Lines before the byte ``offset`` are skipped."""
        for path in self._folder.glob(f"*/{gwid}"):
            with path.open("rb") as file:
                _seek_last_lines(file, _QUOTED_LINES)
                if file.tell() < offset <= path.stat().st_size:  # otherwise podman has rotated the file
                    file.seek(offset)
                lines = map(str.strip, _text_of(file).decode(errors="replace").splitlines())
                return list(filter(None, lines))
        return []

    def remove(self, gwid: str) -> None:
        """Delete the logs of a container. Idempotent."""
        for path in self._folder.glob(f"*/{gwid}"):
            path.unlink()
            with suppress(OSError):  # there are more logs of this network
                path.parent.rmdir()


def follow(path: Path, lines: int) -> Generator[bytes, None, None]:
    """Yield a log file, or its last ``lines``, and then follow it. An empty chunk means the end of the file for now."""
    while True:
        with path.open("rb") as file:
            if lines:
                _seek_last_lines(file, lines)
            is_current = True
            lines = 0
            while is_current:  # until podman rotates the file
                is_current = path.samefile(f"/proc/self/fd/{file.fileno()}")  # before the end is read
                while whole := _whole_lines(file):
                    yield from filter(None, [_text_of(whole)])
                if is_current:
                    yield b""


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
