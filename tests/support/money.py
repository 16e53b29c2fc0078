"""Farms with round prices, and orders whose amounts can be worked out in the head."""

import json
import re
from decimal import Decimal
from uuid import uuid4

from workloadmanager.signing import sign_deposit

DAY = 86400
FOREVER = 4102444800
PARTS = ("ran", "remaining", "forfeited", "owed", "returned")


def set_prices(world, farm_id=1, hru=0.1, account="first bank"):
    """Let a GiB of hard disk cost so many euros for 30 days. Farm 1 has north, 2 south and 3 the named node."""
    prices = [{"currency": "EUR", "hru": hru}]
    world.call("farms_edit", farm_id=farm_id, resource_prices=prices, wallet_addresses=[account])


def second_node(world, name="west", farm_id=1):
    """Add a node to a farm."""
    machine = world.machine(name, world.frank)
    world.call("nodes_edit", node_id=machine.node_id, farm_id=farm_id)
    return machine


def disks(world, sizes, *, days=30, wait=7, **changes):
    """The data of an order with a disk on each of some machines, which can wait some days to be deployed."""
    volumes = [
        {"workload_id": number, "node_id": machine.node_id, "size": size}
        for number, (machine, size) in enumerate(sizes.items(), 1)
    ]
    ends = {"expiration_provisioning": min(wait, days), "expiration_reservation": days}
    return world.order(volumes=volumes, **{name: world.clock.now + each * DAY for name, each in ends.items()} | changes)


def receipt(world, amount, *, farmer=None, customer=None, **fields):
    """The arguments of `sign_deposit`, by default for money of Alice at farm 1 of Frank."""
    farmer = farmer or world.frank
    customer = customer or world.alice
    reference = world.call("balances_list", customer_tid=customer.tid).reference
    parties = {"farmer_tid": farmer.tid, "farm_id": 1, "customer_tid": customer.tid, "reference": reference}
    text = json.dumps({**parties, "currency": "EUR", "amount": amount, "source": uuid4().hex, **fields})
    return {"json": text, "signature": sign_deposit(farmer.key, text)}


def deposit(world, amount, **fields):
    return world.call("sign_deposit", **receipt(world, amount, **fields))


def balances(world):
    """The amounts of all balances, by farmer and customer."""
    return [each.amount for each in world.call("balances_list").balances]


def sign_renewals(reservation, person, number=1, until=FOREVER):
    """The arguments of `sign_renew`."""
    signature = person.sign(reservation, "renew", number=number, until=until)
    return {
        "reservation_id": reservation.id,
        "tid": person.tid,
        "number": number,
        "until": until,
        "signature": signature,
    }


def owed(world, reservation):
    """The amounts that farmers have to return."""
    return [each.amount for each in world.status(reservation).refunds]


def books(world, reservation):
    """The parts of each payment that are not 0. They add up to its amount."""
    found = []
    for payment in world.status(reservation).payments:
        parts = {name: getattr(payment, name) for name in PARTS if Decimal(getattr(payment, name) or 0)}
        assert payment.state != "paid" or sum(map(Decimal, parts.values())) == Decimal(payment.amount or 0)
        found.append(parts)
    return found


MONEY_WORDS = re.compile(r"(?i)\b(prices?|pay\w*|paid|costs?|free|money|credit|refunds?|earn\w*)\b")
"""What nobody should read at a private farm."""

MARKET_WORDS = re.compile(
    r"(?i)\b(farmers?|ends|(?:its|the) end|until \d+|expires?|extend\w*|wg-quick|sign for others)\b"
)
"""What the owner of such a farm should not read either, while her apps have years left."""

NUMBERED = re.compile(
    r"(?i)\b(?:reservation|app|ps|get|history|start|stop|down|delete|restore|now|move|extend) \d+\b"
    r"|(?<!\S)\d+(?:-\d+|/[a-z]+)(?![\w-])"
)
"""A reservation or a workload that goes by its number, in a sentence or in a command."""
