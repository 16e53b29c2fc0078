"""Converts reservations to stored records and back, and encodes their history."""

import json
import logging
from collections.abc import Iterable
from functools import cached_property
from typing import Any, cast

import msgspec

from ...bcdb import Record
from ...errors import InputError, Internal
from ...rules import (
    FULL,
    Approval,
    NextAction,
    Options,
    PendingRevision,
    Placement,
    ProgressMessage,
    Reservation,
    ReservationState,
    ResultState,
    Sites,
    Terms,
    next_due,
    remove_workloads,
    with_fields,
)
from ...rules.hosting._uploads import STALLED
from ...rules.reservation._reports import CERTIFICATE_ENDS, TAKEN_PORTS
from ...schema import Registry, Schema
from ._declaration import add_replies

logger = logging.getLogger(__name__)

_ALARMS = (FULL, STALLED, TAKEN_PORTS, CERTIFICATE_ENDS)
"""What the result of a workload that runs contains if its customer has to act."""


class HistoryCodec:
    """Encodes and decodes the stored entries of a reservation's history."""

    def __init__(self, registry: Registry) -> None:
        registry.add_later(add_replies)
        self._registry = registry

    @cached_property
    def _schema(self) -> Schema:
        return self._registry.get("tfgrid.workloads.reservation.history.entry.1")

    def encode(self, *, epoch: int, call: str, who: str, from_state: str, to_state: str) -> bytes:
        """Return the stored form of an entry, whose fields `reservation_get` describes."""
        entry = self._schema.type(epoch=epoch, call=call, who=who, from_state=from_state, to_state=to_state)
        return self._schema.encode(entry)

    def decode(self, stored: bytes) -> Any:  # noqa: ANN401 - an object of the schema
        """Return an entry as an object with the attributes that `encode` takes."""
        return self._schema.decode(stored)

    def since(self, entries: Iterable[bytes]) -> int:
        """Return when a reservation with this history entered its state, in Unix time; 0 if it is empty."""
        moves = [entry.epoch for entry in map(self.decode, entries) if entry.from_state != entry.to_state]
        return int(moves[-1]) if moves else 0


class _Proposal(msgspec.Struct, frozen=True, array_like=True):
    """The stored form of a revision that waits for signatures, with its data still encoded."""

    number: int
    digest: str
    epoch: int
    data: msgspec.Raw
    options: Options
    delete_data: tuple[int, ...]
    agreed: tuple[Approval, ...]
    sites: Sites = ()


class _Body(msgspec.Struct, frozen=True, array_like=True):
    """The stored form of a reservation."""

    farmers: tuple[int, ...]
    placements: tuple[Placement, ...]
    reporters: tuple[str, ...]
    reservation: msgspec.Raw
    # These are left out if they are empty:
    progress: tuple[ProgressMessage, ...] = ()
    terms: Terms = Terms()
    options: Options = ()
    proposal: _Proposal | None = None


class _NamedBody(_Body, frozen=True, array_like=False, forbid_unknown_fields=True):
    """The stored form of a reservation, encoded by field names instead of positions.

    The body of a reservation with options or revisions. Earlier versions would drop the end of a list.
    """


_encode = msgspec.msgpack.Encoder().encode
_decode_list = msgspec.msgpack.Decoder(_Body).decode
_decode_map = msgspec.msgpack.Decoder(_NamedBody).decode


def _decode(body: bytes) -> _Body:
    return _decode_map(body) if body < b"\x90" else _decode_list(body)  # short maps begin with 8x, short lists with 9x


def _body_of(case: ReservationState, reservation: msgspec.Raw, proposal: _Proposal | None) -> object:
    parts = (case.farmers, case.placements, case.reporters, reservation)
    if case.options or case.terms.changes:
        return _NamedBody(*parts, case.progress, case.terms, case.options, proposal)
    if case.terms != Terms():
        return (*parts, case.progress, case.terms)
    return (*parts, case.progress) if case.progress else parts


class _State(msgspec.Struct):
    """The state and the ``data_json`` of a stored workload result, decoded without its other fields."""

    state: int = int(ResultState.error)
    data_json: str = ""


class _PartialBody(msgspec.Struct):
    """A stored reservation, decoded only for its signed JSON and its workload results, as decoding all is slow."""

    json: str
    results: list[_State]


_decode_part = msgspec.msgpack.Decoder(_PartialBody).decode


class ReservationCodec:
    """Converts reservations between their objects and the records in the store."""

    def __init__(self, registry: Registry) -> None:
        self.reservation: Schema = registry.get("tfgrid.workloads.reservation.1")
        self.data: Schema = registry.get("tfgrid.workloads.reservation.data.1")
        self.result: Schema = registry.get("tfgrid.workloads.reservation.result.1")
        self.signature: Schema = registry.get("tfgrid.workloads.reservation.signing.signature.1")
        self.workload: Schema = registry.get("tfgrid.workloads.reservation.workload.1")
        self.history = HistoryCodec(registry)

    def record(self, case: ReservationState) -> Record:
        """Return the record of a case for the store."""
        reservation = case.reservation
        stored = msgspec.Raw(self.reservation.encode(cast("msgspec.Struct", reservation)))
        proposal = None
        if case.proposal:
            data: Any = msgspec.Raw(self.data.encode(cast("msgspec.Struct", case.proposal.data)))
            proposal = _Proposal(**msgspec.structs.asdict(case.proposal) | {"data": data})
        return Record(
            id=reservation.id,
            state=int(reservation.next_action),
            epoch=reservation.epoch,
            customer_tid=reservation.customer_tid,
            deadline=next_due(case),
            node_ids=tuple(dict.fromkeys(placement.node_id for placement in case.placements)),
            body=_encode(_body_of(case, stored, proposal)),
        )

    def case(self, record: Record) -> ReservationState:
        """Return the case of a record. Raises `Internal` if it is damaged."""
        try:
            body = _decode(record.body)
            reservation = cast("Reservation", self.reservation.decode(bytes(body.reservation)))
            proposal = None
            if body.proposal:
                data = self.data.decode(bytes(body.proposal.data))
                proposal = PendingRevision(**msgspec.structs.asdict(body.proposal) | {"data": data})
        except (msgspec.MsgspecError, InputError, UnicodeDecodeError, RecursionError) as error:
            raise _unreadable(record.id) from error
        if len(body.reporters) != len(reservation.results):
            raise _unreadable(record.id)
        parts = body.farmers, body.placements, body.reporters, body.progress, body.terms, body.options
        return ReservationState(reservation, *parts, proposal)

    def for_reply(self, case: ReservationState, *, current: bool = False) -> ReservationState:
        """Return a case for a reply, with the data of the first text, which its signatures cover.

        With ``current``, it has the data of the current revision instead. Do not apply rules to the result.
        """
        if case.revision == 1 or current:
            return remove_workloads(case, case.removed) if case.removed else case
        signed = json.loads(case.reservation.json)
        first = self.data.convert(signed, unknown="ignore", relative_dates=False, parsed=True)
        return case.with_reservation(with_fields(case.reservation, data_reservation=first))

    def signed_text(self, record: Record) -> str:
        """Return the json text of a reservation, which signatures cover. Raises `Internal` if it is damaged."""
        try:
            return _decode_part(_decode(record.body).reservation).json
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise _unreadable(record.id) from error

    def read_name(self, record: Record) -> str:
        """Return the name of a reservation, without decoding its data; empty if it has none, or is damaged."""
        return self.read_terms(record).name

    def read_terms(self, record: Record) -> Terms:
        """Return the terms of a reservation, without decoding its data; empty ones if it is damaged."""
        try:
            return _decode(record.body).terms
        except msgspec.MsgspecError, UnicodeDecodeError:
            return Terms()

    def all_run(self, record: Record) -> bool:
        """Return whether a reservation is in deploy with all workloads ok, no alarm and nothing pending.

        It decodes only a part. It is False if the record is damaged, or has backups, which can become overdue.
        """
        if record.state != NextAction.deploy:
            return False
        try:
            body = _decode(record.body)
            results = _decode_part(body.reservation).results
        except msgspec.MsgspecError, UnicodeDecodeError:
            return False
        terms = body.terms
        is_quiet = not (
            terms.requests
            or terms.retries
            or terms.stop_times
            or terms.lost_nodes
            or terms.refunded_nodes
            or terms.changes
        )
        does_run = len(results) == len(body.placements) and all(result.state == ResultState.ok for result in results)
        if terms.suspended or terms.suspensions or terms.pauses or terms.backups or terms.renewal:
            return False
        has_alarm = any(alarm in result.data_json for result in results for alarm in _ALARMS)
        return is_quiet and does_run and not has_alarm

    def readable(self, record: Record) -> ReservationState | None:
        """Return the case of a record for a list; None if it is damaged, which is logged."""
        try:
            return self.case(record)
        except Internal:
            logger.exception("a list leaves out reservation %d, which cannot be read", record.id)
            return None


def _unreadable(reservation_id: int) -> Internal:
    return Internal(
        f"reservation {reservation_id} cannot be read: its stored data is damaged; the operator has to check it"
    )
