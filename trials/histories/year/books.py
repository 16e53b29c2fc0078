"""The books of the trial, written from ``docs/paying.md`` and ``docs/prices.md``, not from the code that they check.

They are told what people and nodes did, and when by the time that deadlines follow. Amounts are exact fractions.
"""

from collections import Counter
from dataclasses import InitVar, dataclass, field
from fractions import Fraction
from functools import cached_property
from math import ceil
from typing import Any, NamedTuple

from histories.model.orders import GRACE
from histories.year.grace import Grace
from histories.year.revisions import Changes, Revision
from histories.year.times import DAY

MONTH = 30 * DAY
PARTS = ("ran", "remaining", "forfeited", "owed", "returned")
DIGITS = {"EUR": 2, "USD": 2, "JPY": 0, "KWD": 3}


class Share(NamedTuple):
    """Room on one node, at the prices of the day on which it was ordered."""

    farmer: int
    farm: int
    currency: str
    prices: tuple[Fraction, ...] | None  # for 30 days of each unit of the room; None if the farm has no prices
    room: tuple[int, int, int, int]

    @property
    def monthly(self):
        """Its price for 30 days; None if the farm has no prices."""
        return None if self.prices is None else sum(map(Fraction.__mul__, self.prices, self.room, strict=False))


@dataclass
class Bill:
    """What the order, an extension or more room costs at a farm. Without a price, the farm is 0, and 1 is all."""

    farmer: int
    number: int
    farm: int
    currency: str
    begins: int
    ends: int
    monthly: dict[str, Fraction]  # the price for 30 days of each node that it is for
    revision: int = 0  # the one whose added room it is for
    waited: int | None = None  # the seconds that are owed as that waited; None until it counts
    is_void: bool = False  # whether it never counts
    price: Fraction = Fraction(1)
    waived: Fraction = Fraction(0)  # what the customer did not pay of a price on credit, as it was cut off by then
    state: str = "due"  # or paid, credit, free
    is_late: bool = False  # whether it was paid when it no longer counted
    reference: str = ""  # the first one that was shown
    month: str = ""  # in which it was confirmed
    back: list[tuple[str, Fraction]] = field(default_factory=list)  # what was returned, and in which month
    divided: tuple = field(default=(None, None), repr=False)
    checked: tuple = field(default=(), repr=False)  # what the audit has compared last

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
        """What the customer has to pay, or has paid."""
        return self.price - self.waived

    @property
    def returned(self):
        """What the customer has back."""
        return sum(amount for _, amount in self.back)

    def divide(self, spans):
        """Return its parts, given for how many seconds of each node they are. The last result is kept, for speed."""
        key = spans, self.waived, len(self.back)
        if self.divided[0] != key:
            parts, whole = Counter(), sum(self.monthly.values()) * (self.ends - self.begins)
            settled = self.waived + self.returned
            for name in ("owed", "forfeited", "remaining", "ran"):  # a node can come back after its price was waived
                share = sum(
                    rate * each[name] for rate, each in zip(self.monthly.values(), spans, strict=True) if each[name]
                )
                part = share and self.price * share / whole
                less = min(part, settled)
                parts[name], settled = part - less, settled - less
            parts["returned"] = self.returned
            self.divided = key, parts
        return self.divided[1]


@dataclass
class Request:
    """A request for an extension."""

    until: int
    agreed: set[int]
    sizes: dict[str, tuple]  # the room on each node that it is for
    answered: set[int] = field(default_factory=set)  # the farmers who confirmed or declined it, or whose rule took it


@dataclass
class Order:
    """What is known about an order beside the manager."""

    signed: Any = field(repr=False)  # the reservation, as it was registered
    customer: Any = field(repr=False)  # a person
    shares: dict[str, Share]  # by node
    workloads: InitVar[dict]  # those of its first text, by id
    frame: dict = field(repr=False)  # the rest of that text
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
    lost_later: dict[str, int] = field(default_factory=dict)  # those given up before they deleted what was signed
    deleting: set[int] = field(default_factory=set)  # who signed the deletion
    tried: set[str] = field(default_factory=set)  # the workloads that are deleted to try them again
    handed: dict[int, int] = field(default_factory=dict)  # the revision of each workload that its node was told to run
    reports: dict[int, tuple[int, str]] = field(default_factory=dict)  # the revision that it reported on, and how
    read: int = 0  # how many entries of its history were checked
    changes: Changes = field(init=False)
    grace: Grace = field(init=False)

    def __post_init__(self, workloads):
        first = Revision(1, self.signed.json, workloads, outcome="counted")
        self.changes = Changes(self, first, {node: [share] for node, share in self.shares.items()})
        self.grace = Grace(self)
        self.ends = dict.fromkeys(self.farmers, self.data.expiration_reservation)
        for farmer in self.farmers:
            monthly = {node: self.shares[node].monthly for node in self.nodes(farmer)}
            self.bill(farmer, self.times.shown(), self.data.expiration_reservation, monthly)

    # What follows from the books

    @property
    def data(self):
        """What was ordered."""
        return self.signed.data_reservation

    @cached_property
    def farmers(self):
        """The threebot ids of its farmers."""
        return sorted({each.farmer for each in self.shares.values()})

    @property
    def running(self):
        """The farmers whose part runs, or is in its grace period."""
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
        return self.unanswered

    @property
    def unanswered(self):
        """The farmers whom the last request asks, and who have not answered it."""
        asked = filter(self.is_asked, self.running if self.requests else ())
        return [tid for tid in asked if tid not in self.requests[-1].answered]

    def gwid(self, number):
        """Return the global id of a workload."""
        return f"{self.signed.id}-{number}"

    def version_of(self, gwid):
        """Return the revision that last changed a workload."""
        return self.changes.versions[int(gwid.partition("-")[2])]

    def currency_of(self, farm):
        """Return the currency that a farm had at the registration."""
        return next(each.currency for each in self.shares.values() if each.farm == farm)

    def is_live(self, node):
        """Return whether its workloads on a node have to run, and the node is not given up."""
        return self.shares[node].farmer in self.running and node not in self.lost

    def is_asked(self, farmer):
        """Return whether the last request would let something at a farmer's nodes run longer."""
        return farmer in self.running and self.ends[farmer] < self.requests[-1].until and bool(self.nodes(farmer))

    def nodes(self, farmer):
        """Return the nodes of a farmer that are not lost."""
        return [node for node, each in self.shares.items() if each.farmer == farmer and node not in self.lost]

    def stops_at(self, farmer):
        """Return when the part of a farmer expires: three days later if her answer is missing."""
        return self.ends[farmer] + GRACE * (farmer in self.awaited)

    def bills_of(self, farmer, number, revision=0):
        """Return what the order, an extension or the room of a revision costs at the farms of a farmer."""
        return [each for each in self.bills if (each.farmer, each.number, each.revision) == (farmer, number, revision)]

    def parts(self, bill, now):
        """Return what has become of the amount of a bill."""
        begins, spans = min(bill.begins + (bill.waited or 0), bill.ends), []
        is_waiting = self.state == "waiting" or (bill.revision and bill.waited is None)
        for node in bill.monthly:
            when, rest = self._cut(bill, node)
            when = min(max(when, begins), bill.ends)
            ran = begins if is_waiting else min(max(now, begins), when) if self.is_live(node) else when
            seconds = {"ran": ran - begins, "remaining": when - ran, "owed": begins - bill.begins, "forfeited": 0}
            lost = self.lost.get(node, self.lost_later.get(node, bill.ends))
            lost = min(max(lost, when), bill.ends)
            seconds[rest] += lost - when
            seconds["owed"] += bill.ends - lost
            spans.append(seconds)
        return bill.divide(spans)

    def _cut(self, bill, node):
        """Return when the time of a bill ends on a node, and what the rest of it is."""
        if bill.is_late or bill.is_void or self.state == "invalid":
            return bill.begins, "owed"
        when, who = self.stops.get(bill.farmer, (0, "nobody"))
        if node in self.lost and not (who == "customer" and when < self.lost[node]):
            return self.lost[node], "owed"
        if who == "customer":
            return when, "owed" if bill.number and when <= bill.begins else "forfeited"
        return when if who == "operator" else bill.ends, "owed"

    # What the books are told

    def ask(self, until):
        """Note a request for an extension. It costs the present size, without the nodes that are lost."""
        changes = self.changes
        self.requests.append(Request(until, {self.customer.tid}, {node: changes.size(node) for node in self.shares}))
        self.bill_the_request()
        if self.unanswered and changes.waiting and changes.growing(changes.waiting, changes.size):
            changes.close("withdrawn")

    def bill_the_request(self):
        """Write bills for the farmers whom the last request asks, and who have none yet."""
        for farmer in self.running if self.requests else ():
            if self.is_asked(farmer) and not self.bills_of(farmer, len(self.requests)):
                request, share_for = self.requests[-1], self.changes.share_for
                monthly = {node: share_for(node, request.sizes[node]).monthly for node in self.nodes(farmer)}
                self.bill(farmer, self.ends[farmer], request.until, monthly, number=len(self.requests))

    def bill(self, farmer, begins, ends, monthly, *, number=0, revision=0):
        """Write the bills of a farmer, given the price for 30 days on each node."""
        farms = {}
        for node, price in monthly.items():
            share = self.shares[node]
            if price:
                farms.setdefault((share.farm, share.currency), {})[node] = price
            elif price is None and farmer not in self.given:
                farms.setdefault((0, ""), {})[node] = Fraction(1)
        self.bills += [Bill(farmer, number, *farm, begins, ends, nodes, revision) for farm, nodes in farms.items()]
        if not farms:
            self.bills.append(Bill(farmer, number, 0, "", begins, ends, {}, revision, state="free"))

    def accept(self, farmer, rule, revision=0):
        """Note that the rule of a farmer took the order, its last request, or the room of a revision."""
        for bill in self.bills_of(farmer, 0 if revision else len(self.requests), revision):
            if not bill.farm and self.state == "waiting":
                bill.state = "free"
                self.given.add(farmer)
            elif bill.state == "due":
                bill.state = "credit"
        if rule == "accepted_as_free":
            self.by_everybody.add(farmer)
        self._take(farmer, revision)

    def confirm(self, farmer, number, revision, month):
        """Note that a farmer confirmed the money for the order, for a request, or for the room of a revision."""
        bills = self.bills_of(farmer, number, revision)
        is_taken = self.state != "invalid" and any(each.state == "credit" and not each.is_void for each in bills)
        counts = self.state == "waiting" or (0 < number == len(self.requests) and self.is_asked(farmer))
        if counts and number and farmer in self.requests[-1].answered:  # the farmer has declined it
            counts = not self.changes.has_outgrown(self.requests[-1])
        if revision:
            counts = self.changes.revisions[revision - 1] is self.changes.waiting
        for bill in bills:
            if bill.state in ("due", "credit"):
                bill.state, bill.month, bill.is_late = "paid", month, not (is_taken or counts)
        if counts:
            self._take(farmer, revision)

    def _take(self, farmer, revision):
        if revision:
            self.changes.waiting.given.add(farmer)
        elif self.requests:
            request = self.requests[-1]
            request.answered.add(farmer)
            self.ends[farmer] = request.until
            for node in (each for each, share in self.shares.items() if share.farmer == farmer):
                self.changes.held[node] = [self.changes.share_for(node, request.sizes[node])]
        else:
            self.taken.add(farmer)

    def hear(self, gwid, revision, word, *, is_suspended):
        """Note a node's result. One that says deleted is a failure, unless the node was told to delete it."""
        number = int(gwid.partition("-")[2])
        if word == "deleted" and (gwid in self.tried or number in self.changes.removed):
            self.forget(gwid)
        elif revision == self.changes.versions[number]:
            self.reports[number] = revision, "error" if word == "deleted" else word
            self.grace.reported[gwid] = is_suspended

    def forget(self, gwid):
        """Note that a node has deleted a workload as it was told."""
        number = int(gwid.partition("-")[2])
        if gwid in self.tried:  # it is handed out in the next poll
            self.handed[number] = self.changes.versions[number]
        self.tried.discard(gwid)
        self.reports.pop(number, None)
        self.changes.removed.pop(number, None)

    def deploy(self, moved):
        """Note that it runs, and by how many seconds its end has moved."""
        self.state, self.ends = "running", {tid: end + moved for tid, end in self.ends.items()}
        for bill in self.bills:
            bill.begins, bill.ends = bill.begins + moved, bill.ends + moved

    def stop(self, who, now):
        """Note that the customer, the operator or a farmer has ended all of it."""
        if self.state == "waiting":
            self.state = "invalid"
        self._stop(self.running, now, who)

    def _stop(self, farmers, now, who):
        self.stops |= dict.fromkeys(farmers, (now, who))
        if farmers:
            self.changes.close("withdrawn")

    def pass_time(self, now):
        """Note the deadlines that have come."""
        if self.state == "waiting" and now >= self.data.expiration_provisioning:
            self.state = "invalid"
        self.grace.count_from(now)
        self._stop([tid for tid in self.running if now >= self.grace.compute_deletion_time(tid)], now, "deadline")
        self.grace.suspend_parts(now)
        self.grace.keep_promises()

    def lose(self, node, now):
        """Note that a node is given up."""
        if self.state == "waiting":
            self.state = "invalid"
        elif self.shares[node].farmer in self.running:
            self.lost.setdefault(node, now)
            waiting = self.changes.waiting
            if waiting and any(each.node == node for each in self.changes.touched(waiting).values()):
                self.changes.close("withdrawn")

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
                self._stop([farmer], now, "refund")
