"""The limits on one customer's unpaid reservations (``docs/prices.md``, "Unpaid reservations")."""

from typing import NamedTuple

from ...bcdb import Filter
from ...errors import Conflict
from ...rules import SIGNING, Reservation, next_deadline, next_due
from ..runtime._context import Context

_UNPAID = tuple(map(int, SIGNING))
_MAX_CUSTOMERS = 100_000  # that are remembered


class _UnpaidCount(NamedTuple):
    """How many unpaid reservations a customer has, and how many ports they hold."""

    reservations: int
    ports: int


class UnpaidLimits:
    """A guard that refuses a registration if its customer would exceed the limits on unpaid reservations.

    It counts in the store once, and then adds each registration. Payments are not subtracted, so the sum is an upper
    bound: when that reaches a limit, it counts again. Servers that share a database count separately.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._upper_bounds: dict[int, _UnpaidCount] = {}  # by customer

    def add(self, reservation: Reservation) -> None:
        """Count a reservation that is about to be stored; raise `Conflict` if it is one too many."""
        tid = reservation.customer_tid
        ports = _ports_of(reservation)
        before = self._upper_bounds.get(tid)
        if before is None or self._refusal(before, ports):
            before = self._count(tid)
        if reason := self._refusal(before, ports):
            message = f"{reason}; pay or delete some, or ask the operator for a higher limit"
            raise Conflict(message, path="customer_tid", next_step=f"reservation list --customer {tid}")
        if len(self._upper_bounds) >= _MAX_CUSTOMERS:
            self._upper_bounds.clear()
        self._upper_bounds[tid] = _UnpaidCount(before.reservations + 1, before.ports + ports)

    def _refusal(self, unpaid: _UnpaidCount, ports: int) -> str:
        """Return why one more reservation with some ports is refused; empty if it is not."""
        settings = self._context.settings
        if unpaid.reservations >= (limit := settings.maximum_unpaid_reservations):
            return f"this customer has {unpaid.reservations} unpaid reservations, and the limit is {limit}"
        if ports and unpaid.ports + ports > (limit := settings.maximum_unpaid_ports):
            total = unpaid.ports + ports
            return f"the unpaid reservations of this customer would have {total} ports, and the limit is {limit}"
        return ""

    def _count(self, tid: int) -> _UnpaidCount:
        """Count what a customer has not paid, after the registrations that still wait to be stored."""
        context = self._context
        if tid in self._upper_bounds:
            context.store.write(lambda _: None)
        now = context.deadline_time()
        with context.store.read() as reader:
            cases = map(context.documents.readable, reader.find(Filter(states=_UNPAID, customer_tid=tid)))
            unpaid = [case for case in cases if case and next_deadline(case) > now]
        holding = [case for case in unpaid if case.holds and next_due(case) > now]
        return _UnpaidCount(len(unpaid), sum(_ports_of(case.reservation) for case in holding))


def _ports_of(reservation: Reservation) -> int:
    return sum(len(network.network_resources) for network in reservation.data_reservation.networks)
