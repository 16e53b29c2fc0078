"""The reservations of the histories: a few shapes, and single mistakes in them."""

import json
from itertools import count
from typing import NamedTuple

from histories.model.intents import Proposal
from histories.model.orders import Ask, Place
from histories.model.rulebook import LONGEST

NOBODY = 2_000_000_000
_NUMBERS = count()


class Requirements(NamedTuple):
    """The parameters of a reservation.

    Attributes:
        shape: the workloads, as an index of `SHAPES`.
        nodes: the indexes of their two nodes.
        provision, delete: the signers as indexes of users, and the quorum.
        lead: seconds from now to ``expiration_provisioning``.
        life: seconds from there to ``expiration_reservation``.
        description: a text that makes reservations different.
        mounts: a volume of another reservation for the shape with a container: reservation and workload.
    """

    shape: int
    nodes: tuple[int, int]
    provision: tuple[tuple[int, ...], int]
    delete: tuple[tuple[int, ...], int]
    lead: int
    life: int
    description: str
    mounts: tuple[int, int] | None = None


def propose(cast, wish, now, *, customer, is_signed, writes_json=True, mistakes=()):
    """Create the reservation of a wish, with or without the customer's signature."""
    nodes = tuple(cast.machines[number].node_id for number in wish.nodes)
    number = next(_NUMBERS)
    data, places = SHAPES[wish.shape](*nodes, number)
    mounts = ()
    if wish.mounts is not None and "containers" in data:
        mounts = ((*wish.mounts, nodes[0]),)
        data["containers"][0]["volumes"].append({"volume_id": "{}-{}".format(*wish.mounts), "mountpoint": "/old"})
    provision, delete = _ask(cast, *wish.provision), _ask(cast, *wish.delete)
    data |= {
        "description": wish.description,
        "signing_request_provision": _request(provision),
        "signing_request_delete": _request(delete),
        "expiration_provisioning": now + wish.lead,
        "expiration_reservation": now + wish.lead + wish.life,
    }
    reservation = {"customer_tid": customer.tid, "data_reservation": data}
    for mistake in sorted(mistakes, key=list(MISTAKES).index):
        if mistake not in BESIDE_THE_TEXT:
            MISTAKES[mistake](reservation, now)
    text = json.dumps(data)
    beside = [mistake for mistake in BESIDE_THE_TEXT if mistake in mistakes and _workloads(reservation)]
    for mistake in beside:
        MISTAKES[mistake](reservation, now)
    if not (writes_json or is_signed or beside):
        text = None
    if text is not None:
        reservation["json"] = text
    seal = customer.sign("customer", reservation_id=0, json=text or "", form="plain") if is_signed else None
    if seal is not None:
        reservation["customer_signature"] = seal.text
    times = (data["expiration_provisioning"], data["expiration_reservation"])
    made = "; ".join(mistake for mistake in mistakes if mistake in beside or mistake not in BESIDE_THE_TEXT)
    return Proposal(reservation, text, customer.tid, seal, made, provision, delete, places, mounts, *times, number)


def resealed(proposal, seal):
    """Return a proposal with another signature of its customer."""
    reservation = {**proposal.reservation, "customer_signature": seal.text}
    return proposal._replace(reservation=reservation, seal=seal)


def _ask(cast, signers, needed):
    return Ask(tuple(cast.people[number].tid for number in signers), needed)


def _request(ask):
    return {"signers": list(ask.signers), "quorum_min": ask.needed}


def _volume(number, node):
    return {"workload_id": number, "node_id": node, "size": 10, "type": "SSD"}


def _network(number, order, *nodes):
    """Return a network with a name and a port of its own, as nodes have each only once."""
    resources = [
        {"node_id": node, "iprange": f"10.20.{place}.0/24", "wireguard_listen_port": 1 + order % 65_535}
        for place, node in enumerate(nodes, 1)
    ]
    return {"name": f"net{order}", "workload_id": number, "iprange": "10.20.0.0/16", "network_resources": resources}


def _container(number, node, order, *volumes):
    return {
        "workload_id": number,
        "node_id": node,
        "flist": "https://hub.example.org/web.flist",
        "hub_url": "zdb://hub.example.org:9900",
        "volumes": [{"volume_id": volume, "mountpoint": "/data"} for volume in volumes],
        "network_connection": [{"network_id": f"net{order}", "ipaddress": "10.20.1.10"}],
        "capacity": {"cpu": 1, "memory": 1024},
    }


def _one_volume(one, _two, _order):
    return {"volumes": [_volume(1, one)]}, (Place(1, "volumes", one),)


def _two_volumes(one, two, _order):
    return {"volumes": [_volume(1, one), _volume(2, two)]}, (Place(1, "volumes", one), Place(2, "volumes", two))


def _network_and_database(one, two, order):
    nodes = tuple(dict.fromkeys((one, two)))
    data = {"networks": [_network(2, order, *nodes)], "zdbs": [{"workload_id": 1, "node_id": two, "size": 5}]}
    return data, (Place(1, "zdbs", two), *(Place(2, "networks", node) for node in nodes))


def _container_and_machine(one, two, order):
    nodes = tuple(dict.fromkeys((one, two)))
    machine = {"workload_id": 3, "node_id": two, "size": 1, "ipaddress": f"10.20.{len(nodes)}.11"}
    machine["network_id"] = f"net{order}"
    data = {
        "containers": [_container(1, one, order, "-2")],
        "volumes": [_volume(2, one)],
        "networks": [_network(4, order, *nodes)],
        "kubernetes": [{**machine, "cluster_secret": "00", "ssh_keys": ["ssh-ed25519 AAAA someone"]}],
    }
    networks = [Place(4, "networks", node) for node in nodes]
    return data, (Place(1, "containers", one), Place(2, "volumes", one), *networks, Place(3, "kubernetes", two))


SHAPES = (_one_volume, _two_volumes, _network_and_database, _container_and_machine)
"""Functions that return workloads for two nodes, and their places."""


def _workloads(reservation):
    data = reservation["data_reservation"]
    return [one for family in ("volumes", "zdbs", "containers") for one in data.get(family, ())]


def _request_of(reservation, *signers, quorum):
    reservation["data_reservation"]["signing_request_delete"] = {"signers": signers, "quorum_min": quorum}


def _times(reservation, provisioning, end):
    reservation["data_reservation"] |= {"expiration_provisioning": provisioning, "expiration_reservation": end}


def _nothing_asked(reservation, _now):
    for family in ("volumes", "zdbs", "containers", "networks", "kubernetes"):
        reservation["data_reservation"].pop(family, None)


MISTAKES = {
    "nobody has the customer's number": lambda sent, _: sent.update(customer_tid=NOBODY),
    "nobody has a signer's number": lambda sent, _: _request_of(sent, NOBODY, quorum=1),
    "a quorum of more than there are": lambda sent, _: _request_of(sent, sent["customer_tid"], quorum=2),
    "a quorum of two of one who is named twice": lambda sent, _: _request_of(
        sent, *[sent["customer_tid"]] * 2, quorum=2
    ),
    "a quorum of none of those named": lambda sent, _: _request_of(sent, sent["customer_tid"], quorum=0),
    "a quorum of nobody": lambda sent, _: _request_of(sent, quorum=1),
    "there is no such node": lambda sent, _: _workloads(sent)[0].update(node_id="no-such-node"),
    "a number is left out": lambda sent, _: _workloads(sent)[0].update(workload_id=9),
    "no size": lambda sent, _: _workloads(sent)[0].update(size=0),
    "it has expired": lambda sent, now: _times(sent, now, now + 600),
    "it ends before it begins": lambda sent, now: _times(sent, now + 600, now + 599),
    "it lasts too long": lambda sent, now: _times(sent, now + 600, now + LONGEST + 1),
    "nothing is asked for": _nothing_asked,
    "a field that nobody knows": lambda sent, _: _workloads(sent)[0].update(colour="red"),
    "the json says something else": lambda sent, _: sent["data_reservation"].update(description="something else"),
}
"""Single mistakes, each of which makes a registration invalid. Several are applied in this order."""

BESIDE_THE_TEXT = ("a field that nobody knows", "the json says something else")
"""Mistakes that are only in the data, and not in the signed text."""
