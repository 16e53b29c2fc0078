"""Warnings about ends that do not fit together, and about what an extension would do (``docs/paying.md``)."""

from collections.abc import Iterator

from ...common.words import DAY
from ..lifecycle._renewing import (
    FOREVER,
    compute_last_end,
    explain_obstacle,
    is_renewing,
    list_awaited_by_extension,
    list_last_ends,
)
from ..lifecycle._states import next_deadline
from ..money._due import LAST_YEAR
from ..money._shares import is_larger
from ..reservation._enums import NextAction, Purpose
from ..reservation._partial_ends import has_ended_on, has_only_gateways_left, list_lapsed_gateways
from ..reservation._quorum import quorum
from ..reservation._relatives import RelatedReservations
from ..reservation._state import ReservationState
from ..reservation._suspensions import list_open_suspensions
from ._warnings import Wording

_TOLERANCE = DAY  # a store is ordered just before its first app, so it ends just before it


def ends_too_early(store_end: int, app_end: int, now: int, *, is_private: bool) -> bool:
    """Return whether to warn that a store ends before its app.

    At private farms, the older of the two always ends first. That matters only in its last year.
    """
    if is_private and store_end > now + LAST_YEAR:
        return False
    return store_end < app_end - _TOLERANCE


def warn_of_ends(
    case: ReservationState, relatives: RelatedReservations, wording: Wording, until: int = 0, now: int = 0
) -> Iterator[str]:
    """Yield the warnings of a deployed reservation. ``until`` is an end that its customer is about to request."""
    if case.state is not NextAction.deploy:
        return
    yield from _warn_of_farmers(case, wording)
    if relatives.successor_id:
        successor = f"{wording.noun('reservation')} {relatives.successor_id}"
        yield f"{successor} has replaced it: extend that one, as this one only keeps the old data"
        return
    if has_only_gateways_left(case):
        yield "its services and its data are deleted, and only its gateway is left; delete that, too"
        return
    for farmer in list_lapsed_gateways(case):
        yield f"its gateway has ended; it comes back when {wording.person(farmer)} confirms an extension"
    if obstacle := explain_obstacle(case, wording.person):
        yield f"it is not renewed: {obstacle}"
    elif is_renewing(case):
        yield from _warn_of_renewals(case, wording)
    last_end = compute_last_end(case)
    if relatives.store:
        yield from _warn_of_store(relatives.store, max(until or _get_planned_end(case), last_end), wording, now)
    for app in relatives.apps:
        yield from _warn_of_app(case, max(last_end, until), app, wording, now)
    if until > case.ends and case.proposal and is_larger(case, case.proposal):
        yield (
            f"this withdraws {wording.noun('revision')} {case.proposal.number}, which waits for more room; "
            "if you have paid for that, let its farmer confirm it before you extend, or the money has to be returned"
        )


def _warn_of_renewals(case: ReservationState, wording: Wording) -> Iterator[str]:
    """Yield which parts of an app that renews itself are left out, or wait."""
    renewed = list_last_ends(case)
    for farmer in case.running_farmers():
        if farmer not in renewed and case.end_of(farmer) < max(renewed.values(), default=0):
            yield f"its part at {wording.person(farmer)} is not renewed after {wording.time(case.end_of(farmer))}"
    if list_awaited_by_extension(case):
        yield "its extension waits for payment; on its last day, a renewal replaces that if a balance or rule takes it"


def _warn_of_app(
    store: ReservationState, store_end: int, app: ReservationState, wording: Wording, now: int
) -> Iterator[str]:
    """Yield a warning if a store ends before an app whose backups it keeps."""
    subject = f"it keeps the backups of {_name(app, wording)}"
    if ends_too_early(store_end, app.ends, now, is_private=store.terms.is_private):
        yield f"{subject}, which runs longer, until {wording.time(app.ends)}"
    elif ends_too_early(store_end, compute_last_end(app), now, is_private=store.terms.is_private):
        yield f"{subject}, which renews itself; let the store renew, too"


def _warn_of_store(store: ReservationState, app_end: int, wording: Wording, now: int) -> Iterator[str]:
    """Yield a warning if the store of an app cannot be reached, or ends before the app."""
    store_end = compute_last_end(store)
    subject = f"its store {_name(store, wording)}"
    if has_only_gateways_left(store):
        yield f"{subject} is deleted, with all its backups; choose another one"
    elif list_lapsed_gateways(store):
        yield f"{subject} cannot be reached, as its gateway has ended; extend the store, and pay for its gateway"
    elif has_ended_on(store, store.terms.sites[0].node_id):
        yield f"{subject} cannot be reached, as its gateway is lost; choose another one"
    elif list_open_suspensions(store):
        yield f"{subject} is suspended; choose another one"
    elif store.has_expired:
        yield f"{subject} has expired; extend it before {wording.time(next_deadline(store))}, or all backups are lost"
    elif ends_too_early(store_end, app_end, now, is_private=store.terms.is_private):
        advice = "let the store renew, too" if app_end >= FOREVER else "extend the store, too"
        yield f"{subject} ends first, at {wording.time(store_end)}, with all its backups; {advice}"


def _warn_of_farmers(case: ReservationState, wording: Wording) -> Iterator[str]:
    """Yield which farmers refuse its customer, and why they have paused its nodes."""
    for farmer in dict.fromkeys(map(case.owner_of, case.terms.refusing_nodes)):
        if farmer not in case.terms.stop_times:
            yield f"{wording.person(farmer)} refuses this customer, so it cannot be extended or enlarged there"
    for node_id, pause in case.terms.pauses.items():
        if has_ended_on(case, node_id):
            continue
        subject = f"its {wording.noun('node')} at {wording.person(case.owner_of(node_id))}"
        if pause.retires:
            yield f"{subject} retires at {wording.time(pause.retires)} ({pause.reason}); move it to another one"
        else:
            yield f"{subject} is paused ({pause.reason})"


def _get_planned_end(case: ReservationState) -> int:
    """Return the end of a reservation, or that of its waiting extension."""
    if case.terms.requests and quorum(case, Purpose.extend_paid).missing:
        return case.terms.requests[-1].until
    return case.ends


def _name(case: ReservationState, wording: Wording) -> str:
    """Return what a warning calls another reservation, as ``vault (reservation 1)``; at a private farm, ``vault``."""
    if case.terms.name and case.terms.is_private:
        return case.terms.name
    number = f"{wording.noun('reservation')} {case.reservation.id}"
    return f"{case.terms.name} ({number})" if case.terms.name else number
