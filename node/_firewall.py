"""The firewall around the networks of customers: from them, nobody reaches the machine, its networks or each other."""

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from string import Template

from ._programs import ip, run

GATE = "169.254.0.1"  # the machine's end of every way out, and the name server of every container
OUTSIDE = "wmh"  # the beginning of the names of the machine's ends

_PRIVATE = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "169.254.0.0/16", "100.64.0.0/10", "127.0.0.0/8")
_PRIVATE_6 = ("fc00::/7", "fe80::/10", "::1/128")
_WIDE = 8  # a route for a larger part of all addresses leads to the internet
_KERNEL = Path("/proc/sys/net")
_FORWARDING = {"ipv4": "ipv4/ip_forward", "ipv6": "ipv6/conf/all/forwarding"}
_QUERY = "ct mark 0x776d6e73"  # a DNS query of a container: other ports of the gate can lead to a neighbour, too
_RULES = Template(
    f"""
table inet workloadmanager
delete table inet workloadmanager
table inet workloadmanager {{
  set near4 {{ type ipv4_addr; flags interval; auto-merge; elements = {{ $near4 }}; }}
  set near6 {{ type ipv6_addr; flags interval; auto-merge; elements = {{ $near6 }}; }}
  chain before {{ $before; }}
  chain names {{ type nat hook prerouting priority dstnat;
    iifname "wmh*" ip daddr {GATE} meta l4proto {{ tcp, udp }} th dport 53 {_QUERY.replace("mark", "mark set")} $server
  }}
  chain out {{ type nat hook postrouting priority srcnat;
    meta nfproto ipv4 iifname "wmh*" oifname != "wmh*" masquerade
  }}
  chain forward {{ type filter hook forward priority filter; $others;
    ct state established,related accept
    iifname "wmh*" {_QUERY} accept
    iifname "wmh*" fib saddr . iif oif missing drop
    oifname "wmh*" meta nfproto ipv6 accept
    oifname "wmh*" drop
    iifname "wmh*" ip daddr @near4 drop
    iifname "wmh*" ip6 daddr @near6 drop
  }}
  chain host {{ type filter hook input priority filter;
    iifname != "wmh*" accept
    ct state established,related accept
    {_QUERY} accept
    icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept
    drop
  }}
}}
"""
)
"""Only containers with a public address have routes of IPv6. The chain ``before`` only keeps earlier settings."""


def write_firewall(nameserver: str, settings: Mapping[str, str]) -> None:
    """Write all rules and settings of the kernel, or bring them up to date: the networks around it can change."""
    settings = {**settings, _FORWARDING["ipv4"]: "1"}
    before = {name: (_KERNEL / name).read_text("ascii").strip() for name in settings} | _settings_before()
    near, server = [*_PRIVATE, *_PRIVATE_6, *_near_networks()], nameserver or _own_nameserver()
    # If the machine did not forward packets before, it forwards only those of customers.
    only_ours = [version for version, name in _FORWARDING.items() if before.get(name) == "0"]
    rules = _RULES.substitute(
        near4=", ".join(each for each in near if ":" not in each),
        near6=", ".join(each for each in near if ":" in each),
        before="; ".join(f'counter comment "{name} {value}"' for name, value in before.items()),
        server=f"dnat ip to {server}" if server else "",
        others="; ".join(f'iifname != "wmh*" oifname != "wmh*" meta nfproto {version} drop' for version in only_ours),
    )
    run("nft", "-f", "-", text=rules)
    for name, value in settings.items():
        (_KERNEL / name).write_text(value, "ascii")


def remove_firewall() -> None:
    """Remove all rules, and change the settings of the kernel back. Idempotent."""
    if before := _settings_before():
        run("nft", "delete", "table", "inet", "workloadmanager")
    for name, value in reversed(before.items()):
        with suppress(FileNotFoundError):  # its interface is gone
            (_KERNEL / name).write_text(value, "ascii")


def _settings_before() -> dict[str, str]:
    """Return the settings of the kernel before there were networks of customers; nothing if there are none."""
    with suppress(RuntimeError):
        return dict(re.findall(r'comment "(\S+) (\S+)"', run("nft", "list", "table", "inet", "workloadmanager")))
    return {}


def _near_networks() -> Iterator[str]:
    """Yield the networks to which the machine has routes, except for the internet and those of customers."""
    for version in ("-4", "-6"):
        for route in json.loads(ip(f"{version} -json route") or "[]"):
            length = route["dst"].partition("/")[2] or ("0" if route["dst"] == "default" else "32")
            if int(length) >= _WIDE and not route.get("dev", "").startswith(OUTSIDE):
                yield route["dst"]


def _own_nameserver() -> str:
    """Return a name server of this machine that others can ask, too; empty if there is none."""
    for place in ("/run/systemd/resolve/resolv.conf", "/etc/resolv.conf"):
        with suppress(OSError):
            text = Path(place).read_text(encoding="utf-8", errors="replace")
            for address in re.findall(r"(?m)^\s*nameserver\s+(?!127\.)([0-9.]+)\s*$", text):
                return str(address)
    return ""
