"""The mark of a store that was restored from an earlier state (``docs/restoring.md``).

Such a store has forgotten ids that nodes, services and bank transfers still use, so it must not assign them again.
"""

import secrets

from .tables._reader import Reader
from .tables._records import MODEL_VERSIONS
from .tables._transaction import Transaction

_RESTORED = "restored_up_to"  # a counter: the last reservation id that the latest restore has skipped
_CONFIRMED = "restore_confirmed"  # a counter: the same, for the latest restore that the operator has confirmed

# Each skip is random, because a backup cannot know that it was restored before.
_SKIPPED_IDS = range(10_000, 900_000)

# Nodes give the same UIDs to users whose ids differ by a whole cycle. So user ids skip whole cycles, and use up only a
# small part of one.
_UID_CYCLE = 32_767
_SKIPPED_CYCLES = range(25)
_SKIPPED_USERS = range(1_000, 3_000)


def mark_restored(transaction: Transaction) -> None:
    """Move the ids of users, farms, reservations and objects ahead, and note that the operator has to confirm this."""
    skips = {
        "user": secrets.choice(_SKIPPED_CYCLES) * _UID_CYCLE + secrets.choice(_SKIPPED_USERS),
        "farm": secrets.choice(_SKIPPED_IDS),
        "reservation": secrets.choice(_SKIPPED_IDS),
    }
    for collection, _ in transaction.documents(MODEL_VERSIONS):
        skips[str(collection)] = secrets.choice(_SKIPPED_IDS)
    for counter, skip in skips.items():
        transaction.raise_number(counter, transaction.number(counter) + skip)
    transaction.raise_number(_RESTORED, transaction.number("reservation"))


def confirm_restore(transaction: Transaction) -> None:
    """Note that the operator has dealt with what the store has forgotten."""
    transaction.raise_number(_CONFIRMED, read_restored_id(transaction))


def read_restored_id(reader: Reader) -> int:
    """Return the highest reservation id that can be from before the latest restore; 0 if there was no restore."""
    return reader.number(_RESTORED)


def read_unconfirmed_id(reader: Reader) -> int:
    """Return the same as `read_restored_id` until the operator confirms the restore, and 0 from then on."""
    restored_id = read_restored_id(reader)
    if restored_id and restored_id > reader.number(_CONFIRMED):
        return restored_id
    return 0
