"""Finds the ports at which other programs listen, as an opening would expose those."""

import re
import time
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from ...common.address import DEFAULT_PORT
from ..gateway._caddy import PORTS, UID
from ..network._firewall import SSH_MARK
from ..network._forwarding import Port
from ..system._process import run

_SERVER_ARGUMENTS = {b"serve", b"/etc/workloadmanager/serve.toml"}  # as in its unit
_LOOPBACK = ("127.", "[::1]", "[::ffff:127.")
_MAX_AGE = 10  # seconds for which all containers share one look at the listeners
ALL_ADDRESSES = ("", "*", "0.0.0.0")  # noqa: S104 - nothing listens here


def list_taken_ports(web_address: str) -> set[int]:
    """Return those of TCP. If a gateway has a ``web_address``, web servers at other addresses do not count."""
    own = _list_own_users()
    listeners = run("ss", "--no-header", "--listening", "--tcp", "--numeric", "--extended")
    own |= _list_own_users()  # a program can have started meanwhile
    taken = set()
    for line in listeners.splitlines():
        host, _, number = line.split()[3].rpartition(":")
        address = host.partition("%")[0]
        port = int(number)
        user = re.search(r" uid:([0-9]+)", line)  # ss prints none for root
        is_own = (port, int(user[1]) if user else 0) in own or f"fwmark:{SSH_MARK:#x}" in line
        is_elsewhere = port in PORTS and address != web_address and {address, web_address}.isdisjoint(ALL_ADDRESSES)
        if not (is_own or is_elsewhere or address.startswith(_LOOPBACK)):
            taken.add(port)
    return taken


def find_listeners(*, with_names: bool = False) -> dict[Port, str]:
    """Return the program at each port that is bound beyond loopback. The names cost a look at all processes."""
    options = ["--processes"] if with_names else []
    found = {}
    for line in run("ss", "--no-header", "--listening", "--tcp", "--udp", "--numeric", *options).splitlines():
        protocol, _, _, _, address, *_ = line.split()
        program = re.search(r'users:\(\("(.*?)"', line)
        if not address.startswith(_LOOPBACK):
            found[Port(protocol, int(address.rpartition(":")[2]))] = program[1] if program else ""
    return found


def find_rivals(ports: Iterable[Port]) -> dict[Port, str]:
    """Return the program that listens at each of some open ports, and thereby gets its visitors."""
    period = int(time.monotonic() // _MAX_AGE)
    wanted = set(ports)
    if wanted.isdisjoint(_find_recent_listeners(period, with_names=False)):
        return {}
    return {port: name for port, name in _find_recent_listeners(period, with_names=True).items() if port in wanted}


@lru_cache(maxsize=2)
def _find_recent_listeners(_period: int, *, with_names: bool) -> dict[Port, str]:
    return find_listeners(with_names=with_names)


def _list_own_users() -> set[tuple[int, int]]:
    """Return the ports of the gateway, the server and certbot, each with the UID that has it.

    The server's firewall service may not look up the process of a socket.
    """
    users = {(port, UID) for port in PORTS}
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has ended
            uid = process.stat().st_uid
            if uid >= UID:  # of a container
                continue
            if (process / "comm").read_bytes() == b"certbot\n":
                users.add((80, uid))
            elif _SERVER_ARGUMENTS.issubset((process / "cmdline").read_bytes().split(b"\0")):
                users |= {(443, uid), (DEFAULT_PORT, uid)}
    return users
