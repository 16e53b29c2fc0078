"""The declaration of a call, and who may make it (``docs/reference/access.md``)."""

import inspect
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from enum import StrEnum
from time import perf_counter
from typing import Any, NamedTuple

import msgspec

from ...bcdb import next_origin, origin_name
from ...errors import Code, InputError, Message, PermissionDenied, Problem, SchemaError
from ...models import FOLDER
from ...rules import Purpose, ReservationState, signers_of, with_fields, without_logs, without_secrets
from ...rules.reservation._reports import without_reasons
from ...schema import DocstringSchemas, Registry, Schema, SchemaBlock, SchemaReference, read_blocks
from ...schema._conversion import Conversion, InvalidValue, read_date, to_unix_time

OWN_NAMESPACE = "tfgrid.workloadmanager"


class Access(StrEnum):
    """The access level that a client of the server needs for a call: anybody, a session, or the operator.

    Who can make a call through a server (``docs/reference/access.md``). The call itself can refuse more.
    """

    anybody = "anybody"  # everybody: the arguments have a signature of their own
    session = "session"  # clients that are logged in, and everybody on an open address
    operator = "operator"  # the operator alone


class CallDeclaration(msgspec.Struct, frozen=True):
    """What the docstring of a call declares: its name, its arguments, and who can make it."""

    name: str  # the name of the call, and of the actor's public method
    aliases: tuple[str, ...]  # other names of the call
    help: str  # the docstring without its blocks
    required: tuple[str, ...]  # the arguments that have to be given
    optional: tuple[str, ...]  # the other arguments
    blocks: DocstringSchemas  # the blocks of the docstring
    access: Access  # who may make it through a server
    parts: Mapping[str, str] = {}  # further schemas that the blocks refer to, as texts by their urls
    positional: tuple[str, ...] = ()  # the arguments that can be given without their names, in this order


class CallSchemas(NamedTuple):
    """The schemas of one API call: that of its arguments, and that of its reply."""

    input: Schema
    output: Schema


def name_arguments(
    call: str,
    names: Sequence[str],
    positional: Sequence[object],
    named: Mapping[str, object],
    example: str = "argument",
) -> Mapping[str, object]:
    """Return all arguments of a call by name. ``names`` are those of the positional ones."""
    if len(positional) > len(names):
        message = f"{call} takes its arguments by name: {call}({example}=…)"
        if names:
            message = f"{call} takes {', '.join(names)} in this order, and any further arguments by name"
        raise InputError(message, call=call)
    arguments = dict(zip(names, positional, strict=False))
    for twice in arguments.keys() & named.keys():
        raise InputError("is given twice, by position and by name", path=twice, call=call)
    return {**arguments, **named}


def convert_epoch(arguments: Mapping[str, Any], clock: Callable[[], int] | None = None) -> Mapping[str, Any]:
    """Return the arguments of a list with ``epoch`` in whole seconds. Its type is ``(I)``, which takes no dates."""
    if "epoch" not in arguments:
        return arguments
    epoch = arguments["epoch"]
    if isinstance(epoch, str) and epoch.strip():
        with suppress(InvalidValue):  # which the schema reports
            epoch = read_date(epoch, Conversion(clock=clock))
    return {**arguments, "epoch": to_unix_time(epoch)}


def larger_reply(call: str, arguments: Mapping[str, object]) -> str:
    """Return the url of the schema of a reply with ``history``, ``status`` or ``ends``; empty without them."""
    asked = [name for name in ("history", "status", "ends") if arguments.get(name)]
    return ".".join((f"actors.{OWN_NAMESPACE}.{call}", *asked)) if asked else ""


def read_call(
    name: str, docstring: str | None, function: Callable[..., object], *, access: Access, aliases: tuple[str, ...] = ()
) -> CallDeclaration:
    """Read the declaration of a call from a docstring with its blocks, and from the function that answers it."""
    blocks = read_blocks(docstring or "")
    parameters = inspect.signature(function).parameters.values()
    arguments = {one.name: one.default is one.empty for one in parameters if one.kind is one.KEYWORD_ONLY}
    return CallDeclaration(
        name=name,
        aliases=aliases,
        help=blocks.help,
        required=tuple(argument for argument, required in arguments.items() if required),
        optional=tuple(argument for argument, required in arguments.items() if not required),
        blocks=blocks,
        access=access,
    )


def add_replies(registry: Registry) -> None:
    """Register the schemas that replies refer to, unless it has them."""
    if "tfgrid.workloads.status.1" not in registry:
        text = FOLDER.joinpath("_replies.toml").read_text("utf-8")
        registry.add_text(text, source="_replies.toml", documents=False)


def schemas_of(call: CallDeclaration, registry: Registry, *, namespace: str = OWN_NAMESPACE) -> CallSchemas:
    """Register the blocks of a call, and return their schemas. Idempotent.

    ``namespace`` is the author and package with which the urls of the blocks begin. `SchemaError` says that a block is
    missing, refers to a model that does not exist, or has other fields than the method has parameters.
    """
    registry.add_later(add_replies)
    for url, text in call.parts.items():
        registry.add_block(text, url=url, source=call.name)
    schema = _block_schema(call, registry, namespace, "in", call.blocks.input)
    fields = {field.name for field in schema.properties}
    parameters = {*call.required, *call.optional}
    if fields != parameters:
        different = ", ".join(sorted(fields ^ parameters))
        raise SchemaError(f"the fields of the block 'in' of {call.name} and the parameters differ in {different}")
    return CallSchemas(schema, _block_schema(call, registry, namespace, "out", call.blocks.output))


def _block_schema(
    call: CallDeclaration, registry: Registry, namespace: str, name: str, block: SchemaBlock | None
) -> Schema:
    source = f"the docstring of {call.name}"
    if block is None:
        raise SchemaError(f"{source} has no block '{name}': write ```{name}, a line for each field, if any, and ```")
    url = f"actors.{namespace}.{call.name}.{name}"
    added = registry.add_block(block.text, url=url, source=source, line=block.line)
    if isinstance(added, SchemaReference):
        wanted = [("", added.url, added.line)]
    else:
        wanted = [(field.name, field.reference, field.line) for field in added.properties if field.reference]
    for path, reference, at in wanted:
        try:
            referenced = registry.get(reference)
        except InputError as error:
            raise SchemaError.of([Problem(error.message, path=path, source=source, line=at)]) from error
    return referenced if isinstance(added, SchemaReference) else added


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
