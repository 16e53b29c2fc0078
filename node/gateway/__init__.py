"""Public names over HTTPS, with Caddy."""

__all__: list[str] = []
