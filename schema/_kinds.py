"""The base of all types, the table of simple types, and enumerations."""

import base64
import copy
import enum
import ipaddress
import re
import sys
import time
import uuid
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import lru_cache
from typing import Annotated, Any, cast

from msgspec import UNSET, Meta, UnsetType

from ..common.words import shown
from ._conversion import (
    Conversion,
    InvalidValue,
    Value,
    checked_text,
    finite,
    near_miss,
    normalized_amount,
    read_date,
    to_unix_time,
)

NOT_SET = 2**31 - 1
"""The value of an unset ``(I)``."""

NOT_SET_64 = 2**63 - 1
"""The value of an unset ``(I64)``."""

_MAX_TIME = 2**32 - 1  # in the year 2106
_MAX_CACHED_LENGTH = 100  # characters; longer strings are not cached
_DIGITS = r"-?[0-9]{1,20}"
_PERCENT = r"([0-9]{1,20}(?:\.[0-9]{1,20})?)\s*%"
_GUID = r"(?:urn:uuid:)?\{?([0-9a-fA-F]{8}(?:-?[0-9a-fA-F]{4}){3}-?[0-9a-fA-F]{12})\}?"
_EMAIL = r"[^@\s]+@[^@\s.]+(\.[^@\s.]+)+"
_TELEPHONE = r"\+?[0-9]{6,15}(x[0-9]+)?"
_WEB = r"([a-zA-Z][a-zA-Z0-9+.-]*://)?([^\s/:?#@]+@)?[\w-]+(\.[\w-]+)+\.?(:[0-9]{1,5})?([/?#]\S*)?"
_BOOLEANS = {"true": True, "yes": True, "y": True, "1": True, "false": False, "no": False, "n": False, "0": False}


def show_unchanged(value: Value) -> Value:
    """Return a value that people can read as it is."""
    return value


@dataclass(eq=False)
class Kind:
    """The type of a schema's property: which values it accepts, and how it stores and shows them."""

    name: str = ""  # its letters in the documentation, such as ``S`` or ``LO``
    annotation: Value = None  # the type of the values it keeps, as msgspec checks them
    unset: Value = None  # its default, unless the schema gives one
    take: Callable[[Any], Value] = str  # converts a value; None: not valid, `UNSET`: the property's default
    wanted: str = ""  # what a value must be, for messages
    blank: Value = None  # what an empty string means, if `take` does not handle it
    dates: bool = False  # whether strings are dates, which can be relative to the current time
    default: Callable[[str], Value] = str  # converts the text of a default in a schema
    shows: Callable[[Any], Value] = show_unchanged  # converts a value for people
    draws: Callable[[], Value] | None = None  # creates a default for each new object, such as a random id
    url = ""  # the schema of its objects, for ``O`` and ``LO``

    def __post_init__(self) -> None:
        if self.annotation is None:  # a string that msgspec cannot check itself
            self.annotation = hooked_type(self.name, str, lru_cache(4096, typed=True)(self._kept))

    def read(self, value: object, conversion: Conversion, place: str) -> Value:  # noqa: ARG002  (for types with parts)
        """Convert a value that is not None; `UNSET` means the default of the property.

        ``place`` is the path of the value, for errors.

        Raises:
            Refusal: the value as a whole is not valid; errors in its parts are recorded in the conversion.
        """
        if self.dates and isinstance(value, str) and value:
            value = read_date(value, conversion)
        elif self.dates and conversion.takes_moments:
            value = to_unix_time(value)
        return self._kept(value)

    def _kept(self, value: object) -> Value:
        if self.blank is not None and isinstance(value, str) and not value:
            return self.blank
        kept = self.take(value)
        if kept is None:
            raise InvalidValue(f"must be {self.wanted}", f", not {shown(value)}")
        return kept

    def read_default(self, text: str) -> Value:
        """Convert the text of a default in a schema, without its outer quotes; it is never empty."""
        return self.read_alone(self.default(text))

    def read_alone(self, value: object, depth: int = 0) -> Value:
        """Convert a value on its own; an error in one of its parts raises `InvalidValue` too."""
        conversion = Conversion(depth=depth)
        kept = self.read(value, conversion, "")
        if conversion.problems:
            raise InvalidValue(conversion.problems[0].message)
        return kept

    def empty(self) -> Value:
        """Return a new copy of the default of the type."""
        return copy.copy(self.unset)

    def draw(self) -> Value:
        """Return the default for a new object."""
        return self.draws() if self.draws else self.empty()


def hooked_type(name: str, basis: type, convert: Callable[[Any], Value]) -> type:
    """Return an annotation for values that msgspec cannot check itself; `run_hook` calls ``convert`` for them.

    Every value of the basis, such as `str`, is an instance of it.
    """
    family = type(name, (type,), {"__instancecheck__": basis.__instancecheck__})
    return cast(type, family(name, (), {"convert": staticmethod(convert)}))


def run_hook(expected: Any, value: object) -> Value:  # noqa: ANN401 - a type of `hooked_type`
    """Convert a value of a `hooked_type` for msgspec. Values refused here are left to `Schema.read_object`."""
    if isinstance(value, str) and len(value) > _MAX_CACHED_LENGTH:
        raise InvalidValue("is too long to be cached")
    kept = expected.convert(value)
    if kept is UNSET:
        raise InvalidValue("means the default of the property, which is not known here")
    return kept


def _int_in(lowest: int, highest: int, allowed: str = "", step: int = 1) -> Callable[[object], int | None]:
    """Return a converter for integers in a range, or their digits; it rounds down to multiples of ``step``."""

    def convert(value: object) -> int | None:
        number = int(value) if isinstance(value, str) and re.fullmatch(_DIGITS, value) else value
        if isinstance(number, bool) or not isinstance(number, int):
            return None
        if not lowest <= number <= highest:
            raise InvalidValue(f"must be {allowed or f'from {lowest} to {highest}'}", f", not {shown(value)}")
        return int(number) - int(number) % step

    return convert


def _integer(name: str, unset: int) -> Kind:
    """Return a type of integers, whose highest value means unset."""
    kind = Kind(
        name, Annotated[int, Meta(ge=-unset - 1, le=unset)], unset, _int_in(-unset - 1, unset), "a whole number"
    )
    kind.blank = UNSET
    kind.shows = lambda value: None if value == unset else value
    return kind


def _date(name: str, step: int, form: str) -> Kind:
    """Return a type of dates, stored as Unix time; 0 means unset."""
    return Kind(
        name,
        Annotated[int, Meta(ge=0, le=_MAX_TIME, multiple_of=step)],
        0,
        _int_in(0, _MAX_TIME, f"from 0 to {_MAX_TIME} seconds since 1970", step),
        "seconds since 1970 as a whole number, or a date text",
        blank=UNSET,
        dates=True,
        shows=lambda date: time.strftime(form, time.gmtime(date)) if date else None,
    )


def _number(text: str) -> float | str:
    """Return the number of a default, or the text if it is not a number."""
    try:
        return float(text)
    except ValueError:
        return text


def _fraction(value: object) -> float | None:
    percent = re.fullmatch(_PERCENT, value) if isinstance(value, str) else None
    fraction = float(percent[1]) / 100 if percent else -1.0 if isinstance(value, str) else finite(value)
    return fraction if 0 <= fraction <= 1 else None


def _bytes(value: object) -> bytes | None:
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    try:
        return base64.b64decode(checked_text(value), validate=True) if isinstance(value, str) else None
    except ValueError:
        return None


def _regex(form: str, normal: Callable[[str], str] = str) -> Callable[[object], str | None]:
    """Return a converter for strings that match a pattern after they are normalized."""

    def convert(value: object) -> str | None:
        text = normal(checked_text(value))
        return text if re.fullmatch(form, text) else None

    return convert


def _ip(read: Callable[[str], object]) -> Callable[[object], str | None]:
    """Return a converter for strings that a function of `ipaddress` accepts, without a zone (``%eth0``)."""

    def convert(value: object) -> str | None:
        text = checked_text(value).replace("localhost", "127.0.0.1")
        try:
            read(text)
        except ValueError:
            return None
        return None if "%" in text else text

    return convert


def _guid(value: object) -> str | None:
    digits = re.fullmatch(_GUID, checked_text(value))
    return str(uuid.UUID(digits[1])) if digits and uuid.UUID(digits[1]).version == 4 else None


def _port(value: object) -> Value:
    return UNSET if (port := _int_in(0, 65535, "a port from 1 to 65535")(value)) == 0 else port


_FINITE = Annotated[float, Meta(ge=-sys.float_info.max, le=sys.float_info.max)]
_FRACTION = Annotated[float, Meta(ge=0, le=1)]
_PORT = Annotated[int, Meta(ge=1, le=65535)]
_NUMBER = Annotated[int, Meta(ge=0, le=NOT_SET_64)] | UnsetType
_ADDRESS = _ip(ipaddress.ip_address), "an IP address such as '10.0.0.2' or 'fd00::2'"
_CIDR = _ip(ipaddress.ip_interface), "an IP range such as '10.10.0.0/16' or 'fd00::/64'"
_telephone = _regex(_TELEPHONE, lambda text: re.sub(r"[-,() ]", "", text.lower()))

SCALARS = {
    "s str string": Kind("S", str, "", checked_text),
    "path": Kind("path", str, "", checked_text),
    "multiline": Kind("multiline", str, "", checked_text, default=lambda text: text.replace("\\n", "\n")),
    "i int integer": _integer("I", NOT_SET),
    "i64 int64": _integer("I64", NOT_SET_64),
    "f float": Kind("F", _FINITE, 0.0, finite, default=_number),
    "p perc percent": Kind(
        "P", _FRACTION, 0.0, _fraction, "a fraction from 0 to 1 or a text such as '10%'", default=_number
    ),
    "b bool boolean": Kind(
        "B",
        bool,
        unset=False,
        take=lambda value: value if isinstance(value, bool) else None,
        wanted="true or false",
        default=lambda text: _BOOLEANS.get(text.strip().lower(), text),
    ),
    "n numeric": Kind("N", None, "0", normalized_amount, blank=UNSET),
    "t datetime": _date("T", 1, "%Y-%m-%dT%H:%M:%SZ"),
    "d date": _date("D", 86400, "%Y-%m-%d"),
    "bytes bin binary": Kind("bytes", bytes, b"", _bytes, "base64 text", shows=bytes.hex),
    "email": Kind("email", None, "", _regex(_EMAIL, str.lower), "an email address such as 'someone@example.org'", ""),
    "u url": Kind("u", None, "", _regex(_WEB), "a web address such as 'https://example.org/page'", ""),
    "tel mobile": Kind("tel", None, "", _telephone, "a telephone number such as '+32 475 12 34 56'", ""),
    "guid": Kind("guid", None, "", _guid, "a version 4 UUID", UNSET, draws=lambda: str(uuid.uuid4())),
    "ipaddr ipaddress": Kind("ipaddr", None, "0.0.0.0", *_ADDRESS, UNSET),  # noqa: S104  (nothing listens on it)
    "iprange": Kind("iprange", None, "::/128", *_CIDR, UNSET),
    "ipport tcpport": Kind("ipport", _PORT, 65535, _port, "a port from 1 to 65535", UNSET),
}
"""The types whose values have no parts, by their letters."""

ID = Kind("id", _NUMBER, UNSET, _int_in(0, NOT_SET_64), "a whole number", UNSET)
"""The type of a document's ``id``, which is unset until it is stored."""


class Enumeration(enum.IntEnum):
    """A value of an ``(E)`` property; its number is its position in the schema's list, from 0.

    ``str()`` is the name. The value equals its number and its name, ignoring case. In a set or as a key, it is found by
    its name alone, as the schema spells it. Each value is true, also the first.
    """

    def __eq__(self, other: object) -> bool:
        if isinstance(other, str | Enumeration):
            return self._name_.casefold() == str(other).strip().casefold()
        return int.__eq__(self, other) if isinstance(other, int) else NotImplemented

    __ne__ = object.__ne__  # the opposite of `__eq__`, which that of `int` is not

    def __hash__(self) -> int:
        return hash(self._name_)

    def __bool__(self) -> bool:
        return True

    def __str__(self) -> str:
        return self._name_

    __repr__ = __str__

    def __format__(self, specification: str) -> str:
        shown = int(self) if specification[-1:] in tuple("bcdoxXn") else self._name_
        return format(shown, specification)


class EnumerationKind(Kind):
    """The schema type ``E``: one of a list of values, by name in any case or by number; ``""`` is the first."""

    def __init__(self, title: str, names: Iterable[str]) -> None:
        enumeration = _make(title, [name.strip() for name in names])
        self.members = tuple(enumeration)
        self._by_name = {member._name_.casefold(): member for member in self.members}
        super().__init__(
            "E", enumeration, self.members[0], self._member, blank=UNSET, shows=lambda value: str(enumeration(value))
        )

    def _member(self, value: object) -> Enumeration:
        if isinstance(value, Enumeration) and type(value) is not self.annotation:
            value = str(value)  # the same number may mean something else in another list
        number = self._by_name.get(value.strip().casefold()) if isinstance(value, str) else value
        if isinstance(number, int) and not isinstance(number, bool) and 0 <= number < len(self.members):
            return self.members[number]
        guess = near_miss(value, map(str, self.members)) if isinstance(value, str) else ""
        names = ", ".join(f"'{member}'" for member in self.members)
        last = len(self.members) - 1
        allowed = f"one of {names} (or its number, 0 to {last})" if last else f"{names} (or its number, 0)"
        raise InvalidValue(f"must be {allowed}", f", not {shown(value)}{guess}")


def _make(title: str, names: list[str]) -> type[Enumeration]:
    if not all(names):
        raise InvalidValue('an (E) lists its values, as "create,sign,pay" (E)')
    if len({name.casefold() for name in names}) < len(names):
        raise InvalidValue("an (E) has a value twice; upper and lower case count as the same")
    try:
        made = cast(Any, Enumeration)(title, {name: number for number, name in enumerate(names)})
    except ValueError, TypeError:
        made = ()
    if len(made) < len(names):
        raise InvalidValue("an (E) has a value that Python reserves: 'mro', or a name that begins with _")
    return cast(type[Enumeration], made)
