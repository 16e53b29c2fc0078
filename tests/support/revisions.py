"""An app that runs on a node which can change it, and its revisions as a customer's program writes them."""

import json

from support.money import DAY

from workloadmanager.signing import sign

FEATURES = ["options", "networks", "change", "stop", "mounts", "hostname", "grace", "backup", "recovery", "restarts"]


def offer_change(world, machine, features=FEATURES):
    """Let a node say what it can do."""
    kinds = ["container", "volume", "network", "zdb"]
    world.call("nodes_offer", node_id=machine.node_id, kinds=kinds, images=["docker"], features=features)


def container(world, number, image="web:1", *, machine=None, **fields):
    """A container with one core and 1 GiB in the network of `App`."""
    return {
        "workload_id": number,
        "node_id": (machine or world.north).node_id,
        "flist": f"docker://registry.example/{image}",
        "interactive": False,
        "network_connection": [{"network_id": "app", "ipaddress": f"10.1.1.{number + 10}"}],
        "capacity": {"cpu": 1, "memory": 1024},
        **fields,
    }


class App:
    """A running reservation of alice on north, for 30 days: network 1, volume 2 (data), containers 3 (db) and 4 (web).

    Nobody else has to sign, unless ``changes`` say so.
    """

    def __init__(self, world, **changes):
        self.world, north = world, world.north.node_id
        offer_change(world, world.north)
        resource = {"node_id": north, "iprange": "10.1.1.0/24", "wireguard_listen_port": 6000}
        data = {
            "name": "app",
            "networks": [{"workload_id": 1, "name": "app", "iprange": "10.1.0.0/16", "network_resources": [resource]}],
            "volumes": [{"workload_id": 2, "node_id": north, "size": 10}],
            "containers": [
                container(world, 3, "db:1", volumes=[{"volume_id": "-2", "mountpoint": "/data"}]),
                container(world, 4, environment={"MODE": "plain"}),
            ],
            "options": [{"workload_id": number, "name": name} for number, name in enumerate(("data", "db", "web"), 2)],
            "signing_request_provision": {},
            "signing_request_delete": {},
            "expiration_reservation": world.clock.now + 30 * DAY,
        }
        self.reservation = one = world.register_signed(world.order(**data | changes))
        self.id = one.id
        if world.state(one) == "sign":
            world.sign(one, "provision", world.bob, world.carol)
        if world.state(one) == "pay":
            self.pay()
        self.work()

    def pay(self):
        """Let its farmers confirm the payment."""
        self.world.sign(self.reservation, "farmer", self.world.frank)

    def history(self, **arguments):
        """The reply of `reservation_revisions`."""
        return self.world.call("reservation_revisions", reservation_id=self.id, **arguments)

    def draft(self):
        """The next revision as plain data, without any change yet."""
        reply = self.history(current=True)
        kept = {name: value for name, value in json.loads(reply.revisions[0].json).items() if name != "delete_data"}
        return kept | {"revision": reply.next, "base": reply.base}

    def edited(self, number, **fields):
        """The next revision, in which a workload has other fields."""
        draft = self.draft()
        workloads = (each for family in ("containers", "volumes", "networks") for each in draft[family])
        next(each for each in workloads if each["workload_id"] == number).update(fields)
        return draft

    def without(self, *numbers, **fields):
        """The next revision, which lacks some workloads."""
        draft = self.draft()
        for name in ("containers", "volumes", "networks", "options"):
            draft[name] = [each for each in draft[name] if each["workload_id"] not in numbers]
        return draft | fields

    def signed(self, draft, person=None):
        """The arguments of `reservation_change`."""
        person, text = person or self.world.alice, json.dumps(draft)
        about = {"json": text, "reservation_id": self.id}
        return about | {"signature": sign(person.key, "change", tid=person.tid, number=draft["revision"], **about)}

    def change(self, draft, **more):
        """Sign a revision as alice, and send it."""
        return self.world.call("reservation_change", **self.signed(draft), **more)

    def refused(self, draft):
        """The error for a revision; a dry run has the same."""
        errors = [self.world.refused("reservation_change", **self.signed(draft), dry_run=dry) for dry in (False, True)]
        assert str(errors[0]) == str(errors[1])
        return errors[0]

    def answer(self, purpose, person, number=0, **more):
        """Sign a revision, by default the latest, as a co-signer or a farmer."""
        number = number or self.history().next - 1
        text = self.history(number=number).revisions[0].json
        signature = sign(person.key, purpose, json=text, reservation_id=self.id, tid=person.tid, number=number)
        which = {"revision" if purpose == "decline" else "number": number}
        call = f"sign_{purpose.replace('-', '_')}"
        return self.world.call(call, reservation_id=self.id, tid=person.tid, signature=signature, **which, **more)

    def queued(self):
        """What north has to do, by workload number."""
        polled = self.world.polled(self.world.north, self.reservation)
        return {int(each.workload_id.partition("-")[2]): each for each in polled}

    def work(self, state="ok", message="", **facts):
        """Let north do all that is queued, and report it."""
        for each in self.queued().values():
            if each.to_delete:
                self.world.gone(each.workload_id, self.world.north)
            else:
                marks = {"stopped": True, "suspended": True} if "suspended" in each.content else {}
                data = json.dumps({"since": each.content.get("revision", {}).get("since", 0), **marks, **facts})
                self.world.report(each.workload_id, self.world.north, state, message=message, data_json=data)

    def status(self):
        """Its status."""
        return self.world.status(self.reservation)


def stall_upload(world):
    """Let an `App` get an uploaded image, for which its node has waited in vain."""
    app = App(world)
    offer_change(world, world.north, [*FEATURES, "upload"])
    draft = app.edited(4, flist=f"docker://localhost/uploaded/app-web@sha256:{'1' * 64}")
    draft["volumes"].append({"workload_id": 5, "node_id": world.north.node_id, "size": 2})
    draft["options"].append({"workload_id": 5, "name": "built.code"})
    app.change(draft)
    if app.status().waiting:
        app.answer("change-paid", world.frank)
    app.work(uploaded_code={"is_stalled": True})


LATE = "it is late: it does not listen on its published port 80 after 300 seconds"
WAY_BACK = {"snapshot_id": "5f0c2a9e" * 8, "time": 1_700_000_000}
"""What a node reports in the field ``backup`` of a service whose update has gone wrong."""


def list_advice(app):
    """What a customer reads everywhere of a late update of ``web``, given the name of her app."""
    return [
        "web may be migrating its data, so its node lets it run until it is ready.",
        f"To see what it does: workloadmanager logs {app}/web",
        f"To run the earlier version on the data as it is now: workloadmanager rollback {app}",
        "To get the earlier version back with its data of 2023-11-14 22:13:20 UTC: "
        f"workloadmanager restore {app} --at 5f0c2a9e",
    ]
