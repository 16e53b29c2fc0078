"""The texts and outcomes of revisions. They are stored separately, as each result rewrites its reservation."""

from collections.abc import Iterator, Mapping

import msgspec

from ... import rules
from ...bcdb import Reader, Transaction
from ...bcdb.tables._records import HOST_PREFIX
from ...rules import ReservationState, ResultState, WorkloadDiff

REVISIONS = "reservation_revision"
"""The collection, by reservation id and number."""
KEPT = 100
"""How many of the last revisions of a reservation are kept, beside the first and the current one."""
_OWN_WRITES = f"{HOST_PREFIX}revision_writes"  # an empty collection, whose version rises with that of `REVISIONS`


class SignedRevision(msgspec.Struct, frozen=True, omit_defaults=True):
    """A stored revision of a reservation: the JSON text that its customer signed, its diff and its outcome."""

    number: int
    epoch: int  # when its customer signed it
    json: str = ""  # empty for the first, which the reservation has
    signature: str = ""  # of its customer
    plan: tuple[WorkloadDiff, ...] = ()
    since: int = 0  # when it took effect; 0 for the first, and if it never did
    outcome: str = ""  # empty while it waits or is the current one
    reason: str = ""  # why a farmer declined it
    digests: Mapping[int, str] = {}  # of the images that ran, by workload id


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(SignedRevision).decode


def store_revision(transaction: Transaction, case: ReservationState, revision: SignedRevision) -> None:
    """Store the text of a new revision, and forget an old one."""
    _put(transaction, case, revision)
    if (old := revision.number - KEPT) > 1 and old != case.revision:
        _forget(transaction, case, old, revision.epoch)


def _forget(transaction: Transaction, case: ReservationState, number: int, now: int) -> None:
    """Delete the text of a revision, unless a farmer needs it to confirm a payment that is on credit."""
    on_credit = (payment for payment in rules.payments_of(case, now) if payment.state is rules.PaymentState.credit)
    if not any(payment.revision == number for payment in on_credit):
        transaction.delete_document(REVISIONS, _key(case, number))


def note_outcomes(transaction: Transaction, before: ReservationState, after: ReservationState) -> None:
    """Store the outcome of each revision that stopped waiting, or stopped being the current one."""
    changes = rules.get_changes(after)
    waiting = before.proposal
    if after.revision != before.revision:
        outcome = rules.outcome_of(before).replace("starting", "unfinished")
        _note(transaction, after, before.revision, outcome=outcome, digests=_digests(before))
        _note(transaction, after, after.revision, since=changes.since)
        if 1 < before.revision <= changes.latest - KEPT:
            _forget(transaction, after, before.revision, changes.since)
    if waiting and waiting.number not in (after.revision, after.proposal.number if after.proposal else 0):
        if changes.declined:
            _note(transaction, after, waiting.number, outcome="declined", reason=changes.declined.reason)
        else:
            outcome = "replaced" if changes.latest > waiting.number else "withdrawn"
            _note(transaction, after, waiting.number, outcome=outcome)


def revisions_of(reader: Reader, case: ReservationState, numbers: list[int]) -> Iterator[SignedRevision]:
    """Yield the revisions with some numbers, if they are still stored, each with its current outcome."""
    stored = reader.get_documents(REVISIONS, [_key(case, number) for number in numbers])
    for number in numbers:
        if (body := stored.get(_key(case, number))) or number == 1:
            yield as_of(case, _decode(body) if body else SignedRevision(1, case.reservation.epoch))


def as_of(case: ReservationState, revision: SignedRevision) -> SignedRevision:
    """Return a revision with what its reservation knows about it."""
    if revision.number == 1:
        revision = rules.with_fields(
            revision, json=case.reservation.json, signature=case.reservation.customer_signature
        )
    if revision.number == case.revision:
        since = case.terms.changes.since if case.terms.changes else 0
        return rules.with_fields(revision, since=since, outcome=rules.outcome_of(case), digests=_digests(case))
    if case.proposal and revision.number == case.proposal.number:
        return rules.with_fields(revision, outcome="waiting")
    return revision


def _digests(case: ReservationState) -> dict[int, str]:
    """Return the image digests of the containers that run the current revision."""
    ok = [
        (each, rules.report_of(result)) for each, result in case.reports() if result and result.state == ResultState.ok
    ]
    settled = [(each, report) for each, report in ok if not (report.reverted or case.stamp_of(*each.row).is_pending)]
    return {each.workload_id: report.image_digest for each, report in settled if report.image_digest}


def _note(transaction: Transaction, case: ReservationState, number: int, **fields: object) -> None:
    body = transaction.document(REVISIONS, _key(case, number))
    if body or number == 1:
        revision = _decode(body) if body else SignedRevision(1, case.reservation.epoch)
        _put(transaction, case, rules.with_fields(revision, **fields))


def _put(transaction: Transaction, case: ReservationState, revision: SignedRevision) -> None:
    transaction.put_document(REVISIONS, _key(case, revision.number), _encode(revision))
    transaction.raise_version(_OWN_WRITES)


def count_foreign_writes(reader: Reader) -> int:
    """Return a number that changes when a version without the index of addresses stores a revision."""
    return reader.version(REVISIONS) - reader.version(_OWN_WRITES)


def _key(case: ReservationState, number: int) -> str:
    return f"{case.reservation.id}-{number}"
