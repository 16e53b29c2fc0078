"""The page "Offer a machine": a farm, then one command with a token (``docs/prices.md``)."""

from shlex import quote

from ....common.address import parse_address, server_beside
from ....common.extras import INSTALL_ON_SERVER
from ....directory import FarmEntry, same_name
from ....errors import NotFound, PermissionDenied
from ..page._farm_access import ask_to_log_in, farms_of_farmer, own_farm
from ..page._site import PageData, PageRequest
from ._form import FarmForm

_INSTALL = f"""\
sudo apt-get update && sudo apt-get install podman catatonit wireguard-tools nftables git pipx
{INSTALL_ON_SERVER}"""


def offer_page(page: PageRequest) -> PageData:
    """Return the data of the page. A token is only in the response to a POST, so no URL or cache has it."""
    ask_to_log_in(page)
    if farm_id := page.number("farm"):
        farm = own_farm(page, farm_id)
        return _second_step(page, farm, farms_of_farmer(page, farm.threebot_id))
    if not page.caller.tid:
        raise PermissionDenied("a farm belongs to a user; log out, and join with a name")
    farms = farms_of_farmer(page, page.caller.tid)
    if farms and "new" not in page.request.query_params:
        return _second_step(page, farms[0], farms)
    form = FarmForm(page)
    if form.is_sent and (farm_id := _create(page, form, farms)):
        return _second_step(page, own_farm(page, farm_id), farms)
    address, _ = page.site.command_address(page.request)
    return {"farm": None, "farms": farms, "has_address": bool(address), **form.page_data()}


def _create(page: PageRequest, form: FarmForm, farms: list[FarmEntry]) -> int:
    """Create the farm and return its id; 0 after validation errors. Submitting twice creates one farm."""
    known = next((farm for farm in farms if same_name(farm.name) == same_name(form.typed["name"])), None)
    if known and (form.overwrites(known) or page.calls.nodes_list(farm_id=known.id, limit=1).nodes):
        form.errors["name"] = "You have a farm with this name already. Choose another one."
    if farm_id := form.save(known):
        trusted = [] if form.has_price else [page.caller.tid]
        page.calls.farms_accept(farm_id=farm_id, add=trusted, everybody=bool(form.typed["free"]))
    return farm_id


def _second_step(page: PageRequest, farm: FarmEntry, farms: list[FarmEntry]) -> PageData:
    """Return the join command if a form was submitted, and the progress of the node that uses its token."""
    address, _ = page.site.command_address(page.request)
    command = ""
    number = page.number("number")
    if address and page.form is not None:
        made = page.calls.farms_token(farm_id=farm.id)
        origin = str(page.request.base_url).rstrip("/")
        url = origin if server_beside(origin) == address else address
        command = f"sudo workloadmanager node join {quote(url)} {made.token}"
        number = made.number
    return {
        "farm": farm,
        "farms": farms,
        "install": _INSTALL,
        "has_address": bool(address),
        "is_near": bool(address) and parse_address(address).is_local,
        "join": command,
        "arrival": _arrival(page, farm, number) if number else None,
    }


def _arrival(page: PageRequest, farm: FarmEntry, number: int) -> PageData:
    """Return the ``step`` of the machine with a token: ``waits``, ``ended``, ``joined`` or ``online``."""
    data: PageData = {"path": f"/offer?farm={farm.id}&number={number}", "step": "ended"}
    try:
        token = page.calls.farms_joined(farm_id=farm.id, number=number)
        found = page.calls.nodes_find(node_id=token.node_id).nodes if token.node_id else ()
    except NotFound:
        return data
    if token.node_id:
        data["step"] = "online" if any(node.kinds for node in found) else "joined"
    elif page.now < token.until:
        data["step"] = "waits"
    return data | {"node_id": token.node_id, "until": token.until}
