"""Follows each service from its failure to its recovery, so that a crash loop makes only a few messages.

See ``docs/reference/notifications.md``, "Failed services".
"""

from collections.abc import Collection, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from ...bcdb import Transaction
from ...client.status._exits import advise_on_exit, explain_exit
from ...client.status._updates import advise_on_updates
from ...common.words import DAY, date
from ...directory._preferences import Preferences
from ...engine import Context
from ...rules import NextAction, ReservationState, WorkloadKind, WorkloadStatus
from ...rules.reservation._reports import is_interim
from ...rules.reservation._runs import RunHistory, find_last_crash, read_runs
from ...rules.status._states import RunState, decide_states
from ...rules.status._workloads import refine_status
from ._delivery import Incident, NewsItem, put_delivery, read_deliveries
from ._messages import MessageItem

FAILED = "failed"
FAILED_AGAIN = "failed_again"
STAYS_DOWN = "stays_down"
RECOVERED = "recovered"
INCIDENT_NEWS = (FAILED, FAILED_AGAIN, STAYS_DOWN, RECOVERED)

_CALM = 600  # seconds that a service has to run until it has recovered; after a relapse, a day
_LONG_OUTAGE = 1800  # seconds
_AT_REST = (RunState.ENDED, RunState.LOST, RunState.EXPIRED, RunState.SUSPENDED)
_VERBS = {FAILED: "failed", FAILED_AGAIN: "failed again", STAYS_DOWN: "is still down"}


class _Service(NamedTuple):
    """The status, state and exits of a container that should run, which the notifier watches for failures."""

    status: WorkloadStatus
    state: RunState
    runs: RunHistory


def _read_services(case: ReservationState) -> dict[int, _Service]:
    """Return the containers of a reservation that should run, by workload id. A retry does not end that."""
    if case.state is not NextAction.deploy:
        return {}
    services = {}
    states = decide_states(case)
    for (placement, result), status, state in zip(case.reports(), states.statuses, states.workloads, strict=True):
        if placement.kind != WorkloadKind.container or state in _AT_REST or status.stopped:
            continue
        running = status
        if result and is_interim(result, case.stamp_of(*placement.row)):
            running = replace(status, status=str(result.state), message=result.message)
        services[placement.workload_id] = _Service(running, state, read_runs(result) or RunHistory())
    return services


def follow_incidents(
    context: Context, preferences: Mapping[int, Preferences], changed: Collection[int], *, with_known: bool
) -> None:
    """Queue the news of services in the ``changed`` reservations, and ``with_known`` of those that have incidents."""
    if not (changed or with_known):
        return
    now = context.clock()
    tids = [tid for tid, prefs in preferences.items() if prefs.confirmed and "fails" in prefs.about]
    with context.store.read() as reader:
        known = {tid: delivery.incidents for tid, delivery in read_deliveries(reader, tids).items()}
        ids = set(changed)
        if with_known:
            ids.update(incident.reservation_id for incidents in known.values() for incident in incidents)
        records = [record for record in reader.get_each(sorted(ids)) if record.customer_tid in known]
    for case in filter(None, map(context.documents.readable, records)):
        tid = case.reservation.customer_tid
        before = [incident for incident in known[tid] if incident.reservation_id == case.reservation.id]
        after, news = _advance_all(case, before, now, since=max(preferences[tid].since, now - DAY))
        if after != before:
            context.store.write(partial(_store, case, before, after, news))


def _store(
    case: ReservationState,
    before: list[Incident],
    after: list[Incident],
    news: Sequence[NewsItem],
    transaction: Transaction,
) -> None:
    """Replace the incidents of a reservation and queue their news, unless another server has done so."""
    tid = case.reservation.customer_tid
    delivery = read_deliveries(transaction, [tid])[tid]
    if [each for each in delivery.incidents if each.reservation_id == case.reservation.id] != before:
        return
    others = [each for each in delivery.incidents if each not in before]
    waiting = [each for each in delivery.news if each not in news]
    put_delivery(transaction, tid, replace(delivery, incidents=(*others, *after), news=(*waiting, *news)))


def _advance_all(
    case: ReservationState, before: Sequence[Incident], now: int, since: int
) -> tuple[list[Incident], list[NewsItem]]:
    """Return the incidents of a reservation now, and their news. Crashes before ``since`` are no news."""
    known = {incident.workload_id: incident for incident in before}
    services = _read_services(case)
    incidents = []
    news = []
    for number in sorted(known.keys() | services.keys()):
        incident = known.get(number, Incident(case.reservation.id, number))
        if number in services:
            incident, kind = _advance(incident, services[number], now, since)
            if kind:
                news.append(NewsItem(case.reservation.id, kind, str(number)))
        elif incident.is_open:
            incident = replace(incident, is_open=False, since=now)
        if incident.is_open or now - max(incident.since, incident.crashed) <= DAY:
            incidents.append(incident)
    return incidents, news


def _advance(incident: Incident, service: _Service, now: int, since: int) -> tuple[Incident, str]:
    """Return the incident of a service now, and the kind of news that is due, if any."""
    status = service.status
    if refine_status(status) not in ("ok", "error", "late"):
        return incident, ""
    is_down = status.status == "error"
    crash = find_last_crash(service.runs)
    crashed = crash.time if crash and crash.time >= since else incident.crashed
    has_crashed = crashed != incident.crashed
    incident = replace(incident, crashed=crashed)
    if not incident.is_open:
        if not (is_down or has_crashed):
            return incident, ""
        opened = replace(incident, is_open=True, is_down=is_down, since=now, is_reminded=False, relapsed_in=0)
        if now - incident.since <= DAY:
            return replace(opened, relapsed_in=status.revision), FAILED_AGAIN
        return opened, FAILED
    if is_down != incident.is_down or (has_crashed and not is_down):
        return replace(incident, is_down=is_down, since=now), ""
    if is_down and not incident.is_reminded and now - incident.since >= _LONG_OUTAGE:
        return replace(incident, is_reminded=True), STAYS_DOWN
    calm = DAY if incident.relapsed_in == status.revision else _CALM
    if not is_down and now - incident.since >= calm:
        return replace(incident, is_open=False, since=now), RECOVERED
    return incident, ""


def incident_part(case: ReservationState, news: NewsItem, now: int) -> MessageItem | None:
    """Return that a service has failed, and why, or that it has recovered; None if that no longer matters."""
    service = _read_services(case).get(int(news.who))
    if service is None:
        return None
    status, state, runs = service
    is_down = status.status == "error" and state is not RunState.RECOVERING
    if (news.kind == RECOVERED and status.status == "error") or (news.kind == STAYS_DOWN and not is_down):
        return None
    subject = f"Order {news.reservation_id}: {status.name or status.workload_id}"
    path = f"/reservations/{news.reservation_id}"
    facts = []
    if runs.started and not is_down:
        facts.append(f"It has been running since {date(runs.started)}.")
    if news.kind == RECOVERED:
        return MessageItem(f"{subject} has recovered", facts, path, waits=False)
    cause, details = _explain(service, now)
    details += advise_on_updates(case.terms.name, [status], case.reservation.results).lines
    if refine_status(status) == "late":
        return MessageItem(f"{subject} is late: {cause}", facts, path, details)
    if news.kind == FAILED_AGAIN:
        details.append("Further crashes get no message until it has run for a day, or you have changed it.")
    since_then = ", and is recovering" if state is RunState.RECOVERING else ""
    return MessageItem(f"{subject} {_VERBS[news.kind]}{since_then}: {cause}", facts, path, details, waits=is_down)


def _explain(service: _Service, now: int) -> tuple[str, list[str]]:
    """Return why a service has failed, and lines with the time and with advice. Neither has any of its output."""
    status, _, runs = service
    crash = find_last_crash(runs)
    if crash is None:
        is_cause = False
    elif status.status == "error":
        is_cause = runs.has_exited and crash in runs.exits[-1:]
    else:
        is_cause = now - crash.time <= DAY
    if crash and is_cause:
        when = f"{'That was' if crash.ran_on else 'It exited'} at {date(crash.time)}."
        return explain_exit(crash).text, [when, advise_on_exit(crash)]
    if status.status != "error":
        return "it was down for a while", []
    return status.headline or "it cannot run", ["Its page has the whole message of its node."]
