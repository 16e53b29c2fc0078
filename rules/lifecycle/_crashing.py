"""Keeps the reports of a crash loop out of the history (``docs/logs.md``, "Exits and restarts")."""

from ...common.words import HOUR
from ..reservation._enums import NextAction, ResultState
from ..reservation._formats import format_gwid
from ..reservation._reports import drop_field, is_interim, report_of
from ..reservation._runs import RUNS_FIELD, find_last_crash, read_runs
from ..reservation._state import ReservationState, Transition
from . import _events as events


def is_repeated_run(before: ReservationState, step: Transition, event: events.ReservationEvent) -> bool:
    """Return whether an event only says that a container was restarted, or goes on crashing."""
    if not isinstance(event, events.ResultReported) or (runs := read_runs(event.result)) is None:
        return False
    if before.state is not NextAction.deploy or step.enqueue or step.case.terms != before.terms:
        return False
    row = (event.node_id, event.workload_id)
    placement, old = next(report for report in before.reports() if report[0].row == row)
    new = step.case.results().get((format_gwid(before.reservation.id, event.workload_id), event.node_id))
    if old is None or new is None or old.state != new.state:
        return False
    if before.is_pending(placement, old) and not is_interim(new, before.stamp_of(*row)):
        return False
    if new.state == ResultState.error:
        report = report_of(new)
        return (runs.has_exited or report.phase == "recovering") and report_of(old).image_digest == report.image_digest
    known = find_last_crash(read_runs(old))
    latest = find_last_crash(runs)
    if latest and (known is None or latest.time - known.time > HOUR):
        return False
    return old.message == new.message and drop_field(old.data_json, RUNS_FIELD) == drop_field(new.data_json, RUNS_FIELD)
