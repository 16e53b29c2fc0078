"""The files of a code volume, in a plain folder."""

import gzip
import io
import os
import time
import zlib
from compression import zstd
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest
from support.saved_images import digest_of, save_image, write_archive

from workloadmanager.drafts.building._saved import read_archive
from workloadmanager.errors import Conflict, Unavailable
from workloadmanager.node.uploads._store import DamagedBlob, ImageStore
from workloadmanager.node.uploads._volume import CodeVolume
from workloadmanager.rules.hosting._uploads import ImageManifest

MIB = 2**20


@pytest.fixture
def disk(tmp_path, monkeypatch):
    """A folder that counts as a volume of 9 MiB."""

    def measure(folder):
        used = sum(path.lstat().st_size for path in folder.iterdir())
        return SimpleNamespace(total=9 * MIB, used=used, free=9 * MIB - used)

    monkeypatch.setattr("shutil.disk_usage", measure)
    (tmp_path / "disk").mkdir()
    return tmp_path / "disk"


def open_store(disk):
    return ImageStore(disk, -1)  # files keep their owner


def upload(disk, image, in_use=(), manifest=None):
    """Store an image a minute after the last one, and return its digest."""
    for path in disk.glob("*.manifest"):
        os.utime(path, (0, path.stat().st_mtime - 60))
    manifest = manifest or image.manifest
    store = open_store(disk)
    store.admit(manifest, in_use, max_images=5)
    missing = store.list_missing(manifest)
    stream = io.BytesIO(zlib.decompress(b"".join(image.compress(missing))))
    for digest in missing:
        store.receive(digest, manifest.sizes[digest], stream.read)
    return manifest.digest


def count_read_bytes():
    return int(Path("/proc/thread-self/io").read_text().split()[1])


def locate(folder, content):
    return folder / digest_of(content).removeprefix("sha256:")


@pytest.mark.parametrize("path", ["{number}/layer.tar", "{hash}.tar", "blobs/sha256/{hash}"])
def test_the_digest_of_an_image_depends_on_no_builder_no_compression_and_no_version_of_this_program(path):
    images = [
        save_image(b"base", b"code", compress=compress, path=path) for compress in (bytes, gzip.compress, zstd.compress)
    ]
    digests = {image.manifest.digest for image in images}
    assert digests == {"sha256:60182ae88b307cce6a6247cde64e16048c40e3167bc95e50ebd07582a8fde6b9"}


def test_her_computer_does_not_read_a_layer_that_the_builder_has_named_after_its_digest(tmp_path):
    archive = tmp_path / "image.tar"
    archive.write_bytes(write_archive(bytes(4 * MIB), path="{hash}.tar"))
    before = count_read_bytes()
    assert read_archive(archive.open("rb")).manifest.layers[0].size == 4 * MIB
    assert count_read_bytes() - before < MIB


def test_an_archive_that_is_cut_short_or_has_other_layers_is_refused_on_her_computer():
    with pytest.raises(Unavailable, match="cannot be read"):
        read_archive(io.BytesIO(write_archive(b"base")[:700]))
    with pytest.raises(Conflict, match="damaged"):
        save_image(b"base", compress=bytes.upper)


def test_an_interrupted_upload_keeps_its_whole_layers_and_is_no_image_yet(disk):
    store = open_store(disk)
    manifest = save_image(b"base", b"code").manifest
    store.admit(manifest, (), 5)
    store.receive(digest_of(b"base"), 4, io.BytesIO(b"base").read)
    with pytest.raises(Conflict, match="too early"):
        store.receive(digest_of(b"code"), 4, io.BytesIO(b"co").read)
    assert store.list_images() == {}
    store.admit(manifest, (), 5)
    assert store.list_missing(manifest) == [manifest.config.digest, digest_of(b"code")]


def test_five_versions_stay_and_among_them_the_one_that_runs(disk):
    running = upload(disk, save_image(b"base", b"running"))
    later = [upload(disk, save_image(b"base", b"%d" % number), [running]) for number in range(6)]
    assert open_store(disk).list_images().keys() == {running, *later[2:]}
    assert [locate(disk, layer).exists() for layer in (b"1", b"2")] == [False, True]


def test_the_oldest_version_makes_room_but_none_for_an_image_that_is_too_large(disk):
    digests = [upload(disk, save_image(letter * 2 * MIB)) for letter in (b"a", b"b", b"c", b"d")]
    with pytest.raises(Conflict, match="1 MiB too small"):
        upload(disk, save_image(bytes(6 * MIB)), digests[-1:])
    assert open_store(disk).list_images().keys() == set(digests[1:])


@pytest.mark.parametrize("fault", ["missing", "damaged", "link", "pipe"])
def test_podman_gets_no_image_unless_each_layer_is_a_sound_file_in_this_volume(disk, tmp_path, fault):
    image = save_image(b"base", b"code")
    digest = upload(disk, image)
    layer = locate(disk, b"code")
    elsewhere = layer.rename(tmp_path / "layer of another app")
    if fault == "damaged":
        layer.write_bytes(b"c0de")
    elif fault == "link":
        layer.symlink_to(elsewhere)
    elif fault == "pipe":
        os.mkfifo(layer)
    store = open_store(disk)
    with pytest.raises(DamagedBlob), store.expose(digest, tmp_path / "refused"):
        pass
    assert store.list_images() == {}

    upload(disk, image)
    with store.expose(digest, tmp_path / "image"):
        layer.unlink()
        assert locate(tmp_path / "image", b"code").read_bytes() == b"code"


def test_a_layer_that_is_replaced_after_it_was_verified_is_asked_for_again(disk):
    image = save_image(b"base", b"code")
    upload(disk, image)
    store = open_store(disk)
    assert store.list_missing(image.manifest) == []
    (disk / "other").write_bytes(b"c0de")
    (disk / "other").replace(locate(disk, b"code"))
    assert store.list_missing(image.manifest) == [digest_of(b"code")]


def test_a_layer_is_read_once_and_again_only_after_podman_has_refused_its_image(disk, tmp_path):
    image = save_image(bytes(2 * MIB))
    digest = upload(disk, image)
    store = open_store(disk)

    def count_read_megabytes():
        before = count_read_bytes()
        store.list_missing(image.manifest)
        return (count_read_bytes() - before) // MIB

    assert [count_read_megabytes(), count_read_megabytes()] == [2, 0]
    with pytest.raises(RuntimeError), store.expose(digest, tmp_path / "image"):
        raise RuntimeError("digest mismatch")
    assert count_read_megabytes() == 2


def test_a_manifest_has_to_list_all_layers_of_its_configuration(disk, tmp_path):
    image = save_image(b"base", b"code")
    digest = upload(disk, image, manifest=ImageManifest(image.manifest.config, image.manifest.layers[:1]))
    with pytest.raises(RuntimeError, match="does not name the layers"), open_store(disk).expose(digest, tmp_path / "a"):
        pass


@pytest.mark.parametrize(
    "field", [{"urls": ["https://layers.example"]}, {"digest": "sha256:../disk.img"}, {"size": -1}]
)
def test_a_manifest_cannot_point_out_of_its_volume(field):
    manifest = msgspec.to_builtins(save_image(b"base").manifest)
    manifest["layers"][0].update(field)
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert(manifest, ImageManifest)


def test_a_missing_image_counts_as_stalled_after_two_minutes_without_an_upload(disk):
    stored = upload(disk, save_image(b"base"))
    code = CodeVolume(SimpleNamespace(folder=disk.parent, uid_base=-1))
    now = time.monotonic()
    assert not code.build_report(["missing"], now, now + 119).is_stalled
    assert code.build_report(["missing"], now, now + 121).is_stalled
    assert not code.build_report([stored], now, now + 121).is_stalled
    with code.uploading:
        assert not code.build_report(["missing"], now, now + 121).is_stalled
