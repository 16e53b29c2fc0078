"""The list of a user's balances, and the entries of one."""

from .... import apps
from ....common.text_files import csv_of
from ....errors import NotFound
from ..page._farm_access import ask_to_log_in
from ..page._site import Download, PageData, PageRequest

_MAX_LINES = 100


def balances_page(page: PageRequest) -> PageData:
    """Return the data of the page "Balances": the user's own, and those that she holds for her customers."""
    ask_to_log_in(page)
    balances = apps.list_balances(page.calls)
    return {
        "own": [balance for balance in balances if balance.customer_tid == page.caller.tid],
        "held": [balance for balance in balances if balance.customer_tid != page.caller.tid],
        "offering": page.prepaid_farms if page.caller.tid else [],
        "reach_of": apps.describe_reach,
    }


def statement_page(page: PageRequest) -> PageData:
    """Return the data of the page with the entries of a ``customer`` at a ``farmer``.

    Raises:
        Download: with the parameter ``csv``, what ``balance NAME --csv`` writes.
    """
    farmer = page.number("farmer")
    customer = page.number("customer")
    lines = apps.read_statement(page.calls, farmer, customer) if farmer and customer else []
    if not lines:
        raise NotFound("you have no such balance")
    if "csv" in page.request.query_params:
        cells = ([cell(line) for cell in apps.STATEMENT.values()] for line in lines)
        raise Download(f"balance-{farmer}-{customer}.csv", csv_of([apps.STATEMENT, *cells]))
    return {
        "balances": list({line.balance.balance_id: line.balance for line in lines}.values()),
        "lines": lines[::-1][:_MAX_LINES],
        "has_older": len(lines) > _MAX_LINES,
        "reach_of": apps.describe_reach,
    }
