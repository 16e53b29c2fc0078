"""The images in a code volume: a file for each manifest and each blob, named after its digest.

A customer can put anything into her volume, for example by a restore. So no symbolic link is followed, and each blob is
verified before it is used. A deploy reads only the blobs that have changed since the agent last verified them.
"""

import hashlib
import json
import os
import re
import shutil
import stat
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from io import BytesIO
from pathlib import Path
from typing import BinaryIO

import msgspec

from ...common.private_files import sync
from ...common.words import size
from ...errors import Conflict
from ...rules.hosting._uploads import CODE_VOLUME, ImageManifest
from ..system._pool import MAKE_ROOM

Read = Callable[[int], bytes]
"""Returns up to that many bytes, and none at the end."""

_BLOB_NAME = re.compile("[0-9a-f]{64}")
_MANIFEST_SUFFIX = ".manifest"
_PARTIAL = "partial"  # the file that is being received
_CHUNK = 2**20  # bytes, as are the next three
_MAX_MANIFEST = 2**16
_MAX_CONFIG = 4 * 2**20
_SPARE = 2 * 2**20  # for the manifest, and for the last blocks of files
_MAX_IMAGES = 512


class DamagedBlob(Exception):
    """Raised when an uploaded file is missing, is no regular file, or does not match the digest in its name."""


def name_manifest(digest: str) -> str:
    """Return the name of the file with the manifest of an image."""
    return f"{_name_blob(digest)}{_MANIFEST_SUFFIX}"


def _name_blob(digest: str) -> str:
    return digest.removeprefix("sha256:")


@dataclass(frozen=True, slots=True)
class ImageStore:
    """The content-addressed storage on a node for the container images that a customer has uploaded.

    New files get the UID ``_owner``. One thread at a time may add files.
    """

    _folder: Path
    _owner: int
    _is_pooled: bool = False
    _verified: dict[str, tuple[int, int]] = field(default_factory=dict)  # the inode and the ctime of blobs, by name

    def list_images(self) -> dict[str, int]:
        """Return the bytes of each complete image, by its digest. This reads no blob."""
        complete = filter(self._is_complete, self._list_manifests())
        return {manifest.digest: sum(manifest.sizes.values()) for manifest in complete}

    def has_intact(self, digest: str) -> bool:
        """Return whether an image is complete and undamaged. This reads all its blobs."""
        self._verified.clear()
        manifest = self._read_manifest(digest)
        return manifest is not None and not self.list_missing(manifest)

    def list_missing(self, manifest: ImageManifest) -> list[str]:
        """Return the digests of the blobs of an image that are missing or damaged."""
        missing = []
        for digest, length in manifest.sizes.items():
            try:
                self._open_blob(digest, length).close()
            except DamagedBlob:
                missing.append(digest)
        return missing

    def admit(self, manifest: ImageManifest, in_use: Collection[str], max_images: int) -> None:
        """Make room for an image, and store its manifest. The images that have been unused the longest go first.

        Raises:
            Conflict: it does not fit beside the images that are ``in_use``. Then no complete image is dropped.
        """
        others = [other for other in self._list_manifests() if other != manifest]
        needed = [other for other in others if other.digest in in_use]
        unused = [other for other in others if other not in needed and self._is_complete(other)]
        self._keep_only([manifest, *needed, *unused])
        room = shutil.disk_usage(self._folder).free + self._count_stored([manifest, *needed, *unused]) - _SPARE
        if (lacking := _count_bytes([manifest, *needed]) - room) > 0:
            amount = size(lacking / 2**20, "MiB")
            if self._is_pooled:
                raise Conflict(f"this image needs {amount} more space; {MAKE_ROOM}")
            raise Conflict(f"the volume {CODE_VOLUME} is {amount} too small for this image")
        staying = [manifest, *needed]
        for other in unused:
            if len(staying) < max_images and _count_bytes([*staying, other]) <= room:
                staying.append(other)
        self._keep_only(staying)
        for other in needed:
            os.utime(self._folder / name_manifest(other.digest), follow_symlinks=False)
        text = manifest.encode()
        self._write(name_manifest(manifest.digest), manifest.digest, len(text), BytesIO(text).read)

    def drop_unused(self, in_use: Collection[str]) -> None:
        """Delete all images that are not ``in_use``."""
        self._keep_only([manifest for manifest in self._list_manifests() if manifest.digest in in_use])

    def receive(self, digest: str, length: int, read: Read) -> None:
        """Store a blob of an admitted image, or raise `Conflict` if other bytes arrive."""
        self._write(_name_blob(digest), digest, length, read)

    @contextmanager
    def expose(self, digest: str, target: Path) -> Iterator[None]:
        """Verify an image, and let a new folder have it for ``podman pull dir:`` during a ``with`` block.

        podman reads no blob that it has already, perhaps from another customer. So all of them have to be here. The
        links lead to the verified files themselves, as their names can get another meaning at any time.
        """
        manifest = self._read_manifest(digest)
        if manifest is None:
            raise DamagedBlob(digest)
        with ExitStack() as stack:
            target.mkdir()
            for blob, length in manifest.sizes.items():
                file = stack.enter_context(self._open_blob(blob, length))
                if blob == manifest.config.digest:
                    _check_config(file.read(_MAX_CONFIG), manifest)
                (target / _name_blob(blob)).symlink_to(f"/proc/{os.getpid()}/fd/{file.fileno()}")
            (target / "manifest.json").write_bytes(manifest.encode())
            try:
                yield
            except Exception:
                self._verified.clear()  # podman may have found damage of the disk, which changes no ctime
                raise

    def _list_manifests(self) -> list[ImageManifest]:
        """Return the valid manifests, the last used first."""
        times = {}
        for path in self._folder.glob(f"*{_MANIFEST_SUFFIX}"):
            with suppress(FileNotFoundError):
                times[f"sha256:{path.stem}"] = path.lstat().st_mtime_ns
        digests = sorted(times, key=times.__getitem__, reverse=True)[:_MAX_IMAGES]
        return [manifest for manifest in map(self._read_manifest, digests) if manifest]

    def _read_manifest(self, digest: str) -> ImageManifest | None:
        with suppress(DamagedBlob, ValueError), self._open(name_manifest(digest)) as file:
            manifest = msgspec.json.decode(file.read(_MAX_MANIFEST), type=ImageManifest)
            fits = _count_bytes([manifest]) <= shutil.disk_usage(self._folder).total  # sparse files can be larger
            if fits and manifest.digest == digest:
                return manifest
        return None

    def _is_complete(self, manifest: ImageManifest) -> bool:
        return all(self._has_blob(digest, length) for digest, length in manifest.sizes.items())

    def _count_stored(self, manifests: Collection[ImageManifest]) -> int:
        sizes = _merge_sizes(manifests)
        stored = sum(length for digest, length in sizes.items() if self._has_blob(digest, length))
        return min(stored, shutil.disk_usage(self._folder).used)  # a restore leaves holes in files

    def _has_blob(self, digest: str, length: int) -> bool:
        with suppress(FileNotFoundError):
            status = (self._folder / _name_blob(digest)).lstat()
            return stat.S_ISREG(status.st_mode) and status.st_size == length
        return False

    def _open(self, name: str) -> BinaryIO:
        """Open a regular file. Anything else raises `DamagedBlob`."""
        try:
            handle = os.open(self._folder / name, os.O_PATH | os.O_NOFOLLOW)
        except FileNotFoundError as error:
            raise DamagedBlob(name) from error
        try:
            if not stat.S_ISREG(os.fstat(handle).st_mode):
                raise DamagedBlob(name)
            return Path(f"/proc/self/fd/{handle}").open("rb")
        finally:
            os.close(handle)

    def _open_blob(self, digest: str, length: int) -> BinaryIO:
        """Open and verify a blob, or raise `DamagedBlob`. One with a wrong hash is deleted."""
        name = _name_blob(digest)
        with ExitStack() as stack:
            file = stack.enter_context(self._open(name))
            status = os.fstat(file.fileno())
            if status.st_size != length:
                raise DamagedBlob(name)
            stamp = (status.st_ino, status.st_ctime_ns)
            if self._verified.get(name) != stamp and _compute_hash(file.read, length) != name:
                (self._folder / name).unlink(missing_ok=True)
                raise DamagedBlob(name)
            self._verified[name] = stamp
            file.seek(0)
            stack.pop_all()
            return file

    def _write(self, name: str, digest: str, length: int, read: Read) -> None:
        partial = self._folder / _PARTIAL
        content = hashlib.sha256()
        try:
            with partial.open("xb") as file:
                os.fchown(file.fileno(), self._owner, self._owner)
                for chunk in read_chunks(read, length):
                    content.update(chunk)
                    file.write(chunk)
                if file.tell() < length:
                    raise Conflict("the upload has ended too early")
                if content.hexdigest() != _name_blob(digest):
                    raise Conflict(f"the upload is damaged: {digest[:19]} is not what you have signed")
                file.flush()
                os.fsync(file.fileno())
            partial.replace(self._folder / name)
            sync(self._folder)
        finally:
            partial.unlink(missing_ok=True)

    def _keep_only(self, manifests: Collection[ImageManifest]) -> None:
        """Delete all other manifests and blobs, and what a crash has left."""
        staying = {name_manifest(manifest.digest) for manifest in manifests}
        staying.update(map(_name_blob, _merge_sizes(manifests)))
        for path in self._folder.iterdir():
            is_own = path.name == _PARTIAL or _BLOB_NAME.fullmatch(path.name.removesuffix(_MANIFEST_SUFFIX))
            if is_own and path.name not in staying:
                path.unlink(missing_ok=True)
                self._verified.pop(path.name, None)
        sync(self._folder)  # ext4 reuses the blocks only after that


def read_chunks(read: Read, length: int) -> Iterator[bytes]:
    """Yield up to ``length`` bytes."""
    while length and (chunk := read(min(length, _CHUNK))):
        length -= len(chunk)
        yield chunk


def _compute_hash(read: Read, length: int) -> str:
    content = hashlib.sha256()
    for chunk in read_chunks(read, length):
        content.update(chunk)
    return content.hexdigest()


def _merge_sizes(manifests: Collection[ImageManifest]) -> dict[str, int]:
    return {digest: length for manifest in manifests for digest, length in manifest.sizes.items()}


def _count_bytes(manifests: Collection[ImageManifest]) -> int:
    return sum(_merge_sizes(manifests).values())


def _check_config(config: bytes, manifest: ImageManifest) -> None:
    """Refuse a configuration that names other layers than its manifest. podman knows an image by its configuration."""
    is_signed = hashlib.sha256(config).hexdigest() == _name_blob(manifest.config.digest)
    with suppress(ValueError, LookupError, TypeError, RecursionError):
        if is_signed and json.loads(config)["rootfs"]["diff_ids"] == [layer.digest for layer in manifest.layers]:
            return
    raise RuntimeError("its configuration does not name the layers of its manifest")
