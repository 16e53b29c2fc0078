"""The status of reservations, which calls add to their reply on request."""

from collections.abc import Iterable, Sequence
from functools import cache

import msgspec

from .. import rules
from ..bcdb import Filter, Reader, stored_clock
from ._context import Context

_PARTS = ("status.workload", "status.task", "status.price", "status.refund", "status")


def warnings_for(context: Context, case: rules.Case) -> list[str]:
    """Return the warnings of a reservation, which need not be stored yet."""
    if case.state > rules.NextAction.deploy:
        return []
    reservation = case.reservation
    interactive = {each.node_id for each in reservation.data_reservation.containers if each.interactive}
    nodes = context.parties((), interactive).availability if interactive else {}
    with context.store.read() as reader:
        others, since = _related(context, reader, case), stored_clock(reader).since
        entries = map(context.documents.history.decode, reader.history(reservation.id) if reservation.id else ())
        ran_before = any(each.call == "set_workload_result" and each.epoch < since for each in entries)
    return rules.warnings_of(case, others, ran_before=ran_before, nodes=nodes)


def _related(context: Context, reader: Reader, case: rules.Case) -> list[rules.Case]:
    """Return the customer's other reservations that may share a disk or a network with one."""
    reservation = case.reservation
    data, lenders = reservation.data_reservation, rules.needs(reservation).reservation_ids
    names = [each.name for each in data.networks] + [each.network_id for each in data.kubernetes]
    names += [each.network_id for container in data.containers for each in container.network_connection]
    # A customer can have thousands on a node. Only a few have one of these texts, and decoding the others takes long.
    texts = [text.encode() for text in (*[f"{number}-" for number in {reservation.id, *lenders} if number], *names)]
    others = {
        record.id: record
        for node_id in {each.node_id for each in case.placements}
        for record in reader.find(Filter(node_id=node_id, states=rules.LIVE, customer_tid=reservation.customer_tid))
        if record.id in lenders or any(text in record.body for text in texts)
    }
    others.pop(reservation.id, None)
    return [other for number in sorted(others) if (other := context.documents.readable(others[number]))]


class Statuses:
    """Creates the statuses for one reply. Each name is looked up once."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._now = context.deadline_time()
        self._new_workload, self._new_task, self._new_price, self._new_refund, self._new = (
            context.registry.get(f"tfgrid.workloads.{part}.1").type for part in _PARTS
        )
        self._name = cache(context.name_of)

    def of(self, case: rules.Case, until: int = 0, warnings: Sequence[str] = ()) -> object:
        """Return the status of a reservation, with the price of a later end: by default, of what was asked for last."""
        statuses = rules.statuses_of(case)
        workloads = [msgspec.convert(each, self._new_workload, from_attributes=True) for each in statuses]
        tasks = [
            msgspec.convert(each, self._new_task, from_attributes=True) for each in rules.tasks_of(case, now=self._now)
        ]
        requests = case.terms.requests
        return self._new(
            summary=rules.summary_of(case, statuses, self._now, self._name),
            workloads=workloads,
            tasks=tasks,
            ends=case.ends,
            asked=requests[-1].until if requests else 0,
            requests=len(requests),
            prices=self._prices(case, case.terms.prices),
            added=self._prices(case, rules.added_prices(case, until)),
            warnings=list(warnings),
            refunds=[self._new_refund(**msgspec.structs.asdict(each)) for each in rules.refunds_of(case)],
        )

    def _prices(self, case: rules.Case, prices: Iterable[rules.Price]) -> list[object]:
        reference = f"order {case.reservation.id}" if case.reservation.id else ""
        return [self._new_price(**msgspec.structs.asdict(each), reference=reference) for each in prices]
