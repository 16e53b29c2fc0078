"""A customer's devices: the WireGuard peers of a network that are not nodes.

See ``docs/reference/dashboard.md``, "Devices".

Their names are in the list ``devices`` of the signed JSON, outside the model.

Each device gets a subnet of its own, so several work at once, and the key file alone adds a new one.
"""

from collections import Counter
from collections.abc import Iterable
from copy import deepcopy
from ipaddress import ip_network
from typing import NamedTuple

from ...models.documents import Data
from ...rules import client_peers, read_device_labels
from ..fields import NetworkFields, PeerFields
from ..inputs._types import DeviceFields, Fields


class Device(NamedTuple):
    """A customer's computer or phone that is a WireGuard peer of an app's network."""

    public_key: str
    address: str
    ranges: tuple[str, ...]  # the CIDRs that are routed only to it
    name: str = ""  # empty for the device that placed the order
    added: int = 0  # Unix time

    @property
    def fields(self) -> DeviceFields:
        """Its entry in the signed JSON."""
        return {"name": self.name, "public_key": self.public_key, "added": self.added}

    def as_dict(self) -> Fields:
        """Return its `fields` as an untyped dictionary."""
        return dict(self.fields)


def devices_in(data: Data, text: str) -> tuple[Device, ...]:
    """Return the devices in ``data``, with the names that the signed JSON ``text`` gives them."""
    peers = client_peers(data)
    labels = read_device_labels(text)
    resources = [resource for network in data.networks for resource in network.network_resources]
    subnets = [ip_network(resource.iprange, strict=False) for resource in resources]
    route_counts = Counter(route for peer in peers for route in peer.allowed_iprange)

    def is_exclusive(route: str) -> bool:
        addresses = ip_network(route, strict=False)
        return route_counts[route] == 1 and not any(addresses.overlaps(subnet) for subnet in subnets)

    devices = []
    for peer in peers:
        name, added = labels.get(peer.public_key, ("", 0))
        ranges = tuple(route for route in peer.allowed_iprange if is_exclusive(route))
        devices.append(Device(peer.public_key, peer.iprange.removesuffix("/32"), ranges, name, added))
    return tuple(devices)


def remove_peer(networks: Iterable[NetworkFields], device: Device) -> None:
    """Remove a device, and the routes to it, from some networks."""
    for network in networks:
        for resource in network["network_resources"]:
            resource["peers"] = [peer for peer in resource["peers"] if peer["public_key"] != device.public_key]
            for peer in resource["peers"]:
                peer["allowed_iprange"] = [route for route in peer["allowed_iprange"] if route not in device.ranges]


def copy_peer(sources: Iterable[NetworkFields], networks: Iterable[NetworkFields], device: Device) -> None:
    """Copy a device and its routes from other versions of the same networks. Idempotent."""
    source_peers = {}
    for network in sources:
        for resource in network["network_resources"]:
            source_peers[network["workload_id"], resource["node_id"]] = resource["peers"]
    for network in networks:
        for resource in network["network_resources"]:
            place = (network["workload_id"], resource["node_id"])
            _copy_to_node(source_peers.get(place, []), resource["peers"], device)


def _copy_to_node(sources: Iterable[PeerFields], peers: list[PeerFields], device: Device) -> None:
    """Copy a device and its routes into the peers of one node."""
    peers_by_key = {peer["public_key"]: peer for peer in peers}
    for source in sources:
        if peer := peers_by_key.get(source["public_key"]):
            routes = [route for route in source["allowed_iprange"] if route in device.ranges]
            peer["allowed_iprange"] += [route for route in routes if route not in peer["allowed_iprange"]]
        elif source["public_key"] == device.public_key:
            peers.append(deepcopy(source))
