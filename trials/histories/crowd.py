"""Concurrent callers on the same few reservations, with valid, invalid, repeated and unanswered calls."""

from concurrent.futures import ThreadPoolExecutor
from random import Random

from histories import seen
from histories.diary import Diary
from histories.model.intents import Delete, Deleted, Report, Sign
from histories.model.specification import Get, Listed, Polled, Register
from histories.people import Cast
from histories.proposals import SHAPES, Requirements, propose
from histories.sending import arguments_of, send

CALLERS = 4
CALLS = 10
"""How many calls each of them makes after the registrations."""

RESERVATIONS = 2
FORMS = ("bound", "bound", "bound", "bound", "plain", "id-bound")
WANTED = {"create": ("customer", "provision"), "sign": ("provision",), "pay": ("farmer",)}
"""The purposes of the signatures that a state waits for."""

SEEN = ("create", "sign", "pay", "deploy", "delete", "invalid", "deleted")


class Caller:
    """One of the concurrent callers.

    Attributes:
        crowd: the shared state of all callers.
        manager: the handle, or a client with its own connection.
        ids: the known ids of the reservations of the history.
        states: the last state that it has seen of each reservation, or a guess.
    """

    def __init__(self, crowd, number, manager, random):
        self.crowd, self.number, self.manager, self.random = crowd, number, manager, random
        self.ids, self.states = {}, {}

    def run(self):
        """Register the signed proposals, as all other callers do; then make random calls."""
        for about, proposal in enumerate(self.crowd.proposals):
            if proposal.seal is not None:
                self.register(about)
        moves_at = self.random.randrange(2 * CALLS) if self.number == 0 else CALLS
        for step in range(CALLS):
            if step == moves_at:
                one, diary = self.random.choice(self.crowd.proposals), self.crowd.diary
                diary.move_clock(self.random.choice([one.provisioning, one.expiration, diary.began_at + 7]))
            self._do_something(self.random.choice(sorted(self.ids)))

    def make(self, about, call, real):
        """Make a call and record it. Return the answer; None if the call is refused."""
        kind, answer = self.crowd.diary.make(self.number, about, call, real)
        if answer == "conflict":
            self.states[about] = self.random.choice(SEEN)
        return answer if kind == "answered" else None

    def register(self, about):
        """Register a proposal, or get the reservation that another caller has registered with the same signature."""
        proposal = self.crowd.proposals[about]
        call = Register("" if proposal.seal is None else proposal.seal.text)
        shown = self.make(
            about, call, lambda: seen.reservation(self.manager.reservation_register(reservation=proposal.reservation))
        )
        self.ids[about], self.states[about] = shown[0], shown[4]

    def get(self, about):
        """Get a reservation with its history."""

        def real():
            reply = self.manager.reservation_get(reservation_id=self.ids[about], history=True)
            return seen.reservation(reply.reservation), seen.history(reply)

        self.states[about] = self.make(about, Get(), real)[0][4]

    def _do_something(self, about):
        chosen = self.random.random()
        if chosen < 0.6:
            self._do(about, self._wanted(about))
        elif chosen < 0.7:
            self._do(about, self._sign(about, self.random.choice(["customer", "provision", "farmer", "delete"])))
        elif chosen < 0.78:
            self._do(about, self._tell(about, self.random.choice(["ok", "error", "deleted"])))
        elif chosen < 0.8:
            self._do(about, Delete(self.ids[about]))
        elif chosen < 0.9:
            self.get(about)
        elif chosen < 0.95:
            self._list()
        else:
            self._poll()

    def _wanted(self, about):
        """Return a call that a reservation waits for, by the last known state; sometimes a deletion."""
        state = self.states[about]
        if state in WANTED and self.random.random() < 0.9:
            return self._sign(about, self.random.choice(WANTED[state]))
        if state == "deploy" and self.random.random() < 0.5:
            return self._tell(about, "ok")
        return self._tell(about, "deleted") if state in ("delete", "deleted") else self._sign(about, "delete")

    def _sign(self, about, purpose):
        proposal, cast = self.crowd.proposals[about], self.crowd.cast
        signers = {
            "customer": (),
            "provision": proposal.provision.signers,
            "farmer": [cast.farmers[place.node] for place in proposal.places],
            "delete": proposal.delete.signers,
        }[purpose] or [proposal.customer]
        is_wrong = self.random.random() < 0.05
        person = self.random.choice(cast.people) if is_wrong else cast.person(self.random.choice(signers))
        form = self.random.choice(FORMS)
        seal = person.sign(purpose, reservation_id=self.ids[about], json=proposal.json or "", form=form)
        return Sign(self.ids[about], purpose, None if purpose == "customer" else person.tid, seal)

    def _tell(self, about, state):
        place = self.random.choice(self.crowd.proposals[about].places)
        if state == "deleted" and self.random.random() < 0.5:
            return Deleted(self.ids[about], place.workload, place.node)
        message = self.random.choice(["", f"caller {self.number}"])
        told, seal = self.crowd.cast.machine(place.node).tell(state, message, "{}", self.crowd.diary.began_at)
        return Report(self.ids[about], place.workload, "", told, seal)

    def _do(self, about, intent):
        """Make a call, sometimes without waiting for its answer."""
        host = self.crowd.host
        if self.random.random() < 0.05 and not isinstance(intent, Delete):
            name, arguments = arguments_of(intent)
            ask = host.actors[name].ask
            self.crowd.diary.drop(self.number, about, intent, lambda: ask(arguments, block=False))
            return
        manager = host if isinstance(intent, Delete) else self.manager
        receipt = self.make(about, intent, lambda: send(manager, intent))
        if receipt:
            self.states[about] = receipt[0]

    def _list(self):
        states, begin = tuple(self.random.sample(SEEN, 3)), self.crowd.newest + 1

        def real():
            found = self.manager.reservation_list(state=list(states), cursor=begin).reservations
            return tuple(seen.reservation(one) for one in found)

        self.make(None, Listed(states), real)

    def _poll(self):
        node = self.random.choice(self.crowd.cast.machines).node_id
        cursor = self.random.choice([self.crowd.newest + 1, *(number + 1 for number in self.ids.values())])

        def real():
            return tuple(map(seen.workload, self.manager.workloads_list(node_id=node, cursor=cursor).workloads))

        self.make(None, Polled(node, cursor), real)


class Crowd:
    """Callers of one workload manager, for one history after another.

    Attributes:
        host: the handle.
        managers: the handle or client of each caller.
        newest: the id of the newest reservation of earlier histories.
        cast, diary, proposals: those of the current history.
    """

    def __init__(self, host, clock, managers):
        self.host, self.clock, self.managers, self.newest = host, clock, managers, 0

    def run(self, seed):
        """Run all callers on a few new reservations."""
        random = Random(seed)  # noqa: S311 - it has to be repeatable
        self.clock.now += 1_000
        self.cast, self.diary = Cast.of(self.host, f"crowd-{self.clock.now}"), Diary(self.clock)
        self.proposals = [self._proposal(random, number) for number in range(RESERVATIONS)]
        callers = [Caller(self, *each, Random(random.random())) for each in enumerate(self.managers)]  # noqa: S311
        for about, proposal in enumerate(self.proposals):
            if proposal.seal is None:  # register it first, as other callers could not find it
                callers[0].register(about)
                for caller in callers[1:]:
                    caller.ids.update(callers[0].ids)
                    caller.states.update(callers[0].states)
        with ThreadPoolExecutor(len(callers)) as together:
            list(together.map(Caller.run, callers))
        for about in callers[0].ids:
            callers[0].get(about)
        self.newest = max(callers[0].ids.values())

    def _proposal(self, random, number):
        people, machines = range(len(self.cast.people)), range(len(self.cast.machines))
        signers = [tuple(random.sample(people, random.randint(0, 3))) for _ in range(2)]
        asks = [(each, random.randint(1, len(each)) if each else 0) for each in signers]
        nodes = (random.choice(machines), random.choice(machines))
        wish = Requirements(
            random.randrange(len(SHAPES)), nodes, *asks, lead=100, life=100, description=f"reservation {number}"
        )
        customer = random.choice(self.cast.people)
        return propose(self.cast, wish, self.clock.now, customer=customer, is_signed=number == 0)
