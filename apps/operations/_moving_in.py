"""`up --from-docker`: an app gets the data of its old containers before its first start (``docs/moving-in.md``).

    order it stopped  →  fill each volume  →  check that the old containers have not run  →  start it

It keeps no state. The signed text says whether the app still awaits its data. Another run copies all volumes again,
as nothing tells whether a folder has changed in between. It first signs a revision, so that a run which still goes on
elsewhere can neither fill nor start the app any more.
"""

import os
from collections.abc import Iterator
from pathlib import Path
from time import monotonic

from ... import drafts, rules
from ...client import ssh_protocol
from ...drafts.revisions._stopping import start_with_data
from ...errors import Conflict, WorkloadManagerError
from ...rules.hosting._signed_text import read_awaits_data
from ...words import size
from .._app import App, has_cosigners, list_own_gwids
from .._context import Context, refuse_stale_plan
from .._errors import SignaturesNeeded
from .._events import Progress, Step
from .._plans import Plan, attach_steps
from .._tools import run_tool
from ..local._docker import open_archive
from ..local._old_project import OldProject, Source
from ..local._tar_streams import leave_out
from ._uploading import connect_when_ready

_PROGRESS_INTERVAL = 3.0  # seconds
_MIB = 2**20


def find_old_project(
    context: Context, project: drafts.Project, name: str, folder: Path, sources: drafts.Sources
) -> OldProject:
    """Return the old containers of a project, with all lines for the plan. Only a dry run goes on while they run."""
    old = OldProject(project, name, folder)
    try:
        old.check_at_rest()
    except Conflict as error:
        if not context.dry_run:
            raise
        old.lines.append(f"Warning: {error.message}. Stop them before you move in.")
    if sources.asks_registries:
        old.lines += old.compare_images(sources.logins)
    return old


def plan_wait_for_start(context: Context, base: drafts.RevisionBase) -> Plan[App]:
    """Plan to wait for an app that has just got its data. Refuse any other: it may have data of its own."""
    is_starting = base.waiting or any(workload.status == "pending" for workload in base.reply.status.workloads)
    if read_awaits_data(base.newest.text) is None or not is_starting:
        error = Conflict(
            f"reservation {base.id} has this name, and its data is never overwritten", path="--from-docker"
        )
        error.add_note("To change it, leave this option out. To copy the data again, delete it first with down.")
        raise error
    summary = f"Reservation {base.id} has got its data already, so nothing is copied"
    plan = Plan[App](summary=summary, reservation_id=base.id, needs_confirmation=False)
    return attach_steps(plan, context, lambda context: context.wait(context.sign_change(drafts.Change(base))))


def can_take_over(base: drafts.RevisionBase) -> bool:
    """Return whether a revision would take effect at once. One that waits for co-signers would end each run."""
    return base.runs and not base.waiting and not has_cosigners(base.reply)


def move_in(context: Context, app: App, old: OldProject) -> App:
    """Fill the volumes of a signed app, and start it."""
    try:
        context.wait(app, only=list_own_gwids(app))
    except SignaturesNeeded:
        context.warn(["Its data is copied once all have signed. Run the same command again then."])
        raise
    base = context.read_base(app.id)
    if base.newest.number != app.status.revision:
        raise refuse_stale_plan(app.id)
    try:
        old.check_at_rest()
        for source in old.sources:
            _fill(context, base, source)
        old.check_at_rest()
    except WorkloadManagerError as error:
        error.add_note("The app stays stopped, and its old data is unchanged. The same command goes on.")
        raise
    return context.wait(context.sign_unseen(start_with_data(context.manager, base, context.now)))


def _fill(context: Context, base: drafts.RevisionBase, source: Source) -> None:
    (workload_id,) = drafts.find_containers(base, [source.service])
    began = monotonic()
    sent = 0

    def count(chunks: Iterator[bytes]) -> Iterator[bytes]:
        nonlocal sent
        for chunk in chunks:
            sent += len(chunk)
            yield chunk

    reported = began

    def report() -> None:
        nonlocal reported
        if monotonic() - reported >= _PROGRESS_INTERVAL:
            reported = monotonic()
            context.on_event(Progress(f"{source.label}: copied {_format_bytes(sent)}"))

    request = ssh_protocol.Fill(os.fsencode(source.mount.destination), base.current.number)
    gwid = rules.format_gwid(base.id, workload_id)
    with connect_when_ready(context, gwid, report) as connection, open_archive(source.command) as chunks:
        run_tool(connection, request, count(leave_out(chunks, source.inner_mounts)))
    context.on_event(Step(f"{source.label} has its {_format_bytes(sent)}, after {monotonic() - began:.0f} s."))


def _format_bytes(amount: int) -> str:
    return size(amount / _MIB, "MiB") if amount >= _MIB else f"{amount // 1024} KiB"
