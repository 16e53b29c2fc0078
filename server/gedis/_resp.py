"""The Redis protocol as bytes: commands, the payloads of calls, replies and errors."""

import json
import re
from collections import UserDict
from collections.abc import Callable, Mapping
from enum import StrEnum
from functools import cached_property, partial
from types import UnionType
from typing import Any

import msgspec

from ...common.request_limits import check_json, check_msgpack, estimate_memory
from ...common.words import brief, shown
from ...errors import InputError, Problem, WorkloadManagerError
from ...schema import Schema
from .._large_requests import LARGE
from .._options import Limits

_ARRAY = re.compile(rb"\*([1-9][0-9]{0,9})\r\n").match
_BULK = re.compile(rb"\$(0|[1-9][0-9]{0,9})\r\n").match
_EMPTY = re.compile(rb"(?:\*(?:0|-1)\r\n|\r?\n)+").match
"""Arrays without parts and empty lines, with which Redis tools separate commands."""
_PING = re.compile(rb"PING\r?\n", re.IGNORECASE).match
"""The only command that is accepted as plain text: tools use it to test whether a server answers."""
_MAX_LINE_LENGTH = 32  # bytes; the lines that begin a command and its parts are shorter

_NO_COMMAND = (
    "the server speaks the Redis protocol here, not HTTP: a command is an array of bulk strings, which begins with *; "
    "only PING is accepted as plain text"
)
_NO_PART = "each part of a command is a bulk string: $, its length in bytes, and the bytes"


def next_command(data: bytearray, limits: Limits) -> tuple[list[bytes], int]:
    """Parse the first command of the received data.

    Returns:
        Its parts, and its size; no parts if the data is to be skipped, and the size 0 if the command is incomplete.

    Raises:
        InputError: the data is not a command, or the command is over a limit. What follows it cannot be parsed.
    """
    head = _ARRAY(data)
    if head is None:
        if empty := _EMPTY(data):
            return [], empty.end()
        if ping := _PING(data):
            return [b"PING"], ping.end()
        return _incomplete(data, 0, _NO_COMMAND)
    if int(head[1]) > limits.maximum_arguments:
        raise InputError(f"a command has at most {limits.maximum_arguments} parts")
    parts = []
    end = head.end()
    for _ in range(int(head[1])):
        part = _BULK(data, end)
        if part is None:
            return _incomplete(data, end, _NO_PART)
        first = part.end()
        end = part.end() + int(part[1]) + 2
        if end > limits.maximum_request_bytes:
            raise InputError(f"a command has at most {limits.maximum_request_bytes} bytes")
        if end > len(data):
            return [], 0
        if data[end - 2 : end] != b"\r\n":
            raise InputError("a part of a command is longer or shorter than its header says")
        parts.append(bytes(data[first : end - 2]))
    return parts, end


def _incomplete(data: bytearray, begin: int, message: str) -> tuple[list[bytes], int]:
    """Return that a command is incomplete. Refuse the data at an index if it cannot become a line of the protocol."""
    if len(data) - begin >= _MAX_LINE_LENGTH or b"\n" in data[begin:]:
        raise InputError(message)
    return [], 0


OK = b"+OK\r\n"
PONG = b"+PONG\r\n"

_LEVEL = 40  # the level of an error in the log records that the original system sent as its errors

Reply = str | int | None | list["Reply"] | Mapping[str, "Reply"]
"""A reply of a session command."""


def bulk(body: bytes) -> bytes:
    """Return a bulk string, whose length counts bytes."""
    return b"$%d\r\n%b\r\n" % (len(body), body)


def verbatim(text: str, protocol: int) -> bytes:
    """Return a text for people: a verbatim string in version 3 of the protocol, a bulk string in version 2."""
    body = text.encode()
    return b"=%d\r\ntxt:%b\r\n" % (len(body) + 4, body) if protocol >= 3 else bulk(body)


def reply(value: Reply, protocol: int) -> bytes:
    """Return any reply; a mapping is a flat array in version 2 of the protocol."""
    if value is None:
        return b"_\r\n" if protocol >= 3 else b"$-1\r\n"
    if isinstance(value, int):
        return b":%d\r\n" % value
    if isinstance(value, str):
        return bulk(value.encode())
    parts = [part for pair in value.items() for part in pair] if isinstance(value, Mapping) else value
    head = b"%%%d\r\n" % len(value) if protocol >= 3 and isinstance(value, Mapping) else b"*%d\r\n" % len(parts)
    return head + b"".join(reply(part, protocol) for part in parts)


def error_line(error: WorkloadManagerError, call: str = "", code: str = "ERR") -> bytes:
    """Return an error: a code and a JSON object, in one line of ASCII (``docs/http.md``, "Redis errors").

    ``call`` is for errors that do not name one. Redis libraries recognise some codes.
    """
    call = error.call or call
    problems = [Problem(each.message, each.path) for each in error.errors]  # no sources: they are files of the host
    message = "; ".join(map(str, problems)) if any(each.source for each in error.errors) else str(error)
    fields = {"message": message, "level": _LEVEL, "context": call, "cat": error.kind, "kind": error.kind}
    more = {"path": error.path, "call": call, "errors": [each.as_dict() for each in problems]}
    more |= {"next_step": error.next_step, "advice": error.advice, "message_code": error.code}
    fields |= {name: value for name, value in more.items() if value}
    return f"-{code} {json.dumps(fields, separators=(',', ':'))}\r\n".encode("ascii")


Encode = Callable[[Any], bytes]
"""Encodes a reply."""

_FIRST_BINARY = b"\x80"  # no JSON text begins with this byte or a higher one, and every MessagePack map does
_SMALL = 64 * 1024
_MAX_HEADER_LENGTH = 512
_MAX_NUMBER_LENGTH = 19


class Format(StrEnum):
    """The encoding of call arguments and replies in the Redis protocol (``docs/http.md``, "Redis formats")."""

    auto = "auto"  # detected by the first byte of the payload; the reply has the same format
    json = "json"
    msgpack = "msgpack"


class Payload(msgspec.Struct, frozen=True):
    """The arguments of a call that arrived as a Redis command, with the encoder for its reply."""

    arguments: Mapping[str, Any]
    text: bytes  # the payload itself if it is JSON; else empty
    encode: Encode  # for the reply
    memory: int = 0  # the bytes that the decoded arguments can take

    def small(self) -> Mapping[str, Any]:
        """Return the arguments for use in the event loop. Refuse large ones, which would block it."""
        if not isinstance(self.arguments, dict):
            raise InputError(f"the arguments of this call have at most {_SMALL} bytes, and about 1000 values")
        return self.arguments

    def with_text(self, outer: str, inner: str, kept: type | UnionType) -> Mapping[str, Any]:
        """Return the arguments, with the field ``outer.inner`` as raw JSON text unless its type is ``kept``."""

        def read() -> dict[str, Any]:
            arguments = dict(self.arguments)
            argument = self.arguments.get(outer)
            if isinstance(argument, dict) and not isinstance(argument.get(inner, ""), kept):
                raw = msgspec.json.decode(self.text, type=dict[str, msgspec.Raw])[outer]
                text = bytes(msgspec.json.decode(raw, type=dict[str, msgspec.Raw])[inner]).decode()
                arguments[outer] = {**argument, inner: text}
            return arguments

        return LazyArguments(read) if self.text else self.arguments


def read_payload(command: list[bytes], content: Format, response: Format, max_values: int) -> Payload:
    """Read the payload of a command. A header after it can replace the formats of the session.

    The header is a JSON object with ``content_type`` and ``response_type``, each auto, json or msgpack.

    Raises:
        InputError: the payload is not an object in its format, or the command has too many parts. Large payloads
            are checked later.
    """
    payload = command[1] if len(command) > 1 else b""
    if len(command) > 2:
        if payload[:1] < _FIRST_BINARY and not payload.lstrip().startswith(b"{"):
            raise InputError(f"a call takes its arguments as one JSON object, as in {_example(command)}")
        if len(command) > 3:
            raise InputError(f"a call has a name, arguments and at most a header; this one has {len(command)} parts")
        content, response = _read_header(command[2], content, response)
    if content is Format.auto:
        content = Format.msgpack if payload[:1] >= _FIRST_BINARY else Format.json
    if response is Format.auto:
        response = content
    encode = msgpack_reply if response is Format.msgpack else json_reply
    if len(command) == 1:
        return Payload({}, b"", encode)
    decode = partial(_decoded, payload, content, max_values)
    memory = estimate_memory(payload)
    arguments = decode() if len(payload) <= _SMALL and memory <= LARGE else LazyArguments(decode)
    return Payload(arguments, payload if content is Format.json else b"", encode, memory)


def _example(command: list[bytes]) -> str:
    """Return the correct form of a command whose arguments were given one by one."""
    name, *argv = (argument[:_SMALL].decode(errors="replace") for argument in command)
    pairs = zip(argv[::2], argv[1::2], strict=False)
    arguments = {
        key: int(value) if value.isdecimal() and len(value) < _MAX_NUMBER_LENGTH else value for key, value in pairs
    }
    return f"{name} '{json.dumps(arguments)}'"


def _read_header(header: bytes, content: Format, response: Format) -> tuple[Format, Format]:
    """Return the formats of one command."""
    if len(header) > _MAX_HEADER_LENGTH:
        raise InputError(f"the header after the arguments has at most {_MAX_HEADER_LENGTH} bytes", path="header")
    try:
        fields = _decoded(header, Format.json, max_values=_MAX_HEADER_LENGTH)
    except InputError as error:
        raise InputError(f"the header after the arguments is invalid: {error.message}", path="header") from error

    def chosen(name: str, default: Format) -> Format:
        value = fields.get(name) or default
        if not isinstance(value, str) or value.lower() not in list(Format):
            raise InputError(f"must be auto, json or msgpack, not {shown(value)}", path=f"header.{name}")
        return Format(value.lower())

    return chosen("content_type", content), chosen("response_type", response)


def _decoded(payload: bytes, content: Format, max_values: int) -> dict[str, Any]:
    """Decode a payload; raise `InputError` if it is not an object."""
    if not payload:
        raise InputError("the payload is empty; without arguments, send {} or nothing at all")
    check = check_msgpack if content is Format.msgpack else check_json
    check(payload, max_values)
    decode = msgspec.msgpack.decode if content is Format.msgpack else msgspec.json.decode
    try:
        return decode(payload, type=dict[str, Any])
    except RecursionError as error:
        raise InputError("the payload is nested too deeply") from error
    except ValueError as error:
        name = "MessagePack map" if content is Format.msgpack else "JSON object"
        raise InputError(f"the payload is not a {name} with UTF-8 texts: {brief(str(error))}") from error


class LazyArguments(UserDict[str, Any]):
    """The arguments of a call that arrived as a large Redis command, decoded only at their first use.

    So the actor decodes them, one call at a time, and the event loop is not blocked. Decoded, they need twenty times as
    much memory.
    """

    def __init__(self, read: Callable[[], dict[str, Any]]) -> None:
        self._read = read

    @cached_property
    def data(self) -> dict[str, Any]:  # type: ignore[override]
        """The decoded arguments."""
        return self._read()


def json_reply(reply: object) -> bytes:
    """Return a reply as JSON in a bulk string."""
    return bulk(msgspec.json.encode(reply))


def msgpack_reply(reply: object) -> bytes:
    """Return a reply as MessagePack in a bulk string; an object of a schema in its stored form."""
    schema = getattr(type(reply), "__schema__", None)
    return bulk((schema.encode if isinstance(schema, Schema) else msgspec.msgpack.encode)(reply))
