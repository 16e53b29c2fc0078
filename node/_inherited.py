"""The containers that version 0.2 started, in the farmer's podman.

They stay there as long as they run. When one has to be created again, it moves to the node's own storage with its
image, its volumes and what it wrote into its root: both versions keep that in ``changes`` on its disk.
"""

import os
from contextlib import suppress
from pathlib import Path

from ._disks import remove_folder
from ._images import image_from
from ._podman import Podman
from ._process import short_hash
from ._volumes import open_folder
from ._workload import RECORD_FILES, LocalWorkload, Record, read_record

_OF_HOLDER = ("/run/.containerenv", "/run/podman-init", "/etc/hosts", "/etc/hostname", "/etc/resolv.conf")
"""The roots of version 0.2 have entries for these files, whose content was in the container that held the image."""
_METACOPY = "trusted.overlay.metacopy"  # marks a file of which only the owner or the mode is in the upper layer


class Inherited:
    """Finds the containers of version 0.2, and removes what it kept in the farmer's podman."""

    def __init__(self, node_id: str, node_folder: Path, farmers: Podman) -> None:
        self._node_id, self._folder, self._farmers = node_id, node_folder, farmers

    def adopt(self, workload: LocalWorkload) -> Record | None:
        """Write and return the first record of a container of version 0.2; None for any other."""
        if not (workload.folder / "disk.img").exists() or workload.records():
            return None
        record = Record(is_inherited=True, is_prepared=True)
        if workload.kind == "container":
            name = workload.spec["flist"].removeprefix("docker://")
            holder = self._farmers.inspect("container", self._holder(name))  # its tag can have moved since
            if found := self._farmers.inspect("image", holder["Image"] if holder else name):
                record.image = image_from(found)
        workload.save_record(record)
        return record

    def convert_root(self, workload: LocalWorkload, disk: Path, *, has_same_image: bool) -> None:
        """Make the root of a container that has stopped fit for podman's own overlay. Idempotent."""
        remove_folder(workload.folder / "root")
        for path in map(Path, _OF_HOLDER):
            with suppress(OSError), open_folder(disk / "changes", str(path.parent)) as folder:
                os.unlink(path.name, dir_fd=folder)
        for parent, _, names in () if has_same_image else os.walk(disk / "changes"):
            for path in (Path(parent, name) for name in names):
                if _METACOPY in os.listxattr(path, follow_symlinks=False):  # it has the size of another image's file
                    path.unlink()

    def clean_up(self) -> None:
        """Remove the images and their holders from the farmer's podman, after the last container has left it."""
        marks = list(self._folder.glob("images/*"))
        for disk in self._folder.glob("workloads/*/disk.img") if marks else ():
            records = list(filter(None, map(read_record, disk.parent.glob(RECORD_FILES))))
            if any(each.is_inherited for each in records) if records else disk.with_name("root").exists():
                return
        if marks:
            (self._folder / "workloads/resolv.conf").unlink(missing_ok=True)  # all of its containers had this one
        for mark in marks:
            with suppress(RuntimeError, FileNotFoundError):  # the farmer's own containers can use the image
                name = mark.read_text(encoding="utf-8")
                self._farmers.slowly("rm", "--force", "--ignore", self._holder(name))
                mark.unlink()
                if mark.suffix == ".loaded":  # for a customer, and not by the farmer
                    self._farmers.slowly("image", "rm", "--", name)

    def _holder(self, image_name: str) -> str:
        return f"wm-image-{short_hash(self._node_id, image_name)}"
