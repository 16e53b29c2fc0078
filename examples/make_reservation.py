"""Build the reservation of a customer, sign it, and print it as JSON.

    python examples/make_reservation.py               # signed, and valid for an hour
    python examples/make_reservation.py --template    # not signed, with relative times, as in reservation.json

The customer orders a network over two nodes. The first node gets a volume, a container that mounts it, and the master
of a small cluster; the second gets a zdb, and the cluster's worker. Secrets are encrypted for the node that needs them,
so nobody else can read them in the reservation.
"""

import base64
import json
import secrets
import sys
import time
from typing import Any

from example_grid import COSIGNERS, CUSTOMER, NODES
from nacl.public import PrivateKey

from workloadmanager import signing

HOUR = 3600
MONTH = 30 * 24 * 3600
NORTH, SOUTH = (node.key.node_id for node in NODES)
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIYJtwHlfhOGM5v5Sl7NYpJ5pSKvcTxh4Yz3mXUcXzrM customer@laptop"


def build_data(
    *, expiration_provisioning: int | str, expiration_reservation: int | str, network: str = "shop", port: int = 7001
) -> dict[str, Any]:
    """Return the `data_reservation`: the workloads, and who has to sign.

    Arguments:
        expiration_provisioning: when it expires unless it is signed and paid, in Unix time, or relative to
            its registration, as ``+1h``.
        expiration_reservation: when its workloads are deleted, in the same forms.
        network: the name of its network; a node has one of this name for each customer.
        port: the WireGuard port of the first node; the second one has the next. A node has each port once.
    """
    cluster_secret = secrets.token_hex(16)
    cosigners = [person.tid for person in COSIGNERS]
    return {
        "description": "a web shop with its data, and a cluster of two",
        # Two of the three co-signers have to agree before it is provisioned.
        "signing_request_provision": {"signers": cosigners, "quorum_min": 2},
        # Two of these have to agree before it is deleted; the customer cannot do it alone.
        "signing_request_delete": {"signers": [CUSTOMER.tid, *cosigners[:2]], "quorum_min": 2},
        "networks": [build_network(workload_id=1, name=network, port=port)],
        "volumes": [{"workload_id": 2, "node_id": NORTH, "size": 20, "type": "ssd"}],
        "containers": [build_container(workload_id=3, volume_id=2, network=network)],
        "zdbs": [build_zdb(workload_id=4)],
        "kubernetes": [
            build_machine(
                workload_id=5, node_id=NORTH, network=network, address="10.20.1.20", cluster_secret=cluster_secret
            ),
            build_machine(
                workload_id=6,
                node_id=SOUTH,
                network=network,
                address="10.20.2.20",
                cluster_secret=cluster_secret,
                master_ips=["10.20.1.20"],
            ),
        ],
        "expiration_provisioning": expiration_provisioning,
        "expiration_reservation": expiration_reservation,
    }


def build_network(*, workload_id: int, name: str, port: int) -> dict[str, Any]:
    """Return a network over both nodes, which have a subnet each, and are connected by WireGuard."""
    north_key, south_key, laptop_key = (PrivateKey.generate() for _ in range(3))
    north = build_peer(north_key, "10.20.1.0/24", endpoint=f"192.0.2.11:{port}")
    south = build_peer(south_key, "10.20.2.0/24", endpoint=f"[2001:db8::22]:{port + 1}")
    laptop = build_peer(laptop_key, "10.20.3.0/24", endpoint="")  # it has no fixed address; keep its private key
    return {
        "workload_id": workload_id,
        "name": name,
        "iprange": "10.20.0.0/16",
        "network_resources": [
            build_resource(NORTH, north_key, "10.20.1.0/24", port=port, peers=[south, laptop]),
            build_resource(SOUTH, south_key, "10.20.2.0/24", port=port + 1, peers=[north]),
        ],
    }


def build_peer(key: PrivateKey, subnet: str, *, endpoint: str) -> dict[str, Any]:
    """Return a member of the network as its peers need it: its public key, subnet and endpoint."""
    return {
        "public_key": base64.b64encode(bytes(key.public_key)).decode(),
        "iprange": subnet,
        "allowed_iprange": [subnet],
        "endpoint": endpoint,
    }


def build_resource(
    node_id: str, key: PrivateKey, subnet: str, *, port: int, peers: list[dict[str, Any]]
) -> dict[str, Any]:
    """Return a node's part of the network. Only the node can decrypt its private WireGuard key."""
    return {
        "node_id": node_id,
        "iprange": subnet,
        "wireguard_private_key_encrypted": signing.seal(node_id, base64.b64encode(bytes(key)).decode()),
        "wireguard_public_key": base64.b64encode(bytes(key.public_key)).decode(),
        "wireguard_listen_port": port,
        "peers": peers,
    }


def build_container(*, workload_id: int, volume_id: int, network: str) -> dict[str, Any]:
    """Return a container in the network that mounts a volume of the same reservation."""
    return {
        "workload_id": workload_id,
        "node_id": NORTH,
        "flist": "https://hub.grid.tf/example/shop.flist",
        "hub_url": "zdb://hub.grid.tf:9900",
        "entrypoint": "/bin/shop --port 8080",
        "interactive": False,
        "environment": {"SHOP_NAME": "Corner shop", "SHOP_DATA": "/data"},
        "secret_environment": {"SHOP_ADMIN_PASSWORD": signing.seal(NORTH, secrets.token_urlsafe(18))},
        # The reservation has no id yet, so the volume is named by its workload id alone.
        "volumes": [{"volume_id": f"-{volume_id}", "mountpoint": "/data"}],
        "network_connection": [{"network_id": network, "ipaddress": "10.20.1.10"}],
        "capacity": {"cpu": 2, "memory": 2048},
    }


def build_zdb(*, workload_id: int) -> dict[str, Any]:
    """Return a zdb namespace of 50 GiB with a password."""
    return {
        "workload_id": workload_id,
        "node_id": SOUTH,
        "size": 50,
        "mode": "user",
        "password": signing.seal(SOUTH, secrets.token_urlsafe(18)),
        "disk_type": "ssd",
        "public": False,
    }


def build_machine(
    *,
    workload_id: int,
    node_id: str,
    network: str,
    address: str,
    cluster_secret: str,
    master_ips: list[str] | None = None,
) -> dict[str, Any]:
    """Return a machine of the cluster. A worker has the address of its master, and the master has none."""
    return {
        "workload_id": workload_id,
        "node_id": node_id,
        "size": 1,
        "network_id": network,
        "ipaddress": address,
        "cluster_secret": signing.seal(node_id, cluster_secret),
        "master_ips": master_ips or [],
        "ssh_keys": [SSH_KEY],
    }


def build_template() -> dict[str, Any]:
    """Return a reservation that is not signed. Its times are relative to its registration."""
    data = build_data(expiration_provisioning="+1h", expiration_reservation="+30d")
    return {"customer_tid": CUSTOMER.tid, "data_reservation": data}


def build_signed(now: int) -> dict[str, Any]:
    """Return a reservation with the customer's signature of the text in `json`.

    It has no id yet, so the signature has the plain form. The server accepts it for one reservation only. Each has a
    network of its own, so that several can run beside each other.

    Arguments:
        now: Unix time; the reservation expires an hour later unless it is signed and paid.
    """
    own = {"network": f"shop-{secrets.token_hex(4)}", "port": secrets.choice(range(2000, 7000, 2))}
    data = build_data(expiration_provisioning=now + HOUR, expiration_reservation=now + MONTH, **own)
    text = json.dumps(data)
    signature = signing.sign(CUSTOMER.key, "customer", json=text, form="plain")
    return {"customer_tid": CUSTOMER.tid, "json": text, "data_reservation": data, "customer_signature": signature}


def main(arguments: list[str]) -> int:
    """Print the signed reservation, or the template."""
    if arguments not in ([], ["--template"]):
        print("usage: make_reservation.py [--template]", file=sys.stderr)
        return 2
    print(json.dumps(build_template() if arguments else build_signed(int(time.time())), indent=2))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
