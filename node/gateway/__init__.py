"""Publishes containers under public names over HTTPS, with Caddy (``docs/reference/gateways.md``).

Begin with `_gateway`, whose docstring says what the other modules do.
"""

__all__: list[str] = []
