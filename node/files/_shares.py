"""Mounts the folders that the owner of this machine shares with her containers (``docs/shared-folders.md``).

A container has UIDs of its own, so each folder gets an idmapped mount: a file of user 1000 belongs to 1000 inside, too.
"""

import errno
import os
import stat
import sys
import threading
from collections.abc import Collection, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from itertools import islice
from pathlib import Path

from ...errors import InputError, printable
from ...private_files import replace_private_file
from ...rules import WorkloadOptions
from ...rules.validation._folders import describe_danger
from ..containers._arguments import normal_path
from ..system._mounts import (
    AT_FDCWD,
    RESOLVE_BENEATH,
    RESOLVE_NO_MAGICLINKS,
    RESOLVE_NO_SYMLINKS,
    IdRange,
    clone_mounts,
    open_path,
    open_user_namespace,
    restrict_mounts,
)
from ..system._workload import UIDS_PER_CUSTOMER, LocalWorkload

_DISKS_FILE = "shared-disks"  # in the node's folder: the mount points on which shared folders have been

# A container has only the groups up to 65,535. The groups that people make on a Synology NAS begin just above, and
# not even root can write to a file whose group is not mapped. So in a mount that has them, they replace rare ones.
_HIGH_GROUPS = range(65_536, 65_636)
_HIGH_GROUPS_INSIDE = range(60_536, 60_636)
_MAX_EXAMINED = 1000  # entries of a mounted folder


def check_share(share: Path, node_folder: Path) -> None:
    """Refuse a path through which an app could take over the machine, or reach the data of others."""
    label = printable(str(share))
    if not share.is_absolute() or ".." in share.parts or share.root != "/":
        raise InputError(f'"{label}" is not a plain absolute path, such as /srv/media', path="--share")
    if danger := describe_danger(str(share), (str(node_folder.resolve()), sys.prefix)):
        raise InputError(f"{label} {danger}; share a folder of data", path="--share")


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


class Shares:
    """The files and folders of this machine that the containers of one customer can mount."""

    def __init__(self, node_folder: Path, owner_id: int = 0, shares: Collection[Path] = ()) -> None:
        self._owner = str(owner_id)
        self._shares = shares
        self._disks_file = node_folder / _DISKS_FILE
        self._disks_lock = threading.Lock()

    def explain_refusal(self, workload: LocalWorkload) -> str:
        """Return why a container must not have its folders; empty if it may."""
        for source in workload.options.folders.values():
            if workload.customer != self._owner:
                return f"only the owner of its node can mount {source}"
            if not self._find_share(Path(source)):
                return f"its server does not share {source}; there, give that to setup or node join, with --share"
        return ""

    def check(self, workload: LocalWorkload, options: WorkloadOptions) -> None:
        """Raise why the folders of a container cannot be mounted. This leaves a running version of it alone."""
        with self.open_trees(workload, options):
            pass

    @contextmanager
    def open_trees(self, workload: LocalWorkload, options: WorkloadOptions) -> Iterator[Mapping[str, int]]:
        """Yield a mount for each folder of a container, by its path there. None has a mount point yet."""
        if not options.folders:
            yield {}
            return
        if refusal := self.explain_refusal(workload):
            raise RuntimeError(refusal)
        read_only = set(map(normal_path, options.read_only))
        sources = {normal_path(target): Path(source) for target, source in options.folders.items()}
        with ExitStack() as stack:
            namespaces = dict[bool, int]()  # by whether they map the high groups
            trees = {}
            for target, source in sources.items():
                trees[target] = self._clone(source)
                stack.callback(os.close, trees[target])
                is_high = _needs_high_groups(trees[target])
                if is_high not in namespaces:
                    namespaces[is_high] = stack.enter_context(_open_mapping(workload.uid_base, is_high=is_high))
                _map_users(trees[target], namespaces[is_high], source, is_read_only=target in read_only)
            yield trees

    def _find_share(self, source: Path) -> Path | None:
        """Return the outermost share that has a path. Apps can replace an inner one by a symlink."""
        return min(filter(source.is_relative_to, self._shares), default=None)

    def _clone(self, source: Path) -> int:
        """Return a new mount of a shared file or folder. A missing one is not created."""
        share = self._find_share(source)
        assert share  # noqa: S101 - `explain_refusal` has found it
        inner_shares = [other for other in self._shares if other.is_relative_to(source)]
        for path in (source, *inner_shares):
            self._require_disks(path)
        try:
            with _open_inside(share, source) as opened:
                if stat.S_IFMT(os.fstat(opened).st_mode) not in (stat.S_IFDIR, stat.S_IFREG):
                    raise RuntimeError(f"{source} on its server is neither a folder nor a file")
                tree = clone_mounts(opened)
        except OSError as error:
            reasons = {
                errno.ENOENT: "it is missing",
                errno.EXDEV: f"a link on the way is absolute, or leads out of {share}",
                errno.ELOOP: f"{share} is behind a link, or links make a loop",
            }
            reason = reasons.get(error.errno or 0, error.strerror)
            raise RuntimeError(f"{source} on its server cannot be mounted: {reason}") from error
        for path in (source, *inner_shares):
            self._remember_disks(path)
        return tree

    def _require_disks(self, source: Path) -> None:
        """Refuse the folder that a missing disk leaves behind. An app could take it for its library, and forget all."""
        for disk in self._read_disks():
            if source.is_relative_to(disk) and not disk.is_mount():
                advice = f"mount it, or if the files are no longer on that disk, delete {self._disks_file}"
                raise RuntimeError(f"the disk at {disk} is not mounted on its server; {advice}")

    def _remember_disks(self, source: Path) -> None:
        mountpoints = {path for path in (source, *source.parents[:-1]) if path.is_mount()}
        with self._disks_lock, suppress(OSError):  # a full disk must not keep the app from starting
            known = self._read_disks()
            if mountpoints - known:
                lines = "".join(f"{path}\n" for path in sorted(mountpoints | known))
                replace_private_file(self._disks_file, os.fsencode(lines))

    def _read_disks(self) -> set[Path]:
        try:
            return {Path(os.fsdecode(line)) for line in self._disks_file.read_bytes().splitlines()}
        except FileNotFoundError:
            return set()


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


@contextmanager
def _open_inside(share: Path, source: Path) -> Iterator[int]:
    """Open a path from its share, so that no symlink of an app leads out."""
    with ExitStack() as stack:
        opened = _open_file_or_folder(AT_FDCWD, str(share), RESOLVE_NO_SYMLINKS)
        stack.callback(os.close, opened)
        if source != share:
            inner = str(source.relative_to(share))
            opened = _open_file_or_folder(opened, inner, RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS)
            stack.callback(os.close, opened)
        yield opened


def _open_file_or_folder(start: int, path: str, resolve: int) -> int:
    try:
        return open_path(start, path, os.O_PATH | os.O_DIRECTORY, resolve)  # only this mounts a disk on demand
    except NotADirectoryError:
        return open_path(start, path, os.O_PATH, resolve)


def _map_users(tree: int, users: int, source: Path, *, is_read_only: bool) -> None:
    try:
        restrict_mounts(tree, users, is_read_only=is_read_only)
    except OSError as error:  # NFS, SMB, and most of FUSE
        if not is_read_only:
            message = f"the file system of {source}, or one that is mounted below it, cannot map users"
            raise RuntimeError(f"{message}; mount it with :ro") from error
        restrict_mounts(tree, None, is_read_only=True)
