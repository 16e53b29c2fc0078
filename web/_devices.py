"""The devices of an app: their list, and the pages that add one, show its file, and remove it.

The private half of a device's key is made in the browser, and stays there.
"""

from typing import NamedTuple
from urllib.parse import quote

from .. import drafts
from ..actors import sees_secrets
from ..errors import Conflict, NotFound, PermissionDenied, WorkloadManagerError
from ..models.documents import Data
from ..rules import Case, NextAction
from ..words import as_sentence
from ._calls import calls_of
from ._change import about, changeable, may_change
from ._revision_words import device_names
from ._sign_revision import own_review, text_of
from ._site import PageData, PageRequest

_MAX_LETTERS = 15  # in the name of a file, for WireGuard


class Listed(NamedTuple):
    """A device in the list of an app."""

    name: str
    added: int
    address: str
    public_key: str
    path: str  # of its page
    waits: bool  # whether the version that adds it waits for signatures


def devices_of(visit: PageRequest, case: Case) -> list[Listed]:
    """Return the devices of an app, also those of a version that waits; none for users who are not its parties."""
    if not sees_secrets(visit.caller, case):
        return []
    found = dict[str, Listed]()
    for number, data in _versions(case):
        devices = drafts.devices_in(data, text_of(visit, case, number))
        for each, name in zip(devices, device_names(devices), strict=True):
            facts = name, each.added or case.reservation.epoch, each.address, each.public_key
            found.setdefault(each.public_key, Listed(*facts, _path(case, each.public_key), number != case.revision))
    return list(found.values())


def _versions(case: Case) -> list[tuple[int, Data]]:
    waiting = [(case.proposal.number, case.proposal.data)] if case.proposal and case.state is NextAction.deploy else []
    return [(case.revision, case.reservation.data_reservation), *waiting]


def _path(case: Case, public_key: str) -> str:
    return f"/reservations/{case.reservation.id}/device?key={quote(public_key, safe='')}"


def device_page(visit: PageRequest) -> PageData:
    """Return the form for a new device, the page of the one that the address names, or the review of either."""
    if public_key := visit.request.query_params.get("key"):
        return _one(visit, public_key)
    manager, present = changeable(visit)
    typed = {name: visit.form.get(name, "") if visit.form else "" for name in ("name", "public_key", "do")}
    wrong, obstacle, local = {}, "", ""
    try:
        _, local = drafts.entrance(manager, present)
    except Conflict as error:
        obstacle = as_sentence(error.message)
    try:
        if typed.pop("do") == "review" and not obstacle:
            change = drafts.add_device(manager, present, typed["name"], typed["public_key"], visit.now)
            after = _path(visit.case, typed["public_key"])
            return own_review(visit, change, "Add a device to", [*typed.items()], after=after)
    except WorkloadManagerError as error:
        wrong["name" if error.path == "name" else "all"] = as_sentence(error.problems[0].message)
    facts = {"wrong": wrong, "is_sent": bool(wrong), "obstacle": obstacle, "local": local}
    return {**about(visit), **facts, "name": typed["name"], "most": drafts.MAX_DEVICE_NAME}


def _one(visit: PageRequest, public_key: str) -> PageData:
    """Return the page of a device, with its file but for the private key; or the review of its removal."""
    case = visit.case
    if not sees_secrets(visit.caller, case):
        raise PermissionDenied("only the parties of an app see its devices")
    if (device := next((each for each in devices_of(visit, case) if each.public_key == public_key), None)) is None:
        raise NotFound("this app has no such device; it may have been removed")
    if visit.form and visit.form.get("do") == "review":
        change = drafts.remove_device(*changeable(visit), public_key, visit.now)
        if not change.text:
            raise Conflict("the version that waits for signatures removes this device already")
        return own_review(visit, change, "Remove a device from", [])
    node_of = calls_of(visit).directory.get_node
    return {
        **about(visit),
        "template": "device_file",
        "device": device,
        "file": drafts.configuration_of(_versions(case)[device.waits][1], public_key, node_of),
        "file_name": f"{(case.terms.name or f'app-{case.reservation.id}')[:_MAX_LETTERS]}.conf",
        "may_change": may_change(visit) and case.state is NextAction.deploy,
    }
