"""The books of the trial, written from ``docs/money.md`` and not from the code that they check.

They are told what people and nodes did, and when by the time that deadlines follow. Amounts are exact fractions.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from fractions import Fraction
from math import ceil
from typing import Any, NamedTuple

from histories.orders import GRACE
from histories.year.times import DAY

MONTH = 30 * DAY
PARTS = ("ran", "remaining", "forfeited", "owed", "returned")
DIGITS = {"EUR": 2, "USD": 2, "JPY": 0, "KWD": 3}


class Share(NamedTuple):
    """What an order has on one node, as it was at the registration."""

    farmer: int
    farm: int
    currency: str
    monthly: Fraction | None  # its price for 30 days; None if the farm has no prices
    room: tuple[int, int, int]  # thousandths of cores, MiB of memory, GiB of disk


@dataclass
class Bill:
    """What the order or an extension costs at one farm. Without a price, the farm is 0, and 1 stands for all of it."""

    farmer: int
    number: int
    farm: int
    currency: str
    begins: int
    ends: int
    monthly: dict[str, Fraction]  # the price for 30 days of each node that it is for
    price: Fraction = Fraction(1)
    waived: Fraction = Fraction(0)  # what she did not pay of a price on credit, as it was cut off by then
    state: str = "due"  # or paid, credit, free
    is_late: bool = False  # whether it was paid when it no longer counted
    reference: str = ""  # the first one that was shown
    month: str = ""  # in which it was confirmed
    back: list[tuple[str, Fraction]] = field(default_factory=list)  # what was returned, and in which month

    def __post_init__(self):
        if self.farm:
            exact = sum(self.monthly.values()) * (self.ends - self.begins) / MONTH
            self.price = ceil(exact / self.unit) * self.unit

    @property
    def unit(self):
        """The smallest unit of its currency."""
        return Fraction(1, 10 ** DIGITS[self.currency]) if self.farm else 0

    @property
    def amount(self):
        """What she has to pay, or has paid."""
        return self.price - self.waived

    @property
    def returned(self):
        """What the customer has back."""
        return sum(amount for _, amount in self.back)


@dataclass
class Request:
    """A request for a later end."""

    until: int
    agreed: set[int]
    answered: set[int] = field(default_factory=set)  # the farmers who confirmed or declined it, or whose rule took it


@dataclass
class Order:
    """What is known about an order beside the manager."""

    signed: Any = field(repr=False)  # the reservation, as it was registered
    customer: Any = field(repr=False)  # a person
    shares: dict[str, Share]  # by node
    workloads: dict[str, set[str]] = field(repr=False)  # the global ids, by node
    times: Any  # a copy of the times at its registration
    state: str = "waiting"  # then running, or invalid if it is never deployed
    signers: set[int] = field(default_factory=set)  # the co-signers who agreed to it
    is_signed: bool = False  # by its customer
    taken: set[int] = field(default_factory=set)  # the farmers who signed it, or whose rule took it
    by_everybody: set[int] = field(default_factory=set)  # the farmers whose rule for everybody took something of it
    given: set[int] = field(default_factory=set)  # the farmers without prices whose rule started it, so that it is free
    bills: list[Bill] = field(default_factory=list)
    requests: list[Request] = field(default_factory=list)
    ends: dict[int, int] = field(default_factory=dict)  # until when the part of each farmer is bought
    stops: dict[int, tuple[int, str]] = field(default_factory=dict)  # when each part was stopped, and by whom
    lost: dict[str, int] = field(default_factory=dict)  # since when each node is given up
    dropped: set[str] = field(default_factory=set)  # those of them for which the money is back
    deleting: set[int] = field(default_factory=set)  # who signed the deletion
    tried: set[str] = field(default_factory=set)  # the workloads that are deleted to try them again
    handed: set[tuple[str, str]] = field(
        default_factory=set, repr=False
    )  # the workloads that each node was told to run
    read: int = 0  # how many entries of its history were checked

    def __post_init__(self):
        self.ends = dict.fromkeys(self.farmers, self.data.expiration_reservation)
        for farmer in self.farmers:
            self._bill(farmer, self.times.shown(), self.data.expiration_reservation)

    # What follows from the books

    @property
    def data(self):
        """What was ordered."""
        return self.signed.data_reservation

    @property
    def farmers(self):
        """The threebot ids of its farmers."""
        return sorted({each.farmer for each in self.shares.values()})

    @property
    def running(self):
        """The farmers whose part runs."""
        return [tid for tid in self.farmers if self.state == "running" and tid not in self.stops]

    @property
    def is_open(self):
        """Whether it waits, or some of it runs."""
        return self.state == "waiting" or bool(self.running)

    @property
    def has_price(self):
        """Whether a farm has computed a price for it."""
        return any(each.monthly for each in self.shares.values())

    @property
    def is_agreed(self):
        """Whether customer and co-signers have signed what it waits for: the order, or the last request."""
        ask = self.data.signing_request_provision
        if self.state == "waiting":
            return self.is_signed and len(self.signers) >= ask.quorum_min
        return bool(self.requests) and len(self.requests[-1].agreed & {*ask.signers}) >= ask.quorum_min

    @property
    def awaited(self):
        """The farmers for whom the order or the last request waits."""
        if not self.is_agreed:
            return []
        if self.state == "waiting":
            return [tid for tid in self.farmers if tid not in self.taken]
        return [tid for tid in self.running if self.is_asked(tid) and tid not in self.requests[-1].answered]

    def is_asked(self, farmer):
        """Return whether the last request would let something at a farmer's nodes run longer."""
        return farmer in self.running and self.ends[farmer] < self.requests[-1].until and bool(self.nodes(farmer))

    def nodes(self, farmer):
        """Return the nodes of a farmer that are not lost."""
        return [node for node, each in self.shares.items() if each.farmer == farmer and node not in self.lost]

    def stops_at(self, farmer):
        """Return when the part of a farmer is over: three days later if her answer is missing."""
        return self.ends[farmer] + GRACE * (farmer in self.awaited)

    def bills_of(self, farmer, number):
        """Return what the order or an extension costs at the farms of a farmer."""
        return [each for each in self.bills if (each.farmer, each.number) == (farmer, number)]

    def parts(self, bill, now):
        """Return what has become of the amount of a bill."""
        parts = Counter()
        for node, monthly in bill.monthly.items():
            when, rest = self._cut(bill, node)
            when = min(max(when, bill.begins), bill.ends)
            is_live = bill.farmer in self.running and node not in self.lost
            ran = bill.begins if self.state == "waiting" else min(max(now, bill.begins), when) if is_live else when
            second = bill.price * monthly / sum(bill.monthly.values()) / (bill.ends - bill.begins)
            parts.update({"ran": second * (ran - bill.begins), "remaining": second * (when - ran)})
            parts[rest] += second * (bill.ends - when)
        settled = bill.waived + bill.returned
        for name in ("owed", "forfeited", "remaining", "ran"):  # a node can come back after its price was waived
            less = min(parts[name], settled)
            parts[name], settled = parts[name] - less, settled - less
        parts["returned"] = bill.returned
        return parts

    def _cut(self, bill, node):
        """Return when the time of a bill ends on a node, and what the rest of it is."""
        if bill.is_late or self.state == "invalid":
            return bill.begins, "owed"
        if node in self.lost:
            return self.lost[node], "owed"
        when, who = self.stops.get(bill.farmer, (0, "nobody"))
        if who == "customer":
            return when, "owed" if bill.number and when <= bill.begins else "forfeited"
        return when if who == "operator" else bill.ends, "owed"

    # What the books are told

    def ask(self, until):
        """Note a request for a later end. It costs the same for each day, without the nodes that are lost."""
        self.requests.append(Request(until, {self.customer.tid}))
        self.bill_the_request()

    def bill_the_request(self):
        """Write bills for the farmers whom the last request asks, and who have none yet."""
        for farmer in self.running if self.requests else ():
            if self.is_asked(farmer) and not self.bills_of(farmer, len(self.requests)):
                self._bill(farmer, self.ends[farmer], self.requests[-1].until)

    def _bill(self, farmer, begins, ends):
        farms = {}
        for node in self.nodes(farmer):
            share = self.shares[node]
            if share.monthly:
                farms.setdefault((share.farm, share.currency), {})[node] = share.monthly
            elif share.monthly is None and farmer not in self.given:
                farms.setdefault((0, ""), {})[node] = Fraction(1)
        number = len(self.requests)
        self.bills += [Bill(farmer, number, *farm, begins, ends, monthly) for farm, monthly in farms.items()]
        if not farms:
            self.bills.append(Bill(farmer, number, 0, "", begins, ends, {}, state="free"))

    def accept(self, farmer, rule):
        """Note that the rule of a farmer took the order, or its last request."""
        for bill in self.bills_of(farmer, len(self.requests)):
            if not bill.farm and not self.requests:
                bill.state = "free"
                self.given.add(farmer)
            elif bill.state == "due":
                bill.state = "credit"
        if rule == "accepted_as_free":
            self.by_everybody.add(farmer)
        self._take(farmer)

    def confirm(self, farmer, number, month):
        """Note that a farmer confirmed the money for the order or for a request."""
        bills = self.bills_of(farmer, number)
        is_taken = self.state != "invalid" and any(each.state == "credit" for each in bills)
        counts = self.state == "waiting" or (0 < number == len(self.requests) and self.is_asked(farmer))
        for bill in bills:
            if bill.state in ("due", "credit"):
                bill.state, bill.month, bill.is_late = "paid", month, not (is_taken or counts)
        if counts:
            self._take(farmer)

    def _take(self, farmer):
        if self.requests:
            self.requests[-1].answered.add(farmer)
            self.ends[farmer] = self.requests[-1].until
        else:
            self.taken.add(farmer)

    def deploy(self, moved):
        """Note that it runs, and by how many seconds its end has moved."""
        self.state, self.ends = "running", {tid: end + moved for tid, end in self.ends.items()}
        for bill in self.bills:
            bill.begins, bill.ends = bill.begins + moved, bill.ends + moved

    def stop(self, who, now):
        """Note that the customer, the operator or a farmer has ended all of it."""
        if self.state == "waiting":
            self.state = "invalid"
        self.stops |= dict.fromkeys(self.running, (now, who))

    def pass_time(self, now):
        """Note the deadlines that have come."""
        if self.state == "waiting" and now >= self.data.expiration_provisioning:
            self.state = "invalid"
        self.stops |= {tid: (now, "deadline") for tid in self.running if now >= self.stops_at(tid)}

    def lose(self, node, now):
        """Note that a node is given up."""
        if self.state == "waiting":
            self.state = "invalid"
        elif self.shares[node].farmer in self.running:
            self.lost.setdefault(node, now)

    def find(self, node):
        """Note that a node is back, and return whether that counts: it does if it still has something to run."""
        counts = node in self.lost and node not in self.dropped and self.shares[node].farmer in self.running
        if counts:
            del self.lost[node]
            self.bill_the_request()
        return counts

    def drop(self, farmer, now):
        """Note that the money from a farmer is back: nothing at her lost nodes runs any more."""
        if farmer in self.running:
            self.dropped |= {node for node in self.lost if self.shares[node].farmer == farmer}
            if not self.nodes(farmer):
                self.stops[farmer] = now, "refund"
