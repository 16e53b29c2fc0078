"""Images and containers. Begin with `_lifecycle`."""

__all__: list[str] = []
