"""Orders with options, and nodes that take them, for tests on a `World`."""

DB, APP, VOLUME = 2, 3, 4
"""The ids of the workloads of an `order`; 1 is its network."""


def offer(world, machine, **changes):
    """Let a node offer what a real one does."""
    features = ["options", "networks", "stop", "mounts", "hostname", "restarts"]
    offered = {"kinds": ["container", "volume", "network"], "images": ["docker"], "features": features}
    world.call("nodes_offer", node_id=machine.node_id, **offered | changes)


def order(world, options=None, *, machine=None, **container):
    """The data of two containers on one node, in a network on two. The first mounts a volume, and gets the fields."""
    data, node_id = world.every_kind(), world.north.node_id
    network = data["networks"][0]
    if machine:
        node_id = network["network_resources"][0]["node_id"] = machine.node_id
    db, app = (
        {
            "workload_id": number,
            "node_id": node_id,
            "flist": "docker://docker.io/library/nginx:1.27",
            "interactive": False,
            "network_connection": [{"network_id": network["name"], "ipaddress": f"10.1.1.{number}"}],
        }
        for number in (DB, APP)
    )
    db |= {"volumes": [{"volume_id": f"-{VOLUME}", "mountpoint": "/data"}], **container}
    volumes = [{"workload_id": VOLUME, "node_id": node_id, "size": 10}]
    return data | {"containers": [db, app], "volumes": volumes, "zdbs": [], "kubernetes": [], "options": options}
