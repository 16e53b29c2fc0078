"""Container images as registries hold them, and small ones of busybox that take no time to make."""

import gzip
import hashlib
import io
import json
import platform
import shutil
import tarfile
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from pathlib import Path, PurePosixPath

from .hosts import run

MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
OCI_MANIFEST = "application/vnd.oci.image.manifest.v1+json"
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
_BLOB_TYPES = {
    MANIFEST: ("application/vnd.docker.image.rootfs.diff.tar.gzip", "application/vnd.docker.container.image.v1+json"),
    OCI_MANIFEST: ("application/vnd.oci.image.layer.v1.tar+gzip", "application/vnd.oci.image.config.v1+json"),
}
USERS = "root:x:0:0::/root:/bin/sh\nbaker:x:1000:1000::/tmp:/bin/sh\n"
GROUPS = "root:x:0:\nbaker:x:1000:\nstaff:x:50:\n"


def digest_of(content):
    """The name that registries give to some bytes."""
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


@dataclass(frozen=True)
class Layer:
    """A compressed tar archive, and the digest of the plain one."""

    content: bytes = field(repr=False)
    diff_id: str

    @classmethod
    def of(cls, archive):
        """Compress a tar archive."""
        return cls(gzip.compress(archive, 1, mtime=0), digest_of(archive))


def entry(content="", **facts):
    """A file for `layer`, with other attributes of `tarfile.TarInfo`: ``entry("text", uid=1000, mode=0o600)``."""
    return content.encode() if isinstance(content, str) else content, facts


def folder(**facts):
    """A folder for `layer`."""
    return entry(type=tarfile.DIRTYPE, **facts)


def layer(files):
    """Make a layer of texts and entries by their paths. All may read and run them; missing folders are added."""
    parents = {str(parent): folder() for path in files for parent in reversed(PurePosixPath(path).parents[:-1])}
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for path, file in (parents | files).items():
            content, facts = file if isinstance(file, tuple) else entry(file)
            header = tarfile.TarInfo(path.lstrip("/"))
            for name, value in {"size": len(content), "mode": 0o755, **facts}.items():
                setattr(header, name, value)
            tar.addfile(header, io.BytesIO(content))
    return Layer.of(archive.getvalue())


@dataclass(frozen=True)
class Image:
    """Layers, and settings with the names of the image specification, such as ``Cmd`` and ``User``."""

    layers: tuple[Layer, ...]
    settings: dict
    architecture: str = ARCHITECTURE
    media_type: str = MANIFEST
    listed_as: str = ""  # in an index, as amd64/v2; by default its architecture

    def but(self, files=None, **settings):
        """The image with more files, as for `layer`, and other settings."""
        layers = (*self.layers, layer(files)) if files else self.layers
        return replace(self, layers=layers, settings=self.settings | settings)

    @cached_property
    def blobs(self):
        """Its configuration and its layers, by their digests."""
        root = {"type": "layers", "diff_ids": [each.diff_id for each in self.layers]}
        whole = {"architecture": self.architecture, "os": "linux", "config": self.settings, "rootfs": root}
        whole["history"] = [{"created": "2026-01-01T00:00:00Z"} for _ in self.layers]  # builds on it need that
        return {digest_of(blob): blob for blob in (json.dumps(whole).encode(), *(one.content for one in self.layers))}

    @cached_property
    def manifest(self):
        """The list of its blobs."""
        kind, config_kind = _BLOB_TYPES[self.media_type]
        config, *layers = ({"mediaType": kind, "size": len(blob), "digest": name} for name, blob in self.blobs.items())
        config["mediaType"] = config_kind
        return json.dumps(
            {"schemaVersion": 2, "mediaType": self.media_type, "config": config, "layers": layers}
        ).encode()

    @property
    def digest(self):
        """The digest by which a registry knows it."""
        return digest_of(self.manifest)


def busybox(files=None, **settings):
    """An image of this machine's busybox, which serves its folder ``/srv``; with changes as for `Image.but`."""
    return _busybox().but(files, **settings)


@cache
def _busybox():
    program = Path(shutil.which("busybox"))
    applets = set(run(program, "--list").split()) - {"busybox"}
    links = {f"/bin/{name}": entry(type=tarfile.SYMTYPE, linkname="busybox") for name in sorted(applets)}
    files = {"/etc/passwd": USERS, "/etc/group": GROUPS, "/tmp": folder(mode=0o1777), "/srv": folder()}  # noqa: S108
    settings = {"Env": ["PATH=/bin"], "WorkingDir": "/srv", "Cmd": ["httpd", "-f", "-p", "80"]}
    settings["StopSignal"] = "SIGKILL"  # process 1 ignores SIGTERM unless it has a handler, and tests would wait
    return Image((layer({"/bin/busybox": program.read_bytes(), **links, **files}),), settings)
