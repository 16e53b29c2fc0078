"""The volume in which a node keeps the uploaded images of an app. No file describes it."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from math import ceil

from ...errors import InputError
from ...rules.hosting._uploads import CODE_VOLUME, is_uploaded, read_image_digest
from ..inputs._options import WrittenOptions
from ..inputs._spec import Spec, WorkloadSpec
from ._choice import Host
from ._saved import SavedImage

MIN_CODE_SIZE = 2  # GiB
_ROOM = 2.2  # for the running version and a wholly different one, and for the file system itself


def compute_code_size(images: Iterable[str], saved: Mapping[str, SavedImage], host: Host) -> int:
    """Return the GiB that the volume needs for some addresses; 0 if it has none of them. It never shrinks."""
    uploaded = list(filter(is_uploaded, images))
    if not uploaded:
        return 0
    sizes = dict[str, int]()
    for image in uploaded:
        digest = read_image_digest(image)
        if image in saved:
            sizes |= saved[image].manifest.sizes
        elif saved:  # without an upload, it stays as it is
            sizes[digest] = host.uploaded.get(digest, 0)
    return max(MIN_CODE_SIZE, host.code_size, ceil(_ROOM * sum(sizes.values()) / 2**30))


def add_code_volume(spec: Spec, size: int) -> Spec:
    """Return a spec with a code volume of ``size`` GiB."""
    if any(name.lower() == CODE_VOLUME for workload in spec.workloads for name in workload.names):
        raise InputError(f"the name {CODE_VOLUME} is needed for its uploaded images; use another, or give --registry")
    volume = WorkloadSpec(
        "volumes",
        len(spec.select("volumes")),
        {"size": size},
        names=[CODE_VOLUME],
        stated=["size"],
        options=WrittenOptions({"name": CODE_VOLUME}),
    )
    return replace(spec, workloads=[*spec.workloads, volume])
