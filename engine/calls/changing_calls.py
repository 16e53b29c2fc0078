"""The calls that change a running reservation (``docs/deploy.md``)."""

from concurrent.futures import Future
from typing import TYPE_CHECKING

import msgspec

from ... import rules
from ...bcdb import Reader, Transaction
from ...errors import InputError, NotFound, PermissionDenied, Problem
from ...rules import KnownEntries, Purpose, ReservationState
from ...rules.validation._moving_in import check_awaited_data
from ..allocation._capacity import needs_sums
from ..allocation._checks import revision_problems
from ..runtime._access import Role, sees_secrets
from ..runtime._call import CallActor
from ..runtime._context import Context
from ..runtime._declaration import Access
from ..transactions._accepting import with_accepted
from ..transactions._changes import ChangeCause, ChangingCall, accept_by_rule, change_one, current_case, record_of
from ..transactions._reading import reading
from ..transactions._revisions import KEPT, SignedRevision, as_of, revisions_of, store_revision
from ..transactions._signing import SigningCall, verify_revision
from ..transactions._submission import Problems, Submission, look_up, read_submission

if TYPE_CHECKING:
    from ..transactions._status import StatusBuilder


class ReservationChange(ChangingCall):
    """Add a revision to a running reservation, as its customer.

    ``json`` is the whole reservation, as in `reservation_register`. It also has ``revision``, the next number, and
    ``base``, the SHA-256 of the current text. ``delete_data`` lists the ids of the volumes that it deletes. The
    customer signs it for ``change``, with its number. It replaces a waiting revision. Sending it again changes nothing.

    It takes effect when both quorums have signed, and each farmer on whose nodes it adds capacity. Only the workloads
    that differ are changed. A dry run needs no signature, but only the parties of the reservation can make it.

    Errors: ``input`` with every validation error and its path, also for fields that cannot change, and for nodes that
    do not support changes; ``not_found`` if there is no such reservation; ``permission`` if the signature does not
    verify; ``conflict`` if the reservation does not run, was changed meanwhile, would grow while an extension waits for
    payment, or a touched workload is lost or being deleted.

    ```in
    reservation_id = (I)   # the reservation
    json = (S)             # the whole new text
    signature = (S)        # made with the customer's private key, 128 hex digits
    dry_run = (B)          # check everything and return the plan, but store nothing
    ```

    ```out
    !tfgrid.workloads.revision.1   # the revision without its text: its plan, its prices, and who has to sign
    ```
    """

    _access = Access.anybody

    def reservation_change(
        self, *, reservation_id: int, json: str, signature: str = "", dry_run: bool = False
    ) -> Future[object] | object:
        context = self._context
        with reading(context) as reader:
            case = context.documents.case(record_of(reader, reservation_id))
        if not (signature or (dry_run and sees_secrets(self._caller, case))):
            message = "is missing; without it, the parties of the reservation can log in and make a dry run"
            raise PermissionDenied(message, path="signature")
        if not json:
            raise InputError("is empty; it is the whole text of the revision", path="json")
        submission = read_submission(context, None, json)
        size = len(context.documents.data.encode(submission.data))  # with the defaults, which the text can leave out
        InputError.raise_if_any(rules.check_document_size(size, context.settings, path="json"))
        cause = self._by(case.reservation.customer_tid)
        heading = rules.heading_of(submission.signed or {})
        revision = SignedRevision(heading.revision, cause.now, json, signature)
        tid = case.reservation.customer_tid
        if signature and not (
            verification := verify_revision(context, reservation_id, revision, Purpose.change, tid, signature)
        ):
            raise PermissionDenied(f"the signature of the customer is refused: {verification.reason}", path="signature")
        about = heading.revision, rules.digest_of(json), cause.now
        proposal = rules.PendingRevision(
            *about, submission.data, submission.extras.options, heading.delete_data, sites=submission.extras.sites
        )
        known = look_up(context, rules.with_fields(case.reservation, data_reservation=submission.data), submission)
        event = rules.Proposed(proposal, heading.base, known.tariffs, known.free_nodes)
        change = _Change(context, reservation_id, submission, event, known, cause, revision)
        if dry_run:
            return change.dry_run(case)
        return self._submit(change.store, change.answer, cause, reservation_id)


class _Change(msgspec.Struct):
    """A submitted revision of a reservation, parsed and verified, and ready to be stored or previewed."""

    context: Context
    reservation_id: int
    submission: Submission
    event: rules.Proposed
    known: KnownEntries
    cause: ChangeCause
    revision: SignedRevision

    def dry_run(self, case: ReservationState) -> object:
        """Return the reply, as if the revision were stored and the rules of farmers had accepted what they would."""
        with reading(self.context, sums=needs_sums(self.context, self.known)) as reader:
            after = self._checked(reader, case)
        return _reply(
            self.context, with_accepted(self.context, after), rules.with_fields(self.revision, outcome="dry run")
        )

    def store(self, transaction: Transaction) -> ReservationState:
        """Store the revision, unless it is stored already."""
        context = self.context
        record = record_of(transaction, self.reservation_id)
        before = current_case(context, transaction, record, self.cause.deadline_time)
        if self._checked(transaction, before) is before:
            self.revision = next(revisions_of(transaction, before, [self.revision.number]))
            return before
        store_revision(transaction, before, self.revision)
        after = change_one(context, self.reservation_id, self.event, self.cause, transaction)
        return accept_by_rule(context, transaction, after, self.known, self.cause)

    def answer(self, case: ReservationState) -> object:
        """Return the reply for the reservation as it is stored."""
        return _reply(self.context, case, as_of(case, self.revision))

    def _checked(self, reader: Reader, case: ReservationState) -> ReservationState:
        """Return the reservation with the revision, and note its plan; or refuse it with all validation errors."""
        context = self.context
        proposal = self.event.proposal
        now = self.cause.deadline_time
        problems = Problems(self.submission.problems)
        after = case
        with problems:  # a conflict comes first, as the errors may come from an outdated base
            after = rules.apply(case, self.event, now, context.settings).case
        if after is case and not problems:
            return case
        problems += rules.check_revision(case, proposal, self.revision.json, self.known, context.settings)
        (current,) = revisions_of(reader, case, [case.revision])
        problems += check_awaited_data(current.json, self.revision.json, self.known.needs.workloads)
        if self.submission.extras.name != case.terms.name and self.submission.extras.name:
            problems.append(Problem("cannot change; keep it as it is", "json.name"))
        InputError.raise_if_any(problems)
        prices = after.growth.prices if after.growth else ()
        problems += rules.check_prices(self.submission.extras.prices, prices)
        InputError.raise_if_any([*problems, *revision_problems(context, reader, case, proposal, now)])
        self.revision = rules.with_fields(self.revision, plan=rules.plan_of(case, proposal))
        return after


def _make_status_builder(context: Context) -> StatusBuilder:
    from ..transactions._status import StatusBuilder  # slow to load

    return StatusBuilder(context)


def _reply(
    context: Context,
    case: ReservationState,
    revision: SignedRevision,
    statuses: StatusBuilder | None = None,
    *,
    with_text: bool = False,
) -> object:
    """Return a revision as replies have it. The revisions of one reply share their ``statuses``."""
    statuses = statuses or _make_status_builder(context)
    new, new_step = (context.registry.get(f"tfgrid.workloads.{name}.1").type for name in ("revision", "revision.step"))
    growth = rules.find_growth(case, revision.number)
    is_waiting = case.proposal is not None and case.proposal.number == revision.number
    steps = [
        new_step(
            **{name: getattr(step, name) for name in ("workload_id", "kind", "name", "action")},
            fields=[*step.fields],
            text=str(step),
        )
        for step in revision.plan
    ]
    return new(
        number=revision.number,
        epoch=revision.epoch,
        since=revision.since,
        outcome=revision.outcome,
        reason=revision.reason,
        plan=steps,
        prices=statuses.prices(case, growth.prices, revision=revision.number) if growth else [],
        signers=[*rules.quorum(case, Purpose.change).missing] if is_waiting else [],
        farmers=[*rules.quorum(case, Purpose.change_paid).missing] if is_waiting else [],
        images=[f"{number}={digest}" for number, digest in sorted(revision.digests.items())],
        json=revision.json if with_text else "",
        signature=revision.signature if with_text else "",
    )


class _RevisionCall(SigningCall):
    """The base of the actors that take a signature to approve a reservation's revision, or to confirm its payment."""

    _blocks = {  # noqa: RUF012 - as the base has it
        **SigningCall._blocks,  # noqa: SLF001 - of its base
        "in": """\
reservation_id = (I)   # the reservation
number = (I)           # the revision
tid = (I)              # the threebot id of the signer
signature = (S)        # of its text and its number, made with the signer's private key, 128 hex digits""",
    }


class SignChange(_RevisionCall):
    """Approve the waiting revision, as a signer of ``signing_request_provision`` or ``signing_request_delete``.

    Both quorums are needed, as a new command can erase a volume. Signing again changes nothing.

    Errors: ``not_found`` if there is no such reservation, revision or signer; ``permission`` if the signature does not
    verify, or the signer is not listed; ``conflict`` if this revision does not wait, or is not possible any more.
    """

    def sign_change(self, *, reservation_id: int, number: int, tid: int, signature: str) -> Future[object]:
        return self._answer_revision(Purpose.change, self._record(reservation_id), number, tid, signature)


class SignChangePaid(_RevisionCall):
    """Confirm, as a farmer, that the capacity which a revision adds is paid.

    A payment for a revision that was replaced or declined can be confirmed too: it becomes a refund.

    Errors: ``not_found`` if there is no such reservation, revision or signer; ``permission`` if the signature does not
    verify, or the signer is not one of the farmers; ``conflict`` if the revision adds no capacity on this farmer's
    nodes, co-signers have to approve first, or it is not possible any more.
    """

    def sign_change_paid(self, *, reservation_id: int, number: int, tid: int, signature: str) -> Future[object]:
        return self._answer_revision(Purpose.change_paid, self._record(reservation_id), number, tid, signature)


class ReservationRevisions(CallActor):
    """Return the revisions of a reservation, oldest first. The original is revision 1.

    The server keeps the first, the current one, and the last hundred. With ``number``, the reply has only that one,
    with its text and its customer's signature. A node of the reservation can read the current one, to verify it.

    Errors: ``not_found`` if there is no such reservation or revision; ``permission`` for users who are not a party of
    the reservation, and for other nodes.

    ```in
    reservation_id = (I)   # the reservation
    number = (I)           # only this revision, with its text
    current = (B)          # true: only the current one, with its text
    ```

    ```out
    revisions = (LO) !tfgrid.workloads.revision.1
    customer_tid = (I)   # the threebot id of the customer
    current = (I)        # the number of the current revision
    next = (I)           # the number that the next one has to have
    base = (S)           # the base that it has to have
    last_id = (I)        # the highest id that a workload has had; new ones are above it
    ```
    """

    _access = Access.session

    def reservation_revisions(self, *, reservation_id: int, number: int = 0, current: bool = False) -> object:
        context = self._context
        caller = self._caller
        with reading(context) as reader:
            case = context.documents.case(record_of(reader, reservation_id))
            changes = rules.get_changes(case)
            number = case.revision if current else number
            is_its_node = caller.role is Role.node and any(
                placement.node_id == caller.node_id for placement in case.placements
            )
            if not (sees_secrets(caller, case) or (is_its_node and number == case.revision)):
                message = f"only the parties of reservation {reservation_id} can read its revisions; you are {caller}"
                raise PermissionDenied(message, next_step="login ADDRESS --user NAME --key KEY")
            stored_numbers = sorted({1, case.revision, *range(max(changes.latest - KEPT, 0) + 1, changes.latest + 1)})
            stored = list(revisions_of(reader, case, [number] if number else stored_numbers))
        if not stored:
            message = f"reservation {reservation_id} has no revision {number}, or it is not kept any more"
            raise NotFound(message, path="number", next_step=f"reservation history {reservation_id}")
        statuses = _make_status_builder(context)
        return self._output.type(
            revisions=[_reply(context, case, revision, statuses, with_text=bool(number)) for revision in stored],
            customer_tid=case.reservation.customer_tid,
            current=case.revision,
            next=changes.latest + 1,
            base=changes.digest,
            last_id=changes.last_id,
        )
