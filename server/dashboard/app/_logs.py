"""The card "Logs and shell" of an app. ``static/logs.js`` fills it with the log and the usage of a service."""

from collections.abc import Iterator, Sequence
from itertools import islice

from .... import rules
from ....bcdb import Filter
from ....common.address import is_loopback
from ....common.words import DAY
from ....engine import Role
from ....engine.transactions._relatives import read_successor_id
from ....rules import Data, NextAction, ReservationState, WorkloadStatus
from ....rules.hosting._grants import LIVE_FEATURE
from ....rules.money._due import is_private
from ....rules.status._states import RunState
from ..page._parts import WorkloadRow
from ..page._site import PageData, PageRequest

_MAX_OTHERS = 50  # reservations that are searched for the network of a container


def log_data(page: PageRequest, case: ReservationState, items: Sequence[WorkloadRow]) -> PageData:
    """Return the services with logs, and the links and commands for the chosen one. Only the customer gets any."""
    is_own = page.caller.role is Role.guest or 0 < page.caller.tid == case.reservation.customer_tid
    found = [each for each in items if each.kind == "container" and each.number not in case.removed]
    containers = found if is_own and case.state <= NextAction.deploy else []
    origins = {each.id: _origin(page, case, each) for each in containers}
    begun = [each for each in containers if _has_begun(case, each.status)]
    offers = page.site.context.nodes.availability_of({each.node_id for each in begun}) if begun else {}
    tid = case.reservation.customer_tid
    has_commands = not page.command("", tid)["is_near"] or is_loopback(page.request.url.hostname or "")
    with_ssh = {node_id for node_id, offer in offers.items() if "ssh" in offer.features and has_commands}
    live = {node_id for node_id, offer in offers.items() if LIVE_FEATURE in offer.features}
    logged = [each for each in begun if origins[each.id] or each.node_id in with_ssh | live]
    if not logged:
        return {"logged": []}
    chosen = _chosen(page, case, logged)
    has_ssh = chosen.node_id in with_ssh
    follow = _write_command(page, case, chosen, "logs {} --follow")
    has_shell = has_ssh and chosen.state.kind is RunState.RUNNING
    reservation = case.reservation
    number = chosen.ref.workload_id
    is_open = rules.is_shell_allowed(reservation.data_reservation, reservation.customer_tid, number)
    return {
        "logged": logged,
        "chosen": chosen,
        "origin": origins[chosen.id],
        "live_keys": _read_keys(page, tid, chosen.node_id) if chosen.node_id in live else None,
        "has_ssh": has_ssh,
        "follow": follow if has_commands else None,
        "shell": _write_command(page, case, chosen, "exec {}") if has_shell and is_open else None,
        "is_shut": has_shell and not is_open,
    }


def _write_command(page: PageRequest, case: ReservationState, service: WorkloadRow, pattern: str) -> PageData:
    """Return a command for a service. The users of a private farm have logged in, so names are enough for them."""
    has_names = case.terms.name and service.status.name and not read_successor_id(page.site.context, case)
    if is_private(case) and has_names:
        arguments = pattern.format(f"{case.terms.name}/{service.status.name}")
        return {"command": f"workloadmanager {arguments}", "is_near": False}
    return page.command(pattern.format(service.id), case.reservation.customer_tid)


def _read_keys(page: PageRequest, tid: int, node_id: str) -> dict[str, str]:
    """Return the public keys that sign a grant and its answer."""
    context = page.site.context
    return {"customer": context.users.keys_of([tid]).get(tid, ""), "node": (context.node_key_of(node_id) or b"").hex()}


def _chosen(page: PageRequest, case: ReservationState, logged: Sequence[WorkloadRow]) -> WorkloadRow:
    """Return the service in the URL; else one that failed or exited lately, one with a web address, or the first."""
    asked = page.request.query_params.get("service")
    public = {each.workload_id for each in case.terms.sites}

    def rank(item: WorkloadRow) -> tuple[bool, ...]:
        has_exited = any(page.now - each.time < DAY and each.code is not None for each in item.uptime.exits)
        return (
            item.id == asked,
            item.state.kind in (RunState.FAILED, RunState.LATE),
            item.status.reverted,
            has_exited,
            item.number in public,
        )

    return max(logged, key=rank)


def _origin(page: PageRequest, case: ReservationState, container: WorkloadRow) -> str:
    """Return where a container's node serves logs, as ``http://10.20.1.1``; empty if it is in no network."""
    for connection in container.ref.container.network_connection[:1]:
        for data in _orders_on(page, case, container.node_id):
            if address := rules.node_address_beside(data, container.node_id, connection.ipaddress):
                return f"http://[{address}]" if ":" in address else f"http://{address}"
    return ""


def _has_begun(case: ReservationState, status: WorkloadStatus) -> bool:
    has_run = status.revision > 1 and (status.workload_id, status.node_id) in case.results()  # in an earlier version
    is_starting = status.status == "pending" and bool(status.message or has_run) and case.state is NextAction.deploy
    return is_starting or status.status in ("ok", "error")


def _orders_on(page: PageRequest, case: ReservationState, node_id: str) -> Iterator[Data]:
    """Yield the reservation, then its customer's others on the same node, as one of them can own the network."""
    yield case.reservation.data_reservation
    wanted = Filter(node_id=node_id, states=(int(NextAction.deploy),), customer_tid=case.reservation.customer_tid)
    with page.site.context.store.read() as reader:
        ids = list(islice(reader.find_ids(wanted), _MAX_OTHERS))
    yield from (other.reservation.data_reservation for other in page.cases(ids))
