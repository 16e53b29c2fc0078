"""Who can sign, who has signed and who is missing (``docs/reference/states.md``, "Quorum")."""

from collections.abc import Callable

import msgspec

from ...models.documents import Data, SigningRequest
from ._enums import Purpose
from ._partial_ends import has_only_gateways_left, list_lapsed_gateways
from ._state import ReservationState, find_growth
from ._suspensions import explain_barred_extension

_SUSPENDING = (Purpose.suspend, Purpose.resume)
_REQUESTS = {
    Purpose.provision: "signing_request_provision",
    Purpose.extend: "signing_request_provision",
    Purpose.delete: "signing_request_delete",
}


class Quorum(msgspec.Struct, frozen=True):
    """How many signers of a reservation have signed for one purpose, and how many have to."""

    needed: int  # how many signers are needed
    signed: tuple[int, ...]  # the threebot ids of those who signed, each once, in the order in which they did
    missing: tuple[int, ...]  # the threebot ids of those who can still sign; empty if enough have signed

    @property
    def reached(self) -> bool:
        """Whether enough have signed."""
        return len(self.signed) >= self.needed

    def who(self, name_of: Callable[[int], str]) -> str:
        """Return whose signatures are missing, as ``1 of alice, bob`` or ``alice and bob``."""
        names = [name_of(tid) for tid in self.missing]
        shortfall = self.needed - len(self.signed)
        if shortfall < len(names):
            return f"{shortfall} of {', '.join(names)}"
        last = names.pop() if names else ""
        parts = (", ".join(names), last)
        return " and ".join(part for part in parts if part)

    def __str__(self) -> str:
        """Return ``1 of 2, missing 7, 9``."""
        counted = f"{len(self.signed)} of {self.needed}"
        return f"{counted}, missing {', '.join(map(str, self.missing))}" if self.missing else counted


def signers_of(case: ReservationState, purpose: Purpose) -> tuple[int, ...]:
    """Return the threebot ids of those who can sign for a purpose, each once."""
    if purpose in (Purpose.farmer, Purpose.extend_paid, Purpose.change_paid, Purpose.decline, *_SUSPENDING):
        return case.farmers
    if purpose is Purpose.change:
        return tuple(dict.fromkeys((*signers_of(case, Purpose.provision), *signers_of(case, Purpose.delete))))
    if purpose is Purpose.renew:
        return tuple(dict.fromkeys((case.reservation.customer_tid, *signers_of(case, Purpose.extend))))
    request = _get_signing_request(case, purpose)
    return tuple(dict.fromkeys(request.signers)) if request else (case.reservation.customer_tid,)


def quorum(case: ReservationState, purpose: Purpose) -> Quorum:
    """Count the signers of a reservation for one purpose: signers, not signatures.

    ``customer`` needs one signer and ``farmer`` every farmer. ``provision`` and ``delete`` need as many as their
    signing request says, or the customer alone if it names nobody; for provision, the customer's own signature is
    enough then.

    ``extend`` and ``extend-paid`` count those who signed the latest extension: as many co-signers as for
    provision, and every farmer whose workloads would run longer. ``decline`` needs one farmer.
    ``renew`` needs the customer, and as many co-signers as an extension.

    ``change`` and ``change-paid`` count those who signed the waiting revision, or else the current one: the quorums
    of both signing requests, and every farmer on whose nodes it adds capacity.

    A farmer whose rule has accepted what is asked for is not needed.
    """
    match purpose:
        case Purpose.extend:
            return _count_extension_approvals(case)
        case Purpose.extend_paid:
            return _count_extension_payments(case)
        case Purpose.change:
            return _count_revision_approvals(case)
        case Purpose.change_paid:
            return _count_growth_payments(case)
        case Purpose.renew:
            return _count_consents(case)
        case Purpose.decline:
            return Quorum(1, tuple([answer.tid for answer in case.terms.declined]), ())
        case Purpose.suspend | Purpose.resume:
            return Quorum(0, (), ())  # nothing ever waits for these
    return _count_signatures(case, purpose)


def _count_signatures(case: ReservationState, purpose: Purpose) -> Quorum:
    """Count the signers whose signatures are fields of the reservation: customer, provision, farmer or delete."""
    reservation = case.reservation
    request = _get_signing_request(case, purpose)
    allowed = signers_of(case, purpose)
    if request is None and purpose in (Purpose.customer, Purpose.provision):
        counted = allowed if reservation.customer_signature else ()
    else:
        counted = tuple(dict.fromkeys([entry.tid for entry in getattr(reservation, "signatures_" + purpose)]))
    if purpose is Purpose.farmer and case.terms.accepted:
        accepted = {acceptance.tid for acceptance in case.terms.accepted if not acceptance.number}
        allowed = tuple([tid for tid in allowed if tid in counted or tid not in accepted])
    needed = request.quorum_min if request else len(allowed)
    missing = () if len(counted) >= needed else tuple([tid for tid in allowed if tid not in counted])
    return Quorum(needed, counted, missing)


def _count_extension_approvals(case: ReservationState) -> Quorum:
    """Count the co-signers of the latest extension. The customer's request counts as a signature."""
    allowed = signers_of(case, Purpose.extend)
    request = _get_signing_request(case, Purpose.extend)
    requesting = [case.reservation.customer_tid] if case.terms.requests else []
    approving = [answer.tid for answer in case.terms.approvals]
    signed = tuple([tid for tid in requesting + approving if tid in allowed])
    needed = request.quorum_min if request else 1
    excluded = (*signed, *quorum(case, Purpose.delete).signed)  # signers of the deletion cannot approve
    missing = () if len(signed) >= needed else tuple([tid for tid in allowed if tid not in excluded])
    return Quorum(needed, signed, missing)


def _count_consents(case: ReservationState) -> Quorum:
    """Count the signers who agree to renewals beyond the present end."""
    consents = case.terms.renewal.consents if case.terms.renewal else {}
    leaving = quorum(case, Purpose.delete).signed
    signed = tuple([tid for tid, consent in consents.items() if consent.until > case.ends and tid not in leaving])
    customer = case.reservation.customer_tid
    counted = {customer, *signed}
    missing = [] if customer in signed else [customer]
    needed = len(counted)
    request = _get_signing_request(case, Purpose.extend)
    if request and (shortfall := request.quorum_min - len(counted & set(request.signers))) > 0:
        missing += [tid for tid in signers_of(case, Purpose.extend) if tid not in counted]
        needed += shortfall
    return Quorum(needed, signed, tuple(missing))


def _count_extension_payments(case: ReservationState) -> Quorum:
    """Count the farmers who confirmed the payment of the latest extension."""
    terms = case.terms
    number = len(terms.requests)
    until = terms.requests[-1].until if terms.requests else 0
    paid = {answer.tid for answer in terms.paid if answer.number == number and not answer.is_late}
    declined = {answer.tid for answer in terms.declined if answer.number == number}
    farmers = case.running_farmers()
    if terms.stop_times and case.growth is None:  # farmers are asked for one payment at a time
        confirmed = {answer.tid for answer in terms.paid if answer.number == number}
        farmers += [farmer for farmer in list_lapsed_gateways(case) if farmer not in confirmed]
    asked = [farmer for farmer in farmers if farmer in paid or can_extend(case, farmer, until)]
    signed = tuple([farmer for farmer in asked if farmer in paid])
    missing = tuple([farmer for farmer in asked if farmer not in paid and farmer not in declined])
    return Quorum(len(asked), signed, missing)


def _count_revision_approvals(case: ReservationState) -> Quorum:
    """Count the signers of the waiting revision. It can erase a volume, so the deletion's quorum is needed, too."""
    if case.proposal is None:
        signed = case.terms.changes.signers if case.terms.changes else ()
        return Quorum(len(signed), signed, ())
    signed = (case.reservation.customer_tid, *[answer.tid for answer in case.proposal.agreed])
    missing: list[int] = []
    largest_shortfall = 0
    for purpose in (Purpose.provision, Purpose.delete):
        request = _get_signing_request(case, purpose)
        if request is None:
            continue
        shortfall = request.quorum_min - len(set(request.signers) & set(signed))
        if shortfall > 0:
            missing += [tid for tid in request.signers if tid not in signed]
            largest_shortfall = max(largest_shortfall, shortfall)
    return Quorum(len(signed) + largest_shortfall, signed, tuple(dict.fromkeys(missing)))


def _count_growth_payments(case: ReservationState) -> Quorum:
    """Count the farmers who confirmed the payment of the capacity that a revision adds."""
    revision = case.proposal.number if case.proposal else case.revision
    growth = find_growth(case, revision)
    if growth is None:
        return Quorum(0, (), ())
    signed = tuple([answer.tid for answer in growth.paid])
    accepted = {acceptance.tid for acceptance in growth.accepted}
    missing = tuple([tid for tid in growth.ends if tid not in signed and tid not in accepted])
    return Quorum(len(signed) + len(missing), signed, missing)


def can_extend(case: ReservationState, farmer: int, until: int) -> bool:
    """Return whether an extension to ``until`` would make anything on a farmer's nodes run longer."""
    if has_only_gateways_left(case) or explain_barred_extension(case, farmer, until):
        return False
    return case.end_of(farmer) < until and not case.nodes_of(farmer) <= case.lost_nodes()


def _get_signing_request(case: ReservationState, purpose: Purpose) -> SigningRequest | None:
    """Return the signing request for a purpose; None if there is none, or it names nobody."""
    if purpose not in _REQUESTS:
        return None
    request: SigningRequest = getattr(case.reservation.data_reservation, _REQUESTS[purpose])
    return request if request.signers else None


def is_shell_allowed(data: Data, customer_tid: int, workload_id: int, *, predates_shells: bool = False) -> bool:
    """Return whether a customer may run commands in a container. A shell must not bypass the co-signers.

    If the container ``predates_shells``, they have signed ``interactive`` while it did nothing, so it is no consent.
    """
    requests = (data.signing_request_provision, data.signing_request_delete)
    if not any(_needs_cosigners(request, customer_tid) for request in requests):
        return True
    if predates_shells:
        return False
    return any(container.interactive for container in data.containers if container.workload_id == workload_id)


def _needs_cosigners(request: SigningRequest, customer_tid: int) -> bool:
    """Return whether the quorum of a signing request needs anybody besides the customer."""
    if not request.signers:
        return False
    own_votes = 1 if customer_tid in request.signers else 0
    return request.quorum_min > own_votes
