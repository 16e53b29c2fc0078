"""Moves the volumes of a container to other folders, and gives it new ones. Its node moves the data."""

from collections.abc import Mapping

import msgspec

from ...errors import UP, InputError, Message, printable
from ...models.manager import Manager
from ...rules import Resources, WorkloadOptions, find_mountpoint, format_gwid, list_folders_without_volume, report_of
from ...rules.hosting._data_copies import list_copies
from ..fields import ContainerFields
from ..inputs._requirements import WorkloadGroup
from ..inputs._types import RevisionFields
from ..placement._nodes import place_on
from ._base import RevisionBase
from ._entries import ContainerEntry, find_free_name, list_names


def list_bare_folders(present: RevisionBase, number: int) -> list[str]:
    """Return the folders in which a container's image keeps data without a volume, as its node reports them."""
    reservation = present.reply.reservation
    container = next(found for found in reservation.data_reservation.containers if found.workload_id == number)
    for result in reservation.results:
        if result.workload_id == format_gwid(present.id, number):
            return list_folders_without_volume(container, report_of(result))
    return []


def move_mounts(container: ContainerEntry, moves: Mapping[str, str]) -> None:
    """Replace some mount points by others. A read-only one stays so, as does a single file."""
    for path in container.options.get("filled", ()):
        if moves.get(path, path) != path:
            message = f"the volume at {printable(path)} gets your files, which are signed with their paths"
            raise InputError(Message(message, t"change that mount in the Compose file, and run {UP}"))
    for mount in container.fields["volumes"]:
        mount["mountpoint"] = moves.get(mount["mountpoint"], mount["mountpoint"])
    if read_only := container.options.get("read_only"):
        container.options["read_only"] = [moves.get(path, path) for path in read_only]
    if single_files := container.options.get("single_files"):
        container.options["single_files"] = [moves.get(path, path) for path in single_files]


def keep_filled_volumes(earlier: ContainerEntry, running: ContainerEntry) -> None:
    """Give an earlier service the volumes that its copied folders have become since, so that it keeps their data."""
    own = {mount["mountpoint"] for mount in earlier.fields["volumes"]}
    filled = running.options.get("filled", {})
    mountpoints = [*own, *(mount["mountpoint"] for mount in running.fields["volumes"]), *_list_copies(running)]
    copies = _list_copies(earlier)
    for mount in running.fields["volumes"]:
        target = mount["mountpoint"]
        paths = sorted(path for path in copies if path != target and find_mountpoint(mountpoints, path) == target)
        if paths and target in filled and target not in own:
            earlier.fields["volumes"].append(mount.copy())
            earlier.options["filled"] = {**earlier.options.get("filled", {}), target: paths}


def _list_copies(container: ContainerEntry) -> list[str]:
    return list(list_copies(msgspec.convert(container.options, WorkloadOptions)))


def add_volume(
    manager: Manager,
    present: RevisionBase,
    data: RevisionFields,
    container: ContainerFields,
    mountpoint: str,
    size: int,
) -> None:
    """Add a volume of ``size`` GiB to the data of a revision, and mount it in one of its containers."""
    volume_id = max([present.last_id, *(volume["workload_id"] for volume in data["volumes"])]) + 1
    node_id = container["node_id"]
    disk_type = choose_disk_type(manager, node_id, size)
    taken_names = {name for options in data["options"] for name in list_names(options)}
    data["volumes"].append({"workload_id": volume_id, "node_id": node_id, "size": size, "type": disk_type})
    data["options"].append({"workload_id": volume_id, "name": find_free_name("data", taken_names)})
    container["volumes"].append({"volume_id": f"-{volume_id}", "mountpoint": mountpoint})


def choose_disk_type(manager: Manager, node_id: str, size: int) -> str:
    """Return the kind of disk on which a node has room for a new volume of ``size`` GiB."""
    (disk_type,) = place_on(manager, node_id, WorkloadGroup(Resources(), frozenset(), disks=(size,))).types
    return disk_type
