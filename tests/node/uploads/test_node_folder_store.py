"""A code volume takes only the files of a signed index, and keeps what is in use."""

import io
import os

import pytest

from workloadmanager.errors import Conflict
from workloadmanager.node.uploads._folders import FolderStore
from workloadmanager.node.uploads._store import DamagedBlob
from workloadmanager.rules import EmbeddedFile
from workloadmanager.rules.reservation._files import LENGTH_BYTES, FolderIndex, describe_file, digest_index

pytestmark = pytest.mark.skipif(not hasattr(os, "O_PATH"), reason="nodes run on Linux")


@pytest.fixture
def store(tmp_path):
    (tmp_path / "code").mkdir()
    return FolderStore(tmp_path / "code", os.getuid())


def index_of(files):
    return FolderIndex("salt", {path: describe_file(EmbeddedFile(content)) for path, content in files.items()}).encode()


def offer(store, files, in_use=(), size=0):
    """Return the contents that the store asks for."""
    missing = store.offer(index_of(files), size, in_use, max_versions=2)
    return [content for content, is_missing in zip(files.values(), missing, strict=True) if is_missing]


def send(store, files, contents):
    stream = b"".join(len(content).to_bytes(LENGTH_BYTES) + content for content in contents)
    store.receive(digest_index(index_of(files)), io.BytesIO(stream).read)
    return digest_index(index_of(files))


def upload(store, files, in_use=()):
    return send(store, files, offer(store, files, in_use))


def test_it_asks_for_each_content_once_also_after_an_upload_was_cut_off(store):
    files = {"a": b"1", "copy": b"1", "b": b"2", "empty": b""}
    assert offer(store, files) == [b"1", b"2", b""]
    with pytest.raises(Conflict, match="ended too early"):
        send(store, files, [b"1"])
    assert store.list_indexes() == {}
    assert offer(store, files) == [b"2", b""]
    assert store.has_intact(send(store, files, [b"2", b""]))


def test_it_does_not_trust_what_a_power_cut_has_left_of_an_upload(store, tmp_path):
    offer(store, {"a": b"1"})
    (tmp_path / "code/files" / describe_file(EmbeddedFile(b"1")).digest).touch()
    assert offer(store, {"a": b"1"}) == [b"1"]


def test_it_refuses_another_content_than_the_signed_one(store):
    offer(store, {"page": b"signed"})
    with pytest.raises(Conflict, match="page is not what you have signed"):
        send(store, {"page": b"signed"}, [b"other"])
    assert offer(store, {"page": b"signed"}) == [b"signed"]


@pytest.mark.parametrize("path", ["../a", "/a", "a//b", "a/./b", "a/", "", "a\0", ".workloadmanager-files/record.json"])
def test_it_refuses_a_path_that_is_not_plain(store, path):
    with pytest.raises(Conflict, match="not plain"):
        offer(store, {path: b""})


def test_it_drops_the_oldest_version_unless_that_is_in_use(store):
    used = upload(store, {"a": b"used"})
    upload(store, {"a": b"old"}, [used])
    latest = upload(store, {"a": b"new"}, [used])
    assert store.list_indexes().keys() == {used, latest}
    assert store.has_intact(used)
    assert offer(store, {"a": b"old"}, [used]) == [b"old"]


def test_it_refuses_what_does_not_fit_and_keeps_what_is_in_use(store):
    used = upload(store, {"a": b"used"})
    with pytest.raises(Conflict, match="too small for these files"):
        offer(store, {"a": b"large"}, [used], size=2**60)
    assert store.has_intact(used)


def test_a_link_in_the_place_of_a_file_is_not_followed_and_its_version_no_longer_counts(store, tmp_path):
    upload(store, {"a": b"of the node"})
    version = describe_file(EmbeddedFile(b"of the node"))
    (tmp_path / "code/files" / version.digest).rename(tmp_path / "secret")
    (tmp_path / "code/files" / version.digest).symlink_to(tmp_path / "secret")
    with pytest.raises(DamagedBlob):
        next(store.read_file(version))
    assert store.list_indexes() == {}
    assert (tmp_path / "secret").exists()
