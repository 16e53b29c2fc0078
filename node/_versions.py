"""The versions of a container on this node: what a new one takes over, and when an earlier one goes.

All have the same name, addresses and disk. Each has a record, and a root file system on that disk.
"""

import logging
import shutil
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import msgspec

from ..private_files import replace_private_file
from ..rules import unseal_options
from ._containers import Containers, remove_container, remove_secrets
from ._images import Images, image_name
from ._inherited import Inherited
from ._podman import Podman, PodmanHangs
from ._process import run
from ._tasks import Task
from ._volumes import COPY_TIMEOUT
from ._workload import Image, LocalWorkload, Record

logger = logging.getLogger(__name__)

_PAST_IMAGES, _MAX_PAST_IMAGES = "images.json", 100  # those that a container has had, by digest
_MIN_FREE_SHARE = 0.1  # of its disk, which a new version needs


@dataclass(frozen=True, slots=True)
class Versions:
    """Each method works in the thread of a task."""

    _containers: Containers
    _farmers_podman: Podman
    _images: Images
    _inherited: Inherited
    _unseal: Callable[[str], str]

    def record_of(self, workload: LocalWorkload, earlier: Record | None = None) -> Record:
        """Return the record of a version. A new one keeps the image of ``earlier``, by default of the latest one."""
        if record := workload.load_record() or self._inherited.adopt(workload):
            return record
        if workload.kind != "container":
            return Record()
        records = [each for each in workload.records().values() if each.image]
        record = Record(image_name=image_name(workload), pull=workload.options.pull)
        earlier = earlier or (records[-1] if records else None)
        if earlier and earlier.image_name == record.image_name and earlier.pull >= record.pull:
            record.image = earlier.image
        if "@" in record.image_name:
            record.image = _past_images(workload).get(record.image_name.partition("@")[2])
        if record.image:
            self._images.keep(workload, record)
        return record

    def prepare(self, task: Task, earlier: LocalWorkload) -> None:
        """Do all for a new version that can be done while the earlier one serves."""
        workload, before = task.workload, earlier.load_record() or self._inherited.adopt(earlier)
        self._images.hold_storage(workload)
        if before and not before.image_name:
            before.image_name, before.pull = image_name(earlier), earlier.options.pull
        if before and before.image:
            _remember(workload, before.image)
        record = self.record_of(workload, before)
        options = unseal_options(workload.options, self._unseal, workload.spec)
        image = self._images.provide(task, workload, record, record.image_name, options.registry_login)
        if before and before.is_inherited and before.image:  # the way back is in the node's own storage
            self._images.provide(task, earlier, before, before.image_name)
        self._containers.rehearse(workload, options, image, is_new=not (before and before.image == image))

    def make_way(self, task: Task, disk: Path) -> None:
        """Get the disk ready for a version, after another one has stopped."""
        for since, record in task.workload.records().items():
            earlier = task.workload.at(since)
            if since == task.workload.since or not record.is_prepared:
                continue
            if record.is_inherited:
                remove_container(self._farmers_podman, earlier.name, self._farmers_podman.state(earlier.name))
            if not record.keeps_folders and record.image:
                self._keep_folders(task, earlier, record, disk)
            total, _, free = shutil.disk_usage(disk)
            if free < total * _MIN_FREE_SHARE and record.keeps_folders:  # if it has to go back, it gets a new root
                record.is_prepared = False
                earlier.save_record(record)
                _remove_root(earlier)

    def convert(self, workload: LocalWorkload, record: Record, disk: Path, *, has_same_image: bool) -> None:
        """Move a container of version 0.2 that has stopped to the node's own podman."""
        remove_secrets(self._farmers_podman, workload.name)
        self._inherited.convert_root(workload, disk, has_same_image=has_same_image)
        record.is_inherited = False
        workload.save_record(record)
        self._inherited.clean_up()

    def release_others(self, task: Task) -> None:
        """Remove the roots and images of the versions to which a container cannot go back any more."""
        try:
            self._release_others(task)
        except PodmanHangs:
            raise
        except (RuntimeError, OSError) as error:  # it is tried again after the next start
            logger.warning("earlier versions of workload %s could not be removed: %s", task.workload.gwid, error)

    def _release_others(self, task: Task) -> None:
        workload, records = task.workload, task.workload.records()
        self._images.hold_storage(workload)
        has_started = workload.since in records and records[workload.since].is_prepared
        state = self._containers.podman.state(workload.name)
        is_mounted, released = (workload.folder / "disk").is_mount(), []
        for since, record in records.items():
            has_data = record.is_prepared and ((since < workload.since and not has_started) or not is_mounted)
            if since != workload.since and not has_data and not (state.status and state.since == since):
                released.append(other := workload.at(since))
                _remove_root(other)
                other.save_record(Record())  # it frees the image, and reminds the next agent of what is left to do
        self._containers.end_rehearsal(workload)
        self._images.remove_unused()
        self._inherited.clean_up()
        for other in released:
            other.record_file.unlink()

    def _keep_folders(self, task: Task, earlier: LocalWorkload, record: Record, disk: Path) -> None:
        """Take the ``VOLUME`` folders out of the root of a container that an earlier release has started."""
        image = self._images.provide(task, earlier, record, record.image_name or image_name(earlier))
        if record.is_inherited:
            self.convert(earlier, record, disk, has_same_image=True)
        if image.volumes:
            self._containers.keep_folders(earlier, image, disk)
        record.keeps_folders = True
        earlier.save_record(record)


def _remove_root(workload: LocalWorkload) -> None:
    run("rm", "-rf", "--one-file-system", *workload.root_folders.values(), timeout=COPY_TIMEOUT)


def _past_images(workload: LocalWorkload) -> dict[str, Image]:
    try:
        return msgspec.json.decode((workload.folder / _PAST_IMAGES).read_bytes(), type=dict[str, Image])
    except FileNotFoundError:
        return {}


def _remember(workload: LocalWorkload, image: Image) -> None:
    """Write down which image a digest means, so that going back to it needs no registry while the machine has it."""
    images = [each for each in _past_images(workload).items() if each[0] != image.digest] + [(image.digest, image)]
    replace_private_file(workload.folder / _PAST_IMAGES, msgspec.json.encode(dict(images[-_MAX_PAST_IMAGES:])))
