"""Finds what a customer has to hear of her revisions. One that needs nobody and costs nothing is no news."""

from collections.abc import Iterator, Sequence
from typing import Any

from ..rules import Case, changes_of, outcome_of
from ..web import revisions_in
from ._delivery import News

CHANGED, NOT_CHANGED, ON_CREDIT = "changed", "not_changed", "on_credit"
REVISION_NEWS = {CHANGED: {"waits"}, NOT_CHANGED: {"fails"}, ON_CREDIT: {"waits"}}
"""The kinds of news about revisions, and the words in the wishes of users that ask for each."""


def revision_news(case: Case, entries: Sequence[Any], since: int) -> Iterator[tuple[int, News]]:
    """Yield what happened to revisions from a time on, each with its place in the history. ``who`` has their number."""
    reservation_id, changes, signed = case.reservation.id, changes_of(case), list[int]()
    growths = {each.revision: each for each in changes.growths}
    for place, (entry, number) in enumerate(zip(entries, revisions_in(case, entries), strict=True)):
        if entry.call == "sign_decline" and number and entry.epoch >= since:
            yield place, News(reservation_id, NOT_CHANGED, str(number))
        elif entry.call == "reservation_change" and (growth := growths.get(number)):
            if growth.since >= max(since, 1) and any(each.tid not in growth.free for each in growth.accepted):
                yield place, News(reservation_id, ON_CREDIT, str(number))
        elif entry.call in ("sign_change", "sign_change_paid") and number == case.revision:
            is_credit = number in growths and entry.who in [str(each.tid) for each in growths[number].accepted]
            signed += [place] * (entry.call == "sign_change" or not is_credit)
    if signed and changes.since >= since and outcome_of(case) == "ok":
        yield signed[0], News(reservation_id, CHANGED, str(case.revision))
