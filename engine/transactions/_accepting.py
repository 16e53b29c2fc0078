"""Previews what farmers' accept rules would start, and applies them again (``docs/prices.md``)."""

from collections.abc import Collection
from contextlib import suppress
from functools import partial

from ... import rules
from ...bcdb import Filter, Transaction
from ...errors import Conflict
from ...rules import KnownEntries, NextAction, ReservationState
from ...rules.lifecycle._accept_rules import list_lenders
from ...rules.lifecycle._events import CreditDrawn
from ...rules.money._bills import ACCEPTED_AS_PREPAID
from ...rules.money._draws import are_covered, compare_draws
from ..allocation._acceptances import find_acceptance, read_amount, rules_for
from ..runtime._context import Context
from ._changes import ChangeCause, accept_by_rule, current_case, in_parts, record_of, retry_waiting, write_step
from ._reading import reading

_STATES = (int(NextAction.pay), int(NextAction.deploy))


def with_accepted(context: Context, case: ReservationState) -> ReservationState:
    """Preview what the farmers' rules would accept of a reservation, once its signers have signed.

    The reservation need not be stored. Nothing is stored, and its state stays.
    """
    farmers = rules.list_unpaid_farmers(case)
    known = rules_for(context, {each.node_id for each in case.placements})
    if case.state > NextAction.deploy or not (farmers and known.accept_rules):
        return case
    with reading(context, sums=True) as reader:
        for farmer in farmers:
            if acceptance := find_acceptance(context, reader, case, known, farmer, context.deadline_time()):
                case = rules.add_acceptance(case, acceptance)
    return case


def reuse_credit(
    context: Context, transaction: Transaction, case: ReservationState, cause: ChangeCause
) -> ReservationState:
    """Start what has waited beyond a limit of credit, after a confirmed payment. Return the paid reservation."""
    lenders = list_lenders(case)
    if not lenders:
        return case
    farm_rules = context.nodes.accept_rules_of({placement.node_id for placement in case.placements})
    if not any(rule.credit for rule in farm_rules.values()):
        return case
    for farmer in lenders:
        retry_waiting(context, transaction, farmer, case.reservation.customer_tid, cause)
    return context.documents.case(record_of(transaction, case.reservation.id))


def spend_deposit(
    context: Context, transaction: Transaction, farmer: int, customer: int, cause: ChangeCause
) -> list[int]:
    """Pay from a balance that has risen: first what waits, and then what runs on credit. Return the started ids."""
    started = retry_waiting(context, transaction, farmer, customer, cause)
    for number in list(transaction.find_ids(Filter(customer_tid=customer, states=(int(NextAction.deploy),)))):
        case = context.documents.readable(record_of(transaction, number))
        if case and farmer in case.farmers and draw_credit(context, transaction, case, cause) is not case:
            started += retry_waiting(context, transaction, farmer, customer, cause)  # the draw can free credit
    return started


def draw_credit(
    context: Context, transaction: Transaction, case: ReservationState, cause: ChangeCause
) -> ReservationState:
    """Pay a stored reservation's bills on credit from the balances that cover them, oldest first, and return it."""
    periods = [bill.period for bill in rules.list_bills(case) if bill.period.state is rules.PaymentState.credit]
    for period in dict.fromkeys(periods):
        nodes = case.nodes_of(period.farmer) - case.lost_nodes()
        known = rules_for(context, nodes)
        offering = {node_id for node_id, rule in known.accept_rules.items() if rule.prepaid}
        if nodes - offering or set(known.farmers.values()) != {period.farmer}:
            continue
        acceptance = rules.AutoAcceptance(period.farmer, period.number, ACCEPTED_AS_PREPAID, cause.now)
        with suppress(Conflict):  # it has ended
            step = rules.apply(case, CreditDrawn(acceptance, period.revision), cause.deadline_time)
            if are_covered(compare_draws(case, step.case), partial(read_amount, transaction)):
                by_rule = ChangeCause(acceptance.rule, str(period.farmer), cause.now, cause.deadline_time)
                case = write_step(context, transaction, step, by_rule, before=case)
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
    cause = ChangeCause("", "", context.clock(), context.deadline_time())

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
