"""The base class of the calls that sign."""

from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from typing import Any, cast

from ... import rules
from ...bcdb import Record, Transaction
from ...errors import NotFound, PermissionDenied
from ..allocation._acceptances import rules_for
from ..runtime._context import Context
from ..runtime._declaration import Access
from ._accepting import reuse_credit
from ._changes import ChangeCause, ChangingCall, SingleUseSignature, accept_by_rule, change_one
from ._revisions import SignedRevision, revisions_of

_BEFORE_FARMERS = (
    rules.Purpose.customer,
    rules.Purpose.provision,
    rules.Purpose.extend,
    rules.Purpose.renew,
    rules.Purpose.change,
)
_PAYMENTS = (rules.Purpose.farmer, rules.Purpose.extend_paid, rules.Purpose.change_paid)


class SigningCall(ChangingCall):
    """The base of the actors that take a signature for a reservation, verify and count it, and reply who is missing."""

    _access = Access.anybody
    _blocks = {  # noqa: RUF012 - as the base has it
        "in": """\
reservation_id = (I)   # the reservation
tid = (I)              # the threebot id of the signer
signature = (S)        # made with the signer's private key, 128 hex digits""",
        "out": """\
next_action = "create,sign,pay,deploy,delete,invalid,deleted" (E)   # the state of the reservation
signed = (LI)    # the threebot ids of those who have signed
needed = (I)     # how many signatures are needed
missing = (LI)   # the threebot ids of those who can still sign; empty if enough have signed""",
    }

    def _verify_signature(self, record: Record, purpose: rules.Purpose, tid: int, signature: str) -> ChangeCause:
        """Verify a signature. This needs no transaction, as the signed text never changes."""
        context = self._context
        key = context.key_of(tid)
        text = context.documents.signed_text(record)
        forms = rules.accepted_forms(purpose, context.settings)
        verification = rules.verify(
            key, signature, json=text, purpose=purpose, reservation_id=record.id, tid=tid, forms=forms
        )
        if not verification:
            raise PermissionDenied(f"the signature is refused: {verification.reason}", path="signature")
        return self._by(tid, SingleUseSignature(tid, verification.digest, purpose) if verification.single_use else None)

    def _make_entry(self, tid: int, signature: str, cause: ChangeCause) -> rules.Signature:
        """Return a signature as a reservation lists it."""
        entry = self._context.documents.signature.type(tid=tid, signature=signature, epoch=cause.now)
        return cast("rules.Signature", entry)

    def _sign(
        self, record: Record, event: rules.ReservationEvent, purpose: rules.Purpose, cause: ChangeCause
    ) -> Future[object]:
        """Apply a verified signature. If farmers are asked next, their rules can accept it in the same transaction."""
        context = self._context
        known = rules_for(context, record.node_ids) if purpose in _BEFORE_FARMERS else None

        def change(transaction: Transaction) -> rules.ReservationState:
            case = change_one(context, record.id, event, cause, transaction)
            if purpose in _PAYMENTS:
                return reuse_credit(context, transaction, case, cause)
            return accept_by_rule(context, transaction, case, known, cause) if known else case

        return self._submit(change, self._progress(purpose), cause, record.id)

    def _answer_revision(
        self, purpose: rules.Purpose, record: Record, number: int, tid: int, signature: str, reason: str = ""
    ) -> Future[object]:
        """Verify a signature of a revision, then count it in one transaction."""
        context = self._context
        with context.store.read() as reader:
            revision = (
                next(revisions_of(reader, context.documents.case(record), [number]), None) if number > 1 else None
            )
        if revision is None:
            message = f"reservation {record.id} has no revision {number}"
            raise NotFound(message, path="number", next_step=f"reservation history {record.id}")
        if not (verification := verify_revision(context, record.id, revision, purpose, tid, signature)):
            raise PermissionDenied(f"the signature is refused: {verification.reason}", path="signature")
        cause = self._by(tid)
        event = rules.RevisionAnswered(purpose, rules.Approval(tid, number, signature, cause.now, reason))
        return self._sign(record, event, purpose, cause)

    def _progress(self, purpose: rules.Purpose, *, decided: bool = False) -> Callable[[rules.ReservationState], object]:
        """Return a function that makes the answer of a signing call. ``decided`` leaves out who can still sign."""
        new: Any = self._output.type
        states = type(new().next_action)

        def answer(case: rules.ReservationState) -> object:
            counted = rules.quorum(case, purpose)
            missing = [] if decided else [*counted.missing]
            return new(next_action=states(case.state), signed=[*counted.signed], needed=counted.needed, missing=missing)

        return answer


def verify_revision(
    context: Context, reservation_id: int, revision: SignedRevision, purpose: rules.Purpose, tid: int, signature: str
) -> rules.Verification:
    """Verify a user's signature over the text and the number of a revision. Only the bound form counts."""
    verify = partial(rules.verify, context.key_of(tid), signature, json=revision.json, purpose=purpose, tid=tid)
    return verify(reservation_id=reservation_id, forms=("bound",), number=revision.number)
