"""Mounts the folders that the owner of this machine shares with her containers (``docs/shared-folders.md``).

A container has UIDs of its own, so `_share_trees` gives each folder a mount that maps its owners.
"""

import errno
import os
import stat
import sys
import threading
from collections.abc import Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from ...common.private_files import replace_private_file
from ...errors import InputError, printable
from ...rules import WorkloadOptions
from ...rules.validation._folders import describe_danger
from ..containers._arguments import normal_path
from ..system._workload import LocalWorkload
from ._file_systems import open_inside
from ._lost_mirrors import describe_lost_mirror
from ._share_trees import ShareMounts

_DISKS_FILE = "shared-disks"  # in the node's folder: the mount points on which shared folders have been


def check_share(share: Path, node_folder: Path) -> None:
    """Refuse a path through which an app could take over the machine, or reach the data of others."""
    label = printable(str(share))
    if not share.is_absolute() or ".." in share.parts or share.root != "/":
        raise InputError(f'"{label}" is not a plain absolute path, such as /srv/media', path="--share")
    if danger := describe_danger(str(share), (str(node_folder.resolve()), sys.prefix, sys.base_prefix)):
        raise InputError(f"{label} {danger}; share a folder of data", path="--share")


class Shares:
    """Checks and opens the host's files and folders that the containers of one customer may bind-mount."""

    def __init__(self, node_folder: Path, owner_id: int = 0, shares: Collection[Path] = ()) -> None:
        self._owner = str(owner_id)
        self._shares = shares
        self._node_folder = node_folder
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

    def explain_stop(self, workload: LocalWorkload, pid: int) -> str:
        """Return why a running container has to stop: a share is withdrawn or lost. It is empty if none is."""
        return self.explain_refusal(workload) or describe_lost_mirror(workload, pid)

    def check(self, workload: LocalWorkload, options: WorkloadOptions) -> None:
        """Raise why the folders of a container cannot be mounted. This leaves a running version of it alone."""
        with self.open_trees(workload, options):
            pass

    @contextmanager
    def open_trees(
        self, workload: LocalWorkload, options: WorkloadOptions, pid_file: str = ""
    ) -> Iterator[Mapping[str, int]]:
        """Yield a mount for each folder of a container, by its path there. None has a mount point yet.

        They work during the ``with`` block, and then until the process ends that ``pid_file`` names after it.
        """
        if not options.folders:
            yield {}
            return
        if refusal := self.explain_refusal(workload):
            raise RuntimeError(refusal)
        read_only = set(map(normal_path, options.read_only))
        sources = {normal_path(target): Path(source) for target, source in options.folders.items()}
        with ExitStack() as stack:
            trees = ShareMounts(stack, self._node_folder, workload.uid_base)
            yield {path: self._clone(trees, source, is_read_only=path in read_only) for path, source in sources.items()}
            if pid_file:
                trees.mirrors.keep_for(Path(pid_file))

    def _find_share(self, source: Path) -> Path | None:
        """Return the outermost share that has a path. Apps can replace an inner one by a symlink."""
        return min(filter(source.is_relative_to, self._shares), default=None)

    def _clone(self, trees: ShareMounts, source: Path, *, is_read_only: bool) -> int:
        """Return a new mount of a shared file or folder. A missing one is not created."""
        share = self._find_share(source)
        assert share  # noqa: S101 - `explain_refusal` has found it
        inner_shares = [other for other in self._shares if other.is_relative_to(source)]
        for path in (source, *inner_shares):
            self._require_disks(path)
        with _explaining(share, source), open_inside(share, source) as opened:
            if stat.S_IFMT(os.fstat(opened).st_mode) not in (stat.S_IFDIR, stat.S_IFREG):
                raise RuntimeError(f"{source} on its server is neither a folder nor a file")
            tree = trees.clone(share, opened, is_read_only=is_read_only)
        for path in (source, *inner_shares):
            self._remember_disks(path)
        return tree

    def _require_disks(self, source: Path) -> None:
        """Refuse the folder that a missing disk leaves behind. An app could take it for its library, and forget all."""
        for disk in self._read_disks():
            if source.is_relative_to(disk) and not os.path.ismount(disk):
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


@contextmanager
def _explaining(share: Path, source: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        reasons = {
            errno.ENOENT: "it is missing",
            errno.EXDEV: f"a link on the way is absolute, or leads out of {share}",
            errno.ELOOP: f"{share} is behind a link, or links make a loop",
        }
        reason = reasons.get(error.errno or 0, error.strerror or error)
        raise RuntimeError(f"{source} on its server cannot be mounted: {reason}") from error
