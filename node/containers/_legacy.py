"""Migrates the containers that version 0.2 started in the farmer's podman.

They stay there as long as they run. When one has to be recreated, it moves to the node's own storage with its image,
its volumes and its upper layer, which both versions keep in ``changes`` on the container's disk.
"""

import os
from contextlib import suppress
from pathlib import Path

from ..system._loop_disks import remove_folder
from ..system._podman import Podman
from ..system._process import short_hash
from ..system._workload import RECORD_FILES, LocalWorkload, VersionRecord, read_record
from ._images import image_from
from ._volume_populate import open_folder

_HOLDER_FILES = ("/run/.containerenv", "/run/podman-init", "/etc/hosts", "/etc/hostname", "/etc/resolv.conf")
"""Upper layers of version 0.2 have metacopy entries for these files. Their data was in the image's holder container."""
METACOPY = "trusted.overlay.metacopy"  # marks a file of which only the owner or the mode is in the upper layer


class LegacyContainers:
    """Migrates the containers that release 0.2 of this package started in the farmer's podman, and cleans up."""

    def __init__(self, node_id: str, node_folder: Path, farmers: Podman) -> None:
        self._node_id = node_id
        self._folder = node_folder
        self._farmers = farmers

    def adopt(self, workload: LocalWorkload) -> VersionRecord | None:
        """Create and return the record of a container of version 0.2. Return None for any other."""
        if not (workload.folder / "disk.img").exists() or workload.records():
            return None
        record = VersionRecord(is_inherited=True, is_prepared=True)
        if workload.kind == "container":
            name = workload.spec["flist"].removeprefix("docker://")
            holder = self._farmers.inspect("container", self._holder(name))  # its tag can have moved since
            if found := self._farmers.inspect("image", holder["Image"] if holder else name):
                record.image = image_from(found)
        workload.save_record(record)
        return record

    def convert_root(self, workload: LocalWorkload, disk: Path, *, has_same_image: bool) -> None:
        """Convert the upper layer of a stopped container for podman's own overlay. Idempotent."""
        remove_folder(workload.folder / "root")
        for path in map(Path, _HOLDER_FILES):
            with suppress(OSError), open_folder(disk / "changes", str(path.parent)) as folder:
                os.unlink(path.name, dir_fd=folder)
        for parent, _, names in () if has_same_image else os.walk(disk / "changes"):
            for path in (Path(parent, name) for name in names):
                if METACOPY in os.listxattr(path, follow_symlinks=False):  # it has the size of another image's file
                    path.unlink()

    def clean_up(self) -> None:
        """Remove the images and their holder containers from the farmer's podman, once no legacy container is left."""
        markers = list(self._folder.glob("images/*"))
        for disk in self._folder.glob("workloads/*/disk.img") if markers else ():
            records = list(filter(None, map(read_record, disk.parent.glob(RECORD_FILES))))
            if any(each.is_inherited for each in records) if records else disk.with_name("root").exists():
                return
        if markers:
            (self._folder / "workloads/resolv.conf").unlink(missing_ok=True)  # all of its containers had this one
        for marker in markers:
            with suppress(RuntimeError, FileNotFoundError):  # the farmer's own containers can use the image
                name = marker.read_text(encoding="utf-8")
                self._farmers.run_unthrottled("rm", "--force", "--ignore", self._holder(name))
                marker.unlink()
                if marker.suffix == ".loaded":  # pulled for a customer, not built by the farmer
                    self._farmers.run_unthrottled("image", "rm", "--", name)

    def _holder(self, image_name: str) -> str:
        return f"wm-image-{short_hash(self._node_id, image_name)}"
