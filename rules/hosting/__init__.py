"""What containers, networks and public names may say, and how revisions differ."""

__all__: list[str] = []
