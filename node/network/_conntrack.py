"""Makes the kernel forget the connections whose port now leads elsewhere.

It translates a connection as it did its first packet. So a UDP peer that keeps sending would never reach a port that
has been opened since, and would never lose one that has been closed.
"""

import re
from contextlib import suppress
from shutil import which
from typing import NamedTuple

from ..system._process import enter_netns, run
from ._addresses import HOST_ADDRESSES, HOST_GATEWAY
from ._forwarding import Forwarding, Port
from ._namespace import name_host_veth, path_of_netns

_LINE = re.compile(r"(?m)^(tcp|udp) .*?src=(\S+) dst=(\S+) sport=\d+ dport=(\d+) .*?src=(\S+) dst=\S+ sport=(\d+)")


class _Translation(NamedTuple):
    """A NAT entry of the kernel's connection tracking: the address and port asked for, and those that answer."""

    address: str
    port: Port
    real_address: str
    real_port: int


def forget_on_host(forwarding: Forwarding) -> None:
    """Forget what leads to the wrong network, and the UDP peers that have sent before their port was open."""
    lan = forwarding.lan
    for found in _list_translations():
        wanted = forwarding.egress.get(found.port)
        if found.address not in (*lan.own, HOST_GATEWAY) or found.real_address == wanted:
            continue
        is_early = wanted and found.port.protocol == "udp" and found.address in lan.own
        if is_early or found.real_address in lan.egress.values():
            _forget(found)


def forget_in_namespace(forwarding: Forwarding, netns_name: str) -> None:
    """Forget what leads to the wrong container of a network."""
    egress = forwarding.lan.egress.get(name_host_veth(netns_name))
    with enter_netns(path_of_netns(netns_name)):
        for found in _list_translations():
            target = (netns_name, found.real_address, found.real_port)
            if found.address == egress and forwarding.targets.get(found.port) != target:
                _forget(found)


def forget_queries() -> None:
    """Forget where the DNS queries of containers went, as a program can send them all from one socket."""
    if which("conntrack"):
        with suppress(RuntimeError):  # there are none
            run("conntrack", "--delete", "--proto", "udp", "--orig-dst", HOST_GATEWAY, "--orig-port-dst", "53")


def _list_translations() -> set[_Translation]:
    """Return those of the current namespace, but for those of a gateway's Caddy."""
    listed = run("conntrack", "--dump", "--family", "ipv4") if which("conntrack") else ""
    return {
        _Translation(address, Port(protocol, int(port)), real_address, int(real_port))
        for protocol, source, address, port, real_address, real_port in _LINE.findall(listed)
        if source not in HOST_ADDRESSES
    }


def _forget(found: _Translation) -> None:
    asked = ("--proto", found.port.protocol, "--orig-dst", found.address, "--orig-port-dst", found.port.number)
    with suppress(RuntimeError):  # they have ended meanwhile
        run("conntrack", "--delete", *asked, "--reply-src", found.real_address, "--reply-port-src", found.real_port)
