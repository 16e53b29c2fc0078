"""Writes the next revision of a reservation."""

__all__: list[str] = []
