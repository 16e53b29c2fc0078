"""Lists the devices of an app for its page."""

from typing import NamedTuple
from urllib.parse import quote

from .... import drafts
from ....drafts.placement._network import entrance_of
from ....engine import sees_secrets
from ....engine.transactions._revisions import revisions_of
from ....models.documents import Data
from ....rules import NextAction, ReservationState
from ....schema import to_dict
from ..page._draft_manager import calls_of
from ..page._site import PageRequest
from ._diff import device_names


class ListedDevice(NamedTuple):
    """A row in the dashboard's list of the devices (WireGuard peers) that can reach an app."""

    name: str
    added: int
    address: str
    public_key: str
    path: str  # of its page
    waits: bool  # whether the revision that adds it waits for signatures


def devices_of(page: PageRequest, case: ReservationState) -> list[ListedDevice]:
    """Return the devices of an app, including those of a pending revision. Only its parties get any."""
    if not sees_secrets(page.caller, case):
        return []
    found = dict[str, ListedDevice]()
    versions = dict(list_versions(case))
    with page.site.context.store.read() as reader:  # a call would decode the reservation again
        texts = {revision.number: revision.json for revision in revisions_of(reader, case, list(versions))}
    for number, text in texts.items():
        devices = drafts.devices_in(versions[number], text)
        for each, name in zip(devices, device_names(devices), strict=True):
            fields = name, each.added or case.reservation.epoch, each.address, each.public_key
            found.setdefault(
                each.public_key, ListedDevice(*fields, device_path(case, each.public_key), number != case.revision)
            )
    return list(found.values())


def takes_devices(page: PageRequest, case: ReservationState) -> bool:
    """Return whether a new device could reach a network of an app."""
    node_of = calls_of(page).directory.get_node
    return any(entrance_of(to_dict(network), node_of)[0] for network in case.reservation.data_reservation.networks)


def list_versions(case: ReservationState) -> list[tuple[int, Data]]:
    waiting = [(case.proposal.number, case.proposal.data)] if case.proposal and case.state is NextAction.deploy else []
    return [(case.revision, case.reservation.data_reservation), *waiting]


def device_path(case: ReservationState, public_key: str) -> str:
    return f"/reservations/{case.reservation.id}/device?key={quote(public_key, safe='')}"
