"""Changing an app."""

__all__: list[str] = []
