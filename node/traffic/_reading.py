"""Says which apps of a node have connected to an address."""

import re
import sqlite3
import time
from contextlib import closing
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from pathlib import Path

from ...errors import InputError, NotFound, printable
from ..trust._store import TRUST_FILE, TrustStore
from ._store import RETENTION, open_traffic

_PROTOCOLS = {1: "icmp", 6: "tcp", 17: "udp", 58: "icmp"}
_WITH_PORT = re.compile(r"\[(.*)\](?::[0-9]+)?|([0-9.]+):[0-9]+")
_APPS = """
SELECT reservation_id, tid, created, max(name), min(is_complete),
    sum(sent), sum(received), sum(tunnel_sent), sum(tunnel_received)
FROM app_day WHERE last >= ? GROUP BY reservation_id, tid, created ORDER BY sum(sent) DESC, reservation_id
"""
_DESTINATIONS = """
SELECT service, address, protocol, port, sum(packets), sum(d.sent), min(first), max(d.last)
FROM destination d JOIN app_day a ON a.id = d.app_day
WHERE reservation_id = ? AND tid = ? AND created = ? AND d.last >= ?
GROUP BY service, address, protocol, port ORDER BY sum(d.sent) DESC
"""


@dataclass(frozen=True, slots=True)
class TrafficDestination:
    """The packets and bytes that one service has sent to one address and port on the internet."""

    service: str  # its name or its id; for a peer of the tunnel, its address in the network
    address: str
    protocol: str  # tcp, udp, icmp, or a number
    port: int  # 0 unless the protocol is TCP or UDP
    packets: int
    sent: int  # bytes
    first: int  # Unix time; the first packet can be a minute older
    last: int  # Unix time


@dataclass(frozen=True, slots=True)
class AppTraffic:
    """A node's report of an app's network traffic in the last 14 days: its bytes in and out, and its destinations."""

    reservation_id: int
    name: str
    customer_tid: int
    customer: str  # the customer's name, as the server has told it to the node
    is_complete: bool  # false if it had more destinations than the node keeps
    destinations: list[TrafficDestination]  # the one that got the most bytes first
    sent: int  # bytes to the internet
    received: int
    tunnel_sent: int  # bytes to other nodes, and to the customer's devices
    tunnel_received: int


def read_traffic(folder: Path | str, to: str = "", *, now: int | None = None) -> list[AppTraffic]:
    """Return the apps of the node in a folder, the one that has sent the most first (``docs/reference/traffic.md``).

    With an IP address or a CIDR range in ``to``, only those destinations are listed, and only the apps that have one
    or whose list is not complete. ``now`` is the Unix time from which the 14 days are counted back.

    Raises:
        InputError: ``to`` is neither an address nor a range.
        NotFound: the folder is not that of a node.
        Unavailable: its files cannot be read, which needs root.
    """
    wanted = _parse_range(to) if to else None
    folder = Path(folder)
    if not (folder / TRUST_FILE).exists():
        raise NotFound(f"no node has run in {folder}; on the node's machine, name its folder with --data-dir")
    with closing(TrustStore(folder)) as trust, trust.transaction():
        customers = {customer.tid: customer.name for customer in trust.customers()}
    since = (now or int(time.time())) - RETENTION
    apps = []
    with open_traffic(folder) as database:
        for number, tid, created, name, is_complete, *amounts in database.execute(_APPS, (since,)):
            found = _select(database.execute(_DESTINATIONS, (number, tid, created, since)), wanted)
            if found or wanted is None or not is_complete:
                apps.append(AppTraffic(number, name, tid, customers.get(tid, ""), bool(is_complete), found, *amounts))
    return apps


def _select(rows: sqlite3.Cursor, wanted: IPv4Network | IPv6Network | None) -> list[TrafficDestination]:
    return [
        TrafficDestination(service, address, _PROTOCOLS.get(protocol, str(protocol)), *numbers)
        for service, address, protocol, *numbers in rows
        if wanted is None or ip_address(address) in wanted
    ]


def _parse_range(text: str) -> IPv4Network | IPv6Network:
    """Parse an address as complaints have it: also with a port, which is ignored, or as ``192.0.2[.]7``."""
    bare = text.strip().replace("[.]", ".")
    if found := _WITH_PORT.fullmatch(bare):
        bare = found[2] or found[1]
    bare = re.sub(r"(?i)^::ffff:(?=[0-9]+\.)", "", bare)
    try:
        return ip_network(bare, strict=False)
    except ValueError as error:
        message = f'"{printable(text)}" is not an IP address; the node keeps no host names'
        raise InputError(f"{message}; examples: 203.0.113.9, 203.0.113.0/24", path="--to") from error
