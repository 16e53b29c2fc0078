"""The output of containers, which their customers read at ``http://10.20.1.1/7-2/log`` in their own network."""

import asyncio
import os
import re
import socket
import threading
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import IO
from urllib.parse import parse_qsl

from ._networks import Space
from ._programs import inside

_PORT = 80
_MOST = 32  # connections at a time, in each network
_PATIENCE = 10.0  # seconds until a request is complete
_PAUSE = 0.3  # seconds between two looks for more output
_REQUEST = re.compile(r"GET /([0-9]+-[0-9]+)/log(?:\?(\S*))? HTTP/1")
_HEAD = (
    b"HTTP/1.1 %s\r\nContent-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n"
    b"Cache-Control: no-store\r\nConnection: close\r\n\r\n"
)
_LAST = 5  # lines in the message about a container that ended
_UNKNOWN = b"This network has no container with this output. Ask for /7-2/log, with ?lines=100 or ?follow.\n"


class Logs:
    """The output of containers, in a folder for each network, so that customers find only their own."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._servers: dict[str, asyncio.Server] = {}  # by network namespace
        self._loop = asyncio.new_event_loop()  # for all networks: a socket stays in the one in which it was made
        threading.Thread(target=self._loop.run_forever, name="logs", daemon=True).start()

    def path(self, space: str, gwid: str) -> Path:
        """Return the file for the output of a container, in a folder that exists."""
        folder = self._folder / (space or "none")
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        return folder / gwid

    def last(self, gwid: str) -> str:
        for path in self._folder.glob(f"*/{gwid}"):
            with path.open("rb") as file:
                _go_to_last(file, _LAST)
                return _text_of(file).decode(errors="replace").strip()
        return ""

    def remove(self, gwid: str) -> None:
        """Delete the output of a container. Idempotent."""
        for folder in self._folder.glob("*"):  # a container that did not start has only a folder
            (folder / gwid).unlink(missing_ok=True)
            with suppress(OSError):  # there is more output of this network
                folder.rmdir()

    def listen(self, space: Space) -> None:
        """Answer in a network, at the address of this node there. Idempotent."""
        self.close(space.name)
        with inside(f"/run/netns/{space.name}"):
            version = socket.AF_INET6 if ":" in space.address else socket.AF_INET
            listener = socket.create_server((space.address, _PORT), family=version)
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)  # notices computers that went to sleep
        start = asyncio.start_server(partial(_answer, self._folder / space.name, set()), sock=listener, limit=8192)
        self._servers[space.name] = asyncio.run_coroutine_threadsafe(start, self._loop).result()

    def close(self, space: str) -> None:
        """Accept no more connections in a network."""
        if server := self._servers.pop(space, None):
            asyncio.run_coroutine_threadsafe(_stop(server), self._loop).result()


async def _answer(
    folder: Path, clients: set[asyncio.StreamWriter], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    clients.add(writer)
    with suppress(OSError, TimeoutError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
        head = await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), _PATIENCE)
        asked = _REQUEST.match(head.decode(errors="replace"))
        options = dict(parse_qsl(asked[2] or "", keep_blank_values=True)) if asked else {}
        lines = options.get("lines", "0")
        if len(clients) > _MOST:
            writer.write(_HEAD % b"503 Service Unavailable" + b"Too many programs read logs in this network.\n")
        elif asked and (folder / asked[1]).is_file() and re.fullmatch("[0-9]{1,6}", lines):
            writer.write(_HEAD % b"200 OK")
            await _send(folder / asked[1], int(lines), reader if "follow" in options else None, writer)
        else:
            writer.write(_HEAD % b"404 Not Found" + _UNKNOWN)
    clients.discard(writer)
    writer.close()


async def _send(path: Path, lines: int, follower: asyncio.StreamReader | None, writer: asyncio.StreamWriter) -> None:
    """Send the output in a file, or only its last lines, and what comes later until the follower leaves."""
    with ExitStack() as files:
        file = files.enter_context(path.open("rb"))
        if lines:
            await asyncio.to_thread(_go_to_last, file, lines)
        while True:
            is_current = path.samefile(f"/proc/self/fd/{file.fileno()}")  # before the end is read
            while text := _text_of(_whole_lines(file)):
                writer.write(text)
                await writer.drain()
            if not is_current:  # podman began a new file
                files.close()
                file = files.enter_context(path.open("rb"))
            elif follower is None or follower.at_eof() or writer.is_closing():
                return
            else:
                await asyncio.sleep(_PAUSE)


async def _stop(server: asyncio.Server) -> None:
    server.close()


def _go_to_last(file: IO[bytes], lines: int) -> None:
    """Go to the beginning of the last lines of output. The file has 10 MB at most."""
    text = file.read()
    start = len(text)
    while start:
        before = text.rfind(b"\n", 0, start - 1) + 1
        if start < len(text) and text[before:start].split(b" ", 3)[2:3] == [b"F"]:  # a line of output ends here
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
    """Return the output in lines of podman: time, stream, F or P, text. After P, the line of the output goes on."""
    parts = [line.split(b" ", 3) for line in lines]
    return b"".join(part[3] if part[2] == b"F" else part[3].rstrip(b"\n") for part in parts if len(part) == 4)
