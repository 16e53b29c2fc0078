"""Who holds the names below the domains of gateways (``docs/publish.md``, "Rules").

Each name at a gateway has a document with the reservations that publish it, and with those that did recently.
"""

from collections.abc import Mapping
from hashlib import blake2b
from typing import NamedTuple

import msgspec

from ...bcdb import Reader, Transaction
from ...errors import Problem
from ...rules import AVAILABLE, SITES_PATH, Availability, Case, NextAction, Site, Sites, is_below

NAMES = "gateway_names"
"""The collection, by gateway and name."""
KEPT_FOR = 30 * 86400
"""The seconds for which a name stays with its customer after it last ran, as links to it live on."""


class _Holder(NamedTuple):
    customer_tid: int
    reservation_id: int  # 0 once it no longer publishes the name
    until: int = 0  # then, until when the name is kept


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list[_Holder]).decode


def check_names(
    reader: Reader, customer_tid: int, sites: Sites, nodes: Mapping[str, Availability], now: int
) -> list[Problem]:
    """Find the names that another customer holds. For custom domains, DNS decides. ``now`` is the time of deadlines."""
    stored = reader.get_documents(NAMES, list(map(_key, sites))) if sites else {}
    return [
        Problem(f"{site.name} belongs to another customer; choose another name", f"{SITES_PATH}[{position}].name")
        for position, site in enumerate(sites)
        if _key(site) in stored and is_below(site.name, nodes.get(site.node_id, AVAILABLE).gateway)
        if any(each.customer_tid != customer_tid and _holds(reader, each, now) for each in _decode(stored[_key(site)]))
    ]


def update_names(transaction: Transaction, before: Case | None, after: Case, now: int) -> None:
    """Claim the names that a reservation holds now, and release those that it no longer holds."""
    old = _held_by(before)
    new = _held_by(after)
    own = _Holder(after.reservation.customer_tid, after.reservation.id)
    for key in old ^ new:
        stored = _decode(transaction.document(NAMES, key) or _encode([]))
        holders = [each for each in stored if each != own and (each.reservation_id or each.until > now)]
        if key in new:
            holders.append(own)
        elif before and before.state in (NextAction.deploy, NextAction.delete):
            holders = [each for each in holders if each.reservation_id or each.customer_tid != own.customer_tid]
            holders.append(_Holder(own.customer_tid, 0, now + KEPT_FOR))
        if holders:
            transaction.put_document(NAMES, key, _encode(holders))
        else:
            transaction.delete_document(NAMES, key)


def _held_by(case: Case | None) -> set[str]:
    is_holding = case is not None and case.holds and case.state is not NextAction.create
    return set(map(_key, case.terms.sites)) if case and is_holding else set()


def _holds(reader: Reader, holder: _Holder, now: int) -> bool:
    if not holder.reservation_id:
        return holder.until > now
    record = reader.get(holder.reservation_id)
    is_unpaid = record is not None and record.state in (NextAction.sign, NextAction.pay)
    return record is not None and not (is_unpaid and record.deadline <= now)  # the deadline may not be applied yet


def _key(site: Site) -> str:
    """Return a digest, as a name and a node id are too long for a key."""
    return blake2b(_encode((site.node_id, site.name)), digest_size=16).hexdigest()
