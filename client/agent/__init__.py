"""The node agent."""

__all__: list[str] = []
