"""The other firewalls of a machine, such as Docker's or ufw (``docs/reference/nodes.md``, "Other firewalls").

A packet has to pass all of them, so the node's own rules cannot let it through. `_conditions` finds what a rule does to
the node's traffic, and `_rules` what a firewall does. `_iptables` and `_nftables` read and change one, and `_openings`
opens them. `_keeper` repeats that for a node, and `__main__` for a server, whenever `_monitor` sees a change.
`_listeners` finds the ports that other programs have.
"""

__all__: list[str] = []
