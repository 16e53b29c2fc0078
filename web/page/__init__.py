"""What several pages share."""

__all__: list[str] = []
