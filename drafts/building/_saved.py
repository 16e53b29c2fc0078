"""Reads what ``docker save`` or ``podman save`` writes, for an upload to a node."""

import gzip
import hashlib
import json
import tarfile
import weakref
import zlib
from collections.abc import Collection, Iterable, Iterator
from pathlib import PurePosixPath
from typing import IO, Final

from ...errors import Conflict, Unavailable, in_words
from ...rules.hosting._uploads import MAX_LAYERS, Blob, ImageManifest
from ..inputs._site_syntax import tcp_ports_in

_CHUNK = 2**18  # bytes
_LAYER_TYPE: Final = "application/vnd.oci.image.layer.v1.tar"
_GZIP = b"\x1f\x8b"
_COMPRESSION_LEVEL = 3  # higher ones are slower than many lines, and save little
_DAMAGE = (OSError, EOFError, ValueError, LookupError, TypeError, tarfile.TarError, zlib.error)


class SavedImage:
    """An image in an archive. The file is closed when nothing refers to the image any more.

    Attributes:
        manifest: lists its blobs, uncompressed.
        ports: the TCP ports that it exposes.
        folders: its ``VOLUME`` folders.
    """

    def __init__(self, file: IO[bytes]) -> None:
        weakref.finalize(self, file.close)
        self._members = dict[str, str]()  # the name of each blob in the archive, by its digest
        try:
            file.seek(0)
            self._archive = tarfile.TarFile(fileobj=file)
            (listed,) = json.loads(b"".join(self._read("manifest.json")))
            config = json.loads(b"".join(self._read(listed["Config"])))
            layers = config["rootfs"]["diff_ids"]
            self.manifest = self._make_manifest(listed["Config"], listed["Layers"], layers)
        except _DAMAGE as error:
            raise Unavailable(f"the saved image cannot be read: {in_words(error)}") from error
        if layers != [layer.digest for layer in self.manifest.layers]:
            raise Conflict("the saved image has a layer that is damaged, or compressed with zstd; give --registry")
        if len(layers) > MAX_LAYERS:
            raise Conflict(f"the image has {len(layers)} layers, and a node takes {MAX_LAYERS}; join some of its steps")
        settings = config.get("config") or {}
        self.ports = tcp_ports_in(settings.get("ExposedPorts") or ())
        self.folders = tuple(settings.get("Volumes") or ())

    def compress(self, digests: Iterable[str]) -> Iterator[bytes]:
        """Yield some blobs, one after the other, as one zlib stream."""
        compressor = zlib.compressobj(_COMPRESSION_LEVEL)
        for digest in digests:
            yield from map(compressor.compress, self._read(self._members[digest]))
        yield compressor.flush()

    def _make_manifest(self, config: str, members: Iterable[str], layers: Collection[str]) -> ImageManifest:
        return ImageManifest(
            Blob("application/vnd.oci.image.config.v1+json", *self._index(config)),
            tuple(Blob(_LAYER_TYPE, *self._index_layer(member, layers)) for member in members),
        )

    def _index_layer(self, member: str, layers: Collection[str]) -> tuple[str, int]:
        """Do as `_index`, but read no file that the builder has named after its digest. The node verifies it."""
        digest = f"sha256:{PurePosixPath(member).stem}"
        entry = self._archive.getmember(member)
        if digest not in layers or not entry.isfile():
            return self._index(member)
        self._members[digest] = member
        return digest, entry.size

    def _index(self, member: str) -> tuple[str, int]:
        """Remember a blob, and return its digest and its size."""
        content = hashlib.sha256()
        size = 0
        for chunk in self._read(member):
            content.update(chunk)
            size += len(chunk)
        digest = f"sha256:{content.hexdigest()}"
        self._members[digest] = member
        return digest, size

    def _read(self, member: str) -> Iterator[bytes]:
        """Yield the content of a file in the archive. Docker with containerd's image store compresses its layers."""
        file = self._archive.extractfile(member)
        if file is None:
            raise KeyError(member)
        is_compressed = file.read(len(_GZIP)) == _GZIP
        file.seek(0)
        read = gzip.GzipFile(fileobj=file, mode="rb").read if is_compressed else file.read
        while chunk := read(_CHUNK):
            yield chunk
