"""Farms whose prices, accounts and rules change, and their machines."""

import json
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any

from histories.year.books import Share
from histories.year.texts import BROKEN, Box
from histories.year.times import DAY
from support.world import Machine as Entry
from support.world import key_of, node

PRICES = {
    "EUR": ("4.5", "1.25", "0.013", "0.11"),
    "USD": ("7", "0.99", "0.02", "0.333"),
    "JPY": ("650", "180", "1.5", "17"),
    "KWD": ("1.4", "0.385", "0.004", "0.035"),
}
"""For 30 days of a core, and of a GiB of memory, hard disk and SSD."""
LIMITS = {"millicores": (0, 1500, 3000), "memory": (0, 2048, 6000), "disk": (0, 60, 300), "seconds": (0, 40 * DAY)}
GRACES = (0, 2 * DAY, 5 * DAY, 12 * DAY, 20 * DAY, 90 * DAY)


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
    grace: int = 7 * DAY

    def set_prices(self, world, currency, factor):
        """Ask for a multiple of the usual prices in a currency."""
        self.currency, self.prices = currency, tuple(Fraction(each) * factor for each in PRICES[currency])
        price = dict(zip(("cru", "mru", "hru", "sru"), map(float, self.prices), strict=True))
        world.call("farms_edit", farm_id=self.id, resource_prices=[price], currency=currency)

    def set_account(self, world, account):
        """Ask for the money on an account."""
        self.account = account
        world.call("farms_edit", farm_id=self.id, wallet_addresses=[account, "savings"])

    def set_grace(self, world, seconds):
        """Give new orders another grace period."""
        self.grace = seconds
        world.call("farms_edit", farm_id=self.id, grace=seconds)

    def allows(self, room, seconds):
        """Return whether its rule for everybody allows one customer so much room, for so long."""
        cores, memory, hdd, ssd = room
        wanted = zip(self.limits.values(), (cores, memory, hdd + ssd, seconds), strict=True)
        return self.everybody and all(amount <= limit for limit, amount in wanted if limit)


class Machine:
    """A simulated node, which knows only what the manager tells it."""

    def __init__(self, year, name, farm, *, is_free=False, can_suspend=True):
        self.year, self.farm, self.is_free = year, farm, is_free
        self.entry = Entry(key_of(name).node_id, key_of(name))
        self.node_id = self.entry.node_id
        self.runs = {}  # the version of each workload that runs, and each disk that exists
        self.tried = {}  # the revision of each that it was last told to run, and its since
        self.can_suspend = can_suspend
        self.suspended = set()  # the containers that it keeps stopped
        self.unsent = set()  # those that it has suspended or resumed, and not yet reported
        self.cursor, self.is_up, self.is_lost, self.is_scrap = 0, True, False, False
        self.enter()

    def enter(self):
        """Add it to its farm."""
        world = self.year.world
        world.manager.directory.add_node(node_id=self.node_id, farm_id=self.farm.id)
        features = ["options", "change", "grace"] if self.can_suspend else ["options", "change"]
        world.call("nodes_offer", node_id=self.node_id, features=features, **_OFFER)
        world.call("nodes_set_free_to_use", node_id=self.node_id, free_to_use=self.is_free)

    def poll(self):
        """Do what the manager says, and report it; a report can get lost."""
        audit = self.year.audit
        resumed = audit.resumed
        year, world = self.year, self.year.world
        if self.is_lost:
            self.enter()
        found = year.poll_as(node(self.entry), self.node_id, self.cursor)
        year.times.note()
        if self.is_lost:
            year.find(self, "a lost node polls")
        overtaken = self.unsent - {workload.workload_id for workload in found.workloads}
        for workload in found.workloads:
            self._switch_container(workload)
        has_reported_all = True
        for each in found.workloads:
            gwid, order = each.workload_id, year.order_of(each.workload_id)
            self.cursor = max(self.cursor, order.signed.id + 1)
            wanted = year.audit.handout(order, each, self)
            word = self._delete(gwid) if each.to_delete else self._run(gwid, wanted, each.content.get("revision", {}))
            if year.happens(0.05):
                has_reported_all = False
            elif each.to_delete:
                world.gone(gwid, self.entry)
                order.forget(gwid)
                audit.follow_suspended(order)
            else:
                self.report(gwid, word)
        for gwid in sorted(overtaken):  # like a real node, it repeats a report until that arrives
            self.report(gwid, self.word(gwid) if gwid in self.runs else "error")
        if overtaken or audit.resumed > resumed:  # its own reports have queued something
            self.poll()
            return
        audit.machine(self)
        audit.check_containers(self)
        if has_reported_all and found.workloads and year.happens(0.3):
            year.audit.room(self)

    def _delete(self, gwid):
        self.runs.pop(gwid, None)
        self.suspended.discard(gwid)
        self.unsent.discard(gwid)

    def _switch_container(self, workload):
        """Suspend or resume a container, if the poll says so."""
        if workload.to_delete:
            return
        self.year.audit.check_suspension(workload, self)
        gwid = workload.workload_id
        is_suspended = workload.content.get("suspended", False)
        if is_suspended != (gwid in self.suspended):
            self.suspended ^= {gwid}
            self.unsent.add(gwid)
            if not self.year.times.behind:
                self.year.met["a container is suspended" if is_suspended else "a container is resumed"] += 1

    def _run(self, gwid, wanted, revision):
        """Start a version, and return how that went. If it fails, the one that ran before runs on."""
        self.tried[gwid] = revision.get("number", 1), revision.get("since", 0)
        fails = (isinstance(wanted, Box) and BROKEN in wanted.image) or self.year.happens(0.03)
        if self.runs.get(gwid) == wanted or not fails:
            self.runs[gwid] = wanted
            return "ok"
        self.year.met["a version goes back" if gwid in self.runs else "a first version fails"] += 1
        return "reverted" if gwid in self.runs else "error"

    def word(self, gwid):
        """Return whether a workload runs in the version that it was last told, or went back."""
        told = self.year.order_of(gwid).changes.revisions[self.tried[gwid][0] - 1].workloads
        return "ok" if self.runs[gwid] == told[int(gwid.partition("-")[2])] else "reverted"

    def report(self, gwid, word, message=""):
        """Say that the version it was last told to run is ok, reverted, deleted, or has an error."""
        (number, since), order = self.tried[gwid], self.year.order_of(gwid)
        facts = {"since": since} | ({"reverted": True} if word == "reverted" else {})
        if gwid in self.suspended:
            facts["suspended"] = True
        state = "ok" if word == "reverted" else word
        reply = self.year.world.report(gwid, self.entry, state, message=message, data_json=json.dumps(facts))
        order.hear(gwid, number, word, is_suspended=gwid in self.suspended)
        self.unsent.discard(gwid)
        self.year.audit.follow_suspended(order)
        return reply

    def share(self, room):
        """Return some room at the prices that it has here now."""
        farm, units = self.farm, (1000, 1024, 1, 1)
        prices = tuple(price / unit * (not self.is_free) for price, unit in zip(farm.prices, units, strict=False))
        return Share(farm.farmer.tid, farm.id, farm.currency, prices or None, room)


_OFFER = {"images": ["docker"], "kinds": ["container", "volume", "network"]}
