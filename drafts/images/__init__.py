"""Checks images before anybody pays. Begin with `_checks`, which asks registries through `_registry`."""

__all__: list[str] = []
