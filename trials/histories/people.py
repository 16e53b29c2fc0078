"""The parties of a history: users, farms and nodes with their keys, in the directory of a workload manager."""

import base64
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal, NamedTuple

from support.world import key_of

from workloadmanager.signing import Key, sign, sign_result

_STATES = ("error", "ok", "deleted")


@dataclass(frozen=True, slots=True)
class Person:
    """A user of the phonebook, in any role."""

    tid: int
    key: Key

    def sign(self, purpose, *, reservation_id, json, form="bound", number=0, until=0):
        """Return a signature for a purpose. The form ``junk`` is invalid; ``number`` and ``until`` name a request."""
        if form == "junk":
            text = "f0" * 64
        else:
            about = {"json": json, "reservation_id": reservation_id, "number": number, "until": until}
            text = sign(self.key, purpose, tid=self.tid, form=form, **about)
        return Seal(text, 0 if form == "junk" else self.tid, form, purpose, reservation_id, json, number, until)


@dataclass(frozen=True, slots=True)
class Machine:
    """A node of the directory. The id of an old one is not a key, and it signs in the form of 2019."""

    node_id: str
    key: Key
    is_old: bool = False

    def tell(self, state, message, data_json, epoch):
        """Return a signed report on a workload, and the data that the signature covers."""
        number = _STATES.index(state)
        text = sign_result(
            self.key, state=number, message=message, data_json=data_json, form="2019" if self.is_old else "2020"
        )
        seal = NodeSeal(self.node_id, "2019" if self.is_old else "2020", state, message, data_json)
        return Told(state, message, data_json, signature_of(text), epoch), seal


@dataclass(frozen=True, slots=True)
class Cast:
    """All parties. The first two nodes have different farmers, the third one is old, a customer owns the last one."""

    people: tuple[Person, ...]  # any of them can be customer and signer; the first and the last two also have farms
    machines: tuple[Machine, ...]  # the nodes
    farmers: Mapping[str, int]  # the farmer's threebot id by node id

    @classmethod
    def of(cls, manager, name):
        """Add new users and nodes to the phonebook and the directory of a workload manager."""
        people = []
        for number in range(6):
            key = key_of(f"{name} person {number}")
            people.append(Person(manager.phonebook.add(name=f"{name}-{number}", public_key=key.public_key).id, key))
        keys = [key_of(f"{name} node {number}") for number in range(4)]
        machines = [Machine(key.node_id, key) for key in keys]
        machines[2] = Machine(f"node-{name}", keys[2], is_old=True)
        owners = [people[4], people[5], people[4], people[0]]
        for number, (machine, owner) in enumerate(zip(machines, owners, strict=True)):
            farm = manager.directory.add_farm(name=f"{name}-farm-{number}", farmer_tid=owner.tid)
            manager.directory.add_node(
                node_id=machine.node_id, farm_id=farm.id, public_key=machine.key.public_key if machine.is_old else None
            )
        farmers = {machine.node_id: owner.tid for machine, owner in zip(machines, owners, strict=True)}
        return cls(tuple(people), tuple(machines), farmers)

    @property
    def tids(self):
        """The threebot ids of all users."""
        return frozenset(person.tid for person in self.people)

    def person(self, tid):
        """Return the user with a threebot id."""
        return next(person for person in self.people if person.tid == tid)

    def machine(self, node_id):
        """Return the node with an id."""
        return next(machine for machine in self.machines if machine.node_id == node_id)


def signature_of(text):
    """Return the bytes of a result's signature, which is hex or base64 text."""
    return bytes.fromhex(text) if len(text) == 128 else base64.b64decode(text)


Form = Literal["bound", "id-bound", "plain", "junk"]


class Seal(NamedTuple):
    """A user's signature, and the data that it covers."""

    text: str  # the signature, as it is sent
    maker: int  # the threebot id of the signer; 0 for junk
    form: Form  # the form; ``junk`` is not a valid signature
    purpose: str  # the purpose, which only a bound signature covers
    reservation_id: int  # the reservation, which a plain signature does not cover
    json: str  # the signed text
    number: int = 0  # the number of a request for an extension
    until: int = 0  # that end

    @property
    def is_single_use(self):
        """Whether it counts only once, as it does not cover its purpose."""
        return self.form in ("id-bound", "plain")

    def use(self):
        """Return the key under which the server remembers its use, which ignores case."""
        return self.maker, self.text.lower()

    def verifies(self, purpose, reservation_id, tid, json):
        """Return whether it is valid for a purpose of a reservation with an id."""
        if self.maker != tid or self.json != json:
            return False
        if self.form == "bound":
            return (self.purpose, self.reservation_id) == (purpose, reservation_id)
        if self.form == "id-bound":
            return self.reservation_id == reservation_id and purpose in ("provision", "delete")
        return self.form == "plain" and purpose not in ("extend", "extend-paid", "decline")

    def registers(self, tid, json):
        """Return whether it is valid as the customer's signature in a registration, which has no id yet."""
        return (self.form, self.maker, self.json) == ("plain", tid, json)


class Told(NamedTuple):
    """A node's report on a workload."""

    state: str  # ``error``, ``ok`` or ``deleted``
    message: str  # a sentence
    data_json: str  # a JSON text
    signature: bytes  # the signature's 64 bytes; empty for a deletion without a signature
    epoch: int  # when, by the node's clock


class NodeSeal(NamedTuple):
    """The data that a node's signature covers.

    Attributes:
        maker: the node that signed; empty for an invalid signature.
        form: ``2020``, which covers the state, or ``2019``.
        state, message, data_json: the signed values.
    """

    maker: str
    form: Literal["2019", "2020"]
    state: str
    message: str
    data_json: str

    def verifies(self, node, told):
        """Return whether a node has signed a report."""
        said = self.message == told.message and self.data_json == told.data_json
        return self.maker == node and said and (self.form == "2019" or self.state == told.state)
