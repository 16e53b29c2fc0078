"""The call with which a node learns the keys of its customers."""

from ...errors import PermissionDenied
from ..runtime._access import Role, sees_queues
from ..runtime._call import CallActor
from ..runtime._declaration import Access
from ..transactions._changes import record_of
from ..transactions._reading import reading


class ReservationKeys(CallActor):
    """Return the public keys that the customer of a reservation has had, and the signed changes between them.

    A node uses them to verify what it runs (``docs/reference/security.md``). It accepts a new key only if the old one
    has signed it.

    Errors: ``not_found`` if there is no such reservation, or its customer was removed; ``permission`` for users other
    than its customer, and for nodes that it does not use.

    ```in
    reservation_id = (I)   # the reservation
    first = (B)            # true: include its first text
    ```

    ```out
    name = (S)          # of the customer
    keys = (LS)         # in hex, oldest first; the last one is in the phonebook now
    changes = (LS)      # for each key but the first, the text that was signed to change to it; empty if nobody signed
    signatures = (LS)   # of these texts, each by the key before
    json = (S)          # the first text of the reservation, if it was asked for
    ```
    """

    _access = Access.session

    def reservation_keys(self, *, reservation_id: int, first: bool = False) -> object:
        context = self._context
        caller = self._caller
        with reading(context) as reader:
            record = record_of(reader, reservation_id)
        tid = record.customer_tid
        is_its_node = caller.role is Role.node and caller.node_id in record.node_ids
        if not (sees_queues(caller) or is_its_node or (caller.role is Role.user and caller.tid == tid)):
            message = f"only the customer and the nodes of reservation {reservation_id} can read its keys"
            raise PermissionDenied(f"{message}; you are {caller}", next_step="login ADDRESS --user NAME --key KEY")
        changes = context.users.key_changes(tid)
        return self._output.type(
            name=context.name_of(tid),
            keys=[*(change.old_key for change in changes), context.key_of(tid, path="reservation_id").hex()],
            changes=[change.signed for change in changes],
            signatures=[change.signature for change in changes],
            json=context.documents.signed_text(record) if first else "",
        )
