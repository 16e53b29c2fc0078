"""Decides what a new version of a container has to achieve (``docs/internals/node.md``, "Revisions")."""

from .backups._app import App
from .containers._watcher import SETTLE_TIME
from .system._tasks import Trial
from .system._workload import LocalWorkload

_AWAITED_TIME = 1.0  # seconds after a restore, for a container that others wait for while the app is down


def plan_trial(app: App | None, earlier: LocalWorkload, workload: LocalWorkload, seconds: float) -> Trial:
    """Return the trial of a version. ``seconds`` is the node's ``trial_time``.

    A start has only a stopped version to go back to, and a restore only one that does not fit the restored data.
    """
    before = earlier.load_record()
    has_to_end = workload.options.restart != "always" and bool(before and before.is_done)
    if workload.options.stopped or workload.options.backup:
        return Trial(seconds, has_to_end)
    if app and app.state.restored == workload.revision:
        is_awaited = any(workload.options.name in other.depends_on for other in app.revision.services.values())
        return Trial(_AWAITED_TIME if is_awaited else SETTLE_TIME, has_to_end, can_go_back=False)
    if earlier.options.stopped:
        return Trial(SETTLE_TIME, has_to_end, can_go_back=False)
    return Trial(seconds, has_to_end)
