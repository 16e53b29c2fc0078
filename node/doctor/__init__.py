"""The checks of ``node doctor``."""

__all__: list[str] = []
