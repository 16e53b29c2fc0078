"""Who holds capacity, names and ports."""

__all__: list[str] = []
