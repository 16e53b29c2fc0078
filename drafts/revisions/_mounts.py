"""Moves the volumes of a container to other folders, and gives it new ones. Its node moves the data."""

from collections.abc import Mapping
from itertools import chain, count

from ...models.manager import Manager
from ...rules import Resources, format_gwid, list_folders_without_volume, report_of
from ..finishing._secret_digests import Entry
from ..inputs._requirements import Part
from ..inputs._types import Fields
from ..placement._nodes import place_on
from ._base import RevisionBase


def list_bare_folders(present: RevisionBase, number: int) -> list[str]:
    """Return the folders in which a container's image keeps data without a volume, as its node reports them."""
    reservation = present.reply.reservation
    container = next(found for found in reservation.data_reservation.containers if found.workload_id == number)
    for result in reservation.results:
        if result.workload_id == format_gwid(present.id, number):
            return list_folders_without_volume(container, report_of(result))
    return []


def move_mounts(container: Entry, moves: Mapping[str, str]) -> None:
    """Replace some mount points by others. A read-only one stays so."""
    for mount in container.fields["volumes"]:
        mount["mountpoint"] = moves.get(mount["mountpoint"], mount["mountpoint"])
    if "read_only" in container.options:
        container.options["read_only"] = [moves.get(path, path) for path in container.options["read_only"]]


def add_volume(
    manager: Manager, present: RevisionBase, data: Fields, container: Fields, mountpoint: str, size: int
) -> None:
    """Add a volume of ``size`` GiB to the data of a revision, and mount it in one of its containers."""
    number = max([present.last_id, *(volume["workload_id"] for volume in data["volumes"])]) + 1
    node_id = container["node_id"]
    (disk_type,) = place_on(manager, node_id, Part(Resources(), frozenset(), disks=(size,))).types
    data["volumes"].append({"workload_id": number, "node_id": node_id, "size": size, "type": disk_type})
    container["volumes"].append({"volume_id": f"-{number}", "mountpoint": mountpoint})
    data["options"].append({"workload_id": number, "name": _find_free_name(data)})


def _find_free_name(data: Fields) -> str:
    taken = set[str]()
    for options in data["options"]:
        taken.update(name.lower() for name in (options.get("name", ""), *options.get("aliases", ())))
    names = chain(["data"], (f"data-{number}" for number in count(2)))
    return next(name for name in names if name not in taken)
