"""Random calls about running reservations: extensions, new attempts, rules that accept them, and money."""

from histories.model.intents import Delete, Deleted, Report, Retry, Return, Sign
from histories.model.orders import BEFORE_DEPLOY, Loses
from histories.model.owing import refunds
from histories.model.rulebook import counted, status
from histories.model.running import failed, stops_at
from histories.parties import NODE, PERSON, WHICH, Parties, there_is_one
from hypothesis import strategies as st
from hypothesis.stateful import rule

ADDED = st.sampled_from([5000, 5000, 300_000, 1, 0, -1, 400_000_000])
"""The seconds that an extension adds; mostly enough for further calls."""


class Extending(Parties):
    """The part of the state machine about running reservations."""

    @there_is_one
    @rule(which=WHICH, added=ADDED)
    def ask_for_later(self, which, added):
        """Ask for an extension as the customer."""
        one = self.running(which)
        until = (status(one)[0] or self.now) + added
        self.answer(one, "extend", one.terms.customer, until=until, number=len(one.requests) + 1)

    @there_is_one
    @rule(which=WHICH, times=st.integers(1, 4))
    def answer_requests(self, which, times):
        """Give answers that the last request waits for: first of the co-signers, then of the farmers."""
        self.answer_some(self.one_of(which, lambda one: one.state == "deploy" and one.requests).terms.id, times)

    def answer_some(self, number, times):
        """Give some of the answers that a reservation waits for."""
        for _ in range(times):
            one = self.book.reservations[number]
            for purpose in ("extend", "extend-paid"):
                can, signed, needed = counted(one, purpose)
                if one.requests and len(signed) < needed and {*can} - {*signed}:
                    self.answer(one, purpose, min({*can} - {*signed}))
                    break

    @there_is_one
    @rule(
        which=WHICH,
        purpose=st.sampled_from(["extend", "extend-paid", "extend-paid", "decline"]),
        signer=PERSON,
        before=st.sampled_from([0, 0, 1, -1]),
        twist=st.sampled_from(["", "", "", "until", "signer", "form", "purpose"]),
    )
    def answer_anything(self, which, purpose, signer, before, twist):
        """Answer any request as any user, sometimes with a signature for something else."""
        one = self.pick(which)
        number = max(len(one.requests) - before, 0)
        self.answer(one, purpose, self.cast.people[signer].tid, number=number, twist=twist)

    @there_is_one
    @rule(which=WHICH, node=NODE)
    def decline_as_a_farmer(self, which, node):
        """Decline a reservation, or its last request, as one of its farmers."""
        one = self.one_of(which, lambda one: one.requests and one.state == "deploy")
        self.answer(one, "decline", one.terms.farmers[node % len(one.terms.farmers)])

    @there_is_one
    @rule(which=WHICH, node=NODE, state=st.sampled_from(["deploy", "delete", "deleted", "invalid"]))
    def pay_late(self, which, node, state):
        """Confirm a payment as a farmer that can no longer count: for an earlier request, or after the end."""
        one = self.one_of(which, lambda one: one.state == state and (state == "invalid" or one.requests))
        farmer = one.terms.farmers[node % len(one.terms.farmers)]
        if one.state == "deploy" and one.requests:
            self.answer(one, "extend", one.terms.customer, until=one.requests[-1] + 1, number=len(one.requests) + 1)
            self.answer(self.book.reservations[one.terms.id], "extend-paid", farmer, number=len(one.requests))
            self.do(Return(one.terms.id, farmer))
        elif one.requests:
            self.answer(one, "extend-paid", farmer)
        else:
            seal = self.cast.person(farmer).sign("farmer", reservation_id=one.terms.id, json=one.terms.json)
            self.do(Sign(one.terms.id, "farmer", farmer, seal))

    @there_is_one
    @rule(which=WHICH, place=st.integers(0, 4), gives_up_data=st.booleans())
    def try_again(self, which, place, *, gives_up_data):
        """Try a workload again, a failed one if there is one."""
        one = self.one_of(which, lambda one: any(failed(one, each.workload) for each in one.terms.places))
        bad = [where.workload for where, told in one.results if told.state == "error"]
        self.do(Retry(one.terms.id, bad[place % len(bad)] if bad else place + 1, gives_up_data))

    @there_is_one
    @rule(which=WHICH, place=st.integers(0, 3), is_signed=st.booleans())
    def fail_and_run_again(self, which, place, *, is_signed):
        """Let a workload fail, be tried again, and be deleted for it."""
        one = self.running(which)
        where = one.terms.places[place % len(one.terms.places)]
        machine = self.cast.machine(where.node)
        self.tell_of(one, where, machine, "error")
        self.do(Retry(one.terms.id, where.workload, gives_up_data=True))
        self.tell_of_deletion(one, where, is_signed=is_signed)

    @there_is_one
    @rule(which=WHICH, place=st.integers(0, 3), state=st.sampled_from(["", "deploy", "delete", "deleted", "invalid"]))
    def get_money_back(self, which, place, state):
        """Say that the money is back from a farmer, mostly one who has to return some."""
        one = self.one_of(which, lambda one: one.state == state and refunds(one))
        farmers = [tid for tid, _ in refunds(one)] or one.terms.farmers
        self.do(Return(one.terms.id, farmers[place % len(farmers)]))

    @there_is_one
    @rule(which=WHICH, state=st.sampled_from([*BEFORE_DEPLOY, "deploy", "delete"]), chance=st.integers(0, 2))
    def lose_a_node(self, which, state, chance):
        """Give up a node, which adds itself again at once, but polls later; seldom for what runs."""
        one = self.one_of(which, lambda one: one.state == state)
        if one.state == state and (chance == 0 or state != "deploy"):
            self.lose(one.terms.places[0].node)

    @there_is_one
    @rule(which=WHICH, is_signed=st.booleans(), chance=st.integers(0, 3))
    def delete_at_lost_nodes(self, which, chance, *, is_signed):
        """Delete what only lost nodes run, and let one of them report it after all."""
        one = self.running(which)
        if chance == 0 and one.state == "deploy":
            for node_id in sorted({place.node for place in one.terms.places}):
                self.lose(node_id)
            self.do(Delete(one.terms.id))
            self.tell_of_deletion(one, one.terms.places[0], is_signed=is_signed)

    @there_is_one
    @rule(which=WHICH, is_early=st.booleans(), chance=st.integers(0, 3))
    def delete_what_was_extended(self, which, chance, *, is_early):
        """Delete a reservation with an extension, and settle the money before or after its nodes have deleted it."""
        number = self.running(which).terms.id
        if chance == 0 and self.book.reservations[number].state == "deploy":
            self.ask_for_later(which, 5000)
            self.answer_some(number, 3)
            self.do(Delete(number))
            one = self.book.reservations[number]
            for place in () if is_early else one.left:
                self.tell_of_deletion(one, place, is_signed=False)
            for farmer in one.terms.farmers:
                self.answer(one, "extend-paid", farmer)
                self.do(Return(number, farmer))

    @there_is_one
    @rule(which=WHICH, place=st.integers(0, 1), beside=st.integers(-1, 1))
    def jump_to_an_end(self, which, place, beside):
        """Move the clock to the end of a farmer's part, or a second before or after it."""
        one = self.running(which)
        if one.running:
            self.pass_time(stops_at(one, one.running[place % len(one.running)]) + beside - self.now)

    @rule(node=NODE, trusted=st.frozensets(st.integers(0, 2)), everybody=st.sampled_from([False, False, True]))
    def set_a_rule(self, node, trusted, *, everybody):
        """Say whose orders start at the farm of a node without its farmer."""
        self.accept(self.cast.machines[node].node_id, {self.cast.people[each].tid for each in trusted}, everybody)

    @there_is_one
    @rule(which=WHICH, state=st.sampled_from(["deploy", "delete", "deleted"]), is_new=st.booleans())
    def pay_for_credit(self, which, state, *, is_new):
        """Let rules take a reservation or an extension, bring it to a state, and confirm the payments there."""
        one = self.one_of(which, lambda one: one.state == ("pay" if is_new else "deploy"))
        number, nodes = one.terms.id, sorted(dict(one.terms.owners))
        for node_id in nodes:
            self.accept(node_id, {one.terms.customer}, everybody=False)
        self.answer(one, "extend", one.terms.customer, until=self.now + 400_000, number=len(one.requests) + 1)
        self.answer_some(number, 3)
        for node_id in nodes:
            self.accept(node_id, set(), everybody=False)
        if state != "deploy":
            self.do(Delete(number))
        for place in self.book.reservations[number].left if state == "deleted" else ():
            self.tell_of_deletion(one, place, is_signed=False)
        for farmer in one.terms.farmers:
            self.answer(self.book.reservations[number], "extend-paid", farmer)
            seal = self.cast.person(farmer).sign("farmer", reservation_id=number, json=one.terms.json)
            self.do(Sign(number, "farmer", farmer, seal))

    def accept(self, node_id, trusted, everybody):
        """Set the rule of the farm of a node, and compare which reservations it starts."""
        manager, others = self.host.manager, sorted(self.cast.tids - trusted)
        farm_id = manager.directory.get_node(node_id).farm_id
        reply = manager.farms_accept(farm_id=farm_id, add=sorted(trusted), remove=others, everybody=everybody)
        assert list(reply.started) == self.book.set_rule(node_id, frozenset(trusted), everybody, self.now)
        self.host.count()

    def lose(self, node_id):
        """Give up a node, which adds itself again."""
        machine, directory = self.cast.machine(node_id), self.host.manager.directory
        entry = directory.get_node(node_id)
        self.host.manager.nodes_remove(node_id=node_id, lost=True)
        key = machine.key.public_key if machine.is_old else None
        directory.add_node(node_id=node_id, farm_id=entry.farm_id, public_key=key)
        self.book.tell_of_node(Loses(node_id), self.now)

    def tell_of_deletion(self, one, where, *, is_signed):
        """Report a workload as deleted, by either call."""
        if is_signed:
            self.tell_of(one, where, self.cast.machine(where.node), "deleted")
        else:
            self.do(Deleted(one.terms.id, where.workload, where.node))

    def tell_of(self, one, where, machine, state):
        """Send a valid result of a node."""
        told, seal = machine.tell(state, "", "{}", self.now)
        self.do(Report(one.terms.id, where.workload, "", told, seal))

    def running(self, which):
        """Return a reservation that runs, if there is one."""
        return self.one_of(which, lambda one: one.state == "deploy")

    def one_of(self, which, is_wanted):
        """Return a reservation for which a condition is true, if there is one."""
        found = [one for one in self.book.reservations.values() if is_wanted(one)]
        return found[which % len(found)] if found else self.pick(which)

    def answer(self, one, purpose, tid, *, number=None, until=None, twist=""):
        """Sign about a request, by default the last one."""
        number = len(one.requests) if number is None else number
        asked = one.requests[number - 1] if 0 < number <= len(one.requests) else 0
        until = 0 if purpose == "decline" else asked if until is None else until
        person = self.cast.person(tid)
        seal = (self.cast.people[0] if twist == "signer" else person).sign(
            "extend" if twist == "purpose" else purpose,
            reservation_id=one.terms.id,
            json=one.terms.json,
            form="plain" if twist == "form" else "bound",
            number=number,
            until=until + (twist == "until" and purpose != "decline"),
        )
        self.do(Sign(one.terms.id, purpose, tid, seal, until))
