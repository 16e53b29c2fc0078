"""How far a customer's balances cover the copy of an app at another farmer (``docs/backups.md``)."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from decimal import Decimal
from functools import reduce

from .. import drafts, rules
from ..errors import PermissionDenied
from ..models.manager import Manager
from ..models.replies import Balance, ReservationWithStatus, StatusPrice
from ..rules.money._prices import price_resources
from ._app import list_hosts

MIN_DAYS = 3
MAX_DAYS = 30
"""The period of prices, and the most that a restore or a move draws by default."""


def count_covered_days(manager: Manager, tid: int, prices: Iterable[StatusPrice]) -> int | None:
    """Return for how many days to order at some prices; None if the customer has no balance at these farms."""
    amounts = {(each.farmer_tid, each.currency): Decimal(each.amount) for each in _list_balances(manager, tid)}
    monthly = defaultdict[tuple[int, str], Decimal](Decimal)
    for price in prices:
        key = price.farmer_tid, price.currency
        if key in amounts and manager.farms_terms(farm_id=price.farm_id).prepaid:
            monthly[key] += Decimal(price.monthly)
    covered = [int(amounts[key] * MAX_DAYS / rate) for key, rate in monthly.items() if rate]
    if not covered:
        return None
    return max(min(*covered, MAX_DAYS), MIN_DAYS)


def warn_of_slow_restore(manager: Manager, app: ReservationWithStatus) -> Iterator[str]:
    """Yield a warning if a prepaid app has backups, but no balance would start their restore at another farmer."""
    status = app.status
    is_prepaid = any(payment.state == "prepaid" for payment in status.payments)
    if not (is_prepaid and status.backup.workload_id and status.ends) or status.replaced_by:
        return
    balances = _list_balances(manager, app.reservation.customer_tid)
    if balances and not any(_covers_restore(manager, app, balance) for balance in balances):
        yield (
            "If its farm fails, a restore may have to wait for a payment: no other farmer with a node for it holds "
            f"a balance of yours for {MIN_DAYS} days. To pay ahead: workloadmanager balance add FARM AMOUNT"
        )


def _covers_restore(manager: Manager, app: ReservationWithStatus, balance: Balance) -> bool:
    """Return whether a balance is at another farmer than an app, and pays for the shortest restore there."""
    data = app.reservation.data_reservation
    farm_ids = {farm.id for farm in manager.farms_list().farms if farm.threebot_id == balance.farmer_tid}
    if any(node.farm_id in farm_ids for host in list_hosts(data) for node in manager.nodes_find(node_id=host).nodes):
        return False
    text = manager.reservation_revisions(reservation_id=app.reservation.id, current=True).revisions[0].json
    reserved = rules.node_resources(rules.workloads_of(data, rules.options_of(text)))
    size = reduce(rules.Resources.plus, [resources for _, resources in reserved], rules.NOTHING)
    for farm_id in farm_ids:
        terms = manager.farms_terms(farm_id=farm_id)
        if not terms.prepaid or balance.customer_tid in terms.refused or terms.currency != balance.currency:
            continue
        units = [Decimal(str(unit)) for unit in (terms.cru, terms.mru, terms.hru, terms.sru)]
        is_covered = sum(price_resources(size, units)) * MIN_DAYS <= Decimal(balance.amount) * MAX_DAYS
        if is_covered and _has_node(manager, app, farm_id, size):
            return True
    return False


def _has_node(manager: Manager, app: ReservationWithStatus, farm_id: int, size: rules.Resources) -> bool:
    """Return whether a farm has a node that could restore an app now. That of its store cannot."""
    store = drafts.find_store_of(manager, app.reservation.customer_tid, app.status.backup.repository)
    taken = store.node_ids if store else ()
    nodes = manager.nodes_find(farm_id=farm_id, millicores=size.millicores, memory=size.memory, features=["backup"])
    usable = [node for node in nodes.nodes if node.online and node.approved and not node.paused]
    return any(node.free.hdd + node.free.ssd >= size.hdd + size.ssd and node.node_id not in taken for node in usable)


def _list_balances(manager: Manager, tid: int) -> list[Balance]:
    with suppress(PermissionDenied):
        return manager.balances_list(customer_tid=tid).balances
    return []
