"""Bounds what one request can cost, before any of it is converted (``docs/reference/server.md``, "Requests").

Two bytes of JSON become an object of a hundred bytes, and Unicode's normalization takes quadratic time. So a limit on
bytes is not enough. Values are counted before a payload is decoded, and lengths are checked before a call or a page
sees them.
"""

import re
import string
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any
from urllib.parse import parse_qsl

import msgpack  # type: ignore[import-untyped]  # the library carries no types

from ..errors import InputError, Problem

MAX_ENTRIES = 10_000  # of one list, object or form
MAX_TEXT_LENGTH = 2048  # characters of a text that is no document
MAX_DEPTH = 128  # of lists and objects in each other
MAX_FORM_ESCAPES = 500_000  # bytes in a form that browsers write as %XX
MAX_FORM_LINES = 20_000  # of all fields together

_SIGNED_TEXT = "json"
"""The field whose text is parsed again. Its values count towards those of the request."""
_RESULT_DATA = ("result", "data_json")
"""The path of a node's own data. It is stored as a text, whose size its call limits."""
_DOCUMENT_FIELDS = frozenset(
    {_SIGNED_TEXT, "data_json", "data_reservation", "metadata", "message", "reason", "answer", "hardware", "disks"}
)
"""The fields in which texts can be long. Their calls limit their size, and have to read them in linear time."""
_FORM_DOCUMENTS = {
    **dict.fromkeys(("file", "json", "kept", "sealed", "variable", "variables", "secrets"), 1024**2),
    **dict.fromkeys(("command", "ssh_keys"), 256 * 1024),
}
"""The kinds of form fields that can be long, and the characters of all fields of a kind, such as ``command-4``."""

_MSGPACK_MAPS = bytes((*range(0x80, 0x90), 0xDE, 0xDF))  # the bytes with which one can begin
_MSGPACK_ARRAYS = bytes((*range(0x90, 0xA0), 0xDC, 0xDD))
_SEPARATORS = b",[{&%\n" + _MSGPACK_MAPS + _MSGPACK_ARRAYS
_UNESCAPED = f"{string.ascii_letters}{string.digits}*-._~+=&".encode()
_BYTES_PER_VALUE = 200  # those of a small `dict`


def estimate_memory(payload: bytes) -> int:
    """Return roughly how many bytes a payload can take once it is decoded, whatever its format."""
    separators = len(payload) - len(payload.translate(None, _SEPARATORS))
    return len(payload) + separators * _BYTES_PER_VALUE


def check_json(payload: bytes, max_values: int) -> None:
    """Refuse JSON with too many values, without decoding it."""
    if len(payload) > max_values and _count_json_values(payload, max_values) > max_values:
        raise _refuse_values(max_values)


def _count_json_values(payload: bytes, max_values: int) -> int:
    """Return the number of values in JSON. A number above ``max_values`` is not exact."""
    unescaped = payload.replace(b"\\\\", b"").replace(b'\\"', b"")
    at_least = unescaped.count(b'"') // 4  # a value can have two strings: its key, and itself
    if at_least > max_values:
        return at_least
    structure = b"0".join(unescaped.split(b'"')[::2])  # with a 0 in place of each string
    containers = structure.count(b"[") + structure.count(b"{")
    empty = structure.count(b"[]") + structure.count(b"{}")
    return structure.count(b",") + containers - empty


def check_msgpack(payload: bytes, max_values: int) -> None:
    """Refuse MessagePack with too many values, without decoding it."""
    if len(payload) <= max_values:
        return
    unpacker = msgpack.Unpacker(max_buffer_size=len(payload))
    unpacker.feed(payload)
    values = 0
    unread = 1
    with suppress(msgpack.UnpackException, ValueError, IndexError):  # the decoder reports what is malformed
        while unread and values <= max_values:
            unread -= 1
            first_byte = payload[unpacker.tell()]
            if first_byte in _MSGPACK_MAPS:
                entries = unpacker.read_map_header()
                values += entries
                unread += 2 * entries
            elif first_byte in _MSGPACK_ARRAYS:
                entries = unpacker.read_array_header()
                values += entries
                unread += entries
            else:
                unpacker.skip()
    if values > max_values:
        raise _refuse_values(max_values)


def _refuse_values(max_values: int) -> InputError:
    return InputError(f"the request has too many values; the most is {max_values}")


def check_arguments(arguments: Mapping[str, object], max_values: int) -> None:
    """Refuse the decoded arguments of a call if a text or a list is too long, or they are too many or too deep."""
    _ValueCounter(max_values).check(dict(arguments), (), is_document=False)


class _ValueCounter:
    """Counts the values in a client's request to the server, and refuses one that is too large or too deep."""

    def __init__(self, max_values: int) -> None:
        self._max_values = max_values
        self._values = 0

    def check(self, container: dict[Any, Any] | list[Any], path: tuple[object, ...], *, is_document: bool) -> None:
        """Check a list or an object with all that is in it. ``path`` has the keys that lead to it."""
        if path == _RESULT_DATA:
            return
        if len(container) > MAX_ENTRIES:
            raise _refuse(path, f"has {len(container)} entries; the most is {MAX_ENTRIES}")
        if len(path) > MAX_DEPTH:
            raise _refuse(path[:1], f"is nested more than {MAX_DEPTH} deep")
        self._count(len(container))
        entries = container.items() if isinstance(container, dict) else enumerate(container)
        for key, value in entries:
            if isinstance(value, str):
                if key == _SIGNED_TEXT:
                    self._count(_count_json_values(value.encode(errors="replace"), self._max_values))
                if not (is_document or key in _DOCUMENT_FIELDS):
                    _check_length((*path, key), len(value), MAX_TEXT_LENGTH)
            elif isinstance(value, dict | list):
                self.check(value, (*path, key), is_document=is_document or key in _DOCUMENT_FIELDS)

    def _count(self, values: int) -> None:
        self._values += values
        if self._values > self._max_values:
            raise _refuse_values(self._max_values)


def read_form(body: bytes) -> list[tuple[str, str]]:
    """Return the names and the values of a URL-encoded form. Refuse one that is past a limit."""
    if body.count(b"&") >= MAX_ENTRIES:
        raise InputError(f"a form has at most {MAX_ENTRIES} fields")
    if len(body.translate(None, _UNESCAPED)) > MAX_FORM_ESCAPES:
        raise InputError(f"a form has at most {MAX_FORM_ESCAPES} bytes of punctuation and non-ASCII letters")
    fields = parse_qsl(body.decode(errors="replace"), keep_blank_values=True)
    lengths = Counter[str]()
    for name, value in fields:
        if len(name) > MAX_TEXT_LENGTH:
            raise InputError(f"the name of a field has at most {MAX_TEXT_LENGTH} characters")
        kind = re.split("[-.]", name, maxsplit=1)[0]
        if kind in _FORM_DOCUMENTS:
            lengths[kind] += len(value)
            _check_length([kind], lengths[kind], _FORM_DOCUMENTS[kind])
        else:
            _check_length([name], len(value), MAX_TEXT_LENGTH)
    if sum(len(value.splitlines()) for _, value in fields) > MAX_FORM_LINES:
        raise InputError(f"a form has at most {MAX_FORM_LINES} lines")
    return fields


def _check_length(path: Sequence[object], length: int, maximum: int) -> None:
    if length > maximum:
        raise _refuse(path, f"has {length} characters; the most is {maximum}")


def _refuse(path: Sequence[object], message: str) -> InputError:
    steps = (f"[{key}]" if isinstance(key, int) else f".{key}" for key in path)
    return InputError.of([Problem(message, "".join(steps).removeprefix("."))])
