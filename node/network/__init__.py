"""The private networks of customers on this machine: namespaces, WireGuard and the firewall.

Begin with `_networks`. `_wireguard` and `_wireguard_peers` connect a network to its peers. `_firewall` keeps it away
from other networks, the host and the LAN (`_lan`). `_log_server` serves logs inside of it. `_bandwidth` limits its
traffic, and `_destinations` notes where that goes. `_addresses` chooses the addresses between it and the host.
`_forwarding` leads open ports to its containers, and `_conntrack` ends the connections that lead elsewhere.
`_resolvers` finds the name server that works.

`_container_access` gives a container its open ports and shared networks. `_open_ports` knows who has which port,
`_shared_members` who is in which network, and `_shared_router` connects those.
"""

__all__: list[str] = []
