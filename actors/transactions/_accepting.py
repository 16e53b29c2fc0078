"""Applies farmers' accept rules to waiting reservations, extensions and revisions (``docs/money.md``)."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import partial

from ... import rules
from ...bcdb import Filter, Reader, Transaction
from ...errors import Conflict, InputError
from ...rules import Case, KnownEntries, NextAction
from ..claims._capacity import free_capacity
from ..runtime._context import Context
from ._changes import Cause, change_one, current_case, in_parts, record_of
from ._reading import reading

_STATES = (int(NextAction.pay), int(NextAction.deploy))
_NOTHING_KNOWN = KnownEntries()
_FREE_MARK = rules.ACCEPTED_AS_FREE.encode()  # decoding a record takes much longer than searching it for this


def rules_for(context: Context, node_ids: Collection[str]) -> KnownEntries:
    """Return what `accept_by_rule` needs to know about nodes; nothing if their farms have no rules."""
    return context.parties((), node_ids) if context.accept_rules_of(node_ids) else _NOTHING_KNOWN


class _FreeSums:
    """What rules have accepted as free, by customer and farmer. Each sum is read once, so keep it to one reader."""

    def __init__(self, context: Context, reader: Reader) -> None:
        self._context = context
        self._reader = reader
        self._sums: dict[tuple[int, int], rules.Resources] = {}

    def sum_others(self, case: Case, farmer: int) -> rules.Resources:
        """Return what the customer's other reservations have for free at a farmer's nodes."""
        customer = case.reservation.customer_tid
        own = rules.sum_free_resources(case, farmer)
        if (customer, farmer) not in self._sums:
            total = own
            for record in self._reader.find(Filter(states=_STATES, customer_tid=customer)):
                is_counted = record.id != case.reservation.id and _FREE_MARK in record.body
                if is_counted and (other := self._context.documents.readable(record)):
                    total = total.plus(rules.sum_free_resources(other, farmer))
            self._sums[customer, farmer] = total
        return self._sums[customer, farmer].minus(own)

    def record_change(self, before: Case, after: Case) -> None:
        """Update the sums after a change of a reservation."""
        for farmer in before.farmers:
            key = before.reservation.customer_tid, farmer
            if key in self._sums:
                others = self.sum_others(before, farmer)
                self._sums[key] = others.plus(rules.sum_free_resources(after, farmer))


def accept_by_rule(
    context: Context,
    transaction: Transaction,
    case: Case,
    known: KnownEntries,
    cause: Cause,
    sums: _FreeSums | None = None,
) -> Case:
    """Apply the rules of the farmers that a stored reservation waits for, and return the updated reservation.

    The reservations of a batch share their ``sums``.
    """
    if not known.accept_rules:
        return case
    sums = sums or _FreeSums(context, transaction)
    for farmer, _ in rules.awaited_farmers(case):
        acceptance = _acceptance(context, transaction, case, known, farmer, cause.deadline_time, sums)
        if acceptance is not None:
            by_rule = Cause(acceptance.rule, str(farmer), cause.now, cause.deadline_time)
            event = rules.Accepted(rules.with_fields(acceptance, epoch=cause.now))
            with suppress(Conflict, InputError):  # something that it needs was taken while it waited
                after = change_one(context, case.reservation.id, event, by_rule, transaction)
                sums.record_change(case, after)
                case = after
    return case


def with_accepted(context: Context, case: Case) -> Case:
    """Preview what the farmers' rules would accept of a reservation, once its signers have signed.

    The reservation need not be stored. Nothing is stored, and its state stays.
    """
    farmers = rules.list_unpaid_farmers(case)
    known = rules_for(context, {each.node_id for each in case.placements})
    if case.state > NextAction.deploy or not (farmers and known.accept_rules):
        return case
    with reading(context, sums=True) as reader:
        for farmer in farmers:
            sums = _FreeSums(context, reader)
            if acceptance := _acceptance(context, reader, case, known, farmer, context.deadline_time(), sums):
                case = rules.add_acceptance(case, acceptance)
    return case


def accept_waiting(context: Context, node_ids: Collection[str]) -> list[int]:
    """Apply changed rules to the reservations that wait on some nodes, and return the ids of those that they accept."""
    waiting = dict[int, KnownEntries]()
    accepted = list[int]()
    with context.store.read() as reader:
        ids = {each for node_id in node_ids for each in reader.find_ids(Filter(node_id=node_id, states=_STATES))}
        records = (each for each in reader.get_each(sorted(ids)) if not context.documents.all_run(each))
        cases = [case for case in map(context.documents.readable, records) if case and rules.awaited_farmers(case)]
    for case in cases:
        waiting[case.reservation.id] = rules_for(context, {each.node_id for each in case.placements})
    cause = Cause("", "", context.clock(), context.deadline_time())

    def change(reservation_ids: list[int], transaction: Transaction) -> list[int]:
        changed = []
        sums = _FreeSums(context, transaction)
        for number in reservation_ids:
            before = current_case(context, transaction, record_of(transaction, number), cause.deadline_time)
            if accept_by_rule(context, transaction, before, waiting[number], cause, sums) is not before:
                changed.append(number)
        return changed

    for part in in_parts(list(waiting)):
        accepted += context.store.write(partial(change, part))
    return accepted


def _acceptance(
    context: Context, reader: Reader, case: Case, known: KnownEntries, farmer: int, now: int, sums: _FreeSums
) -> rules.Acceptance | None:
    """Return a farmer's acceptance of what a reservation asks her for; None if her rules do not accept it."""
    own = {node_id: rule for node_id, rule in known.accept_rules.items() if known.farmers[node_id] == farmer}
    others = partial(sums.sum_others, case, farmer)
    fits = partial(_fits, context, reader, case, known)
    return rules.decide_acceptance(case, farmer, now, rules=own, others=others, fits=fits)


def _fits(
    context: Context, reader: Reader, case: Case, known: KnownEntries, added: Mapping[str, rules.Resources]
) -> bool:
    """Return whether the capacity that a reservation adds overbooks none of its nodes."""
    free = free_capacity(context, reader, known) if added else {}
    is_counted = case.state < NextAction.deploy and case.holds and case.reservation.id
    for node_id in added.keys() & free.keys():
        left = free[node_id] if is_counted else free[node_id].minus(added[node_id])
        if any(own and amount < 0 for own, amount in zip(added[node_id], left, strict=True)):
            return False
    return True
