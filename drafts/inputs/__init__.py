"""Reads order files, requirements and names."""

__all__: list[str] = []
