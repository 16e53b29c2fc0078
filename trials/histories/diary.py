"""The record of concurrent calls: start, end and answer of each call, and when the clock was moved."""

from math import inf
from time import perf_counter

from histories.linearizing import UNKNOWN, Operation, is_explained
from histories.model.orders import Terms
from histories.model.specification import Listed, Polled, Register, Specification, State, Time, What
from histories.sending import outcome, short


class Diary:
    """The history of a few reservations. All threads append to it, which is safe for a list.

    Attributes:
        noted: the operations, each after the index of its reservation in the history, or None for all.
        moved: the moments before and after the clock was moved, and its new time.
    """

    def __init__(self, clock):
        self.clock, self.began_at = clock, clock.now
        self.noted, self.moved = [], None

    def make(self, caller, about, call, real):
        """Make a call and record it."""
        start = perf_counter()
        answer = outcome(real)
        self.noted.append((about, Operation(caller, call, start, perf_counter(), answer)))
        return answer

    def drop(self, caller, about, call, real):
        """Send a call without waiting for its answer, so that its outcome is unknown."""
        start = perf_counter()
        real()
        self.noted.append((about, Operation(caller, call, start)))

    def move_clock(self, second):
        """Move the clock, once in a history."""
        before = perf_counter()
        self.clock.now = second
        self.moved = (before, perf_counter(), second)

    def operations(self, about, reservation_id):
        """Return the operations on one reservation."""
        found = [
            each._replace(what=What(each.what, self._seconds(each)), answer=_told(each, reservation_id))
            for place, each in self.noted
            if place in (None, about)
        ]
        if self.moved is not None:
            before, _, second = self.moved
            found.append(Operation(-1, What(Time(), (second,)), before))
        return found

    def terms_of(self, about, proposal, cast):
        """Return the terms of a reservation, with id and epoch from its registration; None if it was refused."""
        made = [each.answer for place, each in self.noted if place == about and isinstance(each.what, Register)]
        shown = next((answer[1] for answer in made if answer[0] == "answered"), None)
        return shown and Terms.of(proposal, *shown[:2], proposal.json or "", cast.farmers)

    def unexplained(self, proposals, cast):
        """Return a report on the first reservation whose history no order explains; empty if there is none."""
        for about, proposal in enumerate(proposals):
            terms = self.terms_of(about, proposal, cast)
            if terms is None:
                return f"no order of these calls explains their answers: {proposal} was refused"
            operations = self.operations(about, terms.id)
            if not is_explained(operations, State(), Specification(terms, cast.tids)):
                return _page(operations, terms)
        return ""

    def met(self):
        """Return how many calls overlapped with another caller's call on the same reservation."""
        return sum(
            any(
                one.caller != other.caller and about in (its, None) and one.start < other.end and other.start < one.end
                for its, other in self.noted
            )
            for about, one in self.noted
        )

    def _seconds(self, operation):
        """Return the times of the clock between the start and the end of a call."""
        before, after, second = self.moved or (inf, inf, 0)
        shown = [self.began_at] if operation.start < after else []
        return (*shown, second) if operation.end > before else tuple(shown)


def _told(operation, reservation_id):
    """Return the part of an answer about one reservation."""
    answer = operation.answer
    if answer is UNKNOWN or answer[0] != "answered":
        return answer
    if isinstance(operation.what, Listed):
        return "answered", next((one for one in answer[1] if one[0] == reservation_id), None)
    if isinstance(operation.what, Polled):
        return "answered", tuple(one for one in answer[1] if one[4] == reservation_id)
    return answer


def _page(operations, terms):
    begin = min(operation.start for operation in operations)
    lines = [f"no order of these calls explains their answers, of reservation {short(terms)}:"]
    for caller, what, start, end, answer in sorted(operations, key=lambda each: each.start):
        times = f"{(start - begin) * 1e3:8.3f} to {(end - begin) * 1e3:8.3f} ms"
        told = "?" if answer is UNKNOWN else short(answer)
        lines.append(f"{times}  caller {caller} at {what.seconds}: {short(what.call)}: {told}")
    return "\n".join(lines)
