"""The code volume of one app on this machine, and what the node reports of it."""

import threading
import time
from collections.abc import Collection, Mapping

from ...rules.hosting._uploads import UploadReport
from ..system._disks import is_pooled
from ..system._workload import LocalWorkload
from ._folders import FolderStore
from ._store import ImageStore

_PATIENCE = 120.0  # seconds without an upload, after which the customer is told of a missing image


class CodeVolume:
    """The mounted volume with the images and folders that the customer of an app has uploaded. Thread-safe.

    Attributes:
        store: its images. Call `refresh` after they have changed.
        folders: its uploaded folders, likewise.
        images: the bytes of each complete image and folder index, by its digest.
        uploading: is held during an upload.
    """

    def __init__(self, volume: LocalWorkload) -> None:
        disk = volume.folder / "disk"
        self.store = ImageStore(disk, volume.uid_base, is_pooled(disk))
        self.folders = FolderStore(disk, volume.uid_base, is_pooled(disk))
        self.images: Mapping[str, int] = {}
        self.uploading = threading.Lock()
        self._listing = threading.Lock()
        self.refresh()

    def refresh(self) -> None:
        with self._listing:
            self.images = dict(sorted((self.store.list_images() | self.folders.list_indexes()).items()))
            self._refreshed = time.monotonic()

    def has_intact(self, digest: str) -> bool:
        """Return whether an image or a folder is complete and undamaged. This reads all of it."""
        return self.store.has_intact(digest) or self.folders.has_intact(digest)

    def build_report(self, signed: Collection[str], arrived: float, now: float) -> UploadReport:
        """Return its report. The ``signed`` digests have ``arrived`` at some value of `time.monotonic`."""
        images = self.images
        is_idle = not self.uploading.locked() and now - max(arrived, self._refreshed) > _PATIENCE
        return UploadReport(images, is_stalled=is_idle and any(digest not in images for digest in signed))
