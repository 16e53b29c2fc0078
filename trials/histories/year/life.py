"""A year in the life of orders: people who sleep, machines that fail, and a manager whose clock is wrong.

It knows by itself the true time, for how long the manager was off, who signed, what was paid and ran. It checks that

- what a customer paid is what ran, what is owed to her or is back, and what she gave up herself, to the cent,
- each payment has its own reference and the present account, and the earnings of the farms add up to the payments,
- nothing starts without a signature or a rule, and nothing is deleted that is paid for, unless somebody ended it,
- nodes get only the versions that everybody has signed, lose no disk that nobody named, and hold the confirmed room,
- a revision is refused exactly if the manual says so, and no workload is pending after its node has reported on it,
- what is over is deleted, only later by the time for which the manager was off, and by three days for a farmer who has
  not answered a request,
- what has a grace period is suspended at its end, keeps its data for that time, and runs again if it is extended,
- whoever is named by ``reservations_attention`` can do what it says, and a new server would name the same.
"""

from collections import Counter
from fractions import Fraction
from random import Random

from histories.year.audit import Audit, month_of
from histories.year.changing import Changing
from histories.year.farms import GRACES, LIMITS, PRICES, Farm, Machine
from histories.year.people import People
from histories.year.times import DAY, HOUR, YEAR, Times
from support.world import GUEST, NOW, World

import workloadmanager
from workloadmanager.bcdb import Timekeeper
from workloadmanager.errors import Internal, WorkloadManagerError

WEIGHTS = {
    "register": 7,
    "order_for_a_short_time": 2.5,
    "do_what_is_asked": 40,
    "ask_for_later": 8,
    "change_a_grace": 1.5,
    "sign_a_deletion": 1.5,
    "delete_as_the_operator": 1.5,
    "decline": 1.5,
    "pay_late": 2,
    "pay_for_a_replaced_request": 1.5,
    "settle_credit": 3,
    "fall_asleep": 2,
    "change_a_farm": 2,
    "change_a_rule": 4,
    "poll": 12,
    "fail": 2,
    "give_up_a_node": 2.5,
    "look_after_a_lost_node": 3,
    "be_off": 0.3,
    "set_the_clock": 1.5,
}
"""How often each thing happens."""

CHANGES = {
    "change": 6,
    "change_at_two_computers": 1,
    "replay": 1.5,
    "sign_out_of_turn": 1,
    "take_back": 0.3,
    "go_back": 1,
    "shrink": 1,
    "finish_a_revision": 3,
    "remove_a_disk": 2,
    "ask_for_room": 3,
    "extend_what_changes": 2,
    "report_late": 2,
}
"""Likewise for revisions. One of them happens for four of the others."""


class Year(People, Changing):
    """A manager on a store, with people who order and machines that run it."""

    def __init__(self, path, seed):
        self.random, self.times, self.path = Random(seed), Times(), path  # noqa: S311 - it has to be repeatable
        self.world = world = World(path=path, clock=self.times)
        names = ("alice", "bob", "carol", "dave", "frank", "grace")
        self.people = {getattr(world, name).tid: getattr(world, name) for name in names}
        self.customers = list(self.people)[:3]
        self.met = Counter()  # how often each kind of event has happened
        self.orders, self.farms, self.machines = {}, {}, {}
        self.asleep = {}  # until when each person sleeps
        self.audit = Audit(self)
        self._follow_the_clock()
        self._found_farms()
        # One order outlives the year: while there is no deadline, the manager takes any clock as right.
        self.anchor = Machine(self, "anchor", self.farms[min(self.farms)])
        times = {"expiration_provisioning": NOW + DAY, "expiration_reservation": NOW + 2 * YEAR}
        self.hurry(self.place([self.anchor], [{"signers": [], "quorum_min": 0}] * 2, times))
        self.poll()  # nor does it know the time before a node has polled

    def _found_farms(self):
        """Give Frank two farms, Grace one with a free node, Carol a free farm, and Dave one without prices."""
        world = self.world
        farms = (world.frank, "EUR", 2), (world.frank, "JPY", 1), (world.grace, "USD", 3), (world.carol, "EUR", 1)
        for number, (farmer, currency, nodes) in enumerate((*farms, (world.dave, "", 2))):
            farm = Farm(world.manager.directory.add_farm(name=f"farm {number}", farmer_tid=farmer.tid).id, farmer)
            self.farms[farm.id] = farm
            farm.set_account(world, f"account {number}")
            if currency:
                farm.set_prices(world, currency, farmer is not world.carol)
            for place in range(nodes):
                self.add_machine(farm, is_free=place == 2)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.world.manager.stop()

    @property
    def now(self):
        """The time that deadlines follow. The books count by it; `Audit.handout` and `Audit.machine` check it."""
        return self.keeper.deadline_time()

    def run(self):
        """Let a year pass, some minutes or a day or two at a time, and then everything end."""
        while self.times.now < NOW + YEAR:
            month = month_of(self.times.now)
            self.times.now += self.random.randrange(self.random.choice([2 * HOUR, 2 * DAY, 3 * DAY]))
            self.pass_time()
            for weights in (WEIGHTS, WEIGHTS, CHANGES, WEIGHTS, WEIGHTS):
                getattr(self, *self.random.choices(list(weights), list(weights.values())))()
            if self.happens(0.35):
                self.extend_late()
            order = self.random.choice(self.recent() or [*self.orders.values()])
            self.audit.order(order)
            if order.changes.revisions[1:]:
                self.audit.history(order)
            if month != month_of(self.times.now):
                self.audit.earnings()
        self.finish()

    def pass_time(self):
        """Apply the deadlines that have come, in the manager and in the books."""
        self.world.call("reservation_list", cursor=len(self.orders) + 1)
        now = self.now
        for order in self.orders.values():
            if order.is_open:
                suspended = order.grace.suspended
                order.pass_time(now)
                if order.grace.suspended != suspended:
                    self.audit.order(order)

    # What happens, beside what `People` do

    def do_what_is_asked(self):
        """Let somebody who is awake do what the manager asks for."""
        asked = sorted(
            (each.who, each.does, number)
            for each in self.world.call("reservations_attention").actors
            for number in each.reservations
            if not each.who.isdigit() or self.is_awake(int(each.who))
        )
        if self.happens(0.3):
            self.audit.tasks()
        if not asked:
            return
        who, does, number = self.random.choice(asked)
        if who.isdigit():
            self.do(who, does, number)
        elif machine := self.machines.get(who):
            assert not machine.is_lost, "a node that was given up is waited for"
            machine.is_up = True
            machine.poll()

    def fall_asleep(self):
        """Let somebody do nothing for up to a month."""
        self.asleep[self.random.choice(list(self.people))] = self.times.now + self.random.randrange(30 * DAY)

    def change_a_farm(self):
        """Give a farm another account, or one that asks for money other prices, at times in another currency."""
        farm = self.random.choice(list(self.farms.values()))
        if any(farm.prices) and self.happens(0.5):
            can_change = farm.currency != "JPY" and self.happens(0.3)
            currency = self.random.choice(list(PRICES)) if can_change else farm.currency
            farm.set_prices(self.world, currency, Fraction(self.random.randint(5, 30), 10))
            self.met["new prices"] += 1
        else:
            farm.set_account(self.world, f"account {self.times.now}")
            self.met["a new account"] += 1

    def change_a_grace(self):
        """Let a farm give another grace period. What is ordered keeps its own."""
        farm = self.random.choice(list(self.farms.values()))
        farm.set_grace(self.world, self.random.choice(GRACES))

    def change_a_rule(self):
        """Let a farmer trust other customers, and accept everybody within some limits, or no longer."""
        farm = self.random.choice(list(self.farms.values()))
        before, farm.trusted = farm.trusted, {tid for tid in self.customers if self.happens(0.3)}
        farm.everybody = self.happens(0.7)
        farm.limits = {name: self.random.choice(limits) for name, limits in LIMITS.items()}
        lists = {"add": sorted(farm.trusted), "remove": sorted(before - farm.trusted)}
        started = self.world.call("farms_accept", farm_id=farm.id, everybody=farm.everybody, **lists, **farm.limits)
        for number in started.started:
            self.audit.order(self.orders[number])
            self.met["a new rule takes what waits"] += 1
        for order in self.orders.values():
            if any(order.shares[node].farm == farm.id for node in order.nodes(farm.farmer.tid)):
                self.audit.none_waits_in_vain(order, [farm.farmer.tid])

    def poll(self):
        """Let every node poll that works."""
        for machine in (*self.machines.values(), self.anchor):
            if machine.is_up:
                machine.poll()

    def fail(self):
        """Let a node lose a workload and say so, or stop working until somebody looks after it."""
        machine = self.random.choice([each for each in self.machines.values() if not each.is_lost])
        machine.is_up = self.happens(0.7)
        if machine.runs:
            gwid, state = self.random.choice(sorted(machine.runs)), self.random.choice(["error", "deleted"])
            del machine.runs[gwid]
            self.attempt(lambda: machine.report(gwid, state))

    def give_up_a_node(self):
        """Let a machine stop, and its farmer give it up. Some are replaced; the others can come back."""
        working = [each for each in self.machines.values() if not each.is_lost]
        if len(working) < 6:
            return
        machine = self.random.choice(working)
        machine.is_up, machine.is_lost, machine.is_scrap = False, True, self.happens(0.25)
        undeleted = self._list_undeleted(machine)
        self.world.call("nodes_remove", node_id=machine.node_id, lost=True)
        for order in undeleted:
            when, who = order.stops[machine.farm.farmer.tid]
            if who == "customer":
                order.lost_later.setdefault(machine.node_id, max(self.now, when))
                self.audit.order(order)
        for order in self._on(machine):
            self.met[f"a node is given up for what {'runs' if order.running else 'waits'}"] += 1
            order.lose(machine.node_id, self.now)
            self.audit.order(order)
        if machine.is_scrap:
            self.met["a node never comes back"] += 1
            self.add_machine(machine.farm, is_free=machine.is_free)

    def look_after_a_lost_node(self):
        """Let a node that was given up poll or report again, or a guest poll in its name."""
        lost = [each for each in self.machines.values() if each.is_lost and not each.is_scrap]
        if not lost:
            return
        machine, way = self.random.choice(lost), self.random.choice(["poll", "report", "guest"])
        machine.enter()
        if way == "guest":
            self.poll_as(GUEST, machine.node_id)
            for order in self._on(machine):
                self.met["a guest polls for a lost node"] += 1
                self.audit.order(order)
            return
        for gwid in sorted(machine.runs) if way == "report" else ():
            if self.attempt(lambda gwid=gwid: machine.report(gwid, machine.word(gwid), str(self.times.now))):
                self.find(machine, "a lost node reports")
                break
        machine.is_up = True
        machine.poll()

    def find(self, machine, how):
        """Enter into the books that a node is back."""
        machine.is_lost = False
        for order in self.orders.values():
            if machine.node_id in order.lost:
                self.met[how if order.find(machine.node_id) else "a node is back too late"] += 1
                self.audit.order(order)

    def be_off(self):
        """Stop the manager for up to a month, and start it again."""
        self.met["an outage"] += 1
        self.audit.check_suspended_orders()
        self.world.manager.stop()
        self.times.is_doubted = False
        self.times.pass_while_off(self.random.randrange(30 * DAY))
        self.world.manager = workloadmanager.start(self.path, clock=self.times, packages=None)
        self._follow_the_clock()
        self.pass_time()

    def set_the_clock(self):
        """Set the clock wrong by some days or a year, or right; then the operator may confirm it."""
        self.audit.check_suspended_orders()
        self.times.ahead = 0 if self.times.ahead else self.random.choice([-YEAR, -3 * DAY, 3 * DAY, YEAR, 0, 0, 0, 0])
        self.met["a wrong clock"] += bool(self.times.ahead)
        if self.times.behind:  # money counts in the month that the clock shows
            self.audit.closed.clear()
        if not self.times.ahead and self.happens(0.7):
            self.confirm_the_clock()
        self.pass_time()

    def confirm_the_clock(self):
        """Tell the manager that its clock is right."""
        self.pass_time()
        gap = self.world.call("clock_confirm").gap
        for order in self.orders.values():
            if gap > 0 and order.grace.suspended:
                order.grace.skip(gap)
                self.met["clock_confirm in deploy"] += 1
        self.keeper.look()  # it looks every few seconds
        self.times.lag = 0
        self.times.note()

    def finish(self):
        """Wake everybody up, and let all orders end. Nothing is left to do then, and nothing is owed."""
        self.times.ahead, self.asleep = 0, {}
        self.confirm_the_clock()
        for _ in ("suspension", "deletion"):
            self.times.now += 2 * YEAR
            self.pass_time()
        machines = [each for each in (*self.machines.values(), self.anchor) if not each.is_scrap]
        for machine in machines * 8:
            machine.poll()
        for order in self.orders.values():
            while self.audit.order(order).refunds:
                self.get_money_back(order)
            self.audit.history(order)
        self.audit.earnings()
        assert not self.world.call("reservations_attention").actors, "somebody is still named"
        assert {self.world.state(each.signed) for each in self.orders.values()} <= {"invalid", "deleted"}
        assert not any(each.runs for each in machines), "a node still runs something"

    # Helpers

    def add_machine(self, farm, *, is_free):
        """Put a new machine into a farm. Every fifth is too old for grace periods."""
        number = len(self.machines)
        machine = Machine(self, f"machine {number}", farm, is_free=is_free, can_suspend=number % 5 != 4)
        self.machines[machine.node_id] = machine

    def poll_as(self, caller, node_id, cursor=0):
        """Poll, and wait until the poll's time is stored. The reply does not, so a year would differ between runs."""
        found = self.world.call("workloads_list", caller=caller, node_id=node_id, cursor=cursor)
        self.world.manager.store.write(lambda _: None)
        return found

    def attempt(self, act):
        """Do something that the manager may refuse; return its answer, or None."""
        try:
            return act()
        except Internal:
            raise
        except WorkloadManagerError:
            return None

    def happens(self, probability):
        """Return whether something with a probability happens."""
        return self.random.random() < probability

    def recent(self):
        """Return the orders that are open or among the newest, but for the one that has to outlive the year."""
        found = list(self.orders.values())[1:]
        return [each for each in found[:-20] if each.is_open] + found[-20:]

    def any_order(self, is_wanted):
        """Return an order whose customer is awake, and for which a condition is true; None if there is none."""
        found = [each for each in self.recent() if is_wanted(each) and self.is_awake(each.customer.tid)]
        return self.random.choice(found) if found else None

    def order_of(self, gwid):
        """Return the order of a workload."""
        return self.orders[int(gwid.partition("-")[0])]

    def is_awake(self, tid):
        """Return whether somebody does not sleep."""
        return self.asleep.get(tid, 0) <= self.times.now

    def _on(self, machine):
        return [each for each in self.orders.values() if machine.node_id in each.shares and each.is_open]

    def _list_undeleted(self, machine):
        """Return the orders that are being deleted, and still wait for a machine."""
        reservations = self.world.call("reservation_list", node_id=machine.node_id, state="delete").reservations
        return [
            self.orders[reservation.id]
            for reservation in reservations
            if any(task.who == machine.node_id for task in self.world.status(reservation).tasks)
        ]

    def _follow_the_clock(self):
        """Let the manager doubt its clock, as it does with that of the system."""
        context = self.world.manager._runtime.context  # a clock that a program gives is always right
        self.keeper = Timekeeper(self.world.manager.store, self.times.shown, steady=lambda: self.times.now)
        context.timekeeper = self.keeper
        self.times.is_doubted = True
