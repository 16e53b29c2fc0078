"""The node's HTTP server in each customer network. It serves logs, as at ``http://10.20.1.1/7-2/log``.

It has no login: every member of a network, and nobody else, can read the logs of that network's containers.
"""

import asyncio
import re
import socket
import threading
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from urllib.parse import parse_qsl

from ..system._logs import FOLLOW_INTERVAL, ContainerLogs, follow
from ..system._process import enter_netns
from ._namespace import Namespace

_PORT = 80
_MAX_READERS = 32  # per network; up to twice as many get 503, and further connections are reset
_BACKLOG = 16  # asyncio accepts this many connections per loop iteration, before any can be reset
_REQUEST_TIMEOUT = 10.0  # seconds
_REQUEST = re.compile(r"GET /([0-9]+-[0-9]+)/log(?:\?(\S*))? HTTP/1")
_HEAD = (
    b"HTTP/1.1 %s\r\nContent-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n"
    b"Cache-Control: no-store\r\nConnection: close\r\n\r\n"
)
_UNKNOWN = b"This network has no container with these logs. Ask for /7-2/log, with ?lines=100 or ?follow.\n"


class LogServer:
    """The HTTP server for container logs, at the node's address in each customer network. Thread-safe."""

    def __init__(self, logs: ContainerLogs) -> None:
        self._logs = logs
        self._lock = threading.Lock()
        self._servers: dict[str, tuple[Namespace, str, asyncio.Server]] = {}  # with their addresses, by namespace name
        self._loop = asyncio.new_event_loop()  # for all networks: a socket stays in the namespace where it was made
        threading.Thread(target=self._loop.run_forever, name="api", daemon=True).start()

    def listen(self, netns: Namespace) -> None:
        """Start serving in a network. Idempotent."""
        with self._lock:
            if (known := self._servers.get(netns.name)) and known[0] is netns and known[1] == netns.gateway:
                return
            self._close(netns.name)
            with enter_netns(netns.path):
                family = socket.AF_INET6 if ":" in netns.gateway else socket.AF_INET
                # A child process between fork and exec can still hold the previous socket.
                listener = socket.create_server((netns.gateway, _PORT), family=family, reuse_port=True)
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)  # detects clients that went to sleep
            answer = partial(_answer, self._logs.folder_of(netns.name), set())
            start = asyncio.start_server(answer, sock=listener, limit=8192, backlog=_BACKLOG)
            server = asyncio.run_coroutine_threadsafe(start, self._loop).result()
            self._servers[netns.name] = netns, netns.gateway, server

    def close(self, netns_name: str) -> None:
        """Stop accepting connections in a network."""
        with self._lock:
            self._close(netns_name)

    def _close(self, netns_name: str) -> None:
        if known := self._servers.pop(netns_name, None):
            asyncio.run_coroutine_threadsafe(_stop(known[2]), self._loop).result()


async def _stop(server: asyncio.Server) -> None:
    server.close()


async def _answer(
    folder: Path, clients: set[asyncio.StreamWriter], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    if len(clients) >= 2 * _MAX_READERS:  # even an idle client takes a file descriptor
        writer.transport.abort()
        return
    clients.add(writer)
    with suppress(OSError, TimeoutError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
        head = await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), _REQUEST_TIMEOUT)
        request = _REQUEST.match(head.decode(errors="replace"))
        query = dict(parse_qsl(request[2] or "", keep_blank_values=True)) if request else {}
        lines = query.get("lines", "0")
        if len(clients) > _MAX_READERS:
            writer.write(_HEAD % b"503 Service Unavailable" + b"Too many programs read logs in this network.\n")
        elif request and (folder / request[1]).is_file() and re.fullmatch("[0-9]{1,6}", lines):
            writer.write(_HEAD % b"200 OK")
            await _send(folder / request[1], int(lines), reader if "follow" in query else None, writer)
        else:
            writer.write(_HEAD % b"404 Not Found" + _UNKNOWN)
    writer.close()
    with suppress(OSError):
        await writer.wait_closed()  # it counts until its descriptor is closed
    clients.discard(writer)


async def _send(path: Path, lines: int, follower: asyncio.StreamReader | None, writer: asyncio.StreamWriter) -> None:
    """Send a log file, or its last ``lines``. With a ``follower``, keep sending new lines until it disconnects."""
    with closing(follow(path, lines)) as pieces:
        piece = await asyncio.to_thread(next, pieces)  # seeking the last lines reads the whole file
        while piece or not (follower is None or follower.at_eof() or writer.is_closing()):
            writer.write(piece)
            await writer.drain()
            await asyncio.sleep(0 if piece else FOLLOW_INTERVAL)  # a fast reader must not starve the other networks
            piece = next(pieces)
