"""People, farms and nodes on a running workload manager, for tests that go through the calls.

A module shares one `World`; its tests ask only for reservations that they registered themselves.
"""

import hashlib
import io
import json
from dataclasses import dataclass, field
from typing import Any

import msgspec
from support.guests import with_guests

import workloadmanager
from workloadmanager.actors import Caller, Context, Request, Role
from workloadmanager.errors import Internal, WorkloadManagerError
from workloadmanager.signing import Key, sign, sign_result

NOW = 1_800_000_000
EXPIRED = {"expiration_provisioning": 600, "expiration_reservation": 3600}
"""Seconds from the registration to the deadlines of an order."""

HOST, OPERATOR, GUEST, STRANGER = (Caller(role) for role in (Role.host, Role.operator, Role.guest, Role.stranger))


def user(person):
    """A logged-in user."""
    return Caller(Role.user, tid=person.tid)


def node(machine):
    """A logged-in node."""
    return Caller(Role.node, node_id=machine.node_id)


def key_of(name):
    """The same key for the same name, in every run."""
    return Key(hashlib.sha256(name.encode()).digest())


@dataclass(frozen=True)
class Person:
    """A user of the phonebook."""

    tid: int
    key: Key

    def sign(self, reservation, purpose, form="bound", **changes):
        """A signature for a purpose; ``changes`` are to what is signed."""
        signed = {"json": reservation.json, "reservation_id": reservation.id, "tid": self.tid, **changes}
        return str(sign(self.key, purpose, form=form, **signed))


@dataclass(frozen=True)
class Machine:
    """A node of the directory. One with a name instead of a key as its id may have its key in the directory."""

    node_id: str
    key: Key

    def result(self, state="ok", *, message="", data_json="{}", form="2020"):
        """A signed result."""
        number = ("error", "ok", "deleted").index(state)
        signature = sign_result(self.key, state=number, message=message, data_json=data_json, form=form)
        return {"state": state, "message": message, "data_json": data_json, "signature": signature, "epoch": NOW}


@dataclass
class Clock:
    """A clock that stands still until it is set."""

    now: int = NOW

    def __call__(self):
        """Return the time."""
        return self.now


@dataclass
class World:
    """A workload manager with everybody who takes part.

    ``alice`` is the customer, ``bob``, ``carol`` and ``dave`` sign with her, ``mallory`` has no part in anything.
    ``frank`` is the farmer of ``north`` and ``named``, ``grace`` that of ``south``.
    If it is served, and not closed, its clients are guests.
    """

    settings: dict[str, Any] = field(default_factory=dict)
    path: str = ":memory:"
    clock: Clock = field(default_factory=Clock)
    orders: int = 0

    def __post_init__(self):
        # Without other packages, each actor starts at its first call: that takes a fifth of the time.
        settings = {"packages": None, **with_guests(self.settings)}
        self.manager = workloadmanager.start(self.path, clock=self.clock, **settings)
        names = ("alice", "bob", "carol", "dave", "frank", "grace", "mallory")
        self.alice, self.bob, self.carol, self.dave, self.frank, self.grace, self.mallory = map(self.person, names)
        self.north = self.machine("north", self.frank)
        self.south = self.machine("south", self.grace)
        self.named = self.machine("named", self.frank, node_id="node-1")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.manager.stop()

    def call(self, name, /, *, caller=None, **arguments):
        """Make a call; without a caller, as the program itself."""
        message = arguments if caller is None else Request(arguments, caller)
        return self.manager.actors[name].ask(message)

    def refused(self, name, /, *, caller=None, **arguments):
        """The error of a call that is refused in plain words, and stores nothing."""
        before = self.content()
        try:
            reply = self.call(name, caller=caller, **arguments)
        except WorkloadManagerError as error:
            refusal = error
        else:
            raise AssertionError(f"{name} was not refused, and answered {reply}")
        assert not isinstance(refusal, Internal), refusal
        assert self.content() == before
        return refusal

    def context(self):
        """What actors of the calls are given: one of its own, of which nothing is counted yet."""
        host = self.manager
        return Context(host.store, host.registry, host.phonebook, host.directory, self.clock)

    def content(self):
        """Everything that is stored."""
        stream = io.BytesIO()
        self.manager.store.export(stream)
        return stream.getvalue()

    def spoil(self, reservation, body=b"\xc1"):
        """Store a reservation in a form that no version can read."""
        self.manager.store.write(
            lambda store: store.replace(msgspec.structs.replace(store.get(reservation.id), body=body))
        )

    def order(self, **changes):
        """The data of a reservation of one volume, which two of three sign to provision and to delete.

        Each has a text of its own, so that plain signatures differ.
        """
        self.orders += 1
        request = {"signers": [self.bob.tid, self.carol.tid, self.dave.tid], "quorum_min": 2}
        return {
            "description": f"order {self.orders}",
            "volumes": [{"workload_id": 1, "node_id": self.north.node_id, "size": 10}],
            "signing_request_provision": request,
            "signing_request_delete": request,
            **{name: self.clock.now + seconds for name, seconds in EXPIRED.items()},
            **changes,
        }

    def every_kind(self, **changes):
        """The data of a reservation with a workload of every kind, and a network on two nodes.

        Each network has a name and a port of its own, as nodes have each only once.
        """
        north, south = self.north.node_id, self.south.node_id
        name, port = f"net{self.orders}", 2000 + self.orders
        resources = [
            {"node_id": north, "iprange": "10.1.1.0/24", "wireguard_listen_port": port},
            {"node_id": south, "iprange": "10.1.2.0/24", "wireguard_listen_port": port},
        ]
        container = {
            "workload_id": 2,
            "node_id": north,
            "flist": "https://hub.grid.tf/example/web.flist",
            "hub_url": "zdb://hub.grid.tf:9900",
            "environment": {"TOKEN": "secret"},
            "volumes": [{"volume_id": "-3", "mountpoint": "/data"}],
            "network_connection": [{"network_id": name, "ipaddress": "10.1.1.10"}],
            "capacity": {"cpu": 1, "memory": 1024},
        }
        machine = {"node_id": south, "size": 1, "network_id": name, "ipaddress": "10.1.2.10", "cluster_secret": "00"}
        return self.order(
            networks=[{"name": name, "workload_id": 1, "iprange": "10.1.0.0/16", "network_resources": resources}],
            containers=[container],
            volumes=[{"workload_id": 3, "node_id": north, "size": 10}],
            zdbs=[{"workload_id": 4, "node_id": south, "size": 5}],
            kubernetes=[{"workload_id": 5, **machine, "ssh_keys": ["ssh-ed25519 AAAA someone"]}],
            **changes,
        )

    def register(self, data=None, *, idempotency_key="", **fields):
        """Register a reservation of alice; without data, an `order`."""
        reservation = {"customer_tid": self.alice.tid, "data_reservation": data or self.order(), **fields}
        return self.call("reservation_register", reservation=reservation, idempotency_key=idempotency_key)

    def register_signed(self, data=None, customer=None):
        """Register a reservation as the client of alice or somebody else does, with a signature over its text."""
        customer = customer or self.alice
        text = json.dumps(data or self.order())
        signature = sign(customer.key, "customer", json=text, reservation_id=0, tid=customer.tid, form="plain")
        reservation = {"customer_tid": customer.tid, "json": text, "customer_signature": signature}
        return self.call("reservation_register", reservation=reservation)

    def sign(self, reservation, purpose, *people, form="bound"):
        """Let people sign; return the last reply."""
        for person in people:
            tid = {} if purpose == "customer" else {"tid": person.tid}
            signature = person.sign(reservation, purpose, form)
            reply = self.call(f"sign_{purpose}", reservation_id=reservation.id, signature=signature, **tid)
        return reply

    def answer(self, purpose, reservation, person, *, until=0, number=None, **more):
        """Let somebody ask for an extension, agree to it, confirm its payment or decline; a customer asks anew."""
        if number is None:
            asked = self.status(reservation).requests
            number = asked + (purpose == "extend" and person.tid == reservation.customer_tid)
        signature = person.sign(reservation, purpose, number=number, until=until)
        message = {"reservation_id": reservation.id, "tid": person.tid, "signature": signature, **more}
        call = f"sign_{purpose.replace('-', '_')}"
        return self.call(call, **message, **({} if purpose == "decline" else {"until": until}))

    def extend(self, reservation, until, *farmers):
        """Ask for an extension, with the agreement of two co-signers and the payment of some farmers."""
        self.answer("extend", reservation, self.alice, until=until)
        for person in (self.bob, self.carol):
            self.answer("extend", reservation, person, until=until)
        for farmer in farmers:
            self.answer("extend-paid", reservation, farmer, until=until)

    def status(self, reservation):
        """What a reservation waits for, and how its workloads are."""
        return self.call("reservation_get", reservation_id=reservation.id, status=True).status

    def bring(self, state, data=None):
        """Register a reservation and bring it to a state, on the shortest way."""
        reservation = self.register(data)
        if state == "invalid":
            self.clock.now += EXPIRED["expiration_provisioning"]
        if state in ("sign", "pay", "deploy", "delete", "deleted"):
            self.sign(reservation, "customer", self.alice)
        if state in ("pay", "deploy", "delete", "deleted"):
            self.sign(reservation, "provision", self.bob, self.carol)
        if state in ("deploy", "delete", "deleted"):
            missing = self.call("reservation_get", reservation_id=reservation.id, history=True).waits_for
            self.sign(reservation, "farmer", *(one for one in (self.frank, self.grace) if f" {one.tid}" in missing))
        if state in ("delete", "deleted"):
            self.sign(reservation, "delete", self.bob, self.carol)
        if state == "deleted":
            for workload in self.call("workloads_list").workloads:
                if workload.content["reservation_id"] == reservation.id:
                    self.gone(workload.workload_id, self.north)
        assert self.state(reservation) == state, f"it is in {self.state(reservation)}, not in {state}"
        return reservation

    def report(self, gwid, machine, state="ok", **details):
        """Let a node send a signed result."""
        return self.call("set_workload_result", global_workload_id=gwid, result=machine.result(state, **details))

    def gone(self, gwid, machine):
        """Let a node say that it has deleted a workload."""
        return self.call("workload_deleted", workload_id=gwid, node_id=machine.node_id)

    def get(self, reservation):
        """The reservation as it is stored, with its history."""
        return self.call("reservation_get", reservation_id=reservation.id, history=True)

    def state(self, reservation):
        """The state of a reservation."""
        return str(self.call("reservation_get", reservation_id=reservation.id).next_action)

    def polled(self, machine, reservation, *, cursor=None):
        """The workloads of a reservation that a node gets; by default only those in its queue."""
        cursor = reservation.id + 1 if cursor is None else cursor
        workloads = self.call("workloads_list", node_id=machine.node_id, cursor=cursor).workloads
        return [one for one in workloads if one.content["reservation_id"] == reservation.id]

    def person(self, name):
        """Add somebody to the phonebook."""
        key = key_of(name)
        return Person(self.manager.phonebook.add(name=f"{name}.3bot", public_key=key.public_key).id, key)

    def machine(self, name, farmer, *, node_id=""):
        """Add a node, in a farm of its own."""
        key = key_of(name)
        farm = self.manager.directory.add_farm(name=f"{name} farm", farmer_tid=farmer.tid)
        self.manager.directory.add_node(node_id=node_id or key.node_id, farm_id=farm.id)
        return Machine(node_id or key.node_id, key)
