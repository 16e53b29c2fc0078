"""Opens the listening sockets of a server, TCP and Unix, and accepts their clients.

The server accepts them itself, as ``loop.create_server`` and uvicorn show a connection only after its TLS handshake.
So one limit covers both protocols and unfinished handshakes, and each connection gets the latest certificate.
"""

import asyncio
import contextlib
import errno
import logging
import os
import resource
import socket
import stat
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from ..common.address import HTTP, Address
from ..errors import Conflict, InputError, Unavailable, WorkloadManagerError

logger = logging.getLogger(__name__)

_BACKLOG = 4096  # connections that wait for accept(); the system may allow fewer
_MISSING = (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT)
"""The errors for an address that this machine does not have."""
_OWN_FILES = 128  # open files besides the connections: the store, the log, listening sockets, rejected connections
_ONLY_OWNER = 0o600
_CONNECT_TIMEOUT = 1.0  # seconds; a server that is too busy to accept within them counts as running


@dataclass(frozen=True, slots=True)
class Listener:
    """A TCP or Unix socket on which the server accepts clients, with its bound address."""

    address: Address  # an IP address with the actual port, or a path
    socket: socket.socket
    file: os.stat_result | None = None  # the file of a Unix socket, so that `close` removes no other

    def close(self) -> None:
        """Stop listening, and remove the file of a Unix socket unless it was replaced."""
        self.socket.close()
        if self.file is not None:
            path = Path(self.address.path)
            with contextlib.suppress(OSError):
                if os.path.samestat(path.stat(), self.file):
                    path.unlink()


def listen(addresses: Iterable[Address]) -> list[Listener]:
    """Listen on all addresses, or on none if one fails. Port 0 is any free port.

    A name with several IP addresses is bound to all of them, on the same port. Only the owner can connect to a unix
    socket. A stale socket file is replaced.

    Raises:
        InputError: a host is unknown, or a path cannot be used for a socket.
        Conflict: an address is in use.
        Unavailable: the system does not allow it; the message says what to do.
    """
    listeners: list[Listener] = []
    for address in addresses:
        try:
            for listener in _listen_unix(address) if address.scheme == "unix" else listen_tcp(address, address.port):
                listeners.append(listener)  # noqa: PERF402 - one by one, so that an error closes all of them
        except BaseException as error:
            for listener in listeners:
                listener.close()
            if isinstance(error, WorkloadManagerError):
                error.path = "http" if address.scheme in HTTP else "gedis"  # the argument of `start`
            raise
    return listeners


def listen_tcp(address: Address, port: int) -> Iterator[Listener]:
    """Listen on each IP address of a host, with the same port; port 0 is any free port."""
    missing: OSError | None = None
    is_listening = False
    try:
        found = socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    except (OSError, UnicodeError) as error:
        raise InputError(f"cannot resolve the host of {address}; check the name, or give an IP address") from error
    for family, sockaddr in {(family, sockaddr): None for family, _, _, _, sockaddr in found}:  # without duplicates
        try:
            # IPv4 and IPv6 get separate sockets: one on [::] leaves the port free for IPv4.
            server = socket.create_server((sockaddr[0], port, *sockaddr[2:]), family=family, backlog=_BACKLOG)
        except OSError as error:
            if error.errno not in _MISSING:
                raise _listen_error(address, error) from error
            missing = error  # a name can have an IPv6 address on a machine without IPv6
            continue
        is_listening = True
        host, port = server.getsockname()[:2]
        yield Listener(replace(address, host=host, port=port), server)
    if missing is not None and not is_listening:
        raise _listen_error(address, missing) from missing


def _listen_unix(address: Address) -> Iterator[Listener]:
    """Listen on a Unix socket that only its owner can connect to."""
    path = Path(address.path)
    server = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        _remove_stale(path)
        server.bind(address.path)
        path.chmod(_ONLY_OWNER)  # before it listens, so nobody can connect earlier; a umask would affect all threads
        file = path.lstat()
        server.listen(_BACKLOG)
    except BaseException as error:
        server.close()
        if isinstance(error, OSError):
            raise _listen_error(address, error) from error
        raise
    yield Listener(address, server, file)


def _remove_stale(path: Path) -> None:
    """Remove the socket file of a server that no longer runs. Raise `Conflict` if the file is not a socket."""
    if not os.path.lexists(path):
        return
    if not stat.S_ISSOCK(path.lstat().st_mode):
        raise Conflict(f"{path} exists and is not a socket; remove it, or choose another path")
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as client:
        client.settimeout(_CONNECT_TIMEOUT)
        if client.connect_ex(str(path)) == errno.ECONNREFUSED:
            path.unlink(missing_ok=True)
            logger.info("replacing the stale socket %s", path)


async def accept_client(server: socket.socket) -> tuple[socket.socket, str]:
    """Wait for a connection, accept it, and return it with the address of its client.

    The loop's own ``sock_accept`` accepts before its caller wakes up, so a caller that is cancelled loses the socket.
    """
    loop = asyncio.get_running_loop()
    while True:
        readable = asyncio.Event()
        loop.add_reader(server, readable.set)
        try:
            await readable.wait()
        finally:
            loop.remove_reader(server)
        with contextlib.suppress(BlockingIOError):  # the client has left already
            client, peer = server.accept()
            client.settimeout(0)
            return client, peer[0] if isinstance(peer, tuple) else "unix"


def raise_file_limit(connections: int) -> int:
    """Raise ``RLIMIT_NOFILE`` to what the connections need. Return how many connections fit."""
    needed = connections + _OWN_FILES
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY or soft >= needed:
        return connections
    with contextlib.suppress(OSError, ValueError):  # a sandbox can forbid it
        allowed = needed if hard == resource.RLIM_INFINITY else min(needed, hard)
        resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, hard))
        soft = allowed
    if soft < needed:
        message = "this process can open %d files, too few for maximum_connections of %d: %s"
        logger.warning(message, soft, connections, f"raise the limit (ulimit -n {needed})")
    return min(connections, max(soft - _OWN_FILES, soft // 2))


def _listen_error(address: Address, error: OSError) -> WorkloadManagerError:
    if error.errno == errno.EADDRINUSE:
        return Conflict(f"{address} is already in use; stop the other program, or choose another address")
    if error.errno in (errno.EACCES, errno.EPERM):
        hint = "you cannot write to its folder" if address.scheme == "unix" else "ports below 1024 need a privilege"
        return Unavailable(f"no permission to listen on {address}: {hint}; choose another address")
    if error.errno in _MISSING:
        return InputError(f"this machine does not have the address {address}")
    if error.errno in (errno.ENOENT, errno.ENOTDIR):
        return InputError(f"the folder of the socket {address} does not exist; create it first")
    return Unavailable(f"cannot listen on {address}: {error.strerror or 'the system refuses it'}")
