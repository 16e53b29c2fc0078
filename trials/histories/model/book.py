"""A model of the server's data: registering, signing, reporting, lists and polls, in plain dictionaries."""

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace

from histories.model.intents import Delete, Deleted, Report, Retry, Return, Sign
from histories.model.orders import (
    Accepts,
    Answers,
    Finds,
    OperatorDeletes,
    Place,
    Refused,
    Reports,
    Reservation,
    Retries,
    Returns,
    Row,
    Signs,
    Terms,
)
from histories.model.rulebook import LONGEST, happen, holds_network, pass_deadline, receipt, register
from histories.model.running import awaited
from histories.people import Told

KINDS = ("networks", "zdbs", "volumes", "containers", "kubernetes")
"""The kinds of workloads, in the order in which a node starts them. It deletes them in the reverse order."""

CATEGORIES = {"zdbs": 0, "containers": 1, "networks": 2, "volumes": 3, "kubernetes": 4}
TYPES = {"zdbs": 0, "containers": 1, "volumes": 2, "networks": 3, "kubernetes": 4}
Uses = Mapping[tuple[int, str], tuple[int, str]]
"""The use of each single-use signature: the reservation and the purpose, by signer and text."""


def show(one):
    """Return the visible fields of a reservation, in the form of `seen.reservation`."""
    terms = one.terms
    results = tuple((f"{terms.id}-{place.workload}", CATEGORIES[place.kind], *told) for place, told in one.results)
    signatures = (one.customer_signature, one.provision, one.farmer, one.delete)
    return terms.id, terms.epoch, terms.json, terms.customer, one.state, *signatures, results


def envelope(one, place, node, *, polled=False):
    """Return the envelope of a workload without its content, in the form of `seen.workload`.

    For a node, what runs has no end: only the manager ends it.
    """
    terms = one.terms
    gone = _is_gone(one, place.workload, node)
    ends = [one.end_of(terms.farmer_at(each.node)) for each in _places(one, place.workload, node)]
    lasts = LONGEST if polled else max(1, max(ends) - terms.epoch)
    times = (terms.epoch, 1 if gone else lasts)
    gwid = f"{terms.id}-{place.workload}"
    return gwid, str(terms.customer), TYPES[place.kind], node, terms.id, *times, one.customer_signature, gone


def _places(one, workload, node):
    """Return the places of a workload on a node; on all nodes without one."""
    return [place for place in one.terms.places if place.workload == workload and node in ("", place.node)]


def _is_gone(one, workload, node):
    """Return whether a workload is to be deleted, wherever it is."""
    return all(map(one.is_ending, _places(one, workload, node)))


def handed(one, node_id, *, is_in_sight):
    """Yield the workloads that a node gets, each once, with the node in their envelope; first what it has to delete."""
    if one.state in ("invalid", "deleted"):  # a node that was given up can still have something to delete
        is_in_sight = False
    if one.state not in ("deploy", "delete", "deleted"):
        return
    seen, gone = set(), {place for place in one.left if _is_gone(one, place.workload, node_id)}

    def order(place):
        number = KINDS.index(place.kind)
        return (0, -number) if place in gone else (1, number)

    for place in sorted(one.left, key=order):
        is_wanted = node_id in ("", place.node) and (is_in_sight or (node_id and place in one.queue))
        if is_wanted and place.workload not in seen:
            seen.add(place.workload)
            everywhere = {each.node for each in one.terms.places if each.workload == place.workload}
            yield place, node_id or (place.node if len(everywhere) == 1 else "")


def judge(one, uses, people, intent, now):
    """Return the result of a call on one reservation, and its answer.

    Raises:
        Refused: there is no such reservation or signer, it does not verify, or the rules do not allow it.
    """
    if one is None:
        raise Refused("not_found")
    if isinstance(intent, Sign):
        return _sign(one, uses, people, intent, now)
    if isinstance(intent, Delete):
        step = happen(one, OperatorDeletes(), now)
        return step, (*receipt(step.after, "delete")[:3], ())
    if isinstance(intent, Retry) and all(place.workload != intent.workload for place in one.terms.places):
        raise Refused("not_found")
    if isinstance(intent, Retry | Return) and intent.who not in ("host", "operator", str(one.terms.customer)):
        raise Refused("permission")
    if isinstance(intent, Retry):
        event = Retries(intent.who, intent.workload, intent.gives_up_data)
    elif isinstance(intent, Return):
        event = Returns(intent.who, intent.farmer)
    else:
        event = _report(one, intent, now)
    step = happen(one, event, now)
    return step, (step.after.state,)


def _sign(one, uses, people, intent, now):
    terms, purpose, seal = one.terms, intent.purpose, intent.seal
    tid = terms.customer if intent.tid is None else intent.tid
    if tid not in people:
        raise Refused("not_found")
    is_answer = purpose in ("extend", "extend-paid", "decline")
    numbers = _numbers(one, purpose, tid, intent.until) if is_answer else ()
    names_request = not is_answer or (seal.number in numbers and seal.until == intent.until)
    if not (names_request and seal.verifies(purpose, terms.id, tid, terms.json)):
        raise Refused("permission")
    if is_answer:
        step = happen(one, Answers(purpose, tid, seal.number, intent.until), now)
        return step, receipt(step.after, purpose)
    use = (terms.id, purpose)
    if seal.is_single_use and uses.get(seal.use(), use) != use:
        raise Refused("conflict")
    step = happen(one, Signs(purpose, tid, seal.text), now)
    return step, receipt(step.after, purpose)


def _numbers(one, purpose, tid, until):
    """Return the numbers of the requests that a signature can name."""
    asked = [number for number, each in enumerate(one.requests, 1) if each == until]
    if purpose == "decline":
        return [len(one.requests)]
    if purpose == "extend" and tid == one.terms.customer:
        return [*asked, len(one.requests) + 1]
    if not asked:
        raise Refused("conflict")
    return asked


def _report(one, intent, now):
    """Find the node and the workload of a report."""
    places = [place for place in one.terms.places if place.workload == intent.workload]
    if not places:
        raise Refused("not_found")
    if intent.node:
        places = [place for place in places if place.node == intent.node]
    if not places:
        raise Refused("permission")
    if isinstance(intent, Deleted):
        if len(places) > 1:
            raise Refused("input")
        return Reports("workload_deleted", places[0], Told("deleted", "", "", b"", now))
    for place in places:
        if intent.seal.verifies(place.node, intent.told):
            return Reports("set_workload_result", place, intent.told)
    raise Refused("permission")


@dataclass
class Book:
    """The expected data of the server."""

    people: frozenset[int]  # the threebot ids in the phonebook
    farmers: Mapping[str, int]  # the farmer of each node in the directory
    last_epoch: int = 0  # the epoch of the newest reservation; epochs never fall
    reservations: dict[int, Reservation] = field(default_factory=dict)
    uses: dict[tuple[int, str], tuple[int, str]] = field(default_factory=dict)
    rules: dict[str, tuple[frozenset[int], bool]] = field(default_factory=dict)  # by node: who is trusted; everybody?
    taken: Counter[Row] = field(default_factory=Counter)  # how often each row of the table was taken

    def pass_time(self, now):
        """Apply every deadline that is due."""
        for one in list(self.reservations.values()):
            self._keep(pass_deadline(one, now))

    def tell_of_node(self, event, now):
        """Apply the loss of a node, or its return, to all reservations that are not over."""
        for one in list(self.reservations.values()):
            uses_it = any(place.node == event.node for place in one.terms.places)
            if uses_it and one.state not in ("invalid", "deleted"):
                self._keep(happen(one, event, now))

    def call(self, intent, now):
        """Make a call on one reservation, and return its answer."""
        number = intent.reservation_id
        if isinstance(intent, Report) and number in self.reservations:
            self._hear(self.reservations[number], intent, now)
        before = self.reservations.get(number)
        step, answer = judge(before, self.uses, self.people, intent, now)
        is_signed = isinstance(intent, Sign)
        if is_signed and intent.purpose in ("customer", "provision", "farmer"):
            self._claim(before, step.after)
        if is_signed and intent.seal.is_single_use:
            self.uses[intent.seal.use()] = (number, intent.purpose)
        self._keep(step)
        if is_signed and intent.purpose in ("customer", "provision", "extend") and self._accept(number, now):
            answer = receipt(self.reservations[number], intent.purpose)
        self._keep(pass_deadline(self.reservations[number], now))  # an answer can end the three days of a part
        return answer

    def set_rule(self, node, trusted, everybody, now):
        """Set the rule of the farm of a node, and return the waiting reservations that are accepted then."""
        self.rules[node] = trusted, everybody
        there = [number for number, one in self.reservations.items() if node in dict(one.terms.owners)]
        accepted = [number for number in there if self._accept(number, now)]
        self.pass_time(now)
        return accepted

    def _accept(self, number, now):
        """Let the rules of the farmers for whom a reservation waits take it, and return whether one did."""
        first = self.reservations[number]
        for farmer in awaited(first):
            one = self.reservations[number]
            if rule := self._rule(one, farmer):
                with suppress(Refused):
                    step = happen(one, Accepts(farmer, rule), now)
                    self._claim(one, step.after)
                    self._keep(step)
        return self.reservations[number] is not first

    def _rule(self, one, farmer):
        """Return the rule that all farms of a farmer have for a reservation. One that she signed is not free."""
        rules = [self.rules.get(node, ((), False)) for node in one.nodes_of(farmer) - one.gone - one.dropped]
        others = [everybody for trusted, everybody in rules if one.terms.customer not in trusted]
        if not others:
            return "accepted_as_trusted"
        return "accepted_as_free" if all(others) and (one.is_private or farmer in one.free or not one.requests) else ""

    def _hear(self, one, intent, now):
        """Take a lost node back if a report is its own word, whether or not the report counts."""
        node = _report(one, intent, now).place.node
        is_new = all(told.signature != intent.told.signature for _, told in one.results)
        if node in one.gone and (intent.is_own or is_new):
            self.tell_of_node(Finds(node, "set_workload_result"), now)

    def _claim(self, before, after):
        """Refuse a signature for which a reservation needs a network that it does not hold, and another one does."""
        is_anew = not before.holds or before.state == "create" != after.state
        needs = after.state not in ("invalid", "deleted") and any(each.kind == "networks" for each in after.left)
        if after != before and is_anew and needs and self._is_held(after.terms.number):
            raise Refused("conflict")

    def earlier(self, proposal):
        """Return the reservation that the same signature has registered before.

        Raises:
            Refused: it was used for something else.
        """
        seal = proposal.seal
        if seal is None or not self._is_sealed(proposal) or seal.use() not in self.uses:
            return None
        reservation_id, purpose = self.uses[seal.use()]
        if purpose != "customer":
            raise Refused("conflict")
        return self.reservations[reservation_id]

    def refuse(self, proposal, now):
        """Check a proposal that was not registered before.

        Raises:
            Refused: it is invalid.
        """
        if proposal.mistake or not now < proposal.provisioning <= proposal.expiration <= now + LONGEST:
            raise Refused("input")
        if proposal.seal is not None and not self._is_sealed(proposal):
            raise Refused("permission")
        if not all(self._may_mount(proposal.customer, *mount) for mount in proposal.mounts):
            raise Refused("input")
        if self._is_held(proposal.number):
            raise Refused("input")

    def register(self, proposal, reservation_id, json, now):
        """Register a valid proposal under the id from the server."""
        self.last_epoch = max(now, self.last_epoch)
        terms = Terms.of(proposal, reservation_id, self.last_epoch, json, self.farmers)
        if proposal.seal is not None:
            self.uses[proposal.seal.use()] = (reservation_id, "customer")
        self._keep(register(terms, "" if proposal.seal is None else proposal.seal.text, now))
        self._note_private_farms(self.reservations[reservation_id])
        self._accept(reservation_id, now)
        return self.reservations[reservation_id]

    def _note_private_farms(self, one):
        """A new reservation holds nothing if a private farm distrusts its customer."""
        owners = dict(one.terms.owners)
        is_welcome = []
        for node, farmer in owners.items():
            trusted, everybody = self.rules.get(node, ((), False))
            if farmer in trusted and not everybody:
                is_welcome.append(one.terms.customer in trusted)
        is_private = sum(is_welcome) == len(owners)
        self.reservations[one.terms.id] = replace(one, is_released=not all(is_welcome), is_private=is_private)

    def listed(self, *, node_id="", state=(), customer_tid=None, epoch=0, cursor=0, limit=0):
        """Return the reservations of a list."""
        found = [
            one
            for number, one in sorted(self.reservations.items())
            if number >= cursor
            and one.terms.epoch > epoch
            and (not node_id or any(place.node == node_id for place in one.terms.places))
            and (not state or one.state in state)
            and customer_tid in (None, one.terms.customer)
        ]
        return found[:limit] if limit else found

    def polled(self, *, node_id="", epoch=0, cursor=0, sees=lambda one: one):
        """Return the envelopes for a node, or for all nodes, as the caller sees them."""
        envelopes = []
        for number, one in sorted(self.reservations.items()):
            is_in_sight = number >= cursor and one.terms.epoch > epoch
            found = handed(one, node_id, is_in_sight=is_in_sight)
            envelopes += [envelope(sees(one), place, node, polled=bool(node_id)) for place, node in found]
        return envelopes

    def _keep(self, step):
        self.reservations[step.after.terms.id] = step.after
        self.taken.update(step.rows)

    @staticmethod
    def _is_sealed(proposal):
        seal = proposal.seal
        return seal is not None and proposal.json is not None and seal.registers(proposal.customer, proposal.json)

    def _is_held(self, number):
        """Return whether a reservation with the same network holds its name and port."""
        return any(one.terms.number == number and holds_network(one) for one in self.reservations.values())

    def _may_mount(self, customer, reservation_id, workload, node):
        one = self.reservations.get(reservation_id)
        if one is None or one.terms.customer != customer or one.state not in ("create", "sign", "pay", "deploy"):
            return False
        return Place(workload, "volumes", node) in one.terms.places
