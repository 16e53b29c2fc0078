"""The table of states, its events, and what nodes get. Begin with `_states`."""

__all__: list[str] = []
