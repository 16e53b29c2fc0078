"""Farms with round prices, and orders whose amounts can be worked out in the head."""

import re
from decimal import Decimal

DAY = 86400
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
