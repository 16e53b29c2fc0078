"""The devices (WireGuard peers) of an app: their list, and the pages that add, show and remove one.

The browser generates a device's private key, and never sends it.
"""

from .... import drafts
from ....engine import sees_secrets
from ....errors import Conflict, NotFound, PermissionDenied, WorkloadManagerError
from ....rules import MAX_DEVICE_NAME, NextAction
from ..page._draft_manager import calls_of
from ..page._hints import sentence_of
from ..page._site import PageData, PageRequest
from ._device_list import device_path, devices_of, list_versions
from ._page import about, changeable, may_change
from ._review import own_review

_MAX_INTERFACE_LENGTH = 15  # wg-quick names the interface after the file


def device_page(page: PageRequest) -> PageData:
    """Return the form for a new device, the page of the device in the URL, or the review of either."""
    if public_key := page.request.query_params.get("key"):
        return _one_device(page, public_key)
    planner = changeable(page)
    typed = {name: page.form.get(name, "") if page.form else "" for name in ("name", "public_key", "do")}
    errors = {}
    obstacle = ""
    local = ""
    try:
        _, local = drafts.entrance(planner.manager, planner.base)
    except Conflict as error:
        obstacle = sentence_of(error)
    try:
        if typed.pop("do") == "review" and not obstacle:
            plan = planner.plan_new_device(typed["name"], typed["public_key"])
            after = device_path(page.case, typed["public_key"])
            return own_review(page, plan, "Add a device to", [*typed.items()], after=after)
    except WorkloadManagerError as error:
        errors["name" if error.path == "name" else "all"] = sentence_of(error.problems[0])
    data = {"errors": errors, "is_sent": bool(errors), "obstacle": obstacle, "local": local}
    return {**about(page), **data, "name": typed["name"], "max_length": MAX_DEVICE_NAME}


def _one_device(page: PageRequest, public_key: str) -> PageData:
    """Return the page of a device, or the review of its removal. The browser adds the private key to the file."""
    case = page.case
    if not sees_secrets(page.caller, case):
        raise PermissionDenied("only the parties of an app see its devices")
    if (device := next((each for each in devices_of(page, case) if each.public_key == public_key), None)) is None:
        raise NotFound("this app has no such device; it may have been removed")
    if page.form and page.form.get("do") == "review":
        plan = changeable(page).plan_device_removal(public_key)
        if not plan.text:
            raise Conflict("the revision that waits for signatures removes this device already")
        return own_review(page, plan, "Remove a device from", [])
    node_of = calls_of(page).directory.get_node
    return {
        **about(page),
        "template": "device_file",
        "device": device,
        "file": drafts.configuration_of(list_versions(case)[device.waits][1], public_key, node_of),
        "file_name": f"{(case.terms.name or f'app-{case.reservation.id}')[:_MAX_INTERFACE_LENGTH]}.conf",
        "may_change": may_change(page) and case.state is NextAction.deploy,
    }
