"""Small images, in the archives that ``docker save`` and ``podman save`` write."""

import hashlib
import io
import json
import tarfile

from workloadmanager.drafts.building._saved import read_archive


def digest_of(content):
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def write_archive(*layers, compress=bytes, path="{number}/layer.tar", **settings):
    """The archive of an image. The settings are those of its configuration, such as ``Volumes``."""
    config = {"config": settings, "rootfs": {"type": "layers", "diff_ids": [digest_of(layer) for layer in layers]}}
    files = {}
    for number, content in enumerate(map(compress, layers)):
        files[path.format(number=number, hash=hashlib.sha256(content).hexdigest())] = content
    files["manifest.json"] = json.dumps([{"Config": "config.json", "Layers": list(files)}]).encode()
    files["config.json"] = json.dumps(config).encode()
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return stream.getvalue()


def save_image(*layers, **options):
    """The same, as `up` reads it."""
    return read_archive(io.BytesIO(write_archive(*layers, **options)))
