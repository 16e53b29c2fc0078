"""Starts orders and extensions that a farmer's rule accepts (``docs/money.md``, "Orders that start by rule")."""

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from functools import partial

from .. import rules
from ..bcdb import Filter, Reader, Transaction
from ..errors import Conflict, InputError
from ..rules import Case, KnownEntries, NextAction
from ._capacity import free_rooms
from ._changes import Cause, change_one, current_case, in_parts, record_of
from ._context import Context
from ._reading import reading

_STATES = (int(NextAction.pay), int(NextAction.deploy))
_NOTHING_KNOWN = KnownEntries()


def rules_for(context: Context, node_ids: Collection[str]) -> KnownEntries:
    """Return what `accept_by_rule` has to know about nodes. That is little if their farms have no rules."""
    return context.parties((), node_ids) if context.accept_rules_of(node_ids) else _NOTHING_KNOWN


def accept_by_rule(context: Context, transaction: Transaction, case: Case, known: KnownEntries, cause: Cause) -> Case:
    """Let the rules of the farmers for whom a stored reservation waits accept it. Return it as it is afterwards."""
    for farmer, _ in rules.awaited_farmers(case) if known.accept_rules else ():
        acceptance = _acceptance(context, transaction, case, known, farmer, cause.deadline_time)
        if acceptance is not None:
            by_rule = Cause(acceptance.rule, str(farmer), cause.now, cause.deadline_time)
            event = rules.Accepted(rules.with_fields(acceptance, epoch=cause.now))
            with suppress(Conflict, InputError):  # something that it needs was taken while it waited
                case = change_one(context, case.reservation.id, event, by_rule, transaction)
    return case


def with_accepted(context: Context, case: Case) -> Case:
    """Return a reservation with what the rules of its farmers would accept, once its signers have signed.

    The reservation need not be stored. Nothing is stored, and its state stays.
    """
    farmers, known = rules.unpaid(case)[0], rules_for(context, {each.node_id for each in case.placements})
    if case.state > NextAction.deploy or not (farmers and known.accept_rules):
        return case
    with reading(context, rooms=True) as reader:
        for farmer in farmers:
            if acceptance := _acceptance(context, reader, case, known, farmer, context.deadline_time()):
                case = rules.with_acceptance(case, acceptance)
    return case


def accept_waiting(context: Context, node_ids: Collection[str]) -> list[int]:
    """Apply changed rules to the reservations that wait on some nodes, and return the ids of those that they accept."""
    waiting, accepted = dict[int, KnownEntries](), list[int]()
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
    """Return how the rules of a farmer accept what a reservation asks her for; None if they do not."""
    own = {node_id: rule for node_id, rule in known.accept_rules.items() if known.farmers[node_id] == farmer}
    others, fits = partial(_others, context, reader, case), partial(_fits, context, reader, case, known)
    return rules.acceptance_of(case, farmer, now, rules=own, others=others, fits=fits)


def _others(context: Context, reader: Reader, case: Case) -> Iterator[Case]:
    """Yield the other reservations of the same customer that a rule can have accepted, and that are not ending."""
    for record in reader.find(Filter(states=_STATES, customer_tid=case.reservation.customer_tid)):
        if record.id != case.reservation.id and (other := context.documents.readable(record)):
            yield other


def _fits(
    context: Context, reader: Reader, case: Case, known: KnownEntries, rooms: Mapping[str, rules.Resources]
) -> bool:
    """Return whether the room that a reservation newly takes overbooks none of its nodes."""
    free = free_rooms(context, reader, known) if rooms else {}
    is_counted = case.state < NextAction.deploy and case.holds and case.reservation.id
    for node_id in rooms.keys() & free.keys():
        left = free[node_id] if is_counted else free[node_id].minus(rooms[node_id])
        if any(own and amount < 0 for own, amount in zip(rooms[node_id], left, strict=True)):
            return False
    return True
