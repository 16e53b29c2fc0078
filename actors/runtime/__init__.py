"""The base of all calls: actor, rights, context and metrics."""

__all__: list[str] = []
