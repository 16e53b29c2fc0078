"""Gives volumes the room that a snapshot needs. In a pool, they can hold more than their signed sizes."""

from collections.abc import Mapping
from pathlib import PurePosixPath

from ...rules.reservation._formats import read_local_id
from ..inputs._types import RevisionFields
from ..revisions._base import Version

Sizes = Mapping[str, int]
"""As `Snapshot.sizes`: GiB, by the folders that volumes have in a snapshot."""


def fit_sizes(version: Version, sizes: Sizes) -> dict[int, int]:
    """Return the GiB that each volume of an app needs, by its id. None shrinks."""
    mounts = version.backup.fields["volumes"] if version.backup else []
    needed = {read_local_id(mount["volume_id"]): sizes.get(PurePosixPath(mount["mountpoint"]).name) for mount in mounts}
    return {volume.id: max(volume.fields["size"], needed.get(volume.id) or 0) for volume in version.volumes.values()}


def grow_volumes(data: RevisionFields, current: Version, sizes: Sizes) -> None:
    """Raise the sizes in the data of the next revision to those of `fit_sizes`."""
    fitted = fit_sizes(current, sizes)
    for volume in data["volumes"]:
        volume["size"] = max(volume["size"], fitted.get(volume["workload_id"], 0))
