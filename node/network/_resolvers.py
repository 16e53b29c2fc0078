"""The machine's name servers, and which of them works.

All containers ask one address, which leads to one name server at a time. With an address for each, musl would ask
them all at once, and so pass by a filter in the first.
"""

import re
import secrets
import socket
import threading
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

PROBE_INTERVAL = 3.0  # seconds

_PORT = 53
_ATTEMPTS = 2  # one lost datagram is no outage
_TIMEOUT = 1.0  # seconds for each
_HEADER = bytes.fromhex("776d 0100 0001 0000 0000 0000")  # of a recursive query with one question
_PREFIX = secrets.token_hex(8)
_NAME_LIFE = 10  # seconds for which a cache may answer, which spares its upstream
_FAILURES = (2, 4, 5)  # SERVFAIL, NOTIMP and REFUSED, after which libc also asks the next server
_MARKER = "had-names"  # in the node's folder
_CHOICE = "nameserver"  # in the node's folder: the option that it last ran with, for the doctor


class NameServerMonitor:
    """Notices when all of a machine's DNS servers fail. If none has ever worked, that counts as intended."""

    def __init__(self, folder: Path, nameserver: str) -> None:
        self.has_lost_names = False
        self._marker = folder / _MARKER
        self._choice = folder / _CHOICE
        self._nameserver = nameserver

    def run(self, closed: threading.Event, interval: float) -> None:
        """Ask the name servers that containers can get, until ``closed`` is set."""
        with suppress(OSError):  # the disk is full
            self._choice.write_text(self._nameserver)
        while True:
            works = any(map(is_working, list_candidates(self._nameserver)))
            self.has_lost_names = not works and self._marker.exists()
            if works and not self._marker.exists():
                with suppress(OSError):  # the disk is full
                    self._marker.touch()
            if closed.wait(interval):
                return


def read_chosen_resolver(folder: Path) -> str:
    """Return the ``--nameserver`` that the node in a folder last ran with, or ``""``."""
    with suppress(OSError):
        return (folder / _CHOICE).read_text()
    return ""


def list_candidates(nameserver: str = "") -> list[str]:
    """Return the name servers that containers can get. ``nameserver`` is that option of the node."""
    return [nameserver] if nameserver else list_resolvers() or ["127.0.0.1"]


def list_resolvers() -> list[str]:
    """Return the IPv4 addresses of the machine's name servers in their order, but those on loopback last."""
    found = list[str]()
    for path in ("/run/systemd/resolve/resolv.conf", "/etc/resolv.conf"):
        with suppress(OSError):
            text = Path(path).read_text(encoding="utf-8", errors="replace")
            found += re.findall(r"(?m)^\s*nameserver\s+([0-9.]+)(?:\s|$)", text)
    return sorted(dict.fromkeys(found), key=lambda address: address.startswith("127."))


def find_silent(resolvers: Sequence[str], own: Collection[str] = ()) -> set[str]:
    """Return those that fail before one works that is not among the machine's ``own`` addresses.

    If there is no choice, this asks nobody.
    """
    silent = set[str]()
    if len(resolvers) < 2:
        return silent
    for resolver in resolvers:
        if not is_working(resolver):
            silent.add(resolver)
        elif resolver not in own:
            break
    return silent


def choose_resolver(resolvers: Sequence[str], silent: Collection[str] = ()) -> str:
    """Return the first one that is not silent, or else the first one, or else ``""``."""
    return min(resolvers, key=lambda resolver: resolver in silent, default="")


def is_working(resolver: str) -> bool:
    """Ask a name server for a name that no cache has, and that no signed zone denies. This takes up to two seconds."""
    label = f"{_PREFIX}{int(time.monotonic()) // _NAME_LIFE}".encode()
    query = _HEADER + bytes([len(label)]) + label + b"\3com\0" + b"\0\1\0\1"  # its IPv4 address
    with suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as link:
        link.settimeout(_TIMEOUT)
        link.connect((resolver, _PORT))
        for _ in range(_ATTEMPTS):
            link.send(query)
            with suppress(TimeoutError):
                reply = link.recv(512)
                return len(reply) > 3 and reply[3] & 0x0F not in _FAILURES
    return False
