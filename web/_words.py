"""Words for numbers, times, names and reservations."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from datetime import UTC, datetime
from decimal import Decimal
from unicodedata import bidirectional

from ..rules import Case, Price, workloads_of

HOUR, DAY = 3600, 86400
_LONG_ID = 14
_MOST_TITLE = 80

ACTS = {
    "create": "customer signs",
    "sign": "co-signers agree",
    "pay": "farmers confirm",
    "deploy": "nodes run it",
    "delete": "nodes remove it",
}
"""What happens in each state before a reservation ends, in order."""
STATES = tuple(ACTS)
_NOUNS = {"volume": "disk", "zdb": "database", "kubernetes": "Kubernetes machine"}


def noun_of(kind: str) -> str:
    """Return what people call a kind of workload."""
    return _NOUNS.get(kind, kind)


def count(number: int, noun: str) -> str:
    """Return ``1 node`` or ``2 nodes``."""
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def date(seconds: int) -> str:
    """Return a time for messages, which are read later and elsewhere."""
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%d %H:%M UTC")


def short(node_id: str) -> str:
    """Return the first and last letters of a long node id."""
    return f"{node_id[:5]}…{node_id[-4:]}" if len(node_id) > _LONG_ID else node_id


def span(seconds: float) -> str:
    """Return a duration such as ``42 min``, ``2 h 12 min`` or ``3 d``."""
    minutes = int(max(seconds, 0) // 60)
    hours = (minutes + 30) // 60 if minutes >= 1440 else minutes // 60  # 30 days are not 29 a moment later
    days = hours // 24
    if not minutes:
        return "less than a minute"
    if not hours:
        return f"{minutes} min"
    if not days:
        return f"{hours} h {minutes % 60} min" if minutes % 60 and hours < 10 else f"{hours} h"
    return f"{days} d {hours % 24} h" if hours % 24 and days < 3 else f"{days} d"


def in_a_line(text: str, most: int) -> str:
    """Return a text in one line, shortened to ``most`` characters."""
    line = " ".join(text.split())
    return line if len(line) <= most else f"{line[: most - 1]}…"


def kinds_of(case: Case) -> str:
    """Return the workloads, such as ``1 disk, 2 containers``. Networks are named only if there is nothing else."""
    counted = Counter(each.kind.name for each in workloads_of(case.reservation.data_reservation))
    others = [count(number, noun_of(kind)) for kind, number in counted.items() if kind != "network"]
    return ", ".join(others) or count(counted["network"], "network")


def isolated(name: str) -> str:
    """Return a name for a sentence. Right-to-left letters are isolated, as they would reorder the text beside them."""
    return f"\u2068{name}\u2069" if any(bidirectional(letter) in ("R", "AL") for letter in name) else name


def title_of(case: Case) -> str:
    """Return the description of a reservation, or its workloads if it has none."""
    description = case.reservation.data_reservation.description.strip()
    return description or f"{kinds_of(case)} without a description"


def line_of(case: Case) -> str:
    """Return the title of a reservation in one short line, for a sentence."""
    return isolated(in_a_line(title_of(case), _MOST_TITLE))


def sum_of(prices: Iterable[Price]) -> str:
    """Return the sum of some prices, as ``12.50 EUR``; empty for none."""
    sums = defaultdict[str, Decimal](Decimal)
    for each in prices:
        sums[each.currency] += Decimal(each.amount)
    return " and ".join(f"{amount:,} {currency}" for currency, amount in sums.items())
