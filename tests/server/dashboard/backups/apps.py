"""A store for the backups of `Choir`, and what a customer or a node can read of an app's secrets."""

import base64
import json
import zlib

from support.money import DAY
from support.revisions import offer_change

from workloadmanager import drafts
from workloadmanager.signing import unseal


class Vault:
    """A running store of alice on grace's node attic, behind the gateway of a `Choir`."""

    def __init__(self, choir):
        world = choir.world
        self.world = world
        self.machine = world.machine("attic", world.grace)
        total = {"cru": 8, "mru": 16, "hru": 900}
        world.call("nodes_update_total_capacity", node_id=self.machine.node_id, resource=total)
        offer_change(world, self.machine)
        spec = drafts.make_store_spec("vault", 500)
        app = drafts.AppDefinition(world.manager, spec, "", world.clock.now, drafts.Sources(), "vault", "vault")
        app.find(world.alice.tid)
        self.id = app.plan_order(choir.customer, 30 * DAY).sign(world.manager, choir.customer)
        self.reservation = world.call("reservation_get", reservation_id=self.id)
        world.sign(self.reservation, "farmer", world.frank, world.grace)
        self.work()

    def work(self):
        """Let its nodes do all that is queued."""
        for machine in (self.machine, self.world.south):
            for workload in self.world.polled(machine, self.reservation):
                data = json.dumps({"since": workload.content.get("revision", {}).get("since", 0)})
                self.world.report(workload.workload_id, machine, data_json=data)


def read_login(choir):
    """The variables of the backup container, as its node reads them."""
    boxes = choir.text()["containers"][-1]["secret_environment"]
    return {name: unseal(choir.world.north.key, box) for name, box in boxes.items()}


def read_own_copies(world, text):
    """The secrets that alice can read in a signed text."""
    copies = json.loads(text)["kept"].values()
    return {zlib.decompress(world.alice.key.open_sealed(base64.b64decode(copy))).decode() for copy in copies}
