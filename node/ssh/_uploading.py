"""The tools that receive an image or a folder. They take only what is signed, so co-signers are not bypassed."""

import time
import zlib
from collections.abc import Callable, Iterator
from compression import zstd
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial

import msgspec

from ...client import ssh_protocol as protocol
from ...errors import Conflict, InputError, PermissionDenied, Unavailable
from ...rules.hosting._uploads import CODE_VOLUME, KEPT_VERSIONS, ImageManifest
from ...rules.reservation._files import MAX_INDEX_BYTES, digest_index
from ..backups._app import NodeApp
from ..uploads._store import Read, read_chunks
from ..uploads._volume import CodeVolume
from ._tool_session import ToolSession
from ._workload_access import POLL_INTERVAL

_REVISION_TIMEOUT = 1800.0  # seconds for a busy node to take a revision, and to mount or grow its volume
_TIMEOUT = 60.0  # seconds for the next bytes of an upload
_PROGRESS_INTERVAL = 3.0  # seconds
_WINDOW_BITS = 23  # a stream can make the node keep 8 MiB
_DAMAGED = "the upload is damaged: it cannot be decompressed"


def serve_upload(work: ToolSession, app: NodeApp, request: protocol.UploadRequest) -> None:
    """Run one of the tools for the code volume of an app."""
    digest = request.manifest.digest if isinstance(request, protocol.Offer | protocol.Upload) else request.digest
    code = _await_volume(work, app, digest, request.revision)

    def check() -> None:
        while any(task.freeze.is_frozen for task in app.list_tasks()):  # in a pool, nothing else holds these writes
            work.wait(POLL_INTERVAL)
        if digest not in app.revision.uploads:
            raise PermissionDenied(f"revision {app.revision.text.number}, which the node has, does not name this")
        if app.code is not code:
            raise Conflict(f"the volume {CODE_VOLUME} is being changed or deleted")
        if obstacle := app.obstacle:
            raise Conflict(f"the app takes no upload now: {obstacle}")

    with _taking_turn(work, app, code):
        check()
        stream = _Input(work, check)
        match request:
            case protocol.Offer():
                _admit_image(app, code, request.manifest)
                work.write(msgspec.json.encode(code.store.list_missing(request.manifest)))
            case protocol.Upload():
                _receive_image(code, request, _Progress(work, _ZlibReader(stream).read).read)
            case protocol.OfferFolder():
                work.write(_admit_folder(app, code, request, _ZstdReader(stream).read))
            case protocol.UploadFolder():
                code.folders.receive(digest, _Progress(work, _ZstdReader(stream).read).read)


def _admit_image(app: NodeApp, code: CodeVolume, manifest: ImageManifest) -> None:
    in_use = _list_used(app)
    admit = partial(code.store.admit, manifest, in_use, KEPT_VERSIONS * len(app.revision.uploads))
    try:
        admit()
    except Conflict:
        code.folders.drop_unused(in_use)
        admit()


def _receive_image(code: CodeVolume, request: protocol.Upload, read: Read) -> None:
    sizes = request.manifest.sizes
    if not sizes.keys() >= set(request.blobs):
        raise InputError("the upload has a blob that is not part of its image")
    for digest in request.blobs:
        code.store.receive(digest, sizes[digest], read)


def _admit_folder(app: NodeApp, code: CodeVolume, request: protocol.OfferFolder, read: Read) -> bytes:
    """Return the answer to the offer of a folder."""
    text = b"".join(read_chunks(read, MAX_INDEX_BYTES))
    if digest_index(text) != request.digest:
        raise Conflict("the upload is damaged: its index is not what you have signed")
    in_use = _list_used(app)
    offer = partial(code.folders.offer, text, request.size, in_use, KEPT_VERSIONS * len(app.revision.uploads))
    try:
        missing = offer()
    except Conflict:
        code.store.drop_unused(in_use)
        missing = offer()
    return b"".join(b"1" if is_missing else b"0" for is_missing in missing)


def _list_used(app: NodeApp) -> set[str]:
    """Return the digests of the uploads that an app is to get, that it runs with, or that it can fall back to."""
    records = [record for task in app.list_users() for record in task.workload.records().values()]
    folders = (digest for record in records for digest in record.uploads)
    return {*app.revision.uploads, *app.build_manifest().images.values(), *folders}


def _await_volume(work: ToolSession, app: NodeApp, digest: str, number: int) -> CodeVolume:
    """Return the code volume once the node has the revision of an upload. The customer can be quicker than a poll."""
    deadline = time.monotonic() + _REVISION_TIMEOUT
    while time.monotonic() < deadline:
        revision = app.revision
        has_text = digest in revision.uploads or revision.text.number >= number
        if has_text and (code := app.code):
            return code
        work.wait(POLL_INTERVAL)
    raise Unavailable(f"the node does not have revision {number} with its volume {CODE_VOLUME} yet")


@contextmanager
def _taking_turn(work: ToolSession, app: NodeApp, code: CodeVolume) -> Iterator[None]:
    """Wait for other uploads of an app. Afterwards, tell its containers and the server what the volume has."""
    while not code.uploading.acquire(blocking=False):
        work.wait(POLL_INTERVAL)
    try:
        yield
    finally:
        code.uploading.release()
        code.refresh()
        app.notify()


@dataclass(frozen=True)
class _Input:
    """Reads the bytes of a customer's upload over SSH, with a timeout. ``_check`` raises to end the upload."""

    _work: ToolSession
    _check: Callable[[], None]

    def read(self, _limit: int = 0) -> bytes:
        """Return the next bytes as they arrive; none at the end."""
        deadline = time.monotonic() + _TIMEOUT
        while time.monotonic() < deadline:
            self._check()
            if (data := self._work.read(POLL_INTERVAL)) is not None:
                return data
        raise Unavailable(f"the node has received nothing for {_TIMEOUT:.0f} s")


class _ZlibReader:
    """Decompresses a zlib stream."""

    def __init__(self, stream: _Input) -> None:
        self._stream = stream
        self._decompressor = zlib.decompressobj()

    def read(self, limit: int) -> bytes:
        try:
            data = self._decompressor.decompress(self._decompressor.unconsumed_tail, limit)
            while not (data or self._decompressor.eof) and (compressed := self._stream.read()):
                data = self._decompressor.decompress(compressed, limit)
        except zlib.error as error:
            raise Conflict(_DAMAGED) from error
        return data


class _ZstdReader:
    """Decompresses a zstd stream."""

    def __init__(self, stream: _Input) -> None:
        self._stream = stream
        self._decompressor = zstd.ZstdDecompressor(options={zstd.DecompressionParameter.window_log_max: _WINDOW_BITS})

    def read(self, limit: int) -> bytes:
        data = b""
        while limit and not (data or self._decompressor.eof):
            compressed = self._stream.read() if self._decompressor.needs_input else b""
            if self._decompressor.needs_input and not compressed:
                break
            try:
                data = self._decompressor.decompress(compressed, limit)
            except zstd.ZstdError as error:
                raise Conflict(_DAMAGED) from error
        return data


class _Progress:
    """Wraps the reader of an upload, and now and then tells the client how many bytes have arrived."""

    def __init__(self, work: ToolSession, read: Read) -> None:
        self._work = work
        self._read = read
        self._received = 0
        self._reported = time.monotonic()

    def read(self, limit: int) -> bytes:
        data = self._read(limit)
        self._received += len(data)
        if time.monotonic() - self._reported > _PROGRESS_INTERVAL:
            self._work.write(b"%d\n" % self._received)
            self._reported = time.monotonic()
        return data
