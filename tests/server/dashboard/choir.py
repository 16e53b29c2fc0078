"""An app as `up` orders it: on north, which is behind NAT, with a web address at the gateway south."""

import json

from support.money import DAY
from support.revisions import App, offer_change
from support.sites import offer_gateway

from workloadmanager import drafts
from workloadmanager.rules import signed_bytes

COMPOSE = """
services:
  web:
    image: registry.example/songbook:2.4
    environment: {TOKEN: "${TOKEN}", MODE: plain}
    command: serve --port 80
    volumes: ["uploads:/uploads"]
  db:
    image: postgres:17
    command: ["run", "${TOKEN}"]
volumes:
  uploads:
x-workloadmanager: {publish: ["web:80=choir"], volume_size: {uploads: 5GiB}}
"""


class Choir(App):
    """It runs for 30 days. A GiB of memory costs 1 EUR, and one of disk 0.10 EUR; frank is the only farmer."""

    def __init__(self, world, text=COMPOSE):
        self.world, self.customer = world, drafts.Customer(world.alice.tid, world.alice.key)
        for farm_id, machine, address, cores in ((1, world.north, "192.168.1.5", 8), (2, world.south, "192.0.2.7", 1)):
            total = {"cru": cores, "mru": 2 * cores, "sru": 10 * cores - 9}
            node = {"node_id": machine.node_id, "farm_id": farm_id, "address": address, "total_resources": total}
            world.call("nodes_add", node=node)
        world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "mru": 1, "sru": 0.1}])
        world.call("farms_edit", farm_id=2, farmer_tid=world.frank.tid)
        offer_change(world, world.north)
        offer_gateway(world, world.south)
        self.id = self.file(text).plan_order(self.customer, 30 * DAY).sign(world.manager, self.customer)
        self.reservation = world.call("reservation_get", reservation_id=self.id)
        self.pay()
        self.work()

    def file(self, text, value="first"):
        """A Compose file or an order file, as `up` reads it."""
        variables = {"TOKEN": value} if value else {}
        read = (
            drafts.read_compose(text, "compose.yaml", None, variables, may_keep=True) if "services:" in text else text
        )
        sources = drafts.Sources(variables=variables)
        app = drafts.AppDefinition(
            self.world.manager, read, "file.yaml", self.world.clock.now, sources, "choir", "choir"
        )
        app.find(self.customer.tid)
        return app

    def up(self, text=COMPOSE, value="first"):
        """The fields that `up` would change."""
        change = self.file(text, value).revise(self.customer, self.id)
        return [field for step in change.dry_run.plan for field in step.fields] if change.text else []

    def work(self, state="ok", message="", **facts):
        """Let both nodes do all that is queued."""
        super().work(state, message, **facts)
        for each in self.world.polled(self.world.south, self.reservation):
            data = json.dumps({"since": each.content.get("revision", {}).get("since", 0)})
            self.world.report(each.workload_id, self.world.south, "ok", data_json=data)

    def text(self):
        """The text that counts, as plain data."""
        return json.loads(self.history(current=True).revisions[0].json)

    def number(self, name):
        """The workload id of a service or a disk."""
        return next(each["workload_id"] for each in self.text()["options"] if each.get("name") == name)


def sign_review(app, page):
    """Sign what a review shows as alice, send it, and return the reply."""
    alice = app.world.alice
    shown = next(bytes.fromhex(mark["data-bytes"]) for _, mark in page.elements if mark.get("id") == "sign")
    text = shown.decode().partition("\n")[2]
    about = {"json": text, "reservation_id": app.id}
    assert shown == signed_bytes("bound", purpose="change", tid=alice.tid, number=json.loads(text)["revision"], **about)
    return app.world.call("reservation_change", signature=alice.key.sign_bytes(shown).hex(), **about)
