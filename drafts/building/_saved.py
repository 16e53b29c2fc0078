"""Reads what ``docker save`` or ``podman save`` writes, for an upload to a node."""

import gzip
import hashlib
import json
import tarfile
import weakref
import zlib
from collections.abc import Callable, Collection, Iterable, Iterator
from compression import zstd
from contextlib import contextmanager
from pathlib import PurePosixPath
from typing import IO, Final, Protocol

from ...errors import Conflict, Unavailable, in_words
from ...rules.hosting._uploads import MAX_LAYERS, Blob, ImageManifest
from ..inputs._site_syntax import tcp_ports_in

CHUNK = 2**18  # bytes

_CONFIG_TYPE: Final = "application/vnd.oci.image.config.v1+json"
_LAYER_TYPE: Final = "application/vnd.oci.image.layer.v1.tar"
_GZIP = b"\x1f\x8b"
_ZSTD = b"\x28\xb5\x2f\xfd"
_COMPRESSION_LEVEL = 3  # higher ones are slower than many lines, and save little
_DAMAGE = (OSError, EOFError, ValueError, LookupError, TypeError, tarfile.TarError, zlib.error, zstd.ZstdError)


class Layers(Protocol):
    """The interface for reading a local container image's configuration and uncompressed layers, to upload them."""

    config: bytes
    sizes: dict[str, int]  # the bytes of each layer, by its digest

    def prepare(self, digests: Collection[str]) -> None:
        """Make some layers ready to be read."""

    def read(self, digest: str) -> Iterator[bytes]:
        """Yield the content of a layer."""


class SavedImage:
    """A container image that is exported from docker or podman, and ready for its upload to a node.

    Attributes:
        manifest: lists its blobs, uncompressed.
        ports: the TCP ports that it exposes.
        folders: its ``VOLUME`` folders.
    """

    def __init__(self, layers: Layers) -> None:
        self._layers = layers
        config = json.loads(layers.config)
        digests = config["rootfs"]["diff_ids"]
        if set(digests) != layers.sizes.keys():
            raise Conflict("the saved image has a damaged layer; build it again with --pull, or give --registry")
        if len(digests) > MAX_LAYERS:
            reason = f"the image has {len(digests)} layers, and a node takes {MAX_LAYERS}"
            raise Conflict(f"{reason}; join some of its steps")
        self.manifest = ImageManifest(
            Blob(_CONFIG_TYPE, f"sha256:{hashlib.sha256(layers.config).hexdigest()}", len(layers.config)),
            tuple(Blob(_LAYER_TYPE, digest, layers.sizes[digest]) for digest in digests),
        )
        settings = config.get("config") or {}
        self.ports = tcp_ports_in(settings.get("ExposedPorts") or ())
        self.folders = tuple(settings.get("Volumes") or ())

    def compress(self, digests: Collection[str]) -> Iterator[bytes]:
        """Return some blobs, one after the other, as one zlib stream. The builder has done its part by then."""
        self._layers.prepare(digests)
        return self._compress(digests)

    def _compress(self, digests: Iterable[str]) -> Iterator[bytes]:
        compressor = zlib.compressobj(_COMPRESSION_LEVEL)
        for digest in digests:
            if digest == self.manifest.config.digest:
                yield compressor.compress(self._layers.config)
            else:
                yield from map(compressor.compress, self._layers.read(digest))
        yield compressor.flush()


@contextmanager
def explaining_damage() -> Iterator[None]:
    """Turn each failure to read what a builder has written into `Unavailable`."""
    try:
        yield
    except _DAMAGE as error:
        raise Unavailable(f"the saved image cannot be read: {in_words(error)}") from error


def read_archive(file: IO[bytes]) -> SavedImage:
    """Return the image in an archive. The file is closed when nothing refers to the image any more."""
    with explaining_damage():
        layers = _ArchivedLayers(file)
    return SavedImage(layers)


class _ArchivedLayers:
    """The layers of an image in an archive of ``docker save``."""

    def __init__(self, file: IO[bytes]) -> None:
        weakref.finalize(self, file.close)
        self._members = dict[str, str]()  # the name of each layer in the archive, by its digest
        file.seek(0)
        self._archive = tarfile.TarFile(fileobj=file)
        (listed,) = json.loads(b"".join(self._read("manifest.json")))
        self.config = b"".join(self._read(listed["Config"]))
        digests = json.loads(self.config)["rootfs"]["diff_ids"]
        self.sizes = dict(self._index_layer(member, digests) for member in listed["Layers"])

    def prepare(self, digests: Collection[str]) -> None:
        """Do nothing, as an archive has all layers."""

    def read(self, digest: str) -> Iterator[bytes]:
        return self._read(self._members[digest])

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
        beginning = file.read(len(_ZSTD))
        file.seek(0)
        read: Callable[[int], bytes]
        if beginning == _ZSTD:
            read = zstd.ZstdFile(file).read
        else:
            read = gzip.GzipFile(fileobj=file, mode="rb").read if beginning.startswith(_GZIP) else file.read
        while chunk := read(CHUNK):
            yield chunk
