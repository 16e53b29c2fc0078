"""The test container of ``node doctor``. It is started exactly like a customer's, to prove that this machine can."""

import signal
import tarfile
from contextlib import suppress
from pathlib import Path

from ...rules import WorkloadOptions
from ..containers._commands import Containers, pidfd_of, remove_container
from ..files._shares import Shares
from ..files._staging_mounts import StagingMounts
from ..system._disks import mount_disk
from ..system._layout import record_user_ids
from ..system._loop_disks import make_traversable, remove_folder
from ..system._podman_storage import Storage
from ..system._proc import send_signal, wait_for_exit
from ..system._process import short_hash
from ..system._workload import Image, LocalWorkload, VersionRecord

_IMAGE_SPACE = 2**25  # bytes
_ROOT_SIZE = 2**24  # bytes
_CUSTOMER = "32766"
_SIGNAL_ATTEMPTS = 100  # an init that is still starting ignores signals
_SIGNAL_INTERVAL = 0.1  # seconds


class SignalsBlocked(RuntimeError):
    """Raised when the test container of ``node doctor`` runs, but its init cannot signal its program."""


def run_test_container(folder: Path) -> None:
    """Start a container in a temporary storage, and remove both. Raise `RuntimeError` or `OSError` on failure.

    Its image is empty, and its program is podman's init. The start also checks the size limit of its root file system.
    It has ``no-new-privileges``, with which AppArmor is most likely to block signals, and ends by one of those.
    """
    spec = {"entrypoint": "", "environment": {}, "secret_environment": {}, "network_connection": [], "volumes": []}
    spec |= {"capacity": {"cpu": 1, "memory": 64}}
    record_user_ids(folder)
    home = make_traversable(make_traversable(folder) / "workloads") / "container"
    workload = LocalWorkload("0-0", "container", _CUSTOMER, spec, f"wm-test-{short_hash(folder)}", home)
    storage = Storage(folder, _IMAGE_SPACE)
    containers = Containers(storage.podman, str, Shares(folder), StagingMounts(folder))
    podman = storage.podman
    try:
        storage.open()
        remove_container(podman, workload.name, podman.state(workload.name))  # of a test that was killed
        with tarfile.open(folder / "image.tar", "w") as archive:
            entry = tarfile.TarInfo("etc")
            entry.type = tarfile.DIRTYPE
            entry.mode = 0o755
            archive.addfile(entry)
        image = Image(podman("import", "--quiet", folder / "image.tar").split()[-1].removeprefix("sha256:"))
        options = WorkloadOptions(init=True, no_new_privileges=True, entrypoint=("/run/podman-init", "-P"))
        disk = mount_disk(workload.folder, _ROOT_SIZE, workload.uid_base)
        started = None
        try:
            created = containers.prepare(
                workload, options, VersionRecord(), image, disk=disk, volumes={}, log_file=folder / "log"
            )
            containers.initialize(workload, options, created, disk=disk, volumes={})
            containers.start(workload)
            started = podman.state(workload.name)
            if not _ends_by_signal(started.pid):
                raise SignalsBlocked
        finally:
            remove_container(podman, workload.name, started or podman.state(workload.name))
    finally:
        storage.remove()
        remove_folder(folder, lazy=True)


def _ends_by_signal(init_pid: int) -> bool:
    """Return whether a container ends at SIGTERM, which its init has to pass on to its program."""
    with pidfd_of(init_pid) as pidfd, suppress(ProcessLookupError):
        if pidfd is None:
            return True
        for _ in range(_SIGNAL_ATTEMPTS):
            send_signal(pidfd, signal.SIGTERM)
            if wait_for_exit(pidfd, _SIGNAL_INTERVAL):
                return True
        return False
    return True
