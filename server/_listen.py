"""What a server needs to listen: its sockets, all or none, and its certificate for TLS."""

import contextlib
import errno
import logging
import os
import re
import socket
import ssl
import stat
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cache
from pathlib import Path

from ..address import HTTP, Address
from ..errors import Conflict, InputError, Unavailable, WorkloadManagerError
from ..host import State, certificate_check
from ..private_files import is_open_to_others
from ..schema import brief
from ._options import Gedis

logger = logging.getLogger(__name__)

_BACKLOG = 4096  # connections that wait for accept(); the system may allow fewer
_MISSING = (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT)
"""The errors for an address that this machine does not have."""
_ONLY_OWNER = 0o600
_CONNECT_TIMEOUT = 1.0  # seconds; a server that is too busy to accept within them counts as running


@dataclass(frozen=True, slots=True)
class Listener:
    """A listening socket."""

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


_PEM = re.compile(r"-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----", re.DOTALL)
_VALIDITY = re.compile(rb"0.(?:\x17\r\d{12}|\x18\x0f\d{14})Z(?:\x17\r|\x18\x0f)(\d{12,14})Z", re.DOTALL)


class Certificate:
    """The certificate of a server, if it has one. If its files change, new connections get the new one."""

    context: ssl.SSLContext | None = None
    until = 0  # when it expires, in seconds since 1970
    problem = ""  # why the changed files cannot be used; the earlier certificate still is

    def __init__(self, options: Gedis) -> None:
        self._files = [Path(each) for each in (options.tls_certificate, options.tls_key) if each is not None]
        self._loaded = self._seen = self._versions()
        if self._files:
            self.context, self.until = _load_certificate(*self._files)

    def refresh(self) -> None:
        """Load the files if they have changed, but not since the last call: certificate and key are written in turn."""
        before, self._seen = self._seen, self._versions()
        if self._seen == self._loaded or self._seen != before:
            return
        self._loaded, self.problem = self._seen, ""
        try:
            self.context, self.until = _load_certificate(*self._files)
            logger.info("new connections get the renewed TLS certificate")
        except InputError as error:
            self.problem = error.message
            logger.error("the renewed TLS certificate is not used: %s", error.message)

    def warn(self, now: int) -> None:
        """Log a warning, once a day, if it has expired or soon expires."""
        found = certificate_check(self.until, now)
        if self.until and found.state is not State.ok:
            _warn_once(f"{found.sentence}; {found.next}")

    def _versions(self) -> object:
        """Return what changes with the files; None while one is missing."""
        with contextlib.suppress(OSError, ValueError):
            return [(status.st_ino, status.st_mtime_ns) for status in map(os.stat, self._files)]
        return None


def _load_certificate(certificate: Path, key: Path | None = None) -> tuple[ssl.SSLContext, int]:
    """Return the context for TLS 1.2 and newer, and the end of the certificate. The key can be in the same file.

    Raises:
        InputError: a file cannot be read, the two do not match, or the key has a passphrase, which nobody can type.
    """
    key = key or certificate
    for file, what in ((certificate, "certificate"), (key, "key")):
        try:
            file.open("rb").close()
        except (OSError, ValueError) as error:
            reason = error.strerror if isinstance(error, OSError) else "invalid file name"
            message = f"the {what} {brief(str(file))} cannot be read: {reason}"
            raise InputError(message, path=f"gedis.tls_{what}") from error
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    try:
        context.load_cert_chain(certificate, key, password=lambda: b"")
        if is_open_to_others(key.stat()):
            _warn_once(f"other users can read the TLS key: chmod 600 {key}")
        return context, _end_of(certificate.read_text(encoding="ascii", errors="replace"))
    except (OSError, ValueError) as error:
        files = f"the certificate {brief(str(certificate))} with the key {brief(str(key))}"
        message = f"cannot load {files}: both must be PEM files that match, and the key must have no passphrase"
        raise InputError(message, path="gedis.tls_certificate") from error


def _end_of(pem: str) -> int:
    """Return when the first certificate in a text expires, in seconds since 1970; 0 if that is not found.

    The module ``ssl`` cannot tell this of a server's own certificate, so the validity is found in its bytes: two times
    in a sequence, each with 2 or 4 digits for the year.
    """
    first = _PEM.search(pem)
    found = first and _VALIDITY.search(ssl.PEM_cert_to_DER_cert(first[0]))
    if not found:
        return 0
    until = f"20{found[1].decode()}"[-14:]  # of the form 20261222120000
    return int(datetime.strptime(f"{until}+0000", "%Y%m%d%H%M%S%z").timestamp())


@cache  # `check` and the server find the same; the sentence about the end has the number of days
def _warn_once(sentence: str) -> None:
    logger.warning("%s", sentence)
