"""Measures the bytes and the inodes of all that apps share, for ``node doctor`` and for the warnings of the farmer."""

import os
from collections.abc import Collection, Iterator
from pathlib import Path
from shutil import disk_usage
from typing import NamedTuple

from ...common.words import size
from ...host import Check, CheckState
from .._volume_alarm import find_shortage
from ..system._loop_disks import GIB, measure_fill
from ..system._podman_storage import IMAGES_FOLDER, MACHINE_SHARE
from ..system._pool import Pool

_MIB = 2**20
_FOR_POOL = "delete files or an app, or give the node a larger --pool"
_FOR_IMAGES = "delete an app, or give the node a larger --image-space and restart the machine"
_FOR_RUN = "delete what other programs have left there; du -x /run and du -x --inodes /run show it"


class _Space(NamedTuple):
    """A file system that a node's apps share, with the label and the advice for a warning that it is full."""

    warning: str  # its name in the node's report
    label: str
    mountpoint: Path
    advice: str


def nearest_existing(folder: Path) -> Path:
    """Return a folder, or the one above it in which it would be made."""
    return next(each for each in (folder.absolute(), *folder.absolute().parents) if each.exists())


def check_space(folder: Path) -> Iterator[Check]:
    """Check the disk of a node's folder, and warn of each other space whose warning the farmer can have."""
    yield _check_disk(folder)
    pool = _Space("pool", "the pool", Pool(folder).mountpoint, _FOR_POOL)
    for space in (pool, *_list_spaces(folder)):
        if shortage := _describe_shortage(space, is_raised=True):
            yield Check("space", CheckState.warning, f"{space.label} is nearly full: {shortage}", space.advice)


def find_full_spaces(folder: Path, earlier: Collection[str]) -> list[str]:
    """Return the warnings of the spaces that are nearly full, given the ``earlier`` ones.

    That of the pool comes from `PoolMeter`, together with its largest apps.
    """
    spaces = _list_spaces(folder)
    full = [each.warning for each in spaces if _describe_shortage(each, is_raised=each.warning in earlier)]
    return full if _check_disk(folder).state is CheckState.ok else ["disk", *full]


def _check_disk(folder: Path) -> Check:
    existing = nearest_existing(folder)
    total, _, free = disk_usage(existing)
    sentence = f"{free / GIB:,.0f} of {total / GIB:,.0f} GiB are free for volumes and images in {folder}"
    if free < total * MACHINE_SHARE:
        advice = "free some space, or name a folder on another disk with --data-dir"
        return Check("space", CheckState.warning, f"{sentence}, and a tenth is reserved for the machine", advice)
    fill = measure_fill(existing)
    if (inodes := fill.max_files - fill.used_files) < fill.max_files * MACHINE_SHARE:
        advice = "delete many small files; du --inodes --one-file-system FOLDER shows where they are"
        return Check(
            "space", CheckState.warning, f"{sentence}, but only {inodes:,} of {fill.max_files:,} inodes", advice
        )
    return Check("space", CheckState.ok, sentence)


def _list_spaces(folder: Path) -> list[_Space]:
    images = _Space("images", "the space for images", folder / IMAGES_FOLDER, _FOR_IMAGES)
    return [images, _Space("run", "/run", Path("/run"), _FOR_RUN)]


def _describe_shortage(space: _Space, *, is_raised: bool) -> str:
    """Return how much of a space is used, or nothing if it has room or is not mounted."""
    try:
        fill = measure_fill(space.mountpoint)
    except OSError:
        return ""
    if not os.path.ismount(space.mountpoint):  # after the measurement, as the last container takes its storage along
        return ""
    match find_shortage(fill, is_raised=is_raised):
        case "bytes":
            return f"{size(fill.used_bytes // _MIB, 'MiB')} of {size(fill.max_bytes // _MIB, 'MiB')} are used"
        case "files":
            return f"{fill.used_files:,} of {fill.max_files:,} inodes are used"
    return ""
