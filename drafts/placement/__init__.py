"""Chooses where a reservation runs: its nodes, network, gateways and public names.

Begin with `_place`. `_needs` adds up what workloads need, and `_nodes` is the scheduler. `_connect` joins the nodes,
with `_network` and `_gateways`, and `_sites` resolves the public names.
"""

__all__: list[str] = []
