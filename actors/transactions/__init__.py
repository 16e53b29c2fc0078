"""Reads and changes reservations in the store."""

__all__: list[str] = []
