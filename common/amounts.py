"""Parses numbers, sizes, dates and durations as people write them: ``10 GiB``, ``31 January 2027``, ``4h``."""

import re
from calendar import month_name
from collections.abc import Callable
from datetime import UTC, datetime
from decimal import Decimal
from fractions import Fraction
from math import ceil

from ..errors import InputError, printable
from .words import DAY, HOUR

_GROUPS = re.compile(r"(?<=[0-9])[\s'\u2019_](?=[0-9]{3}(?![0-9]))")
"""Separators of thousands that cannot be mistaken for a decimal point."""
_MILLIONS = re.compile(r"[0-9]{1,3}(?:,[0-9]{3}){2,}|[0-9]{1,3}(?:\.[0-9]{3}){2,}")
_THOUSANDS = re.compile(r"([0-9]{1,3})[.,]([0-9]{3})")
_SIZE = re.compile(r"([0-9]{1,15})(?:[.,]([0-9]{1,9}))?\s*((?:[kmgtp]i?)?[bo]?)", re.IGNORECASE)
_LETTERS = "bkmgtp"
_GROUP = 3  # the digits in a group of thousands

_LENGTHS = {
    "s sec second": 1,
    "m min minute": 60,
    "h hr hour": HOUR,
    "d day": DAY,
    "w wk week": 7 * DAY,
    "mo month": 30 * DAY,
    "y yr year": 365 * DAY,
}
_UNITS = {name: seconds for names, seconds in _LENGTHS.items() for name in names.split()}
_UNITS |= {f"{name}s": seconds for name, seconds in _UNITS.items() if len(name) > 1}  # ms is no plural
_PART = re.compile(r"([0-9]{1,10})\s*([a-z]+)(?:\s+and\b|\s*,)?\s*")
_MONTHS = [name.lower() for name in month_name[1:]]
_TIME = r"(?:(?:\s*,|\s+at|t)?\s*(?P<hour>[0-9]{1,2}):(?P<minute>[0-9]{2})(?::(?P<second>[0-9]{2}))?\s*(?:z|utc|gmt)?)?"
_DAY_OF_MONTH = r"(?P<day>[0-9]{1,2})"
_YEAR = r"(?P<year>[0-9]{4})"
_NAMED = (
    re.compile(rf"{_DAY_OF_MONTH}(?:st|nd|rd|th)?[\s.-]*(?P<month>[a-z]{{3,}})[\s.,-]*{_YEAR}{_TIME}"),
    re.compile(rf"(?P<month>[a-z]{{3,}})\.?\s*{_DAY_OF_MONTH}(?:st|nd|rd|th)?[\s,]+{_YEAR}{_TIME}"),
)
_YEAR_FIRST = re.compile(rf"{_YEAR}(?P<sign>[-/.])(?P<month>[0-9]{{1,2}})(?P=sign){_DAY_OF_MONTH}{_TIME}")
_YEAR_LAST = re.compile(rf"{_DAY_OF_MONTH}(?P<sign>[-/.])(?P<month>[0-9]{{1,2}})(?P=sign){_YEAR}{_TIME}")
_TRUTHS = {"true": True, "yes": True, "y": True, "on": True, "false": False, "no": False, "n": False, "off": False}
_CORES = re.compile(r"(?P<cores>[0-9]{0,6}[.,][0-9]{1,9}|[0-9]{1,6})|(?P<millicores>[0-9]{1,9})m")
_INTERVAL = re.compile(r"([0-9]{1,10}(?:\.[0-9]{1,9})?)\s*([a-zµ]+)\s*")
_SHORT_UNITS: dict[str, float] = {"us": 1e-6, "µs": 1e-6, "ms": 1e-3, **_UNITS}
_RATE = re.compile(r"([0-9]{1,9}(?:[.,][0-9]{1,2})?)\s*([kmgKMG])(?:(?i:bits?(?:/s)?)|bps|b/s)")
_KBITS = {"k": 1, "m": 1000, "g": 1_000_000}
_CURRENCY = r"([A-Za-z]{3,5}|[€£])?"
_MONEY = re.compile(rf"{_CURRENCY}\s*([0-9.,]{{1,40}}?)(?:[.,]-)?\s*{_CURRENCY}")
_DECIMAL = re.compile(r"([0-9]{1,15}(?:[.,][0-9]{3})*|)[.,]([0-9]+)")
_CURRENCY_SIGNS = {"€": "EUR", "EURO": "EUR", "£": "GBP"}


def money_in(text: str, digits: int, *, path: str = "") -> tuple[Decimal, str]:
    """Return an amount and its currency, which can be empty: ``12.50``, ``EUR 12,5``, ``1,250.00 eur``, ``€5``.

    ``digits`` is how many decimals the currency has. Unless these are three or more, ``1.250`` is refused as ambiguous.
    """
    found = _MONEY.fullmatch(_GROUPS.sub("", text.strip()))
    number = found[2] if found and not (found[1] and found[3]) else ""
    if _MILLIONS.fullmatch(number) or (_THOUSANDS.fullmatch(number) and "-" in text):
        number = re.sub("[.,]", "", number)
    parts = _DECIMAL.fullmatch(f"{number}.0" if number.isdecimal() else number)
    if found is None or parts is None:
        raise InputError(f'"{printable(text)}" is not an amount; examples: 12.50, "12.50 EUR"', path=path)
    whole, fraction = parts.groups()
    if len(fraction) == _GROUP > digits and whole.isdecimal() and int(whole):
        smaller = fraction[:-1] if fraction.endswith("0") else f"{fraction}0"
        raise InputError(f'"{printable(text)}" is ambiguous: write {whole}{fraction} or {whole}.{smaller}', path=path)
    return Decimal(f"{re.sub('[.,]', '', whole) or 0}.{fraction}"), currency_in(found[1] or found[3] or "")


def amount_in(text: str, currency: str, digits: int, *, path: str = "") -> Decimal:
    """Return an amount as `money_in` does, and refuse one that names another currency."""
    amount, named = money_in(text, digits, path=path)
    if named not in ("", currency):
        raise InputError(f'"{printable(text)}" is in {named}, but the currency is {currency or "missing"}', path=path)
    return amount


def currency_in(text: str) -> str:
    """Return the code of a currency that is typed in any case, or as its sign."""
    return _CURRENCY_SIGNS.get(text.upper(), text.upper())


def truth_in(text: str) -> bool | None:
    """Parse a boolean in any of its spellings; None for other strings."""
    return _TRUTHS.get(text.strip().lower())


def millicores_in(text: str, *, path: str = "") -> int:
    """Parse cores, as ``2``, ``0.25`` or ``250m``, into thousandths of a core."""
    shown = printable(text)
    found = _CORES.fullmatch(text.strip())
    if found is None:
        raise InputError(f'"{shown}" is not a number of cores; examples: 2, 0.25', path=path)
    if found["millicores"]:
        return int(found["millicores"])
    cores = Fraction(found["cores"].replace(",", "."))
    if cores >= 1 and _THOUSANDS.fullmatch(found["cores"]) and found["cores"].endswith("00"):
        raise InputError(f'"{shown}" is ambiguous: write {cores * 1000} or {float(cores):g}', path=path)
    if (cores * 1000).denominator > 1:
        raise InputError(f'"{shown}" is finer than a thousandth of a core: write {float(cores):.3f}', path=path)
    return int(cores * 1000)


def bytes_in(text: str) -> int:
    """Parse a size, as ``256m`` or ``1gb``, into bytes. A number without a unit must be 0 or at least 1 MiB."""
    found = _SIZE.fullmatch(_GROUPS.sub("", text.strip()))
    if found is None:
        raise InputError(f'"{printable(text)}" is not a size; examples: 256m, 1GiB')
    size = ceil(Fraction(f"{found[1]}.{found[2] or 0}") * _bytes(found[3] or "b"))
    if not found[3] and 0 < size < _bytes("m"):
        raise InputError(f'"{printable(text)}" has no unit: write {printable(text)}m for MiB')
    return size


def seconds_in(text: str) -> float:
    """Return the seconds of a short interval, as ``1m30s`` or ``500ms``. A number without a unit is in seconds."""
    lowered = re.sub(r"^[0-9.]+$", r"\g<0>s", text.strip().lower())
    parts = [(n, _SHORT_UNITS.get(unit)) for n, unit in _INTERVAL.findall(lowered)]
    if not parts or _INTERVAL.sub("", lowered) or not all(length for _, length in parts):
        raise InputError(f'"{printable(text)}" is not a duration; examples: 30s, 1m30s, 500ms')
    return round(sum(float(number) * (length or 0) for number, length in parts), 6)


def number_in(text: str) -> int | None:
    """Parse an integer, which may have thousands separators; None for other strings. 1.500 is refused."""
    digits = _GROUPS.sub("", text)
    if _MILLIONS.fullmatch(digits):
        digits = re.sub("[.,]", "", digits)
    if thousands := _THOUSANDS.fullmatch(digits):
        whole, rest = thousands.groups()
        raise InputError(f'"{printable(text)}" is ambiguous: write {whole}{rest} or {whole}')
    return int(digits) if digits.isdecimal() and len(digits) < 20 else None


def size_in(text: str, unit: str, *, path: str = "") -> int:
    """Return a size in a unit, MiB or GiB. All units are powers of 1024: GB, G and GiB are the same, in any case.

    A number without a unit is in GiB. If the size is wanted in MiB, it is refused, because 4 for the memory of a
    machine means 4 GiB.
    """
    shown = printable(text)
    found = _SIZE.fullmatch(_GROUPS.sub("", text.strip()))
    if found is None:
        raise InputError(f'"{shown}" is not a size; examples: 10GiB, 512MiB, 1.5TiB', path=path)
    whole = found[1]
    fraction = found[2] or ""
    letters = found[3]
    if len(fraction) == _GROUP and 0 < int(whole) < 10**_GROUP:
        typed = letters or unit.replace("GiB", "")  # as sizes in MiB need a unit
        smaller = Fraction(f"{whole}.{fraction}") * _bytes(typed or unit) / _bytes(unit)
        short = fraction.rstrip("0") if fraction.endswith("0") else f"{fraction}0"
        other = f"{whole}.{short or '0'}{typed}" if smaller.denominator == 1 else f"{ceil(smaller)}{unit}"
        wanted = f"{whole}{fraction}{typed} or {other}"
        raise InputError(f'"{shown}" is ambiguous: write {wanted}', path=path)
    if not letters and unit == "MiB":
        raise InputError(f'"{shown}" has no unit: write {shown}GiB or {shown}MiB', path=path)
    count, rest = divmod(Fraction(f"{whole}.{fraction or 0}") * _bytes(letters or unit) / _bytes(unit), 1)
    if rest:
        wanted = f"{count}{unit} or {count + 1}{unit}" if count else f"1{unit}"
        raise InputError(f'"{shown}" is not a whole number of {unit}: write {wanted}', path=path)
    return count


def _bytes(unit: str) -> int:
    size: int = 1024 ** _LETTERS.index(unit[0].lower().replace("o", "b"))
    return size


def parse_bandwidth(text: str, *, path: str = "") -> int:
    """Parse a bandwidth, as ``20Mbit`` or ``1.5 Gbps``, into kbit/s. No limit, as ``0`` or ``none``, gives 0."""
    if text.strip().lower() in ("", "0", "none"):
        return 0
    found = _RATE.fullmatch(text.strip())
    if found is None:
        message = f'"{printable(text)}" is not a bandwidth in bits per second; examples: 20Mbit, 1Gbit, none'
        raise InputError(message, path=path)
    kbits = int(Fraction(found[1].replace(",", ".")) * _KBITS[found[2].lower()])
    if not 100 <= kbits <= 100 * _KBITS["g"]:
        raise InputError("must be 100kbit to 100Gbit, or none", path=path)
    return kbits


def duration_in(text: str) -> int | None:
    """Parse a duration, as ``30 days`` or ``1 week 12 hours``, into seconds; None for other strings.

    A month has 30 days, and a year 365. An ambiguous ``6m`` is refused.
    """
    lowered = text.strip().lower().removeprefix("in ")
    seconds = position = length = 0
    while position < len(lowered):
        part = _PART.match(lowered, position)
        if part is None:
            return None
        count, unit = part.groups()
        if unit == "m" and length != HOUR:
            raise _ambiguous(text, f"{count} minutes", f"{count} months")
        length = _UNITS.get(unit, 0)
        if not length:
            return None
        seconds += int(count) * length
        position = part.end()
    return seconds or None


def parse_grace(text: str, *, path: str = "") -> int:
    """Parse a duration that can be ``0``, ``0 days`` or ``none`` into seconds, or raise `InputError`."""
    if re.fullmatch(r"none|0+ *[a-z]*", text.strip().lower()):
        return 0
    seconds = duration_in(text)
    if seconds is None:
        raise InputError("is not a duration; write it as 7 days, or 0 for none", path=path)
    return seconds


def deadline_in(text: str, now: int, *, path: str = "") -> int:
    """Parse a date in UTC, or a duration from ``now``, into Unix time."""
    try:
        moment = moment_in(text)
        seconds = None if moment else duration_in(text)
    except InputError as error:
        raise InputError(error.message, path=path) from error
    if seconds is not None:
        return now + seconds
    if not moment:
        raise InputError(f'"{printable(text)}" is not a date; examples: 2027-06-01, 60d', path=path)
    return moment


def moment_in(text: str) -> int | None:
    """Parse a date in UTC into Unix time; None for other strings. Ambiguous dates are refused."""
    lowered = " ".join(text.lower().split())
    found = next(filter(None, (form.fullmatch(lowered) for form in (*_NAMED, _YEAR_FIRST, _YEAR_LAST))), None)
    if found is None:
        return None
    year = int(found["year"])
    day = int(found["day"])
    if found.re in _NAMED:
        month = next((number for number, name in enumerate(_MONTHS, 1) if name.startswith(found["month"])), 0)
        if not month:
            return None
    else:
        month = int(found["month"])
    if found.re is _YEAR_LAST and found["sign"] != "." and month != day:  # the month may come first
        if max(month, day) <= len(_MONTHS):
            raise _ambiguous(text, *(f"{a} {_MONTHS[b - 1].title()} {year}" for a, b in ((day, month), (month, day))))
        month, day = sorted((month, day))
    try:
        hour, minute, second = (int(found[name] or 0) for name in ("hour", "minute", "second"))
        return int(datetime(year, month, day, hour, minute, second, tzinfo=UTC).timestamp())
    except ValueError as error:
        raise InputError(f'"{printable(text)}" is not a valid date') from error


def _ambiguous(text: str, first: str, second: str) -> InputError:
    return InputError(f'"{printable(text)}" is ambiguous: write "{first}" or "{second}"')


def address_in[T](text: str, kind: Callable[[str], T], wanted: str, *, path: str) -> T:
    """Return an address as a type of `ipaddress`. ``wanted`` names it for the error, with an example."""
    try:
        return kind(text.strip())
    except ValueError as error:
        raise InputError(f'"{printable(text)}" is not {wanted}', path=path) from error
