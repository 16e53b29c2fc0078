"""What a customer uploads to a node: images in place of a registry (``docs/build.md``), and large mounted folders.

The signed text has the digest of an image's manifest, or of a folder's index, so it covers all of their content. The
node keeps them in the volume `CODE_VOLUME` of the app, which is paid for, backed up and moved like any other.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from typing import Annotated, Literal

import msgspec

from ...errors import Problem
from ...models.documents import Data, Result
from ..reservation._enums import WorkloadKind
from ..reservation._options import WorkloadOptions
from ..reservation._state import ReservationState, WorkloadRef

UPLOAD_FEATURE = "upload"
"""The feature of a node that runs such images. To receive one, it also needs SSH."""

UPLOADED = "localhost/uploaded"
"""What stands for the registry in their names. No client and no node of any version asks a registry for these."""

CODE_VOLUME = "built.code"
KEPT_VERSIONS = 5  # of each image and folder, as far as they fit
MAX_LAYERS = 256
AWAITS_UPLOAD = "waiting for its image, which workloadmanager up uploads"
AWAITS_FILES = "waiting for its files, which workloadmanager up uploads"
"""The progress messages of a container."""

CODE_REPORT = "uploaded_code"
"""The field with the `UploadReport` in the ``data_json`` of the volume's result."""

STALLED = '"is_stalled"'
"""What that JSON contains only while `UploadReport.is_stalled` is true."""


class Blob(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The OCI descriptor of an uploaded image's configuration or layer. Layers are uncompressed, for stable digests."""

    media_type: Literal["application/vnd.oci.image.config.v1+json", "application/vnd.oci.image.layer.v1.tar"]
    digest: Annotated[str, msgspec.Meta(pattern=r"\Asha256:[0-9a-f]{64}\Z")]
    size: Annotated[int, msgspec.Meta(ge=0)]  # bytes


class ImageManifest(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """An OCI manifest without the fields that podman would act on, such as URLs and annotations."""

    config: Blob
    layers: Annotated[tuple[Blob, ...], msgspec.Meta(max_length=MAX_LAYERS)]
    schema_version: Literal[2] = 2
    media_type: Literal["application/vnd.oci.image.manifest.v1+json"] = "application/vnd.oci.image.manifest.v1+json"

    @property
    def sizes(self) -> dict[str, int]:
        """The bytes of each blob, by its digest."""
        return {blob.digest: blob.size for blob in (self.config, *self.layers)}

    @property
    def digest(self) -> str:
        """The digest of `encode`, which the customer signs."""
        return f"sha256:{sha256(self.encode()).hexdigest()}"

    def encode(self) -> bytes:
        """Return it as JSON. Signed digests depend on the order of the fields."""
        return msgspec.json.encode(self)


class UploadReport(msgspec.Struct, frozen=True, omit_defaults=True):
    """A node's report on the volume with an app's uploaded images and folders: which of them are complete."""

    images: Mapping[str, int] = {}  # the bytes of each complete image and folder index, by its digest
    is_stalled: bool = False  # whether a signed one is missing, and nobody is uploading it


class _VolumeData(msgspec.Struct):
    """The parsed ``data_json`` of a node's result for the volume that holds an app's uploads."""

    report: UploadReport = msgspec.field(name=CODE_REPORT)


def is_uploaded(image: str) -> bool:
    """Return whether an address or a name is that of an uploaded image."""
    return image.removeprefix("docker://").startswith(f"{UPLOADED}/")


def read_image_digest(image: str) -> str:
    """Return the digest in the address of an image; empty if it has none."""
    return image.partition("@")[2]


def list_uploaded_digests(data: Data, options: Iterable[WorkloadOptions]) -> frozenset[str]:
    """Return the digests of the uploaded images and folders that a reservation names."""
    images = filter(is_uploaded, (container.flist for container in data.containers))
    return frozenset(map(read_image_digest, images)).union(*(each.uploads.values() for each in options))


def find_code_volume(workloads: Iterable[WorkloadRef]) -> WorkloadRef | None:
    """Return the volume for uploaded images, if a reservation has one."""
    for ref in workloads:
        if ref.kind is WorkloadKind.volume and ref.options and ref.options.name == CODE_VOLUME:
            return ref
    return None


def find_code_report(results: Iterable[Result]) -> UploadReport | None:
    """Return the report among the results of a reservation; None if its node has sent none."""
    for result in results:
        if CODE_REPORT in result.data_json and str(result.state) != "deleted":
            with suppress(ValueError, RecursionError):
                return msgspec.json.decode(result.data_json, type=_VolumeData).report
    return None


def needs_upload(case: ReservationState) -> bool:
    """Return whether the node of a running reservation lacks an upload until its customer acts."""
    report = find_code_report(case.reservation.results)
    if report is None or not report.is_stalled or case.has_expired:
        return False
    return not list_uploaded_digests(case.reservation.data_reservation, case.options) <= report.images.keys()


def check_code_volume(workloads: Sequence[WorkloadRef]) -> Iterator[Problem]:
    """Check that each container with an uploaded image or folder has the volume for it on its node."""
    volume = find_code_volume(workloads)
    for ref in workloads:
        if ref.kind is not WorkloadKind.container or (volume and volume.node_ids == ref.node_ids):
            continue
        if is_uploaded(ref.container.flist):
            reason = f"is an uploaded image, which needs the volume {CODE_VOLUME} of its app"
            yield Problem(f"{reason}; workloadmanager up adds both for a service with build", f"{ref.path}.flist")
        elif ref.options and ref.options.uploads:
            reason = f"has uploaded files, which need the volume {CODE_VOLUME} of its app"
            yield Problem(f"{reason}; order it with workloadmanager up", ref.path)
