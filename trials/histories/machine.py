"""A state machine that makes random valid and invalid calls, and compares each result with the model."""

from histories import seen
from histories.extending import Extending
from histories.model.book import envelope
from histories.model.callers import sees
from histories.model.intents import Delete, Deleted, Report, Sign
from histories.model.orders import HOLD, Refused
from histories.model.rulebook import counted
from histories.parties import FEW, NODE, PERSON, WHICH, there_is_one
from histories.proposals import BESIDE_THE_TEXT, MISTAKES, SHAPES, Requirements, propose, resealed
from hypothesis import HealthCheck, Phase, settings
from hypothesis import seed as seeded
from hypothesis import strategies as st
from hypothesis.stateful import initialize, precondition, rule, run_state_machine_as_test

from workloadmanager.actors import Caller, Role
from workloadmanager.engine import HOST

# The first value of each strategy is the simplest, as hypothesis shrinks towards it.
STATES = ("create", "sign", "pay", "deploy", "delete", "invalid", "deleted")
FORMS = st.sampled_from(["bound", "bound", "bound", "plain", "plain", "id-bound", "junk"])
TWISTS = st.sampled_from(["", "", "", "", "capitals", "purpose", "reservation", "text", "signer"])
"""What is wrong with a signature; mostly nothing."""
TELLS = st.sampled_from(["ok", "ok", "error", "deleted"])
JUMPS = st.sampled_from([1, 5, 40, 1, 5, 40, 300, 5000, -1, -30, -700, -86_400])
"""The seconds by which the clock is moved."""
SIGNERS = st.lists(PERSON, min_size=1, max_size=3).flatmap(
    lambda people: st.tuples(st.just(tuple(people)), st.integers(1, len(set(people))))
)
ASKS = st.just(((), 0)) | SIGNERS
"""The signers and the quorum: no signers, or one to three, which can be the same."""
WISHES = st.builds(
    Requirements,
    shape=st.integers(0, len(SHAPES) - 1),
    nodes=st.tuples(NODE, NODE),
    provision=ASKS,
    delete=ASKS,
    lead=st.sampled_from([3000, 3000, 3000, 600, 10, 1, HOLD, HOLD + 3000, HOLD + 3000]),
    life=st.sampled_from([9000, 9000, 700, 0]),
    description=st.sampled_from(["one", "another"]),
    mounts=st.none(),
)
WANTED = {"create": "customer", "sign": "provision", "pay": "farmer"}
"""The purpose of the signature that each state before deploy waits for."""


class Histories(Extending):
    """Random calls of many parties, with retries, mistakes, strangers and a clock that moves in both directions."""

    @initialize(wishes=st.lists(WISHES, min_size=2, max_size=4))
    def propose_some(self, wishes):
        """Begin with a few reservations, and sign two of them until deploy."""
        for number, wish in enumerate(wishes):
            self.propose(wish, number, is_signed=number % 2 == 1, writes_json=number == 0, mounted=None)
        self.sign_on(0, 7)
        self.sign_on(1, 7)

    @rule(wish=WISHES, customer=PERSON, is_signed=st.booleans(), writes_json=st.booleans(), mounted=st.none() | WHICH)
    def propose(self, wish, customer, *, is_signed, writes_json, mounted):
        """Register a reservation, which can mount a volume of an earlier one."""
        if mounted is not None and self.book.reservations:
            wish = wish._replace(mounts=(self.pick(mounted).terms.id, 1 + customer % 2))
        person = self.cast.people[customer % 3]
        proposal = propose(self.cast, wish, self.now, customer=person, is_signed=is_signed, writes_json=writes_json)
        self.proposals.append(proposal)
        self.register(proposal)

    @rule(role=st.sampled_from([Role.host, Role.host, *Role]), who=PERSON, node=NODE)
    def log_in(self, role, who, node):
        """Make the next calls as another caller."""
        if role is Role.host:
            self.caller = HOST
        elif role is Role.node:
            self.caller = Caller(role, node_id=self.cast.machines[node].node_id)
        else:
            self.caller = Caller(role, tid=self.cast.people[who].tid if role is Role.user else 0)

    @precondition(lambda self: self.proposals)
    @rule(which=WHICH, maker=PERSON, form=FORMS, twist=st.just("as it was") | TWISTS)
    def propose_again(self, which, maker, form, twist):
        """Repeat a registration, unchanged or with another signature, maybe of another user or text."""
        proposal = self.proposals[-1 - which % len(self.proposals)]
        if twist != "as it was":
            text = (proposal.json or "{}") + " " * (twist == "text")
            person = self.cast.person(proposal.customer) if twist != "signer" else self.cast.people[maker]
            seal = person.sign("customer", reservation_id=1, json=text, form=form)
            proposal = resealed(proposal, seal._replace(text=seal.text.upper()) if twist == "capitals" else seal)
        self.register(proposal)

    @rule(
        wish=WISHES,
        customer=PERSON,
        is_signed=st.booleans(),
        mistakes=st.lists(st.sampled_from(sorted(MISTAKES)), min_size=1, max_size=3, unique=True),
    )
    def propose_with_mistakes(self, wish, customer, *, is_signed, mistakes):
        """Register an invalid reservation, with one or more mistakes."""
        person = self.cast.people[customer]
        is_signed = is_signed and not {*mistakes} & {*BESIDE_THE_TEXT}
        self.register(propose(self.cast, wish, self.now, customer=person, is_signed=is_signed, mistakes=mistakes))

    @there_is_one
    @rule(which=WHICH, purpose=st.sampled_from([*WANTED.values(), "delete"]), signer=PERSON, form=FORMS, twist=TWISTS)
    def sign_anything(self, which, purpose, signer, form, twist):
        """Sign for any purpose, as any user."""
        one, person = self.pick(which), self.cast.people[signer]
        tid = self.cast.people[signer - 1].tid if twist == "signer" else person.tid
        self._sign(one, purpose, person, form, twist, tid)

    @there_is_one
    @rule(which=WHICH, form=FORMS)
    def sign_what_is_wanted(self, which, form):
        """Add a signature that a reservation waits for, as one of its signers."""
        one = self.pick(which)
        self._sign_next(one, WANTED.get(one.state, "delete"), form)

    @there_is_one
    @rule(which=WHICH, times=st.integers(1, 7))
    def sign_on(self, which, times):
        """Repeatedly add the signatures that a reservation waits for, until deploy."""
        number = self.pick(which).terms.id
        for _ in range(times):
            one = self.book.reservations[number]
            if one.state in WANTED:
                self._sign_next(one, WANTED[one.state], "bound")

    @there_is_one
    @rule(which=WHICH, purpose=st.sampled_from(["provision", "delete"]))
    def sign_ahead(self, which, purpose):
        """Sign for deletion as one of the signers, in any state, or for provisioning before the customer."""
        is_first = purpose == "provision"
        one = self.one_of(which, lambda one: is_first and one.state == "create" and one.terms.provision.signers)
        self._sign_next(one, purpose, "bound")

    @there_is_one
    @rule(which=WHICH, times=st.integers(1, 3))
    def delete_on(self, which, times):
        """Add some signatures for deletion."""
        number = self.pick(which).terms.id
        for _ in range(times):
            self._sign_next(self.book.reservations[number], "delete", "bound")

    @precondition(lambda self: self.intents)
    @rule(which=WHICH)
    def call_again(self, which):
        """Repeat a call."""
        self.do(self.intents[-1 - which % len(self.intents)])

    @there_is_one
    @rule(which=WHICH, chance=st.integers(0, 1))
    def operator_deletes(self, which, chance):
        """Delete as the operator, only half of the time, so that signers also delete some."""
        if chance:
            self.do(Delete(self.pick(which).terms.id))

    @there_is_one
    @rule(which=WHICH, place=st.integers(0, 3), is_signed=st.booleans())
    def tell_what_is_wanted(self, which, place, *, is_signed):
        """Send a missing report of a node: that a workload runs or is deleted, by either call."""
        one = self.pick(which)
        left = one.left or one.terms.places
        where = left[place % len(left)]
        if one.is_ending(where) and not is_signed:
            self.do(Deleted(one.terms.id, where.workload, where.node))
        else:
            self._tell(one, where, self.cast.machine(where.node), "deleted" if one.is_ending(where) else "ok", "", "")

    @there_is_one
    @rule(
        which=WHICH,
        place=st.integers(0, 3),
        node=NODE,
        state=TELLS,
        message=st.sampled_from(["", "failed"]),
        twist=st.sampled_from(["", "", "", "node", "key", "state", "message", "workload"]),
    )
    def tell(self, which, place, node, state, message, twist):
        """Report on a workload, sometimes as another node, on an unknown workload, or with a wrong signature."""
        one = self.pick(which)
        where = one.terms.places[place % len(one.terms.places)]
        machine = self.cast.machines[node] if twist in ("node", "key") else self.cast.machine(where.node)
        self._tell(one, where, machine, state, message, twist)

    @there_is_one
    @rule(which=WHICH, workload=st.integers(0, 4), node=st.none() | NODE)
    def tell_of_a_deletion(self, which, workload, node):
        """Report a workload as deleted, without a signature, as any node."""
        node_id = "" if node is None else self.cast.machines[node].node_id
        self.do(Deleted(self.pick(which).terms.id, workload or 1, node_id))

    @there_is_one
    @rule(which=WHICH, beyond=st.sampled_from([False, False, False, True]))
    def get_one(self, which, *, beyond):
        """Get a reservation with its history, or an unknown one."""
        self.compare_reservation(self.host.newest + 1 if beyond else self.pick(which).terms.id)

    @precondition(lambda self: self.looks_for_room)
    @rule()
    def look_for_room(self):
        """Compare the reserved room of each node."""
        self.compare_room()

    @there_is_one
    @rule(which=WHICH, workload=st.integers(1, 4))
    def get_a_workload(self, which, workload):
        """Get a workload, in any state of its reservation."""
        one = self.pick(which)
        places = [place for place in one.terms.places if place.workload == workload]

        def model():
            if not places:
                raise Refused("not_found")
            if self.caller.role is not Role.node:
                return envelope(sees(self.caller, one), places[0], places[0].node if len(places) == 1 else "")
            if all(place.node != self.caller.node_id for place in places):
                raise Refused("permission")
            return envelope(one, places[0], self.caller.node_id)

        gwid = f"{one.terms.id}-{workload}"
        self.same("workload_get", gwid, lambda manager: seen.workload(manager.workload_get(gwid=gwid)), model)

    @rule(
        node=st.none() | NODE,
        customer=st.none() | PERSON,
        states=st.lists(st.sampled_from(STATES), max_size=3, unique=True),
        after=st.none() | WHICH,
        limit=st.sampled_from([0, 0, 1, 2]),
    )
    def list_some(self, node, customer, states, after, limit):
        """List reservations by node, customer, state and epoch, and a page of them."""
        filters = {"cursor": self.first, "state": tuple(states), "limit": limit, **self._newer(after)}
        filters |= {} if node is None else {"node_id": self.cast.machines[node].node_id}
        filters |= {} if customer is None else {"customer_tid": self.cast.people[customer].tid}
        self.compare_list(**filters)

    @rule(node=NODE, seen_up_to=st.none() | WHICH, after=st.none() | WHICH)
    def poll_once(self, node, seen_up_to, after):
        """Poll as a node, with or without a cursor."""
        last = None if seen_up_to is None else self.pick(seen_up_to)
        cursor = {} if last is None else {"cursor": last.terms.id + 1}
        self.compare_poll(node_id=self.cast.machines[node].node_id, **cursor, **self._newer(after))

    @rule(node=NODE, limit=st.integers(1, 3))
    def poll_page_by_page(self, node, limit):
        """Poll page by page. Together, the pages have every workload."""
        node_id = self.cast.machines[node].node_id

        def real(manager):
            found, cursor = set(), 0
            while page := manager.workloads_list(node_id=node_id, cursor=cursor, limit=limit).workloads:
                found |= {seen.workload(one) for one in page}
                highest = max(one.content["reservation_id"] for one in page)
                if highest < cursor:
                    break
                cursor = highest + 1
            return found

        self.same("workloads_list", f"{node_id}, {limit} at a time", real, lambda: set(self.polled(node_id=node_id)))

    @rule(seconds=JUMPS)
    def jump(self, seconds):
        """Move the clock, forwards or backwards."""
        self.pass_time(seconds)

    @there_is_one
    @rule(which=WHICH, field=st.sampled_from(["provisioning", "expiration"]), beside=st.integers(-3, 1))
    def jump_to_a_deadline(self, which, field, beside):
        """Move the clock to a deadline, or a few seconds before or after it."""
        self.pass_time(getattr(self.pick(which).terms, field) + beside - self.now)

    @there_is_one
    @rule(which=WHICH, beside=st.integers(-1, 1))
    def jump_to_the_end_of_a_hold(self, which, beside):
        """Move the clock to when an unpaid reservation stops holding its room, or a second before or after it."""
        one = self.one_of(which, lambda one: one.state in WANTED and one.holds_until < one.terms.provisioning)
        if one.state in WANTED and one.holds_until < one.terms.provisioning:
            self.pass_time(one.holds_until + beside - self.now)

    @precondition(lambda self: self.host.place != ":memory:")
    @rule(chance=st.integers(0, 19))
    def restart(self, chance):
        """Restart the workload manager on the same store; only once in twenty times, as it is slow."""
        if chance == 13:
            self.host.manager.reservation_list(cursor=self.host.newest + 1)
            self.host.restart()

    def _newer(self, after):
        newer = None if after is None else self.pick(after)
        return {} if newer is None else {"epoch": newer.terms.epoch}

    def _sign_next(self, one, purpose, form):
        allowed, signed, _ = counted(one, purpose)
        tid = next((tid for tid in allowed if tid not in signed), allowed[0])
        self._sign(one, purpose, self.cast.person(tid), form, "", tid)

    def _sign(self, one, purpose, person, form, twist, tid):
        others = {"customer": "provision", "provision": "delete", "delete": "provision", "farmer": "customer"}
        seal = person.sign(
            others[purpose] if twist == "purpose" else purpose,
            reservation_id=one.terms.id + (twist == "reservation"),
            json=one.terms.json + " " * (twist == "text"),
            form=form,
        )
        seal = seal._replace(text=seal.text.upper()) if twist == "capitals" else seal
        self.do(Sign(one.terms.id, purpose, None if purpose == "customer" else tid, seal))

    def _tell(self, one, where, machine, state, message, twist):
        told, seal = machine.tell(state, message, '{"ip":"\\u003cnil\\u003e"}', self.now)
        if twist == "state":
            told = told._replace(state="ok" if state != "ok" else "error")
        if twist == "message":
            told = told._replace(message="not what was signed")
        named = where.node if twist == "key" else machine.node_id if twist == "node" else ""
        self.do(Report(one.terms.id, 9 if twist == "workload" else where.workload, named, told, seal))


def run(host, seed, *, examples=20, shrinks=True):
    """Run some examples of about a hundred calls each, and shrink the first one that fails."""
    fixed = {"host": host, "looks_for_room": host.examples < FEW}  # hypothesis needs the same rules in all examples
    machine = seeded(seed)(type("Histories", (Histories,), fixed))
    phases = [Phase.generate, Phase.shrink] if shrinks else [Phase.generate]
    options = {"deadline": None, "database": None, "print_blob": False, "suppress_health_check": list(HealthCheck)}
    run_state_machine_as_test(
        machine, settings=settings(max_examples=examples, phases=phases, stateful_step_count=100, **options)
    )
