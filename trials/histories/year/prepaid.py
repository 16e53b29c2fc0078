"""A year of customers who pay ahead, and whose orders renew themselves.

Its books are written from the manual, and count in cents. After each step, it checks that

- a balance is its deposits less the time that ran or will run, and that no draw overdraws it,
- a receipt counts once, and nothing waits for money that is there,
- exactly the orders with a standing signature are renewed, once for each end, also after an outage,
- an order runs until it is deleted or its paid time is over, and the farms have earned what was deposited.
"""

from collections import Counter
from dataclasses import dataclass, field
from decimal import Decimal
from fractions import Fraction
from math import ceil, floor
from random import Random
from typing import Any

from histories.year.books import MONTH
from histories.year.times import DAY, YEAR
from support.money import FOREVER, disks, receipt, set_prices, sign_renewals
from support.world import NOW, World

import workloadmanager

WEIGHTS = {"order": 6, "deposit": 6, "resend": 3, "pay_out": 1, "decide": 4, "delete": 1.5, "be_off": 0.5}
"""How often each thing happens."""
RATES = {1: "0.013", 2: "0.027"}
"""The euros for 30 days of a GiB, by farm."""
ROWS = {
    ("deploy", "renewal", "deploy"),
    *((state, "sign_renew", state) for state in ("create", "sign", "pay", "deploy")),
}
"""The rows of the table of states that only renewals use."""
KINDS = {
    *(f"{event} in {state}" for state, event, _ in ROWS),
    "a renewal after its end",
    "a renewal waits for money",
    "a renewal is withdrawn",
    "a last renewal",
    "a deposit starts what waits",
    "an order ends unpaid",
    "time goes back to a balance",
    "a balance below zero",
}
"""What has to happen before the checks mean anything."""


@dataclass
class Order:
    """The books of a volume at one farm."""

    signed: Any = field(repr=False)
    customer: Any = field(repr=False)
    farm: int
    monthly: Fraction
    wanted: int  # the seconds that wait for money
    deadline: int  # for its first payment
    end: int = 0  # 0 until it runs
    is_over: bool = False
    until: int = 0  # of its standing signature
    signatures: int = 0
    renewals: int = 0
    draws: list[tuple[int, int, int]] = field(default_factory=list)  # each with its beginning, its end and its price

    @property
    def due(self):
        """The price of what waits."""
        return ceil(self.monthly * self.wanted / MONTH)


class PrepaidYear:
    """A manager on a store, with two farms that offer balances."""

    def __init__(self, path, seed):
        self.random = Random(seed)  # noqa: S311 - it has to be repeatable
        self.world = world = World(path=path)
        self.farmers = {1: world.frank, 2: world.grace}
        self.machines = {1: world.north, 2: world.south}
        self.orders = []
        self.receipts = []
        self.balances = Counter()  # by farm and customer
        self.earned = Counter()  # by farm
        self.met = Counter()
        for farm, rate in RATES.items():
            set_prices(world, farm, float(rate))
            world.call("farms_accept", farm_id=farm, prepaid=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.world.manager.stop()

    @property
    def now(self):
        """The time."""
        return self.world.clock.now

    def run(self):
        """Let a year pass, up to two days at a time."""
        while self.now < NOW + YEAR:
            self.world.clock.now += self.random.randrange(DAY // 8, 2 * DAY)
            self.audit()
            getattr(self, *self.random.choices(list(WEIGHTS), list(WEIGHTS.values())))()
            self.audit()
        for farm in RATES:
            months = self.world.call("farms_earnings", farm_id=farm).months
            assert sum(Fraction(month.earned) for month in months) * 100 == self.earned[farm]

    # What happens

    def order(self):
        """Order a volume. Most customers sign for its renewals, before or after the order itself."""
        world = self.world
        farm, customer = self._choose_balance()
        size = self.random.randint(1, 300)
        days = self.random.choice([3, 10, 30, 45])
        signers = {"signing_request_provision": {"signers": [customer.tid], "quorum_min": 1}}
        data = disks(world, {self.machines[farm]: size}, days=days, signing_request_delete={}, **signers)
        signed = world.register(data, customer_tid=customer.tid)
        monthly = Fraction(RATES[farm]) * 100 * size
        order = Order(signed, customer, farm, monthly, days * DAY, data["expiration_provisioning"])
        self.orders.append(order)
        for purpose in ("customer", "provision"):
            if self.random.random() < 0.5:
                self._sign_renewals(order, FOREVER)
            world.sign(signed, purpose, customer)

    def deposit(self):
        """Let a farmer sign money that has arrived."""
        reply = self._sign_deposit(*self._choose_balance(), self.random.randint(1, 800))
        self.met["a deposit starts what waits"] += bool(reply.started)

    def pay_out(self):
        """Let a farmer sign money that has gone back, which can be more than is left."""
        farm, customer = self._choose_balance()
        if self.balances[farm, customer.tid]:
            self._sign_deposit(farm, customer, -self.random.randint(1, 600))
            self.met["a balance below zero"] += self.balances[farm, customer.tid] < 0

    def resend(self):
        """Submit an old receipt again."""
        if self.receipts:
            assert not self.world.call("sign_deposit", **self.random.choice(self.receipts)).counted

    def decide(self):
        """Let a customer turn renewals off or on, or give them a last day; mostly while her order waits for money."""
        waiting = [order for order in self.orders if order.wanted and self.random.random() < 0.6]
        if self.orders:
            until = self.random.choice([0, FOREVER, self.now + self.random.randrange(60 * DAY)])
            self._sign_renewals(self.random.choice(waiting or self.orders), until)

    def delete(self):
        """Let a customer delete an order. What does not run goes back, rounded to the nearest cent."""
        if not self.orders:
            return
        order = self.random.choice(self.orders)
        self.world.sign(order.signed, "delete", order.customer)
        order.is_over = True
        for begins, ends, price in order.draws:
            unused = Fraction(max(ends - max(self.now, begins), 0), ends - begins)
            self.balances[order.farm, order.customer.tid] += floor(price * unused + Fraction(1, 2))
            self.met["time goes back to a balance"] += bool(unused)

    def be_off(self):
        """Stop the manager for up to 40 days. Its deadlines then catch up at once."""
        world = self.world
        world.manager.stop()
        world.clock.now += self.random.randrange(40 * DAY)
        world.manager = workloadmanager.start(world.path, clock=world.clock, packages=None)

    def _choose_balance(self):
        return self.random.choice(list(RATES)), self.random.choice([self.world.alice, self.world.bob])

    def _sign_deposit(self, farm, customer, cents):
        amount = f"{Decimal(cents) / 100:.2f}"
        self.receipts.append(receipt(self.world, amount, farmer=self.farmers[farm], customer=customer, farm_id=farm))
        self.balances[farm, customer.tid] += cents
        self.earned[farm] += cents
        return self.world.call("sign_deposit", **self.receipts[-1])

    def _sign_renewals(self, order, until):
        order.signatures += 1
        order.until = until
        self.met[f"sign_renew in {self.world.state(order.signed)}"] += 1
        self.world.call("sign_renew", **sign_renewals(order.signed, order.customer, order.signatures, until))
        if order.wanted and self.now < order.end and until < order.end + order.wanted:
            order.wanted = 0
            self.met["a renewal is withdrawn"] += 1

    # The checks

    def audit(self):
        """Enter what the server has drawn, and compare the books."""
        for order in self.orders:
            reply = self.world.call("reservation_get", reservation_id=order.signed.id, status=True, history=True)
            calls = Counter(entry.call for entry in reply.history)
            self._renew(order)
            while len(order.draws) < calls["accepted_as_prepaid"]:
                self._draw(order)
                self._renew(order)
            assert calls["renewal"] == order.renewals, order
            self._check_end(order, reply)
        self.orders = [order for order in self.orders if not order.is_over]
        for order in self.orders:
            if order.wanted:
                assert order.due > self.balances[order.farm, order.customer.tid], f"{order} waits in vain"
                self.met["a renewal waits for money"] += bool(order.end)
        listed = self.world.call("balances_list").balances
        found = Counter({(each.farm_id, each.customer_tid): Fraction(each.amount) * 100 for each in listed})
        assert found == self.balances

    def _renew(self, order):
        """Enter a renewal, if one is due."""
        if order.is_over or order.wanted or order.until <= order.end or self.now < order.end - 7 * DAY:
            return
        end = order.end
        while end - 7 * DAY <= self.now:
            end += MONTH
        order.wanted = min(end, order.until) - order.end
        order.renewals += 1
        self.met["renewal in deploy"] += 1
        self.met["a renewal after its end"] += order.end <= self.now
        self.met["a last renewal"] += order.until < end

    def _draw(self, order):
        assert order.wanted, f"nobody has asked for more of {order}"
        key = order.farm, order.customer.tid
        self.balances[key] -= order.due
        assert self.balances[key] >= 0, f"{order} overdraws its balance"
        begins = order.end or self.now
        order.end = begins + order.wanted
        order.draws.append((begins, order.end, order.due))
        order.wanted = 0

    def _check_end(self, order, reply):
        stop = order.end or order.deadline
        if order.end and order.wanted:
            stop += 3 * DAY
            self.met["an order ends unpaid"] += stop <= self.now
        order.is_over |= stop <= self.now
        assert order.is_over == (str(reply.reservation.next_action) not in ("pay", "deploy")), order
        if order.end and not order.is_over:
            assert reply.status.ends == order.end, order
