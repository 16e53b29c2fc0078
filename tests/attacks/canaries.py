"""A reservation with a canary in the place of every secret: wherever one sings, a secret has got out."""

import time

from workloadmanager import signing

__all__ = ["CANARY", "NODE", "SEALED", "SECRET_PATHS", "exchanged", "settle", "with_canaries"]

CANARY = "ca9a41e5"  # hex, as sealed fields take nothing else
SEALED = CANARY * 12
NODE = "node-1"
CUSTOMER = signing.Key(bytes([1]) * 32)

SECRET_PATHS = (
    ("containers", "environment"),
    ("containers", "secret_environment"),
    ("containers", "stats_aggregator", "secret"),
    ("networks", "network_resources", "wireguard_private_key_encrypted"),
    ("zdbs", "password"),
    ("kubernetes", "cluster_secret"),
)
"""The fields of a reservation that are secret, each by the way to it."""


def settle(manager):
    """Put a customer, a farm and a node where a reservation needs them."""
    manager.phonebook.add(name="customer.example", public_key=CUSTOMER.public_key)
    farm = manager.directory.add_farm(name="hillside", farmer_tid=1)
    manager.directory.add_node(node_id=NODE, farm_id=farm.id)


def with_canaries():
    """Return a reservation that can be registered, with a canary in every secret field."""
    now = int(time.time())
    container = {
        "workload_id": 1,
        "node_id": NODE,
        "flist": "https://hub.example/shop.flist",
        "hub_url": "zdb://hub.example:9900",
        "environment": {"TOKEN": f"{CANARY}-environment"},
        "secret_environment": {"PASSWORD": f"{SEALED}00"},
        "stats_aggregator": [{"addr": "192.0.2.1", "port": 80, "secret": f"{SEALED}01"}],
        "network_connection": [{"network_id": "net", "ipaddress": "10.10.1.5"}],
    }
    resource = {
        "node_id": NODE,
        "iprange": "10.10.1.0/24",
        "wireguard_private_key_encrypted": f"{SEALED}02",
        "wireguard_public_key": "G14Nz0BYAd8aCJ5rHioPp+PuNawOpqlhuCf4R0SThB4=",
        "wireguard_listen_port": 3333,
    }
    network = {"name": "net", "workload_id": 2, "iprange": "10.10.0.0/16", "network_resources": [resource]}
    machine = {"workload_id": 4, "node_id": NODE, "size": 1, "network_id": "net", "ipaddress": "10.10.1.6"}
    return {
        "customer_tid": 1,
        "data_reservation": {
            "containers": [container],
            "networks": [network],
            "zdbs": [{"workload_id": 3, "node_id": NODE, "size": 1, "password": f"{SEALED}03"}],
            "kubernetes": [{**machine, "cluster_secret": f"{SEALED}04"}],
            "expiration_provisioning": now + 600,
            "expiration_reservation": now + 3600,
        },
    }


def exchanged(path, value):
    """Return the same with another value in one secret field."""
    reservation = with_canaries()
    parts = reservation["data_reservation"]
    for name in path[:-1]:
        parts = parts[name][0]
    parts[path[-1]] = value
    return reservation
