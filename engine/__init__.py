"""What all calls share, and the calls beyond the eleven.

runtime/       the base class of a call, its rights, its context and its metrics; begin here
transactions/  reads and changes reservations in the store
allocation/    who holds capacity, names and ports
balances/      deposits and prepaid balances
indexes/       what is derived from all reservations, such as the ledger of earnings
calls/         extensions, revisions, renewals, suspensions, tools and recovery
"""

from typing import TYPE_CHECKING

from ..common.lazy_names import import_on_use

if TYPE_CHECKING:
    from .allocation._capacity import drop_derived_documents
    from .balances._audit import check_books as check_books
    from .calls.clock_confirm import clock_warning
    from .runtime._access import (
        HOST,
        Caller,
        Request,
        Role,
        acting_node,
        check_access,
        sees_queues,
        sees_secrets,
        takes_part,
        with_visible_results,
    )
    from .runtime._actor import Actor, ActorStopped, Inbox, ask_async, ask_into
    from .runtime._call import CallActor, call_of
    from .runtime._context import NAMED, Context, id_of
    from .runtime._declaration import Access, CallDeclaration, CallSchemas, larger_reply, schemas_of
    from .runtime._documents import HistoryCodec, ReservationCodec
    from .runtime._lookups import Directory, Phonebook
    from .runtime._metrics import ELSEWHERE, FeedEvent, Meters, RateLimit
    from .runtime._replies import ErrorDetails, Reply
    from .transactions._accepting import with_accepted
    from .transactions._changes import HOLD_RELEASED, SUSPENDED, expire_due
    from .transactions._lost_nodes import offline_nodes
    from .transactions._reading import PageBudget, check_numbers, reserved_on_nodes
    from .transactions._status import StatusBuilder as StatusBuilder
    from .transactions._status import payments_for
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = [
    "ELSEWHERE",
    "HOLD_RELEASED",
    "HOST",
    "NAMED",
    "SUSPENDED",
    "Access",
    "Actor",
    "ActorStopped",
    "CallActor",
    "CallDeclaration",
    "CallSchemas",
    "Caller",
    "Context",
    "Directory",
    "ErrorDetails",
    "FeedEvent",
    "HistoryCodec",
    "Inbox",
    "Meters",
    "PageBudget",
    "Phonebook",
    "RateLimit",
    "Reply",
    "Request",
    "ReservationCodec",
    "Role",
    "acting_node",
    "ask_async",
    "ask_into",
    "call_of",
    "check_access",
    "check_numbers",
    "clock_warning",
    "drop_derived_documents",
    "expire_due",
    "id_of",
    "larger_reply",
    "offline_nodes",
    "payments_for",
    "reserved_on_nodes",
    "schemas_of",
    "sees_queues",
    "sees_secrets",
    "takes_part",
    "with_accepted",
    "with_visible_results",
]
