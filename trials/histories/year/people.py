"""What customers, co-signers, farmers and the operator do with orders. What the manager takes goes into the books."""

from dataclasses import replace
from fractions import Fraction
from functools import partial

from histories.year.audit import month_of
from histories.year.books import Order
from histories.year.grace import predict_grace
from histories.year.texts import BROKEN, Box, Network, data_of, first_workloads, of_kind, room_on
from histories.year.times import DAY
from support.world import OPERATOR


class People:
    """The part of a year that is about orders."""

    # What happens by chance

    def register(self):
        """Order workloads on up to three nodes, of random people with random co-signers; some are signed at once."""
        usable = [each for each in self.machines.values() if not each.is_lost]
        if self.happens(0.25):  # several nodes of one farmer, who can owe for one after another
            farmer = self.random.choice(usable).farm.farmer
            usable = [each for each in usable if each.farm.farmer is farmer]
        machines = self.random.sample(usable, min(self.random.choice([1, 2, 2, 3]), len(usable)))
        asks = []
        for least in (0, 1):  # provisioning can do without its co-signers
            signers = self.random.sample(list(self.people), self.random.choice([0, 0, 1, 2, 3]))
            asks.append({"signers": signers, "quorum_min": self.random.randint(min(least, len(signers)), len(signers))})
        days = self.random.randint(5, 90)
        times = {"expiration_provisioning": min(days, 20), "expiration_reservation": days}
        order = self.place(machines, asks, {name: self.times.now + each * DAY for name, each in times.items()})
        if order and self.happens(0.5):
            self.sign(order, "customer", order.customer)
            self.hurry(order)

    def order_for_a_short_time(self):
        """Order something that starts at once, and is likely to expire before anybody ends it."""
        usable = [machine for machine in self.machines.values() if not machine.is_lost]
        awake = [machine for machine in usable if self.is_awake(machine.farm.farmer.tid)]
        machines = self.random.sample(awake, min(2, len(awake)))
        signers = self.random.sample(list(self.people), self.random.choice([0, 1]))
        asks = [{"signers": signers, "quorum_min": len(signers)}] * 2
        end = self.times.now + self.random.randint(8, 14) * DAY
        times = {"expiration_provisioning": self.times.now + 5 * DAY, "expiration_reservation": end}
        if order := self.place(machines, asks, times):
            self.hurry(order)

    def hurry(self, order):
        """Let those who are awake do at once what an order waits for."""
        for _ in range(6):
            tasks = [each for each in self.audit.order(order).tasks if each.does.startswith("sign_")]
            if tasks := [each for each in tasks if self.is_awake(int(each.who))]:
                self.do(tasks[0].who, tasks[0].does, order.signed.id)

    def ask_for_later(self):
        """Let a customer ask for an extension, or withdraw the request."""
        if order := self.any_order(lambda each: each.running):
            self.ask(order, self.random.choice([0, 1, 10, 10, 60]) * DAY)
            if self.happens(0.4):
                self.hurry(order)

    def extend_late(self):
        """Let a customer find her order in its grace period. She can try a revision, and mostly extends it."""
        order = self.any_order(lambda order: order.grace.suspended)
        if not order:
            return
        self.poll_for(order)
        if self.happens(0.5):
            self.propose(order, self.draft(order))
        if self.happens(0.25):
            return
        self.ask(order, self.random.choice([1, 5, 5, 10]) * DAY)
        if order.awaited and self.happens(0.3):
            self.decline(order)
        if self.happens(0.8):
            self.hurry(order)
            self.poll_for(order)

    def sign_a_deletion(self):
        """Let those who can sign the deletion do so; sometimes not enough of them."""
        state = self.random.choice(["waiting", "running", "running"])
        if order := self.any_order(lambda each: each.is_open and each.state == state):
            request = order.data.signing_request_delete
            for tid in filter(self.is_awake, request.signers or [order.customer.tid]):
                if self.attempt(partial(self.world.sign, order.signed, "delete", self.people[tid])):
                    order.deleting.add(tid)
            if len(order.deleting) >= (request.quorum_min if request.signers else 1):
                self.end(order, "customer")

    def delete_as_the_operator(self):
        """Let the operator delete an order; rather one for which some money is back already, which is rare."""

        def has_refund(order):
            return any(each.back and not each.is_late and each.farmer in order.running for each in order.bills)

        if order := self.any_order(has_refund) or self.any_order(lambda each: each.is_open):
            self.world.call("sign_delete", caller=OPERATOR, reservation_id=order.signed.id)
            self.end(order, "operator")

    def decline(self, order=None):
        """Let a farmer decline an order, or its extension."""
        if order := order or self.any_order(lambda each: each.awaited):
            person = self.people[self.random.choice(order.farmers)]
            if self.attempt(lambda: self.world.answer("decline", order.signed, person)):
                if order.state == "waiting":
                    self.end(order, "farmer")
                else:
                    order.requests[-1].answered.add(person.tid)
                    self.met["a decline in the grace period"] += person.tid in order.grace.suspended
                self.audit.order(order)

    def pay_late(self):
        """Let a farmer confirm money that nobody waits for: for an order that is over, or a replaced request."""

        def is_wanted(order, bill):
            is_unwanted = bill.is_void if bill.revision else bill.farmer not in order.awaited
            return bill.state == "due" and bill.reference and is_unwanted

        self._confirm_one(is_wanted)

    def pay_for_a_replaced_request(self):
        """Let a customer pay for a request, and replace it before the farmer has confirmed the money."""
        if order := self.any_order(lambda each: each.running):
            self.ask(order, 5 * DAY)
            farmers, number = order.awaited, len(order.requests)
            if farmers and self.ask(order, 8 * DAY):
                self.confirm(order, farmers[0], number)

    def settle_credit(self):
        """Let a farmer confirm the money for something that her rule has started; often after a part was cut off."""
        is_cut = self.happens(0.5)

        def is_wanted(order, bill):
            owed = order.parts(bill, self.now)["owed"] if bill.state == "credit" else bill.amount
            return bill.amount - owed > bill.unit and bool(owed) == is_cut

        self._confirm_one(is_wanted)

    def _confirm_one(self, is_wanted):
        found = [(one, bill) for one in self.recent() for bill in one.bills if is_wanted(one, bill)]
        if found:
            order, bill = self.random.choice(found)
            self.attempt(lambda: self.confirm(order, bill.farmer, bill.number, bill.revision))

    # What people do

    def place(self, machines, asks, times):
        """Register an order, and open its books; return None if it is refused."""
        customer = self.people[self.random.choice(self.customers)]
        workloads = first_workloads(self.random, [each.node_id for each in machines], len(self.orders))
        shares = {each.node_id: each.share(room_on(each.node_id, workloads)) for each in machines}
        frame = {"signing_request_provision": asks[0], "signing_request_delete": asks[1], **times}
        if self.happens(0.75):
            frame["grace"] = True
        data = data_of(workloads) | frame
        reservation = {"customer_tid": customer.tid, "data_reservation": data}
        register = partial(self.world.call, "reservation_register", reservation=reservation)
        made = self.attempt(register) if self.times.ahead > 0 else machines and register()
        if not made:
            return None
        order = self.orders[made.id] = Order(made, customer, shares, workloads, frame, replace(self.times))
        if "grace" in frame:
            order.grace.given = predict_grace(machines, workloads)
            is_offered = all(machine.farm.grace for machine in machines)
            self.met["no grace on an old node"] += is_offered and not order.grace.given
        self.met.update(["a container with options"] * ("options" in data))
        self.audit.order(order)
        return order

    def do(self, who, does, number):
        """Do what the manager asks somebody for. It has to be possible."""
        order, person = self.orders[number], self.people[int(who)]
        if does in ("sign_customer", "sign_provision"):
            self.sign(order, does.removeprefix("sign_"), person)
        elif does in ("sign_farmer", "sign_extend_paid"):
            assert person.tid in order.awaited, f"order {number} does not wait for farmer {who}"
            self.confirm(order, person.tid, len(order.requests))
        elif does == "sign_extend":
            self.world.answer("extend", order.signed, person, until=order.requests[-1].until)
            self._agree(order, lambda: order.requests[-1].agreed.add(person.tid))
        elif does in ("sign_change", "sign_change_paid"):
            self.sign_revision(order, does, person.tid)
        elif does == "payment_returned":
            self.get_money_back(order)
        elif does == "look":
            self.try_again(order)
        elif does == "end" and (not order.grace.given or self.happens(0.3)):  # with grace, many put it off
            self.ask(order, 30 * DAY)

    def sign(self, order, purpose, person):
        """Sign an order as its customer, or as a co-signer."""
        self.world.sign(order.signed, purpose, person)
        if purpose == "customer":
            self._agree(order, lambda: setattr(order, "is_signed", True))
        else:
            self._agree(order, lambda: order.signers.add(person.tid))

    def ask(self, order, added):
        """Ask for an extension as the customer, and return whether the manager takes the request."""
        until = min(map(order.ends.get, order.running)) + added
        can_run = any(map(order.nodes, order.running))
        if not self.attempt(lambda: self.world.answer("extend", order.signed, order.customer, until=until)):
            self.met["no extension of what is lost"] += not can_run
            assert not self._can_save(order, until), f"it cannot be extended in its grace period: {order}"
            return False
        assert can_run or not added, f"order {order.signed.id} has only lost nodes, and is extended"
        self.met["an extension without a lost node"] += bool(order.lost and added)
        self._agree(order, lambda: order.ask(until))
        return True

    def _can_save(self, order, until):
        """Return whether an order is in its grace period, and nothing speaks against a request for a new end."""
        grace = order.grace
        is_kept = all(self.now < order.ends[farmer] + grace.compute_length(farmer) for farmer in order.running)
        can_resume = any(order.nodes(farmer) and order.ends[farmer] <= self.now < until for farmer in grace.suspended)
        return is_kept and can_resume and order.customer.tid not in order.deleting

    def _agree(self, order, note):
        """Enter a signature into the books. With the last one, the rules of the farmers count."""
        note()
        order.grace.keep_promises()
        self.audit.order(order)
        self.audit.none_waits_in_vain(order, order.farmers)

    def confirm(self, order, farmer, number, revision=0):
        """Pay what the manager asks for, and let the farmer confirm it."""
        payments, which = self.audit.order(order).payments, (farmer, number, revision)
        shown = [each for each in payments if (each.farmer_tid, each.number, each.revision) == which]
        if revision:
            self.answer(order, "change-paid", farmer, revision)
        elif number:
            until = order.requests[number - 1].until
            self.world.answer("extend-paid", order.signed, self.people[farmer], until=until, number=number)
        else:
            self.world.sign(order.signed, "farmer", self.people[farmer])
        bills = order.bills_of(*which)
        before = [each.state for each in bills]
        had_spare = any(order.changes.size(node) != order.changes.room(node) for node in order.nodes(farmer))
        order.confirm(*which, month_of(self.times.shown()))
        for bill, state in zip(bills, before, strict=True):
            if state == "credit" and not bill.is_late:  # the customer pays what is shown, as audited
                asked = (Fraction(each.amount) for each in shown if each.farm_id == bill.farm)
                bill.waived = bill.price - sum(asked) if bill.farm else order.parts(bill, self.now)["owed"]
                self.met["credit that fell" if bill.waived else "credit that is confirmed"] += 1
            if bill.state == "paid":
                self.met[f"a payment in units of {bill.unit}" if bill.farm else "a payment without a price"] += 1
                self.met["a late payment" + " for a request" * bool(number) + " for room" * bool(revision)] += (
                    bill.is_late
                )
                self.met["room that is paid"] += bool(revision and bill.farm and not bill.is_late)
                self.met["an extension without spare room"] += bool(number and had_spare and not bill.is_late)
        self.met["a free order that is signed"] += bills[0].state == "free"
        self.met["a payment at two farms of a farmer"] += len(bills) > 1
        self.audit.order(order)

    def end(self, order, who):
        """Enter into the books that somebody has ended an order."""
        self.met[f"the {who} ends what {'runs' if order.running else 'waits'}"] += 1
        order.stop(who, self.now)
        self.audit.order(order)

    def try_again(self, order):
        """Try a failed workload again, and give up its data; what uses it starts again. A bad image is replaced."""
        found, workloads = self.world.status(order.signed).workloads, order.changes.current.workloads
        wrong = [each for each in found if each.status == "error" or each.reverted]
        assert wrong, f"its customer has to look, and nothing is wrong with {found}"
        failed = self.random.choice(wrong)
        number = int(failed.workload_id.partition("-")[2])
        one, retry = workloads[number], partial(self.world.call, "workload_retry", gwid=failed.workload_id)
        if failed.reverted:
            assert not self.attempt(partial(retry, delete_data=True)), "the version that works is deleted"
        if order.grace.covers_node(one.node):
            assert not self.attempt(partial(retry, delete_data=True)), "it is tried again in its grace period"
        elif isinstance(one, Box) and (failed.reverted or BROKEN in one.image):
            self.repair(order, number)
        elif failed.reverted:
            self.propose(order, self.write(order, workloads | {number: one._replace(size=one.size + 1)}))
        else:
            boxes, is_network = of_kind(Box, workloads).items(), isinstance(one, Network)
            users = [each for each, box in boxes if number in box.mounts or (is_network and box.node == one.node)]
            order.tried |= set(map(order.gwid, (number, *users)))
            retry(delete_data=True)
            self.audit.follow_suspended(order)

    def get_money_back(self, order):
        """Get from one farmer what the manager says that she owes, and say so twice."""
        status = self.audit.order(order)
        farmer = status.refunds[0].farmer_tid
        payments = [each for each in status.payments if each.farmer_tid == farmer]
        owed = {(each.number, each.revision, each.farm_id): each.owed for each in payments}
        for bill in [each for each in order.bills if each.farmer == farmer and each.state == "paid"]:
            key = bill.number, bill.revision, bill.farm
            amount = Fraction(owed[key]) if bill.farm else order.parts(bill, self.now)["owed"]
            if amount:
                self.met["a second refund of a payment" if bill.back else "a refund"] += 1
                self.met["a refund for room"] += bool(bill.revision)
                bill.back.append((month_of(self.times.shown()), amount))
        order.drop(farmer, self.now)
        for _ in range(2):
            self.world.call("payment_returned", reservation_id=order.signed.id, tid=farmer)
        self.audit.order(order)
