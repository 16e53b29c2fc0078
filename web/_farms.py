"""What several pages need to know about farms."""

from decimal import Decimal
from urllib.parse import quote

from ..actors import Role
from ..directory import FarmEntry
from ..errors import NotFound, PermissionDenied
from ..schema import NOT_SET
from ._site import PageRequest, Redirect


def contact_of(visit: PageRequest, farm_id: int) -> str:
    """Return how customers reach the farmer of a farm, as plain text; empty if she has not said it, or it is gone."""
    try:
        return str(visit.call("farms_terms", farm_id=farm_id).contact)
    except NotFound:
        return ""


def farms_of_farmer(visit: PageRequest, tid: int) -> list[FarmEntry]:
    """Return the farms of a farmer, oldest first."""
    return [farm for farm in visit.call("farms_list").farms if farm.threebot_id == tid]


def manages(visit: PageRequest, farmer_tid: int) -> bool:
    """Return whether the user is a certain farmer, or the operator. Only they get buttons; the calls check it again."""
    return visit.caller.role is Role.operator or 0 < visit.caller.tid == farmer_tid


def ask_to_manage(visit: PageRequest, farmer_tid: int) -> None:
    """Let only a certain farmer and the operator go on.

    Raises:
        Redirect: the login page, for a guest, who may be the farmer.
        PermissionDenied: it is somebody else.
    """
    ask_to_log_in(visit)
    if not manages(visit, farmer_tid):
        raise PermissionDenied(f"only its farmer, {visit.person(farmer_tid)}, and the operator can open this")


def ask_to_log_in(visit: PageRequest) -> None:
    """Raise `Redirect` for a guest: to the page for joining and logging in, which leads back here."""
    if visit.caller.role is Role.guest:
        raise Redirect(f"/login?next={quote(visit.link())}")


def own_farm(visit: PageRequest, farm_id: int) -> FarmEntry:
    """Return a farm to its farmer or the operator; raise as `ask_to_manage` does for others."""
    try:
        farm: FarmEntry = visit.call("farms_get", farm_id=min(farm_id, NOT_SET - 1))
    except NotFound as error:
        raise NotFound("there is no such farm") from error
    ask_to_manage(visit, farm.threebot_id)
    return farm


def town_of(farm: FarmEntry) -> str:
    """Return where a farm is, as ``Ghent, Belgium``; empty if that is unknown."""
    return ", ".join(filter(None, (farm.location.city, farm.location.country)))


def unit_price(price: float | str, digits: int) -> str:
    """Return the price of one unit with at least the digits of its currency, as ``1.50`` or ``0.005``."""
    amount = Decimal(str(price)).normalize()
    return f"{amount:.{max(digits, -int(amount.as_tuple().exponent))}f}"
