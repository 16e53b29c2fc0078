"""The page "Farm": what waits for a farmer, her machines, apps, earnings and terms (``docs/farmer.md``)."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from itertools import islice
from typing import Any

from ..bcdb import Filter
from ..directory import Earnings, FarmEntry, NodeCapacity, capacity_of_nodes
from ..rules import NextAction, PaymentState
from ..text_files import csv_of
from ._farm_accept import limit_words
from ._farms import ask_to_log_in, farms_of_farmer, own_farm, unit_price
from ._machines import machine_of, urgency
from ._payments import payment_facts
from ._site import Download, PageData, PageRequest, Redirect
from ._state import app_state
from ._waiting import Thing, waiting_for
from ._words import line_of

_MAX_MACHINES = 50
"""The machines on one page."""
_MAX_APPS = 10
_MAX_MONTHS = 12
_MAX_CREDITS = 20
_MAX_COUNTED = 1000
"""The apps that are counted on each machine."""
_MAX_READ = 200
"""Earnings are added up from all reservations of a farm. With more of them, or of machines, she asks for them."""


def first_farm_page(visit: PageRequest) -> PageData:
    """Return the data of the page of the user's first farm.

    Raises:
        Redirect: she has none, and can offer a machine; or it is the operator, who gets all farms.
    """
    ask_to_log_in(visit)
    for farm in farms_of_farmer(visit, visit.caller.tid):
        return _facts(visit, farm)
    raise Redirect("/offer" if visit.caller.tid else "/nodes")


def farm_page(visit: PageRequest) -> PageData:
    """Return the data of the page of a farm."""
    return _facts(visit, own_farm(visit, visit.path_id))


def _facts(visit: PageRequest, farm: FarmEntry) -> PageData:
    nodes = sorted(capacity_of_nodes(visit.site.context, farm.id), key=partial(urgency, visit))
    pages = max(-(-len(nodes) // _MAX_MACHINES), 1)
    page = min(max(visit.number("page"), 1), pages)
    shown = nodes[(page - 1) * _MAX_MACHINES :][:_MAX_MACHINES]
    visit.nodes([each.node_id for each in shown])  # one query is much faster than one for each node
    running = _running(visit, shown)
    apps = sorted(set[int]().union(*running.values()), reverse=True)
    is_asked = "earnings" in visit.request.query_params
    earnings = _read_earnings(visit, farm) if is_asked or _is_small(visit, nodes) else None
    waiting = waiting_for(visit, farm.threebot_id, of_farm=True)
    credit = list(_on_credit(visit, farm, earnings)) if earnings else []
    terms = visit.call("farms_terms", farm_id=farm.id)
    return {
        "farm": farm,
        "farms": farms_of_farmer(visit, farm.threebot_id),
        "waiting": waiting._replace(things=[*waiting.things, *credit], number=waiting.number + len(credit)),
        "machines": [machine_of(visit, each) | {"apps": len(running[each.node_id])} for each in shown],
        "number_of_machines": len(nodes),
        "page": page,
        "pages": pages,
        "apps": [(case, line_of(case), app_state(visit, case)) for case in visit.cases(apps[:_MAX_APPS])],
        "number_of_apps": len(apps),
        "most_counted": _MAX_COUNTED,
        "earnings": earnings and _earnings(visit, earnings),
        "is_still": is_asked,  # as adding them up takes long
        "terms": terms,
        "prices": list(_prices(terms, nodes)),
        "costs": any((terms.cru, terms.mru, terms.hru, terms.sru)),
        "limits": limit_words(terms),
    }


def _running(visit: PageRequest, nodes: Sequence[NodeCapacity]) -> Mapping[str, list[int]]:
    """Return the ids of the newest reservations that run on each of some nodes."""
    wanted = partial(Filter, states=(int(NextAction.deploy),), newest=True)
    with visit.site.context.store.read() as reader:
        found = ((each.node_id, reader.find_ids(wanted(node_id=each.node_id))) for each in nodes)
        return {node_id: list(islice(ids, _MAX_COUNTED)) for node_id, ids in found}


def _is_small(visit: PageRequest, nodes: Sequence[NodeCapacity]) -> bool:
    """Return whether the earnings of a farm can be added up each time its page is shown."""
    with visit.site.context.store.read() as reader:
        ids = (number for each in nodes for number in reader.find_ids(Filter(node_id=each.node_id)))
        return len(nodes) < _MAX_READ and len(list(islice(ids, _MAX_READ))) < _MAX_READ


def _read_earnings(visit: PageRequest, farm: FarmEntry, *, with_payments: bool = False) -> Earnings:
    return Earnings.read(partial(visit.call, "farms_earnings"), farm_id=farm.id, with_payments=with_payments)


def _earnings(visit: PageRequest, earnings: Earnings) -> PageData:
    """Return the last months, newest first, and the sums."""
    today = datetime.fromtimestamp(visit.now, UTC)
    this = f"{today:%Y-%m}"
    months = [(_first_day(each), each) for each in earnings.months]
    return {
        "month": f"{today:%B}",
        "earned": " and ".join(f"{each.earned} {each.currency}" for _, each in months if each.month == this),
        "months": [
            (f"{first:%B}" if first.year == today.year else f"{first:%B %Y}", each.month == this, each)
            for first, each in reversed(months[-_MAX_MONTHS:])
        ],
        "has_older": len(months) > _MAX_MONTHS,
        "year": earnings.sums(f"{today:%Y}"),
        "open": [
            (f"{total[name]} {total['currency']}", words)
            for total in earnings.sums()
            for name, words in (("credit", "more is on credit"), ("owed", "of it has to be returned"))
            if Decimal(total[name])
        ],
    }


def _first_day(month: Any) -> datetime:  # noqa: ANN401 - an object of a schema
    return datetime.strptime(month.month, "%Y-%m").replace(tzinfo=UTC)


def _on_credit(visit: PageRequest, farm: FarmEntry, earnings: Earnings) -> Iterator[Thing]:
    """Yield the oldest payments of trusted customers that are not confirmed. Nothing waits for them but the money."""
    oldest = next((each for each in earnings.months if Decimal(each.credit)), None)
    if oldest is None:
        return
    payments = visit.call("farms_earnings", farm_id=farm.id, since=int(_first_day(oldest).timestamp())).payments
    ids = dict.fromkeys(each.reservation_id for each in payments if each.state == PaymentState.credit.value)
    for case in visit.cases(islice(ids, _MAX_CREDITS)):
        link, customer = f"/reservations/{case.reservation.id}", visit.person(case.reservation.customer_tid)
        rows: Any = payment_facts(visit, case, case)["payments"]
        for row in rows:
            if row["confirm"] and row["payment"].farm_id == farm.id:
                head = f"Did {row['amount']} from {customer} arrive?"
                note = f"Look for “{row['payment'].reference}” on the statement. It is for {line_of(case)}."
                yield Thing("pay", head, note, "Confirm…", row["confirm"], link, "on credit")


def _prices(terms: Any, nodes: Sequence[NodeCapacity]) -> Iterator[tuple[str, str]]:  # noqa: ANN401 - the reply of a call
    """Yield each unit with its price; nothing for a farm without prices."""
    disks = [("GiB of SSD", terms.sru), ("GiB of hard disk", terms.hru)]
    units = [("Core", terms.cru), ("GiB of memory", terms.mru)]
    units += disks if terms.sru != terms.hru else [("GiB of disk", terms.sru)]
    names = {Decimal(each.availability.name_price or 0) for each in nodes if each.availability.gateway}
    for unit, price in (*units, *[("Web address", str(each)) for each in sorted(names)]) if terms.currency else ():
        yield unit, f"{unit_price(price, terms.digits)} {terms.currency}" if float(price) else "free"


def earnings_file(visit: PageRequest) -> PageData:
    """Send the earnings of a farm by month, or with ``by=payment`` by payment.

    Raises:
        Download: what ``farm earnings --csv`` writes.
    """
    farm, by_payment = own_farm(visit, visit.path_id), visit.request.query_params.get("by") == "payment"
    columns, rows = _read_earnings(visit, farm, with_payments=by_payment).table(by_payment=by_payment)
    text = csv_of([columns, *([cell(row) for cell in columns.values()] for row in rows)])
    raise Download(f"farm-{farm.id}-{'payments' if by_payment else 'earnings'}.csv", text)
