"""The files that containers get beside their volumes, and what programs write outside of those.

Begin with `_copies`. `_copies_update` takes them along when their folder becomes a volume. `_shares` mounts the
real files and folders of the machine for its owner, and `_single_files` the one file of a volume. Both reach podman
through `_staging_mounts`. `_wal` keeps the write-ahead log of SQLite with such a file. `_mirrors` maps the owners of
shared files where the kernel cannot, and `_lost_mirrors` finds those that no longer serve.
``syncing/`` writes a customer's files into the volumes of mounted folders.
"""

__all__: list[str] = []
