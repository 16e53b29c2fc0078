"""The checks and warnings of a registration."""

__all__: list[str] = []
