"""Maps the owners of shared files to the ids of a customer: a file of user 1000 belongs to 1000 inside, too."""

import os
from contextlib import AbstractContextManager, ExitStack, suppress
from itertools import islice
from pathlib import Path

from ..system._layout import UIDS_PER_CUSTOMER
from ..system._mounts import IdRange, open_user_namespace, restrict_mounts

# A container has only the groups up to 65,535. The groups that people make on a Synology NAS begin just above, and
# not even root can write to a file whose group is not mapped. So in a mount that has them, they replace rare ones.
_HIGH_GROUPS = range(65_536, 65_636)
_HIGH_GROUPS_INSIDE = range(60_536, 60_636)
_MAX_EXAMINED = 1000  # entries of a mounted folder


def describe_owners(path: Path) -> str:
    """Return what a container does not get of the user or the group of a file; empty if it gets both as they are."""
    status = path.lstat()
    advice = "no app can write there until you change that"
    if status.st_uid >= UIDS_PER_CUSTOMER:
        return f"belongs to user {status.st_uid}, which no container has; {advice} with chown"
    if status.st_gid in _HIGH_GROUPS:
        inside = _HIGH_GROUPS_INSIDE[_HIGH_GROUPS.index(status.st_gid)]
        return f"belongs to group {status.st_gid}, which is {inside} in containers; give that as their group or PGID"
    if status.st_gid >= UIDS_PER_CUSTOMER:
        return f"belongs to group {status.st_gid}, which no container has; {advice} with chgrp"
    return ""


def try_to_map(tree: int, first_id: int, *, is_read_only: bool) -> bool:
    """Restrict cloned mounts, and let the kernel map their owners. If it cannot, change nothing, and return False."""
    with _open_mapping(first_id, is_high=_needs_high_groups(tree)) as users:
        try:
            restrict_mounts(tree, users, is_read_only=is_read_only)
        except OSError:  # NFS, SMB, and most of FUSE
            return False
    return True


def write_group_map(first_id: int) -> str:
    """Return the high groups for ``--map-group``. bindfs looks them up before it shifts them, in both directions."""
    pairs = list(zip(_HIGH_GROUPS_INSIDE, _HIGH_GROUPS, strict=True))
    return "".join(f"{inside + shift}:x:{high + shift}:\n" for shift in (0, first_id) for inside, high in pairs)


def _needs_high_groups(tree: int) -> bool:
    """Return whether a mount or its first level has one of the high groups, and none of those that they replace."""
    groups = {os.fstat(tree).st_gid}
    with ExitStack() as stack, suppress(OSError):  # it is a file, or root cannot read it, as on NFS
        folder = os.open(".", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC, dir_fd=tree)
        stack.callback(os.close, folder)
        for entry in islice(stack.enter_context(os.scandir(folder)), _MAX_EXAMINED):
            with suppress(OSError):  # an app has just removed it
                groups.add(entry.stat(follow_symlinks=False).st_gid)
    return groups.isdisjoint(_HIGH_GROUPS_INSIDE) and not groups.isdisjoint(_HIGH_GROUPS)


def _open_mapping(first_id: int, *, is_high: bool) -> AbstractContextManager[int]:
    """Open the user namespace that maps the owners of shared files to the ids of a customer, from ``first_id`` on."""
    plain = [IdRange(0, first_id, UIDS_PER_CUSTOMER)]
    if not is_high:
        return open_user_namespace(plain, plain)
    inside = _HIGH_GROUPS_INSIDE
    groups = [
        IdRange(0, first_id, inside.start),
        IdRange(_HIGH_GROUPS.start, first_id + inside.start, len(inside)),
        IdRange(inside.stop, first_id + inside.stop, UIDS_PER_CUSTOMER - inside.stop),
    ]
    return open_user_namespace(plain, groups)
