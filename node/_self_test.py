"""Starts a container exactly as the node does, to see that this machine can."""

import tarfile
from pathlib import Path

from ..rules import WorkloadOptions
from ._containers import Containers, remove_container
from ._disks import make_passable, mount_disk, remove_folder
from ._process import short_hash
from ._storage import Storage
from ._workload import Image, LocalWorkload, Record

_IMAGE_SPACE, _ROOT_SIZE = 2**25, 2**24  # bytes
_CUSTOMER = "32766"


def start_a_container(folder: Path) -> None:
    """Start a container in a storage of its own, and remove all of it. Raise `RuntimeError` or `OSError` if that fails.

    Its image is empty: podman's own init is its program. The start also checks that the size of its root is limited.
    """
    spec = {"entrypoint": "", "environment": {}, "secret_environment": {}, "network_connection": []}
    spec |= {"capacity": {"cpu": 1, "memory": 64}}
    workload = LocalWorkload("0-0", "container", _CUSTOMER, spec, f"wm-test-{short_hash(folder)}", folder / "container")
    storage = Storage(make_passable(folder), _IMAGE_SPACE)
    containers, podman = Containers(storage.podman, str), storage.podman
    try:
        storage.open()
        remove_container(podman, workload.name, podman.state(workload.name))  # of a test that was killed
        with tarfile.open(folder / "image.tar", "w") as archive:
            entry = tarfile.TarInfo("etc")
            entry.type, entry.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(entry)
        image = Image(podman("import", "--quiet", folder / "image.tar").split()[-1].removeprefix("sha256:"))
        options = WorkloadOptions(init=True, entrypoint=("/run/podman-init", "-P"))
        disk = mount_disk(workload.folder, _ROOT_SIZE, workload.uid_base)
        try:
            containers.prepare(workload, options, Record(), image, disk=disk, volumes={}, log_file=folder / "log")
            containers.start(workload)
        finally:
            remove_container(podman, workload.name, podman.state(workload.name))
    finally:
        storage.remove()
        remove_folder(folder, lazy=True)
