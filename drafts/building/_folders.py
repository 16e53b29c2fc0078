"""Prepares the mounted folders that are too large to be sealed for their upload."""

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from compression import zstd
from dataclasses import dataclass

from ...common.words import brief
from ...errors import Conflict, InputError, printable
from ...rules import EmbeddedFile
from ...rules.reservation._files import (
    BLOCK_SIZE,
    LENGTH_BYTES,
    MAX_INDEX_BYTES,
    FileVersion,
    FolderIndex,
    describe_file,
    digest_index,
)
from ..compose import Project, Service
from ..compose._folder import Folder, LocalFile
from ..compose._project import FolderUpload
from ._digests import CHUNK, DigestCache
from ._key_files import KeyDetector, note_withheld_key

_COMPRESSION_LEVEL = 1  # higher ones are slower than a LAN, and most large files are compressed already


@dataclass(frozen=True)
class PackedFolder:
    """The local files of one bind mount, indexed and ready for their upload to a volume on the node."""

    service: str
    target: str
    upload: FolderUpload
    versions: Mapping[str, FileVersion]  # by path, in the order of the index
    index: bytes
    digest: str
    _folder: Folder

    @property
    def size(self) -> int:
        """The bytes that its files take on a disk."""
        return sum(self.measure(path) + BLOCK_SIZE for path in self.versions)

    def measure(self, path: str) -> int:
        """Return the bytes of a file; 0 for one that only the node has."""
        file = self.upload.files[path]
        return file.size if isinstance(file, LocalFile) else len(file.content) if isinstance(file, EmbeddedFile) else 0

    def list_changed(self) -> list[str]:
        """Return the paths of the files that the volume has not got in this version."""
        return [path for path, version in self.versions.items() if self.upload.sent.get(path) != version]

    def compress_index(self) -> Iterator[bytes]:
        return _compress([self.index])

    def compress_files(self, paths: Iterable[str]) -> Iterator[bytes]:
        """Return some files as one zstd stream, each after its length."""
        return _compress(chunk for path in paths for chunk in self._read(path))

    def _read(self, path: str) -> Iterator[bytes]:
        file = self.upload.files[path]
        yield self.measure(path).to_bytes(LENGTH_BYTES)
        if isinstance(file, EmbeddedFile):
            yield file.content
        elif isinstance(file, LocalFile):
            remaining = file.size
            with self._folder.open(file.name) as stream:
                while remaining and (chunk := stream.read(min(remaining, CHUNK))):
                    remaining -= len(chunk)
                    yield chunk
            if remaining:
                raise Conflict(printable(f"{file.name} has changed since you have signed"))
        else:
            label = f"{self.service}:{self.target}/{path}"
            advice = f"deploy from a computer that has it, or give --delete-data {label}"
            raise Conflict(printable(f"neither this computer nor the node can provide {label}; {advice}"))


def pack_folders(project: Project, folder: Folder, seed: bytes, detector: KeyDetector) -> list[PackedFolder]:
    """Give the services of a project the digests of their uploads, and return these. ``seed`` is the customer's."""
    if not any(service.uploads for service in project.services.values()):
        return []
    salt = hashlib.blake2b(key=seed, digest_size=16, person=b"folders").hexdigest()
    digests = DigestCache(folder, detector)
    packed = []
    for service in project.services.values():
        for target, upload in service.uploads.items():
            versions = dict(_list_versions(project, service, target, digests))
            index = FolderIndex(salt, versions, tuple(upload.folders)).encode()
            if len(index) > MAX_INDEX_BYTES:
                reason = f"the names of the files in {brief(upload.written)} take more than {MAX_INDEX_BYTES >> 20} MiB"
                raise InputError(f"{reason}; fill a named volume with cp")
            digest = service.settings.setdefault("uploads", {})[target] = digest_index(index)
            packed.append(PackedFolder(service.name, target, upload, versions, index, digest, folder))
    digests.save()
    return packed


def _list_versions(
    project: Project, service: Service, target: str, digests: DigestCache
) -> Iterator[tuple[str, FileVersion]]:
    """Yield the files of an upload by their sorted paths, without the private keys in a folder."""
    is_named = target in service.single_files
    for path, file in sorted(service.uploads[target].files.items()):
        if not isinstance(file, LocalFile):
            yield path, describe_file(file) if isinstance(file, EmbeddedFile) else file
        elif digest := digests.compute(file, may_be_key=is_named):
            yield path, FileVersion(digest, file.mode)
        else:
            note_withheld_key(project, service, f"{target}/{path}")


def _compress(chunks: Iterable[bytes]) -> Iterator[bytes]:
    compressor = zstd.ZstdCompressor(_COMPRESSION_LEVEL)
    yield from filter(None, map(compressor.compress, chunks))
    yield compressor.flush()
