"""Reads how the public names of a reservation are doing, and which of them another one has taken over."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ... import rules
from ...rules.status._sites import SiteStatus
from ..claims._names import list_later_publishers
from ..runtime._context import Context


def read_site_statuses(
    context: Context, case: rules.Case, statuses: Sequence[rules.WorkloadStatus]
) -> list[SiteStatus]:
    """Return the status of each name, given that of the workloads."""
    if not case.terms.sites:
        return []
    sites = rules.site_statuses(case, statuses, context.availability_of({site.node_id for site in case.terms.sites}))
    if case.state is not rules.NextAction.deploy:
        return sites
    takers = dict(_iter_takers(context, case))
    return [replace(site, taken_by=takers.get((site.name, site.node_id), 0)) for site in sites]


def _iter_takers(context: Context, case: rules.Case) -> Iterator[tuple[tuple[str, str], int]]:
    """Yield each name and gateway with the reservations that were served there later, the latest last."""
    with context.store.read() as reader:
        for site in case.terms.sites:
            key = site.name, site.node_id
            for record in reader.get_each(list_later_publishers(reader, case.reservation.id, site)):
                other = context.documents.readable(record)
                if other is None or other.state is not rules.NextAction.deploy:
                    continue
                served = rules.site_statuses(other, rules.statuses_of(other), {})
                if any((each.name, each.node_id) == key and each.status == "ok" for each in served):
                    yield key, other.reservation.id
