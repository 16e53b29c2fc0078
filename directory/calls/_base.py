"""The base class of the calls of phonebook and directory, and the checks before a removal.

A registration looks up its users and nodes before it is stored. If one of them is removed in between, the removal does
not see the new reservation, which then waits until it expires.
"""

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from itertools import islice
from typing import cast

from ...bcdb import Change, Filter, Reader
from ...engine import Access, CallActor, Caller, ReservationCodec, Role, takes_part
from ...errors import Conflict, PermissionDenied
from ...models.documents import NodeEntry
from ...rules import OPEN, Purpose, ReservationState, Settings, quorum
from .._directory import Directory
from .._phonebook import Phonebook

_MAX_LISTED = 3
_COSIGNED = (Purpose.provision, Purpose.delete, Purpose.extend, Purpose.change, Purpose.renew)

UPDATED = {
    "out": """\
node_id = (S)   # the node
updated = (T)   # when its entry changed, in Unix time"""
}
"""The reply of the calls that change a part of a node."""


class Relay(Caller, frozen=True):
    """The caller of an API call when a server forwards a user's request without a signature that can be verified.

    It has the rights of its role, but its input gets the strict checks for users.
    """


class EntryCall(CallActor):
    """The base of the actors for calls about users, farms and nodes; absent if the host has its own register."""

    _access = Access.session
    _service = "directory"

    @property
    def _directory(self) -> Directory:
        return cast("Directory", self._context.directory)

    @property
    def _phonebook(self) -> Phonebook:
        return cast("Phonebook", self._context.phonebook)

    @property
    def _is_operator(self) -> bool:
        return self._caller.role in (Role.host, Role.operator)

    @property
    def _limits(self) -> Settings | None:
        """The settings with the limits for one user; None for the operator and this process, who have none."""
        return None if self._is_operator else self._context.settings

    def _check_owner(self, tid: int, path: str, *, guests: bool = False, who: str = "the farmer") -> None:
        """Raise `PermissionDenied` unless the caller is the operator, this user or, with ``guests``, a guest.

        ``who`` is what an error calls the user.
        """
        caller = self._caller
        is_owner = caller.role is Role.user and caller.tid == tid
        if not (is_owner or self._is_operator or (guests and caller.role is Role.guest)):
            rule = f"only the operator and {who} can do this"
            typed = f"{rule}: log in with --role user:NAME --login KEY"
            raise PermissionDenied(f"{rule}; you are {caller}", path=path, next_step=typed, advice=rule)

    def _farmer_of(self, node_id: str) -> int:
        """Return the threebot id of the farmer of a node; raise `NotFound` if there is no such node."""
        return self._directory.get_farm(self._directory.get_node(node_id).farm_id).threebot_id

    def _updated(self, node: NodeEntry) -> object:
        return self._output.type(node_id=node.node_id, updated=node.updated)

    def _write[T](self, change: Change[T], reply: Callable[[T], object] = lambda result: result) -> Future[object]:
        """Run a change in the store. ``reply`` turns its result into the reply."""
        return self._context.store.submit(lambda transaction: reply(change(transaction)), origin=self._request.number)


def first_few(items: Iterable[object]) -> str:
    """Return the first three items as text, such as ``1, 2, 3 and more``, or an empty string."""
    found = [str(item) for item in islice(items, _MAX_LISTED + 1)]
    text = ", ".join(found[:_MAX_LISTED])
    if len(found) > _MAX_LISTED:
        text += " and more"
    return text


def refuse_reserved(what: str, reservation_ids: Iterable[int], path: str, otherwise: str = "") -> None:
    """Raise `Conflict` if reservations still need ``what``. ``otherwise`` is appended to the message."""
    if ids := list(islice(reservation_ids, _MAX_LISTED + 1)):
        message = f"{what} is needed by open reservations: {first_few(ids)}; delete them first: "
        raise Conflict(f"{message}workloadmanager reservation delete {ids[0]}{otherwise}", path=path)


def reservations_of_node(reader: Reader, node_id: str) -> Iterator[int]:
    """Yield the open reservations on a node."""
    return reader.find_ids(Filter(node_id=node_id, states=OPEN))


def reservations_of_user(reader: Reader, documents: ReservationCodec, tid: int, *, after: int = 0) -> Iterator[int]:
    """Yield the open reservations with ids above ``after`` that have a user as customer or farmer, or her signature.

    It reads all open reservations, as there is no index of signers.
    """
    for record in reader.find(Filter(states=OPEN, from_id=after + 1)):
        case = documents.readable(record)
        if record.customer_tid == tid or (case is not None and _is_bound_to(case, tid)):
            yield record.id


def _is_bound_to(case: ReservationState, tid: int) -> bool:
    """Return whether a user is a farmer of a reservation, or has signed it. Anybody can name her as a signer."""
    if not takes_part(case, tid):
        return False
    return tid in case.farmers or any(tid in quorum(case, purpose).signed for purpose in _COSIGNED)
