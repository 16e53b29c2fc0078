"""The index of an uploaded folder, and the digests by which both sides recognise a customer's files."""

import hashlib
import stat
from typing import Annotated, NamedTuple

import msgspec

from ._options import EmbeddedFile

MAX_PROJECT_FILES = 100_000  # in the mounted folders of a project, with the folders among them
MAX_PROJECT_BYTES = 4 * 2**30
MAX_INDEX_BYTES = 24 * 2**20
BLOCK_SIZE = 4096  # the bytes that even a small file takes on a disk
LENGTH_BYTES = 8  # of the number that precedes each file in an upload


class FileVersion(NamedTuple):
    """The content digest and the permission bits of one version of a customer's uploaded file."""

    digest: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{32}\Z")]  # from `FileHash`
    mode: Annotated[int, msgspec.Meta(ge=0, le=0o777)]


class FolderIndex(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The index of a folder that a customer uploads: its files by path. A single file has the path `SINGLE_FILE`."""

    salt: str  # so that no reader of the signed digest can guess a password in a file
    files: dict[str, FileVersion]
    folders: tuple[str, ...] = ()  # the empty ones

    def encode(self) -> bytes:
        """Return it as JSON. The customer signs the digest of that, and uploads the files in its order."""
        return msgspec.json.encode(self)


def digest_index(text: bytes) -> str:
    """Return the digest of an encoded `FolderIndex`, as the option ``uploads`` has it."""
    return f"sha256:{hashlib.sha256(text).hexdigest()}"


class FileHash:
    """Computes the digest of the content of a file, and of whether it is executable. Volumes store these digests."""

    def __init__(self, mode: int) -> None:
        self._hash = hashlib.sha256(b"%o:" % (mode & stat.S_IXUSR))
        self.update = self._hash.update

    @property
    def digest(self) -> str:
        return self._hash.hexdigest()[:32]


def describe_file(file: EmbeddedFile) -> FileVersion:
    """Return the version of a file whose content is in memory."""
    hashed = FileHash(file.mode)
    hashed.update(file.content)
    return FileVersion(hashed.digest, file.mode & 0o777)


def get_default_mode(mode: int) -> int:
    """Return the mode that git gives a file, and that releases up to 0.22 have sent."""
    return 0o755 if mode & stat.S_IXUSR else 0o644


def is_private(mode: int) -> bool:
    """Return whether other users cannot read a file."""
    return not mode & stat.S_IROTH
