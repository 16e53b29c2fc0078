"""The commands of farmers."""

__all__: list[str] = []
