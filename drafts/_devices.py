"""The devices of a customer: the peers of her network that are no nodes (``docs/changing.md``, "Devices").

Their names are in the list ``devices`` of the signed text, beside the model.
"""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from ipaddress import ip_network
from typing import Any, NamedTuple

from ..models.documents import Data
from ..rules import client_peers

Fields = dict[str, Any]

MAX_DEVICE_NAME = 60
_LAST_TIME = 2**34


class Device(NamedTuple):
    """A device in a network."""

    public_key: str
    address: str
    ranges: tuple[str, ...]  # those that lead to it alone, also through other nodes
    name: str = ""  # empty if the text has none, as for the device that ordered
    added: int = 0  # seconds since 1970

    def as_dict(self) -> Fields:
        """Return its entry in the signed text."""
        return {"name": self.name, "public_key": self.public_key, "added": self.added}


def devices_in(data: Data, text: str) -> tuple[Device, ...]:
    """Return the devices in the data of a signed text, with the names that the text gives them."""
    guests, named = client_peers(data), {each["public_key"]: each for each in _entries(json.loads(text or "{}"))}
    subnets = [ip_network(each.iprange, strict=False) for one in data.networks for each in one.network_resources]
    numbers = Counter(each for guest in guests for each in guest.allowed_iprange)
    alone = {each for each, number in numbers.items() if number == 1}
    alone -= {each for each in alone if any(map(ip_network(each, strict=False).overlaps, subnets))}
    found = []
    for guest in guests:
        entry = named.get(guest.public_key, {})
        added = entry["added"] if isinstance(entry.get("added"), int) and 0 < entry["added"] < _LAST_TIME else 0
        ranges = tuple(each for each in guest.allowed_iprange if each in alone)
        name = entry.get("name", "")[:MAX_DEVICE_NAME]
        found.append(Device(guest.public_key, guest.iprange.removesuffix("/32"), ranges, name, added))
    return tuple(found)


def _entries(signed: Mapping[str, Any]) -> Iterator[Fields]:
    """Yield the entries of ``devices``. The server does not check them, so anything else can be there."""
    listed = signed.get("devices")
    for each in listed if isinstance(listed, list) else ():
        if isinstance(each, dict) and all(isinstance(each.get(field), str) for field in ("name", "public_key")):
            yield each


def remove_peer(networks: Iterable[Fields], device: Device) -> None:
    """Take a device out of some networks, with the ways to it."""
    for resource in (each for network in networks for each in network["network_resources"]):
        resource["peers"] = [each for each in resource["peers"] if each["public_key"] != device.public_key]
        for peer in resource["peers"]:
            peer["allowed_iprange"] = [each for each in peer["allowed_iprange"] if each not in device.ranges]


def copy_peer(sources: Iterable[Fields], networks: Iterable[Fields], device: Device) -> None:
    """Give networks a device as their other versions have it, unless they have it."""
    theirs = {
        (one["workload_id"], each["node_id"]): each["peers"] for one in sources for each in one["network_resources"]
    }
    for network in networks:
        for resource in network["network_resources"]:
            own = {each["public_key"]: each for each in resource["peers"]}
            for peer in theirs.get((network["workload_id"], resource["node_id"]), ()):
                if known := own.get(peer["public_key"]):
                    ways = (each for each in peer["allowed_iprange"] if each in device.ranges)
                    known["allowed_iprange"] += [each for each in ways if each not in known["allowed_iprange"]]
                elif peer["public_key"] == device.public_key:
                    resource["peers"].append({**peer, "allowed_iprange": [*peer["allowed_iprange"]]})
