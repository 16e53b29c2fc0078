"""The calls that the server answers itself: the description of all calls, health, metrics and logins.

Each call is a function that declares it as an actor does: with keyword-only parameters, all of them strings, and a
docstring with an ``in`` and an ``out`` block.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import msgspec

from ...common.words import brief, shown
from ...engine import Access, schemas_of, sees_queues
from ...engine.runtime._declaration import OWN_NAMESPACE, read_call
from ...errors import InputError, NotFound, PermissionDenied, Problem
from ...schema import NOT_SET, NOT_SET_64, Property, Schema, near_miss
from .._access import LOGIN, WATCH
from .._grants import Grant
from .._state import CommandRoute, ServerState
from ._resp import Encode, read_payload
from ._session import GedisSession, PendingCommand

type Answer = Callable[..., bytes | PendingCommand]
"""Answers a call, or prepares the message for the actor that does."""

OWN_CALLS: dict[bytes, Answer] = {}
"""The function for each call, by lower-case name. It gets the session and the arguments of the command."""

_ROUTES: list[CommandRoute] = []  # their declarations


def _own(name: str) -> Callable[[Answer], None]:
    """Declare a function as a call. It gets the session, the encoder of the reply, and the arguments by name."""

    def declare(function: Answer) -> None:
        call = read_call(name, function.__doc__, function, access=Access.anybody)

        def answer(session: GedisSession, argv: list[bytes]) -> bytes | PendingCommand:
            payload = read_payload([name.encode(), *argv], session.content, session.response, session.state.max_values)
            found = function(session, payload.encode, **string_arguments(payload.small(), call.required, call.optional))
            return msgspec.structs.replace(found, call=name) if isinstance(found, PendingCommand) else found

        _ROUTES.append(CommandRoute(name, call, OWN_NAMESPACE, (name,)))
        OWN_CALLS[name.encode()] = answer

    return declare


def string_arguments(
    arguments: Mapping[str, Any], required: tuple[str, ...], optional: tuple[str, ...] = ()
) -> dict[str, str]:
    """Return arguments that must all be strings. Those that are left out are empty.

    Raises:
        InputError: an argument is unknown, not a string, or missing; all errors at once.
    """
    names = (*required, *optional)
    problems = [
        Problem(f"is not an argument of this call{near_miss(name, names)}", path=name)
        for name in arguments
        if name not in names
    ]
    for name in names:
        value = arguments.get(name)
        if value is not None and not isinstance(value, str):
            problems.append(Problem(f"must be a text, not {shown(value)}", path=name))
        elif not value and name in required:
            problems.append(Problem("is missing", path=name))
    InputError.raise_if_any(problems)
    return {name: arguments.get(name) or "" for name in names}


@_own("system.api_meta")
def _api_meta(session: GedisSession, encode: Encode, *, package: str = "") -> bytes:
    """Describe the calls of the server, and the schemas that they use.

    Errors: ``not_found`` if no package of this name has calls.

    ```in
    package = (S)   # only the calls of this package; all by default
    ```

    ```out
    version = (S)    # the version of this package
    packages = (LS)  # the packages whose calls are described
    # name, package, command and all names, help, who has access, arguments and reply of each
    calls = (Ldict)
    schemas = (dict) # the schemas that they refer to, by url: help, whether they have an id, and fields
    ```
    """
    name = package.lower().rpartition(".")[2]
    cache = session.state.descriptions
    if (name, encode) not in cache:
        cache[name, encode] = encode(describe(session.state, name))
    return cache[name, encode]


@_own("system.health")
def _health(session: GedisSession, encode: Encode) -> PendingCommand:
    """Return the health of the server, with all checks.

    A stranger gets no checks.

    ```in
    ```

    ```out
    alive = (B)       # whether its threads run and its store takes changes; if not, restart it
    ready = (B)       # whether it accepts work
    checks = (Ldict)  # name, state (ok, warning or wrong), sentence, and next: what to do
    ```
    """
    return PendingCommand(actor=WATCH, message=partial(session.state.health_for, session.caller), encode=encode)


@_own("system.metrics")
def _metrics(session: GedisSession, encode: Encode) -> PendingCommand:
    """Return metrics as text for Prometheus: numbers, and no content.

    Errors: ``permission`` if the client is neither a guest nor the operator.

    ```in
    ```

    ```out
    text = (S)   # the metrics, in version 0.0.4 of the exposition format
    ```
    """
    if not sees_queues(session.caller):
        raise PermissionDenied(
            "only the operator can read the metrics; log in with AUTH and a secret",
            next_step="--role operator --login KEY, or with a secret in WORKLOADMANAGER_SECRET",
            advice="AUTH and a secret",
        )
    return PendingCommand(actor=WATCH, message=session.state.metrics, encode=lambda text: encode({"text": text}))


@_own("auth.challenge")
def _challenge(session: GedisSession, encode: Encode, *, role: str) -> bytes:
    """Return a challenge to sign, to log in with a key.

    It is valid for one answer, on this connection, within a minute.

    Errors: ``input`` if the role is invalid.

    ```in
    role = (S)   # the role to log in with: operator, node: with a node id, or user: with a threebot id
    ```

    ```out
    challenge = (S)   # 64 hex digits
    role = (S)        # the role in the text to sign
    ```
    """
    challenge = session.challenge = session.state.access.challenge(role)
    return encode({"challenge": challenge.text, "role": challenge.role})


@_own("auth.answer")
def _answer(session: GedisSession, encode: Encode, *, signature: str) -> PendingCommand:
    """Log in with the signature of the last challenge on this connection.

    Errors: ``permission`` if there is no valid challenge, or the signature does not verify with a key of the role.

    ```in
    signature = (S)   # hex of 64 bytes, with the key of the role
    ```

    ```out
    role = (S)   # the role of the connection from now on
    ```
    """
    challenge = session.challenge
    session.challenge = None
    verify = session.state.access.verifier(challenge, signature)

    def enter(grant: Grant) -> bytes:
        session.log_in(grant)
        return encode({"role": str(grant.caller)})

    return PendingCommand(actor=LOGIN, message=verify, encode=enter)


@_own("auth.whoami")
def _whoami(session: GedisSession, encode: Encode) -> bytes:
    """Return the role of the connection.

    ```in
    ```

    ```out
    role = (S)   # guest, stranger, operator, node: with a node id, or user: with a threebot id
    ```
    """
    return encode({"role": str(session.caller)})


_INLINE = "actors."  # the urls of schemas in the docstrings of calls begin with this

_NOT_SET = {"I": NOT_SET, "I64": NOT_SET_64}
_PYTHON = {
    **dict.fromkeys(("I", "I64", "T", "D", "E", "ipport"), "int"),
    **dict.fromkeys(("F", "P"), "float"),
    "B": "bool",
    "bytes": "bytes",
    "dict": "dict",
    "json": "object",
    "O": "object",
}
"""Python types by the letters of the schema language; all others are ``str``."""


def describe(state: ServerState, package: str = "") -> dict[str, Any]:
    """Describe the calls of a package, or of all, and the schemas that they use. The server's own calls come last.

    Raises:
        NotFound: no package of this name has calls.
    """
    registry = state.context.registry
    routes = [*state.names.routes.values(), *_ROUTES]
    packages = sorted({route.package for route in routes})
    if package and package not in packages:
        raise NotFound(f'no package "{brief(package)}" has calls{near_miss(package, packages)}', path="package")
    packages = [package] if package else packages
    routes = [route for route in routes if route.package in packages]
    schemas = {route.name: schemas_of(route.call, registry, namespace=route.namespace) for route in routes}
    waiting = [schema for pair in schemas.values() for schema in pair]
    used = dict[str, Schema]()
    while waiting:
        schema = waiting.pop()
        if schema.url not in used:
            used[schema.url] = schema
            waiting += [registry.get(each.reference) for each in schema.properties if each.reference]
    return {
        "version": state.version,
        "packages": packages,
        "calls": [_call(route, *schemas[route.name]) for route in routes],
        "schemas": {url: _schema(used[url]) for url in sorted(used) if not url.startswith(_INLINE)},
    }


def _call(route: CommandRoute, arguments: Schema, reply: Schema) -> dict[str, Any]:
    call = route.call
    inline = reply.url.startswith(_INLINE)
    return {
        "name": route.name,
        "package": route.package,
        "command": route.names[0],
        "names": list(route.names),
        "help": call.help,
        "access": str(call.access),
        "arguments": [{**_property(each), "required": each.name in call.required} for each in arguments.properties],
        "reply": {"fields": [_property(each) for each in reply.properties]} if inline else {"schema": reply.url},
    }


def _schema(schema: Schema) -> dict[str, Any]:
    return {"help": schema.help, "id": schema.has_id, "fields": [_property(each) for each in schema.properties]}


def _property(each: Property) -> dict[str, Any]:
    """Describe a property. Empty attributes are left out."""
    described: dict[str, Any] = {"name": each.name, "type": f"({each.kind.name})", "python": _python(each.kind.name)}
    more = {"schema": each.reference, "choices": list(each.choices), "help": each.help}
    described |= {name: value for name, value in more.items() if value}
    if not each.kind.draws and each.default is not None:
        unset = each.default == _NOT_SET.get(each.kind.name)
        described["default"] = None if unset else msgspec.to_builtins(each.default)
    return described


def _python(letters: str) -> str:
    """Return the Python type of the values in a reply."""
    if letters.startswith("L"):
        return f"list[{_python(letters[1:])}]"
    return _PYTHON.get(letters, "str")
