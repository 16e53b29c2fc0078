"""Who can sign, who has signed and who is missing (``docs/states.md``, "Quorum")."""

from collections.abc import Callable

import msgspec

from ...models.documents import Data, SigningRequest
from ._case import Case
from ._enums import Purpose

_REQUESTS = {
    Purpose.provision: "signing_request_provision",
    Purpose.extend: "signing_request_provision",
    Purpose.delete: "signing_request_delete",
}


class Quorum(msgspec.Struct, frozen=True):
    """How many signed for one purpose, and how many have to."""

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
        number = self.needed - len(self.signed)
        if number < len(names):
            return f"{number} of {', '.join(names)}"
        return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))

    def __str__(self) -> str:
        """Return ``1 of 2, missing 7, 9``."""
        counted = f"{len(self.signed)} of {self.needed}"
        return f"{counted}, missing {', '.join(map(str, self.missing))}" if self.missing else counted


def signers_of(case: Case, purpose: Purpose) -> tuple[int, ...]:
    """Return the threebot ids of those who can sign for a purpose, each once."""
    if purpose in (Purpose.farmer, Purpose.extend_paid, Purpose.change_paid, Purpose.decline):
        return case.farmers
    if purpose is Purpose.change:
        return tuple(dict.fromkeys((*signers_of(case, Purpose.provision), *signers_of(case, Purpose.delete))))
    request = _request(case, purpose)
    return tuple(dict.fromkeys(request.signers)) if request else (case.reservation.customer_tid,)


def quorum(case: Case, purpose: Purpose) -> Quorum:
    """Count the signers of a reservation for one purpose: signers, not signatures.

    ``customer`` needs one signer and ``farmer`` every farmer. ``provision`` and ``delete`` need as many as their
    signing request says, or the customer alone if it names nobody; for provision, the customer's own signature is
    enough then.

    ``extend`` and ``extend-paid`` count those who signed the latest extension: as many co-signers as for
    provision, and every farmer whose workloads would run longer. ``decline`` needs one farmer.

    ``change`` and ``change-paid`` count those who signed the waiting revision, or else the current one: the quorums
    of both signing requests, and every farmer on whose nodes it adds capacity.

    A farmer whose rule has accepted what is asked for is not needed.
    """
    match purpose:
        case Purpose.extend:
            return _extension_approvals(case)
        case Purpose.extend_paid:
            return _extension_payments(case)
        case Purpose.change:
            return _revision_approvals(case)
        case Purpose.change_paid:
            return _growth_payments(case)
        case Purpose.decline:
            return Quorum(1, tuple([each.tid for each in case.terms.declined]), ())
    reservation = case.reservation
    request = _request(case, purpose)
    allowed = signers_of(case, purpose)
    if request is None and purpose in (Purpose.customer, Purpose.provision):
        counted = allowed if reservation.customer_signature else ()
    else:
        counted = tuple(dict.fromkeys([entry.tid for entry in getattr(reservation, "signatures_" + purpose)]))
    if purpose is Purpose.farmer and case.terms.accepted:
        accepted = {each.tid for each in case.terms.accepted if not each.number}
        allowed = tuple([tid for tid in allowed if tid in counted or tid not in accepted])
    needed = request.quorum_min if request else len(allowed)
    missing = () if len(counted) >= needed else tuple([tid for tid in allowed if tid not in counted])
    return Quorum(needed, counted, missing)


def _extension_approvals(case: Case) -> Quorum:
    """Count the co-signers of the latest request. The customer has signed it anyway."""
    allowed = signers_of(case, Purpose.extend)
    request = _request(case, Purpose.extend)
    asked = [case.reservation.customer_tid] if case.terms.requests else []
    signed = tuple([tid for tid in (*asked, *[each.tid for each in case.terms.agreed]) if tid in allowed])
    needed = request.quorum_min if request else 1
    refused = (*signed, *quorum(case, Purpose.delete).signed)  # signers of the deletion cannot approve
    missing = () if len(signed) >= needed else tuple([tid for tid in allowed if tid not in refused])
    return Quorum(needed, signed, missing)


def _extension_payments(case: Case) -> Quorum:
    """Count the farmers who confirmed the payment of the latest request."""
    terms = case.terms
    number = len(terms.requests)
    until = terms.requests[-1].until if terms.requests else 0
    paid = {each.tid for each in terms.paid if each.number == number and not each.is_late}
    declined = {each.tid for each in terms.declined if each.number == number}
    asked = [farmer for farmer in case.running_farmers() if farmer in paid or can_extend(case, farmer, until)]
    signed = tuple([farmer for farmer in asked if farmer in paid])
    return Quorum(len(asked), signed, tuple([farmer for farmer in asked if farmer not in paid | declined]))


def _revision_approvals(case: Case) -> Quorum:
    """Count the signers of the waiting revision. It can erase a volume, so the deletion's quorum is needed, too."""
    if case.proposal is None:
        signed = case.terms.changes.signers if case.terms.changes else ()
        return Quorum(len(signed), signed, ())
    signed = (case.reservation.customer_tid, *[each.tid for each in case.proposal.agreed])
    missing = list[int]()
    short = 0
    for request in filter(None, (_request(case, Purpose.provision), _request(case, Purpose.delete))):
        if (more := request.quorum_min - len({*request.signers} & {*signed})) > 0:
            missing = missing + [tid for tid in request.signers if tid not in signed]
            short = max(short, more)
    return Quorum(len(signed) + short, signed, tuple(dict.fromkeys(missing)))


def _growth_payments(case: Case) -> Quorum:
    """Count the farmers who confirmed the payment of the capacity that a revision adds."""
    number = case.proposal.number if case.proposal else case.revision
    if (growth := next((each for each in case.growths if each.revision == number), None)) is None:
        return Quorum(0, (), ())
    signed = tuple([each.tid for each in growth.paid])
    missing = tuple([tid for tid in growth.ends if tid not in {*signed, *[each.tid for each in growth.accepted]}])
    return Quorum(len(signed) + len(missing), signed, missing)


def can_extend(case: Case, farmer: int, until: int) -> bool:
    """Return whether an extension to ``until`` would make anything on a farmer's nodes run longer."""
    return case.end_of(farmer) < until and not case.nodes_of(farmer) <= case.lost_nodes()


def _request(case: Case, purpose: Purpose) -> SigningRequest | None:
    """Return the signing request for a purpose; None if there is none, or it names nobody."""
    if purpose not in _REQUESTS:
        return None
    request: SigningRequest = getattr(case.reservation.data_reservation, _REQUESTS[purpose])
    return request if request.signers else None


def gives_shell(data: Data, customer_tid: int, workload_id: int) -> bool:
    """Return whether a customer may run commands in a container. A shell must not bypass the co-signers."""
    requests = (each for each in (data.signing_request_provision, data.signing_request_delete) if each.signers)
    is_alone = all(each.quorum_min <= (customer_tid in each.signers) for each in requests)
    return is_alone or any(each.interactive for each in data.containers if each.workload_id == workload_id)
