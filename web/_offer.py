"""The page "Offer a machine": a farm, then one command with a token (``docs/farmer.md``)."""

from shlex import quote

from ..address import parse_address, server_beside
from ..directory import FarmEntry, same_name
from ..errors import NotFound, PermissionDenied
from ._farm_form import FarmForm
from ._farms import ask_to_log_in, farms_of_farmer, own_farm
from ._site import PageData, PageRequest

_INSTALL = """\
sudo apt-get install podman catatonit wireguard-tools nftables python3-venv
sudo python3 -m venv /opt/workloadmanager
sudo /opt/workloadmanager/bin/pip install '.[server]'
sudo ln -s /opt/workloadmanager/bin/workloadmanager /usr/local/bin/"""


def offer_page(visit: PageRequest) -> PageData:
    """Return the data of the page. Only the answer to a form has a token, so no address and no cache has one."""
    ask_to_log_in(visit)
    if farm_id := visit.number("farm"):
        farm = own_farm(visit, farm_id)
        return _second_step(visit, farm, farms_of_farmer(visit, farm.threebot_id))
    if not visit.caller.tid:
        raise PermissionDenied("a farm belongs to a user; log out, and join with a name")
    farms = farms_of_farmer(visit, visit.caller.tid)
    if farms and "new" not in visit.request.query_params:
        return _second_step(visit, farms[0], farms)
    form = FarmForm(visit)
    if form.is_sent and (farm_id := _create(visit, form, farms)):
        return _second_step(visit, own_farm(visit, farm_id), farms)
    return {"farm": None, "farms": farms, **form.facts()}


def _create(visit: PageRequest, form: FarmForm, farms: list[FarmEntry]) -> int:
    """Make the farm of a form, and return its id; 0 if there are mistakes. Sending the form again makes no other."""
    known = next((each for each in farms if same_name(each.name) == same_name(form.typed["name"])), None)
    if known and visit.call("nodes_list", farm_id=known.id, limit=1).nodes:
        form.wrong["name"] = "You have a farm with this name already. Choose another one."
    if farm_id := form.save(known):
        visit.call("farms_accept", farm_id=farm_id, everybody=bool(form.typed["free"]))
    return farm_id


def _second_step(visit: PageRequest, farm: FarmEntry, farms: list[FarmEntry]) -> PageData:
    """Return the command after a form was sent, and how far the machine with a token has come."""
    address, _ = visit.site.command_address(visit.request)
    command, number = "", visit.number("number")
    if address and visit.form is not None:
        made, origin = visit.call("farms_token", farm_id=farm.id), str(visit.request.base_url).rstrip("/")
        url = origin if server_beside(origin) == address else address
        command, number = f"sudo workloadmanager node join {quote(url)} {made.token}", made.number
    return {
        "farm": farm,
        "farms": farms,
        "install": _INSTALL,
        "has_address": bool(address),
        "is_near": bool(address) and parse_address(address).is_local,
        "join": command,
        "arrival": _arrival(visit, farm, number) if number else None,
    }


def _arrival(visit: PageRequest, farm: FarmEntry, number: int) -> PageData:
    """Return the ``step`` of the machine with a token: ``waits``, ``ended``, ``joined`` or ``online``."""
    facts: PageData = {"path": f"/offer?farm={farm.id}&number={number}", "step": "ended"}
    try:
        token = visit.call("farms_joined", farm_id=farm.id, number=number)
        found = visit.call("nodes_find", node_id=token.node_id).nodes if token.node_id else ()
    except NotFound:
        return facts
    if token.node_id:
        facts["step"] = "online" if any(each.kinds for each in found) else "joined"
    elif visit.now < token.until:
        facts["step"] = "waits"
    return facts | {"node_id": token.node_id, "until": token.until}
