"""Applies farmers' accept rules to waiting reservations, extensions and revisions (``docs/reference/money.md``)."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import partial

from ... import rules
from ...bcdb import Filter, Reader, Transaction
from ...errors import Conflict, InputError
from ...rules import Case, KnownEntries, NextAction
from ..claims._capacity import free_capacity
from ..claims._free_sums import sum_other_free_resources
from ..runtime._context import Context
from ._changes import Cause, change_one, current_case, in_parts, record_of
from ._reading import reading

_STATES = (int(NextAction.pay), int(NextAction.deploy))
_NOTHING_KNOWN = KnownEntries()


def rules_for(context: Context, node_ids: Collection[str]) -> KnownEntries:
    """Return what `accept_by_rule` needs to know about nodes; nothing if their farms have no rules."""
    return context.parties((), node_ids) if context.accept_rules_of(node_ids) else _NOTHING_KNOWN


def accept_by_rule(context: Context, transaction: Transaction, case: Case, known: KnownEntries, cause: Cause) -> Case:
    """Apply the rules of the farmers that a stored reservation waits for, and return the updated reservation."""
    if not known.accept_rules:
        return case
    for farmer, _ in rules.awaited_farmers(case):
        acceptance = _acceptance(context, transaction, case, known, farmer, cause.deadline_time)
        if acceptance is not None:
            by_rule = Cause(acceptance.rule, str(farmer), cause.now, cause.deadline_time)
            event = rules.Accepted(rules.with_fields(acceptance, epoch=cause.now))
            with suppress(Conflict, InputError):  # something that it needs was taken while it waited
                case = change_one(context, case.reservation.id, event, by_rule, transaction)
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
            if acceptance := _acceptance(context, reader, case, known, farmer, context.deadline_time()):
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
        for number in reservation_ids:
            before = current_case(context, transaction, record_of(transaction, number), cause.deadline_time)
            if accept_by_rule(context, transaction, before, waiting[number], cause) is not before:
                changed.append(number)
        return changed

    for part in in_parts(list(waiting)):
        accepted += context.store.write(partial(change, part))
    return accepted


def _acceptance(
    context: Context, reader: Reader, case: Case, known: KnownEntries, farmer: int, now: int
) -> rules.Acceptance | None:
    """Return a farmer's acceptance of what a reservation asks her for; None if her rules do not accept it."""
    own = {node_id: rule for node_id, rule in known.accept_rules.items() if known.farmers[node_id] == farmer}
    others = partial(sum_other_free_resources, context, reader, case, farmer)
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
