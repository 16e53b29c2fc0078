"""Checks images, and seals secrets."""

__all__: list[str] = []
