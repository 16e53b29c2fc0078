"""Ordering an app."""

__all__: list[str] = []
