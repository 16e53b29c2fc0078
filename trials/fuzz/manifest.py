"""Fuzzes manifests of packages: a valid one stays inside its folder, an invalid one gets errors with lines."""

import atexit
import shutil
import tempfile
from pathlib import Path

import tomlkit

from workloadmanager.common.text_files import text_of
from workloadmanager.errors import SchemaError, WorkloadManagerError
from workloadmanager.host import TomlFile, read_manifest
from workloadmanager.host._manifest import MANIFEST

from .outcome import attempt

ROOT = Path(tempfile.mkdtemp(prefix="manifest-")).resolve()
atexit.register(shutil.rmtree, ROOT, ignore_errors=True)
for each in ("models", "actors", "elsewhere"):
    (ROOT / each).mkdir()
(ROOT / "out").symlink_to("/")

MAX_TOLD = 100


def TestOneInput(data):  # noqa: N802 - the name that fuzzers look for
    """Read an input as the file of a manifest."""
    (ROOT / MANIFEST).write_bytes(data)
    manifest = attempt(lambda: read_manifest(ROOT))
    if isinstance(manifest, WorkloadManagerError):
        assert isinstance(manifest, SchemaError)
        last = data.count(b"\n") + data.count(b"\r") + 1
        for problem in manifest.errors[:MAX_TOLD]:  # the last one has the number of further errors
            assert problem.source.endswith(MANIFEST), problem
            assert 0 <= problem.line <= last, problem
        return
    assert manifest.name.isidentifier()
    assert manifest.threebot.strip()
    for folder in (manifest.models, *manifest.actors):
        assert folder is None or (folder.is_dir() and folder.is_relative_to(ROOT)), folder
    assert len(set(manifest.collections)) == len(manifest.collections)
    assert all(name.isidentifier() and ":" in target for name, target in manifest.calls.items())
    written_again = tomlkit.dumps(TomlFile(text_of(data, MANIFEST), MANIFEST).tables)
    (ROOT / MANIFEST).write_text(written_again, encoding="utf-8")
    assert read_manifest(ROOT) == manifest
