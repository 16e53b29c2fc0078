"""Shows podman the mounts that the node has opened itself, so that podman follows no path that an app can change.

Such a mount is on the host only while podman sets the container up, and never below a folder that the node deletes.
"""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from tempfile import mkdtemp

from ..system._loop_disks import make_traversable
from ..system._mounts import attach_at_new_path, attach_below, clone_mounts, detach_mounts, restrict_mounts
from ..system._process import short_hash
from ..system._workload import LocalWorkload

_STAGES = Path("/run/workloadmanager-shares")


class StagingMounts:
    """Manages the temporary mount points through which a node hands files to podman, out of the reach of apps."""

    def __init__(self, node_folder: Path) -> None:
        self._folder = _STAGES / short_hash(node_folder)
        for folder in list(self._folder.glob("*")):  # left by a crash
            _remove_stages(folder)

    @contextmanager
    def attach(self, workload: LocalWorkload, trees: Mapping[str, int]) -> Iterator[dict[str, Path]]:
        """Give cloned mounts their places on the host, and yield those by their paths in the container."""
        if not trees:
            yield {}
            return
        folder = make_traversable(self._folder) / workload.name
        folder.mkdir(mode=0o700)  # other users of the machine must not get around the parents of a share
        try:
            os.chown(folder, workload.uid_base, workload.uid_base)
            yield {target: attach_at_new_path(tree, folder / short_hash(target)) for target, tree in trees.items()}
        finally:
            _remove_stages(folder)


def join_trees(node_folder: Path, top: int, below: Mapping[Path, int]) -> int:
    """Return one tree of some cloned mounts, given their paths in ``top``. Only attached mounts can take others."""
    folder = Path(mkdtemp(dir=make_traversable(_STAGES / short_hash(node_folder))))
    try:
        attach_at_new_path(top, folder / "top")
        for path, tree in below.items():
            attach_below(tree, top, path)
        joined = clone_mounts(top)
        restrict_mounts(joined, None, is_read_only=False)
        return joined
    finally:
        _remove_stages(folder)


def _remove_stages(folder: Path) -> None:
    """Unmount the folders of a container from the host. Nothing is deleted recursively, in case that fails."""
    for mountpoint in list(folder.iterdir()):
        detach_mounts(mountpoint)
        if mountpoint.is_dir():
            mountpoint.rmdir()
        else:
            mountpoint.unlink()
    folder.rmdir()
