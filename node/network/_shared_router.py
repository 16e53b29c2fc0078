"""Routes between the members of one customer's shared networks.

::

    container ── namespace of its app ── shared ── junction ── shared ── namespace of another app ── container

The junction is a namespace that only routes, so no firewall of the host sees this traffic. The namespaces at both ends
filter it. They know a member by its veth, as another service could send with its address.
"""

import json
import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from string import Template
from typing import NamedTuple

from ..system._process import enter_netns, hash_name, ip, ip_batch, run
from ._lan import nft_list
from ._namespace import DIRECT_LINK, SHARED_LINK, list_links, path_of_netns, prefix_of_customer
from ._segments import MARKS
from ._shared_members import SharedNetworkMember

_SENT = "0x776d7301"  # marks what a member has sent from its own address
_RECEIVED = "0x776d7302"  # marks what only a member may get

_REMOVAL = """
table bridge shared
delete table bridge shared
table inet shared
delete table inet shared
"""
_RULES = Template(f"""{_REMOVAL}
table bridge shared {{
  chain senders {{ type filter hook input priority 0; iifname . ip saddr $members meta mark set {_SENT}; }}
  chain receivers {{ type filter hook output priority 0;
    meta mark != {_RECEIVED} accept
    oifname . ip daddr $members accept
    drop
  }}
}}
table inet shared {{
  chain untracked {{ type filter hook prerouting priority raw;
    iifname "{SHARED_LINK}" notrack accept
    $untracked
  }}
  chain networks {{
    $networks
  }}
  chain forward {{ type filter hook forward priority filter;
    oifname "{SHARED_LINK}" meta mark & {0xFFFFFFFF ^ MARKS} == {_SENT} jump networks
    oifname "{SHARED_LINK}" reject
    iifname "{SHARED_LINK}" oifname "bridge" meta mark set {_RECEIVED} jump networks
    iifname "{SHARED_LINK}" drop
  }}
  chain input {{ type filter hook input priority filter; iifname "{SHARED_LINK}" drop; }}
  chain output {{ type filter hook output priority filter; oifname "{SHARED_LINK}" drop; }}
}}
""")


class _Link(NamedTuple):
    """The nftables rules and addresses of the veth that joins an app's network namespace to a shared network."""

    rules: str
    own: set[str]  # the addresses of its members
    others: set[str]  # those in other namespaces; with a route, the rules can refuse them at once


class SharedRouters:
    """Manages the network namespaces that route traffic between those apps of a customer that share a network.

    Call it from one thread at a time. It also finds the namespaces that only an earlier agent has set up.
    """

    def __init__(self, node_id: str) -> None:
        self._node_id = node_id
        self._written: dict[str, _Link] = {}  # by the name of the namespace

    def sync(self, customer: str, members: Sequence[SharedNetworkMember]) -> None:
        """Connect the members of a customer, and nobody else. This runs no program if nothing has changed."""
        junction = Path(path_of_netns(f"ws-{hash_name(self._node_id, customer)}"))
        linked = {member.netns_name for member in members if member.networks}
        if not (linked or junction.exists()):
            return
        _ensure_junction(junction)
        veths = list_links(str(junction))
        for path in junction.parent.glob(f"{prefix_of_customer(self._node_id, customer)}-*"):
            veth = f"s{hash_name(path.name)}"
            if path.name in linked and os.path.ismount(path):
                self._connect(path, str(junction), veth, _plan_link(path.name, members))
            elif veth in veths:
                self._written.pop(path.name, None)
                ip(f"link delete {veth}", str(junction))
                _write_rules(path, _REMOVAL)
        if not linked:
            ip(f"netns delete {junction.name}")

    def _connect(self, path: Path, junction: str, veth: str, link: _Link) -> None:
        ends = {veth: junction, SHARED_LINK: str(path)}
        present = [name for name, where in ends.items() if name in list_links(where)]
        is_whole = len(present) == len(ends)
        if is_whole and self._written.get(path.name) == link:
            return
        self._written.pop(path.name, None)
        _write_rules(path, link.rules)
        if not is_whole:
            for name in present:  # its peer is in a namespace that was deleted by hand
                ip(f"link delete {name}", ends[name])
            ip(
                f"link add {veth} {DIRECT_LINK} type veth peer name {SHARED_LINK} {DIRECT_LINK} netns {path.name}",
                junction,
            )
        _set_routes(junction, veth, link.own)
        _set_routes(str(path), SHARED_LINK, link.others)
        self._written[path.name] = link


def _plan_link(netns_name: str, members: Sequence[SharedNetworkMember]) -> _Link:
    own = [member for member in members if member.netns_name == netns_name and member.networks]
    networks = []
    for network in sorted({network for member in own for network in member.networks}):
        addresses = nft_list(sorted({member.address for member in members if network in member.networks}))
        networks.append(f"ip saddr {addresses} ip daddr {addresses} accept")
    veths = nft_list(f'"{member.veth}" . {member.address}' for member in own)
    others = {member.address for member in members if member.netns_name != netns_name}
    untracked = f"ip daddr {nft_list(sorted(others))} notrack" if others else ""  # no rule needs their state
    return _Link(
        rules=_RULES.substitute(members=veths, untracked=untracked, networks="\n".join(networks)),
        own={member.address for member in own},
        others=others,
    )


def _ensure_junction(path: Path) -> None:
    if not os.path.ismount(path):
        with suppress(FileNotFoundError):  # a crash can have left it
            path.unlink()
        ip(f"netns add {path.name}")
    with enter_netns(str(path)):
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")


def _write_rules(path: Path, rules: str) -> None:
    with enter_netns(str(path)):
        run("nft", "-f", "-", stdin=rules)


def _set_routes(netns_path: str, interface: str, addresses: set[str]) -> None:
    routes = json.loads(ip(f"-4 -json route show table all dev {interface}", netns_path) or "[]")
    commands = [f"link set {interface} up"]
    commands += [f"route replace {address} dev {interface}" for address in addresses]
    commands += [f"route delete {route['dst']} dev {interface}" for route in routes if route["dst"] not in addresses]
    ip_batch(commands, netns_path)
