"""The lasting reference with which a customer pays into all her balances.

It comes from a random number of the store, and from the customer's first key. So a receipt counts at no other grid, and
for no other user who gets her id after a restore. If she is added again with her id and her key, it counts again.
"""

import hashlib
import secrets

from ...bcdb import Reader, Transaction
from ...rules.money._bank import make_reference
from ..runtime._context import Context

SEED = "reference_seed"
"""The counter with that number. It is set with the first user, so that every backup has it."""


def seed_references(transaction: Transaction) -> None:
    """Give a store its random number, unless it has one."""
    if not transaction.number(SEED):
        transaction.raise_number(SEED, secrets.randbits(62) + 1)


def read_seed(context: Context) -> int:
    """Return the random number. A store gets it now if its host has a phonebook of its own."""
    with context.store.read() as reader:
        seed = reader.number(SEED)
    if seed:
        return seed
    context.store.write(seed_references)
    return read_seed(context)


def needs_seed(reader: Reader) -> bool:
    """Return whether a store has users of an earlier version, and no random number."""
    return bool(reader.number("user")) and not reader.number(SEED)


def reference_of_customer(context: Context, tid: int) -> str:
    """Return the reference of a user. Raise `NotFound` if there is none."""
    key = context.key_of(tid, path="customer_tid").hex()
    key = context.users.find_first_key(tid) or key
    digest = hashlib.sha256(f"{read_seed(context)} {tid} {key}".encode()).digest()
    return make_reference(tid, int.from_bytes(digest))
