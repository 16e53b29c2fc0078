"""What the store keeps about messages: what each person knows, and how many messages an address may still get."""

from collections.abc import Iterable
from hashlib import sha256
from typing import NamedTuple, TypeAlias
from zlib import crc32

import msgspec

from ..bcdb import Key, Reader, Transaction
from ..directory import Wishes, normal_form
from ..words import DAY, HOUR

SENT, _ADDRESSES = "notification_sent", "notification_address"  # collections

Topic: TypeAlias = tuple[int, str]
"""A reservation and a task of somebody. A node has 0; its id follows the task, as the number of a request can."""


class News(NamedTuple):
    """What happened to a reservation, for its customer."""

    reservation_id: int
    kind: str  # a key of `ASKED_FOR_BY`
    who: str = ""  # who did it, as the history has it; for news of a revision, its number


class Pace(NamedTuple):
    """A rate limit. Each message uses up some time; its state is the time up to which they are used up."""

    interval: int  # seconds that each message uses up
    burst: int  # how many can be sent at once

    def allows(self, used: int, now: int) -> bool:
        """Return whether another message can be sent."""
        return used <= now + (self.burst - 1) * self.interval

    def after(self, used: int, now: int) -> int:
        """Return the state after another message."""
        return max(used, now) + self.interval


PERSON = Pace(HOUR // 10, 10)
_ADDRESS = Pace(7 * DAY, 3)  # for an address that has not agreed, whoever chose it
_ALL_ADDRESSES = Pace(30, 120)  # for all of those together


class Sent(msgspec.Struct, frozen=True, array_like=True):
    """What a person knows."""

    topics: frozenset[Topic] = frozenset()
    until: int = 0  # a server is sending now, and no other does before that time
    failures: int = 0  # since the last message
    paced: int = 0  # the state of `PERSON`
    retry: int = 0  # when a service that failed is tried again
    tried: int = 0  # the `digest` of the address that failed; another one is tried at once
    news: tuple[News, ...] = ()  # what is still to be told, oldest first

    def allows_message(self, wish: Wishes, now: int) -> bool:
        """Return whether the next message can be sent: no failure, other server or run of messages holds it up."""
        is_rested = self.retry <= now or self.tried != digest(wish)
        return is_rested and self.until <= now and PERSON.allows(self.paced, now)


def digest(wish: Wishes) -> int:
    """Return a number that tells addresses apart."""
    return crc32(f"{wish.service} {wish.address}".encode())


def read_sent(reader: Reader, tids: Iterable[int]) -> dict[int, Sent]:
    """Return what people know."""
    found = reader.get_documents(SENT, tids)
    return {tid: msgspec.msgpack.decode(found[tid], type=Sent) if tid in found else Sent() for tid in tids}


def put_sent(transaction: Transaction, tid: int, sent: Sent) -> None:
    """Store what somebody knows."""
    transaction.put_document(SENT, tid, msgspec.msgpack.encode(sent))


def _limits(reader: Reader, address: str) -> list[tuple[Key, Pace, int]]:
    """Return the limits for an address that has not agreed, each with its key and state. No address is stored."""
    paces: dict[Key, Pace] = {sha256(normal_form(address).encode()).hexdigest(): _ADDRESS, 0: _ALL_ADDRESSES}
    found = reader.get_documents(_ADDRESSES, paces)
    return [(key, pace, int(found.get(key, 0))) for key, pace in paces.items()]


def has_allowance(reader: Reader, address: str, now: int) -> bool:
    """Return whether an address that has not agreed can get another message."""
    return all(pace.allows(used, now) for _, pace, used in _limits(reader, address))


def use_allowance(transaction: Transaction, address: str, now: int) -> None:
    """Count a message to an address that has not agreed."""
    for key, pace, used in _limits(transaction, address):
        transaction.put_document(_ADDRESSES, key, b"%d" % pace.after(used, now))


def return_allowance(transaction: Transaction, address: str) -> None:
    """Take back `use_allowance`, for a message that did not go out."""
    for key, pace, used in _limits(transaction, address):
        transaction.put_document(_ADDRESSES, key, b"%d" % (used - pace.interval))


def forget_addresses(transaction: Transaction, now: int) -> None:
    """Delete the limits that no longer limit anything."""
    for key in [key for key, used in transaction.documents(_ADDRESSES) if int(used) <= now]:
        transaction.delete_document(_ADDRESSES, key)
