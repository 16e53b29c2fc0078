"""Compares what the manager says with the books of the trial."""

import re
from collections import Counter, defaultdict
from dataclasses import replace
from datetime import UTC, datetime
from fractions import Fraction

from histories.year.books import PARTS
from histories.year.expiring import Expiring
from histories.year.running import HOLD, Running
from histories.year.texts import total
from histories.year.times import HOUR

from workloadmanager.engine.transactions._reading import current_tasks


def month_of(time):
    """Return a month as earnings name it."""
    return f"{datetime.fromtimestamp(time, UTC):%Y-%m}"


class Audit(Running, Expiring):
    """The checks of a year."""

    def __init__(self, year):
        self.year, self.times, self.met = year, year.times, year.met
        self.references = {}  # the payment that each farmer knows by each reference
        self.resumed = 0  # how many parts of orders were resumed
        self.closed = {}  # what each farm earned in each month that is over

    # An order

    def order(self, order):
        """Check an order, enter what rules and deadlines have done to it, and return its status."""
        year = self.year
        reply = year.world.call("reservation_get", reservation_id=order.signed.id, status=True, history=True)
        try:
            self._follow(order, reply)
            self._state(order, str(reply.reservation.next_action), reply.status)
            self._hold(order, any(each.call == "hold_released" for each in reply.history))
            self.check_grace(order, reply)
            self.revisions(order, reply.status)
            self._payments(order, reply.status)
            self._refunds(order, reply.status)
        except AssertionError as error:
            error.add_note(f"at {year.now}, {self.times}\n{order}")
            error.add_note("\n".join(map(str, (*reply.history, *reply.status.payments, *reply.status.refunds))))
            raise
        return reply.status

    def _follow(self, order, reply):
        for entry in reply.history[order.read :]:
            if entry.call.startswith("accepted_as_"):
                farmer = int(entry.who)
                revision = order.changes.waiting.number if farmer in order.changes.awaited else 0
                assert revision or farmer in order.awaited, "a rule took what did not wait for its farmer"
                assert entry.call == self.rule_for(order, farmer), "it was accepted without a rule that allows it"
                order.accept(farmer, entry.call, revision)
                self.met[entry.call + (" for room" if revision else " for an extension" * bool(order.requests))] += 1
        self.count(order)
        if reply.history[order.read :]:
            self.follow_resumptions(order)
        order.read = len(reply.history)
        if order.state == "waiting" and order.is_agreed and not order.awaited:
            order.deploy(self._moved(order, reply.status.ends - order.data.expiration_reservation))
        order.pass_time(self.year.now)

    def rule_for(self, order, farmer, *, counts_ended=False):
        """Return the rule that takes what waits for a farmer, or why there is none.

        What has ended can count for the limits until its node has deleted it.
        """
        year, customer = self.year, order.customer.tid
        farms = [year.farms[order.shares[node].farm] for node in order.nodes(farmer)]
        farms = [farm for farm in farms if customer not in farm.trusted]
        if not farms:
            return "accepted_as_trusted"
        # Without prices, a rule makes an order free. One that its farmer had to sign has an agreed price.
        is_running, grows = order.state == "running", farmer in order.changes.awaited
        costs = any(each.farm or (is_running and each.state != "free") for each in order.bills_of(farmer, 0))
        if costs or not all(farm.everybody for farm in farms):
            return "no rule"
        own = [each for each in year.orders.values() if each.customer.tid == customer and each.is_open]
        own = [each for each in own if each is order or farmer in each.by_everybody]
        rooms = [
            each.changes.room(node)
            for each in own
            for node, share in each.shares.items()
            if share.farmer == farmer and (counts_ended or not (farmer in each.stops or node in each.dropped))
            if each is not order or node not in order.lost
        ]
        rooms += [each.room for each in order.changes.waiting.added.values() if each.farmer == farmer] if grows else []
        end = order.requests[-1].until if order.requests and not grows else order.ends[farmer]
        fits = all(farm.allows(total(rooms), end - year.now) for farm in farms)
        return "accepted_as_free" if fits else "beyond the limits"

    def none_waits_in_vain(self, order, farmers):
        """Check that no rule of some farmers would take what still waits for them."""
        changes = order.changes
        is_blocked = changes.waiting and any(changes.obstacles(changes.waiting, self.year.machines))
        for farmer in {*farmers} & {*order.awaited, *(() if is_blocked else changes.awaited)}:
            reason = self.rule_for(order, farmer, counts_ended=True)
            assert not reason.startswith("accepted"), f"order {order.signed.id} is not {reason} by {farmer}"
            self.met[reason] += 1

    def _moved(self, order, moved):
        """Check by how much the end of an order has moved: paid days are days that run."""
        times, then = self.times, order.times
        waited = times.now - then.now
        if not order.has_price:
            assert moved == 0, "the end of an order without a price has moved"
        elif not (times.lag or times.ahead or then.lag or then.ahead or times.lost > then.lost):
            assert moved == waited * (waited > HOUR), f"it waited for {waited} s, and its end moved by {moved} s"
            self.met["a moved end" if moved else "an end that stays"] += 1
        else:  # nobody can tell an outage from a clock that jumps
            least = times.now - max(then.shown(), then.now) - (times.lost - then.lost) - times.behind - HOUR
            assert least <= moved <= waited + then.late, f"it waited for {waited} s, and moved by {moved} s"
        return moved

    def _state(self, order, state, status):
        waits = ("pay",) if order.state == "waiting" and order.is_agreed else ("create", "sign")
        expected = {"waiting": waits, "invalid": ("invalid", "deleted"), "running": ("delete", "deleted")}[order.state]
        assert state in (("deploy",) if order.running else expected), f"it is in {state}"
        if order.running:
            assert status.ends in map(order.ends.get, order.running), f"it ends at {status.ends}"

    def _hold(self, order, is_released):
        if order.state == "waiting":
            assert is_released or self.year.now < order.times.shown() + HOLD, (
                "it is unpaid, and holds its room for ever"
            )
            assert not is_released or self.times.now >= order.times.now + HOLD - order.times.late, "released too early"
            self.met["a released hold"] += is_released

    def _payments(self, order, status):
        listed = {(each.farmer_tid, each.number, each.revision, each.farm_id): each for each in status.payments}
        assert len(listed) == len(status.payments), "a payment is listed twice"
        for bill in order.bills:
            shown = listed.pop((bill.farmer, bill.number, bill.revision, bill.farm), None)
            if shown is not None:
                self._payment(order, bill, shown)
            elif bill.state == "credit":
                owed = order.parts(bill, self.year.now)["owed"]
                assert bill.amount - owed <= bill.unit, f"what is on credit is forgotten: {bill}"
            else:
                is_wanted = bill.number == len(order.requests) and bill.farmer in order.awaited
                if bill.revision:
                    is_wanted = not bill.is_void and bill.farmer in order.changes.awaited
                assert bill.state != "paid", f"a payment is forgotten: {bill}"
                assert not is_wanted or not bill.monthly, f"nobody is asked for {bill}"
        assert not listed, f"the books have no bill for {listed}"

    def _payment(self, order, bill, shown):
        assert str(shown.state) == bill.state, f"{shown} should be {bill.state}"
        if bill.state == "free":
            assert not Fraction(shown.amount or 0)
            return
        bill.reference = bill.reference or shown.reference
        assert shown.reference == bill.reference, f"the reference was {bill.reference}"
        key = order.signed.id, bill.number, bill.revision, bill.farm
        assert self.references.setdefault((bill.farmer, shown.reference), key) == key, "two have one reference"
        if not bill.farm:
            assert not shown.amount
            return
        assert (shown.account, shown.currency) == (self.year.farms[bill.farm].account, bill.currency)
        parts = order.parts(bill, self.year.now)
        before, bill.checked = bill.checked, (shown, parts)
        if before == bill.checked:
            return
        amount = Fraction(shown.amount)
        if bill.state == "credit":
            expected = bill.amount - parts["owed"]
            assert abs(amount - expected) <= bill.unit * bool(parts["owed"]), f"the credit is {float(expected)}"
            return
        assert amount == bill.amount, f"the amount is {float(bill.amount)}"
        if bill.state == "paid":
            found = {name: Fraction(getattr(shown, name)) for name in PARTS}
            assert sum(found.values()) == amount, "the five amounts do not add up"
            assert found["returned"] == bill.returned, f"she has {float(bill.returned)} back"
            for name, each in found.items():
                assert each >= 0 == each % bill.unit, f"{name} is not an amount of money"
                assert abs(each - parts[name]) <= bill.unit, f"{name} of {shown.reference} is {float(parts[name])}"
            assert parts["owed"] or not found["owed"], "nothing is owed"

    def _refunds(self, order, status):
        owed, named = defaultdict(Counter), defaultdict(Counter)
        for each in status.payments:
            if each.farm_id and str(each.state) == "paid" and Fraction(each.owed):
                owed[each.farmer_tid, each.number, each.revision][each.currency] += Fraction(each.owed)
        for bill in order.bills:
            if not bill.farm and bill.state == "paid" and order.parts(bill, self.year.now)["owed"]:
                owed[bill.farmer, bill.number, bill.revision].update()
        for each in status.refunds:
            assert each.reason
            amounts = named[each.farmer_tid, each.number, each.revision]
            for amount, currency in re.findall(r"([0-9.]+) ([A-Z]{3})", each.amount):
                amounts[currency] += Fraction(amount)
        assert named == owed, f"the refunds should be {dict(owed)}"

    # A node

    def handout(self, order, workload, machine):
        """Check that a node starts only what was signed, and deletes nothing that is paid for, by the true time.

        Return what it has to run.
        """
        farmer, gwid = machine.farm.farmer.tid, workload.workload_id
        number = int(gwid.partition("-")[2])
        assert order.state == "running", f"workload {gwid} is handed out without all signatures"
        if not workload.to_delete:
            order.handed[number] = order.changes.versions.get(number)
            return self.version(order, number, workload.content)
        if number in order.changes.removed:
            self.removal(order, number, machine)
        elif gwid not in order.tried and machine.node_id not in order.dropped:
            assert farmer in order.stops, f"workload {gwid} is deleted, and nobody has ended it: {order}"
            _, who = order.stops[farmer]
            kept_until = order.ends[farmer] + order.grace.compute_length(farmer)
            is_over = self.times.now + HOUR >= kept_until
            assert is_over or who != "deadline", f"workload {gwid} has to stay until {kept_until}, and is deleted"
            self.met["a container is deleted after grace"] += who == "deadline" and gwid in machine.suspended
        return None

    def machine(self, machine):
        """Check that a node that has polled has all that is paid for; and no more, but for the manager's outages."""
        farmer, node = machine.farm.farmer.tid, machine.node_id
        for gwid in machine.runs:
            order = self.year.order_of(gwid)
            assert gwid in map(order.gwid, order.changes.current.workloads), f"workload {gwid} is removed, and runs on"
            latest = order.stops_at(farmer) + self.times.late
            if farmer in order.grace.suspended:
                latest = order.grace.compute_deletion_time(farmer) + self.times.late
            assert self.times.now <= latest, f"workload {gwid} runs on at {self.times}, and ended at {latest}"
            assert farmer in order.running, f"workload {gwid} runs on, though it was ended"
            assert node not in order.dropped, f"workload {gwid} runs on, though the money for it is back"
        for order in self.year.orders.values():
            if node in order.shares and farmer in order.running and node not in order.dropped:
                for number, one in order.changes.current.workloads.items():
                    is_handed = order.handed.get(number) == order.changes.versions[number]
                    is_due = one.node == node and order.gwid(number) not in order.tried
                    assert is_handed or not is_due, f"{order.gwid(number)} is paid for, and not handed out: {order}"

    # Everything

    def tasks(self):
        """Check that the table of tasks, which has followed each change, is the one that a new server would make."""
        context = self.year.world.manager._runtime.context
        with current_tasks(context) as kept, current_tasks(replace(context)) as new:
            if kept.now == new.now:  # a table stays a few seconds ahead of a clock that steps back
                assert kept.by_urgency == new.by_urgency
                assert {who: rows for who, rows in kept.by_actor.items() if rows} == new.by_actor

    def earnings(self):
        """Check the earnings of all farms, and that those of a month that is over stay as they were."""
        for farm in self.year.farms.values():
            reply = self.year.world.call("farms_earnings", farm_id=farm.id)
            bills = [(one, bill) for one in self.year.orders.values() for bill in one.bills if bill.farm == farm.id]
            paid = [(one.signed.id, b.number, b.revision, b.amount) for one, b in bills if b.state == "paid"]
            listed = [each for each in reply.payments if each.state == "paid"]
            assert sorted(paid) == sorted((e.reservation_id, e.number, e.revision, Fraction(e.amount)) for e in listed)
            self._months(farm, bills, reply.months)
            if not self.times.behind:
                self._closed_months(farm, reply.months)

    def _months(self, farm, bills, months):
        expected, slack = defaultdict(Counter), Counter()
        for order, bill in bills:
            owed = order.parts(bill, self.year.now)["owed"]
            slack[bill.currency] += bill.unit * bool(owed)
            if bill.state == "credit":
                expected["", bill.currency]["credit"] += bill.amount - owed
            elif bill.state == "paid":
                expected["", bill.currency]["owed"] += owed
                expected[bill.month, bill.currency].update(payments=1, received=bill.amount, earned=bill.amount)
                for month, amount in bill.back:
                    expected[month, bill.currency].update(returned=amount, earned=-amount)
        for row in months:
            for name in ("payments", "received", "returned", "earned", "owed", "credit"):
                month = "" if name in ("owed", "credit") else row.month
                expected[month, row.currency][name] -= Fraction(getattr(row, name))
        for (month, currency), sums in expected.items():
            wrong = {name: float(each) for name, each in sums.items() if abs(each) > slack[currency] * (not month)}
            assert not wrong, f"the earnings of farm {farm.id} in {month} {currency} lack {wrong}"

    def _closed_months(self, farm, months):
        earned = {(row.month, row.currency): Fraction(row.earned) for row in months if Fraction(row.earned)}
        until, before = self.closed.get(farm.id, ("", {}))
        assert {key: each for key, each in earned.items() if key[0] < until} == before, "a closed month has changed"
        until = month_of(self.times.now)
        self.closed[farm.id] = until, {key: each for key, each in earned.items() if key[0] < until}
        self.met["a month is closed"] += bool(before)
