"""Asks before a form takes a public name from another app of the customer, as ``up`` does."""

from collections.abc import Collection

from starlette.datastructures import QueryParams

from .... import drafts
from ....models.manager import Manager

TAKE_OVER = "Another of your apps has this public name. Type another one, or tick that this app takes it over."


def list_unasked_takeovers(calls: Manager, tid: int, names: Collection[str], given: QueryParams) -> dict[str, str]:
    """Return the other app of each new name that has one; nothing once all of those names are ticked."""
    holders = drafts.CustomerReservations(calls, tid).find_holders(names) if names else {}
    return {} if holders.keys() <= set(given.getlist("take_over")) else holders
