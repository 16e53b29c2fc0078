"""Stands between a draft and its workload manager."""


class Between:
    """Stands before a manager, and has some calls of its own."""

    def __init__(self, manager):
        self._manager = manager

    def __getattr__(self, name):
        return getattr(self._manager, name)
