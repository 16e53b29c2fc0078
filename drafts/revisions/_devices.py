"""A customer's devices: the WireGuard peers of a network that are not nodes (``docs/changing.md``, "Devices").

Their names are in the list ``devices`` of the signed JSON, outside the model.
"""

from collections import Counter
from collections.abc import Iterable
from ipaddress import ip_network
from typing import NamedTuple

from ...models.documents import Data
from ...rules import client_peers, read_device_labels
from ..inputs._types import Fields


class Device(NamedTuple):
    """A device in a network."""

    public_key: str
    address: str
    ranges: tuple[str, ...]  # the CIDRs that are routed only to it
    name: str = ""  # empty for the device that placed the order
    added: int = 0  # Unix time

    def as_dict(self) -> Fields:
        """Return its entry in the signed JSON."""
        return {"name": self.name, "public_key": self.public_key, "added": self.added}


def devices_in(data: Data, text: str) -> tuple[Device, ...]:
    """Return the devices in ``data``, with the names that the signed JSON ``text`` gives them."""
    peers = client_peers(data)
    labels = read_device_labels(text)
    subnets = [ip_network(each.iprange, strict=False) for one in data.networks for each in one.network_resources]
    numbers = Counter(each for peer in peers for each in peer.allowed_iprange)
    alone = {each for each, number in numbers.items() if number == 1}
    alone -= {each for each in alone if any(map(ip_network(each, strict=False).overlaps, subnets))}
    found = []
    for peer in peers:
        name, added = labels.get(peer.public_key, ("", 0))
        ranges = tuple(each for each in peer.allowed_iprange if each in alone)
        found.append(Device(peer.public_key, peer.iprange.removesuffix("/32"), ranges, name, added))
    return tuple(found)


def remove_peer(networks: Iterable[Fields], device: Device) -> None:
    """Remove a device, and the routes to it, from some networks."""
    for resource in (each for network in networks for each in network["network_resources"]):
        resource["peers"] = [each for each in resource["peers"] if each["public_key"] != device.public_key]
        for peer in resource["peers"]:
            peer["allowed_iprange"] = [each for each in peer["allowed_iprange"] if each not in device.ranges]


def copy_peer(sources: Iterable[Fields], networks: Iterable[Fields], device: Device) -> None:
    """Copy a device and its routes from other versions of the same networks. Idempotent."""
    theirs = {
        (one["workload_id"], each["node_id"]): each["peers"] for one in sources for each in one["network_resources"]
    }
    for network in networks:
        for resource in network["network_resources"]:
            own = {each["public_key"]: each for each in resource["peers"]}
            for peer in theirs.get((network["workload_id"], resource["node_id"]), ()):
                if known := own.get(peer["public_key"]):
                    routes = (each for each in peer["allowed_iprange"] if each in device.ranges)
                    known["allowed_iprange"] += [each for each in routes if each not in known["allowed_iprange"]]
                elif peer["public_key"] == device.public_key:
                    resource["peers"].append({**peer, "allowed_iprange": [*peer["allowed_iprange"]]})
