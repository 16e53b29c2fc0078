"""Converts strings, numbers, amounts and dates (in UTC), and collects validation errors; with helpers for messages.

The messages of validation errors reach clients of the released calls, which may match them: keep their wording.
"""

import difflib
import math
import re
import sys
from collections.abc import Callable, Iterable, Mapping
from datetime import UTC, date, datetime, time
from decimal import Decimal
from functools import cache
from typing import Any, Literal, NamedTuple

import msgspec
from msgspec import UNSET

from ..common.words import shown
from ..errors import InputError, Problem, printable

MAXIMUM_DEPTH = 64  # how deep objects, and the lists and objects of free data, may be nested
_MAX_BYTES = 128 * 1024**2
_MAX_ENCODER_DEPTH = 10_000
_SIMPLE = (str, int, float, bytes, type(None))
_MAX_PROBLEMS = 50
_MAX_NAME_LENGTH = 80
_MIN_WORD_LENGTH = 3
_WORDS = r"[a-z0-9]+"
_CLAUSE = "[,;:]"

type Value = Any
"""The value of a property, an object of a schema, or JSON data. Its type is only known at run time."""


class InvalidValue(Exception):
    """Raised when a value does not fit its schema type. ``message`` does not quote it, as it can be secret."""

    def __init__(self, message: str, quoting: str = "") -> None:
        super().__init__(message + quoting)
        self.message = message


class Conversion:
    """The state of converting one nested value to its schema type: options, limits, and the errors so far."""

    def __init__(
        self,
        *,
        unknown: Literal["refuse", "ignore"] = "refuse",
        clock: Callable[[], int] | None = None,
        depth: int = 0,
        call: str = "",
    ) -> None:
        self.call = call  # whose arguments the outermost object has
        self.unknown = unknown
        self.depth = depth
        self.quotes = True
        self.takes_moments = True  # whether a date can be what `to_unix_time` converts
        self.problems: list[Problem] = []
        self._clock = clock and cache(clock)

    def now(self, text: str) -> int:
        """Return the time that relative dates count from, the same for the whole conversion."""
        if self._clock is None:
            raise InvalidValue("must be a full date", f"; {shown(text)} counts from the current time")
        return self._clock()

    def part(self, read: Callable[[Any, Conversion, str], Value], value: object, path: str) -> Value:
        """Convert a part of the value. If ``read`` refuses it, record the error and return `UNSET`."""
        if len(self.problems) > _MAX_PROBLEMS:
            return UNSET  # without reading it, as a list can contain itself
        try:
            return read(value, self, path)
        except InvalidValue as refusal:
            message = str(refusal) if self.quotes else refusal.message
            self.problems.append(Problem(message, path=path.removeprefix(".")))
            if len(self.problems) == _MAX_PROBLEMS:
                self.problems.append(Problem(f"there are more mistakes; these are the first {_MAX_PROBLEMS}"))
            return UNSET


def check_size(value: object, *, path: str = "") -> None:
    """Refuse data that is small in memory but huge when serialized, because it refers to the same parts many times."""
    size = 0
    level = {id(value): (1, value)}  # how often each part occurs
    for _ in range(_MAX_ENCODER_DEPTH):  # encoders refuse what is deeper
        inner: dict[int, tuple[int, object]] = {}
        for times, each in level.values():
            parts = _parts_of(each)
            size += times * sum(map(sys.getsizeof, parts))
            for part in parts:
                if not isinstance(part, _SIMPLE):
                    inner[id(part)] = (times + inner.get(id(part), (0, None))[0], part)
        if size > _MAX_BYTES:
            message = f"is too large: written out, it takes more than {_MAX_BYTES // 1024**2} MiB"
            raise InputError.of([Problem(message, path)])
        if not inner:
            return
        level = inner


def _parts_of(value: Any) -> Iterable[object]:  # noqa: ANN401 - checked here
    if isinstance(value, list | tuple):
        return value
    if isinstance(value, dict | Mapping):
        return value.values()
    return msgspec.structs.astuple(value) if isinstance(value, msgspec.Struct) else ()


def closest(name: str, known: Iterable[str], *, cutoff: float = 0.6) -> str:
    """Return the most similar known name, ignoring case; empty if none is similar."""
    by_folded = {candidate.casefold(): candidate for candidate in known}
    close = difflib.get_close_matches(name.casefold()[:100], by_folded, n=1, cutoff=cutoff)
    return by_folded[close[0]] if close else ""


def closest_field(name: str, fields: dict[str, str]) -> str:
    """Guess which field an unknown name means; empty if none fits.

    Names are compared first, also shortened or misspelled ones, then the words of the help texts. ``fields`` maps paths
    such as ``capacity.memory`` to help texts. The first match wins.
    """
    names = {path.rpartition(".")[2]: path for path in reversed(fields)}
    word = name.casefold()[:_MAX_NAME_LENGTH]
    if word in names or len(word) < _MIN_WORD_LENGTH:
        return names.get(word, "")
    stem = word.removesuffix("s")
    if begins := [known for known in names if known.startswith(stem)]:
        return names[min(begins, key=len)]
    help_words = {
        path: re.findall(_WORDS, re.split(_CLAUSE, text.casefold(), maxsplit=1)[0]) for path, text in fields.items()
    }
    if fits := [path for path, words in help_words.items() if any(_is_short_for(stem, each) for each in words)]:
        return min(fits, key=lambda path: len(help_words[path]))  # the shortest help text is the closest
    return names.get(closest(word, names, cutoff=0.7), "")


def _is_short_for(word: str, whole: str) -> bool:
    """Return whether a word is the singular of another one, or short for it without vowels, as ``cmd`` is."""
    if word == whole.removesuffix("s"):
        return True
    left = iter(whole)
    return word[0] == whole[0] and not set(word) & set("aeiou") and all(letter in left for letter in word)


def near_miss(name: str, known: Iterable[str]) -> str:
    """Return ``; did you mean 'x'?`` for the most similar known name, or an empty string."""
    guess = closest(name, known)
    return f"; did you mean '{guess}'?" if guess else ""


def field_name(key: object) -> str:
    """Return the key of a mapping for use in a path: printable and short."""
    if not isinstance(key, str):
        return f"<{type(key).__name__}>"
    return printable(key if len(key) <= _MAX_NAME_LENGTH else f"{key[:_MAX_NAME_LENGTH]}…") or "''"


_AMOUNT = r"(-?[0-9]+(?:\.[0-9]+)?)\s*([kKmM](?=\s|$))?\s*(%|[A-Za-z]{3,5})?"
_SCALES = {"": Decimal(1), "k": Decimal(1000), "m": Decimal(1_000_000)}
_MAX_DIGITS = 28
_MAX_DIGITS_SCALED = 20
_MAX_AMOUNT_LENGTH = 60
_EARLIEST_FLOAT = 1e9  # in 2001; a lower one is a duration, or comes from `time.monotonic`
_DAY = 86400
_SECONDS = {"s": 1, "m": 60, "h": 3600, "d": _DAY, "w": 7 * _DAY, "M": 30 * _DAY, "Y": 365 * _DAY}
_DIGITS = r"(?!(?:19|20)[0-9]{2}(?:[0-9]{4})?$)[0-9]{1,20}"  # but not a year, or a day such as 20281231
_RELATIVE = r"([+-])\s*([0-9]{1,10})\s*([smhdwMY])"
_ISO = r"[0-9]{8}|[0-9]{4}-[0-9]{2}-[0-9]{2}([T ][0-9:.]+(Z|[+-][0-9]{2}:?[0-9]{2})?)?"
_SLASHED = (
    r"(?:(?P<first>[0-9]{1,2}|[0-9]{4})/)?(?P<month>[0-9]{1,2})/(?P<last>[0-9]{4}|[0-9]{1,2})"
    r"(?:\s+(?P<hour>[0-9]{1,2})(?P<half>am|pm)?:(?P<minute>[0-9]{2})(?::(?P<second>[0-9]{2}))?)?"
)


class Numeric(NamedTuple):
    """The parts of a value of the schema type ``(N)``: an amount, and its currency or percent sign."""

    amount: Decimal  # the number in front; for a percentage ``10%`` it is 10
    currency: str = ""  # the currency in upper case; empty if there is none
    percent: bool = False  # whether it is a percentage

    def __str__(self) -> str:
        digits = format(self.amount, "f")
        digits = digits.rstrip("0").rstrip(".") if "." in digits else digits
        digits = "0" if digits == "-0" else digits
        return f"{digits}%" if self.percent else f"{digits} {self.currency}".rstrip()


def checked_text(value: object) -> str:
    """Return a string as a plain `str`, as msgspec does not encode subclasses. Refuse invalid Unicode."""
    if not isinstance(value, str):
        raise InvalidValue("must be a text", f", not {shown(value)}")
    text = str.__str__(value)
    try:
        text.encode()
    except UnicodeEncodeError as error:
        raise InvalidValue("has a lone surrogate (half a character), which cannot be encoded as UTF-8") from error
    return text


def finite(value: object) -> float:
    """Return a number as a float."""
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise InvalidValue("must be a number", f", not {shown(value)}")
    if not abs(value) <= sys.float_info.max:  # also true for NaN
        raise InvalidValue("must be a finite number", f", not {shown(value)}")
    return float(value)


def read_numeric(text: str) -> Numeric:
    """Read the text of an ``(N)``: ``10 USD``, ``10eur``, ``10%``, ``1k``, ``0.1m EUR`` or a number.

    It accepts any currency, and converts none.

    Raises:
        InputError: the text has none of these forms, or more than 28 digits (20 before ``k`` or ``m``).
    """
    try:
        return _parse_amount(checked_text(text))
    except InvalidValue as refusal:
        raise InputError(str(refusal)) from refusal


def normalized_amount(value: object) -> str:
    """Return the normal spelling of an amount or a number."""
    if isinstance(value, str):
        return str(_parse_amount(checked_text(value)))
    if isinstance(value, Decimal):
        if not value.is_finite() or abs(value.adjusted()) > _MAX_DIGITS:
            raise InvalidValue(f"must be a number of at most {_MAX_DIGITS} digits")
        return str(_parse_amount(str(Numeric(value))))
    number = finite(value)
    digits = format(Decimal(value if isinstance(value, int) else repr(number)), "f")
    if len(digits) > _MAX_DIGITS:
        raise InvalidValue(f"must be a number of at most {_MAX_DIGITS} digits", f", not {shown(value)}")
    return str(_parse_amount(digits))


def _parse_amount(text: str) -> Numeric:
    match = re.fullmatch(_AMOUNT, text.strip()) if len(text.strip()) <= _MAX_AMOUNT_LENGTH else None
    number, scale, unit = match.groups(default="") if match else ("", "", "")
    if not number or len(number) > (_MAX_DIGITS_SCALED if scale else _MAX_DIGITS) or (scale and unit == "%"):
        raise InvalidValue("must be a number, or an amount such as '10 USD', '1k' or '10%'", f", not {shown(text)}")
    return Numeric(Decimal(number) * _SCALES[scale.lower()], unit.upper().replace("%", ""), percent=unit == "%")


def to_unix_time(value: object) -> Value:
    """Return a `datetime`, a `date` or the float of `time.time` as whole seconds, and any other value as it is.

    As in a text, a time without a zone is in UTC.
    """
    if isinstance(value, date):
        moment = value if isinstance(value, datetime) else datetime.combine(value, time())
        return int((moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp())
    if isinstance(value, float) and (value == 0 or _EARLIEST_FLOAT <= value < math.inf):
        return math.floor(value)
    return value


def read_date(text: str, conversion: Conversion) -> int:
    """Parse a date string to Unix time (``docs/reference/schema.md``, "Types")."""
    text = checked_text(text).strip()
    if re.fullmatch(_DIGITS, text):
        return int(text)
    wanted = "must be seconds since 1970, or a date such as '2026/11/24 18:30', '24/11/2026' or '+4h'"
    if relative := re.fullmatch(_RELATIVE, text):
        sign, count, unit = relative.groups()
        return conversion.now(text) + int(f"{sign}{count}") * _SECONDS[unit]
    try:
        if re.fullmatch(_ISO, text):
            return int(to_unix_time(datetime.fromisoformat(text)))
        if slashed := re.fullmatch(_SLASHED, text.lower()):
            return _read_slashed(slashed, text, conversion)
    except (ValueError, OverflowError) as error:
        raise InvalidValue(wanted, f"; {shown(text)} is not a valid day or time") from error
    raise InvalidValue(wanted, f", not {shown(text)}")


def _read_slashed(match: re.Match[str], text: str, conversion: Conversion) -> int:
    """Return the Unix time of a date with slashes. The year is the part with four digits, or else the first part."""
    first = match["first"]
    last = match["last"]
    if first is None and len(last) < 4:
        first = str(datetime.fromtimestamp(conversion.now(text), UTC).year)
    if first is None or len(first) == len(last) == 4 or (len(first) == 1 and len(last) < 4):
        raise ValueError("one part must be a year of two or four digits")
    year, day = (last, first) if len(last) == 4 else (first, last)
    hour = int(match["hour"] or 0)
    if match["half"]:
        if not 1 <= hour <= 12:
            raise ValueError("am and pm count from 1 to 12")
        hour = hour % 12 + (12 if match["half"] == "pm" else 0)
    parts = int(match["month"]), int(day), hour, int(match["minute"] or 0), int(match["second"] or 0)
    return int(datetime(int(year) + (2000 if len(year) == 2 else 0), *parts, tzinfo=UTC).timestamp())
