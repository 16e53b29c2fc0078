"""Waits for an update that needs its snapshot, and goes on without one if its customer agrees."""

from ... import drafts
from ...client.status._updates import is_refused_for_snapshot
from ...drafts.backups._ways_back import describe_last_snapshot
from ...drafts.revisions._edits import Edit, Edits, edit
from ...errors import as_warning
from .._app import App
from .._context import OperationContext, refuse_stale_plan
from .._errors import WorkloadsFailed
from .._events import Question


def await_update(context: OperationContext, app: App, change: drafts.Change) -> App:
    """Return an app once it runs. If its node has refused a change for lack of a snapshot, ask, and sign it again."""
    try:
        return context.wait(app)
    except WorkloadsFailed:
        base = context.read_base(app.id)
        reply = base.reply
        if not (
            change.dry_run
            and is_refused_for_snapshot(change.present.next, reply.status.workloads, reply.reservation.results)
        ):
            raise
    if base.newest.text != change.text:
        raise refuse_stale_plan(reply)
    cause = f": {reply.status.backup.failure}" if reply.status.backup.failure else ""
    context.warn([as_warning(f"the update has got no snapshot, so the earlier version still runs{cause}.")])
    question = f"{describe_last_snapshot(reply, context.now)} Go on without a snapshot?"
    refusal = "the update is not applied, and the earlier version runs on; run up again once its backups work"
    context.on_event(Question(question, refusal))
    touched = {step.workload_id for step in change.dry_run.plan} & base.current.services.keys()
    edits = Edits({number: Edit(is_new_attempt=True) for number in touched})
    return context.wait(context.sign_change(edit(context.manager, base, edits, context.now)))
