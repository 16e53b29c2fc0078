"""Checks that a history of concurrent calls is linearizable.

That is the case if each call can have taken effect at one moment between its start and its end, so that in this order,
the sequential specification gives every answer. The algorithm is the search of Wing and Gong with Lowe's cache: depth
first over the possible next calls, without trying the same set of done calls with the same state twice.

A call without an answer can have taken effect at any time after its start, or never. So it has no end, every answer is
right for it, and an order can leave it out.
"""

from math import inf
from typing import Any, NamedTuple

UNKNOWN = object()
"""The answer of a call with an unknown outcome."""


class Operation(NamedTuple):
    """A call, with its start and end by one clock, and its answer."""

    caller: int
    what: Any
    start: float
    end: float = inf
    answer: object = UNKNOWN


def is_explained(operations, begin, specification):
    """Return whether some order of the calls explains all answers.

    The specification returns the possible states after a call, given the state before; none if the answer is wrong.
    """
    answered = sum(1 << place for place, operation in enumerate(operations) if operation.answer is not UNKNOWN)
    tried = set()

    def goes_on(done, state):
        if done & answered == answered:
            return True
        if (done, state) in tried:
            return False
        tried.add((done, state))
        left = [(place, each) for place, each in enumerate(operations) if not done & 1 << place]
        first_end = min(each.end for _, each in left)  # calls that began later cannot be next
        return any(
            goes_on(done | 1 << place, after)
            for place, each in left
            if each.start <= first_end
            for after in specification(state, each)
        )

    return goes_on(0, begin)
