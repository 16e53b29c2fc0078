"""The calls beyond the eleven: extensions, revisions, renewals, suspensions, tools and recovery."""

__all__: list[str] = []
