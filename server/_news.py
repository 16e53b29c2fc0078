"""Finds in the histories of reservations what their customers have to hear of, whichever process wrote them."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec
from msgspec.structs import replace

from ..actors import Context
from ..bcdb import Filter, Reader, Record, Transaction
from ..directory import Wishes
from ..rules import SIGNING, NextAction, statuses_of
from ..words import HOUR
from ._delivery import News, put_sent, read_sent
from ._revision_news import REVISION_NEWS, revision_news

RUNS, DELETED, LOST, DECLINED = "runs", "deleted", "lost", "declined"
EXPIRED, NOT_EXTENDED = "expired", "not_extended"
ASKED_FOR_BY = {
    RUNS: {"waits"},
    DELETED: {"fails", "ends"},
    LOST: {"fails", "ends"},
    DECLINED: {"fails"},
    EXPIRED: {"fails"},
    NOT_EXTENDED: {"fails"},
    **REVISION_NEWS,
}
"""The kinds of news, and the words in the wishes of users that ask for each."""
ENDED_BY_OTHERS = (DELETED, LOST, DECLINED)

_NOTED = "notification_noted"  # the collection with the places in each history that became news, by reservation id
_CURSOR = 0  # the key of the `_Cursor` in it
_RUNNING = -1  # stands for the place of `RUNS`, which is told once
_MAX_NEWS = 1000  # that wait for one person
_BEFORE_END = {"", *(state.name for state in (*SIGNING, NextAction.deploy))}


class _Cursor(msgspec.Struct, frozen=True, array_like=True):
    """How far the histories were read."""

    begun: int  # when they were read for the first time, in Unix time
    commit: int | None = None  # for `Reader.changed_since`


def note_news(context: Context, wishes: Mapping[int, Wishes]) -> None:
    """Add what happened since the last call of any server to the news that wait for each person."""
    now = context.clock()
    with context.store.read() as reader:
        stored = reader.document(_NOTED, _CURSOR)
        cursor = _Cursor(now) if stored is None else msgspec.msgpack.decode(stored, type=_Cursor)
        commit, ids = reader.changed_since(cursor.commit)
        if commit == cursor.commit:
            return
        if ids is None:
            ids = frozenset(each for tid in wishes for each in reader.find_ids(Filter(customer_tid=tid)))
        found = []
        for record in reader.get_each(sorted(ids)):
            if wish := wishes.get(record.customer_tid):
                since = wish.since or cursor.begun
                since = since if since <= now else now - HOUR  # the clock was ahead then
                news = dict(_news_of(context, reader, record, since))
                wanted = {place: each for place, each in news.items() if ASKED_FOR_BY[each.kind] & {*wish.about}}
                found += [(record.customer_tid, record.id, wanted)] if wanted else []

    def change(transaction: Transaction) -> None:
        for each in found:
            _add(transaction, *each)
        transaction.put_document(_NOTED, _CURSOR, msgspec.msgpack.encode(replace(cursor, commit=commit)))

    context.store.write(change)


def _add(transaction: Transaction, tid: int, reservation_id: int, news: Mapping[int, News]) -> None:
    """Let the news of a reservation, by their places in its history, wait for somebody. Each is added only once."""
    stored = transaction.document(_NOTED, reservation_id)
    noted = set() if stored is None else msgspec.msgpack.decode(stored, type=set[int])
    if new := [each for place, each in news.items() if place not in noted]:
        sent = read_sent(transaction, [tid])[tid]
        put_sent(transaction, tid, replace(sent, news=(*sent.news, *new)[-_MAX_NEWS:]))
        transaction.put_document(_NOTED, reservation_id, msgspec.msgpack.encode(sorted(noted | news.keys())))


def _news_of(context: Context, reader: Reader, record: Record, since: int) -> Iterator[tuple[int, News]]:
    """Yield what happened to a reservation from a time on, each with its place in the history."""
    entries = [context.documents.history.decode(each) for each in reader.history(record.id)]
    if _began_to_run(context, record, entries, since):
        yield _RUNNING, News(record.id, RUNS)
    case = context.documents.readable(record) if any(each.call == "reservation_change" for each in entries) else None
    revised = dict(revision_news(case, entries, since)) if case else {}
    yield from revised.items()
    for place, entry in enumerate(entries):
        if entry.epoch >= since and place not in revised and (kind := _kind_of(entry, record.customer_tid)):
            yield place, News(record.id, kind, entry.who)


def _began_to_run(context: Context, record: Record, entries: Sequence[Any], since: int) -> bool:
    """Return whether all workloads of a reservation run, and one of them was reported from a time on."""
    is_reported = any(each.call == "set_workload_result" and each.epoch >= since for each in entries)
    case = context.documents.readable(record) if is_reported and record.state == NextAction.deploy else None
    return case is not None and all(each.status == "ok" for each in statuses_of(case))


def _kind_of(entry: Any, customer_tid: int) -> str:  # noqa: ANN401 - an object of a schema
    """Return the kind of news that an entry of a history is for the customer; empty for none."""
    if entry.from_state not in _BEFORE_END:
        return ""
    ends = entry.to_state not in _BEFORE_END
    match entry.call:
        case "nodes_remove":
            return LOST
        case "sign_decline":
            return DECLINED if entry.to_state == NextAction.invalid.name else NOT_EXTENDED
        case "sign_delete" if ends and entry.who != str(customer_tid):
            return DELETED
        case _ if not entry.who and entry.to_state == NextAction.invalid.name:
            return EXPIRED
    return ""
