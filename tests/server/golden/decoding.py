"""What the nodes' client decodes, and what it fails on: one small function for each type of a field.

A field's type takes a JSON value as Python's ``json`` reads it and returns what the client makes of it, or raises
`Refused`. In every type but a date, null is the zero value.
"""

import base64
import binascii
import ipaddress
import json
import re
from collections.abc import Callable
from typing import Any, NamedTuple

Type = Callable[[Any], Any]
Object = Callable[[Any], dict[str, Any]]


class Refused(ValueError):
    """The client can not decode this."""


def plain(zero, *kinds, fits=lambda _: True):
    """Return what reads a value of some of Python's types; true and false are no numbers."""

    def read(value):
        if value is None:
            return zero
        if not isinstance(value, kinds) or isinstance(value, bool) is not (bool in kinds) or not fits(value):
            raise Refused(f"{value!r} does not fit into {type(zero).__name__}")
        return value

    return read


def whole(lowest, highest):
    """Return what reads a whole number between two others: 10.0 and "10" are none."""
    return plain(0, int, fits=lambda value: lowest <= value <= highest)


def enumeration(size):
    """Return what reads the number of one of so many names; their texts are refused."""
    return whole(0, size - 1)


integer, byte = whole(-(2**63), 2**63 - 1), whole(0, 255)
number, text, boolean = plain(0.0, int, float), plain("", str), plain(False, bool)  # noqa: FBT003 - the zero value


def binary(value):
    """Read base64 text."""
    try:
        return base64.b64decode(text(value), validate=True)
    except binascii.Error as error:
        raise Refused(f"{value!r} is no base64") from error


def anything(value):
    """Keep any JSON value."""
    return value


def date(value):
    """Read a date: Unix time, or an empty text. The client also reads texts, which no server sends."""
    if value is None:
        raise Refused("null is no date")
    return 0 if value == "" else int(number(value))


def address(value):
    """Read an IP address without a mask; it may be empty."""
    try:
        return str(ipaddress.ip_address(value)) if text(value) else ""
    except ValueError as error:
        raise Refused(f"{value!r} is no address") from error


def address_range(value):
    """Read an address with a mask as a number of bits; it may be empty, and host bits are kept."""
    given = text(value)
    if not given:
        return ""
    _, slash, bits = given.partition("/")
    try:
        if not slash or not bits.isdecimal():
            raise Refused(f"{value!r} has no mask")
        return str(ipaddress.ip_interface(given))
    except ValueError as error:
        raise Refused(f"{value!r} is no range") from error


def hardware_address(value):
    """Read a MAC address; it may be empty."""
    if text(value) and not re.fullmatch(r"[0-9a-fA-F]{2}([:-][0-9a-fA-F]{2}){5}", value):
        raise Refused(f"{value!r} is no hardware address")
    return text(value)


def email(value):
    """Read an address for mail; it may be empty."""
    if text(value) and not re.fullmatch(r"[^@\s]+@[^@\s]+", value):
        raise Refused(f"{value!r} is no address for mail")
    return text(value)


def list_of(item):
    """Read a list; a text or an object is none."""

    def read(value):
        if value is None:
            return []
        if not isinstance(value, list):
            raise Refused(f"{value!r} is no list")
        return [item(each) for each in value]

    return read


def mapping_of(item):
    """Read an object with any keys; the JSON text of one is none."""

    def read(value):
        if value is None:
            return {}
        if not isinstance(value, dict):
            raise Refused(f"{value!r} is no object")
        return {key: item(each) for key, each in value.items()}

    return read


def structure(*, needed=(), **fields):
    """Read an object: unknown keys are ignored, missing ones zero, and the case of keys does not matter."""

    def read(value):
        given = {key.lower(): each for key, each in mapping_of(anything)(value).items()}
        missing = [name for name in needed if name not in given]
        if missing:
            raise Refused(f"without {', '.join(missing)}")
        return {name: _field(read_one, given, name) for name, read_one in fields.items()}

    return read


def _field(read, given, name):
    if name not in given:
        return 0 if read is date else read(None)
    try:
        return read(given[name])
    except Refused as error:
        raise Refused(f"{name}: {error}") from error


def optional(read):
    """Read what may be left out as a whole: missing or null, it is nothing."""
    return lambda value: None if value is None else read(value)


class GedisError(NamedTuple):
    """What the client makes of an error reply."""

    text: str
    typed: bool = False
    level: int = 0
    context: str = ""
    category: str = ""


_error = structure(message=text, level=whole(0, 2**63 - 1), context=text, cat=text)


def error_of(line):
    """Read an error line: the start of what follows ``ERR``, if that is a JSON object; else the line is the error."""
    rest = line.removeprefix("ERR ")
    try:
        value, _ = json.JSONDecoder().raw_decode(rest.lstrip())
        fields = _error(value if isinstance(value, dict) else "no object")
    except ValueError:
        return GedisError(line)
    return GedisError(
        fields["message"], typed=True, level=fields["level"], context=fields["context"], category=fields["cat"]
    )
