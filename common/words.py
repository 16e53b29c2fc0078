"""Formats numbers, times, durations and sizes for messages, pages and commands."""

from datetime import UTC, datetime
from math import ceil

from ..errors import printable

HOUR = 3600
DAY = 86400

# In a farmer's rules, these never name a user. Otherwise anybody could register as `all`, and be trusted by accident.
EVERYBODY = frozenset({"everybody", "everyone", "anybody", "anyone", "all", "*"})
NOBODY = frozenset({"nobody", "no one", "no-one", "none", ""})

_MAX_QUOTED = 40  # characters
_UNITS = {DAY: "d", HOUR: "h", 60: "min", 1: "s"}
_NOT_SET = 2**31 - 1  # as in `workloadmanager.schema`, which is slow to load


def count(number: float, noun: str, several: str = "") -> str:
    """Return ``1 node`` or ``2 nodes``. ``several`` is the plural if it does not only add an s."""
    return f"{number:,} {noun if number == 1 else several or f'{noun}s'}"


def count_seconds(seconds: float) -> str:
    """Return ``1 second``, ``0.5 seconds`` or ``30 seconds``."""
    return "1 second" if seconds == 1 else f"{seconds:g} seconds"


def moment(seconds: int) -> str:
    """Format Unix time as ``2026-11-24 10:00:00 UTC``."""
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")


def date(seconds: int) -> str:
    """Format Unix time as ``2026-11-24 10:00 UTC``."""
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%d %H:%M UTC")


def duration(seconds: int) -> str:
    """Return a number of seconds in its two largest units, as ``2 d 3 h``; empty if it is not set."""
    if not 0 <= seconds < _NOT_SET:
        return ""
    parts: list[tuple[int, str]] = []
    for length, unit in _UNITS.items():
        number, seconds = divmod(seconds, length)
        if number or parts:
            parts.append((number, unit))
    return " ".join(f"{number} {unit}" for number, unit in parts[:2] if number) or "0 s"


def span(seconds: float) -> str:
    """Return a rounded duration for a page, such as ``42 min``, ``2 h 12 min`` or ``3 days``."""
    minutes = int(max(seconds, 0) // 60)
    hours = (minutes + 30) // 60 if minutes >= 1440 else minutes // 60  # 30 days are not 29 a moment later
    days = hours // 24
    if not minutes:
        return "less than a minute"
    if not hours:
        return f"{minutes} min"
    if not days:
        return f"{hours} h {minutes % 60} min" if minutes % 60 and hours < 10 else f"{hours} h"
    return f"{count(days, 'day')} {hours % 24} h" if hours % 24 and days < 3 else count(days, "day")


def time_left(seconds: int) -> str:
    """Return a duration in one unit, rounded down, as ``42 minutes``."""
    for length, unit in ((DAY, "days"), (HOUR, "hours"), (60, "minutes")):
        if seconds >= 2 * length:
            return f"{seconds // length} {unit}"
    return count_seconds(max(seconds, 0))


def size(amount: float, unit: str) -> str:
    """Return an amount in the largest fitting unit, as ``1.5 TiB``."""
    units = ("MiB", "GiB", "TiB", "PiB")
    index = units.index(unit) if unit else 0
    left = float(amount)
    while unit and left >= 1024 and index + 1 < len(units):
        index = index + 1
        left = left / 1024
    return f"{round(left, 1):g} {units[index]}" if unit else str(amount)


def format_bytes(amount: float) -> str:
    """Return a size of data, as ``12 KiB`` or ``1.5 GiB``."""
    return size(amount / 2**20, "MiB") if amount >= 2**20 else f"{ceil(amount / 1024)} KiB"


def as_sentence(phrase: str) -> str:
    """Return a phrase with a capital letter and a full stop."""
    return f"{phrase[:1].upper()}{phrase[1:]}."


def is_in(state: object) -> str:
    """Return a verb with the state of a reservation, as ``is in pay`` or ``is deleted``."""
    ends = {"delete": "is being deleted", "deleted": "is deleted", "invalid": "is invalid"}
    return ends.get(str(state), f"is in {state}")


def brief(text: str, most: int = 300) -> str:
    """Make a string printable for a message. If it is longer than ``most`` characters, cut out its middle."""
    return printable(text if len(text) <= most else f"{text[: most // 2]} … {text[-most // 2 :]}")


def shown(value: object) -> str:
    """Describe a value for a message: quote it if it is short, else name its type."""
    if value is None:
        return "null"
    if isinstance(value, str):
        return f"the text '{printable(value)}'" if len(value) <= _MAX_QUOTED else f"a text of {len(value)} characters"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int | float):
        return str(value) if not isinstance(value, int) or abs(value) < 10**_MAX_QUOTED else "a very large number"
    for kind, name in ((bytes, "bytes"), (dict, "an object"), (list | tuple, "a list")):
        if isinstance(value, kind):
            return name
    title = type(value).__name__
    return f"{'an' if title[:1] in 'aeiouAEIOU' else 'a'} {title}"
