"""The nftables sets in which the kernel notes where a network's egress goes.

They have a table of their own in the namespace, so they outlive changes of the firewall, and restarts of the agent.
"""

import json
from collections.abc import Iterable
from typing import NamedTuple

from ...common.words import DAY
from ...rules.hosting._traffic import TRAFFIC_DAYS
from ..system._process import enter_netns, run

MAX_FLOWS = 4096  # in each set; the agent empties them each minute
_TIMEOUT = TRAFFIC_DAYS * DAY
_SET = f"inet_proto . inet_service; size {MAX_FLOWS}; flags dynamic, timeout; timeout {TRAFFIC_DAYS}d"

RECORDING_RULES = f"""
table inet traffic {{
  set flows4 {{ type ipv4_addr . ipv4_addr . {_SET}; }}
  set flows6 {{ type ipv6_addr . ipv6_addr . {_SET}; }}
  chain record {{ type filter hook postrouting priority filter; }}
}}
flush chain inet traffic record
table inet traffic {{
  chain record {{
    oifname != "out" return
    ct direction reply return
    ip daddr 169.254.0.0/16 return
    ip6 daddr {{ fe80::/10, ff00::/8 }} return
    ip6 saddr fe80::/10 return comment "the ICMP errors of the namespace itself, which no router forwards"
    meta l4proto {{ tcp, udp }} update @flows4 {{ ip saddr . ip daddr . meta l4proto . th dport counter }}
    meta l4proto {{ tcp, udp }} update @flows6 {{ ip6 saddr . ip6 daddr . meta l4proto . th dport counter }}
    meta l4proto {{ tcp, udp }} return
    update @flows4 {{ ip saddr . ip daddr . meta l4proto . th dport & 0 counter }}
    update @flows6 {{ ip6 saddr . ip6 daddr . meta l4proto . th dport & 0 counter }}
  }}
}}
"""
"""They come after the firewall and before NAT, so they see only what leaves, and with the address of its sender."""


class Flow(NamedTuple):
    """The packets and bytes that one address in a customer network has sent to one outside address and port."""

    source: str
    address: str
    protocol: int
    port: int
    packets: int
    sent: int  # bytes
    age: int  # seconds since its last packet


def list_flows(netns_path: str) -> list[Flow]:
    with enter_netns(netns_path):
        listed = json.loads(run("nft", "--json", "--numeric-protocol", "list", "table", "inet", "traffic"))
    elements = [each["elem"] for part in listed["nftables"] for each in part.get("set", {}).get("elem", ())]
    flows = []
    for element in elements:
        source, address, protocol, port = element["val"]["concat"]
        counter = element["counter"]
        age = _TIMEOUT - element.get("expires", 0)
        flows.append(Flow(source, address, protocol, port, counter["packets"], counter["bytes"], age))
    return flows


def delete_flows(netns_path: str, flows: Iterable[Flow]) -> None:
    """Make room in the sets. A flush would also take the flows that have begun since they were listed."""
    lines = []
    for flow in flows:
        name = "flows6" if ":" in flow.address else "flows4"
        key = f"{flow.source} . {flow.address} . {flow.protocol} . {flow.port}"
        lines.append(f"delete element inet traffic {name} {{ {key} }}\n")
    if lines:
        with enter_netns(netns_path):
            run("nft", "-f", "-", stdin="".join(lines))
