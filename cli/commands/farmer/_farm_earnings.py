"""What ``farm earnings`` shows: a period as people write it, the tables by month and by payment, and their sums."""

import re
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

from ....common.amounts import moment_in
from ....common.words import DAY, count
from ....errors import InputError, printable
from ..._text import NOT_SET, Column

_SUMS = ("received", "returned", "earned", "owed", "credit")
_NUMBERS = ("payments", "amount", *_SUMS)
_ONLY_IN_CSV = ("ran", "remaining", "forfeited", "begins (UTC)", "ends (UTC)")
_YEAR = re.compile(r"[12][0-9]{3}")
_MONTH = re.compile(r"(?P<year>[0-9]{4})[-/.](?P<month>[0-9]{1,2})|(?P<first>[0-9]{1,2})[-/.](?P<last>[0-9]{4})")
_NAMED_MONTH = re.compile(r"[a-z]{3,}\.?\s*[0-9]{4}", re.IGNORECASE)


def columns_of[Row](texts: Mapping[str, Callable[[Row], str]], *, as_csv: bool) -> list[Column[Row]]:
    """Return the columns of a table of `Earnings`. CSV has more columns than a terminal."""
    shown = ((title, text) for title, text in texts.items() if as_csv or title not in _ONLY_IN_CSV)
    return [Column(title, text, right=title in _NUMBERS, folds=title == "customer") for title, text in shown]


def parse_period(period: str, first: str, last: str) -> tuple[int, int]:
    """Return ``since`` and ``until`` of `farms_earnings` for ``--period``, ``--from`` and ``--to``."""
    if period and (first or last):
        raise InputError("give either this, or --from and --to", path="--period")
    since = _span(period or first, "--period" if period else "--from")[0] if period or first else 0
    until = _span(period or last, "--period" if period else "--to")[1] if period or last else 0
    if until and until <= since:
        raise InputError("is before --from", path="--to")
    return min(since, NOT_SET - 1), until if until < NOT_SET else 0


def _span(text: str, option: str) -> tuple[int, int]:
    """Return the first second of a year, a month, a day or a minute, and the first one after it."""
    try:
        found = _span_in(text.strip())
    except InputError as error:
        raise InputError(error.message, path=option) from error
    except ValueError:  # a year beyond 9999
        found = None
    if found is None or found[0] < 0:
        message = f'"{printable(text)}" is not a year, a month or a day; examples: 2026, 2026-11, 2026-11-24'
        raise InputError(message, path=option)
    return found


def _span_in(text: str) -> tuple[int, int] | None:
    if _YEAR.fullmatch(text):
        return _start(int(text), 1), _start(int(text) + 1, 1)
    if found := _MONTH.fullmatch(text):
        year = int(found["year"] or found["last"])
        month = int(found["month"] or found["first"])
    elif _NAMED_MONTH.fullmatch(text) and (begins := moment_in(f"1 {text}")) is not None:
        year, month = datetime.fromtimestamp(begins, UTC).timetuple()[:2]
    else:
        begins = moment_in(text)
        return None if begins is None else (begins, begins + (DAY, 60, 1)[text.count(":")])
    return _start(year, month), _start(year + month // 12, month % 12 + 1)


def _start(year: int, month: int) -> int:
    return int(datetime(year, month, 1, tzinfo=UTC).timestamp())


def describe_sum(total: Mapping[str, Any]) -> str:
    """Return a sum as a sentence."""
    amounts = {name: f"{total[name]} {total['currency']}" for name in _SUMS}
    parts = {
        "returned": f": {amounts['received']} received, {amounts['returned']} returned",
        "owed": f"; {amounts['owed']} of it is still to be returned",
        "credit": f"; another {amounts['credit']} is on credit",
    }
    rest = "".join(phrase for name, phrase in parts.items() if Decimal(total[name]))
    return f"Sum: {amounts['earned']} earned with {count(total['payments'], 'payment')}{rest}."
