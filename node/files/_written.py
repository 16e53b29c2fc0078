"""Finds the files that a container has written to its root file system, which its next version will not have."""

import os
import stat
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path, PurePosixPath

from ...errors import Conflict
from ..containers._legacy import METACOPY
from ..containers._volume_populate import open_folder, path_to
from ..system._workload import LocalWorkload

_MAX_FILES = 20
_MAX_DEPTH = 32  # a deeper folder counts as data


def list_written(
    workload: LocalWorkload, path: str, ignored: tuple[str, ...], wait: Callable[[float], object]
) -> list[bytes]:
    """Return one written file for each entry of a folder that has any. ``wait`` can raise to give up."""
    layer = _find_upper_layer(workload)
    if layer is None:
        return []
    with suppress(FileNotFoundError, NotADirectoryError), open_folder(layer, path) as folder:
        return [os.fsencode(file) for file in islice(_walk(folder, ignored, wait), _MAX_FILES)]
    return []


def _find_upper_layer(workload: LocalWorkload) -> Path | None:
    """Return the changes of the last version that has started; None if none has."""
    started = [since for since, record in workload.records().items() if record.is_prepared and since <= workload.since]
    if not started:
        return None
    if not (workload.folder / "disk").is_mount():
        raise Conflict(f"the disk of {workload.gwid} is not mounted")
    layers = (workload.at(since).root_folders["UpperDir"] for since in reversed(started))
    return next((layer for layer in layers if layer.exists()), None)


def _walk(top: int, ignored: tuple[str, ...], wait: Callable[[float], object]) -> Iterator[PurePosixPath]:
    """Yield the files with data at the top, and the first one in each folder there. No link is followed."""
    reported = set[str]()
    for name, folders, files, descriptor in os.fwalk(dir_fd=top):
        wait(0)
        parent = PurePosixPath(name)
        folders[:] = sorted(folder for folder in folders if not folder.endswith(ignored))
        paths = (parent / file for file in sorted(files) if not file.endswith(ignored))
        written = (path for path in paths if has_data(path_to(descriptor) / path.name))
        if not parent.parts:
            yield from written
        elif parent.parts[0] in reported:
            folders.clear()
        elif (first := next(written, None)) or len(parent.parts) >= _MAX_DEPTH:
            reported.add(parent.parts[0])
            folders.clear()
            yield first or parent


def has_data(path: Path) -> bool:
    """Return whether an entry has content of its own. A mount point is empty, and ``chown`` copies no content."""
    with suppress(FileNotFoundError):
        status = path.lstat()
        if stat.S_ISREG(status.st_mode) and status.st_size:
            return METACOPY not in os.listxattr(path, follow_symlinks=False)
    return False
