"""The backup container. It has no program and no variables: `_restic` runs each command in it."""

import os
import secrets
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path, PurePosixPath

import msgspec

from ...common.private_files import replace_private_file
from ...rules import MANIFEST_PATH, VOLUMES_FOLDER, SnapshotManifest, WorkloadOptions, unseal_options
from ..containers._commands import end_program, remove_container
from ..containers._idle import PAUSE
from ..containers._images import image_name
from ..containers._lifecycle import ContainerLifecycle
from ..containers._watcher import report_of
from ..system._process import run
from ..system._workload import VersionRecord
from ..tasks._phases import TaskEvent
from ..tasks._task import Task
from ._scratch import ScratchSpace

_MANIFEST = PurePosixPath(MANIFEST_PATH)
LATCH = _MANIFEST.with_name("latch")
"""A named pipe. restic reads it as a list of exclusions: after it has opened the repository, and before any file."""
_FIRST_PROCESS_IDS = range(1000, 30_000)


class BackupContainer:
    """The container in which restic runs for one app. Its methods run in the thread of its task."""

    def __init__(self, lifecycle: ContainerLifecycle, task: Task) -> None:
        self.lifecycle = lifecycle
        self.task = task
        mounts = task.workload.spec["volumes"]
        self.volume_ids: dict[str, str] = {PurePosixPath(each["mountpoint"]).name: each["volume_id"] for each in mounts}
        self.disks: dict[str, Path] = {}  # the volumes by the names of their folders, once it has started
        self.kept: Mapping[str, Path] = {}  # likewise, the kept folders that it has
        self._inodes: dict[str, tuple[int, int]] = {}  # of those
        self.scratch = ScratchSpace(task.workload)
        self._shared = task.workload.folder / "app"  # read-only in the container

    @property
    def folders(self) -> dict[str, Path]:
        """All that it has in `VOLUMES_FOLDER`, by name."""
        return {**self.disks, **self.kept}

    def has_mounted(self, kept: Mapping[str, Path]) -> bool:
        """Return whether it has exactly these kept folders, and none has been replaced since."""
        with suppress(FileNotFoundError):
            return _identify(kept) == self._inodes
        return False

    def mount_kept(self, kept: Mapping[str, Path]) -> None:
        """Start it anew, unless it has these kept folders."""
        if not self.has_mounted(kept):
            self.start(kept)

    def start(self, kept: Mapping[str, Path] | None = None) -> None:
        """Create and start it anew, which ends whatever an earlier agent has left running in it."""
        lifecycle = self.lifecycle
        task = self.task
        workload = task.workload
        self.stop()
        record = lifecycle.versions.record_of(workload)
        own = unseal_options(workload.options, lifecycle.unseal, workload.spec)
        image = lifecycle.images.provide(task, workload, record, image_name(workload), own.registry_login)
        namespaces = lifecycle.dependencies.networks(task)
        volumes = lifecycle.dependencies.volumes(task)
        mounts = workload.spec["volumes"]
        self.disks = {name: volumes[gwid] for name, gwid in self.volume_ids.items()}
        disk = workload.root_disk
        self.kept = kept or {}
        inodes = _identify(self.kept)
        folders = self._make_folders() | {f"{VOLUMES_FOLDER}/{name}": path for name, path in self.kept.items()}
        mounts = [*mounts, *({"volume_id": path, "mountpoint": path} for path in folders)]
        bare = {"entrypoint": "", "environment": {}, "secret_environment": {}, "volumes": mounts}
        idle = replace(workload, spec=workload.spec | bare)
        options = WorkloadOptions(
            entrypoint=PAUSE,
            init=True,
            user="0:0",
            stop_signal="SIGKILL",
            files=own.files,
            read_only=(str(_MANIFEST.parent),),
        )
        log_file = lifecycle.logs.create(namespaces[0].name if namespaces else "", workload.gwid)
        containers = lifecycle.containers
        no_data = VersionRecord(keeps_folders=False)  # so it neither populates volumes, nor moves data
        created = containers.prepare(
            idle, options, no_data, image, disk=disk, volumes=volumes | folders, log_file=log_file
        )
        state = containers.initialize(idle, options, created, disk=disk, volumes=volumes | folders)
        addresses = lifecycle.networks.attach(workload, namespaces, state.pid)
        record.is_prepared = True
        record.keeps_folders = True
        workload.save_record(record)
        _scatter_process_ids(state.pid)
        containers.start(workload)
        self._inodes = inodes
        task.advance(TaskEvent.START, pid=state.pid, stop_signal=state.stop_signal)
        task.result_data = {**report_of(workload, record), **addresses}

    def stop(self) -> None:
        """End it with all its processes."""
        workload = self.task.workload
        podman = self.lifecycle.containers.podman
        self.lifecycle.images.hold_storage(workload)
        state = podman.state(workload.name)
        end_program(state)
        remove_container(podman, workload.name, state, is_replaced=True)
        self.scratch.release()
        self._inodes = {}
        self.task.result_data = report_of(workload, workload.load_record() or VersionRecord())

    def write_manifest(self, manifest: SnapshotManifest) -> None:
        file = self._shared / _MANIFEST.name
        replace_private_file(file, msgspec.json.encode(manifest))
        self._hand_over(file)

    def open_latch(self) -> int | None:
        """Return a descriptor of `LATCH` if restic waits there. It goes on when that is closed."""
        try:
            return os.open(self._shared / LATCH.name, os.O_WRONLY | os.O_NONBLOCK | os.O_NOFOLLOW)
        except OSError:
            return None

    def _make_folders(self) -> dict[str, Path]:
        """Create the folders for the caches and the manifest, and return them by mount point."""
        folders = {**self.scratch.mount(self.lifecycle.root_size), str(_MANIFEST.parent): self._shared}
        for folder in folders.values():
            folder.mkdir(exist_ok=True)
            self._hand_over(folder)
        latch = self._shared / LATCH.name
        latch.unlink(missing_ok=True)
        os.mkfifo(latch, 0o600)
        self._hand_over(latch)
        return folders

    def _hand_over(self, path: Path) -> None:
        owner = self.task.workload.uid_base
        os.chown(path, owner, owner, follow_symlinks=False)


def _identify(folders: Mapping[str, Path]) -> dict[str, tuple[int, int]]:
    statuses = {name: folder.stat() for name, folder in folders.items()}
    return {name: (status.st_dev, status.st_ino) for name, status in statuses.items()}


def _scatter_process_ids(pid: int) -> None:
    """Let the ids in the container of a process begin at random.

    restic removes the lock of a killed command only if no process has its id. Otherwise it waits half an hour.
    """
    script = f"echo {secrets.choice(_FIRST_PROCESS_IDS)} > /proc/sys/kernel/ns_last_pid"
    with suppress(RuntimeError):  # not every kernel has that file
        run("nsenter", f"--target={pid}", "--pid", "sh", "-c", script)
