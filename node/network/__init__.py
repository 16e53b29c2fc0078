"""Namespaces, WireGuard and the firewall."""

__all__: list[str] = []
