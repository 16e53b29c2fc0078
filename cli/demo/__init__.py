"""The two demos: the life of one reservation in a terminal, and a simulated grid for the dashboard."""

__all__: list[str] = []
