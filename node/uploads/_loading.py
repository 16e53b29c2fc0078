"""Lets a container wait for its uploaded image and folders, and hands them over."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from ...rules.hosting._uploads import AWAITS_FILES, AWAITS_UPLOAD, CODE_VOLUME
from ...rules.reservation._files import FileVersion
from ..backups._app import NodeApp
from ..backups._apps import NodeApps
from ..files.syncing._sent_files import SentFiles
from ..system._workload import VersionRecord
from ..tasks._task import Task, TaskStatus
from ._store import DamagedBlob
from ._volume import CodeVolume

_ADVICE = "workloadmanager up uploads it again"
_MOUNT_TIMEOUT = 60.0  # seconds


@dataclass(frozen=True, slots=True)
class UploadLoader:
    """Makes a container's start wait for the image and folders that its customer uploads, and then provides them.

    Each method runs in the thread of a container's task, and looks only into the code volume of its own app.
    """

    _apps: NodeApps

    def wait_for(self, task: Task, digest: str, message: str = AWAITS_UPLOAD) -> None:
        """Wait until an upload or a restore has brought something. An earlier version runs on, so this has no limit."""
        app = self._find_app(task)
        app.awaited_uploads[task] = digest
        try:
            task.wait_until(partial(_has_arrived, app, task, digest, message))
        finally:
            del app.awaited_uploads[task]

    def wait_for_folders(self, task: Task, record: VersionRecord) -> None:
        """Wait for new folders. Those with which a version has run are in their volumes, except after a restore."""
        digests = record.uploads
        earlier = [other.uploads for other in task.workload.records().values() if other.is_prepared] if digests else []
        if digests in earlier:
            app = self._find_app(task)
            task.wait_until(lambda: app.code is not None, _MOUNT_TIMEOUT)
            return
        for digest in digests:
            self.wait_for(task, digest, AWAITS_FILES)

    def read_folder(self, task: Task, digest: str) -> SentFiles:
        """Return the files of an uploaded folder."""
        code = self._find_code(task)

        def read(_path: str, version: FileVersion) -> Iterator[bytes]:
            with _explaining_damage(code, "its uploaded files are"):
                yield from code.folders.read_file(version)

        with _explaining_damage(code, "its uploaded files are"):
            index = code.folders.read_index(digest)
        return SentFiles(index.files, read, index.folders)

    @contextmanager
    def expose(self, task: Task, digest: str, target: Path) -> Iterator[None]:
        """Let a new folder have an image for ``podman pull dir:`` during a ``with`` block."""
        code = self._find_code(task)
        with _explaining_damage(code, "it is"), code.store.expose(digest, target):
            yield

    def _find_code(self, task: Task) -> CodeVolume:
        code = self._find_app(task).code
        if code is None:
            raise RuntimeError(f"its volume {CODE_VOLUME} is not mounted")
        return code

    def _find_app(self, task: Task) -> NodeApp:
        app = self._apps.find(task.workload)
        if app is None or not app.revision.code_id:
            raise RuntimeError(f"it needs an upload, but its reservation has no volume {CODE_VOLUME}")
        return app


@contextmanager
def _explaining_damage(code: CodeVolume, subject: str) -> Iterator[None]:
    try:
        yield
    except DamagedBlob as error:
        code.refresh()
        raise RuntimeError(f"{subject} damaged in the volume {CODE_VOLUME}; {_ADVICE}") from error


def _has_arrived(app: NodeApp, task: Task, digest: str, awaiting: str) -> bool:
    """Return whether an upload can be loaded. Raise if it should have come with a restore."""
    obstacle = app.obstacle  # first, as a restore lists its images before it ends
    state = app.state
    code = app.code
    if state.refused == task.workload.revision and not state.is_new:
        raise RuntimeError(f"the restore has failed: {state.refusal}")
    if code and not obstacle:
        if digest in code.images:
            return True
        if state.restored == task.workload.revision:
            raise RuntimeError(f"the snapshot does not have its upload; {_ADVICE}")
    status = TaskStatus("pending", obstacle) if obstacle else TaskStatus("pending", awaiting, "awaits_upload")
    if task.status != status:
        task.set(*status)
    return False
