"""The commands that let an app survive its machine: ``backup``, ``restore`` and ``move``.

Each has the module of its name. ``_copying.py`` orders the new reservation of a restore or a move. ``_restic.py`` runs
restic on this computer, for a repository that the server does not know.
"""

__all__: list[str] = []
