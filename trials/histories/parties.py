"""The parties of a state machine, and the comparison of each call with the model.

The clock only moves when a test moves it. Before that, a read applies all due deadlines, so that their second is known.
Between two moves, it must make no difference whether a deadline is already stored.
"""

from functools import partial
from typing import ClassVar

from histories import seen
from histories.host import Host
from histories.model.book import Book, show
from histories.model.callers import Session, own_node, placed, refuse, refuse_registration, sees
from histories.model.orders import Finds, Refused
from histories.model.rulebook import reserved, status
from histories.people import Cast
from histories.sending import arguments_of, outcome, send, short
from hypothesis import note
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition

from workloadmanager.actors import Role
from workloadmanager.engine import HOST

FEW = 100
"""The reserved room is of all nodes of all examples. After this number of examples, it is compared less often."""

WHICH = st.integers(0, 7)
"""The index of a reservation, the newest first."""
PERSON, NODE = st.integers(0, 5), st.integers(0, 3)

there_is_one = precondition(lambda self: self.book.reservations)


class Parties(RuleBasedStateMachine):
    """The base of the state machine: the parties of an example, and the comparisons."""

    host: ClassVar[Host]

    def __init__(self):
        """Add new parties, at a time after all earlier reservations."""
        super().__init__()
        host = self.host
        host.examples += 1
        host.clock.now = max(host.clock.now, host.last_epoch)
        self.cast = Cast.of(host.manager, f"history-{host.examples}")
        self.book = Book(self.cast.tids, self.cast.farmers, host.last_epoch)
        self.first = host.newest + 1
        self.proposals = []
        self.intents = []
        self.caller = HOST

    def teardown(self):
        """At the end, compare everything that can be read."""
        self.caller = HOST
        self.pass_time(0)
        for number in self.book.reservations:
            self.compare_reservation(number)
        self.compare_list(cursor=self.first)
        self.compare_poll(cursor=self.first)
        for machine in self.cast.machines:
            self.compare_poll(node_id=machine.node_id)
        if self.host.examples % (1 + self.host.examples // FEW) == 0:
            self.compare_room()
        self.host.taken.update(self.book.taken)

    @property
    def now(self):
        """The time of the clock."""
        return self.host.clock.now

    def same(self, call, what, real, model):
        """Make a call on the server and in the model, and compare the answers or the kinds of errors."""
        host = self.host
        answered = outcome(lambda: real(host.manager if self.caller is HOST else Session(host.manager, self.caller)))

        def allowed():
            refuse(self.caller, call)
            return model()

        expected = outcome(allowed)
        asked = f"{call} {short(what)} by {self.caller} at {self.now}"
        note(f"{asked}: {short(expected)}")
        assert answered == expected, f"{asked}:\nanswered {short(answered)}\nexpected {short(expected)}"
        host.count()

    def do(self, intent):
        """Make a call on one reservation."""
        self.intents.append(intent)
        name, arguments = arguments_of(intent)

        def model():
            return self.book.call(placed(self.caller, intent), self.now)

        self.same(name, arguments, lambda manager: send(manager, intent), model)

    def pick(self, which):
        """Return a reservation by its index: the newest first, the ended ones last."""
        ordered = sorted(
            self.book.reservations.values(), key=lambda one: (one.state in ("invalid", "deleted"), -one.terms.id)
        )
        return ordered[which % len(ordered)] if ordered else None

    def register(self, proposal):
        """Register a proposal. The model takes the id and a missing json text from the server."""
        host, replies = self.host, []

        def real(manager):
            replies.append(manager.reservation_register(reservation=proposal.reservation))
            return seen.reservation(replies[0])

        def model():
            refuse_registration(self.caller, proposal)
            earlier = self.book.earlier(proposal)
            if earlier is not None:
                return show(earlier)
            self.book.refuse(proposal, self.now)
            if not replies:
                return "a new reservation"
            assert replies[0].id > host.newest, "ids rise"
            host.newest = replies[0].id
            registered = self.book.register(proposal, host.newest, proposal.json or replies[0].json, self.now)
            host.last_epoch = registered.terms.epoch
            return show(registered)

        self.same("reservation_register", proposal.mistake or proposal.reservation, real, model)

    def compare_reservation(self, number):
        """Compare a reservation and its history."""

        def real(manager):
            reply = manager.reservation_get(reservation_id=number, history=True, status=True)
            return seen.reservation(reply.reservation), seen.history(reply), seen.status(reply.status)

        def model():
            one = self.book.reservations.get(number)
            if one is None:
                raise Refused("not_found")
            return show(sees(self.caller, one)), one.history, status(one)

        self.same("reservation_get", number, real, model)

    def compare_list(self, **filters):
        """Compare a list of reservations."""

        def real(manager):
            wanted = {**filters, "state": list(filters.get("state", ()))}
            return [seen.reservation(one) for one in manager.reservation_list(**wanted).reservations]

        def model():
            return [show(sees(self.caller, one)) for one in self.book.listed(**filters)]

        self.same("reservation_list", filters, real, model)

    def compare_poll(self, **filters):
        """Compare a poll, for one node or for all."""

        def real(manager):
            return [seen.workload(one) for one in manager.workloads_list(**filters).workloads]

        self.same("workloads_list", filters, real, lambda: self.polled(**filters))

    def compare_room(self):
        """Compare the reserved room of each node."""
        nodes = self.cast.farmers

        def real(manager):
            found = manager.nodes_find().nodes
            return {each.node_id: seen.room(each.reserved) for each in found if each.node_id in nodes}

        def model():
            kept = {node: [reserved(one, node) for one in self.book.reservations.values()] for node in nodes}
            return {node: tuple(map(sum, zip((0, 0, 0, 0), *each, strict=True))) for node, each in kept.items()}

        self.same("nodes_find", "all", real, model)

    def polled(self, *, node_id="", **filters):
        """Return the expected answer to a poll. Nodes see their own workloads in full."""
        node_id = own_node(self.caller, node_id)
        if node_id and self.caller.role in (Role.node, Role.host):
            self.book.tell_of_node(Finds(node_id), self.now)
        if self.caller.role is Role.node:
            return self.book.polled(node_id=node_id, **filters)
        return self.book.polled(node_id=node_id, **filters, sees=partial(sees, self.caller))

    def pass_time(self, seconds):
        """Move the clock, after all due deadlines are applied."""
        self.host.manager.reservation_list(cursor=self.host.newest + 1)
        self.host.clock.now += seconds
        self.book.pass_time(self.now)
