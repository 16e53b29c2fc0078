"""Leads the open ports of this machine to containers (``docs/internals/node.md``, "Open ports").

::

    first packet ── all input hooks ── the loop ──┐
    later packets ────────────────────────────────┴── egress address: PORT ── container

The loop is a veth pair with both ends on the host. Only what comes out of it is translated, and only what every
firewall has accepted for the machine itself goes in. So the owner's limits and bans hold, however they are written.
"""

import socket
from collections.abc import Iterable, Mapping, Sequence
from ipaddress import IPv4Address, IPv4Network
from string import Template
from typing import NamedTuple, Self

from ..system._process import ip, ip_batch
from ._addresses import EGRESS_POOLS, HOST_ADDRESSES, HOST_GATEWAY, choose_address
from ._lan import HOST_VETH_PREFIX, Lan, nft_list
from ._namespace import DIRECT_LINK, have_same_customer, name_host_veth

# With this prefix, the node's openings in other firewalls apply to the loop.
LOOP_ENTRY = f"{HOST_VETH_PREFIX}-entry"
LOOP_EXIT = f"{HOST_VETH_PREFIX}-exit"
TABLE = "table ip workloadmanager"  # the family inet has no dup
REMOVAL = f"{TABLE}\ndelete {TABLE}\n"

_PORT = "meta l4proto . th dport"
_DNS_PORT = 53

# dup names no device, or a ruleset that the owner has saved would fail to load at the next boot.
_HOST_RULES = Template(f"""
{TABLE} {{
  map targets {{ type inet_proto . inet_service : ipv4_addr; elements = $targets; }}
  chain accepted {{ type filter hook input priority 2147483646;
    ct state new ip daddr $own {_PORT} $ports goto divert
  }}
  chain divert {{
    ct status dnat accept
    iifname "{LOOP_EXIT}" drop
    socket transparent {{ 0, 1 }} goto program
    ip saddr != {nft_list(HOST_ADDRESSES)} dup to $loop
    drop
  }}
  chain program {{ iifname "wmh*" drop; }}
  chain fragments {{ type filter hook prerouting priority mangle;
    iifname "{LOOP_EXIT}" meta l4proto udp ip frag-off set 0 comment "dup has forbidden them"
  }}
  chain visitors {{ type nat hook prerouting priority -101;
    iifname "{LOOP_EXIT}" dnat to {_PORT} map @targets
    $queries
  }}
  chain machine {{ type nat hook output priority -99; ip daddr $own dnat to {_PORT} map @targets; }}
  chain sources {{ type nat hook postrouting priority 99;
    oifname != "wmh*" accept
    ip saddr $pool ct original ip daddr $own snat to ct original ip daddr
    ip saddr $pool ct status dnat snat to $first_own
    iifname "{LOOP_EXIT}" snat to ip saddr comment "so that Docker does not masquerade its containers"
  }}
}}
""")
_NAMESPACE_CHAIN = Template(f"""
  chain ports {{ type nat hook prerouting priority dstnat;
    iifname != "out" return
    ip saddr {nft_list(HOST_ADDRESSES)} return comment "a gateway's Caddy has ports of its own"
    fib saddr . iif oif missing return comment "a visitor with the address of a container"
    dnat ip to {_PORT} map $targets
  }}
""")
_HAIRPIN_CHAIN = Template(f"""
  chain hairpin {{ type nat hook prerouting priority dstnat;
    iifname != "out" ip daddr $routers {_PORT} $ports dnat ip to $own
  }}
""")


class Port(NamedTuple):
    """The protocol and the number of a port, such as ``222/tcp``, that a node can forward to a container."""

    protocol: str
    number: int

    @classmethod
    def parse(cls, text: str) -> Self:
        """Read a text such as ``222/tcp``."""
        number, _, protocol = text.partition("/")
        return cls(protocol, int(number))

    def __str__(self) -> str:
        return f"{self.number}/{self.protocol}"

    @property
    def element(self) -> str:
        """As nftables writes it in a set."""
        return f"{self.protocol} . {self.number}"


class ForwardTarget(NamedTuple):
    """The network namespace, the address and the port of the container to which a node forwards a public port."""

    netns_name: str
    address: str
    port: int


class Forwarding:
    """Builds the nftables rules that forward a node's open ports to containers.

    The rules for those open ports whose networks exist, also if only an earlier agent has set them up.
    """

    def __init__(self, targets: Mapping[Port, ForwardTarget], lan: Lan) -> None:
        self.lan = lan
        self.targets: dict[Port, ForwardTarget] = {}
        self.egress: dict[Port, str] = {}  # the address to which the host sends each
        for port, target in sorted(targets.items()):
            if lan.own and (address := lan.egress.get(name_host_veth(target.netns_name))):
                self.targets[port] = target
                self.egress[port] = address

    @property
    def dns_app(self) -> str:
        """The egress address of the app that has the port of DNS, or ``""``."""
        return self.egress.get(Port("udp", _DNS_PORT), "")

    def format_host_table(self, resolver: str, *, has_upstream: bool) -> str:
        """Return the commands that replace the table. Call `sync_loop` first."""
        if not self.targets:
            return REMOVAL
        queries = ""
        if resolver in self.lan.own:  # an app can be the machine's resolver
            queries = f'iifname "wmh*" ip daddr {HOST_GATEWAY} th dport {_DNS_PORT} dnat to {_PORT} map @targets'
        if has_upstream:  # that app itself gets another one
            queries = f"ip saddr != {self.dns_app} {queries}"
        return REMOVAL + _HOST_RULES.substitute(
            targets=nft_list(f"{port.element} : {address}" for port, address in self.egress.items()),
            ports=_format_ports(self.targets),
            own=nft_list(self.lan.own),
            first_own=self.lan.own[0],
            loop=choose_address(self._pool, LOOP_ENTRY),
            pool=self._pool,
            queries=queries,
        )

    def format_namespace_chain(self, netns_name: str) -> str:
        """Return the chain that leads the ports of a network to its containers."""
        own = {port: target for port, target in self.targets.items() if target.netns_name == netns_name}
        elements = [f"{port.element} : {target.address} . {target.port}" for port, target in own.items()]
        return _NAMESPACE_CHAIN.substitute(targets=nft_list(elements)) if elements else ""

    def format_hairpin_chain(self, netns_name: str, routers: Sequence[str]) -> str:
        """Return the chain that keeps a network's visits at a router's addresses on this machine."""
        ports = self._list_ports_for(netns_name)
        if not (ports and routers):
            return ""
        return _HAIRPIN_CHAIN.substitute(routers=nft_list(routers), ports=_format_ports(ports), own=self.lan.own[0])

    def format_visits(self, netns_name: str = "") -> str:
        """Return the rule that lets the owner's containers visit the ports: for a network, or else for the host."""
        ports = self._list_ports_for(netns_name) if netns_name else list(self.targets)
        return f"ip daddr {nft_list(self.lan.own)} {_PORT} {_format_ports(ports)} accept" if ports else ""

    def sync_loop(self) -> None:
        """Create or remove the loop. This runs no program if it is as it should be."""
        if not self.targets:
            remove_loop()
            return
        if has_loop() and self.lan.egress.get(LOOP_ENTRY) == choose_address(self._pool, LOOP_ENTRY):
            return
        remove_loop()
        settings = f"{DIRECT_LINK} mtu 65535"  # the kernel has joined the fragments of a packet
        ip(f"link add {LOOP_ENTRY} {settings} type veth peer name {LOOP_EXIT} {settings}")
        commands = [f"link set {name} up" for name in (LOOP_ENTRY, LOOP_EXIT)]
        commands += [f"address add {choose_address(self._pool, LOOP_EXIT)}/32 dev {LOOP_EXIT}"]  # rp_filter needs one
        commands += [f"route add {choose_address(self._pool, LOOP_ENTRY)} dev {LOOP_ENTRY}"]
        ip_batch(commands)

    def _list_ports_for(self, netns_name: str) -> list[Port]:
        """Return the ports that the containers of a network may visit."""
        return [port for port, target in self.targets.items() if have_same_customer(netns_name, target.netns_name)]

    @property
    def _pool(self) -> IPv4Network:
        address = IPv4Address(next(iter(self.egress.values())))
        return next(pool for pool in EGRESS_POOLS if address in pool)


def has_loop() -> bool:
    return any(name == LOOP_ENTRY for _, name in socket.if_nameindex())


def remove_loop() -> None:
    if has_loop():
        ip(f"link delete {LOOP_ENTRY}")


def _format_ports(ports: Iterable[Port]) -> str:
    return nft_list(port.element for port in ports)
