"""Chooses nodes, networks, gateways and names."""

__all__: list[str] = []
