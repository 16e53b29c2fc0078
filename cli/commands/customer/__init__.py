"""The commands of customers."""

__all__: list[str] = []
