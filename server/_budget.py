"""The connections, bytes and calls that strangers share (``docs/reference/server.md``, "Strangers").

A full budget evicts. Nobody knows who a client is before it has connected, so a budget that only refused would lock the
owner out. The price is that a connection without a login can end early during a flood.
"""

import ipaddress
import logging
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache

from ..engine import RateLimit
from ..errors import Message, Overloaded
from ._access import MinuteCounter, TooManyRequests, remember
from ._grants import Grant
from ._options import Limits

logger = logging.getLogger(__name__)

OWN_MACHINE = frozenset({"127.0.0.1", "::1", "unix"})
_SHARES = 4  # one address can have one of so many parts of the budget
_TIME_TO_LOG_IN = 10.0  # seconds, also for hundreds at once; an older connection gives way to any other one
_MAX_FAMILIAR = 50_000  # addresses


@lru_cache(4096)
def group_address(host: str) -> str:
    """Return under which address a client is counted. With IPv6, everybody has a whole /64."""
    try:
        address = ipaddress.IPv6Address(host.strip("[]"))
    except ValueError:
        return host
    if address.ipv4_mapped or address.is_loopback:
        return str(address.ipv4_mapped or address)
    return str(ipaddress.IPv6Network((int(address), 64), strict=False))


@dataclass(eq=False, slots=True)
class ConnectionSlot:
    """One connection's share of the connection and memory budget for clients that are not logged in."""

    overhead: int = 0  # the bytes that it takes without any request
    evict: Callable[[Overloaded], object] | None = None  # ends the connection
    grant: Grant | None = None  # its login, if that is not admitted yet
    address: str = ""  # empty while it is not counted
    size: int = 0  # the bytes that are counted
    since: float = 0.0
    is_sending: bool = False  # a reply is under way, so no error could follow it at once

    @property
    def is_counted(self) -> bool:
        """Whether the connection is within the budget now."""
        return bool(self.address)


@dataclass(slots=True)
class _Usage:
    """The connections and memory that the server's clients without a login hold, for one IP address or in total."""

    slots: OrderedDict[ConnectionSlot, None] = field(default_factory=OrderedDict)  # the oldest first
    size: int = 0


class StrangerBudget:
    """The budget of connections, memory and calls that all clients without a login share.

    Counts each connection at a closed address until a member logs in on it. Use it only in the event loop.

    A connection has to be open before it can log in. So a full budget does not simply refuse: an older connection gives
    way if it has had its time, or has a weaker claim. An address is *familiar* if a member has logged in from it.
    """

    def __init__(self, limits: Limits, monotonic: Callable[[], float]) -> None:
        self._limits = limits
        self._monotonic = monotonic
        self._max_connections = limits.maximum_stranger_connections
        self._total = _Usage()
        self._by_address: dict[str, _Usage] = {}
        self._unfamiliar = OrderedDict[ConnectionSlot, None]()  # the oldest first
        self._familiar = OrderedDict[str, None]()
        self._attempts = MinuteCounter(monotonic)  # to connect
        self._calls = MinuteCounter(monotonic)
        self._warnings = RateLimit(60)
        self.refused = 0  # connections, including the evicted ones

    def leave_half_of(self, connections: int) -> None:
        """Keep strangers from having more than half of the server's connections."""
        self._max_connections = min(self._max_connections, max(connections // 2, 1))

    def enter(self, slot: ConnectionSlot, host: str) -> Overloaded | None:
        """Count a connection for the address of its client, or return the error with which it is refused."""
        address = group_address(host)
        if slot.address == address:
            return None
        self.leave(slot)
        slot.address = address
        slot.since = self._monotonic()
        self._attempts.add(address)
        self._total.slots[slot] = None
        self._by_address.setdefault(address, _Usage()).slots[slot] = None
        if address not in OWN_MACHINE and address not in self._familiar:
            self._unfamiliar[slot] = None
        return self.hold(slot, 0)

    def hold(self, slot: ConnectionSlot, size: int) -> Overloaded | None:
        """Count the bytes of a connection's requests and replies, or return the error with which it has to end."""
        if not slot.is_counted:
            return None
        self._resize(slot, slot.overhead + size)
        while excess := self._find_excess(slot):
            oldest, limit = excess
            if oldest is slot or not self._gives_way(oldest, slot):
                return self._refuse(slot, limit)
            self._evict(oldest, limit)
        return None

    def make_room(self, slot: ConnectionSlot, size: int) -> str:
        """Make room for a counted connection to hold so many bytes, or return the words for the exceeded limit.

        The connection stays counted as it was, and no reply of another one is cut off for it.
        """
        before = slot.size
        self._resize(slot, slot.overhead + size)
        try:
            while excess := self._find_excess(slot):
                oldest, limit = excess
                if oldest is slot or oldest.is_sending or not self._gives_way(oldest, slot):
                    self._count_refusal(slot, limit)
                    return limit
                self._evict(oldest, limit)
            return ""
        finally:
            self._resize(slot, before)

    def leave(self, slot: ConnectionSlot) -> None:
        """Stop counting a connection, if it is counted."""
        if not slot.is_counted:
            return
        self._resize(slot, 0)
        own = self._by_address[slot.address]
        for slots in (own.slots, self._total.slots, self._unfamiliar):
            slots.pop(slot, None)
        if not own.slots:
            del self._by_address[slot.address]
        slot.address = ""
        slot.grant = None

    def note_login(self, slot: ConnectionSlot, grant: Grant, host: str) -> None:
        """Stop counting the connection of a member. That of an outsider is counted until it is admitted."""
        if grant.is_admitted:
            remember(self._familiar, group_address(host), None, _MAX_FAMILIAR)
            self.leave(slot)
        else:
            slot.grant = grant

    def list_outsiders(self) -> dict[ConnectionSlot, Grant]:
        """Return the counted connections that have logged in."""
        return {slot: slot.grant for slot in self._total.slots if slot.grant is not None}

    def count_call(self, host: str) -> None:
        """Count a call of a stranger. Raise `TooManyRequests` for one too many."""
        address = group_address(host)
        limit = self._limits.maximum_stranger_calls
        if self._calls.add(address) > limit:
            self._calls.subtract(address)
            message = f"an address can make {limit} calls a minute without a login (maximum_stranger_calls)"
            raise TooManyRequests(Message(message, "log in, or wait a minute", code="stranger_limit"))

    def refund_call(self, host: str) -> None:
        """Take back the count of one call."""
        self._calls.subtract(group_address(host))

    def _resize(self, slot: ConnectionSlot, size: int) -> None:
        self._by_address[slot.address].size += size - slot.size
        self._total.size += size - slot.size
        slot.size = size

    def _find_excess(self, slot: ConnectionSlot) -> tuple[ConnectionSlot, str] | None:
        """Return the first connection to give way and the words for the exceeded limit, or None if all fit.

        A single connection always fits, as the limits of one request bound it.
        """
        max_bytes = self._limits.maximum_stranger_bytes
        own = self._by_address[slot.address]
        own_connections = max(self._limits.maximum_stranger_connections // _SHARES, 1)
        if excess := _describe_excess(own, own_connections, max_bytes // _SHARES):
            amount, setting = excess
            return next(iter(own.slots)), f"one address can have {amount} without a login (a quarter of {setting})"
        if excess := _describe_excess(self._total, self._max_connections, max_bytes):
            amount, setting = excess
            oldest = next((each for each in self._unfamiliar if each is not slot), next(iter(self._total.slots)))
            return oldest, f"all clients without a login can have {amount} ({setting})"
        return None

    def _gives_way(self, oldest: ConnectionSlot, slot: ConnectionSlot) -> bool:
        """Return whether the oldest connection has to end for another one.

        Among equals, it stays. Otherwise nodes that connect at once would push each other out before any logs in.
        """
        if self._monotonic() - oldest.since >= _TIME_TO_LOG_IN:
            return True
        return oldest.address != slot.address and self._rank(oldest) > self._rank(slot)

    def _rank(self, slot: ConnectionSlot) -> tuple[bool, int]:
        """Return a key that sorts familiar addresses first, and then those that have connected least often."""
        return slot in self._unfamiliar, self._attempts.get(slot.address)

    def _evict(self, slot: ConnectionSlot, limit: str) -> None:
        error = self._refuse(slot, limit)
        if slot.evict is not None:
            slot.evict(error)

    def _count_refusal(self, slot: ConnectionSlot, limit: str) -> None:
        self.refused += 1
        if (others := self._warnings.take()) is not None:
            logger.warning("ended %d connections, the last from %s: %s", others + 1, slot.address, limit)

    def _refuse(self, slot: ConnectionSlot, limit: str) -> Overloaded:
        self._count_refusal(slot, limit)
        self.leave(slot)
        return Overloaded(Message(limit, "try again in a moment, and log in", code="stranger_limit"))


def _describe_excess(usage: _Usage, max_connections: int, max_bytes: int) -> tuple[str, str] | None:
    """Return the amount and the setting of a limit that is exceeded, or None."""
    if len(usage.slots) > max_connections:
        return f"{max_connections} connections", "maximum_stranger_connections"
    if usage.size > max_bytes and len(usage.slots) > 1:
        return f"{max_bytes} bytes of memory", "maximum_stranger_bytes"
    return None
