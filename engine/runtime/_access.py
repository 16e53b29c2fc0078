"""Who makes a call, and what they may do and see (``docs/reference/access.md``)."""

from collections.abc import Mapping
from enum import StrEnum
from time import perf_counter
from typing import Any

import msgspec

from ...bcdb import next_origin, origin_name
from ...errors import Code, Message, PermissionDenied
from ...rules import Purpose, ReservationState, signers_of, with_fields, without_logs, without_secrets
from ...rules.reservation._reports import without_reasons
from ._declaration import (
    Access,
    CallDeclaration,
)


class Role(StrEnum):
    """The role that decides which API calls a caller may make, such as user or node (``docs/reference/access.md``)."""

    host = "host"  # code in this process, which could open the store itself
    operator = "operator"  # the operator, logged in
    node = "node"  # a node, logged in
    user = "user"  # a threebot, logged in
    guest = "guest"  # a client at an open address, or a program of the user who runs the server
    stranger = "stranger"  # a client that did not log in, on a closed address


class Caller(msgspec.Struct, frozen=True):
    """The identity of whoever makes a call: a role, with the id of the user or the node."""

    role: Role
    node_id: str = ""  # the node that is logged in; empty for other roles
    tid: int = 0  # the threebot that is logged in; 0 for other roles
    nodes: tuple[str, ...] = ()  # the nodes that polled from the address of a guest
    must_sign: bool = False  # a guest who is none but for the explorer's API, whose nodes cannot log in

    def __str__(self) -> str:
        """Return ``node:<node id>``, ``user:<threebot id>``, or the role alone."""
        who = self.node_id or self.tid
        return f"{self.role}:{who}" if who else str(self.role)


HOST = Caller(Role.host)
"""The caller of a message that has only arguments: code in this process."""


class Request(msgspec.Struct, frozen=True):
    """The message that a server sends to an actor for a client: the arguments of a call, and its caller."""

    arguments: Mapping[str, Any]  # by name
    caller: Caller = HOST
    takes_stored: bool = False  # has no effect; replies are always objects
    page_bytes: int = 0  # a list ends with the entry that reaches this number of stored bytes; 0 for no limit
    number: int = msgspec.field(default_factory=next_origin)  # unique in this process
    since: float = msgspec.field(default_factory=perf_counter)  # when it was created, by `perf_counter`
    named: dict[str, Any] = msgspec.field(default_factory=dict)  # arguments that can be names; ids replace them
    is_assumed: bool = False  # the server reports for a node that never does
    earlier: list[int] = msgspec.field(default_factory=list)  # receives the id if a registration is a repeated one
    page_entries: int = 0  # the most entries of a list, whatever its ``limit`` is; 0 for no limit
    cuts: list[int] = msgspec.field(default_factory=list)  # receives the length of a list that has ended early

    def __repr__(self) -> str:
        """Return name and caller, without the arguments, which may be secret."""
        return f"<Request {self.name} of {self.caller}>"

    @property
    def name(self) -> str:
        """The name of the request in the log, such as ``3f9a-17``."""
        return origin_name(self.number)


_OPERATORS = frozenset({Role.host, Role.operator})
_TRUSTED = _OPERATORS | {Role.guest}
"""The roles that can see everything, act for every node and register for every user."""

_ALLOWED = {
    Access.anybody: frozenset(Role),
    Access.session: frozenset(Role) - {Role.stranger},
    Access.operator: _OPERATORS,
}


def _refused(message: str, role: str, code: Code = "") -> PermissionDenied:
    """Return the error for a caller who has to log in with a role. The message ends with how to do it."""
    how = "AUTH with a secret, or auth.challenge with a key"
    typed = f"--role {role} --login KEY, or a secret in WORKLOADMANAGER_SECRET"
    return PermissionDenied(Message(f"{message}: {how}", code=code), next_step=typed, advice=how)


def check_access(call: CallDeclaration, caller: Caller) -> None:
    """Refuse a caller who is not allowed to make a call."""
    if caller.role in _ALLOWED[call.access]:
        return
    if call.access is Access.session:
        raise _refused(f"{call.name} needs a login; log in first", "user:TID", "login")
    message = f"{call.name} is for the operator alone, and this session is {caller}; log in as the operator"
    raise _refused(message, "operator")


def acting_node(caller: Caller, node_id: str, *, path: str = "node_id") -> str:
    """Return the node that a caller acts for, in a call of nodes.

    ``node_id`` is the node that the call names in its argument ``path``, if any. Nodes cannot name other nodes; users
    and strangers are refused.
    """
    if caller.role is not Role.node and caller.role not in _TRUSTED:
        message = f"this is for nodes and the operator, and this session is {caller}; log in as one of them"
        raise _refused(message, "node:NODE_ID")
    return own_node(caller, node_id, path=path)


def own_node(caller: Caller, node_id: str, *, path: str = "node_id") -> str:
    """Return the node that a call is about: the caller itself if it is a node, otherwise the one that is named."""
    if caller.role is not Role.node:
        return node_id
    if node_id not in ("", caller.node_id):
        raise PermissionDenied(f"this session is node {caller.node_id!r}, which can only act for itself", path=path)
    return caller.node_id


def check_unsigned(caller: Caller, customer_tid: int) -> None:
    """Refuse a registration without the customer's signature, unless the caller is trusted, or is the customer."""
    if caller.role in _TRUSTED or (caller.role is Role.user and caller.tid == customer_tid):
        return
    raise PermissionDenied(
        "only the customer can register a reservation without the customer's signature: sign it, or log in as the "
        f"customer; this session is {caller}",
        path="customer_signature",
    )


def reports_unsigned(caller: Caller) -> bool:
    """Return whether a caller may send unsigned results, if the operator's settings allow them."""
    return (caller.role in _TRUSTED or caller.role is Role.node) and not caller.must_sign


def sees_queues(caller: Caller) -> bool:
    """Return whether a caller can see what waits for each node."""
    return caller.role in _TRUSTED


def sees_secrets(caller: Caller, case: ReservationState) -> bool:
    """Return whether a caller can see the private parts of a reservation: options, environments, quoted logs."""
    return caller.role in _TRUSTED or (caller.role is Role.user and takes_part(case, caller.tid))


def with_visible_results(caller: Caller, case: ReservationState) -> ReservationState:
    """Return a case with the results and reasons that a caller may read. Rules can still be applied to it."""
    return case if sees_secrets(caller, case) else without_reasons(without_logs(case))


def as_seen_by(caller: Caller, case: ReservationState) -> ReservationState:
    """Return a case as a caller may see it: without secrets, unless the caller takes part in the reservation.

    Do not apply rules to a case without secrets: it lacks signatures that they need.
    """
    if sees_secrets(caller, case):
        return case
    return with_fields(case, reservation=without_secrets(case.reservation), options=(), proposal=None)


def handed_out(caller: Caller, case: ReservationState) -> ReservationState:
    """Return a case as a caller may see its workloads. A node needs the secrets of its own workloads.

    Check with `own_node` or `ReservationState.check_placed` first that they are its own.
    """
    return case if caller.role is Role.node else as_seen_by(caller, case)


def takes_part(case: ReservationState, tid: int) -> bool:
    """Return whether a threebot is customer, signer or farmer of a reservation."""
    return any(tid in signers_of(case, purpose) for purpose in Purpose)
