"""Computes the digests of a project's files. As git does, it reads only those whose size or times have changed."""

import hashlib
import time
from contextlib import suppress
from pathlib import Path

import msgspec
import platformdirs

from ...common.private_files import replace_private_file
from ...rules.reservation._files import FileHash
from ..compose._folder import Folder, LocalFile
from ._key_files import MAX_KEY_BYTES, KeyDetector

CHUNK = 2**20  # bytes
_SETTLING_TIME = 2 * 10**9  # nanoseconds; on some file systems, an edit within these leaves the times as they are

_Known = dict[str, tuple[int, tuple[int, int, int], str]]
"""The size, the stamp and the digest of files, by their names."""


class DigestCache:
    """A cache on disk of the content hashes of a Compose project's files, so that unchanged ones are not read.

    The digests of the files in one project's folder. Call `save` at the end.
    """

    def __init__(self, folder: Folder, detector: KeyDetector) -> None:
        self._folder = folder
        self._detector = detector
        self._settled = time.time_ns() - _SETTLING_TIME
        self._earlier: _Known = {}
        self._used: _Known = {}
        if folder.path:
            with suppress(OSError, msgspec.DecodeError):
                self._earlier = msgspec.msgpack.decode(_locate(folder.path).read_bytes(), type=_Known)

    def compute(self, file: LocalFile, *, may_be_key: bool) -> str:
        """Return the digest of a file; empty if it has a private key, and ``may_be_key`` is false."""
        known = self._used.get(file.name) or self._earlier.get(file.name)
        if known and known[0] == file.size and known[1] == file.stamp:
            self._used[file.name] = known
            return known[2]
        hashed = FileHash(file.mode)
        with self._folder.open(file.name) as stream:
            hashed.update(head := stream.read(MAX_KEY_BYTES + 1))
            while chunk := stream.read(CHUNK):
                hashed.update(chunk)
        if len(head) <= MAX_KEY_BYTES and self._detector.is_key(file.name, head):
            return hashed.digest if may_be_key else ""
        if max(file.stamp[:2]) < self._settled:
            self._used[file.name] = (file.size, file.stamp, hashed.digest)
        return hashed.digest

    def save(self) -> None:
        """Remember them for the next time, as far as this computer has a cache."""
        if self._folder.path and self._used != self._earlier:
            with suppress(OSError):
                cache = _locate(self._folder.path)
                cache.parent.mkdir(parents=True, exist_ok=True)
                replace_private_file(cache, msgspec.msgpack.encode(self._used))


def _locate(project: Path) -> Path:
    name = hashlib.sha256(bytes(project)).hexdigest()[:32]
    return platformdirs.user_cache_path("workloadmanager", appauthor=False) / "digests" / name
