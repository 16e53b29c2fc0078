"""A year in the life of orders: people who sleep, machines that fail, and a manager whose clock is wrong.

It knows by itself the true time, for how long the manager was off, who signed and what was paid for. It checks that

- nothing is deleted that is paid for, unless its customer gave it up,
- what is over is deleted, only later by the time for which the manager was off, and by three days for a farmer who has
  not answered a request,
- whoever is named by ``reservations_attention`` can do what it says, and a new server would name the same,
- each payment bought time, or is named until its customer has it back.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from random import Random
from typing import Any

from histories.orders import GRACE
from world import NOW, World, node

import workloadmanager
from workloadmanager.actors import current_tasks
from workloadmanager.bcdb import Timekeeper
from workloadmanager.errors import WorkloadManagerError

HOUR, DAY, YEAR = 3600, 86_400, 365 * 86_400
SIGNED = {"sign_customer": "customer", "sign_provision": "provision", "sign_farmer": "farmer"}
ANSWERED = {"sign_extend": "extend", "sign_extend_paid": "extend-paid"}
"""The purpose of each signature that somebody can be asked for."""


@dataclass
class Times:
    """The true time, and the manager's clock, which can be ahead of it."""

    now: int = NOW
    ahead: int = 0
    lag: int = 0  # by how much deadlines can be late: from the last poll before each outage until its end
    noted: tuple[int, int] = (NOW, 0)  # the time and the lag when a node polled last, or the clock was confirmed
    is_doubted: bool = False  # whether the manager compares it with what it stored, as it does with the system's clock

    def __call__(self):
        """Return what the manager's clock shows: the true time, until it is doubted."""
        return self.shown() if self.is_doubted else self.now

    def shown(self):
        """Return what the clock shows, right or wrong."""
        return self.now + self.ahead

    def note(self):
        """Remember a moment at which the manager is known to be on."""
        self.noted = self.now, self.lag

    def pass_while_off(self, seconds):
        """Let time pass for which the manager is off."""
        self.now += seconds
        then, lag = self.noted
        self.lag = lag + self.now - then


@dataclass
class Order:
    """What is known about an order beside the manager: its parts by the threebot ids of their farmers."""

    signed: Any  # the reservation, as it was registered
    customer: Any  # a person
    paid: dict[int, int] = field(default_factory=dict)  # until when each part is paid
    payments: dict[tuple[int, int], int] = field(default_factory=dict)  # when the time begins that each one pays for
    ended: dict[int, int] = field(default_factory=dict)  # when each part was seen to be deleted
    returned: set[tuple[int, int]] = field(default_factory=set)  # the payments that are back
    tried: set[str] = field(default_factory=set)  # the workloads that are deleted to try them again
    dropped: set[str] = field(default_factory=set)  # the nodes that were given up, and the money for them is back
    deleting: set[int] = field(default_factory=set)  # who signed the deletion
    asked: int = 0  # the end that its customer asked for last
    declined: set[int] = field(default_factory=set)  # the farmers who declined it

    @property
    def is_given_up(self):
        """Whether enough signed the deletion."""
        request = self.signed.data_reservation.signing_request_delete
        return len(self.deleting) >= (request.quorum_min if request.signers else 1)


class Machine:
    """A simulated node, which knows only what the manager tells it."""

    def __init__(self, year, entry, farmer):
        self.year, self.entry, self.farmer = year, entry, farmer
        self.runs, self.cursor, self.is_up, self.is_lost = set(), 0, True, False

    def poll(self):
        """Do what the manager says, and report it; a report can get lost."""
        year, call, self.is_lost = self.year, self.year.world.call, False
        found = call("workloads_list", caller=node(self.entry), node_id=self.entry.node_id, cursor=self.cursor)
        year.times.note()
        for each in found.workloads:
            gwid, order = each.workload_id, year.orders[each.content["reservation_id"]]
            self.cursor = max(self.cursor, order.signed.id + 1)
            if each.to_delete:
                year.check_deletion(order, gwid, self)
                self.runs.discard(gwid)
            elif gwid not in self.runs and not year.happens(0.1):
                self.runs.add(gwid)
            if year.happens(0.05):
                continue
            if each.to_delete:
                order.tried.discard(gwid)
                year.world.gone(gwid, self.entry)
            else:
                year.world.report(gwid, self.entry, "ok" if gwid in self.runs else "error")
        for gwid in self.runs:
            year.check_running(year.orders[int(gwid.partition("-")[0])], gwid, self.farmer)

    def fail(self):
        """Lose a workload, and say so."""
        if self.runs:
            gwid = self.year.random.choice(sorted(self.runs))
            self.runs.discard(gwid)
            self.year.attempt(
                lambda: self.year.world.report(gwid, self.entry, self.year.random.choice(["error", "deleted"]))
            )


class Year:
    """A manager on a store, with people who order and machines that run it."""

    def __init__(self, path, seed):
        self.random, self.times, self.path = Random(seed), Times(), path  # noqa: S311 - it has to be repeatable
        self.world = World(path=path, clock=self.times)
        world = self.world
        names = ("alice", "bob", "carol", "dave", "frank", "grace")
        self.people = {getattr(world, name).tid: getattr(world, name) for name in names}
        west = world.machine("west", world.frank)
        owners = ((world.north, world.frank), (west, world.frank), (world.south, world.grace))
        self.machines = {entry.node_id: Machine(self, entry, farmer.tid) for entry, farmer in owners}
        self.orders: dict[int, Order] = {}
        self.asleep: dict[int, int] = {}  # until when each person sleeps
        self._follow_the_clock()
        # One order outlives the year: while there is no deadline, the manager takes any clock as right.
        first = world.bring("deploy", world.order(expiration_reservation=NOW + 2 * YEAR))
        self.orders[first.id] = Order(first, world.alice, {world.frank.tid: NOW + 2 * YEAR})
        self.poll()  # nor does it know the time before a node has polled

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.world.manager.stop()

    def run(self):
        """Let a year pass, a day or two at a time, and then everything end."""
        while self.times.now < NOW + YEAR:
            self.times.now += self.random.randrange(2 * DAY)
            for _ in range(4):
                self.happen()
        self.finish()

    def happen(self):
        """Let one thing happen, and check the money of all orders."""
        kinds = {
            self.register: 4,
            self.do_what_is_asked: 60,
            self.ask_for_later: 8,
            self.sign_a_deletion: 2,
            self.decline: 2,
            self.pay_late: 2,
            self.fall_asleep: 3,
            self.poll: 30,
            self.fail: 4,
            self.give_up_a_node: 1,
            self.be_off: 0.3,
            self.set_the_clock: 1,
        }
        (chosen,) = self.random.choices(list(kinds), list(kinds.values()))
        chosen()
        if self.orders:
            self.check_money(self.random.choice(list(self.orders.values())))

    # What happens

    def register(self):
        """Order a disk on one node or two, of random people with random co-signers."""
        customer, nodes = self.anybody(), self.random.sample(list(self.machines), self.random.randint(1, 2))
        asks = []
        for least in (0, 1):  # provisioning can do without its co-signers
            signers = self.random.sample(list(self.people), self.random.randint(0, 3))
            asks.append({"signers": signers, "quorum_min": self.random.randint(min(least, len(signers)), len(signers))})
        data = self.world.order(
            volumes=[{"workload_id": number, "node_id": each, "size": 1} for number, each in enumerate(nodes, 1)],
            signing_request_provision=asks[0],
            signing_request_delete=asks[1],
            expiration_provisioning=self.times.now + 10 * DAY,
            expiration_reservation=self.times.now + self.random.randint(5, 90) * DAY,
        )
        reservation = {"customer_tid": customer.tid, "data_reservation": data}
        if made := self.attempt(lambda: self.world.call("reservation_register", reservation=reservation)):
            self.orders[made.id] = Order(made, customer)

    def do_what_is_asked(self):
        """Let somebody who is awake do what the manager asks for. It has to be possible."""
        asked = [
            (each.who, each.does, number)
            for each in self.world.call("reservations_attention").actors
            for number in each.reservations
            if each.who in self.machines or self.is_awake(int(each.who))
        ]
        self.check_tasks()
        if asked:
            self.do(*self.random.choice(asked))

    def do(self, who, does, number):
        """Do what the manager asks somebody for."""
        order = self.orders[number]
        if who in self.machines:
            self.machines[who].is_up = True
            return self.machines[who].poll()
        person = self.people[int(who)]
        if does in SIGNED:
            self.sign(order, does, person)
        elif does in ANSWERED:
            self.answer(order, does, person, self.world.status(order.signed).asked)
        elif does == "payment_returned":
            self.get_money_back(order)
        elif does == "look":
            self.try_again(order)
        elif does == "end":
            self.attempt(lambda: self.ask(order, 30 * DAY))
        return None

    def ask_for_later(self):
        """Let a customer ask for a later end, or withdraw the request."""
        if order := self.any_order():
            self.attempt(lambda: self.ask(order, self.random.choice([0, 1, 10, 60]) * DAY))

    def sign_a_deletion(self):
        """Let those who can sign the deletion do so; sometimes not enough of them."""
        if order := self.any_order():
            request = order.signed.data_reservation.signing_request_delete
            for tid in request.signers or [order.customer.tid]:
                sign = partial(self.world.sign, order.signed, "delete", self.people[tid])
                if self.is_awake(tid) and self.attempt(sign):
                    order.deleting.add(tid)

    def decline(self):
        """Let a farmer decline an order, or its later end."""
        if order := self.any_order():
            person = self.people[self.random.choice(self.farmers(order))]
            if self.attempt(lambda: self.world.answer("decline", order.signed, person)):
                order.declined.add(person.tid)

    def pay_late(self):
        """Let a farmer confirm any payment, also one that nobody waits for."""
        if order := self.any_order():
            person = self.people[self.random.choice(self.farmers(order))]
            if until := self.world.status(order.signed).asked:
                self.attempt(lambda: self.answer(order, "sign_extend_paid", person, until))
            else:
                self.attempt(lambda: self.sign(order, "sign_farmer", person))

    def fall_asleep(self):
        """Let somebody do nothing for up to a month."""
        self.asleep[self.anybody().tid] = self.times.now + self.random.randrange(30 * DAY)

    def poll(self):
        """Let every node poll that works."""
        for machine in self.machines.values():
            if machine.is_up:
                machine.poll()

    def fail(self):
        """Let a node lose a workload, or stop working until somebody looks after it."""
        machine = self.random.choice(list(self.machines.values()))
        machine.is_up = self.happens(0.7)
        machine.fail()

    def give_up_a_node(self):
        """Let a farmer give up a node that does not work. Its payments are named; later it may work again."""
        for machine in [each for each in self.machines.values() if not (each.is_up or each.is_lost)]:
            machine.is_lost, node_id = True, machine.entry.node_id
            farm = self.world.manager.directory.get_node(node_id).farm_id
            self.world.call("nodes_remove", node_id=node_id, lost=True)
            self.world.manager.directory.add_node(node_id=node_id, farm_id=farm)
            for gwid in machine.runs:
                order = self.orders[int(gwid.partition("-")[0])]
                farmers = {tid for tid, _ in named(self.world.status(order.signed)) | order.returned}
                is_over = order.is_given_up or self.times.now + HOUR >= order.paid[machine.farmer]
                assert is_over or machine.farmer in farmers, f"nobody has to return money for workload {gwid}"

    def be_off(self):
        """Stop the manager for up to a month, and start it again."""
        self.world.manager.stop()
        self.times.is_doubted = False
        self.times.pass_while_off(self.random.randrange(30 * DAY))
        self.world.manager = workloadmanager.start(self.path, clock=self.times, packages=None)
        self._follow_the_clock()

    def set_the_clock(self):
        """Set the clock wrong by some days or a year, or right; then the operator may confirm it."""
        self.times.ahead = 0 if self.times.ahead else self.random.choice([-YEAR, -3 * DAY, 3 * DAY, YEAR])
        if not self.times.ahead and self.happens(0.5):
            self.confirm_the_clock()

    def confirm_the_clock(self):
        """Tell the manager that its clock is right."""
        self.world.call("clock_confirm")
        self.keeper.look()  # it looks every few seconds
        self.times.lag = 0
        self.times.note()

    # What people do

    def sign(self, order, call, person):
        """Sign an order; a farmer confirms its payment."""
        self.world.sign(order.signed, SIGNED[call], person)
        if call == "sign_farmer":
            order.payments.setdefault((person.tid, 0), 0)
            if self.world.state(order.signed) == "deploy" and not order.paid:
                order.paid = dict.fromkeys(self.farmers(order), order.signed.data_reservation.expiration_reservation)

    def answer(self, order, call, person, until):
        """Answer a request for a later end. A payment moves the end, or is named."""
        self.world.answer(ANSWERED[call], order.signed, person, until=until)
        if call == "sign_extend_paid":
            status = self.world.status(order.signed)
            payment = person.tid, status.requests
            order.payments.setdefault(payment, order.paid[person.tid])
            if payment not in named(status) | order.returned:
                order.paid[person.tid] = until

    def ask(self, order, added):
        """Ask for a later end as the customer."""
        ends = self.world.status(order.signed).ends
        self.world.answer("extend", order.signed, order.customer, until=ends + added)
        order.asked, order.declined = ends + added, set()

    def try_again(self, order):
        """Try a failed workload again, and give up its data."""
        failed = [each for each in self.world.status(order.signed).workloads if each.status == "error"]
        gwid = self.random.choice(failed).workload_id
        order.tried.add(gwid)
        self.world.call("workload_retry", gwid=gwid, delete_data=True)

    def get_money_back(self, order):
        """Get the money back from one farmer."""
        back = named(self.world.status(order.signed))
        farmer = min(back)[0]
        order.returned |= {each for each in back if each[0] == farmer}
        lost = {node_id for node_id, each in self.machines.items() if each.is_lost and each.farmer == farmer}
        order.dropped |= lost
        self.world.call("payment_returned", reservation_id=order.signed.id, tid=farmer)

    # What has to be true

    def check_deletion(self, order, gwid, machine):
        """Check that a workload that a node has to delete is not paid for, or given up."""
        if gwid in order.tried or machine.entry.node_id in order.dropped:
            return
        order.ended.setdefault(machine.farmer, self.times.now)
        until = order.paid[machine.farmer]
        is_over = self.times.now + HOUR >= until
        assert is_over or order.is_given_up, f"workload {gwid} is paid until {until}, and deleted"

    def check_running(self, order, gwid, farmer):
        """Check that a workload that goes on after a poll is paid for, but for the time that the manager was off."""
        is_asked = order.asked > order.paid[farmer] and farmer not in order.declined
        latest = order.paid[farmer] + GRACE * is_asked + self.times.lag + HOUR
        assert self.times.now <= latest, f"workload {gwid} runs on, and is paid until {order.paid[farmer]}"
        assert not order.is_given_up, f"workload {gwid} runs on, though its deletion was signed"

    def check_tasks(self):
        """Check that the table of tasks, which has followed each change, is the one that a new server would make."""
        context = self.world.manager._runtime.context
        with current_tasks(context) as kept, current_tasks(replace(context)) as new:
            if kept.now == new.now:  # a table stays a few seconds ahead of a clock that steps back
                assert kept.by_urgency == new.by_urgency
                assert {who: rows for who, rows in kept.by_actor.items() if rows} == new.by_actor

    def check_money(self, order):
        """Check that the payments whose time never began are named."""
        reply = self.world.call("reservation_get", reservation_id=order.signed.id, status=True)
        never_ran = str(reply.reservation.next_action) in ("invalid", "deleted") and not order.paid
        useless = {
            payment
            for payment, begins in order.payments.items()
            if never_ran or (payment[1] and order.ended.get(payment[0], begins) < begins - HOUR)
        }
        missing = useless - named(reply.status) - order.returned
        assert not missing, f"payments of reservation {order.signed.id} are forgotten: {missing}"

    def finish(self):
        """Wake everybody up, and let all orders end. Nothing is left to do then."""
        self.times.ahead, self.asleep = 0, {}
        self.confirm_the_clock()
        self.times.now += 2 * YEAR
        self.keeper.look()
        for _ in range(20):
            for each in self.machines.values():
                each.poll()
        while owing := [each for each in self.orders.values() if named(self.world.status(each.signed))]:
            self.get_money_back(owing[0])
        assert not self.world.call("reservations_attention").actors, "somebody is still named"
        assert {self.world.state(each.signed) for each in self.orders.values()} <= {"invalid", "deleted"}
        assert not any(each.runs for each in self.machines.values()), "a node still runs something"

    # Helpers

    def attempt(self, act):
        """Do something that the manager may refuse; return its answer, or None."""
        with suppress(WorkloadManagerError):
            return act()
        return None

    def happens(self, probability):
        """Return whether something with a probability happens."""
        return self.random.random() < probability

    def anybody(self):
        """Return one of the people."""
        return self.people[self.random.choice(list(self.people))]

    def any_order(self):
        """Return an order whose customer is awake, mostly one of the newest; None if there is none."""
        found = [each for each in list(self.orders.values())[1:][-12:] if self.is_awake(each.customer.tid)]
        return self.random.choice(found) if found else None

    def is_awake(self, tid):
        """Return whether somebody does not sleep."""
        return self.asleep.get(tid, 0) <= self.times.now

    def farmers(self, order):
        """Return the threebot ids of the farmers of an order."""
        return sorted({self.machines[each.node_id].farmer for each in order.signed.data_reservation.volumes})

    def _follow_the_clock(self):
        """Let the manager doubt its clock, as it does with that of the system."""
        context = self.world.manager._runtime.context  # a clock that a program gives is always right
        self.keeper = Timekeeper(self.world.manager.store, self.times.shown, steady=lambda: self.times.now)
        context.timekeeper = self.keeper
        self.times.is_doubted = True


def named(status):
    """Return the payments that a status names: farmer and number."""
    return {(each.farmer_tid, each.number) for each in status.refunds}
