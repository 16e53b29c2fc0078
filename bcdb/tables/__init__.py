"""Records, keys and transactions on ordered tables, for all backends."""

__all__: list[str] = []
