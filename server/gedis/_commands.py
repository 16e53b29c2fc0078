"""Dispatches commands, and implements the Redis commands that client libraries and tools expect."""

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import NoReturn

from ...bcdb import next_origin, origin_name
from ...common.words import DAY, brief
from ...engine import Role
from ...engine.runtime._admission import needs_admission
from ...errors import InputError, PermissionDenied, WorkloadManagerError
from .._grants import Grant
from .._state import MAX_NAME_LENGTH, CommandRoute
from ._own_calls import OWN_CALLS
from ._resp import OK, PONG, Format, Reply, bulk, reply, verbatim
from ._session import GedisSession, PendingCommand

logger = logging.getLogger(__name__)

_MAX_CLIENT_NAME_LENGTH = 255
_MAX_ECHO_LENGTH = 64 * 1024
_IGNORED = frozenset({b"setinfo", b"no-evict", b"no-touch"})  # after CLIENT; they have no effect here

_CONFIGURE = b"config_"
"""The prefix of the original system's commands that set the formats of a connection."""

_NO_TRANSACTION = (
    "transactions are not supported, and nothing between MULTI and EXEC is executed; "
    "send the commands without them: pipeline(transaction=False) in redis-py, pipeline() instead of multi() elsewhere"
)


@dataclass
class RedisRefusal(Exception):
    """Raised when the server refuses a Redis command, with the error code by which Redis libraries know it."""

    code: str
    error: WorkloadManagerError


def handle(session: GedisSession, command: list[bytes]) -> PendingCommand:
    """Answer a command, or prepare the message for its actor. Errors are answers too: nothing is raised."""
    session.state.figures.commands += 1
    route = session.state.names.find(command[0])
    try:
        answer = session.prepare(route, command) if route and not session.in_transaction else _answer(session, command)
    except Exception as error:  # noqa: BLE001 - a client can send anything
        answer = _refusal(session, error, command[0][:MAX_NAME_LENGTH].lower(), route)
    return PendingCommand(answer) if isinstance(answer, bytes) else answer


def _answer(session: GedisSession, command: list[bytes]) -> bytes | PendingCommand:
    """Answer a command that is not the call of an actor."""
    name = command[0][:MAX_NAME_LENGTH].lower()
    if session.in_transaction and name not in (b"quit", b"reset"):
        session.in_transaction = name not in (b"exec", b"discard")
        if name == b"discard":
            return OK
        raise RedisRefusal("EXECABORT" if name == b"exec" else "ERR", InputError(_NO_TRANSACTION))
    if answer := COMMANDS.get(name):
        return answer(session, command[1:])
    if name.startswith(_CONFIGURE):
        return _configure(session, command)
    raise session.state.names.unknown(command[0], COMMANDS)


def _refusal(session: GedisSession, error: Exception, name: bytes, route: CommandRoute | None) -> bytes:
    """Count a command that was refused before it reached an actor, and return the reply. Nothing of it is kept."""
    call = route.call.name if route else brief(name.decode("ascii", "replace"))
    code = "ERR"
    if isinstance(error, RedisRefusal):
        code = error.code
        error = error.error
    elif isinstance(error, PermissionDenied) and session.caller.role is Role.stranger:
        code = "NOAUTH"
    if isinstance(error, WorkloadManagerError):
        counted = call if route or name in COMMANDS else "unknown"
        session.state.context.meters.of(counted).refuse(error.kind)
        if logger.isEnabledFor(logging.DEBUG):
            fields = {"connection": session.number, "caller": str(session.caller), "kind": error.kind}
            logger.debug("%s was refused", counted, extra={"request": origin_name(next_origin()), **fields})
    return session.error_reply(error, call, code)


def _ping(session: GedisSession, argv: list[bytes]) -> bytes:
    _check_count(argv, "PING", 0, 1)
    return _echo(session, argv) if argv else PONG


def _echo(_session: GedisSession, argv: list[bytes]) -> bytes:
    _check_count(argv, "ECHO", 1, 1)
    if len(argv[0]) > _MAX_ECHO_LENGTH:
        raise InputError(f"ECHO takes at most {_MAX_ECHO_LENGTH} bytes")
    return bulk(argv[0])


def _auth(session: GedisSession, argv: list[bytes]) -> bytes:
    _check_count(argv, "AUTH", 1, 2)
    _log_in(session, argv)
    return OK


def _log_in(session: GedisSession, argv: list[bytes]) -> None:
    """Give the connection the role of a secret. If the name before the secret is a role, it must be the same one."""
    access = session.state.access
    if not session.state.gedis.secrets and session.anonymous.role is Role.guest:
        return  # nodes of 2019 send AUTH if their address has a user, and give up if it is refused
    role = argv[0].decode(errors="surrogateescape") if len(argv) > 1 else ""
    try:
        session.log_in(Grant(access.by_secret(argv[-1], role)))
    except PermissionDenied as error:
        if access.has_secrets:
            session.count_failed_login()
        status = "not logged in" if session.caller == session.anonymous else f"still logged in as {session.caller}"
        error.message += f"; you are {status}"
        raise RedisRefusal("WRONGPASS", error) from error


def _hello(session: GedisSession, argv: list[bytes]) -> bytes:
    protocol = session.protocol
    login = list[bytes]()
    name = session.name
    if argv and argv[0] not in (b"2", b"3"):
        raise RedisRefusal("NOPROTO", InputError("the server speaks version 2 and 3 of the Redis protocol"))
    if argv:
        protocol = int(argv.pop(0))
    while argv:
        match argv[0].lower(), argv[1:]:
            case b"auth", [user, secret, *rest]:
                login = [user, secret]
            case b"setname", [given, *rest]:
                name = _client_name(given)
            case _:
                raise InputError("HELLO takes a version, then AUTH with a name and a secret, and SETNAME with a name")
        argv = rest
    if login:
        _log_in(session, login)
    session.name = name
    session.protocol = protocol
    fields: dict[str, Reply] = {"server": "workloadmanager", "version": session.state.version, "proto": protocol}
    return reply({**fields, "id": session.number, "mode": "standalone", "role": "master", "modules": []}, protocol)


def _client(session: GedisSession, argv: list[bytes]) -> bytes:
    match [argument.lower() for argument in argv[:1]], argv[1:]:
        case [argument], _ if argument in _IGNORED:
            return OK
        case [b"setname"], [name]:
            session.name = _client_name(name)
            return OK
        case [b"getname"], []:
            return reply(session.name or None, session.protocol)
        case [b"id"], []:
            return reply(session.number, session.protocol)
        case [b"info" | b"list"], _:
            age = max(session.state.context.clock() - session.since, 0)
            who = f"id={session.number} addr={session.host} name={session.name} age={age}"
            return verbatim(f"{who} user={session.caller} resp={session.protocol}\n", session.protocol)
    raise InputError("CLIENT takes SETNAME with a name, GETNAME, ID, INFO, LIST and SETINFO here")


def _command(session: GedisSession, argv: list[bytes]) -> bytes:
    """Describe no commands; ``system.api_meta`` describes the calls."""
    answers: dict[bytes, Reply] = {b"count": 0, b"docs": {}, b"info": [None] * len(argv[1:])}
    return reply(answers.get(b"".join(argv[:1]).lower(), []), session.protocol)


def _config(session: GedisSession, argv: list[bytes]) -> bytes:
    if argv and argv[0].lower() == b"get":
        names = (brief(argument.decode("ascii", "replace")) for argument in argv[1:])
        return reply(dict.fromkeys(names, ""), session.protocol)  # tools expect a value for each name
    raise InputError("CONFIG takes only GET, and returns no values; the server is configured when it is started")


def _info(session: GedisSession, argv: list[bytes]) -> bytes:
    """Return sections of ``name:value`` lines, all or those named; strangers see the first one only."""
    state = session.state
    now = state.context.clock()
    uptime = max(now - state.started, 0)
    sections: dict[str, Mapping[str, object]] = {
        "server": {
            "workloadmanager_version": state.version,
            "redis_version": state.version,  # tools read the version of a Redis server
            "redis_mode": "standalone",
            "server_time_usec": now * 1_000_000,
            "uptime_in_seconds": uptime,
            "uptime_in_days": uptime // DAY,
        }
    }
    if session.caller.role is not Role.stranger and not needs_admission(state.context, session.caller):
        sections |= state.info()
    names = {argument.decode("ascii", "replace").lower() for argument in argv}
    if not names or names & {"all", "default", "everything"}:
        names = set(sections)
    text = "\r\n".join(
        "".join((f"# {name.capitalize()}\r\n", *(f"{key}:{value}\r\n" for key, value in values.items())))
        for name, values in sections.items()
        if name in names
    )
    return verbatim(text, session.protocol)


def _select(_session: GedisSession, argv: list[bytes]) -> bytes:
    _check_count(argv, "SELECT", 1, 1)
    if argv[0] != b"0":
        raise InputError("there is only one database: SELECT 0")
    return OK


def _quit(session: GedisSession, _words: list[bytes]) -> bytes:
    session.is_closing = True
    return OK


def _reset(session: GedisSession, argv: list[bytes]) -> bytes:
    _check_count(argv, "RESET", 0, 0)
    session.reset()
    return b"+RESET\r\n"


def _multi(session: GedisSession, _words: list[bytes]) -> NoReturn:
    """Refuse a transaction as a whole. Some Redis libraries use one by default."""
    session.in_transaction = True
    raise InputError(_NO_TRANSACTION)


def _configure(session: GedisSession, command: list[bytes]) -> bytes:
    """Set the format of payloads, of replies, or of both. Anything else is ignored, and also answered with OK."""
    try:
        chosen = Format(command[1].decode().lower() if len(command) == 2 else "")
    except ValueError:
        return OK
    what = command[0].lower().removeprefix(_CONFIGURE)
    if what in (b"format", b"content_type"):
        session.content = chosen
    if what in (b"format", b"response_type"):
        session.response = chosen
    return OK


def _client_name(argument: bytes) -> str:
    """Return the name that a client gives its connection, or refuse it if it is not one printable word."""
    name = argument.decode("ascii", "replace")
    if len(name) > _MAX_CLIENT_NAME_LENGTH or not (name.isascii() and name.isprintable()) or " " in name:
        raise InputError(f"the name of a client is one word in ASCII of at most {_MAX_CLIENT_NAME_LENGTH} characters")
    return name


def _check_count(argv: list[bytes], name: str, minimum: int, maximum: int) -> None:
    """Refuse a command with the wrong number of arguments."""
    if not minimum <= len(argv) <= maximum:
        wanted = f"{minimum} to {maximum}" if minimum != maximum else str(maximum)
        raise InputError(f"{name} takes {wanted} argument{'' if wanted == '1' else 's'}, not {len(argv)}")


COMMANDS: Mapping[bytes, Callable[[GedisSession, list[bytes]], bytes | PendingCommand]] = {
    b"ping": _ping,
    b"system.ping": _ping,
    b"echo": _echo,
    b"auth": _auth,
    b"hello": _hello,
    b"client": _client,
    b"command": _command,
    b"config": _config,
    b"info": _info,
    b"select": _select,
    b"quit": _quit,
    b"reset": _reset,
    b"multi": _multi,
    **OWN_CALLS,
}
"""The functions for the commands that the server answers itself, by lower-case name. They get the arguments."""
