"""The pages of an app."""

__all__: list[str] = []
