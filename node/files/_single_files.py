"""Mounts the one file of a volume, such as a database (``docs/data.md``).

To backups, restores and moves, it is a volume like any other. A container that mounts all of it could replace the
file with a symlink, so the node opens the file itself.
"""

import os
import stat
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from ...rules import EmbeddedFile, WorkloadOptions
from ...rules.hosting._data_layout import SINGLE_FILE
from ...rules.reservation._files import is_private
from ..containers._arguments import list_single_files, normal_path
from ..containers._volume_populate import is_empty, lock_volume, make_file
from ..system._mounts import clone_mounts, restrict_mounts
from ..system._workload import LocalWorkload


@contextmanager
def open_single_files(
    workload: LocalWorkload, options: WorkloadOptions, mounted: Mapping[str, Path]
) -> Iterator[dict[str, int]]:
    """Yield a mount for each such file, by its path in the container. ``mounted`` has the volumes by those paths."""
    read_only = set(map(normal_path, options.read_only))
    with ExitStack() as stack:
        trees = {}
        for target in list_single_files(options):
            sent = options.files.get(target) if target in options.filled else None
            trees[target] = _clone(mounted[target], target, workload.uid_base, sent or EmbeddedFile(b""))
            stack.callback(os.close, trees[target])
            restrict_mounts(trees[target], None, is_read_only=target in read_only)
        yield trees


def _clone(volume: Path, target: str, owner: int, file: EmbeddedFile) -> int:
    """Return a new mount of the file of a volume. Only an empty volume gets the customer's ``file``."""
    with lock_volume(volume):
        if is_empty(volume) or _is_half_made(volume / SINGLE_FILE):
            make_file(volume, f"/{SINGLE_FILE}", owner, file.content, file.mode if is_private(file.mode) else 0o666)
    with suppress(FileNotFoundError):
        opened = os.open(volume / SINGLE_FILE, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC)
        try:
            if stat.S_ISREG(os.fstat(opened).st_mode):
                return clone_mounts(opened)
        finally:
            os.close(opened)
    raise RuntimeError(f"{target} has to be a file, but its volume has the content of a folder")


def _is_half_made(file: Path) -> bool:
    """Return whether a crash has left a file that belongs to host root."""
    return os.path.lexists(file) and file.lstat().st_uid == 0
