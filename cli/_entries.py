"""Helpers that several commands share: signatures, offline nodes, and dates."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ..errors import InputError, WorkloadManagerError, printable
from ..models.node_lookup import look_up_nodes
from ..words import duration
from ._lazy import drafts, signing
from ._session import Session
from ._text import NOT_SET

if TYPE_CHECKING:
    from ..models.calls import CallMethods
    from ..models.documents import Reservation
    from ..models.manager import Manager
    from ..models.replies import SigningProgress, Status

KEPT = "Reservations keep the farmers that they were registered with."
"""The note after a farm or a node gets another farmer."""


@dataclass
class StatusReply:
    """A reservation and its status from another reply, in the shape that `reservation_get` returns."""

    reservation: Reservation
    status: Status


def with_current_revision(manager: Manager) -> CallMethods:
    """Return a proxy whose `reservation_get` and `reservation_list` ask for the data of the current revision.

    Older servers have no revisions, and are asked again without that.
    """
    from ..models.manager import CallProxy  # slow to load

    def make_call(name: str, arguments: Mapping[str, object]) -> object:
        method = getattr(manager, name)  # type checkers check the name and the arguments at the proxy
        try:
            return method(**arguments, current=True)
        except InputError:
            return method(**arguments)

    return CallProxy(make_call)


def offline_warnings(manager: Manager, node_ids: Collection[str]) -> Iterator[str]:
    """Yield a warning for each node that is offline, so that nobody pays for one that is gone."""
    with suppress(WorkloadManagerError):  # a server may hide its nodes from strangers
        for node in look_up_nodes(manager, sorted(node_ids)).values():
            if not drafts.is_online(node):
                name = node.name or node.node_id
                since = duration(int(time.time()) - node.seen if node.age == NOT_SET else node.age)
                yield f"{name} was last seen {since} ago: ask its farmer whether it runs, or use another node."


def sign_reservation(
    manager: Manager,
    reservation: Reservation,
    purpose: str,
    tid: int,
    key: signing.Key,
    *,
    number: int = 0,
    until: int = 0,
    reason: str | None = None,
) -> SigningProgress:
    """Sign a reservation for a purpose, send the signature, and return the reply.

    ``number`` and ``until`` are those of an extension request; by default the latest. ``reason`` is for declining.
    """
    if purpose in ("extend", "extend-paid", "decline"):
        status = manager.reservation_get(reservation_id=reservation.id, status=True).status
        number = number or status.requests
        until = until or status.asked
    signature = signing.sign(
        key, purpose, json=reservation.json, reservation_id=reservation.id, tid=tid, number=number, until=until
    )
    if purpose == "customer":
        return manager.sign_customer(reservation_id=reservation.id, signature=signature)
    if purpose in ("extend", "extend-paid"):
        sign_request = manager.sign_extend if purpose == "extend" else manager.sign_extend_paid
        return sign_request(reservation_id=reservation.id, signature=signature, until=until, tid=tid)
    if purpose == "provision":
        return manager.sign_provision(reservation_id=reservation.id, signature=signature, tid=tid)
    if purpose == "farmer":
        return manager.sign_farmer(reservation_id=reservation.id, signature=signature, tid=tid)
    if purpose == "delete":
        return manager.sign_delete(reservation_id=reservation.id, signature=signature, tid=tid)
    if purpose != "decline":
        raise ValueError(f"a signature for {purpose} needs a revision")
    if reason is None:
        return manager.sign_decline(reservation_id=reservation.id, signature=signature, tid=tid)
    return manager.sign_decline(reservation_id=reservation.id, signature=signature, reason=reason, tid=tid)


def counted_signatures(session: Session, reply: SigningProgress) -> str:
    """Return how many have signed, as ``1 of 2 signed, missing bob``."""
    missing = f", missing {', '.join(map(session.name_of, reply.missing))}" if reply.missing else ""
    return f"{len(reply.signed)} of {reply.needed} signed{missing}"


def refuse_nothing(*given: object) -> None:
    """Refuse an edit that changes nothing."""
    if not any(given):
        raise InputError("nothing to change: give at least one option, as listed by --help")


def epoch_of(manager: Manager, text: str) -> int:
    """Return the date of ``--epoch`` as Unix time, from any form that models or files accept; 0 if empty."""
    if not text:
        return 0
    from ..amounts import moment_in

    with suppress(InputError):
        reservation: Reservation = manager.registry.get("tfgrid.workloads.reservation.1").new(epoch=text)
        return reservation.epoch
    with suppress(InputError):
        if moment := moment_in(text):
            return moment
    message = f'"{printable(text)}" is not a date; examples: 2026-11-24, or -2d for two days ago'
    raise InputError(message, path="--epoch")
