"""Asks a farmer's accept rules about a reservation, with what the store knows of capacity and balances."""

from collections.abc import Collection, Mapping
from decimal import Decimal
from functools import partial

from ... import rules
from ...bcdb import Filter, Reader
from ...rules import KnownEntries, NextAction, ReservationState
from ...rules.lifecycle._accept_rules import sum_credit
from ...rules.money._draws import BalanceKey, compare_draws
from ..balances._book import read_balance
from ..runtime._context import Context
from ._capacity import free_capacity
from ._free_sums import sum_other_free_resources

_NOTHING_KNOWN = KnownEntries()


def rules_for(context: Context, node_ids: Collection[str]) -> KnownEntries:
    """Return what `find_acceptance` needs to know about nodes; nothing if their farms have no rules."""
    return context.parties((), node_ids) if context.nodes.accept_rules_of(node_ids) else _NOTHING_KNOWN


def find_waiting_ids(context: Context, reader: Reader, farmer: int, customer: int, now: int) -> list[int]:
    """Return a customer's reservations that wait for a farmer: extensions by their ends, and then the oldest."""
    extensions = []
    others = []
    states = (int(NextAction.pay), int(NextAction.deploy))
    for record in reader.find(Filter(customer_tid=customer, states=states)):
        case = context.documents.readable(record)
        asked = dict(rules.awaited_farmers(case)) if case else {}
        if case is None or farmer not in asked:
            continue
        if 0 < record.deadline <= now and compare_draws(case, rules.apply(case, rules.DeadlinePassed(), now).case):
            continue  # its deadline returns money, which causes another retry; nesting those could exhaust the stack
        if asked[farmer]:
            extensions.append((case.end_of(farmer), record.id))
        else:
            others.append(record.id)
    return [reservation_id for _, reservation_id in sorted(extensions)] + others


def find_acceptance(
    context: Context,
    reader: Reader,
    case: ReservationState,
    known: KnownEntries,
    farmer: int,
    now: int,
    *,
    is_covered: bool | None = None,
) -> rules.AutoAcceptance | None:
    """Return a farmer's acceptance of what a reservation asks her for; None if her rules do not accept it."""
    own = {node_id: rule for node_id, rule in known.accept_rules.items() if known.farmers[node_id] == farmer}
    others = partial(sum_other_free_resources, context, reader, case, farmer)
    fits = partial(_fits, context, reader, case, known)
    balance_of = partial(read_amount, reader)
    return rules.decide_acceptance(
        case,
        farmer,
        now,
        rules=own,
        others=others,
        fits=fits,
        balance_of=balance_of,
        other_credit=partial(_sum_other_credit, context, reader, case, farmer),
        paused=[node_id for node_id, offer in known.availability.items() if offer.paused],
        tariffs=known.tariffs,
        is_covered=is_covered,
    )


def _sum_other_credit(context: Context, reader: Reader, case: ReservationState, farmer: int, currency: str) -> Decimal:
    """Return what a customer owes a farmer for the customer's other reservations, also for those that have ended."""
    total = Decimal(0)
    for record in reader.find(Filter(customer_tid=case.reservation.customer_tid)):
        other = context.documents.readable(record) if record.id != case.reservation.id else None
        if other and farmer in other.farmers:
            total += sum_credit(other, farmer, currency)
    return total


def read_amount(reader: Reader, key: BalanceKey) -> Decimal | None:
    """Return the amount of a balance; None before its first deposit."""
    balance = read_balance(reader, key)
    return balance.amount if balance else None


def _fits(
    context: Context, reader: Reader, case: ReservationState, known: KnownEntries, added: Mapping[str, rules.Resources]
) -> bool:
    """Return whether the capacity that a reservation adds overbooks none of its nodes."""
    free = free_capacity(context, reader, known) if added else {}
    is_counted = case.state < NextAction.deploy and case.holds and case.reservation.id
    for node_id in added.keys() & free.keys():
        left = free[node_id] if is_counted else free[node_id].minus(added[node_id])
        if any(own and amount < 0 for own, amount in zip(added[node_id], left, strict=True)):
            return False
    return True
