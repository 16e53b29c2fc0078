"""The networks of customers on this machine.

Each is a network namespace of its own, with a bridge for its containers, a WireGuard tunnel to its other nodes and to
the customer's computer, and a way out. So customers can use the same addresses, and cannot see each other.
"""

import json
import os
import re
import signal
import subprocess
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import IPv4Network, IPv6Network, ip_interface, ip_network
from pathlib import Path
from typing import IO, Any

from ._firewall import GATE, OUTSIDE, remove_firewall, write_firewall
from ._programs import HERE, inside, ip, run, short
from ._unit import Unit

_WAYS_OUT, _FROM_IPV6 = IPv4Network("198.18.0.0/16"), IPv4Network("198.19.0.0/16")
"""The addresses of networks on their ways out, and those of containers in networks with IPv6 on theirs.

These ranges are for benchmarks, so no real network uses them.
"""
_GATE_6 = "fe80::1"  # the machine's end of the cable of each container with a public address
_READING = threading.Lock()
_PATIENCE = 10.0  # seconds until wireguard-go runs
_NAT = """
table ip workloadmanager
delete table ip workloadmanager
table ip workloadmanager {
  chain out { type nat hook postrouting priority srcnat; oifname "out" masquerade; }
}
"""


@dataclass(slots=True)
class Space:
    name: str  # of its network namespace
    devices: IO[str]  # /proc/net/dev of the namespace
    reservation: int = 0  # the latest one that ordered it
    gateway: str = ""  # the address of this node in it, with the mask

    @property
    def address(self) -> str:
        """The address of this node in the network."""
        return self.gateway.partition("/")[0]

    @property
    def tunnel(self) -> str:
        return f"w{short(self.name)}"

    def has(self, interface: str) -> bool:
        """Return whether an interface exists. This is much quicker than to ask in the namespace."""
        with _READING:
            self.devices.seek(0)
            return any(line.lstrip().startswith(f"{interface}:") for line in self.devices)


@dataclass(slots=True)
class Networks:
    _node_id: str  # several nodes can run on one machine
    _unseal: Callable[[str], str]  # decrypts what was sealed for the node
    _nameserver: str  # answers what containers ask for names; empty for the machine's own name server
    _public: IPv6Network | None  # the range for public IPv6 addresses of containers, if there is one
    _spaces: dict[str, Space] = field(default_factory=dict)

    def _name_of(self, user: str, network: str) -> str:
        return f"wn-{short(self._node_id, user)}-{short(network)}"

    def find(self, user: str, network: str) -> Space:
        space = self._spaces.get(self._name_of(user, network))
        if space is None or not space.has("out"):  # which is made last
            raise RuntimeError(f"its network {network} is not on this node")
        return space

    def of(self, user: str) -> list[Space]:
        beginning = self._name_of(user, "").rpartition("-")[0]
        return [space for name, space in sorted(self._spaces.items()) if name.startswith(beginning)]

    def make(self, unit: Unit) -> Space:
        """Make what is missing of a network, and bring its peers up to date. The latest order of a network counts."""
        (here,) = (each for each in unit.content["network_resources"] if each["node_id"] == self._node_id)
        name, subnet = self._name_of(unit.user, unit.content["name"]), ip_network(here["iprange"], strict=False)
        if not os.path.ismount(_place(name)):
            self._remove(name)  # what a crash left
            ip(f"netns add {name}")
        if name not in self._spaces:
            with inside(_place(name)):
                for version in ("ipv4/ip_forward", "ipv6/conf/all/forwarding"):
                    Path("/proc/sys/net", version).write_text("1", encoding="ascii")
                run("nft", "-f", "-", text=_NAT)
                devices = Path("/proc/thread-self/net/dev").open(encoding="ascii")  # noqa: SIM115 - the space has it
            self._spaces[name] = Space(name, devices)
        self.refresh()
        space = self._spaces[name]
        if space.reservation <= unit.reservation:
            space.reservation, space.gateway = unit.reservation, f"{subnet[1]}/{subnet.prefixlen}"
            ip("link set lo up", _place(name))
            _make_bridge(space)
            _make_tunnel(space, here, self._unseal(here["wireguard_private_key_encrypted"]))
            _make_way_out(space)
        return space

    def remove(self, unit: Unit) -> str:
        """Remove a network with everything in it, unless a later order has it, too. Return its name. Idempotent."""
        name = self._name_of(unit.user, unit.content["name"])
        if name in self._spaces and self._spaces[name].reservation > unit.reservation:
            return ""
        self._remove(name)
        return name

    def problem_of(self, unit: Unit) -> str:
        """Return why a network does not work, or an empty text."""
        space = self._spaces.get(self._name_of(unit.user, unit.content["name"]))
        if space is None or not os.path.ismount(_place(space.name)):
            return "its network is not there"
        if space.reservation < unit.reservation:
            return "its network has the settings of an earlier order"
        missing = [each for each in ("bridge", "out", space.tunnel) if not space.has(each)]
        return f"its network lacks the interface {missing[0]}" if missing else ""

    def refresh(self) -> None:
        """Bring the firewall up to date with the networks around the machine."""
        if self._spaces:
            write_firewall(self._nameserver, _settings_for_visitors() if self._public else {})

    def connect(self, space: Space, pid: int, cable: str, address: str) -> None:
        """Connect a container, of which ``pid`` is a process, to the bridge of a network with a new cable."""
        here, there = _place(space.name), f"/proc/{pid}/ns/net"
        ip(f"link add {cable} type veth peer name eth0 netns {pid}", here)
        ip(f"link set {cable} master bridge up", here)
        _join("eth0", f"{address}/{ip_interface(space.gateway).network.prefixlen}", there)
        if ":" in address:  # names and the internet need an address of IPv4, too
            own = _FROM_IPV6[_number_of(cable, here) % _FROM_IPV6.num_addresses]
            ip(f"route replace {own} dev bridge", here)
            _join("eth0", f"{own}/32", there)
            ip(f"route replace fc00::/7 via {space.address} dev eth0", there)
        ip(f"route replace 0.0.0.0/0 via {'inet6 ' * (':' in address)}{space.address} dev eth0", there)

    def publish(self, space: Space, pid: int, name: str) -> str:
        """Connect a container to the machine with a cable of its own, and return its public IPv6 address."""
        address, cable, there = self._public_address(name), f"{OUTSIDE}{short(name)}", f"/proc/{pid}/ns/net"
        ip(f"link add {cable} group {_group_of(space.name)} type veth peer name public netns {pid}")
        _join(cable, f"{_GATE_6}/64")
        ip(f"route replace {address} dev {cable}")
        for uplink in _uplinks():  # the range can be on this link
            ip(f"neighbour replace proxy {address} dev {uplink}")
        _join("public", f"{address}/128", there)
        ip(f"route replace ::/0 via {_GATE_6} dev public", there)
        return address

    def unpublish(self, name: str) -> None:
        """Answer no longer for the public address of a container, if it has one. Its cable went with it. Idempotent."""
        for uplink in _uplinks() if self._public else ():
            with suppress(RuntimeError):
                ip(f"neighbour delete proxy {self._public_address(name)} dev {uplink}")

    def _remove(self, name: str) -> None:
        if space := self._spaces.pop(name, None):
            space.devices.close()
        if os.path.ismount(_place(name)):
            for pid in ip(f"netns pids {name}").split():  # a 0-db of another order
                os.kill(int(pid), signal.SIGTERM)
            for link in _links_in(_place(name)):  # a connection that is not closed yet would keep them for minutes
                ip(f"link delete {link}", _place(name))
        with suppress(RuntimeError):  # there are none
            ip(f"link delete group {_group_of(name)}")
        with suppress(RuntimeError):
            ip(f"netns delete {name}")
        if not any(link.startswith(OUTSIDE) for link in _links_in()):
            remove_firewall()

    def _public_address(self, name: str) -> str:
        """Return the address of a container in the range of the farmer. It is always the same."""
        if self._public is None:
            raise RuntimeError("this node has no public IPv6 addresses")
        return str(self._public[int(short(name), 16) % (self._public.num_addresses - 2) + 1])


def _join(name: str, address: str, place: str = HERE) -> None:
    """Give an interface an address with its mask, and switch it on."""
    at_once = "nodad" if ":" in address else ""  # without looking for others that have it
    ip(f"address replace {ip_interface(address)} dev {name} {at_once}", place)
    ip(f"link set {name} up", place)


def _number_of(name: str, place: str = HERE) -> int:
    """Return the number of an interface, which no other one in its namespace has."""
    return int(ip(f"-oneline link show {name}", place).partition(":")[0])


def _group_of(space: str) -> int:
    """Return the number that all interfaces of the machine have that lead to a network."""
    return int(short(space)[:7], 16)


def _place(space: str) -> str:
    return f"/run/netns/{space}"


def _links_in(place: str = HERE) -> list[str]:
    """Return the names of the interfaces in a network namespace, without that for the loopback addresses."""
    return re.findall(r"(?m)^\d+: (?!lo:)([^:@]+)", ip("-oneline link", place))


def _make_bridge(space: Space) -> None:
    """Make the bridge of a network, with the cables of the containers that are there."""
    place = _place(space.name)
    ip("link add bridge type bridge", place)
    _join("bridge", space.gateway, place)
    for link in _links_in(place):
        if link.startswith("v"):
            ip(f"link set {link} master bridge", place)


def _make_tunnel(space: Space, here: Mapping[str, Any], key: str) -> None:
    """Make the WireGuard interface on the machine, where its socket stays, and move it into the network."""
    name, place = space.tunnel, _place(space.name)
    if not space.has(name):
        try:
            ip(f"link add {name} type wireguard")
        except RuntimeError:  # a kernel without WireGuard
            nothing = subprocess.DEVNULL  # it stays in the background, and would keep a pipe open
            command = ["wireguard-go", name]
            subprocess.run(command, check=True, timeout=_PATIENCE, stdin=nothing, stdout=nothing, stderr=nothing)  # noqa: S603
            run("wg", "show", name)  # this waits for its answer: it would end if its interface moved before
        ip(f"link set {name} netns {space.name}")
    with inside(place):
        run("wg", "syncconf", name, "/dev/stdin", text=_settings(here, key))
    ip(f"link set {name} up", place)
    for reach in {text for peer in here["peers"] for text in peer["allowed_iprange"]}:
        ip(f"route replace {ip_network(reach, strict=False)} dev {name}", place)


def _settings(here: Mapping[str, Any], key: str) -> str:
    """Return the settings of a tunnel, as `wg` reads them."""
    lines = ["[Interface]", f"PrivateKey={key}", f"ListenPort={here['wireguard_listen_port']}"]
    for peer in here["peers"]:
        lines += ["[Peer]", f"PublicKey={peer['public_key']}", f"AllowedIPs={','.join(peer['allowed_iprange'])}"]
        lines += [f"Endpoint={peer['endpoint']}"] if peer["endpoint"] else []
        lines.append("PersistentKeepalive=25")
    if any(len(line.split()) != 1 for line in lines):
        raise RuntimeError("the settings of its WireGuard tunnel contain spaces or line breaks")
    return "\n".join(lines)


def _make_way_out(space: Space) -> None:
    """Join a network to the outside. Its address is made of the number of the machine's end, which is unique."""
    end, place = f"{OUTSIDE}{short(space.name)}", _place(space.name)
    ip(f"link add {end} group {_group_of(space.name)} type veth peer name out netns {space.name}")
    _join(end, f"{GATE}/32")
    address = _WAYS_OUT[_number_of(end) % _WAYS_OUT.num_addresses]
    ip(f"route replace {address} dev {end}")
    _join("out", f"{address}/32", place)
    ip(f"route replace {GATE} dev out", place)
    ip(f"route replace 0.0.0.0/0 via {GATE} dev out", place)


def _uplinks() -> set[str]:
    """Return the interfaces to the internet of IPv6."""
    return {route["dev"] for route in json.loads(ip("-6 -json route show default") or "[]") if "dev" in route}


def _settings_for_visitors() -> dict[str, str]:
    """Return the settings with which the machine forwards IPv6, and answers for containers."""
    settings = {}
    for place in (f"ipv6/conf/{uplink}" for uplink in _uplinks()):
        settings[f"{place}/proxy_ndp"] = "1"
        if Path("/proc/sys/net", place, "accept_ra").read_text("ascii").strip() == "1":
            settings[f"{place}/accept_ra"] = "2"  # else it no longer learns its own way out from its router
    return {**settings, "ipv6/conf/all/forwarding": "1"}
