"""Standing renewals: when the server asks for an extension in the name of its signers (``docs/paying.md``).

The first lines of the docstrings of conditions and effects are printed on the page ``docs/reference/states.md``.
"""

from collections.abc import Callable

from ...common.words import DAY, HOUR
from ..hosting._signed_text import read_renews_from_balance
from ..money._bills import ACCEPTED_AS_PREPAID
from ..money._shares import is_larger
from ..reservation._enums import NextAction, Purpose
from ..reservation._partial_ends import list_lapsed_gateways
from ..reservation._quorum import can_extend, quorum
from ..reservation._state import PendingRevision, ReservationState, Transition, with_fields
from ..reservation._suspensions import explain_barred_extension, find_retirement, is_wholly_suspended, list_hosts
from ..reservation._terms import Approval, AutoAcceptance, Renewal, RenewalConsent
from . import _events as events
from ._extending import is_declined as is_extension_declined
from ._extending import is_payment_awaited, record_request
from ._refusals import check_signer, make_conflict

PERIOD = 30 * DAY
"""The seconds that a renewal adds."""
LEAD_TIME = 7 * DAY
"""The seconds before the end at which it is requested."""
FOREVER = 4_102_444_800
"""The ``until`` of renewals without a last day: 2100-01-01."""

_RETRY_INTERVAL = HOUR  # after a refusal

# What is agreed, and what comes next


def get_renewal(case: ReservationState) -> Renewal:
    """Return the record of a reservation's renewals; an empty one if nobody has signed for them."""
    return case.terms.renewal or Renewal()


def get_agreed_end(case: ReservationState, tid: int) -> int:
    """Return until when a signer agrees to renewals; 0 if she does not, or has signed the deletion."""
    consent = get_renewal(case).consents.get(tid)
    if consent is None or case.state > NextAction.deploy or tid in quorum(case, Purpose.delete).signed:
        return 0
    return consent.until


def is_renewing(case: ReservationState) -> bool:
    """Return whether a customer has agreed to renewals beyond the present end."""
    if case.terms.renewal is None:
        return False
    return get_agreed_end(case, case.reservation.customer_tid) > _compute_data_end(case)


def is_default_renewal(case: ReservationState) -> bool:
    """Return whether only its order lets a reservation renew itself. Then nothing but a balance pays for that."""
    consent = get_renewal(case).consents.get(case.reservation.customer_tid)
    return consent is not None and consent.number == 0


def add_default_renewal(case: ReservationState, acceptance: AutoAcceptance) -> ReservationState:
    """Turn the renewals on if a balance has just paid for an order that asks for them. A later signature wins."""
    reservation = case.reservation
    consents = get_renewal(case).consents
    if acceptance.rule != ACCEPTED_AS_PREPAID or acceptance.number or reservation.customer_tid in consents:
        return case
    if acceptance.tid not in list_hosting_farmers(case) or not read_renews_from_balance(reservation.json):
        return case
    consent = RenewalConsent(0, FOREVER, reservation.customer_signature)
    return _with_renewal(case, consents={**consents, reservation.customer_tid: consent})


def compute_last_end(case: ReservationState) -> int:
    """Return until when a reservation runs if all its renewals are paid."""
    if is_renewing(case) and not explain_obstacle(case, str):
        return get_agreed_end(case, case.reservation.customer_tid)
    return case.ends


def list_last_ends(case: ReservationState) -> dict[int, int]:
    """Return until when renewals can extend each farmer's part. Parts that get none are left out."""
    agreed = get_agreed_end(case, case.reservation.customer_tid)
    ends = {
        farmer: min(agreed, find_retirement(case, farmer) or agreed)
        for farmer in _list_renewed_farmers(case)
        if can_extend(case, farmer, case.end_of(farmer) + 1) and not _is_withdrawn(case, farmer)
    }
    data_end = max([ends.get(farmer, case.end_of(farmer)) for farmer in list_hosting_farmers(case)], default=0)
    return {farmer: min(end, data_end) for farmer, end in ends.items() if min(end, data_end) > case.end_of(farmer)}


def compute_renewal_time(case: ReservationState) -> int:
    """Return when the next renewal is requested, in Unix time; 0 if none is planned."""
    renewal = case.terms.renewal
    if renewal is None or case.state is not NextAction.deploy or case.is_preloading:
        return 0
    times = _plan_renewals(case)
    return max(min(times.values()), renewal.not_before) if times else 0


def list_due_farmers(case: ReservationState, now: int) -> list[int]:
    """Return the farmers whose parts need a renewal now."""
    return [farmer for farmer, time in _plan_renewals(case).items() if time <= now]


def list_awaited_by_extension(case: ReservationState) -> list[int]:
    """Return the farmers for whom an extension waits that the customer has requested herself."""
    if get_renewal(case).request == len(case.terms.requests):
        return []
    return [farmer for farmer in quorum(case, Purpose.extend_paid).missing if farmer not in case.terms.stop_times]


def is_renewal_planned(case: ReservationState) -> bool:
    """Return whether a renewal will come before anything ends, so that the customer needs no reminder."""
    if not 0 < compute_renewal_time(case) < case.ends:
        return False
    return not (get_renewal(case).refusal or _list_declines(case) or list_awaited_by_extension(case))


def is_renewal_awaited(case: ReservationState) -> bool:
    """Return whether the latest request is a renewal, and waits for a payment."""
    return 0 < get_renewal(case).request == len(case.terms.requests) and is_payment_awaited(case)


def explain_obstacle(case: ReservationState, name_of: Callable[[int], str]) -> str:
    """Return why a reservation is not renewed although its customer has agreed; empty if nothing is in the way."""
    if not is_renewing(case):
        return ""
    hosts = set(map(case.owner_of, list_hosts(case)))
    if declines := [answer for answer in _list_declines(case) if answer.tid in hosts]:
        reason = f" ({declines[0].reason})" if declines[0].reason else ""
        return f"{name_of(declines[0].tid)} has declined{reason}"
    end = _compute_data_end(case)
    if not end:
        return "it has only networks left, or its nodes are lost"
    reasons = [explain_barred_extension(case, farmer, end + 1) for farmer in list_hosting_farmers(case)]
    if all(reasons):
        return reasons[0]
    if not is_payment_awaited(case) and list_hosting_farmers(case).isdisjoint(_plan_renewals(case)):
        return "its latest extension was withdrawn, or its farmer does not take it"
    return get_renewal(case).refusal


def make_renewal(case: ReservationState, now: int, epoch: int) -> events.RenewalRequested:
    """Return the request that is due at ``now``. After a long outage, it covers several periods."""
    farmer = min(list_due_farmers(case, now), key=case.end_of)
    end = case.end_of(farmer)
    until = end + PERIOD * ((now + LEAD_TIME - end) // PERIOD + 1)
    retirements = [find_retirement(case, other) for other in _list_renewed_farmers(case)]
    until = min([until, *[time for time in retirements if time > end]])
    if farmer in case.terms.stop_times:  # a lapsed gateway has to catch up with the rest
        until = max(until, case.ends)
    return _make_request(case, min(until, get_agreed_end(case, case.reservation.customer_tid)), epoch)


def with_request(case: ReservationState, until: int, epoch: int) -> ReservationState:
    """Return a case with one more request in the name of its customer."""
    return record_request(case, _make_request(case, until, epoch), epoch).case


def _make_request(case: ReservationState, until: int, epoch: int) -> events.RenewalRequested:
    tid = case.reservation.customer_tid
    answer = Approval(tid, len(case.terms.requests) + 1, get_renewal(case).consents[tid].signature, epoch)
    return events.RenewalRequested(Purpose.extend, answer, until)


def note_refusal(case: ReservationState, reason: str, now: int) -> ReservationState:
    """Return a case whose renewal was refused, and is tried again later."""
    return _with_renewal(case, refusal=reason, not_before=now + _RETRY_INTERVAL)


def retry_renewal(case: ReservationState, now: int) -> ReservationState:
    """Return a case whose refused renewal is due again at once."""
    return _with_renewal(case, not_before=now)


def defer_renewal(case: ReservationState, proposal: PendingRevision, now: int) -> ReservationState:
    """Withdraw an unpaid renewal for a revision that grows, unless the last day has begun. It is requested again."""
    if not is_renewal_awaited(case) or not is_larger(case, proposal) or case.ends - DAY <= now:
        return case
    until = case.terms.requests[-1].until
    if get_agreed_end(case, case.reservation.customer_tid) < until:
        return case
    return _with_renewal(with_request(case, case.ends, proposal.epoch), deferred=until, not_before=now)


def _compute_data_end(case: ReservationState) -> int:
    """Return the end of the containers and volumes that can run on; 0 if there are none."""
    return max(map(case.end_of, list_hosting_farmers(case)), default=0)


def list_hosting_farmers(case: ReservationState) -> set[int]:
    """Return the farmers who have containers or volumes to renew. Those of gateways do not count."""
    farmers = {case.owner_of(node_id) for node_id in list_hosts(case) - case.lost_nodes()}
    return farmers - {*case.terms.stop_times, *[answer.tid for answer in _list_declines(case)]}


def _list_declines(case: ReservationState) -> list[Approval]:
    """Return the answers of the farmers who have declined renewals, and have extended nothing since."""
    return [answer for answer, end in get_renewal(case).declines.values() if case.end_of(answer.tid) == end]


def _list_renewed_farmers(case: ReservationState) -> list[int]:
    """Return the farmers who have anything to renew, also a gateway that has lapsed."""
    declined = [answer.tid for answer in _list_declines(case)]
    farmers = [*case.running_farmers(), *list_lapsed_gateways(case)]
    return [farmer for farmer in farmers if farmer not in declined and case.nodes_of(farmer) - case.lost_nodes()]


def _plan_renewals(case: ReservationState) -> dict[int, int]:
    """Return when each farmer's part needs its next request. Suspensions and unpaid bills make their ends differ."""
    agreed = get_agreed_end(case, case.reservation.customer_tid)
    is_growing = case.proposal is not None and is_larger(case, case.proposal)
    awaited = list_awaited_by_extension(case)
    times = {}
    for farmer in _list_renewed_farmers(case):
        end = case.end_of(farmer)
        if end < agreed and _needs_own_renewal(case, farmer) and (farmer in awaited or not _is_asked(case, farmer)):
            # The request withdraws a revision or an extension that waits, so they get until the last day.
            times[farmer] = end - (DAY if is_growing or farmer in awaited else LEAD_TIME)
    return times


def _needs_own_renewal(case: ReservationState, farmer: int) -> bool:
    """Return whether a part has the data that runs longest, or ends before that and can catch up."""
    end = case.end_of(farmer)
    if end >= _compute_data_end(case):
        return farmer in list_hosting_farmers(case)
    has_expired = farmer in case.terms.suspended or farmer in case.terms.stop_times
    if is_wholly_suspended(case) or (has_expired and find_retirement(case, farmer)):
        return False
    return can_extend(case, farmer, end + 1)


def _is_asked(case: ReservationState, farmer: int) -> bool:
    """Return whether a later end was requested of a farmer. One beyond her node's retirement has to be shortened."""
    until = case.terms.requests[-1].until if case.terms.requests else 0
    retirement = find_retirement(case, farmer)
    if retirement < until and can_extend(case, farmer, retirement):
        return case.end_of(farmer) < _compute_data_end(case) and is_payment_awaited(case)  # the data comes first
    return until > case.end_of(farmer) or _is_withdrawn(case, farmer)


def _is_withdrawn(case: ReservationState, farmer: int) -> bool:
    """Return whether the customer has withdrawn the renewal of a farmer's part by hand."""
    renewal = get_renewal(case)
    requests = case.terms.requests
    if renewal.deferred or not 0 < renewal.request < len(requests):
        return False
    return requests[-1].until <= renewal.renewed_end and case.end_of(farmer) < requests[renewal.request - 1].until


def _with_renewal(case: ReservationState, **fields: object) -> ReservationState:
    return case.with_terms(renewal=with_fields(get_renewal(case), **fields))


def _add_approvals(case: ReservationState, epoch: int) -> ReservationState:
    """Count the standing signatures of co-signers for the renewal that waits."""
    number = len(case.terms.requests)
    consents = get_renewal(case).consents
    approvals = [
        Approval(tid, number, consents[tid].signature, epoch)
        for tid in quorum(case, Purpose.extend).missing
        if get_agreed_end(case, tid) >= case.terms.requests[-1].until
    ]
    return case.with_terms(approvals=(*case.terms.approvals, *approvals))


def is_repeated_answer(case: ReservationState, event: events.ExtensionSigned) -> bool:
    """Return whether a standing signature, or a farmer's decline of renewals, is recorded already."""
    answer = event.answer
    if event.purpose is Purpose.decline:
        return any((earlier.tid, earlier.number) == (answer.tid, answer.number) for earlier in _list_declines(case))
    consent = get_renewal(case).consents.get(answer.tid)
    if event.purpose is not Purpose.renew or consent is None:
        return False
    return (consent.number, consent.until) == (answer.number, event.until)


# Conditions


def is_consent(case: ReservationState, event: events.ExtensionSigned, _now: int) -> bool:
    """The customer or a co-signer agrees to renewals, or withdraws that, with a higher number than before."""
    check_signer(case, event)
    tid = event.answer.tid
    earlier = get_renewal(case).consents.get(tid)
    if earlier and event.answer.number <= earlier.number:
        raise make_conflict(case, f"has signature {earlier.number} of threebot {tid} for renewals; use a higher number")
    if event.until and tid in quorum(case, Purpose.delete).signed:
        raise make_conflict(case, f"is to be deleted, as threebot {tid} signed, who cannot agree to renewals as well")
    return True


def is_declined(case: ReservationState, event: events.ExtensionSigned, _now: int) -> bool:
    """A farmer declines the renewals that the customer has agreed to."""
    check_signer(case, event)
    return is_renewing(case) and event.answer.number == len(case.terms.requests)


# Effects


def record_consent(case: ReservationState, event: events.ExtensionSigned, now: int) -> Transition:
    """Record the signature; it also approves or withdraws a renewal that waits."""
    answer = event.answer
    consents = {**get_renewal(case).consents, answer.tid: RenewalConsent(answer.number, event.until, answer.signature)}
    case = _with_renewal(case, consents=consents)
    is_customer = answer.tid == case.reservation.customer_tid
    if is_customer:
        case = _with_renewal(case, renewed_end=0, refusal="", not_before=now)
    if is_customer and event.until < get_renewal(case).deferred:
        case = _with_renewal(case, deferred=0)
    if not is_renewal_awaited(case):
        return Transition(case)
    is_unwanted = is_customer and case.terms.requests[-1].until > max(event.until, _compute_data_end(case))
    if is_unwanted and (case.terms.grace or case.ends > now):  # otherwise its data would go at once
        return Transition(with_request(case, case.ends, answer.epoch))
    return Transition(_add_approvals(case, answer.epoch))


def record_renewal(case: ReservationState, event: events.RenewalRequested, now: int) -> Transition:
    """Record the request, with the standing signatures of co-signers and the declines of farmers."""
    number = event.answer.number
    end = min(_compute_data_end(case), event.until - 1)
    declined = tuple([with_fields(answer, number=number) for answer in _list_declines(case)])
    after = record_request(case, event, now).case.with_terms(declined=declined)
    return Transition(_add_approvals(_with_renewal(after, request=number, renewed_end=end), event.answer.epoch))


def record_decline(case: ReservationState, event: events.ExtensionSigned, now: int) -> Transition:
    """Record that, and why; it also declines an extension that waits for the farmer."""
    answer = event.answer
    if is_extension_declined(case, event, now):
        case = case.with_terms(declined=(*case.terms.declined, answer))
    declines = {**get_renewal(case).declines, answer.tid: (answer, case.end_of(answer.tid))}
    return Transition(_with_renewal(case, declines=declines))
