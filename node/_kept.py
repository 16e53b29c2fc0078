"""The ``VOLUME`` folders of an image that have no volume. They are on the container's disk, beside its root.

So their data outlasts a new version, which gets a new root. Like a volume, each begins with the files of the image.
"""

import os
from pathlib import Path, PurePosixPath

from ..private_files import sync
from ._arguments import normal_path
from ._process import run, short_hash
from ._volumes import COPY_TIMEOUT, open_folder
from ._workload import Image, LocalWorkload

_KEPT = "kept"
_OF_THE_KERNEL = ("/proc/", "/sys/", "/dev/")


def unmounted_volumes(workload: LocalWorkload, image: Image) -> list[str]:
    """Return the ``VOLUME`` folders of an image for which a container has neither a volume nor a tmpfs."""
    mounted = {normal_path(each["mountpoint"]) for each in workload.spec["volumes"]}
    mounted |= {normal_path(each.partition(":")[0]) for each in workload.options.tmpfs}
    paths = (PurePosixPath(normal_path(each)) for each in image.volumes)
    return [str(path) for path in paths if mounted.isdisjoint(map(str, (path, *path.parents)))]


def place_of(disk: Path, mountpoint: str) -> Path:
    return disk / _KEPT / short_hash(mountpoint)


def make_places(disk: Path, mountpoints: list[str]) -> dict[str, Path]:
    """Return the folders for some mount points, where one can be mounted. New ones wait for `fill`."""
    usable = (each for each in map(normal_path, mountpoints) if each != "/" and not {":", ","} & {*each})
    places = {each: place_of(disk, each) for each in usable if not f"{each}/".startswith(_OF_THE_KERNEL)}
    for place in places.values():
        place.parent.mkdir(exist_ok=True)
        place.parent.chmod(0o711)
        place.mkdir(exist_ok=True)
    return places


def is_filled(place: Path) -> bool:
    """Return whether a folder has been given to the container. Until then it is empty, and belongs to the machine."""
    return place.exists() and (place.stat().st_uid != 0 or any(place.iterdir()))


def fill(place: Path, root: Path, mountpoint: str, owner: int) -> None:
    """Copy a folder from the root file system of a container that does not run: all of it, or nothing."""
    fresh = place.with_suffix(".new")
    try:
        run("rm", "-rf", fresh, timeout=COPY_TIMEOUT)
        with open_folder(root, mountpoint) as source:
            run("cp", "--archive", f"/proc/{os.getpid()}/fd/{source}/.", fresh, timeout=COPY_TIMEOUT)
        run("sync", "--file-system", fresh, timeout=COPY_TIMEOUT)
    except (FileNotFoundError, NotADirectoryError):
        fresh.mkdir()
        fresh.chmod(0o777)  # as a volume without a folder in the image
        os.chown(fresh, owner, owner)
    except RuntimeError as error:
        run("rm", "-rf", fresh, timeout=COPY_TIMEOUT)
        reason = "its root file system has no room for a copy" if "No space left" in str(error) else error
        raise RuntimeError(f"the files in {mountpoint} cannot be kept: {reason}") from error
    fresh.rename(place)
    sync(place.parent)


def remove_places(disk: Path) -> None:
    run("rm", "-rf", disk / _KEPT, timeout=COPY_TIMEOUT)
