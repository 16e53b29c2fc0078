"""The volume in which a node keeps the uploaded images and folders of an app. No file describes it."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from math import ceil

from ...errors import InputError
from ...rules.hosting._uploads import CODE_VOLUME, is_uploaded, read_image_digest
from ..inputs._options import WrittenOptions
from ..inputs._spec import LEAST_SIZE, Spec, WorkloadSpec
from ._choice import BuildTarget
from ._saved import SavedImage

_MIN_SIZE = 2  # GiB
_ROOM = 2.2  # for the running version and a wholly different one, and for the file system itself


def count_image_bytes(images: Iterable[str], saved: Mapping[str, SavedImage], host: BuildTarget) -> int | None:
    """Return the bytes that some addresses need in the volume; None if it has none of them."""
    uploaded = list(filter(is_uploaded, images))
    if not uploaded:
        return None
    sizes = dict[str, int]()
    for image in uploaded:
        digest = read_image_digest(image)
        if image in saved:
            sizes |= saved[image].manifest.sizes
        elif saved:  # without an upload, it stays as it is
            sizes[digest] = host.uploaded.get(digest, 0)
    return sum(sizes.values())


def compute_code_size(needed: int) -> int:
    """Return the GiB of a volume for uploads with some bytes."""
    return max(_MIN_SIZE, ceil(_ROOM * needed / 2**30))


def add_code_volume(spec: Spec, needed: int) -> Spec:
    """Return a spec with a code volume for some bytes, in place of the one that it has. A running one never shrinks."""
    others = [workload for workload in spec.workloads if not _is_code_volume(workload)]
    if any(name.lower() == CODE_VOLUME for workload in others for name in workload.names):
        raise InputError(f"the name {CODE_VOLUME} is needed for its uploads; use another")
    volume = WorkloadSpec(
        "volumes",
        sum(workload.kind == "volumes" for workload in others),
        {"size": compute_code_size(needed)},
        names=[CODE_VOLUME],
        stated=[LEAST_SIZE],
        options=WrittenOptions({"name": CODE_VOLUME}),
    )
    return replace(spec, workloads=[*others, volume])


def _is_code_volume(workload: WorkloadSpec) -> bool:
    return list(workload.names) == [CODE_VOLUME] and LEAST_SIZE in workload.stated
