"""Reads the relatives of a reservation: its store, its backed-up apps, and those that took its data or its names."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ...bcdb import Filter, Reader
from ...rules import NextAction, ReservationState, WorkloadStatus, site_statuses, statuses_of
from ...rules.reservation._relatives import RelatedReservations, get_store_host, is_store, may_be_replaced
from ...rules.status._sites import SiteStatus
from ..allocation._names import list_later_publishers, list_publishers
from ..runtime._context import Context
from ..runtime._successors import find_successor_id


def read_relatives(context: Context, case: ReservationState) -> RelatedReservations:
    """Return the customer's reservations that backups tie to a deployed one."""
    if case.state is not NextAction.deploy or not (case.terms.backups or is_store(case)):
        return RelatedReservations()
    with context.store.read() as reader:
        return RelatedReservations(
            store=_find_store(context, reader, case),
            apps=_list_backed_up_apps(context, reader, case),
            successor_id=find_successor_id(context.documents, reader, case),
        )


def read_successor_id(context: Context, case: ReservationState) -> int:
    """Return the id of the reservation that has replaced an app; 0 if none has."""
    if not may_be_replaced(case):
        return 0
    with context.store.read() as reader:
        return find_successor_id(context.documents, reader, case)


def _find_store(context: Context, reader: Reader, app: ReservationState) -> ReservationState | None:
    host = get_store_host(app)
    if not host:
        return None
    for record in reader.get_each(list_publishers(reader, app.reservation.customer_tid, host)):
        store = context.documents.readable(record)
        if store and store.state is NextAction.deploy and is_store(store):
            return store
    return None


def _list_backed_up_apps(context: Context, reader: Reader, store: ReservationState) -> tuple[ReservationState, ...]:
    """Return the deployed apps that send their backups to a store, without those that were replaced."""
    if not is_store(store):
        return ()
    host = store.terms.sites[0].name
    apps = []
    records = reader.find(Filter(states=(int(NextAction.deploy),), customer_tid=store.reservation.customer_tid))
    likely_records = [record for record in records if host.encode() in record.body]  # decoding all takes long
    for record in likely_records:
        app = context.documents.readable(record)
        if app and get_store_host(app) == host and not find_successor_id(context.documents, reader, app):
            apps.append(app)
    return tuple(apps)


def read_site_statuses(
    context: Context, case: ReservationState, statuses: Sequence[WorkloadStatus]
) -> list[SiteStatus]:
    """Return the status of each name, given that of the workloads."""
    if not case.terms.sites:
        return []
    sites = site_statuses(case, statuses, context.nodes.availability_of({site.node_id for site in case.terms.sites}))
    if case.state is not NextAction.deploy:
        return sites
    takers = dict(_iter_takers(context, case))
    return [replace(site, taken_by=takers.get((site.name, site.node_id), 0)) for site in sites]


def _iter_takers(context: Context, case: ReservationState) -> Iterator[tuple[tuple[str, str], int]]:
    """Yield each name and gateway with the reservations that were served there later, the latest last."""
    with context.store.read() as reader:
        for site in case.terms.sites:
            key = site.name, site.node_id
            for record in reader.get_each(list_later_publishers(reader, case.reservation.id, site)):
                other = context.documents.readable(record)
                if other is None or other.state is not NextAction.deploy:
                    continue
                served = site_statuses(other, statuses_of(other), {})
                if any((each.name, each.node_id) == key and each.status == "ok" for each in served):
                    yield key, other.reservation.id
