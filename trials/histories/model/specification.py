"""The sequential specification of one reservation, for concurrent calls.

Reservations share only the counter of ids and the single-use signatures, and each signature is for one reservation, as
every history has different texts. So a history is linearizable if the calls on each reservation are, and each
reservation is checked separately. Lists and polls count as reads of each reservation. Whether all parts of a reply are
from the same moment is not checked here.

The clock moves during calls. The result of a call can be that of any second between its start and its end. A deadline
that has passed is stored at any later time, or never, but it always counts (``docs/reference/states.md``, "Deadlines").
"""

from typing import NamedTuple

from histories.linearizing import UNKNOWN
from histories.model.book import envelope, handed, judge, show
from histories.model.intents import Sign
from histories.model.orders import Refused, Reservation, Terms
from histories.model.rulebook import pass_deadline, register


class Register(NamedTuple):
    """The registration. Repeating a signed one returns the first reservation."""

    signature: str


class Get(NamedTuple):
    """Get the reservation with its history."""


class Listed(NamedTuple):
    """List the reservations in some states."""

    states: tuple[str, ...]


class Polled(NamedTuple):
    """Poll, as a node that has seen everything before ``cursor``."""

    node: str
    cursor: int


class Time(NamedTuple):
    """The clock has moved. From now on, a deadline can be stored."""


class What(NamedTuple):
    """A call on a reservation, and the times of the clock meanwhile."""

    call: tuple
    seconds: tuple[int, ...]


class State(NamedTuple):
    """A reservation, and the uses of single-use signatures."""

    reservation: Reservation | None = None
    uses: frozenset = frozenset()


class Specification(NamedTuple):
    """The possible results of calls on a reservation, given its terms and the phonebook."""

    terms: Terms
    people: frozenset[int]

    def __call__(self, state, operation):
        """Return the possible states after a call with its answer, each once."""
        found = [self._take(state, operation.what.call, second) for second in operation.what.seconds]
        return dict.fromkeys(after for after, answer in found if operation.answer in (UNKNOWN, answer))

    def _take(self, state, call, now):
        try:
            if isinstance(call, Register) and state.reservation is None:
                return self._register(call, now)
            if isinstance(call, Register | Get | Listed | Polled | Time):
                return _read(state, call, now)
            step, answer = judge(state.reservation, dict(state.uses), self.people, call, now)
        except Refused as refused:
            return state, ("refused", refused.kind)
        is_single_use = isinstance(call, Sign) and call.seal.is_single_use
        use = {(call.seal.use(), (self.terms.id, call.purpose))} if is_single_use else set()
        return State(step.after, state.uses | use), ("answered", answer)

    def _register(self, call, now):
        if now >= self.terms.provisioning:
            raise Refused("input")
        reservation = register(self.terms, call.signature, now).after
        use = {((self.terms.customer, call.signature), (self.terms.id, "customer"))} if call.signature else ()
        return State(reservation, frozenset(use)), ("answered", show(reservation))


def _read(state, call, now):
    """Apply a read, which also stores a deadline that has passed."""
    if state.reservation is None:
        if isinstance(call, Get):
            raise Refused("not_found")
        return state, ("answered", () if isinstance(call, Polled) else None)
    one = pass_deadline(state.reservation, now).after
    answer = show(one)
    if isinstance(call, Get):
        answer = answer, one.history
    elif isinstance(call, Listed) and one.state not in call.states:
        answer = None
    elif isinstance(call, Polled):
        found = handed(one, call.node, is_in_sight=one.terms.id >= call.cursor)
        answer = tuple(envelope(one, place, node, polled=bool(call.node)) for place, node in found)
    return State(one, state.uses), ("answered", answer)
