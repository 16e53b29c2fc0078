"""The calls about users, farms and nodes."""

__all__: list[str] = []
