"""Lets a container wait for its uploaded image, and hands that to podman."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from ...rules.hosting._uploads import AWAITS_UPLOAD, CODE_VOLUME
from ..backups._app import App
from ..backups._apps import Apps
from ..system._tasks import Task
from ._store import DamagedBlob

_ADVICE = "workloadmanager up uploads it again"


@dataclass(frozen=True, slots=True)
class UploadedImages:
    """Each method runs in the thread of a container's task, and looks only into the code volume of its own app."""

    _apps: Apps

    def wait_for(self, task: Task, digest: str) -> None:
        """Wait until an upload or a restore has brought an image. An earlier version runs on, so this has no limit."""
        app = self._find_app(task)
        app.awaited_uploads[task] = digest
        try:
            task.wait_until(partial(_has_arrived, app, task, digest))
        finally:
            del app.awaited_uploads[task]

    @contextmanager
    def expose(self, task: Task, digest: str, target: Path) -> Iterator[None]:
        """Let a new folder have an image for ``podman pull dir:`` during a ``with`` block."""
        code = self._find_app(task).code
        if code is None:
            raise RuntimeError(f"its volume {CODE_VOLUME} is not mounted")
        with ExitStack() as stack:
            try:
                stack.enter_context(code.store.expose(digest, target))
            except DamagedBlob as error:
                code.refresh()
                raise RuntimeError(f"it is damaged in the volume {CODE_VOLUME}; {_ADVICE}") from error
            yield

    def _find_app(self, task: Task) -> App:
        app = self._apps.find(task.workload)
        if app is None or not app.revision.code_id:
            raise RuntimeError(f"its image is an uploaded one, but its reservation has no volume {CODE_VOLUME}")
        return app


def _has_arrived(app: App, task: Task, digest: str) -> bool:
    """Return whether an image can be loaded. Raise if it should have come with a restore."""
    obstacle = app.obstacle  # first, as a restore lists its images before it ends
    state = app.state
    code = app.code
    if state.refused == task.workload.revision and not state.is_new:
        raise RuntimeError(f"the restore has failed: {state.refusal}")
    if code and not obstacle:
        if digest in code.images:
            return True
        if state.restored == task.workload.revision:
            raise RuntimeError(f"the snapshot does not have its image; {_ADVICE}")
    message = obstacle or AWAITS_UPLOAD
    if task.status != ("pending", message):
        task.set("pending", message, "" if obstacle else "awaits_upload")
    return False
