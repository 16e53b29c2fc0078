"""The pages of a farmer."""

__all__: list[str] = []
