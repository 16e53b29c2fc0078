"""Users, nodes and orders for the benchmarks, the same for the product and its peer."""

import itertools
import json
import random
import time
from base64 import b64encode
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from workloadmanager.node._node import FEATURES
from workloadmanager.signing import Key, sign
from workloadmanager.threebot import WorkloadManager

NODES = 100
HARDWARE = {"cru": 10_000, "mru": 10_000, "sru": 100_000, "hru": 100_000}
"""Enough for all orders of a benchmark."""
ROOT_SIZE = 2
FAR = 10**9
"""The cursor of a node that has seen every reservation."""
WIREGUARD_KEYS = [b64encode(bytes((number,)) * 32).decode() for number in (1, 2)]


class World:
    """A customer, a farmer and a farm of 100 nodes, registered with a workload manager."""

    def __init__(self, wm: WorkloadManager) -> None:
        self.customer = Key.generate()
        self.farmer = Key.generate()
        name = self.farmer.node_id[:8]  # several worlds can share a store
        self.customer_tid = wm.phonebook.add(name=f"customer-{name}", public_key=self.customer.public_key).id
        self.farmer_tid = wm.phonebook.add(name=f"farmer-{name}", public_key=self.farmer.public_key).id
        self.farm_id = wm.directory.add_farm(name=f"farm-{name}", farmer_tid=self.farmer_tid).id
        self.nodes = [Key.generate().node_id for _ in range(NODES)]
        self.busy_node = Key.generate().node_id
        for node_id in (*self.nodes, self.busy_node):
            wm.directory.add_node(node_id=node_id, farm_id=self.farm_id)
        self._numbers = itertools.count()
        self._ports = {node_id: itertools.count(2000) for node_id in self.nodes}

    def order(self) -> dict[str, Any]:
        """Return a signed reservation of 3 KB on two nodes: a volume, a container, a zdb and a network."""
        first, second = random.sample(self.nodes, 2)
        number = next(self._numbers)
        network = f"net{number}"
        port = next(self._ports[first])
        other_port = next(self._ports[second])
        here, there = WIREGUARD_KEYS
        return self.signed(
            description=f"order {number}",
            volumes=[{"workload_id": 1, "node_id": first, "size": 5, "type": 1}],
            containers=[
                {
                    "workload_id": 2,
                    "node_id": first,
                    "flist": "https://hub.example/user/shop.flist",
                    "hub_url": "zdb://hub.example:9900",
                    "entrypoint": "/bin/shop",
                    "environment": {"LANGUAGE": "en"},
                    "volumes": [{"volume_id": "-1", "mountpoint": "/data"}],
                    "network_connection": [{"network_id": network, "ipaddress": "10.20.1.5"}],
                    "capacity": {"cpu": 1, "memory": 1024},
                }
            ],
            zdbs=[{"workload_id": 3, "node_id": second, "size": 10, "mode": 1, "disk_type": 1}],
            networks=[
                {
                    "workload_id": 4,
                    "name": network,
                    "iprange": "10.20.0.0/16",
                    "network_resources": [
                        _resource(first, "10.20.1.0/24", here, port, there, "10.20.2.0/24"),
                        _resource(second, "10.20.2.0/24", there, other_port, here, "10.20.1.0/24"),
                    ],
                }
            ],
        )

    def one_volume(self, size: int = 5) -> dict[str, Any]:
        """Return a signed reservation of a volume on the node that no other order uses."""
        return self.signed(volumes=[{"workload_id": 1, "node_id": self.busy_node, "size": size, "type": 1}])

    def signed(self, **data: object) -> dict[str, Any]:
        """Return a signed reservation of some workloads."""
        now = int(time.time())
        data |= {"expiration_provisioning": now + 36_000, "expiration_reservation": now + 90_000}
        text = json.dumps(data, separators=(",", ":"))
        signature = self.customer.sign_bytes(text.encode()).hex()
        return {
            "customer_tid": self.customer_tid,
            "data_reservation": data,
            "json": text,
            "customer_signature": signature,
        }

    def payment(self, reservation_id: int, text: str) -> dict[str, Any]:
        """Return the farmer's signature for a reservation, as arguments of `sign_farmer`."""
        signature = sign(self.farmer, "farmer", json=text, reservation_id=reservation_id, tid=self.farmer_tid)
        return {"reservation_id": reservation_id, "tid": self.farmer_tid, "signature": signature}

    def agreed(self, reservation: Any) -> str:
        """Return the customer's signature to delete a reservation."""
        facts = {"json": reservation.json, "reservation_id": reservation.id, "tid": self.customer_tid}
        return str(sign(self.customer, "delete", **facts))


def offer_node(wm: WorkloadManager, node_id: str) -> None:
    """Report a capacity and a root size, as real nodes do. Each registration is then checked against the free disk."""
    wm.nodes_update_total_capacity(node_id=node_id, resource=HARDWARE)
    kinds = ["container", "volume", "network", "zdb"]
    wm.nodes_offer(
        node_id=node_id, kinds=kinds, images=["docker", "flist"], features=list(FEATURES), root_size=ROOT_SIZE
    )


def fill(register: Callable[[dict[str, Any]], object], world: World, count: int) -> None:
    """Register a number of reservations, 32 at a time."""
    with ThreadPoolExecutor(32) as pool:
        for first in range(0, count, 1000):
            list(pool.map(register, [world.order() for _ in range(min(1000, count - first))]))


def _resource(node_id: str, subnet: str, key: str, port: int, peer: str, peer_subnet: str) -> dict[str, Any]:
    return {
        "node_id": node_id,
        "iprange": subnet,
        "wireguard_private_key_encrypted": "00",
        "wireguard_public_key": key,
        "wireguard_listen_port": port,
        "peers": [{"public_key": peer, "allowed_iprange": [peer_subnet], "endpoint": "", "iprange": peer_subnet}],
    }
