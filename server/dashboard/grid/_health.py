"""The page "Health"."""

from collections.abc import Sequence
from math import ceil

from ....bcdb import Histogram
from ....errors import PermissionDenied
from ....host import CheckState
from ..page._site import PageData, PageRequest

_MINUTES = 60
_WIDTH = 600  # of the commit chart
_HEIGHT = 90


def health_page(page: PageRequest) -> PageData:
    """Return the data of the page.

    Raises:
        PermissionDenied: the user is neither the operator nor a guest.
    """
    if not page.sees_nodes:
        raise PermissionDenied("only the operator can see this page")
    health = page.site.health()
    checks = sorted(health.checks, key=lambda check: tuple(CheckState).index(check.state), reverse=True)
    failed = [check for check in checks if check.state is not CheckState.ok]
    vitals = page.site.context.store.vitals()
    minutes = vitals.writer.commits.recent()
    return {
        "is_ready": health.ready,
        "failed": len(failed),
        "checks": checks,
        "passed": len(checks) - len(failed),
        "calls": _calls(page),
        "commits": _line(minutes),
        "longest": ceil(max(minutes, default=0.0) * 10_000) / 10,
        "storage": vitals.room,
    }


def _calls(page: PageRequest) -> list[PageData]:
    """Return the count and the latency of each call since the start, the most frequent first."""
    found: list[PageData] = []
    meters = page.site.context.meters.all()
    for name, meter in sorted(meters.items(), key=lambda item: -sum(item[1].handled.counts)):
        times = meter.stored if sum(meter.stored.counts) else meter.handled
        number = sum(meter.handled.counts)
        refused = sum(meter.refused.values())
        if number or refused:
            median = _quantile(times, 0.5)
            p99 = _quantile(times, 0.99)
            found.append({"name": name, "number": number, "median": median, "p99": p99, "refused": refused})
    return found


def _quantile(times: Histogram, share: float) -> str:
    """Return a quantile in milliseconds, rounded up to a bound of the histogram."""
    left = sum(times.counts) * share
    for bound, number in zip(times.bounds, times.counts, strict=False):
        left -= number
        if left <= 0:
            return f"{bound * 1000:g}"
    return f"over {times.bounds[-1] * 1000:g}"


def _line(minutes: Sequence[float]) -> str:
    """Return the points of the chart: the longest commit of each minute."""
    highest = max(*minutes, 0.001) if minutes else 1
    step = _WIDTH / (_MINUTES - 1)
    start = _WIDTH - step * (len(minutes) - 1)
    return " ".join(
        f"{start + step * index:.1f},{_HEIGHT * (1 - each / highest):.1f}" for index, each in enumerate(minutes)
    )
