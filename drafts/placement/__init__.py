"""Chooses where a reservation runs: its nodes, network, gateways and public names.

Begin with `_place` for a file, or with `_from_requirements` for flags and forms. `_nodes` is the scheduler, `_network`
and `_gateways` connect the nodes, and `_sites` resolves the public names.
"""

__all__: list[str] = []
