"""Who holds the names below the domains of gateways (``docs/domains.md``, "Rules").

Each name has a document with the reservations that publish it, and with those that did recently, the earliest first.
A claim counts at its gateway and at all others of the same farmer, so it outlives a machine. It counts nowhere else, as
any farmer can name any domain.
"""

from hashlib import blake2b
from typing import NamedTuple

import msgspec

from ... import rules
from ...bcdb import Reader, Transaction
from ...errors import Problem
from ...rules import ReservationState

NAMES = "public_names"
"""The collection, by name."""
NAMES_BY_GATEWAY = "gateway_names"
"""The collection of versions up to 0.10, by gateway and name. See `migrate_names`."""
KEPT_FOR = 30 * 86400
"""The seconds for which a name stays with its customer after it last ran, as links to it live on."""


class _NameHolder(NamedTuple):
    """The customer and reservation that hold a domain name at a gateway, or keep it for a while after its use."""

    customer_tid: int
    reservation_id: int  # 0 once it no longer publishes the name
    until: int = 0  # then, until when the name is kept
    node_id: str = ""  # the gateway
    farmer_tid: int = 0  # of the gateway


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list[_NameHolder]).decode


def check_names(
    reader: Reader, customer_tid: int, sites: rules.Sites, known: rules.KnownEntries, now: int
) -> list[Problem]:
    """Find the names that another customer holds. For custom domains, DNS decides. ``now`` is the time of deadlines."""
    problems = []
    for position, site in enumerate(sites):
        if not rules.is_below(site.name, known.availability.get(site.node_id, rules.AVAILABLE).gateway):
            continue
        farmer_tid = known.farmers.get(site.node_id)
        holders = _read(reader, NAMES_BY_GATEWAY, _key_by_gateway(site))
        for holder in _read(reader, NAMES, _key(site.name)):
            if holder.node_id == site.node_id or holder.farmer_tid == farmer_tid:
                holders.append(holder)
        first = next((holder for holder in holders if _holds(reader, holder, now)), None)
        if first and first.customer_tid != customer_tid:
            message = f"{site.name} belongs to another customer; choose another name"
            problems.append(Problem(message, f"{rules.SITES_PATH}[{position}].name"))
    return problems


def list_publishers(reader: Reader, customer_tid: int, name: str) -> list[int]:
    """Return the ids of a customer's reservations that hold a name."""
    holders = _read(reader, NAMES, _key(name))
    return sorted({holder.reservation_id for holder in holders if holder.customer_tid == customer_tid} - {0})


def list_later_publishers(reader: Reader, reservation_id: int, site: rules.Site) -> list[int]:
    """Return the ids of the reservations that have claimed a name at its gateway after one of them, in that order."""
    ids = [holder.reservation_id for holder in _read(reader, NAMES, _key(site.name)) if holder.node_id == site.node_id]
    return list(filter(None, ids[ids.index(reservation_id) + 1 :])) if reservation_id in ids else []


def update_names(transaction: Transaction, before: ReservationState | None, after: ReservationState, now: int) -> None:
    """Claim the names that a reservation holds now, and release those that it no longer holds."""
    old = _list_held(before)
    new = _list_held(after)
    reservation = after.reservation
    for name, node_id in sorted(old ^ new):
        stored = _read(transaction, NAMES, _key(name))
        holders = [holder for holder in stored if holder.reservation_id or holder.until > now]
        if (name, node_id) in new:
            holders.append(_NameHolder(reservation.customer_tid, reservation.id, 0, node_id, after.owner_of(node_id)))
        else:
            until = now + KEPT_FOR if before and _has_run(before, after, name) else 0
            holders = _release(holders, reservation.id, node_id, until)
        if holders:
            transaction.put_document(NAMES, _key(name), _encode(holders))
        else:
            transaction.delete_document(NAMES, _key(name))


def migrate_names(transaction: Transaction, case: ReservationState) -> None:
    """Move the claims of a reservation's names from `NAMES_BY_GATEWAY`. Idempotent.

    The old keys are digests, so names that a revision replaced are not found. They stay, and count at their gateway.
    """
    for site in case.terms.sites:
        if earlier := _read(transaction, NAMES_BY_GATEWAY, _key_by_gateway(site)):
            farmer_tid = case.owner_of(site.node_id)
            moved = [holder._replace(node_id=site.node_id, farmer_tid=farmer_tid) for holder in earlier]
            holders = [*_read(transaction, NAMES, _key(site.name)), *moved]
            transaction.put_document(NAMES, _key(site.name), _encode(holders))
            transaction.delete_document(NAMES_BY_GATEWAY, _key_by_gateway(site))


def _release(holders: list[_NameHolder], reservation_id: int, node_id: str, until: int) -> list[_NameHolder]:
    """Return the holders after a reservation gave up the name. With ``until``, its customer keeps her place."""
    left = []
    for holder in holders:
        if (holder.reservation_id, holder.node_id) != (reservation_id, node_id):
            left.append(holder)
        elif until:
            left.append(holder._replace(reservation_id=0, until=until))
    return left


def _has_run(before: ReservationState, after: ReservationState, name: str) -> bool:
    """Return whether a released name stays with its customer. One that a revision replaces must have been served."""
    if after.state is rules.NextAction.deploy:
        return any(
            site.name == name and site.status == "ok"
            for site in rules.site_statuses(before, rules.statuses_of(before), {})
        )
    return before.state in (rules.NextAction.deploy, rules.NextAction.delete)


def _list_held(case: ReservationState | None) -> set[tuple[str, str]]:
    """Return the names that a reservation holds, each with its gateway."""
    if case is None or not case.holds or case.state is rules.NextAction.create:
        return set()
    return {(site.name, site.node_id) for site in case.terms.sites}


def _holds(reader: Reader, holder: _NameHolder, now: int) -> bool:
    if not holder.reservation_id:
        return holder.until > now
    record = reader.get(holder.reservation_id)
    is_unpaid = record is not None and record.state in (rules.NextAction.sign, rules.NextAction.pay)
    return record is not None and not (is_unpaid and record.deadline <= now)  # the deadline may not be applied yet


def _read(reader: Reader, collection: str, key: str) -> list[_NameHolder]:
    stored = reader.document(collection, key)
    return _decode(stored) if stored else []


def _key(name: str) -> str:
    """Return a digest, as a name can be too long for a key."""
    return blake2b(name.encode(), digest_size=16).hexdigest()


def _key_by_gateway(site: rules.Site) -> str:
    return blake2b(_encode((site.node_id, site.name)), digest_size=16).hexdigest()
