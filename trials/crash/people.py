"""The customers, signers, farmers and nodes of the trials, with their keys and orders."""

import json
from types import SimpleNamespace
from typing import NamedTuple

from workloadmanager.errors import NotFound
from workloadmanager.signing import Key, sign, sign_result

BEGINNING = 1_800_000_000
"""The Unix time at which the trials begin."""


class Person(NamedTuple):
    """A user of the phonebook."""

    tid: int
    key: Key

    name = property(lambda self: f"person {self.tid}")
    pubkey = property(lambda self: self.key.public_key)


class Machine(NamedTuple):
    """A node of the directory."""

    farm_id: int
    key: Key

    node_id = property(lambda self: self.key.node_id)
    public_key_hex = property(lambda self: self.key.public_key)


CUSTOMERS, SIGNERS, FARMERS = (1, 2, 3), (4, 5, 6), (11, 12)
PEOPLE = {tid: Person(tid, Key(bytes([100 + tid]) * 32)) for tid in (*CUSTOMERS, *SIGNERS, *FARMERS)}
_MACHINES = [Machine(11 + number % 2, Key(bytes([number]) * 32)) for number in range(1, 6)]
MACHINES = {machine.node_id: machine for machine in _MACHINES}


def _find(known, what):
    """Return a lookup function, as a host's own phonebook and directory have it."""

    def find(wanted):
        if wanted not in known:
            raise NotFound(f"there is no {what} {wanted}")
        return known[wanted]

    return find


PHONEBOOK = SimpleNamespace(get=_find(PEOPLE, "user"))
DIRECTORY = SimpleNamespace(
    get_node=_find(MACHINES, "node"),
    get_farm=lambda farm_id: SimpleNamespace(threebot_id=farm_id),  # a farm has the number of its farmer
)


def order(random, token, now, *, signs, cosigned, seconds=3_000):
    """Return the arguments of a registration.

    Arguments:
        random: draws the content.
        token: a unique text that identifies the registration; it is the description.
        now: the Unix time.
        signs: whether the customer signs it at registration.
        cosigned: whether two of three others have to sign as well.
        seconds: the time until it has to be deployed; it ends after four times as long.
    """
    customer = random.choice(CUSTOMERS)
    data = {
        "description": token,
        "volumes": [
            {"workload_id": number, "node_id": random.choice(list(MACHINES)), "size": random.randint(1, 100)}
            for number in range(1, random.randint(2, 5))
        ],
        "expiration_provisioning": now + seconds,
        "expiration_reservation": now + 4 * seconds,
    }
    if cosigned:
        data["signing_request_provision"] = {"signers": list(SIGNERS), "quorum_min": 2}
    if not signs:
        return {"reservation": {"customer_tid": customer, "data_reservation": data}}
    text = json.dumps(data)
    signature = signed(customer, "customer", text, form="plain")
    return {"reservation": {"customer_tid": customer, "json": text, "customer_signature": signature}}


def signed(tid, purpose, text, reservation_id=0, form="bound"):
    """Return the signature of a user."""
    number = 0 if form == "plain" else reservation_id
    return sign(PEOPLE[tid].key, purpose, json=text, reservation_id=number, tid=tid, form=form)


def report(machine, gwid, state, message, now):
    """Return a result as a node signs it."""
    data_json = json.dumps({"ip": f"10.0.0.{len(message)}", "told": message})
    return {
        "workload_id": gwid,
        "state": state,
        "message": message,
        "data_json": data_json,
        "signature": sign_result(machine.key, state=state, message=message, data_json=data_json),
        "epoch": now,
    }


def workloads_of(reservation):
    """Return the workloads of a reservation: each node with the id of a workload on it."""
    return {(each.node_id, f"{reservation.id}-{each.workload_id}") for each in reservation.data_reservation.volumes}


def farmers_of(reservation):
    """Return the farmers who have to sign a reservation."""
    return sorted({MACHINES[node_id].farm_id for node_id, _ in workloads_of(reservation)})
