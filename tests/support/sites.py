"""A gateway without a machine, and orders that publish names at it."""

import json

from support.money import DAY
from support.revisions import FEATURES, App, container

DOMAIN = "gw.example"


def offer_gateway(world, machine, domain=DOMAIN, **more):
    """Let a node say that it is a gateway."""
    about = {"kinds": ["container", "volume", "network"], "images": ["docker"], "features": FEATURES}
    world.call("nodes_offer", node_id=machine.node_id, gateway=domain, **about | more)


def site(world, name="choir", **fields):
    """An entry of ``publish``: port 80 of container 4, at south. A name without a dot is below its domain."""
    whole = name if "." in name else f"{name}.{DOMAIN}"
    return {"name": whole, "port": 80, "workload_id": 4, "node_id": world.south.node_id, **fields}


def network(world, name="app", port=6000):
    """A network on north and south."""
    resources = [
        {"node_id": machine.node_id, "iprange": f"10.1.{number}.0/24", "wireguard_listen_port": port}
        for number, machine in enumerate((world.north, world.south), 1)
    ]
    return {"workload_id": 1, "name": name, "iprange": "10.1.0.0/16", "network_resources": resources}


def website(world, *sites, number=0, **changes):
    """The data of an order with three containers on north. Orders with another ``number`` have another network."""
    connections = {each: [{"network_id": f"net{number}", "ipaddress": f"10.1.1.1{each}"}] for each in (2, 3, 4)}
    data = {
        "networks": [network(world, f"net{number}", 7000 + number)],
        "containers": [container(world, each, network_connection=own) for each, own in connections.items()],
        "volumes": [],
        "publish": list(sites),
        "signing_request_provision": {},
        "signing_request_delete": {},
        "expiration_reservation": world.clock.now + 30 * DAY,
    }
    return world.order(**data | changes)


class Website(App):
    """An `App` whose network is also on south, which is a gateway. Both nodes have reported."""

    def __init__(self, world, *sites, **changes):
        super().__init__(world, networks=[network(world)], publish=list(sites), **changes)
        self.serve()

    def pay(self):
        farmers = {each.tid: each for each in (self.world.frank, self.world.grace)}
        self.world.sign(self.reservation, "farmer", *[farmers[int(each.who)] for each in self.status().tasks])

    def at_gateway(self):
        """What south has to do."""
        return self.world.polled(self.world.south, self.reservation)

    def serve(self, state="ok", message="", names=None):
        """Let south report that it serves all its names, or some."""
        for each in self.at_gateway():
            served = [route["name"] for route in each.content.get("publish", ())] if names is None else names
            data = {"since": each.content.get("revision", {}).get("since", 0)}
            data["urls"] = [f"https://{name}" for name in served]
            self.world.report(each.workload_id, self.world.south, state, message=message, data_json=json.dumps(data))

    def publishing(self, *sites):
        """The next revision, with other names."""
        return self.draft() | {"publish": list(sites)}
