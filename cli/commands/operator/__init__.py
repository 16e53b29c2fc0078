"""The commands of operators."""

__all__: list[str] = []
