"""The tools that receive an image. They take only the blobs of a signed manifest, so co-signers are not bypassed."""

import time
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import msgspec

from ...client import ssh_protocol as protocol
from ...errors import Conflict, InputError, PermissionDenied, Unavailable
from ...rules.hosting._uploads import CODE_VOLUME, KEPT_VERSIONS
from ..backups._app import App
from ..uploads._volume import CodeVolume
from ._inside import POLL_INTERVAL
from ._work import Work

_REVISION_TIMEOUT = 1800.0  # seconds for a busy node to take a revision, and to mount or grow its volume
_TIMEOUT = 60.0  # seconds for the next bytes of an upload
_PROGRESS_INTERVAL = 3.0  # seconds


def serve_upload(work: Work, app: App, request: protocol.Offer | protocol.Upload) -> None:
    """Run one of the two tools for the code volume of an app."""
    code = _await_volume(work, app, request)

    def check() -> None:
        while any(task.is_frozen for task in app.list_tasks()):  # in a pool, nothing else holds these writes
            work.wait(POLL_INTERVAL)
        if request.manifest.digest not in app.revision.uploads:
            raise PermissionDenied(f"revision {app.revision.text.number}, which the node has, does not name this image")
        if app.code is not code:
            raise Conflict(f"the volume {CODE_VOLUME} is being changed or deleted")
        if obstacle := app.obstacle:
            raise Conflict(f"the app takes no upload now: {obstacle}")

    with _taking_turn(work, app, code):
        check()
        if isinstance(request, protocol.Offer):
            in_use = {*app.revision.uploads, *app.build_manifest().images.values()}
            code.store.admit(request.manifest, in_use, KEPT_VERSIONS * len(app.revision.uploads))
            work.write(msgspec.json.encode(code.store.list_missing(request.manifest)))
            return
        sizes = request.manifest.sizes
        if not sizes.keys() >= set(request.blobs):
            raise InputError("the upload has a blob that is not part of its image")
        stream = _Input(work, check)
        for digest in request.blobs:
            code.store.receive(digest, sizes[digest], stream.read)


def _await_volume(work: Work, app: App, request: protocol.Offer | protocol.Upload) -> CodeVolume:
    """Return the code volume once the node has the revision with an image. The customer can be quicker than a poll."""
    deadline = time.monotonic() + _REVISION_TIMEOUT
    while time.monotonic() < deadline:
        revision = app.revision
        has_text = request.manifest.digest in revision.uploads or revision.text.number >= request.revision
        if has_text and (code := app.code):
            return code
        work.wait(POLL_INTERVAL)
    raise Unavailable(f"the node does not have revision {request.revision} with its volume {CODE_VOLUME} yet")


@contextmanager
def _taking_turn(work: Work, app: App, code: CodeVolume) -> Iterator[None]:
    """Wait for other uploads of an app. Afterwards, tell its containers and the server what the volume has."""
    while not code.uploading.acquire(blocking=False):
        work.wait(POLL_INTERVAL)
    try:
        yield
    finally:
        code.uploading.release()
        code.refresh()
        app.notify()


class _Input:
    """Decompresses the input of a tool, and writes its progress. ``check`` raises to end it."""

    def __init__(self, work: Work, check: Callable[[], None]) -> None:
        self._work = work
        self._check = check
        self._decompressor = zlib.decompressobj()
        self._received = 0
        self._reported = time.monotonic()

    def read(self, limit: int) -> bytes:
        data = self._decompress(self._decompressor.unconsumed_tail, limit)
        while not (data or self._decompressor.eof) and (compressed := self._read_compressed()):
            data = self._decompress(compressed, limit)
        self._received += len(data)
        if time.monotonic() - self._reported > _PROGRESS_INTERVAL:
            self._work.write(b"%d\n" % self._received)
            self._reported = time.monotonic()
        return data

    def _decompress(self, compressed: bytes, limit: int) -> bytes:
        try:
            return self._decompressor.decompress(compressed, limit)
        except zlib.error as error:
            raise Conflict("the upload is damaged: it cannot be decompressed") from error

    def _read_compressed(self) -> bytes:
        deadline = time.monotonic() + _TIMEOUT
        while time.monotonic() < deadline:
            self._check()
            if (compressed := self._work.read(POLL_INTERVAL)) is not None:
                return compressed
        raise Unavailable(f"the node has received nothing for {_TIMEOUT:.0f} s")
