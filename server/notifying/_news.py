"""Scans the histories of reservations for events that their customers are notified of, whichever process wrote them."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec
from msgspec.structs import replace

from ...bcdb import Filter, Reader, Record, Transaction
from ...common.words import HOUR
from ...directory._preferences import Preferences
from ...engine import SUSPENDED, Context
from ...rules import SIGNING, NextAction, ReservationState, get_changes, outcome_of, statuses_of
from ..dashboard.page._history import revisions_in
from ._delivery import NewsItem, put_delivery, read_deliveries

RUNS = "runs"
DELETED = "deleted"
LOST = "lost"
DECLINED = "declined"
EXPIRED = "expired"
NOT_EXTENDED = "not_extended"
NOT_RENEWED = "renewal_refused"
CHANGED = "changed"
NOT_CHANGED = "not_changed"
ON_CREDIT = "on_credit"
STOPPED = "stopped_by_farmer"
RESUMED = "resumed"
PAUSED = "node_paused"
REFUSED = "customer_refused"
RENEWED_ON_CREDIT = "renewed_on_credit"
RESTORED = "server_restored"
KEPT = "kept_longer"
FARMER_NEWS = (STOPPED, RESUMED, PAUSED, REFUSED, RENEWED_ON_CREDIT, RESTORED, KEPT)
REVISION_NEWS = (CHANGED, NOT_CHANGED, ON_CREDIT)
CATEGORIES = {
    RUNS: {"waits"},
    DELETED: {"fails", "ends"},
    LOST: {"fails", "ends"},
    DECLINED: {"fails"},
    EXPIRED: {"fails"},
    SUSPENDED: {"fails", "ends"},
    NOT_EXTENDED: {"fails"},
    NOT_RENEWED: {"fails", "ends"},
    CHANGED: {"waits"},
    NOT_CHANGED: {"fails"},
    ON_CREDIT: {"waits"},
    STOPPED: {"fails", "ends"},
    RESUMED: {"fails", "ends"},
    PAUSED: {"fails", "ends"},
    REFUSED: {"fails", "ends"},
    RENEWED_ON_CREDIT: {"waits"},
    RESTORED: {"waits", "fails", "ends"},
    KEPT: {"fails", "ends"},
}
"""The kinds of news, and the categories in a user's preferences (``about``) that include each."""
ENDED_BY_OTHERS = (DELETED, LOST, DECLINED)

_KIND_OF_CALL = {
    "renewal_refused": NOT_RENEWED,
    "nodes_remove": LOST,
    "nodes_pause": PAUSED,
    "node_resumed": PAUSED,
    "customer_refused": REFUSED,
    "refusal_ended": REFUSED,
    "node_retired": STOPPED,
    "sign_suspend": STOPPED,
    "sign_resume": RESUMED,
    "recovery_confirm": RESTORED,
    "clock_confirm": KEPT,
    SUSPENDED: SUSPENDED,
}
_COLLECTED = "notification_noted"  # by reservation id, the indexes of the history entries that became news
_CURSOR = 0  # the key of the `_Cursor` in it
_RUNNING = -1  # the pseudo-index of `RUNS`, which is sent once
_MAX_NEWS = 1000  # that wait for one person
_BEFORE_END = {"", *(state.name for state in (*SIGNING, NextAction.deploy))}


class _Cursor(msgspec.Struct, frozen=True, array_like=True):
    """The stored position up to which the notifier has read the histories of reservations."""

    begun: int  # when they were read for the first time, in Unix time
    commit: int | None = None  # for `Reader.changed_since`


def collect_news(context: Context, preferences: Mapping[int, Preferences]) -> frozenset[int]:
    """Queue the news for each user, from the commits since any server last called this. Return the changed ids."""
    now = context.clock()
    with context.store.read() as reader:
        stored = reader.document(_COLLECTED, _CURSOR)
        cursor = _Cursor(now) if stored is None else msgspec.msgpack.decode(stored, type=_Cursor)
        commit, ids = reader.changed_since(cursor.commit)
        if commit == cursor.commit:
            return frozenset()
        if ids is None:
            ids = frozenset(each for tid in preferences for each in reader.find_ids(Filter(customer_tid=tid)))
        found = []
        for record in reader.get_each(sorted(ids)):
            if prefs := preferences.get(record.customer_tid):
                since = prefs.since or cursor.begun
                since = since if since <= now else now - HOUR  # the clock was ahead then
                news = dict(_news_of(context, reader, record, since))
                wanted = {index: each for index, each in news.items() if CATEGORIES[each.kind] & {*prefs.about}}
                found += [(record.customer_tid, record.id, wanted)] if wanted else []

    def change(transaction: Transaction) -> None:
        for each in found:
            _add(transaction, *each)
        transaction.put_document(_COLLECTED, _CURSOR, msgspec.msgpack.encode(replace(cursor, commit=commit)))

    context.store.write(change)
    return ids


def _add(transaction: Transaction, tid: int, reservation_id: int, news: Mapping[int, NewsItem]) -> None:
    """Queue a reservation's news, given by history index, for a user. Idempotent."""
    stored = transaction.document(_COLLECTED, reservation_id)
    collected = set() if stored is None else msgspec.msgpack.decode(stored, type=set[int])
    if new := [each for index, each in news.items() if index not in collected]:
        delivery = read_deliveries(transaction, [tid])[tid]
        put_delivery(transaction, tid, replace(delivery, news=(*delivery.news, *new)[-_MAX_NEWS:]))
        transaction.put_document(_COLLECTED, reservation_id, msgspec.msgpack.encode(sorted(collected | news.keys())))


def _news_of(context: Context, reader: Reader, record: Record, since: int) -> Iterator[tuple[int, NewsItem]]:
    """Yield the news of a reservation since a time, each with its index in the history."""
    entries = [context.documents.history.decode(each) for each in reader.history(record.id)]
    if _began_to_run(context, record, entries, since):
        yield _RUNNING, NewsItem(record.id, RUNS)
    case = context.documents.readable(record) if any(each.call == "reservation_change" for each in entries) else None
    revised = dict(_revision_news(case, entries, since)) if case else {}
    yield from revised.items()
    for index in _find_renewals_on_credit(entries, since):
        yield index, NewsItem(record.id, RENEWED_ON_CREDIT)
    for index, entry in enumerate(entries):
        if entry.epoch >= since and index not in revised and (kind := _kind_of(entry, record.customer_tid)):
            yield index, NewsItem(record.id, kind, entry.who)


def _find_renewals_on_credit(entries: Sequence[Any], since: int) -> Iterator[int]:
    """Yield the indexes of the history entries by which a farmer's trust has accepted a renewal."""
    is_renewal = False
    for index, entry in enumerate(entries):
        if entry.call in ("renewal", "reservation_change"):
            is_renewal = entry.call == "renewal"
        elif is_renewal and entry.call == "accepted_as_trusted" and entry.epoch >= since:
            yield index


def _began_to_run(context: Context, record: Record, entries: Sequence[Any], since: int) -> bool:
    """Return whether all workloads of a reservation run, and one of them was reported since a time."""
    is_reported = any(each.call == "set_workload_result" and each.epoch >= since for each in entries)
    case = context.documents.readable(record) if is_reported and record.state == NextAction.deploy else None
    if case is None or case.terms.suspended:
        return False
    return all(workload.status == "ok" for workload in statuses_of(case))


def _kind_of(entry: Any, customer_tid: int) -> str:  # noqa: ANN401 - an object of a schema
    """Return the kind of news that an entry of a history is for the customer; empty for none."""
    if entry.from_state not in _BEFORE_END:
        return ""
    ends = entry.to_state not in _BEFORE_END
    match entry.call:
        case "customer_refused" if ends:
            return DECLINED
        case call if call in _KIND_OF_CALL:
            return _KIND_OF_CALL[call]
        case "sign_decline":
            return DECLINED if entry.to_state == NextAction.invalid.name else NOT_EXTENDED
        case "sign_delete" if ends and entry.who != str(customer_tid):
            return DELETED
        case _ if not entry.who and entry.to_state == NextAction.invalid.name:
            return EXPIRED
    return ""


def _revision_news(case: ReservationState, entries: Sequence[Any], since: int) -> Iterator[tuple[int, NewsItem]]:
    """Yield the news of revisions, as `_news_of` does. A revision that needs no signer and is free makes none."""
    reservation_id = case.reservation.id
    changes = get_changes(case)
    signed = list[int]()
    growths = {each.revision: each for each in changes.growths}
    for index, (entry, number) in enumerate(zip(entries, revisions_in(case, entries), strict=True)):
        if entry.call == "sign_decline" and number and entry.epoch >= since:
            yield index, NewsItem(reservation_id, NOT_CHANGED, str(number))
        elif entry.call == "reservation_change" and (growth := growths.get(number)):
            if growth.since >= max(since, 1) and any(each.tid not in growth.free for each in growth.accepted):
                yield index, NewsItem(reservation_id, ON_CREDIT, str(number))
        elif entry.call in ("sign_change", "sign_change_paid") and number == case.revision:
            is_credit = number in growths and entry.who in [str(each.tid) for each in growths[number].accepted]
            if entry.call == "sign_change" or not is_credit:
                signed.append(index)
    if signed and changes.since >= since and outcome_of(case) == "ok":
        yield signed[0], NewsItem(reservation_id, CHANGED, str(case.revision))
