"""The commands that let an app survive its machine: ``backup``, ``restore`` and ``move``.

Each has the module of its name. Their steps and guards are in `apps`.
"""

__all__: list[str] = []
