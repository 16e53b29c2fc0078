"""Idempotency keys, which detect repeated registrations."""

import hashlib
import json
from itertools import islice

import msgspec

from ...bcdb import Reader, Transaction
from ...common.words import DAY
from ...errors import Conflict, InputError
from ...rules import Reservation
from ..runtime._access import Caller
from ..runtime._context import Context
from ._submission import Submission

_KEYS = "registration_keys"
"""The name of the collection with the keys, and of the counter with the last day whose keys were deleted."""

_KEPT_DAYS = 30
_MAX_FORGOTTEN = 100
MAX_KEY_LENGTH = 64


class _KeyUse(msgspec.Struct, frozen=True, array_like=True):
    """The stored record of a registration's idempotency key: the reservation, a digest of its data, and the day."""

    reservation_id: int
    digest: bytes
    day: int


class IdempotencyLookup:
    """Finds the reservation that was registered with the same idempotency key in the last 30 days.

    The data has to be the same, except for the two expirations, which a client may count from now. Keys are scoped by
    customer and caller, so nobody can use up a customer's keys.

    ``key`` is empty if the client gave none. ``who`` registers it: the customer, who is logged in or has signed, or
    another caller.
    """

    def __init__(
        self, context: Context, key: str, reservation: Reservation, submission: Submission, who: Caller
    ) -> None:
        if len(key) > MAX_KEY_LENGTH or not (key.isascii() and key.isprintable()):
            raise InputError(f"must be 1 to {MAX_KEY_LENGTH} printable ASCII characters", path="idempotency_key")
        self._key = key
        if key:
            self._stored_key = f"{who}\n{reservation.customer_tid}\n{key}"
            self._customer_tid = reservation.customer_tid
            self._today = context.clock() // DAY
            self._digest = _digest(context, reservation, submission)

    def find(self, reader: Reader) -> int | None:
        """Return the id of the reservation; None if there is none. `Conflict` if the key was used for another one."""
        if not self._key:
            return None
        found = reader.document(_KEYS, self._stored_key) or self._find_shared(reader)
        used = found and msgspec.msgpack.decode(found, type=_KeyUse)
        if not used or used.day < self._today - _KEPT_DAYS:
            return None
        if used.digest != self._digest:
            raise Conflict("this key was used for another order; give each order its own", path="idempotency_key")
        return used.reservation_id

    def _find_shared(self, reader: Reader) -> bytes | None:
        """Look for the key as earlier versions stored it, when all customers shared one namespace."""
        found = reader.document(_KEYS, self._key)
        earlier = found and reader.get(msgspec.msgpack.decode(found, type=_KeyUse).reservation_id)
        return found if earlier and earlier.customer_tid == self._customer_tid else None

    def store(self, transaction: Transaction, reservation_id: int) -> None:
        """Store the use of the key, and delete some old keys."""
        if self._key:
            _forget(transaction, self._today - _KEPT_DAYS - 1)
            use = msgspec.msgpack.encode(_KeyUse(reservation_id, self._digest, self._today))
            transaction.put_document(_KEYS, self._stored_key, use, indexed={"day": self._today})


def _digest(context: Context, reservation: Reservation, submission: Submission) -> bytes:
    model = context.documents.data
    asked = model.to_dict(reservation.data_reservation)
    for name in ("expiration_provisioning", "expiration_reservation"):
        asked.pop(name)
    for name, listed in (("options", submission.extras.options), ("publish", submission.extras.sites)):
        if listed:
            asked[name] = json.dumps(msgspec.to_builtins(listed))
    return hashlib.sha256(msgspec.msgpack.encode((reservation.customer_tid, asked))).digest()


def _forget(transaction: Transaction, until: int) -> None:
    """Delete the keys of all days up to ``until``, a few at a time."""
    day = transaction.number(_KEYS) or until
    while day <= until:
        keys = list(islice(transaction.lookup(_KEYS, "day", day), _MAX_FORGOTTEN))
        for key in keys:
            transaction.delete_document(_KEYS, key)
        if keys:
            break
        day += 1
    transaction.raise_number(_KEYS, day)
