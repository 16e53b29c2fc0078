"""The requests that the tools send to a node over SSH (``docs/logs.md``), as JSON in a session's command.

A node that refuses a request ends the session with an SSH exit signal: its name is the error's ``kind``, and it carries
the message. So refusals never mix with the output and the exit status of a customer's command.
"""

from typing import Annotated, Any, NamedTuple

import msgspec

from ..errors import Conflict, InputError, NotFound, Overloaded, PermissionDenied, Unavailable, WorkloadManagerError
from ..rules.hosting._uploads import ImageManifest
from ..rules.reservation._files import FileVersion

FEATURE = "ssh"
NETWORK_PORT = 2222
"""Where a node listens at its address in each network, whatever its public port is."""
USER = r"\w[\w.-]{0,63}(:\w[\w.-]{0,63})?"  # with a group, by names or numbers
VARIABLE = r"[A-Za-z_][A-Za-z0-9_.-]*"
VALUE = r"[^\0\r\n\ud800-\udfff]*"  # podman reads variables from the lines of a file
MAX_REQUEST = 100_000  # bytes
ALGORITHMS: dict[str, Any] = {
    "kex_algs": "*25519-sha256",
    "encryption_algs": "aes256-gcm@openssh.com",
    "compression_algs": "none",
}

SERVER_NAME = "workloadmanager"
REVISION = 2
"""Counts the releases that have added requests or fields. From 2 on, it ends the SSH banner of a node."""
"""How a node begins that error. Released nodes send no other sign of it."""
_ERRORS = {error.kind: error for error in (Conflict, InputError, NotFound, Overloaded, PermissionDenied, Unavailable)}
_SSH_KEY = b"\0\0\0\x0bssh-ed25519\0\0\0\x20"

Variables = dict[
    Annotated[str, msgspec.Meta(pattern=rf"\A{VARIABLE}\Z")], Annotated[str, msgspec.Meta(pattern=rf"\A{VALUE}\Z")]
]


class _Request(msgspec.Struct, frozen=True, tag=str.lower, forbid_unknown_fields=True, omit_defaults=True):
    """The base of the requests that a customer sends to a node over SSH.

    A field that a node does not know is refused, never ignored.
    """


class Exec(_Request, frozen=True):
    """An SSH request to run a command in a container; without one, a shell."""

    argv: tuple[bytes, ...] = ()
    user: Annotated[str, msgspec.Meta(pattern=rf"\A({USER})?\Z")] = ""
    env: Variables = {}
    workdir: bytes = b""


class Run(_Request, frozen=True):
    """An SSH request to run a one-off command in a service's container, for ``workloadmanager run``.

    Runs a command behind the container's entry point, or behind ``entrypoint``; also if its program does not run.
    """

    argv: tuple[bytes, ...] = ()
    user: Annotated[str, msgspec.Meta(pattern=rf"\A({USER})?\Z")] = ""
    entrypoint: bytes = b""
    env: Variables = {}
    workdir: bytes = b""


class Logs(_Request, frozen=True):
    """An SSH request for the logs of a container: all, or the last lines."""

    lines: Annotated[int, msgspec.Meta(ge=0)] = 0
    follow: bool = False
    timestamps: bool = False
    since: Annotated[int, msgspec.Meta(ge=0)] = 0  # nanoseconds of Unix time


class Restart(_Request, frozen=True):
    """An SSH request to restart a container. The reply comes when the container runs again."""


class Export(_Request, frozen=True):
    """An SSH request for the content of a container's folder, as tar."""

    path: bytes
    pause: bool = False
    only: tuple[bytes, ...] | None = None  # the names of some of its entries; with none, this only tests the folder
    with_logs: bool = False  # if its one entry is a database, the logs follow, and the container is paused meanwhile


class Import(_Request, frozen=True):
    """An SSH request to import a tar archive into a container.

    Unpacks its input into a folder. With ``stop``, the container's program is stopped meanwhile.
    """

    path: bytes
    stop: bool = False
    replace: bool = False  # whether the other files of the folder are deleted, once all of the input has arrived
    quiet: bool = False  # for cp: the other files go unnamed, and no file replaces one of another kind


class Compare(_Request, frozen=True):
    """An SSH request to check whether a tar import would replace a container's file by a folder, or the like.

    Fails if its input, an archive whose files can be empty, would replace a file by one of another kind.
    """

    path: bytes


class Resolve(_Request, frozen=True):
    """An SSH request to resolve all symbolic links of a path in a container."""

    path: bytes


class Fill(_Request, frozen=True):
    """An SSH request to fill a volume of a new app with its data from Docker.

    Empties a folder on a volume, and unpacks its input there. Only an app that awaits its data allows this.
    """

    path: bytes
    revision: int  # the current one; a later one ends the tool


class Usage(_Request, frozen=True):
    """An SSH request for the processor, memory and disk that a container uses: a `UsageReport`, as JSON."""


class Top(_Request, frozen=True):
    """An SSH request for the processes of a container: a JSON list with each `Process`."""


class Written(_Request, frozen=True):
    """An SSH request for the files that a container has written outside its volumes.

    Writes a JSON list with examples of the files that a container has written in a folder, and not to a volume.
    """

    path: bytes
    ignored: tuple[str, ...] = ()  # the endings of the names of files and folders that do not count


class Survey(_Request, frozen=True):
    """An SSH request to list the project files in a container's volume. The reply is a `SurveyReport`, as JSON."""

    path: bytes


class FindClashes(_Request, frozen=True):
    """An SSH request to list the files in a volume where a deploy would overwrite what the app has written.

    Reads the digests of new files by their paths in the volume at a mount point, as JSON.

    Writes a JSON list of the paths at which they would replace what a program has written.
    """

    path: bytes


class Backup(_Request, frozen=True):
    """An SSH request to take a backup snapshot of an app now.

    In a backup container: takes a snapshot that begins after this request, and writes that `Snapshot` as JSON.
    """


class Offer(_Request, frozen=True):
    """An SSH request that prepares a node for the upload of an image, and asks which layers the node lacks.

    In a code volume: makes room for an image of a ``revision``, and writes a JSON list of its missing blobs.
    """

    manifest: ImageManifest
    revision: int


class Upload(_Request, frozen=True):
    """An SSH request that uploads the layers of an image.

    After `Offer`: reads these ``blobs`` as one zlib stream. Now and then, it writes a line with the bytes so far.
    """

    manifest: ImageManifest
    revision: int
    blobs: tuple[str, ...]


class OfferFolder(_Request, frozen=True):
    """An SSH request that prepares a node for the upload of a project's folder, and asks which files it lacks.

    In a code volume: reads the `FolderIndex` of a ``revision`` as a zstd stream, and makes room for its files.

    Writes a digit for each file of the index: 1 if its content has to be uploaded, and otherwise 0.
    """

    digest: str
    revision: int
    size: int  # the bytes of its files on a disk


class UploadFolder(_Request, frozen=True):
    """An SSH request that uploads to a node the files of a project's folder that a service mounts.

    After `OfferFolder`: reads those files as one zstd stream, each after its length. It writes as `Upload` does.
    """

    digest: str
    revision: int


UploadRequest = Offer | Upload | OfferFolder | UploadFolder

Request = (
    Exec
    | Run
    | Logs
    | Restart
    | Export
    | Import
    | Compare
    | Resolve
    | Fill
    | Usage
    | Top
    | Written
    | Survey
    | FindClashes
    | Backup
    | UploadRequest
)


class UsageAmount(msgspec.Struct, frozen=True, omit_defaults=True):
    """A container's use of one resource, with the limit: in cores, bytes or files."""

    used: int | float
    limit: int | float
    shared: bool = False  # whether it has no limit of its own, so that this is the one of all apps on its node


class UsageReport(msgspec.Struct, frozen=True):
    """A node's reply with the processor, memory and disk that a container uses, and their limits."""

    running: bool
    cores: UsageAmount
    memory: UsageAmount
    disks: dict[str, UsageAmount]  # by mount point; / is its root file system
    files: dict[str, UsageAmount] = {}  # likewise; older nodes do not count them


class SurveyReport(msgspec.Struct, frozen=True):
    """A node's reply that lists the files that the customer sent to a volume, and says if it has other data."""

    sent: dict[str, FileVersion]  # those that the customer has sent last for this service, by their paths in it
    has_data: bool  # whether it has other files with content


class Process(msgspec.Struct, frozen=True):
    """One row of a container's process list: PID and UID inside the container, memory and command."""

    pid: int
    uid: int
    memory: int  # resident bytes
    command: str


class Hop(NamedTuple):
    """One SSH login on the route to a node. A route has one hop, or two if it goes through a jump host."""

    host: str
    port: int
    node_id: str
    user: str  # the global id of a workload on that node


def read_revision(banner: str) -> int:
    """Return the `REVISION` that a node names in its SSH banner."""
    number = banner.partition(f"{SERVER_NAME}_")[2]
    return int(number) if number.isdecimal() else 1


def error_of(kind: str, message: str, revision: int) -> WorkloadManagerError:
    """Return the exception for the error that a node with some `REVISION` has sent."""
    if kind == InputError.kind and revision < REVISION:
        message += "; its node has an older version, which its farmer may have to upgrade for this"
    return _ERRORS.get(kind, Unavailable)(message)


def key_data(public_key: bytes) -> bytes:
    """Return an ed25519 public key in SSH's wire format."""
    return _SSH_KEY + public_key
