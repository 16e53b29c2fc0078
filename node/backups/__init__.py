"""Takes the snapshots of apps, and restores them, with restic (``docs/internals/node.md``, "Backups").

Begin with `_service`, the life of a backup container. `_app` has what the node knows of one app, and `_apps` keeps
its other containers away from a restore. `_updates` holds new images back until there is a snapshot.
"""

__all__: list[str] = []
