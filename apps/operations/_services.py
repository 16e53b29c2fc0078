"""Stops, starts and restarts the services of an app, and rolls them back to an earlier revision."""

from collections.abc import Collection, Mapping, Sequence
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Literal

from ... import drafts, rules
from ...client import ssh_protocol
from ...client.status._labels import AppLabel
from ...drafts.revisions._endings import list_done
from ...errors import Conflict, Unavailable, WorkloadManagerError
from ...models.replies import StatusWorkload
from .._app import App, describe_absent_nodes
from .._context import OperationContext
from .._events import Step
from .._guards import refuse_expired
from .._planner import DataLossConsent, make_planner
from .._plans import Plan, attach_steps
from .._tools import run_tool
from ..local._sources import make_sources


def plan_stop_or_start(
    context: OperationContext,
    action: Literal["stop", "start"],
    reservation_id: int,
    services: Collection[str],
    share: Sequence[str] = (),
) -> Plan[App]:
    """Plan to stop or start some services, and to wait for them. How the others are doing does not count."""
    planner = make_planner(context, context.read_base(reservation_id))
    workload_ids = planner.find_services(action, services)
    plan = planner.plan_action(action, workload_ids, services, share)

    def carry_out(context: OperationContext) -> App:
        if action == "start":  # another copy of the app may have started since the plan was made
            drafts.check_sole_writer(context.manager, planner.base)
        return await_services(context, plan.change, workload_ids)

    return attach_steps(plan, context, carry_out)


def await_services(context: OperationContext, change: drafts.Change, workload_ids: Collection[int]) -> App:
    """Sign a revision that stops or starts some services, and wait for them."""
    app = context.sign_planned(change)
    gwids = {rules.format_gwid(app.id, workload_id) for workload_id in workload_ids}
    if not app.status.waiting:
        _refuse_absent_nodes(context, app, gwids)
    return context.wait(app, only=gwids)


def _refuse_absent_nodes(context: OperationContext, app: App, gwids: Collection[str]) -> None:
    """Raise if a node of some containers is lost or offline: nobody knows whether they run."""
    node_ids = {workload.node_id for workload in app.status.workloads if workload.workload_id in gwids}
    workloads = [workload for workload in app.status.workloads if workload.node_id in node_ids]
    if reasons := describe_absent_nodes(context.manager, workloads):
        message = f"revision {app.status.revision} is signed, but {reasons}; it takes effect when the node is back"
        raise Unavailable(message, next_step=AppLabel.of(app).status_command)


def plan_rollback(context: OperationContext, reservation_id: int, to: int, consent: DataLossConsent) -> Plan[App]:
    """Plan to run the containers of an earlier revision again."""
    planner = make_planner(context, context.read_base(reservation_id), consent)
    plan = planner.plan_rollback(to, make_sources(Path(), context.variables))
    return attach_steps(plan, context, lambda context: context.wait(context.sign_planned(plan.change)))


def restart(context: OperationContext, reservation_id: int, services: Collection[str]) -> list[str]:
    """Restart services at their node, each after those that it depends on, and return their global ids."""
    base = context.read_base(reservation_id)
    refuse_expired(base.reply)
    workloads = _sort_by_dependencies(base, drafts.find_containers(base, services))
    if not services:
        workloads = _select_running(context, base, workloads)
    errors = {}
    for workload in workloads:
        try:
            with context.connect(workload.workload_id) as connection:
                run_tool(connection, ssh_protocol.Restart())
        except WorkloadManagerError as error:  # it keeps no other service from its restart
            errors[_name(workload)] = error
        else:
            context.on_event(Step(f"{_name(workload)} runs again."))
    if errors:
        raise _join_errors(errors, base.label) from next(iter(errors.values()))
    return [workload.workload_id for workload in workloads]


def _name(workload: StatusWorkload) -> str:
    return workload.name or workload.workload_id


def _sort_by_dependencies(base: drafts.RevisionBase, workload_ids: Collection[int]) -> list[StatusWorkload]:
    statuses = {workload.workload_id: workload for workload in base.reply.status.workloads}
    chosen = [
        statuses[rules.format_gwid(base.id, number)] for number in base.current.services if number in workload_ids
    ]
    by_name = {_name(workload): workload for workload in chosen}
    sorter = TopologicalSorter[str](dict.fromkeys(by_name, ()))
    for options in rules.options_of(base.current.text):
        sorter.add(options.name, *options.depends_on)
    return [by_name[name] for name in sorter.static_order() if name in by_name]


def _select_running(
    context: OperationContext, base: drafts.RevisionBase, workloads: list[StatusWorkload]
) -> list[StatusWorkload]:
    """Return the services that are not stopped, and no jobs that are done."""
    label = base.label
    done = {rules.format_gwid(base.id, number) for number in list_done(base.reply)}
    stopped = [_name(workload) for workload in workloads if workload.stopped and not workload.done]
    running = [workload for workload in workloads if not (workload.stopped or workload.workload_id in done)]
    if not running:
        command = "start" if stopped else "ps"
        raise Conflict(f"no service of {label} runs", next_step=f"{command} {label.selection}")
    if stopped:
        context.warn([f"Stopped: {', '.join(stopped)}. To run again: workloadmanager start {label.selection}"])
    return running


def _join_errors(errors: Mapping[str, WorkloadManagerError], label: AppLabel) -> Conflict:
    """Return one error with the reasons and the advice for all services that failed."""
    reasons = "; ".join(f"{service}: {error.message}" for service, error in errors.items())
    joined = Conflict(f"not all services run again: {reasons}", next_step=f"ps {label.selection}")
    notes = [note for error in errors.values() for note in getattr(error, "__notes__", ())]
    for note in dict.fromkeys(notes):
        joined.add_note(note)
    return joined
