"""`up --from-docker`: an app gets the data of its old containers before its first start (``docs/moving-in.md``).

    order it stopped  →  fill each volume  →  check that the old containers have not run  →  start it

It keeps no state. The signed text says whether the app still awaits its data. Another run copies all volumes again,
as nothing tells whether a folder has changed in between. It first signs a revision, so that a run which still goes on
elsewhere can neither fill nor start the app any more.

After an interruption, all data is copied again. Nothing tells whether a mounted folder has changed in between, and a
mix of two moments can damage a database.
"""

import os
from collections.abc import Iterator
from pathlib import Path
from time import monotonic

from ... import drafts, rules
from ...client import ssh_protocol
from ...common.words import format_bytes
from ...drafts.revisions._stopping import start_with_data
from ...errors import Conflict, WorkloadManagerError, as_warning, printable
from ...models.documents import Reservation
from ...models.manager import Manager
from ...models.node_lookup import look_up_node
from ...rules.hosting._signed_text import read_awaits_data
from .._app import App, has_cosigners, list_hosts, list_own_gwids
from .._context import OperationContext, refuse_stale_plan
from .._errors import SignaturesNeeded
from .._events import Progress, Step
from .._plans import Plan, attach_steps
from .._tools import run_tool
from ..local._database_files import pack_database
from ..local._docker import open_archive
from ..local._old_project import DockerProject, MountSource, OldWal
from ..local._tar_streams import leave_out
from ._uploading import connect_when_ready

_PROGRESS_INTERVAL = 3.0  # seconds
_LONG_SURVEY = 30.0  # seconds for a look at each source, while the old app still runs
_SHORT_SURVEY = 2.0  # the same while it is down
_MIB = 2**20
_GIB = 2**30


def find_old_project(
    context: OperationContext,
    project: drafts.Project,
    name: str,
    folder: Path,
    sources: drafts.Sources,
    *,
    no_start: bool,
) -> DockerProject:
    """Return the old containers of a project, with all lines for the plan. A dry run only warns of obstacles."""
    old = DockerProject(project, name, folder, _LONG_SURVEY if context.dry_run or no_start else _SHORT_SURVEY)
    checks = {old.check_owners: "The move would be refused."}
    if not no_start:
        checks[old.check_at_rest] = "Stop them before you move in."
    for check, advice in checks.items():
        try:
            check()
        except Conflict as error:
            if not context.dry_run:
                raise
            old.lines.append(as_warning(f"{error.message}. {advice}"))
    if sources.asks_registries:
        old.lines += old.compare_images(sources.logins)
    return old


def warn_of_space(manager: Manager, order: Reservation, project: drafts.Project, old: DockerProject) -> Iterator[str]:
    """Yield a warning for data that will not fit into its new volume, or into the pool of its node."""
    node = look_up_node(manager, list_hosts(order.data_reservation)[0])
    if node and node.pool.disk:
        total = sum(survey.size for survey in old.surveys.values())
        free = (node.pool.disk - node.pool.used_disk) * _MIB
        if total > free:
            yield as_warning(f"its data takes {format_bytes(total)}, and the pool has only {format_bytes(free)} free.")
        return
    for name, volume in project.volumes.items():
        survey = old.surveys.get(name)
        if survey and survey.size > volume.size * _GIB:
            advice = f"Give it more, with --volume-size {name}=SIZE"
            yield as_warning(
                f"the volume {name} has {volume.size} GiB for {format_bytes(survey.size)} of data. {advice}"
            )


def plan_wait_for_start(context: OperationContext, base: drafts.RevisionBase) -> Plan[App]:
    """Plan to wait for an app that has just got its data. Refuse any other: it may have data of its own."""
    is_starting = base.waiting or any(workload.status == "pending" for workload in base.reply.status.workloads)
    if read_awaits_data(base.newest.text) is None or not is_starting:
        error = Conflict(f"{base.label} has this name, and its data is never overwritten", path="--from-docker")
        error.add_note("To change it, leave this option out. To copy the data again, delete it first with down -v.")
        raise error
    summary = f"{base.label.title} has got its data already, so nothing is copied"
    plan = Plan[App](summary=summary, reservation_id=base.id, needs_confirmation=False)
    return attach_steps(plan, context, lambda context: context.wait(context.sign_change(drafts.Change(base))))


def can_take_over(base: drafts.RevisionBase) -> bool:
    """Return whether a revision would take effect at once. One that waits for co-signers would end each run."""
    return base.runs and not base.waiting and not has_cosigners(base.reply)


def await_images(context: OperationContext, app: App) -> App:
    """Return a signed app once its node has its images, and has created its stopped containers."""
    try:
        return context.wait(app, only=list_own_gwids(app))
    except SignaturesNeeded:
        context.warn(["Its data is copied once all have signed. Run the same command again then."])
        raise


def move_in(context: OperationContext, app: App, old: DockerProject) -> App:
    """Fill the volumes of a signed app, and start it."""
    await_images(context, app)
    base = context.read_base(app.id)
    if base.newest.number != app.status.revision:
        raise refuse_stale_plan(app)
    try:
        old.check_at_rest()
        for source in old.sources:
            logs = old.find_logs(source) if source.is_file else None
            _fill(context, base, source, logs)
        old.check_at_rest()
    except WorkloadManagerError as error:
        error.add_note("The app stays stopped, and its old data is unchanged. The same command goes on.")
        raise
    return context.wait(context.sign_unseen(start_with_data(context.manager, base, context.now)))


def _fill(context: OperationContext, base: drafts.RevisionBase, source: MountSource, logs: OldWal | None) -> None:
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
            context.on_event(Progress(f"{source.label}: copied {format_bytes(sent)}"))

    request = ssh_protocol.Fill(os.fsencode(source.mount.destination), base.current.number)
    gwid = rules.format_gwid(base.id, workload_id)
    with connect_when_ready(context, gwid, report) as connection, open_archive(source.command) as chunks:
        archive = pack_database(chunks, logs) if source.is_file else leave_out(chunks, source.inner_mounts)
        remarks = run_tool(connection, request, count(archive))
    context.warn(f"{source.label}: {printable(line)}" for line in remarks.decode(errors="replace").splitlines())
    context.on_event(Step(f"{source.label} has its {format_bytes(sent)}, after {monotonic() - began:.0f} s."))
