"""The pages about the whole grid."""

__all__: list[str] = []
