"""The page "Farm": a farmer's tasks, machines, apps, earnings and terms (``docs/prices.md``)."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from itertools import islice
from typing import Any

from ....bcdb import Filter
from ....common.text_files import csv_of
from ....directory import FarmEntry, NodeCapacity, capacity_of_nodes
from ....directory._earnings import Earnings
from ....engine.transactions._reading import reading_ledger
from ....models.replies import EarningsMonth, FarmTerms
from ....rules import NextAction
from ..app._payments import payment_data
from ..page._farm_access import ask_to_log_in, farms_of_farmer, own_farm, unit_price
from ..page._labels import line_of
from ..page._site import Download, PageData, PageRequest, Redirect
from ..page._state import app_ending, app_state
from ..page._waiting import TaskItem, waiting_for
from ._accept import describe_limits
from ._machines import machine_of, sort_by_name, urgency

_MAX_MACHINES = 50
"""The machines on one page."""
_MAX_APPS = 10
_MAX_MONTHS = 12
_MAX_CREDITS = 20
_MAX_COUNTED = 1000
"""The apps that are counted on each machine."""


def first_farm_page(page: PageRequest) -> PageData:
    """Return the data of the page of the user's first farm.

    Raises:
        Redirect: to "Offer a machine" for a user without a farm, and to all nodes for the operator.
    """
    ask_to_log_in(page)
    for farm in farms_of_farmer(page, page.caller.tid):
        return _farm_data(page, farm)
    raise Redirect("/offer" if page.caller.tid else "/nodes")


def farm_page(page: PageRequest) -> PageData:
    """Return the data of the page of a farm."""
    return _farm_data(page, own_farm(page, page.path_id))


def _farm_data(page: PageRequest, farm: FarmEntry) -> PageData:
    nodes = sort_by_name(page, capacity_of_nodes(page.site.context, farm.id))
    nodes.sort(key=partial(urgency, page))
    pages = max(-(-len(nodes) // _MAX_MACHINES), 1)
    page_number = min(max(page.number("page"), 1), pages)
    shown = nodes[(page_number - 1) * _MAX_MACHINES :][:_MAX_MACHINES]
    running = _running(page, shown)
    apps = sorted(set[int]().union(*running.values()), reverse=True)
    earnings = _read_earnings(page, farm)
    waiting = waiting_for(page, farm.threebot_id, of_farm=True)
    credit = list(_on_credit(page, farm))
    terms = page.calls.farms_terms(farm_id=farm.id)
    return {
        "farm": farm,
        "farms": farms_of_farmer(page, farm.threebot_id),
        "waiting": waiting._replace(tasks=[*waiting.tasks, *credit], number=waiting.number + len(credit)),
        "machines": [machine_of(page, node) | {"apps": len(running[node.node_id])} for node in shown],
        "number_of_machines": len(nodes),
        "page_number": page_number,
        "pages": pages,
        "apps": [
            (case, line_of(case), app_state(page, case), app_ending(page, case))
            for case in page.cases(apps[:_MAX_APPS])
        ],
        "number_of_apps": len(apps),
        "max_counted": _MAX_COUNTED,
        "earnings": _earnings(page, earnings),
        "terms": terms,
        "prices": list(_prices(terms, nodes)),
        "costs": any((terms.cru, terms.mru, terms.hru, terms.sru)),
        "limits": describe_limits(terms),
    }


def _running(page: PageRequest, nodes: Sequence[NodeCapacity]) -> Mapping[str, list[int]]:
    """Return the ids of the newest reservations that run on each of some nodes."""
    wanted = partial(Filter, states=(int(NextAction.deploy),), newest=True)
    with page.site.context.store.read() as reader:
        found = ((each.node_id, reader.find_ids(wanted(node_id=each.node_id))) for each in nodes)
        return {node_id: list(islice(ids, _MAX_COUNTED)) for node_id, ids in found}


def _read_earnings(page: PageRequest, farm: FarmEntry, *, with_payments: bool = False) -> Earnings:
    return Earnings.read(page.calls, farm.id, with_payments=with_payments)


def _earnings(page: PageRequest, earnings: Earnings) -> PageData:
    """Return the last months, newest first, and the sums."""
    today = datetime.fromtimestamp(page.now, UTC)
    this = f"{today:%Y-%m}"
    months = [(_first_day(month), month) for month in earnings.months]
    return {
        "month": f"{today:%B}",
        "earned": " and ".join(f"{month.earned} {month.currency}" for _, month in months if month.month == this),
        "months": [
            (f"{first:%B}" if first.year == today.year else f"{first:%B %Y}", month.month == this, month)
            for first, month in reversed(months[-_MAX_MONTHS:])
        ],
        "held": earnings.held,
        "has_older": len(months) > _MAX_MONTHS,
        "year": earnings.sums(f"{today:%Y}"),
        "open": [
            (f"{total[name]} {total['currency']}", label)
            for total in earnings.sums()
            for name, label in (("credit", "more is on credit"), ("owed", "of it has to be returned"))
            if Decimal(total[name])
        ],
    }


def _first_day(month: EarningsMonth) -> datetime:
    return datetime.strptime(month.month, "%Y-%m").replace(tzinfo=UTC)


def _on_credit(page: PageRequest, farm: FarmEntry) -> Iterator[TaskItem]:
    """Yield a task for each of the oldest unconfirmed payments on credit. Their apps run already."""
    with reading_ledger(page.site.context, farm.id, farm.threebot_id) as ledger:
        ids = list(islice(ledger.find_ids_on_credit(), _MAX_CREDITS))
    for case in page.cases(ids):
        link = f"/reservations/{case.reservation.id}"
        customer = page.person(case.reservation.customer_tid)
        rows: Any = payment_data(page, case, case)["payments"]
        for row in rows:
            if row["confirm"] and row["payment"].farm_id == farm.id:
                head = f"Did {row['amount']} from {customer} arrive?"
                note = f"Look for “{row['payment'].reference}” on the statement. It is for {line_of(case)}."
                yield TaskItem("pay", head, note, "Confirm…", row["confirm"], link, "on credit")


def _prices(terms: FarmTerms, nodes: Sequence[NodeCapacity]) -> Iterator[tuple[str, str]]:
    """Yield each unit with its price; nothing for a farm without prices."""
    if not terms.currency:
        return
    disks = [("GiB of SSD", terms.sru), ("GiB of hard disk", terms.hru)]
    units: list[tuple[str, float | str]] = [("Core", terms.cru), ("GiB of memory", terms.mru)]
    units += disks if terms.sru != terms.hru else [("GiB of disk", terms.sru)]
    names = {Decimal(node.availability.name_price or 0) for node in nodes if node.availability.gateway}
    units += [("Public name", str(price)) for price in sorted(names)]
    for unit, price in units:
        yield unit, f"{unit_price(price, terms.digits)} {terms.currency}" if float(price) else "free"


def earnings_file(page: PageRequest) -> PageData:
    """Send the earnings of a farm by month, or with ``by=payment`` by payment.

    Raises:
        Download: what ``farm earnings --csv`` writes.
    """
    farm = own_farm(page, page.path_id)
    by_payment = page.request.query_params.get("by") == "payment"
    columns, rows = _read_earnings(page, farm, with_payments=by_payment).table(by_payment=by_payment)
    text = csv_of([columns, *([cell(row) for cell in columns.values()] for row in rows)])
    raise Download(f"farm-{farm.id}-{'payments' if by_payment else 'earnings'}.csv", text)
