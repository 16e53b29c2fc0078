"""Farms whose prices, accounts and rules change, their machines, and what people order on them."""

from __future__ import annotations

from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any

from histories.year.books import Share
from histories.year.times import DAY
from world import Machine as Entry
from world import key_of, node

PRICES = {
    "EUR": ("4.5", "1.25", "0.013", "0.11"),
    "USD": ("7", "0.99", "0.02", "0.333"),
    "JPY": ("650", "180", "1.5", "17"),
    "KWD": ("1.4", "0.385", "0.004", "0.035"),
}
"""For 30 days of a core, and of a GiB of memory, hard disk and SSD."""
LIMITS = {"millicores": (0, 1500, 3000), "memory": (0, 2048, 6000), "disk": (0, 60, 300), "seconds": (0, 40 * DAY)}


@dataclass
class Farm:
    """A farm, with what its farmer has set."""

    id: int
    farmer: Any  # a person
    currency: str = ""  # empty while it has no prices
    prices: tuple[Fraction, ...] = ()
    account: str = ""
    trusted: set[int] = field(default_factory=set)
    everybody: bool = False
    limits: dict[str, int] = field(default_factory=lambda: dict.fromkeys(LIMITS, 0))

    def set_prices(self, world, currency, factor):
        """Ask for a multiple of the usual prices in a currency."""
        self.currency, self.prices = currency, tuple(Fraction(each) * factor for each in PRICES[currency])
        price = dict(zip(("cru", "mru", "hru", "sru"), map(float, self.prices), strict=True))
        world.call("farms_edit", farm_id=self.id, resource_prices=[price], currency=currency)

    def set_account(self, world, account):
        """Ask for the money on an account."""
        self.account = account
        world.call("farms_edit", farm_id=self.id, wallet_addresses=[account, "savings"])

    def allows(self, room, seconds):
        """Return whether its rule for everybody allows one customer so much room, for so long."""
        wanted = zip(self.limits.values(), (*room, seconds), strict=True)
        return self.everybody and all(amount <= limit for limit, amount in wanted if limit)


class Machine:
    """A simulated node, which knows only what the manager tells it."""

    def __init__(self, year, name, farm, *, is_free=False):
        self.year, self.farm, self.is_free = year, farm, is_free
        self.entry = Entry(key_of(name).node_id, key_of(name))
        self.node_id = self.entry.node_id
        self.runs, self.cursor, self.is_up, self.is_lost, self.is_scrap = set(), 0, True, False, False
        self.enter()

    def enter(self):
        """Add it to its farm."""
        world = self.year.world
        world.manager.directory.add_node(node_id=self.node_id, farm_id=self.farm.id)
        world.call("nodes_offer", node_id=self.node_id, kinds=["container", "volume", "network"], **_OFFER)
        world.call("nodes_set_free_to_use", node_id=self.node_id, free_to_use=self.is_free)

    def poll(self):
        """Do what the manager says, and report it; a report can get lost."""
        year, world = self.year, self.year.world
        if self.is_lost:
            self.enter()
        found = world.call("workloads_list", caller=node(self.entry), node_id=self.node_id, cursor=self.cursor)
        year.times.note()
        if self.is_lost:
            year.find(self, "a lost node polls")
        for each in found.workloads:
            gwid, order = each.workload_id, year.orders[each.content["reservation_id"]]
            self.cursor = max(self.cursor, order.signed.id + 1)
            year.audit.handout(order, gwid, self, to_delete=each.to_delete)
            if each.to_delete:
                self.runs.discard(gwid)
            elif gwid not in self.runs and not year.happens(0.03):
                self.runs.add(gwid)
            if year.happens(0.05):
                continue
            if each.to_delete:
                order.tried.discard(gwid)
                world.gone(gwid, self.entry)
            else:
                world.report(gwid, self.entry, "ok" if gwid in self.runs else "error")
        year.audit.machine(self)

    def share(self, cores, memory, hdd, ssd):
        """Return what some room costs here now; memory is in MiB."""
        farm, amounts = self.farm, (Fraction(cores, 1000), Fraction(memory, 1024), hdd, ssd)
        monthly = sum(map(Fraction.__mul__, farm.prices, amounts)) if farm.currency else None
        room = cores, memory, hdd + ssd
        return Share(farm.farmer.tid, farm.id, farm.currency, 0 if self.is_free else monthly, room)


_OFFER = {"images": ["docker"], "features": ["options"]}


def workloads(random, machines, number):
    """Return random workloads for some machines, and the share and the workload ids of each node.

    Each gets a disk, and some a container with a network, which can have a part of a core by its options.
    """
    data, shares, ids = {"volumes": [], "networks": [], "containers": [], "options": []}, {}, {}

    def add(family, machine, **fields):
        workload_id = 1 + sum(map(len, ids.values()))
        ids.setdefault(machine.node_id, []).append(workload_id)
        data[family].append({"workload_id": workload_id, **fields})
        return workload_id

    for place, machine in enumerate(machines):
        here, name = {"node_id": machine.node_id}, f"net{number}n{place}"
        size, kind, cores, memory = random.choice([1, 7, 50, 230]), random.choice(["HDD", "SSD"]), 0, 0
        add("volumes", machine, **here, size=size, type=kind)
        if random.random() < 0.3:
            cores, memory = random.choice([250, 1000, 1330, 2000]), random.choice([300, 1024, 4096])
            resource = {**here, "iprange": "10.1.1.0/24", "wireguard_listen_port": 2000 + number}
            add("networks", machine, name=name, iprange="10.1.0.0/16", network_resources=[resource])
            container = {
                "flist": "docker://docker.io/library/nginx",
                "network_connection": [{"network_id": name, "ipaddress": "10.1.1.10"}],
                "capacity": {"cpu": -(-cores // 1000), "memory": memory},
            }
            workload_id = add("containers", machine, **here, **container)
            if cores % 1000:
                data["options"].append({"workload_id": workload_id, "name": f"web{place}", "millicores": cores})
        shares[machine.node_id] = machine.share(cores, memory, size * (kind == "HDD"), size * (kind == "SSD"))
    return {family: found for family, found in data.items() if found}, shares, ids
