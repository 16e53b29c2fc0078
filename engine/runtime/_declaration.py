"""What a call declares: its name, its arguments, its schemas and who may make it. Clients need this, and no actor."""

import inspect
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from enum import StrEnum
from typing import Any, NamedTuple

import msgspec

from ...errors import InputError, Problem, SchemaError
from ...models import FOLDER
from ...schema import DocstringSchemas, Registry, Schema, SchemaBlock, SchemaReference, read_blocks
from ...schema._conversion import Conversion, InvalidValue, read_date, to_unix_time

OWN_NAMESPACE = "tfgrid.workloadmanager"
MAX_WAIT = 60
"""The seconds that a poll can wait. Proxies give up on a request after that time."""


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
    service: str = "workloads"  # or else ``directory`` or ``phonebook``; it is part of the name on the wire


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


def seconds_to_wait(call: str, arguments: object) -> float:
    """Return for how long a call can wait on purpose, given its arguments. Timeouts add this time."""
    if call not in ("workloads_list", "tools_ask"):
        return 0.0
    try:
        seconds = float(arguments.get("wait") or 0) if isinstance(arguments, Mapping) else 0.0
    except TypeError, ValueError, OverflowError:
        return 0.0  # the call refuses it
    return seconds if 0 < seconds <= MAX_WAIT else 0.0
