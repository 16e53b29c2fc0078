"""Migrates the terms of reservations and the claims of names of earlier versions. Runs at the first start."""

import logging
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import islice

from ... import rules
from ...bcdb import Change, Filter, Transaction
from ...errors import Overloaded, Unavailable
from ...rules import ReservationState
from ..allocation._names import NAMES_BY_GATEWAY, migrate_names
from ..balances._references import needs_seed, seed_references
from ..indexes._ledger import update_ledger
from ..runtime._context import Context
from ..runtime._tasks import REFUNDS
from ._changes import TERMS_COUNTER, TERMS_VERSION, record_of

logger = logging.getLogger(__name__)

_BATCH = 1000
_NAMES_COUNTER = "public_names_migrated"  # 1 once that is done


def upgrade_reservations(context: Context) -> None:
    """Upgrade all reservations, unless that is done. A store that refuses changes is upgraded at a later start.

    An interrupted upgrade begins again, and several servers can run it at once.
    """
    with context.store.read() as reader:
        newest = reader.number("reservation")
        lacks_terms = reader.number(TERMS_COUNTER) < TERMS_VERSION
        has_old_names = any(islice(reader.documents(NAMES_BY_GATEWAY), 1)) and not reader.number(_NAMES_COUNTER)
        lacks_seed = needs_seed(reader)
    with suppress(Overloaded, Unavailable):
        if lacks_seed:
            context.store.write(seed_references)
        if newest and lacks_terms:
            _change_all(context, newest, partial(_change_for, context))
            context.store.write(lambda transaction: transaction.raise_number(TERMS_COUNTER, TERMS_VERSION))
        if has_old_names:
            _change_all(context, newest, lambda case: partial(migrate_names, case=case) if case.terms.sites else None)
            context.store.write(lambda transaction: transaction.raise_number(_NAMES_COUNTER, 1))


def _change_all(context: Context, newest: int, change_for: Callable[[ReservationState], Change[None] | None]) -> None:
    """Write the change that each reservation up to the id ``newest`` needs, in batches."""
    with context.store.read() as reader:
        stored = sum(reader.totals().values())  # a restore skips ids
    if stored > 10 * _BATCH:
        logger.warning("upgrading %d reservations, which takes a minute or two for a million", stored)
    after = 0
    while after < newest:
        with context.store.read() as reader:
            records = list(islice(reader.find(Filter(from_id=after + 1)), _BATCH))
        cases = [case for case in map(context.documents.readable, records) if case]
        if changes := [change for case in cases if (change := change_for(case))]:
            context.store.write(partial(_run, changes))
        after = records[-1].id if records else newest


def _run(changes: list[Change[None]], transaction: Transaction) -> None:
    for change in changes:
        change(transaction)


def _change_for(context: Context, case: ReservationState) -> Change[None] | None:
    """Return what a reservation needs; None for nothing."""
    terms = case.terms
    nodes = {each.node_id for each in case.placements}
    added = dict[str, object]()
    former = list[tuple[int, str]]()
    if not case.is_over and len(case.farmers) > 1 and not terms.owners:
        added["owners"] = _owners(context, case, nodes)
    holds_until = context.deadline_time() + context.settings.unpaid_hold
    if case.state in rules.SIGNING and not terms.holds_until and rules.next_deadline(case) > holds_until:
        added["holds_until"] = holds_until
    if terms.prices and not terms.rates:
        known = context.parties((), nodes)
        added["rates"] = rules.recover_rates(case, known.tariffs)
        farms = {node_id: tariff.farm_id for node_id, tariff in known.tariffs.items()}
        for price in terms.prices:
            if price.farm_id not in farms.values():  # its nodes may have left it, and its lists go by nodes
                former += [(price.farm_id, node_id) for node_id in case.nodes_of(price.farmer_tid)]
    if not added and not (case.is_over and rules.refunds_of(case)):
        return None
    return partial(_store, context, case.reservation.id, added, former)


def _store(
    context: Context, number: int, added: dict[str, object], former: list[tuple[int, str]], transaction: Transaction
) -> None:
    case = context.documents.case(record_of(transaction, number)).with_terms(**added)
    transaction.replace(context.documents.record(case))
    update_ledger(transaction, case)
    if case.is_over and rules.refunds_of(case):
        transaction.put_document(REFUNDS, number, b"")
    for farm_id, node_id in former:
        context.nodes.note_former_node(transaction, farm_id, node_id)


def _owners(context: Context, case: ReservationState, nodes: set[str]) -> dict[str, int]:
    """Return the farmer of each node. One that was sold counts for a farmer of the reservation who has no other."""
    known = {node_id: tid for node_id, tid in context.nodes.farmers_of(nodes).items() if tid in case.farmers}
    others = [tid for tid in case.farmers if tid not in known.values()] or case.farmers
    return {node_id: known.get(node_id, others[0]) for node_id in nodes}
