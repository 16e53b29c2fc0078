"""The calls that sign a reservation or an extension, and the customer's calls for retries and refunds."""

from collections.abc import Callable, Iterator
from concurrent.futures import Future
from functools import partial
from typing import Any, cast

from .. import rules
from ..bcdb import Record, Transaction
from ..errors import Conflict, NotFound, PermissionDenied
from .claims._acceptances import rules_for
from .reporting_calls import StateCall, stored_line
from .runtime._access import Access, Role
from .runtime._context import Context
from .transactions._accepting import reuse_credit
from .transactions._changes import Cause, ChangingCall, SingleUse, accept_by_rule, case_of, change_one
from .transactions._revisions import Revision, revisions_of

_BEFORE_FARMERS = (
    rules.Purpose.customer,
    rules.Purpose.provision,
    rules.Purpose.extend,
    rules.Purpose.renew,
    rules.Purpose.change,
)
_PAYMENTS = (rules.Purpose.farmer, rules.Purpose.extend_paid, rules.Purpose.change_paid)


class SigningCall(ChangingCall):
    """The base of the calls: verifies a signature, counts it, and answers who can still sign."""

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

    def _verified(self, record: Record, purpose: rules.Purpose, tid: int, signature: str) -> Cause:
        """Verify a signature. This needs no transaction, as the signed text never changes."""
        context = self._context
        key = context.key_of(tid)
        text = context.documents.signed_text(record)
        forms = rules.accepted_forms(purpose, context.settings)
        found = rules.verify(key, signature, json=text, purpose=purpose, reservation_id=record.id, tid=tid, forms=forms)
        if not found:
            raise PermissionDenied(f"the signature is refused: {found.reason}", path="signature")
        return self._by(tid, SingleUse(tid, found.digest, purpose) if found.single_use else None)

    def _count_signature(
        self,
        event: type[rules.ProvisionSigned | rules.FarmerSigned | rules.DeleteSigned],
        reservation_id: int,
        tid: int,
        signature: str,
    ) -> Future[object]:
        """Verify the signature of a signer, then count it in one transaction."""
        record = self._record(reservation_id)
        cause = self._verified(record, event.purpose, tid, signature)
        entry = self._context.documents.signature.type(tid=tid, signature=signature, epoch=cause.now)
        return self._sign(record, event(tid, cast("rules.Signature", entry)), event.purpose, cause)

    def _sign(self, record: Record, event: rules.Event, purpose: rules.Purpose, cause: Cause) -> Future[object]:
        """Apply a verified signature. If farmers are asked next, their rules can accept it in the same transaction."""
        context = self._context
        known = rules_for(context, record.node_ids) if purpose in _BEFORE_FARMERS else None

        def change(transaction: Transaction) -> rules.Case:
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
        if not (found := verify_revision(context, record.id, revision, purpose, tid, signature)):
            raise PermissionDenied(f"the signature is refused: {found.reason}", path="signature")
        cause = self._by(tid)
        event = rules.RevisionAnswered(purpose, rules.Answer(tid, number, signature, cause.now, reason))
        return self._sign(record, event, purpose, cause)

    def _progress(self, purpose: rules.Purpose, *, decided: bool = False) -> Callable[[rules.Case], object]:
        """Return a function that makes the answer of a signing call. ``decided`` leaves out who can still sign."""
        new: Any = self._output.type
        states = type(new().next_action)

        def answer(case: rules.Case) -> object:
            counted = rules.quorum(case, purpose)
            missing = [] if decided else [*counted.missing]
            return new(next_action=states(case.state), signed=[*counted.signed], needed=counted.needed, missing=missing)

        return answer


def verify_revision(
    context: Context, reservation_id: int, revision: Revision, purpose: rules.Purpose, tid: int, signature: str
) -> rules.Verification:
    """Verify a user's signature over the text and the number of a revision. Only the bound form counts."""
    verify = partial(rules.verify, context.key_of(tid), signature, json=revision.json, purpose=purpose, tid=tid)
    return verify(reservation_id=reservation_id, forms=("bound",), number=revision.number)


class SignCustomer(SigningCall):
    """Add the customer's signature to a reservation that was registered without one.

    Signing again succeeds and changes nothing.

    Errors: ``not_found`` if there is no such reservation; ``permission`` if the signature does not verify, or ``tid``
    is not the customer; ``conflict`` if the reservation does not wait for it, the signature was used for something
    else, or another reservation has taken the name or a port of its network.

    ```in
    reservation_id = (I)   # the reservation
    signature = (S)        # made with the customer's private key, 128 hex digits
    tid = (I)              # the threebot id of the customer; it may be left out
    ```
    """

    def sign_customer(self, *, reservation_id: int, signature: str, tid: int | None = None) -> Future[object]:
        record = self._record(reservation_id)
        cause = self._verified(record, rules.Purpose.customer, record.customer_tid, signature)
        if tid not in (None, record.customer_tid):
            raise PermissionDenied(f"the customer has to sign, who is not {tid}", path="tid")
        return self._sign(record, rules.CustomerSigned(signature), rules.Purpose.customer, cause)


class SignProvision(SigningCall):
    """Add the signature of a co-signer, who is listed in ``signing_request_provision``.

    Each signer counts once; signing again succeeds and changes nothing. When the customer and enough co-signers have
    signed, the reservation moves to ``pay``.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature does not
    verify or the signer is not listed; ``conflict`` if the reservation does not wait for this, or the signature
    was used for something else.
    """

    def sign_provision(self, *, reservation_id: int, tid: int, signature: str) -> Future[object]:
        return self._count_signature(rules.ProvisionSigned, reservation_id, tid, signature)


class SignFarmer(SigningCall):
    """Add the signature of a farmer, who confirms that the reservation is paid.

    Each farmer whose nodes the reservation uses signs once, for all their nodes. After the last signature, the
    reservation moves to ``deploy``. A farmer whose rule has accepted it need not sign, and can confirm a payment later.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature does not
    verify or the signer is not one of the farmers; ``conflict`` if the reservation does not wait for this, the
    signature was used for something else, or it was unpaid for so long that others have taken its capacity or ports.
    """

    def sign_farmer(self, *, reservation_id: int, tid: int, signature: str) -> Future[object]:
        return self._count_signature(rules.FarmerSigned, reservation_id, tid, signature)


class SignDelete(SigningCall):
    """Add a signature for deletion, by a user listed in ``signing_request_delete``.

    If nobody is listed, the customer signs. When enough have signed, a reservation in ``deploy`` moves to ``delete``,
    so that its nodes delete it; an earlier one is ``deleted`` at once.

    A logged-in operator can send only ``reservation_id``, which deletes without further signatures.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature is missing or
    does not verify, or the signer is not listed; ``conflict`` if the reservation can no longer be deleted, or the
    signature was used for something else.

    ```in
    reservation_id = (I)   # the reservation
    tid = (I)              # the threebot id of the signer; the operator leaves it out
    signature = (S)        # made with the signer's private key, 128 hex digits; the operator leaves it out
    ```
    """

    def sign_delete(self, *, reservation_id: int, tid: int | None = None, signature: str = "") -> Future[object]:
        if tid is None and not signature and self._caller.role is Role.operator:
            answer = self._progress(rules.Purpose.delete, decided=True)
            return self._change(reservation_id, rules.OperatorDeleted(), self._by(self._caller), answer)
        if tid is None or not signature:
            message = (
                "give tid and signature of one who may sign the deletion; only the operator, logged in or named in a "
                "Request, can leave out both"
            )
            raise PermissionDenied(
                message,
                path="tid" if tid is None else "signature",
                next_step="use --key KEY, with the key of a signer, or log in as the operator",
                advice=message,
            )
        return self._count_signature(rules.DeleteSigned, reservation_id, tid, signature)


class _AnsweringCall(SigningCall):
    """The base of the calls whose signatures name an extension."""

    _blocks = {  # noqa: RUF012 - as the base has it
        **SigningCall._blocks,  # noqa: SLF001 - of its base
        "in": """\
reservation_id = (I)   # the reservation
until = (T)            # the new end that the customer requests, in Unix time
tid = (I)              # the threebot id of the signer
signature = (S)        # made with the signer's private key, 128 hex digits""",
    }

    def _answer_request(
        self,
        purpose: rules.Purpose,
        reservation_id: int,
        tid: int,
        signature: str,
        *,
        until: int = 0,
        reason: str = "",
    ) -> Future[object]:
        """Find the request that a signature names, and count the signature in one transaction."""
        context = self._context
        record = self._record(reservation_id)
        case = context.documents.case(record)
        cause = self._by(tid)
        key = context.key_of(tid)
        verify = partial(rules.verify, key, signature, json=case.reservation.json, purpose=purpose, tid=tid)
        for number in _requests(case, purpose, tid, until):
            found = verify(reservation_id=reservation_id, forms=("bound",), number=number, until=until)
            if found:
                signed = rules.Answered(purpose, rules.Answer(tid, number, signature, cause.now, reason), until)
                return self._sign(record, signed, purpose, cause)
        raise PermissionDenied(f"the signature is refused: {found.reason}", path="signature")


def _requests(case: rules.Case, purpose: rules.Purpose, tid: int, until: int) -> Iterator[int]:
    """Yield the numbers of the requests that a signature can be about, at least one."""
    requests = case.terms.requests
    if purpose is rules.Purpose.decline:
        yield len(requests) if case.state >= rules.NextAction.deploy else 0
        return
    if purpose is rules.Purpose.extend and tid == case.reservation.customer_tid:
        yield len(requests) + 1
    elif until not in [each.until for each in requests]:
        number = case.reservation.id
        message = f"the customer of reservation {number} has not asked for this end"
        raise Conflict(message, path="until", next_step=f"reservation get {number}")
    yield from (number for number, each in reversed(list(enumerate(requests, 1))) if each.until == until)


class SignExtend(_AnsweringCall):
    """Request an extension of a running reservation, or approve it as a co-signer.

    The customer signs first, with a new number: one more than ``status.requests`` of `reservation_get`. The co-signers
    then sign the same number and end, and each farmer confirms the payment with `sign_extend_paid`. A new request
    replaces the previous one; requesting the current end withdraws it. Signing again changes nothing.

    Errors: ``input`` if the end is too far away; ``not_found`` if there is no such reservation or signer;
    ``permission`` if the signature does not verify, or the signer is not listed; ``conflict`` if the reservation does
    not run, ends later already, has only lost nodes or a gateway left, or its customer asked for another end.
    """

    def sign_extend(self, *, reservation_id: int, until: int, tid: int, signature: str) -> Future[object]:
        return self._answer_request(rules.Purpose.extend, reservation_id, tid, signature, until=until)


class SignExtendPaid(_AnsweringCall):
    """Confirm, as a farmer, that an extension is paid.

    The new end applies at once to everything on this farmer's nodes. A payment that arrived too late can be confirmed
    too: it becomes a refund.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature does not verify or
    the signer is not one of the farmers; ``conflict`` if the customer has not asked for this end, or co-signers have to
    agree first.
    """

    def sign_extend_paid(self, *, reservation_id: int, until: int, tid: int, signature: str) -> Future[object]:
        return self._answer_request(rules.Purpose.extend_paid, reservation_id, tid, signature, until=until)


class SignDecline(_AnsweringCall):
    """Decline a reservation, an extension, or the capacity that a revision adds, as one of its farmers.

    A reservation that is not deployed yet becomes ``invalid``. A running one keeps its end at this farmer's nodes,
    and its current revision. To decline a revision, give its number, and sign its text and that number.
    If the reservation renews itself, this also ends its renewals at this farmer's nodes, even if nothing waits.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature does not verify or
    the signer is not one of the farmers; ``conflict`` if there is nothing that the farmer can decline.

    ```in
    reservation_id = (I)   # the reservation
    tid = (I)              # the threebot id of the farmer
    signature = (S)        # made with the farmer's private key, 128 hex digits
    reason = (S)           # why, for the customer; at most 200 characters
    revision = (I)         # the number of the revision to decline
    ```
    """

    def sign_decline(
        self, *, reservation_id: int, tid: int, signature: str, reason: str = "", revision: int = 0
    ) -> Future[object]:
        purpose = rules.Purpose.decline
        reason = stored_line(reason)
        if revision:
            return self._answer_revision(purpose, self._record(reservation_id), revision, tid, signature, reason)
        return self._answer_request(purpose, reservation_id, tid, signature, reason=reason)


class _CustomerCall(StateCall):
    """The base of the calls that only the customer and the operator can make."""

    def _decide(self, case: rules.Case, event: rules.Retried | rules.PaymentReturned) -> Future[object]:
        """Refuse other callers, then apply the event in one transaction."""
        caller = self._caller
        customer = case.reservation.customer_tid
        number = case.reservation.id
        if caller.role not in (Role.host, Role.operator) and (caller.role is not Role.user or caller.tid != customer):
            raise PermissionDenied(
                f"only the customer of reservation {number} and the operator can do this, and this session is {caller}",
                next_step=f"login ADDRESS --user {customer} --key KEY",
            )
        return self._change(number, event, self._by(caller.tid or caller), self._state)


class WorkloadRetry(_CustomerCall):
    """Retry a failed workload. Its node deletes what is left of it first.

    A volume or a zdb loses its data, so ``delete_data`` has to confirm it. So does a container whose image declares a
    ``VOLUME`` where it has no volume. Containers that use a failed volume or network restart with it.

    Errors: ``input`` if the id does not look like ``12-3``; ``not_found`` if there is no such workload; ``permission``
    for everybody but the customer and the operator; ``conflict`` if it has not failed, or would lose data.

    ```in
    gwid = (S)          # the global workload id, <reservation id>-<workload id>
    delete_data = (B)   # whether the data of a volume, zdb or container may be deleted
    ```
    """

    def workload_retry(self, *, gwid: str, delete_data: bool = False) -> Future[object]:
        parsed = rules.parse_gwid(gwid)
        with self._context.store.read() as reader:
            case = case_of(self._context, reader, parsed, path="gwid")
        return self._decide(case, rules.Retried(parsed.workload_id, delete_data))


class PaymentReturned(_CustomerCall):
    """Confirm that a farmer has refunded the time that did not run.

    The workloads on this farmer's lost nodes are deleted then.

    Errors: ``not_found`` if there is no such reservation; ``permission`` for everybody but the customer and the
    operator; ``conflict`` if the farmer owes no refund, or another ``amount``.

    ```in
    reservation_id = (I)   # the reservation
    tid = (I)              # the threebot id of the farmer
    amount = (S)           # confirm only if this is the sum that the farmer owes, as 12.50 EUR
    ```
    """

    def payment_returned(self, *, reservation_id: int, tid: int, amount: str = "") -> Future[object]:
        event = rules.PaymentReturned(tid, self._context.clock(), amount)
        return self._decide(self._context.documents.case(self._record(reservation_id)), event)
