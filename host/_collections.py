"""Which collections of the store are the host's, and which are free for packages (``docs/packages.md``)."""

import re
import sys
from collections.abc import Callable, Container
from contextlib import suppress
from functools import partial

import msgspec

from ..bcdb import Key, Reader, Store, Transaction
from ..bcdb.tables._records import HOST_PREFIX
from ..directory._preferences import preferences_in
from ..errors import Overloaded, PermissionDenied, Unavailable

_UNPREFIXED = (
    *("user", "user_change", "user_notification", "notification_sent", "farm", "node", "node_availability"),
    *("node_lost", "node_moved", "node_name", "node_proof", "node_held", "deadline_clock", "registration_keys"),
    *("reservation_metadata", "reservation_refund", "reserved_room", "node_reserved"),
    *("farm_terms", "farm_former_nodes", "farm_token", "node_unclaimed", "name_skeleton", "user_invitation"),
    *("notification_address", "notification_noted", "reservation_revision", "gateway_names"),
    *("customer_borrower", "customer_free", "reservation_name", "reservation_postings", "farm_months"),
    *("node_reported", "node_forgotten", "prepaid_balance", "prepaid_receipt", "prepaid_months"),
)
"""The host's collections without `HOST_PREFIX`. Add none: a released package can have any other name."""

_NAME_DIGEST = re.compile(r"[0-9a-f]{32}")
_DAILY_SUBJECT = re.compile(r"newcomers|deposits of \d+")
_TIME = re.compile(rb"\d{10}")


def is_host_collection(name: str) -> bool:
    """Return whether no package can claim a collection."""
    return name in _UNPREFIXED or name.startswith(HOST_PREFIX)


def guard_collection(name: str, key: Key) -> None:
    """Refuse a write of a package to a collection of the host. `Transaction` calls this.

    A package can also run our code with its context, as in a subclass of one of our actors. So the module that has
    called the transaction decides. This prevents accidents; a package can do all that its process can.
    """
    if not is_host_collection(name) and not _is_host_key(name, key):
        return
    module = sys._getframe(2).f_globals.get("__name__", "")  # noqa: SLF001 - documented, in spite of its name
    if not module.startswith("workloadmanager."):
        raise PermissionDenied(f'the collection "{name}" belongs to the host; use context.model, or another name')


def _is_host_key(collection: str, key: Key) -> bool:
    """Return whether a key can be the host's, in the two of its collections that a released package can have, too."""
    if isinstance(key, str):
        return collection == "public_names" and bool(_NAME_DIGEST.fullmatch(key))
    return collection == "user_keys"


def vacate_collections(store: Store, claimed: Container[str] = ()) -> None:
    """Move the documents that 0.19.0 kept under names of packages to the same names with `HOST_PREFIX`.

    Each collection is vacated once, as soon as it has documents or is ``claimed``. All that is written later is the
    package's. A store that refuses changes is vacated at a later start.
    """
    for name in _FINDERS:
        with store.read() as reader:
            is_due = not reader.number(_name_marker(name)) and (name in claimed or any(reader.documents(name)))
        if is_due:
            with suppress(Overloaded, Unavailable):
                store.write(partial(_vacate, name))


def _name_marker(collection: str) -> str:
    return f"{HOST_PREFIX}vacated_{collection}"


def _vacate(collection: str, transaction: Transaction) -> None:
    if transaction.next_number(_name_marker(collection)) > 1:  # another server was faster
        return
    for key, body in _FINDERS[collection](transaction, collection).items():
        transaction.put_document(HOST_PREFIX + collection, key, body)
        transaction.delete_document(collection, key)


def _find_daily_counts(reader: Reader, collection: str) -> dict[Key, bytes]:
    found = {}
    for key, body in reader.documents(collection):
        if _DAILY_SUBJECT.fullmatch(str(key)):
            with suppress(msgspec.DecodeError):
                msgspec.msgpack.decode(body, type=tuple[int, int])
                found[key] = body
    return found


def _find_refusals(reader: Reader, collection: str) -> dict[Key, bytes]:
    services = {preferences.service for preferences in preferences_in(reader).values()}
    return {key: body for key, body in reader.get_documents(collection, services).items() if _TIME.fullmatch(body)}


_FINDERS: dict[str, Callable[[Reader, str], dict[Key, bytes]]] = {
    "daily_count": _find_daily_counts,
    "notification_refusal": _find_refusals,
}
"""For each such collection, the function that tells the host's documents from those of a package."""
