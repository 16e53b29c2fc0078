"""Compares a new reservation with the stored ones, and stores it."""

from typing import NamedTuple

import msgspec

from ... import rules
from ...bcdb import Reader, Record, Transaction
from ...errors import InputError, Problem
from ...rules import KnownEntries, Price, Purpose, Reservation, ReservationState, Terms, Transition, Verification
from ...rules.validation._known import add_private_terms
from ..allocation._addresses import index_new_reservations
from ..allocation._capacity import add_registered, check_free, needs_sums
from ..allocation._forgotten import refuse_forgotten_name
from ..allocation._names import check_names
from ..allocation._networks import Holders, check_held, find_holders, take_held
from ..allocation._other_reservations import check_used
from ..allocation._reservation_names import check_name_free, find_replaced
from ..runtime._access import Request
from ..runtime._context import Context
from ._changes import ChangeCause, accept_by_rule, current_case, expire, replayed, write_new
from ._idempotency import IdempotencyLookup
from ._submission import Submission


class RegistrationRequest(NamedTuple):
    """The reservation that a client wants to register, with its submitted data and its metadata."""

    reservation: Reservation
    submission: Submission
    metadata: str  # the customer's own notes


class Registration(msgspec.Struct, kw_only=True):
    """A new reservation that is being registered, with what its checks have found."""

    context: Context
    order: RegistrationRequest
    known: KnownEntries  # the users and nodes that it names
    verification: Verification | None  # of the customer's signature; it is true if that verifies
    cause: ChangeCause
    repeat: IdempotencyLookup
    problems: list[Problem] = []  # the mistakes that show without other reservations
    prices: tuple[Price, ...] = ()  # what it costs at each farm

    def store(self, transaction: Transaction, *, request: Request) -> ReservationState:
        """Store the reservation, or return the one that a repeated request has registered before."""
        earlier = self.find_earlier(transaction)  # first, as it can have expired since its registration
        if earlier is not None:
            request.earlier.append(earlier.id)
            return current_case(self.context, transaction, earlier, self.cause.deadline_time)
        holders = self._check_claims(transaction)
        case = write_new(self.context, transaction, self._open_case(transaction), self.cause, self.order.metadata)
        if self.verification:
            take_held(transaction, case.reservation.id, holders)
        for node_id in self.known.needs.network_nodes:
            index_new_reservations(self.context, transaction, case.reservation.customer_tid, node_id)
        if needs_sums(self.context, self.known):
            add_registered(transaction, case, self.known.needs.workloads)
        self.repeat.store(transaction, case.reservation.id)
        return accept_by_rule(self.context, transaction, case, self.known, self.cause)

    def preview(self, reader: Reader) -> ReservationState:
        """Check as `store` does, and return the reservation in its first state, or the earlier one."""
        earlier = self.find_earlier(reader)
        if earlier is not None:
            return self.context.documents.case(earlier)
        self._check_claims(reader)
        return self._open_case(reader).case

    def find_earlier(self, reader: Reader) -> Record | None:
        """Return the reservation that the same key or signature has registered before, as for a retry."""
        reservation_id = self.repeat.find(reader)
        single_use = self.cause.single_use
        if reservation_id is None and single_use is not None:
            used = reader.signature_use(single_use.tid, single_use.digest)
            if used is not None and used.purpose != Purpose.customer:
                raise replayed(used, path="customer_signature")
            reservation_id = used.reservation_id if used else None
        return None if reservation_id is None else reader.get(reservation_id)

    def _check_claims(self, reader: Reader) -> Holders:
        """Refuse it with all mistakes, or return who holds the names and ports of its networks."""
        reservation = self.order.reservation
        InputError.raise_if_any([*self.problems, *self._check_others(reader)])
        holders = find_holders(self.context, reader, reservation, self.cause.deadline_time)
        taken = check_held(reservation, holders, self.known.ports)
        InputError.raise_if_any([*taken, *self._check_capacity(reader)])
        return holders

    def _check_others(self, reader: Reader) -> list[Problem]:
        """Check its names, and the volumes and networks that it uses of the customer's other reservations."""
        context = self.context
        tid = self.order.reservation.customer_tid
        extras = self.order.submission.extras
        now = self.cause.deadline_time
        problems = check_used(context, reader, self.order.reservation, self.known.needs, now)
        if extras.sites:
            problems += check_names(reader, tid, extras.sites, self.known, now)
        if extras.name:
            refuse_forgotten_name(context, reader, tid, extras.name)
            problems += check_name_free(context, reader, tid, extras, now)
        return problems

    def _check_capacity(self, reader: Reader) -> list[Problem]:
        """Check the free capacity. If it is too little, apply the due deadlines, and check again."""
        problems = check_free(self.context, reader, self.known)
        now = self.cause.deadline_time
        if problems and isinstance(reader, Transaction) and expire(self.context, list(reader.due(now)), now, reader):
            return check_free(self.context, reader, self.known)
        return problems

    def _open_case(self, reader: Reader) -> Transition:
        """Return the reservation in its first state."""
        data = self.order.reservation.data_reservation
        farmers = rules.farmers_of(data, self.known, self.context.settings)
        return rules.open_case(
            self.order.reservation,
            farmers=farmers,
            placements=rules.placements_of(data, self.known.needs.workloads),
            customer_signed=bool(self.verification),
            terms=self._build_terms(reader, farmers),
            options=self.known.needs.options,
        )

    def _build_terms(self, reader: Reader, farmers: tuple[int, ...]) -> Terms:
        """Return what is stored beside the reservation: its prices, its name and its grace period."""
        data = self.order.reservation.data_reservation
        tid = self.order.reservation.customer_tid
        extras = self.order.submission.extras
        now = self.cause.now
        terms = rules.build_initial_terms(data, self.known, self.context.settings, farmers, self.prices, now)
        terms = add_private_terms(terms, self.known, tid)
        if self.prices and now > self.cause.deadline_time:
            terms = rules.with_fields(terms, lag=now - self.cause.deadline_time)
        if extras.name:
            terms = rules.with_fields(terms, name=extras.name)
        if extras.replaces and find_replaced(self.context, reader, tid, extras):
            terms = rules.with_fields(terms, replaces=extras.replaces)
        if extras.grace and (grace := rules.decide_grace(data, self.known.availability, self.known.graces)):
            terms = rules.with_fields(terms, grace=grace, priced_from=now)
        return terms
