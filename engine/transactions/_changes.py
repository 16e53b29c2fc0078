"""Reads reservations, and applies events to them.

Each event is checked and applied in one transaction, against the stored reservation. The document, the queues of the
nodes, the history and the use of a signature are written in the same transaction, so a refused event changes nothing. A
deadline that has passed is an event too, and is applied before any read.
"""

import logging
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from functools import partial

import msgspec

from ... import rules
from ...bcdb import Filter, PrefetchHint, Reader, Record, SignatureUse, Transaction
from ...bcdb._restored import read_unconfirmed_id
from ...errors import Conflict, InputError, Internal, NotFound, PermissionDenied
from ...rules import DeadlinePassed, Gwid, KnownEntries, Purpose, ReservationEvent, ReservationState, Transition
from ...rules.lifecycle import _renewing as renewing
from ...rules.lifecycle._crashing import is_repeated_run
from ...rules.lifecycle._events import CustomerRefused, NodePaused, Resumed
from ...rules.lifecycle._recovering import postpone_due_deletions
from ...rules.reservation._resources import reserves_the_same
from ..allocation._acceptances import find_acceptance, find_waiting_ids, rules_for
from ..allocation._addresses import index_revision
from ..allocation._capacity import update_reserved
from ..allocation._checks import claim
from ..allocation._free_sums import update_free_sums
from ..allocation._names import update_names
from ..balances._book import book_draws
from ..indexes._updates import end_backfill, update_derived
from ..runtime._call import CallActor
from ..runtime._context import Context
from ..runtime._successors import find_successor_id
from ..runtime._tasks import REFUNDS
from ._revisions import note_outcomes

logger = logging.getLogger(__name__)

METADATA = "reservation_metadata"
"""The collection with the customers' own notes, by reservation id."""
HOLD_RELEASED = "hold_released"
"""The call in the history when an unpaid reservation stops holding its capacity, names and ports."""
SUSPENDED = "suspended"
"""The call in the history when a reservation expires, and its grace period begins."""
RETIRED = "node_retired"
"""The call in the history when a reservation is suspended, as its node has retired."""
POSTPONED = "deletion_postponed"
"""The call in the history when expired data is kept, because a restore of the store is not confirmed yet."""
TERMS_COUNTER = "reservation_terms"  # the store's counter that says which `Terms` all reservations have; see `_upgrade`
TERMS_VERSION = 1  # its current value
_BATCH_SIZE = 64
_UNBLOCKING = (Resumed, CustomerRefused, NodePaused, rules.NodeLost, rules.NodeFound)  # a rule can accept more then


class SingleUseSignature(msgspec.Struct, frozen=True):
    """A user's signature that names no purpose, and so is accepted only once (``docs/reference/signatures.md``).

    ``digest`` is the SHA-256 of the signature, ``purpose`` its use in this call.
    """

    tid: int
    digest: bytes
    purpose: Purpose


class ChangeCause(msgspec.Struct, frozen=True):
    """The call, the caller and the time behind a change of a reservation, for its history."""

    call: str  # the name of the call, or ``deadline``
    who: str  # the threebot id or node id of the caller; empty for a deadline
    now: int  # the time, in Unix time
    deadline_time: int = 0  # the time that deadlines follow
    single_use: SingleUseSignature | None = None  # the signature of the call, if it counts only once


class ChangingCall(CallActor):
    """The base of the API actors that change a reservation by applying an event to its state machine."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.actor_inbox.idle = context.store.wake

    def _record(self, reservation_id: int) -> Record:
        """Return the record of a reservation; `NotFound` if there is none."""
        with self._context.store.read() as reader:
            return record_of(reader, reservation_id)

    def _by(self, who: object, single_use: SingleUseSignature | None = None) -> ChangeCause:
        """Return this call as the cause of a change by a signer, a node or the operator."""
        context = self._context
        return ChangeCause(self._call.name, str(who), context.clock(), context.deadline_time(), single_use)

    def _change[T](
        self, reservation_id: int, event: ReservationEvent, cause: ChangeCause, answer: Callable[[ReservationState], T]
    ) -> Future[T]:
        """Apply an event to a reservation, as `change_one` does. Answer as `_submit` does."""
        change = partial(change_one, self._context, reservation_id, event, cause)
        return self._submit(change, answer, cause, reservation_id)

    def _submit[T](
        self,
        change: Callable[[Transaction], ReservationState],
        answer: Callable[[ReservationState], T],
        cause: ChangeCause,
        reservation_id: int = 0,
    ) -> Future[T]:
        """Run a change that returns a reservation, and answer with the result of ``answer`` for it."""
        use = cause.single_use
        tid, digest = (use.tid, use.digest) if use else (0, b"")

        def run(transaction: Transaction) -> T:
            return answer(change(transaction))

        expected = PrefetchHint(reservation_id=reservation_id, tid=tid, digest=digest)
        # ``more`` lets the store batch changes until this actor's inbox is empty.
        return self._context.store.submit(run, origin=self._request.number, expected=expected, more=True)


def change_one(
    context: Context, reservation_id: int, event: ReservationEvent, cause: ChangeCause, transaction: Transaction
) -> ReservationState:
    """Apply an event to a reservation as it is stored now."""
    before = current_case(context, transaction, record_of(transaction, reservation_id), cause.deadline_time)
    use_signature(context, transaction, reservation_id, cause.single_use)
    step = rules.apply(before, event, cause.deadline_time, context.settings)
    if step.changed and (
        rules.is_routine_report(before, step.case, event, cause.deadline_time) or is_repeated_run(before, step, event)
    ):
        transaction.replace(context.documents.record(step.case))
        return step.case
    claim(context, transaction, event, before, step.case, cause.deadline_time)
    case = write_step(context, transaction, step, cause, before=before)
    if step.changed and isinstance(event, _UNBLOCKING) and rules.awaited_farmers(case):
        return accept_stored(context, transaction, case, cause)
    return case


def accept_by_rule(
    context: Context, transaction: Transaction, case: ReservationState, known: KnownEntries, cause: ChangeCause
) -> ReservationState:
    """Apply the rules of the farmers that a stored reservation waits for, and return the updated reservation."""
    if not known.accept_rules:
        return case
    for farmer, _ in rules.awaited_farmers(case):
        acceptance = find_acceptance(context, transaction, case, known, farmer, cause.deadline_time)
        if acceptance is not None:
            by_rule = ChangeCause(acceptance.rule, str(farmer), cause.now, cause.deadline_time)
            event = rules.Accepted(rules.with_fields(acceptance, epoch=cause.now))
            with suppress(Conflict, InputError):  # something that it needs was taken while it waited
                case = change_one(context, case.reservation.id, event, by_rule, transaction)
    return case


def accept_stored(
    context: Context, transaction: Transaction, case: ReservationState, cause: ChangeCause
) -> ReservationState:
    """Do as `accept_by_rule`, and look the rules up first."""
    known = rules_for(context, {placement.node_id for placement in case.placements})
    return accept_by_rule(context, transaction, case, known, cause)


def retry_waiting(
    context: Context, transaction: Transaction, farmer: int, customer: int, cause: ChangeCause
) -> list[int]:
    """Apply a farmer's rules again once a customer has more to spend, and return the ids that they accept."""
    accepted = []
    for reservation_id in find_waiting_ids(context, transaction, farmer, customer, cause.deadline_time):
        case = current_case(context, transaction, record_of(transaction, reservation_id), cause.deadline_time)
        if accept_stored(context, transaction, case, cause) is not case:
            accepted.append(reservation_id)
    _retry_default_renewals(context, transaction, customer, cause.deadline_time)
    return accepted


def _retry_default_renewals(context: Context, transaction: Transaction, customer: int, now: int) -> None:
    """Make the renewals due that a customer's balances did not pay. An app may not last until its next attempt."""
    running = Filter(customer_tid=customer, states=(int(rules.NextAction.deploy),))
    for case in filter(None, map(context.documents.readable, list(transaction.find(running)))):
        if renewing.is_default_renewal(case) and renewing.get_renewal(case).refusal:
            transaction.replace(context.documents.record(renewing.retry_renewal(case, now)))


def change_each(context: Context, reservation_ids: list[int], event: ReservationEvent, cause: ChangeCause) -> None:
    """Apply an event to many reservations, in batches. Skip those that refuse it, or are damaged."""

    def change(batch: list[int], transaction: Transaction) -> None:
        for reservation_id in batch:
            with suppress(Conflict, Internal):
                change_one(context, reservation_id, event, cause, transaction)

    for batch in in_parts(reservation_ids):
        context.store.write(partial(change, batch))


def current_case(context: Context, transaction: Transaction, record: Record, now: int) -> ReservationState:
    """Return a stored reservation, after any deadline that has passed at the `Context.deadline_time` ``now``."""
    case = context.documents.case(record)
    if not 0 < record.deadline <= now:
        return case
    for _ in case.running_farmers():  # each part can need a request of its own
        if 0 < renewing.compute_renewal_time(case) <= now:
            case = _renew(context, transaction, case, now)
    if record.id <= read_unconfirmed_id(transaction):
        postponed = postpone_due_deletions(case, now)
        cause = ChangeCause(POSTPONED, "", context.clock())
        case = write_step(
            context, transaction, Transition(postponed, changed=postponed is not case), cause, before=case
        )
    step = rules.apply(case, DeadlinePassed(), now)
    call = "deadline"
    if step.case.terms.is_released != case.terms.is_released:
        call = HOLD_RELEASED
    elif step.case.terms.suspensions != case.terms.suspensions:
        call = RETIRED
    elif set(step.case.terms.suspended) - set(case.terms.suspended):
        call = SUSPENDED
    return write_step(context, transaction, step, ChangeCause(call, "", context.clock()), before=case)


def _renew(context: Context, transaction: Transaction, case: ReservationState, now: int) -> ReservationState:
    """Request the renewal that is due, and apply the farmers' rules. After an outage, it still precedes the expiry."""
    event = renewing.make_renewal(case, now, context.clock())
    in_time = min(now, rules.next_stop(case) - 1)
    cause = ChangeCause(event.name, "", context.clock(), in_time)
    if successor_id := find_successor_id(context.documents, transaction, case):
        return _refuse_renewal(context, transaction, case, f"reservation {successor_id} has replaced it", now)
    try:
        step = rules.apply(case, event, in_time, context.settings)
        claim(context, transaction, event, case, step.case, in_time)
    except (Conflict, InputError, PermissionDenied) as error:
        return _refuse_renewal(context, transaction, case, error.message, now)
    due = renewing.list_due_farmers(case, now)
    if renewing.is_default_renewal(case):
        from ..balances._forecast import explain_shortfall  # only grids with balances load it

        for farmer in sorted(renewing.list_hosting_farmers(case).intersection(due)):
            if reason := explain_shortfall(context, transaction, step.case, farmer, now):
                return _refuse_renewal(context, transaction, case, reason, now)
    replaces_extension = set(due) <= set(renewing.list_awaited_by_extension(case))
    if replaces_extension and not _starts(context, transaction, step.case, due, now):
        return _refuse_renewal(context, transaction, case, "an extension of its customer waits for payment", now)
    return accept_stored(context, transaction, write_step(context, transaction, step, cause, before=case), cause)


def _starts(context: Context, reader: Reader, case: ReservationState, farmers: list[int], now: int) -> bool:
    """Return whether the rule of any of some farmers would accept the latest request at once."""
    known = rules_for(context, {placement.node_id for placement in case.placements})
    awaited = [farmer for farmer, _ in rules.awaited_farmers(case) if farmer in farmers]
    return any(find_acceptance(context, reader, case, known, farmer, now) for farmer in awaited)


def _refuse_renewal(
    context: Context, transaction: Transaction, case: ReservationState, reason: str, now: int
) -> ReservationState:
    """Store why a renewal is not possible. Only the first refusal in a row enters the history, and is notified."""
    refused = renewing.note_refusal(case, reason, now)
    if renewing.get_renewal(case).refusal:
        transaction.replace(context.documents.record(refused))
        return refused
    return write_step(
        context, transaction, Transition(refused), ChangeCause("renewal_refused", "", context.clock()), before=case
    )


def use_signature(
    context: Context, transaction: Transaction, reservation_id: int, single_use: SingleUseSignature | None
) -> None:
    """Store the use of a single-use signature, even if the signer was counted before."""
    if single_use is None:
        return
    use = SignatureUse(reservation_id, str(single_use.purpose))
    used = transaction.signature_use(single_use.tid, single_use.digest)
    if used is None:
        transaction.use_signature(single_use.tid, single_use.digest, use)
    elif used != use and (context.settings.unbound_signatures != "accept" or used.reservation_id != reservation_id):
        raise replayed(used)


def replayed(used: SignatureUse, *, path: str = "signature") -> Conflict:
    """Return the error for a single-use signature that was used for something else."""
    return Conflict(
        f"this signature was used for {used.purpose} of reservation {used.reservation_id} already, and one that does "
        "not name its purpose counts only once: make a bound signature, which names purpose and reservation",
        path=path,
    )


def write_step(
    context: Context, transaction: Transaction, step: Transition, cause: ChangeCause, *, before: ReservationState | None
) -> ReservationState:
    """Write the result of an event: the document, the queues, the history. Return the new reservation.

    If money goes back to a balance, this can change the customer's other reservations, too.
    """
    case = step.case
    reservation_id = step.case.reservation.id
    if not step.changed:
        return case
    record = context.documents.record(case)
    if before is None:
        transaction.insert(record)
    else:
        transaction.replace(record)
    if case.is_over and rules.refunds_of(case):
        transaction.put_document(REFUNDS, reservation_id, b"")
    elif case.terms.repaid:
        transaction.delete_document(REFUNDS, reservation_id)
    for node_id, workload_id in step.enqueue:
        transaction.enqueue(node_id, reservation_id, workload_id)
    for node_id, workload_id in step.dequeue:
        transaction.dequeue(node_id, reservation_id, workload_id)
    if before is not None and case.terms.changes:
        note_outcomes(transaction, before, case)
    _update_claims(context, transaction, before, case)
    update_derived(transaction, before, case)
    if case.terms.sites or (before and before.terms.sites):
        update_names(transaction, before, case, cause.now)
    entry = context.documents.history.encode(
        epoch=cause.now,
        call=cause.call,
        who=cause.who,
        from_state="" if before is None else before.state.name,
        to_state=case.state.name,
    )
    transaction.append_history(reservation_id, entry)
    return _update_balances(context, transaction, before, case, cause) if before else case


def _update_claims(
    context: Context, transaction: Transaction, before: ReservationState | None, after: ReservationState
) -> None:
    """Update the sums of capacity, and the index of addresses."""
    if before is None:
        update_reserved(context, transaction, None, after)
    elif not reserves_the_same(before, after):
        update_reserved(context, transaction, before, after)
        update_free_sums(transaction, before, after)
        if after.revision != before.revision:
            index_revision(transaction, after)


def _update_balances(
    context: Context, transaction: Transaction, before: ReservationState, after: ReservationState, cause: ChangeCause
) -> ReservationState:
    """Book the draws of a stored change, and spend what goes back on what waits. Return the reservation after that."""
    raised = book_draws(transaction, before, after)
    if not raised:
        return after
    cause = rules.with_fields(cause, deadline_time=context.deadline_time())
    for key in raised:
        retry_waiting(context, transaction, key.farmer_tid, key.customer_tid, cause)
    return context.documents.case(record_of(transaction, after.reservation.id))


def write_new(
    context: Context, transaction: Transaction, opened: Transition, cause: ChangeCause, metadata: str
) -> ReservationState:
    """Write a new reservation with the next id, and an epoch that never falls. Return it as stored.

    A single-use signature of the cause must not have been used yet.
    """
    number = transaction.number("reservation") + 1
    epoch = max(transaction.number("epoch"), cause.now)
    if number == 1:  # not before, as only an empty store takes an archive
        transaction.raise_number(TERMS_COUNTER, TERMS_VERSION)
        end_backfill(transaction)
    case = opened.case.with_reservation(rules.with_fields(opened.case.reservation, id=number, epoch=epoch))
    if (signature := cause.single_use) is not None:
        use = SignatureUse(case.reservation.id, str(signature.purpose))
        transaction.use_signature(signature.tid, signature.digest, use)
    if metadata:
        transaction.put_document(METADATA, case.reservation.id, metadata.encode())
    return write_step(context, transaction, msgspec.structs.replace(opened, case=case), cause, before=None)


def record_of(reader: Reader, reservation_id: int) -> Record:
    """Return the record of a reservation; `NotFound` if there is none."""
    if reservation_id < 1:
        raise InputError(f"must be 1 or more, not {reservation_id}", path="reservation_id")
    record = reader.get(reservation_id)
    if record is None:
        message = f"there is no reservation {reservation_id}"
        raise NotFound(message, path="reservation_id", next_step="reservation list")
    return record


def case_of(context: Context, reader: Reader, gwid: Gwid, *, path: str) -> ReservationState:
    """Return the reservation of a workload; `NotFound` if there is none."""
    record = reader.get(gwid.reservation_id)
    case = None if record is None else context.documents.case(record)
    if case is None or all(placement.workload_id != gwid.workload_id for placement in case.placements):
        raise NotFound(f"there is no workload {rules.format_gwid(*gwid)}", path=path, next_step="workload list")
    return case


def expire_due(context: Context) -> int:
    """Apply all due deadlines, and return how many reservations changed their state.

    Calls that read do this first, and the host does it regularly.
    """
    now = context.deadline_time()
    with context.store.read() as reader:
        due = list(reader.due(now))
    return sum(context.store.write(partial(expire, context, part, now)) for part in in_parts(due))


def in_parts(reservation_ids: list[int]) -> list[list[int]]:
    """Split reservation ids into batches that are small enough for one transaction."""
    return [reservation_ids[start : start + _BATCH_SIZE] for start in range(0, len(reservation_ids), _BATCH_SIZE)]


def expire(context: Context, reservation_ids: list[int], now: int, transaction: Transaction) -> int:
    """Apply the deadlines of some reservations, and return how many changed their state."""
    moved = 0
    for reservation_id in reservation_ids:
        record = transaction.get(reservation_id)
        if record is None or not 0 < record.deadline <= now:
            continue
        try:
            current_case(context, transaction, record, now)
            moved += 1
        except Internal:
            # Otherwise it would be due again at every read, and slow down all calls.
            logger.exception("the deadline of reservation %d is removed: its document cannot be read", reservation_id)
            transaction.replace(msgspec.structs.replace(record, deadline=0))
    return moved
