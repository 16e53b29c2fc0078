"""Where a backup container writes. On a node with a pool, nothing that it needs is in the pool.

There, its root file system with restic's temporary files is a tmpfs, which counts as the container's memory. The cache
grows with the app's data, so it is in the pool while that has room. Otherwise restic builds a spare one in the tmpfs.
"""

import errno
import re
from dataclasses import dataclass
from pathlib import Path

from ..containers._volume_copy import empty_folder
from ..containers._volume_populate import open_folder
from ..system._disks import find_pool, mount_disk
from ..system._loop_disks import format_mount_options, unmount
from ..system._process import run
from ..system._workload import LocalWorkload

_CACHE = "/cache"
SPARE_CACHE = "/spare-cache"
_MIN_SIZE = 256  # MiB; enough for the packs that restic uploads at once
_NO_SPACE = re.compile(f" ({_CACHE}|{SPARE_CACHE}|/tmp)/.*no space left on device")


@dataclass(slots=True)
class ScratchSpace:
    """Provides the temporary disk space, the tmpfs and the caches for the container in which restic backs up an app."""

    _workload: LocalWorkload
    _has_cache: bool = False

    def mount(self, root_size: int) -> dict[str, Path]:
        """Mount all that it writes to, and return the caches by their mount points in the container."""
        workload = self._workload
        caches = {}
        try:
            cache = mount_disk(workload.folder, root_size, workload.uid_base) / "cache"
            cache.mkdir(exist_ok=True)
            caches[_CACHE] = cache
        except OSError as error:
            if error.errno != errno.ENOSPC or not workload.has_scratch:
                raise
        self._has_cache = _CACHE in caches
        if workload.has_scratch:
            size = max(workload.limits.memory, _MIN_SIZE)
            workload.root_disk.mkdir(exist_ok=True)
            run("mount", "-t", "tmpfs", "-o", format_mount_options(f"size={size}m"), "scratch", workload.root_disk)
            caches[SPARE_CACHE] = workload.root_disk / SPARE_CACHE.lstrip("/")
        return caches

    def release(self) -> None:
        """Free the memory, after the container has ended."""
        if self._workload.has_scratch:
            unmount(self._workload.root_disk, lazy=True)

    def choose_cache(self) -> str:
        """Return the cache for the next command. A spare one that is no longer needed is emptied."""
        if not self._workload.has_scratch:
            return _CACHE
        if not self._has_cache or find_pool(self._workload.folder).is_full():
            return SPARE_CACHE
        self.empty_spare_cache()
        return _CACHE

    def is_cache_full(self, cache: str) -> bool:
        """Return whether the pool has filled up since `choose_cache` returned a cache."""
        return cache == _CACHE and self._workload.has_scratch and find_pool(self._workload.folder).is_full()

    def has_run_out(self, errors: str) -> bool:
        """Return whether restic's errors tell of a lack of space that an empty spare cache can cure."""
        return self._workload.has_scratch and bool(_NO_SPACE.search(errors))

    def empty_spare_cache(self) -> None:
        with open_folder(self._workload.root_disk, SPARE_CACHE) as folder:
            empty_folder(folder)
