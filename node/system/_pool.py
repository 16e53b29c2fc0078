"""The pool: one disk, in which the new volumes and roots of a node are folders. A node that has one keeps it.

In the node's folder::

    pool.img        fully allocated, so that apps cannot fill the machine, and the machine cannot damage their data
    pool/NAME/      the files of a workload; ``workloads/NAME/disk`` is a bind mount of this
    pool/spare/     empty files, whose inodes let containers start when apps have taken all others
    pool.growing    exists until a resize has ended
"""

import logging
import os
from collections.abc import Collection
from contextlib import suppress
from itertools import islice
from pathlib import Path

from ...common.private_files import sync
from ...errors import Unavailable
from ._loop_disks import GIB, allocate, grow_mounted, grow_unmounted, mount_after_check, mount_file, unmount
from ._process import run, spawn

logger = logging.getLogger(__name__)

_ROOT_RESERVE = 2  # percent; with these blocks, the node can still start containers when volumes have filled the pool
_SPARE_INODES = 2000  # ext4 reserves none for root
_INODES_FOR_A_START = 30
_FEW_BYTES = 64 * 2**20
_FEW_INODES = 2000
_BYTES_FOR_A_START = 2**20
_REMOVE_TIMEOUT = 3600.0  # seconds
MAKE_ROOM = "delete something in the pool of its node, or enlarge that with --pool"


class Pool:
    """An optional file system on a node, in which all apps' volumes share the space instead of having fixed sizes."""

    def __init__(self, node_folder: Path) -> None:
        self.mountpoint = node_folder / "pool"
        self._file = node_folder / "pool.img"
        self._marker = node_folder / "pool.growing"

    @property
    def exists(self) -> bool:
        """Whether the node has a pool."""
        return self._file.exists()

    @property
    def size(self) -> int:
        """The bytes that it takes of the machine's disk."""
        return self._file.stat().st_size if self.exists else 0

    def is_full(self) -> bool:
        """Return whether apps have hardly any bytes or inodes left in it."""
        status = os.statvfs(self.mountpoint)
        return status.f_bavail * status.f_frsize < _FEW_BYTES or status.f_ffree < _FEW_INODES

    def has_room_for_start(self, name: str) -> bool:
        """Return whether a program could write at its start. A new root may free what its folder takes."""
        status = os.statvfs(self.mountpoint)
        if status.f_bavail * status.f_frsize >= _BYTES_FOR_A_START and status.f_ffree >= _INODES_FOR_A_START:
            return True
        return self.count_bytes([name])[name] >= _FEW_BYTES or self.count_files([name])[name] >= _FEW_INODES

    def open(self, size: int) -> None:
        """Mount it, after creating it or growing it to ``size`` bytes. With 0, only one that exists is mounted."""
        if self.mountpoint.exists() and not self.exists:  # its apps would start without their data, and back that up
            advice = f"If it is lost, run rmdir {self.mountpoint}, and restore each app --at a time before the loss"
            raise Unavailable(f"the pool {self._file} is missing; put it back. {advice}")
        if not (size or self.exists):
            return
        try:
            if self.exists:
                self._resize(size or self.size)
            mount_file(self._file, self.mountpoint, size, "-m", _ROOT_RESERVE)
        except RuntimeError as error:
            failure = Unavailable(f"the pool {self._file} cannot be mounted: {error}")
            if self.exists:
                failure.add_note(f"If it is damaged, stop the node, and repair it with: e2fsck -fy {self._file}")
            raise failure from error
        sync(self._file.parent)
        self.mountpoint.chmod(0o700)  # no user of the machine reaches the setuid files of customers

    def _resize(self, size: int) -> None:
        if size < self.size:
            logger.warning("the pool stays at %g GiB, as it never shrinks", self.size / GIB)
        if size <= self.size and not self._marker.exists():
            return
        is_in_use = self.mountpoint.is_mount()
        try:
            allocate(self._file, self._marker, size)
            mount_after_check(self._file, self.mountpoint)
            if not grow_mounted(self.mountpoint):
                if is_in_use:
                    logger.warning("the pool grows when the machine restarts, as its kernel cannot do that now")
                    return
                unmount(self.mountpoint)
                grow_unmounted(self._file)
            self._marker.unlink()
        except RuntimeError as error:
            logger.warning("the pool cannot grow: %s", error)

    def mount_folder(self, name: str, target: Path, owner: int) -> None:
        """Mount a folder of the pool. A new one belongs to the UID ``owner``, and all users can write to it."""
        self._provide_inodes()
        if target.is_mount():
            return
        folder = self._locate(name)
        if not folder.exists():
            fresh = self._locate(f"{name}.new")
            fresh.mkdir(exist_ok=True)
            fresh.chmod(0o777)
            os.chown(fresh, owner, owner)
            fresh.rename(folder)
            sync(self.mountpoint)
        target.mkdir(exist_ok=True)
        run("mount", "--bind", "--make-private", folder, target)

    def _provide_inodes(self) -> None:
        """Give up spare inodes if a container could not start otherwise, and take them back once there are plenty."""
        spare = self._locate("spare")
        free = os.statvfs(self.mountpoint).f_ffree
        if free < _INODES_FOR_A_START:
            for file in islice(spare.glob("*"), _INODES_FOR_A_START):
                file.unlink(missing_ok=True)
        elif free > 2 * _SPARE_INODES:
            with suppress(OSError):  # the pool has no block for their folder
                spare.mkdir(exist_ok=True)
                present = {file.name for file in spare.iterdir()}
                for name in set(map(str, range(_SPARE_INODES))) - present:
                    (spare / name).touch()

    def remove_folder(self, name: str) -> None:
        """Delete a folder that is not mounted. `shutil.rmtree` would fail on a very deep tree."""
        run("rm", "-rf", "--one-file-system", self._locate(name), self._locate(f"{name}.new"), timeout=_REMOVE_TIMEOUT)

    def _locate(self, name: str) -> Path:
        if not self.mountpoint.is_mount():  # the data would be out of sight once it is
            raise RuntimeError("the pool of its node is not mounted; its farmer has to restart the node")
        return self.mountpoint / name

    def count_bytes(self, names: Collection[str]) -> dict[str, int]:
        """Return the bytes that some folders take. One that is gone has 0."""
        return self._count(names, "--block-size=1")

    def count_files(self, names: Collection[str]) -> dict[str, int]:
        """Return how many files, folders and symlinks some folders have."""
        return self._count(names, "--inodes")

    def _count(self, names: Collection[str], unit: str) -> dict[str, int]:
        """Count in the pool itself, which keeps no bind mount busy."""
        return {folder.name: amount for folder, amount in count_usage(list(map(self._locate, names)), unit).items()}


def count_usage(folders: Collection[Path], unit: str) -> dict[Path, int]:
    """Run ``du`` with the flag for a unit, and ignore its status: it fails if a file vanishes meanwhile."""
    amounts = dict.fromkeys(folders, 0)
    if not folders:
        return amounts
    with spawn(["du", "--summarize", "--one-file-system", "--null", unit, *folders]) as process:
        output, _ = process.communicate()
    for line in filter(None, os.fsdecode(output).split("\0")):
        amount, _, path = line.partition("\t")
        amounts[Path(path)] = int(amount)
    return amounts
