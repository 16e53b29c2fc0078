"""Finds farms, and checks who may manage them, for several pages."""

from decimal import Decimal
from urllib.parse import quote

from ....directory import FarmEntry
from ....engine import Role
from ....errors import NotFound, PermissionDenied
from ....schema import NOT_SET
from ._site import PageRequest, Redirect


def contact_of(page: PageRequest, farm_id: int) -> str:
    """Return a farm's contact as plain text; empty if it has none, or no longer exists."""
    try:
        return page.calls.farms_terms(farm_id=farm_id).contact
    except NotFound:
        return ""


def farms_of_farmer(page: PageRequest, tid: int) -> list[FarmEntry]:
    """Return the farms of a farmer, oldest first."""
    return [farm for farm in page.calls.farms_list().farms if farm.threebot_id == tid]


def manages(page: PageRequest, farmer_tid: int) -> bool:
    """Return whether the user is this farmer or the operator. This only hides buttons: the calls check rights."""
    return page.caller.role is Role.operator or 0 < page.caller.tid == farmer_tid


def ask_to_manage(page: PageRequest, farmer_tid: int) -> None:
    """Raise unless the user is this farmer or the operator.

    Raises:
        Redirect: the login page, for a guest, who may be the farmer.
        PermissionDenied: it is somebody else.
    """
    ask_to_log_in(page)
    if not manages(page, farmer_tid):
        raise PermissionDenied(f"only its farmer, {page.person(farmer_tid)}, and the operator can open this")


def ask_to_log_in(page: PageRequest) -> None:
    """Raise `Redirect` for a guest, to the login page, which leads back to this page."""
    if page.caller.role is Role.guest:
        raise Redirect(f"/login?next={quote(page.link())}")


def own_farm(page: PageRequest, farm_id: int) -> FarmEntry:
    """Return a farm that the user may manage; otherwise raise as `ask_to_manage` does."""
    try:
        farm = page.calls.farms_get(farm_id=min(farm_id, NOT_SET - 1))
    except NotFound as error:
        raise NotFound("there is no such farm") from error
    ask_to_manage(page, farm.threebot_id)
    return farm


def town_of(farm: FarmEntry) -> str:
    """Return where a farm is, as ``Ghent, Belgium``; empty if that is unknown."""
    return ", ".join(filter(None, (farm.location.city, farm.location.country)))


def unit_price(price: float | str, digits: int) -> str:
    """Return the price of one unit with at least the digits of its currency, as ``1.50`` or ``0.005``."""
    amount = Decimal(str(price)).normalize()
    return f"{amount:.{max(digits, -int(amount.as_tuple().exponent))}f}"
