"""Keeps the containers of one bridge apart, as the networks of a Compose file do.

The link group of a container's veth has a bit for each of its networks. So the rules never change, and a new agent
has nothing to find again. A veth of group 0 has no such networks, and meets all others.
"""

from ...rules import WorkloadOptions
from ...rules.reservation._options import MAX_SEGMENTS
from ..system._process import enter_netns, run
from ._namespace import BRIDGE, SHARED_LINK

_INTERNAL_GROUP = 1 << MAX_SEGMENTS
_INTERNAL_MARK = 0x10
_SEPARATE_MARK = 0x20
MARKS = _INTERNAL_MARK | _SEPARATE_MARK
"""The bits of a packet's mark that these rules set."""

_COMMON = "\n".join(f"meta iifgroup & {1 << n} != 0 meta oifgroup & {1 << n} != 0 accept" for n in range(MAX_SEGMENTS))
RULES = f"""
table bridge segments
flush table bridge segments
table inet segments
flush table inet segments
table bridge segments {{
  set members {{ type ifname . ether_addr . ipv4_addr; }}
  chain senders {{ type filter hook prerouting priority 0; policy drop;
    meta iifgroup 0 accept
    iifname . ether saddr . ip saddr @members accept
    iifname . ether saddr . arp saddr ip @members accept
  }}
  chain forward {{ type filter hook forward priority 0; policy drop;
    meta iifgroup 0 accept
    meta oifgroup 0 accept
    {_COMMON}
  }}
  chain input {{ type filter hook input priority 1;
    meta iifgroup != 0 meta mark set meta mark | {_SEPARATE_MARK}
    meta iifgroup & {_INTERNAL_GROUP} != 0 meta mark set meta mark | {_INTERNAL_MARK}
  }}
}}
table inet segments {{
  chain forward {{ type filter hook forward priority filter - 1;
    meta mark & {_SEPARATE_MARK} != 0 oifname "{BRIDGE}" drop comment "to a neighbour, by way of the router"
    meta mark & {_INTERNAL_MARK} != 0 oifname != "{SHARED_LINK}" ct state != {{ established, related }} reject
  }}
  chain input {{ type filter hook input priority filter - 1;
    meta mark & {_SEPARATE_MARK} != 0 ct state new reject comment "the logs of its neighbours"
  }}
}}
"""


def compute_group(options: WorkloadOptions) -> int:
    """Return the link group for a container's veth."""
    bits = {1 << number % MAX_SEGMENTS for number in options.segments.values()}
    return sum(bits) + (_INTERNAL_GROUP if options.internal else 0)


def admit_member(netns_path: str, veth: str, mac: str, address: str) -> None:
    """Write the rules, and let a veth send only from its own addresses, so that it draws no neighbour's traffic."""
    with enter_netns(netns_path):
        run("nft", "-f", "-", stdin=f'{RULES}add element bridge segments members {{ "{veth}" . {mac} . {address} }}\n')
