"""The files that containers get beside their volumes, and what programs write outside of those.

Begin with `_copies`. `_handover` takes them along when their folder becomes a volume. `_shares` mounts the
real files and folders of the machine for its owner, and `_single_files` the one file of a volume. Both reach podman
through `_stages`.
"""

__all__: list[str] = []
