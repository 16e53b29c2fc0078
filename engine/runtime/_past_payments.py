"""Caches the payments for time that is over, so that a status does not compute all extensions of an old app again."""

from collections.abc import Callable
from threading import Lock
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ...rules import Bill, ReservationState, list_bills, with_fields

_MAX_RESERVATIONS = 256


class _Entry(NamedTuple):
    """The cached payments of one reservation for billing periods that are over, and the state they came from."""

    case: ReservationState  # without what nodes report
    now: int
    bills: list[Bill]
    past: list[Struct | None]  # the payment of each bill whose time was over then
    samples: dict[tuple[int, int], int]  # the index of one such bill for each farm and farmer


class PastPayments:
    """Caches payments for past billing periods of recently read reservations, to speed up their status if unchanged."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._entries: dict[int, _Entry] = {}  # by reservation id, the least recently used first

    def list_payments(self, case: ReservationState, now: int, build: Callable[[Bill], Struct]) -> list[Struct]:
        """Return a new object for each bill of a reservation. ``build`` makes one as it stands ``now``."""
        if len(case.terms.requests) < 2:
            return [build(bill) for bill in list_bills(case)]
        unreported = with_fields(case.with_results({}).with_terms(backups=None), progress=())
        entry = self._entries.get(case.reservation.id)
        if entry is None or now < entry.now or entry.case != unreported or _has_new_account(entry, build):
            bills = list_bills(case)
            past = [build(bill) if bill.period.ends <= now else None for bill in bills]
            samples = {(bill.price.farm_id, bill.period.farmer): at for at, bill in enumerate(bills) if past[at]}
            entry = _Entry(unreported, now, bills, past, samples)
        self._keep(case.reservation.id, entry)
        return [replace(past) if past else build(bill) for bill, past in zip(entry.bills, entry.past, strict=True)]

    def _keep(self, reservation_id: int, entry: _Entry) -> None:
        with self._lock:
            self._entries.pop(reservation_id, None)
            self._entries[reservation_id] = entry
            if len(self._entries) > _MAX_RESERVATIONS:
                del self._entries[next(iter(self._entries))]


def _has_new_account(entry: _Entry, build: Callable[[Bill], Struct]) -> bool:
    """Return whether a farm has changed its account, the only part of a past payment that is not in its case."""
    return any(build(entry.bills[index]) != entry.past[index] for index in entry.samples.values())
