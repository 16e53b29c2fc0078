"""A workload and its places on this machine. Disks are file systems of a fixed size in files."""

import os
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from ._programs import run, short

USERS = 65_536  # user ids of each customer


class Unit(NamedTuple):
    """A workload on this machine."""

    gwid: str
    user: str  # the threebot id of the customer
    content: dict[str, Any]  # the fields of its model
    name: str  # of its container
    folder: Path  # has its disk

    @property
    def first_user(self) -> int:
        """The user that root in the customer's containers is on this machine."""
        # Customers have different ranges, so a program that leaves its container can touch nothing of another customer.
        return 2**31 + USERS * (int(self.user) % 32_767)

    @property
    def reservation(self) -> int:
        return int(self.gwid.partition("-")[0])

    @property
    def cable(self) -> str:
        """The interface that connects its container to a network."""
        return f"v{short(self.name)}"


def make_disk(folder: Path, size: str, owner: int) -> Path:
    """Mount a disk in a folder, and return where. It is created if it is missing, with a size such as ``10G``."""
    image, fresh, place = folder / "disk.img", folder / "disk.new", folder / "disk"
    place.mkdir(parents=True, exist_ok=True)
    folder.chmod(0o700)
    os.chown(folder, owner, owner)  # other users of this machine cannot read it
    if not image.exists():
        try:
            run("fallocate", "--length", size, fresh)  # takes the room now, so that it cannot run out later
            options = ("-q", "-F", "-m", 0, "-E", f"nodiscard,root_owner={owner}:{owner}")  # discarding frees the room
            run("mkfs.ext4", *options, fresh)
        except BaseException:
            fresh.unlink(missing_ok=True)
            raise
        fresh.rename(image)
    if not place.is_mount():
        run("mount", "-o", "loop,nodev,nosuid", image, place)
    if (place / "lost+found").is_dir():
        place.chmod(0o777)  # for the programs of this customer that do not run as root
        with suppress(OSError):  # it has files that were saved after a power failure
            (place / "lost+found").rmdir()  # databases refuse a folder that is not empty
    return place


def remove_disk(folder: Path) -> None:
    """Remove a disk with all that is on it, and the root file system of a container. Idempotent."""
    for place in (folder / "root", folder / "disk"):
        unmount(place)
    for name in ("disk.img", "disk.new"):
        (folder / name).unlink(missing_ok=True)
    for place in (folder / "root", folder / "disk", folder):
        with suppress(FileNotFoundError):
            place.rmdir()


def unmount(place: Path) -> None:
    """Unmount a file system, also one that is mounted several times."""
    while os.path.ismount(place):
        run("umount", place)
