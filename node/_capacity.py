"""The capacity that this machine can offer: cores, memory and disk."""

import os
from pathlib import Path
from shutil import disk_usage

from ..common.amounts import bytes_in
from ..errors import InputError
from .system._cgroup import container_memory
from .system._loop_disks import GIB
from .system._podman_storage import default_image_space, share_for_images, usable_disk
from .system._pool import Pool

_SPARE_DISK = 2 * GIB  # beside the machine's tenth, so that its first logs and backups raise no alarm
_SMALL_DISK = 3 * GIB  # below this, a root file system of 2 GiB does not fit beside the images and the reserve


def capacity_of(folder: Path, image_space: str = "", overcommit: int = 1) -> dict[str, int]:
    """Return the virtual cores, and the GiB of memory and disk, that a node with this folder can offer.

    ``image_space`` is as in `MachineOptions`. The disk is for volumes and for the roots of containers.
    ``overcommit`` multiplies cores and memory. It does not multiply the disk, which is allocated at once.
    """
    usable = usable_disk(folder)
    allocated = sum(file.stat().st_size for file in folder.glob("podman/images.img"))
    if image_space and bytes_in(image_space) > max(usable, allocated):
        raise InputError(f"is more than the {usable // GIB} GiB that the disk has for the node", path="--image-space")
    return measure_capacity(folder, image_space, overcommit)


def measure_capacity(folder: Path, image_space: str, overcommit: int) -> dict[str, int]:
    """Return the same as `capacity_of`, even if other files have left no room for the images."""
    cores = (os.cpu_count() or 1) * overcommit
    memory = container_memory() * overcommit // GIB
    images = bytes_in(image_space) if image_space else default_image_space(folder)
    disk = (Pool(folder).size or usable_disk(folder) - images) // GIB
    kind = "hru" if _is_hard_disk(folder) else "sru"
    return {"cru": cores, "mru": memory, "hru": 0, "sru": 0, kind: max(disk, 0)}


def default_pool_size(folder: Path, image_space: str) -> str:
    """Return the size of a pool that takes most of the free disk; empty if that is too small."""
    usable = usable_disk(folder)
    images = bytes_in(image_space) if image_space else share_for_images(usable)
    gibibytes = (usable - images - _SPARE_DISK) // GIB
    return f"{gibibytes}GiB" if gibibytes > 0 else ""


def check_pool_size(folder: Path, size: str, image_space: str) -> None:
    """Refuse to create or enlarge a pool that would leave no room for the machine and for images."""
    present = Pool(folder).size
    allocated = sum(file.stat().st_size for file in folder.glob("podman/images.img"))
    images = max(bytes_in(image_space or "1G"), allocated)
    disks = sum(file.stat().st_size for file in folder.glob("workloads/*/disk.img"))
    unfinished = sum(file.stat().st_size for file in folder.glob("pool.new"))
    largest = present + max(usable_disk(folder) + unfinished - images - disks, 0)
    if bytes_in(size) > largest:
        raise InputError(f"is more than the {largest // GIB} GiB that the disk has for a pool", path="--pool")


def default_root_size(folder: Path) -> str:
    """Return the default size of a container's root file system. It is smaller on a very small disk."""
    total = disk_usage(folder).total
    return "2G" if total >= _SMALL_DISK else f"{total // 16 >> 20}M"


def _is_hard_disk(folder: Path) -> bool:
    """Return whether a folder is on a rotational disk. A disk of unknown type counts as an SSD."""
    number = folder.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    for disk in (device, device.parent):  # a partition is in the folder of its disk
        kind = disk / "queue/rotational"
        if kind.exists():
            return kind.read_text(encoding="ascii").strip() == "1"
    return False
