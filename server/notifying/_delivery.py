"""The stored state of notifications: what each user has been sent, and the rate limits of addresses."""

from collections.abc import Iterable
from hashlib import sha256
from typing import NamedTuple
from zlib import crc32

import msgspec

from ...bcdb import Key, Reader, Transaction
from ...common.words import DAY, HOUR
from ...directory._preferences import Preferences, normal_form

# Collections.
_DELIVERIES = "notification_sent"
_ADDRESSES = "notification_address"

type Topic = tuple[int, str]
"""What a task is about, as ``(7, "pay")``: a reservation id, or 0 for a node or a balance, and the task.

The task can have a suffix: the node id, or the number of an extension request or a revision.
"""


class NewsItem(NamedTuple):
    """An event in a reservation that its customer is notified of."""

    reservation_id: int
    kind: str  # a key of `CATEGORIES`, or one of `INCIDENT_NEWS`
    who: str = ""  # who did it, as the history has it; for news of a revision or a service, its number


class Incident(msgspec.Struct, frozen=True, array_like=True):
    """The notifier's record of the failure of a service in an app.

    It is kept for a day after its recovery. Stored by field position.
    """

    reservation_id: int
    workload_id: int
    is_open: bool = False  # whether it has yet to recover
    is_down: bool = False
    since: int = 0  # when it last went down, came up, or recovered
    crashed: int = 0  # the time of its last known crash, by the clock of its node
    relapsed_in: int = 0  # its revision, if it failed within a day of a recovery
    is_reminded: bool = False  # whether its customer was told that it stays down


class MessageRate(NamedTuple):
    """A rate limit for notifications.

    A token bucket (GCRA). Its state, ``used``, is the Unix time at which the bucket is full again.
    """

    interval: int  # seconds in which one token is refilled
    burst: int  # how many can be sent at once

    def allows(self, used: int, now: int) -> bool:
        """Return whether another message can be sent."""
        return used <= now + (self.burst - 1) * self.interval

    def after(self, used: int, now: int) -> int:
        """Return the state after another message."""
        return max(used, now) + self.interval


USER_RATE = MessageRate(HOUR // 10, 10)
_ADDRESS_RATE = MessageRate(7 * DAY, 3)  # for one unconfirmed address, whichever users entered it
_UNCONFIRMED_RATE = MessageRate(30, 120)  # for all unconfirmed addresses together


class DeliveryState(msgspec.Struct, frozen=True, array_like=True):
    """One user's notification state: topics already sent, rate limit, and retries. Stored by field position."""

    topics: frozenset[Topic] = frozenset()
    claimed_until: int = 0  # a lease: one server is sending, and others wait until then
    failures: int = 0  # since the last message
    rate_state: int = 0  # the state of `USER_RATE`
    retry_at: int = 0  # when to retry after a failure
    failed_address: int = 0  # its `address_checksum`; another address is tried without backoff
    news: tuple[NewsItem, ...] = ()  # not sent yet, oldest first
    incidents: tuple[Incident, ...] = ()

    def allows_message(self, prefs: Preferences, now: int) -> bool:
        """Return whether backoff, lease and rate limit allow the next message."""
        may_retry = self.retry_at <= now or self.failed_address != address_checksum(prefs)
        return may_retry and self.claimed_until <= now and USER_RATE.allows(self.rate_state, now)


def address_checksum(prefs: Preferences) -> int:
    """Return the CRC-32 of a user's service and address."""
    return crc32(f"{prefs.service} {prefs.address}".encode())


def read_deliveries(reader: Reader, tids: Iterable[int]) -> dict[int, DeliveryState]:
    """Return the delivery states of some users."""
    found = reader.get_documents(_DELIVERIES, tids)
    return {
        tid: msgspec.msgpack.decode(found[tid], type=DeliveryState) if tid in found else DeliveryState() for tid in tids
    }


def put_delivery(transaction: Transaction, tid: int, delivery: DeliveryState) -> None:
    """Store the delivery state of a user."""
    transaction.put_document(_DELIVERIES, tid, msgspec.msgpack.encode(delivery))


def _limits(reader: Reader, address: str) -> list[tuple[Key, MessageRate, int]]:
    """Return key, rate and state of each limit on an unconfirmed address. Only a hash of the address is stored."""
    rates: dict[Key, MessageRate] = {
        sha256(normal_form(address).encode()).hexdigest(): _ADDRESS_RATE,
        0: _UNCONFIRMED_RATE,
    }
    found = reader.get_documents(_ADDRESSES, rates)
    return [(key, rate, int(found.get(key, 0))) for key, rate in rates.items()]


def has_allowance(reader: Reader, address: str, now: int) -> bool:
    """Return whether an unconfirmed address can get another message."""
    return all(rate.allows(used, now) for _, rate, used in _limits(reader, address))


def use_allowance(transaction: Transaction, address: str, now: int) -> None:
    """Count a message to an unconfirmed address."""
    for key, rate, used in _limits(transaction, address):
        transaction.put_document(_ADDRESSES, key, b"%d" % rate.after(used, now))


def return_allowance(transaction: Transaction, address: str) -> None:
    """Undo `use_allowance` for a message that was not sent."""
    for key, rate, used in _limits(transaction, address):
        transaction.put_document(_ADDRESSES, key, b"%d" % (used - rate.interval))


def prune_rate_limits(transaction: Transaction, now: int) -> None:
    """Delete the buckets that are full again."""
    for key in [key for key, used in transaction.documents(_ADDRESSES) if int(used) <= now]:
        transaction.delete_document(_ADDRESSES, key)
