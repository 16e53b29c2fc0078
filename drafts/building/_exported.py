"""Reads an image from podman without its unchanged layers, which would take most of the time of a small edit.

podman leaves out each blob for which an OCI folder has a file already. So an empty file stands for each layer whose
size this computer remembers, until a node asks for that layer.
"""

import json
import shutil
import weakref
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import platformdirs

from ._saved import CHUNK

_LARGE = 2**20  # bytes; a smaller layer is exported too quickly to be worth remembering


class ExportedLayers:
    """The layers of a podman image, exported for upload to a temporary OCI folder that is removed with this object.

    Args:
        inspected: what ``podman image inspect`` says of the image.
        export: writes the image into a folder, uncompressed.
    """

    def __init__(self, inspected: Mapping[str, Any], export: Callable[[Path], None]) -> None:
        self._export = export
        self._folder = Path(mkdtemp(prefix="workloadmanager-image-"))
        weakref.finalize(self, shutil.rmtree, self._folder, ignore_errors=True)
        self._blobs = self._folder / "blobs/sha256"
        self._blobs.mkdir(parents=True)
        digests = inspected["RootFS"].get("Layers") or ()
        self.sizes = {digest: size for digest in digests if (size := _recall_size(digest))}
        self._skipped = set(self.sizes)
        for digest in self._skipped:
            self._locate(digest).touch()
        export(self._folder)
        for digest in set(digests) - self._skipped:
            self.sizes[digest] = self._locate(digest).stat().st_size
            _remember_size(digest, self.sizes[digest])
        self.config = self._read_config(inspected)

    def prepare(self, digests: Collection[str]) -> None:
        """Export those of some layers that were left out."""
        wanted = self._skipped.intersection(digests)
        if not wanted:
            return
        for digest in wanted:
            self._locate(digest).unlink(missing_ok=True)
        self._export(self._folder)
        self._skipped -= wanted

    def read(self, digest: str) -> Iterator[bytes]:
        """Yield the content of a prepared layer."""
        with self._locate(digest).open("rb") as file:
            while chunk := file.read(CHUNK):
                yield chunk

    def _read_config(self, inspected: Mapping[str, Any]) -> bytes:
        """Return the configuration with its ``HEALTHCHECK``, which the export drops, and which a node reads."""
        (listed,) = json.loads((self._folder / "index.json").read_bytes())["manifests"]
        manifest = json.loads(self._locate(listed["digest"]).read_bytes())
        config = json.loads(self._locate(manifest["config"]["digest"]).read_bytes())
        if check := inspected.get("Healthcheck") or inspected["Config"].get("Healthcheck"):
            config["config"]["Healthcheck"] = check
        return json.dumps(config, sort_keys=True).encode()

    def _locate(self, digest: str) -> Path:
        return self._blobs / digest.removeprefix("sha256:")


def _locate_size(digest: str) -> Path:
    folder = platformdirs.user_cache_path("workloadmanager", appauthor=False)
    return folder / "layer-sizes" / digest.removeprefix("sha256:")


def _recall_size(digest: str) -> int:
    """Return the bytes of a layer; 0 if they are not known. A file that was cut short is no valid JSON."""
    try:
        return int(json.loads(_locate_size(digest).read_bytes())["size"])
    except OSError, ValueError, LookupError, TypeError:
        return 0


def _remember_size(digest: str, size: int) -> None:
    if size < _LARGE:
        return
    file = _locate_size(digest)
    with suppress(OSError):  # the next export only takes longer
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps({"size": size}), encoding="ascii")
