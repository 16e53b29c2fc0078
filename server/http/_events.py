"""The route ``GET /api/v2/events``, which streams changes as server-sent events."""

import asyncio
import logging
import re
from collections import Counter, deque
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, NamedTuple

import msgspec
from starlette.requests import Request
from starlette.responses import Response, StreamingResponse

from ...bcdb import Reader, Record, origin_name
from ...engine import ELSEWHERE, Caller, Context, FeedEvent, Role, id_of, sees_queues
from ...engine.runtime._admission import is_outsider, needs_admission
from ...engine.transactions._reporting import ASSUMED
from ...errors import InputError, Overloaded, PermissionDenied, Problem, WorkloadManagerError
from ...rules import OFFLINE_AFTER, NextAction
from ...schema import to_human
from .._state import ServerState
from ._identity import caller_of, host_of
from ._requests import read_query
from ._table import EVENTS

logger = logging.getLogger(__name__)

_MAX_STREAMS = 512
_MAX_PER_HOST = 16
_KEEPALIVE_INTERVAL = 15.0  # seconds between comments, which make proxies keep the connection open
_MAX_EVENTS = 10_000  # events that are kept for clients that reconnect
_BATCH_DELAY = 0.02  # seconds to wait for further changes before events are published
_INTERVAL = 1.0  # seconds between checks for changes by other processes and for offline nodes
_GIVE_WORK = (NextAction.deploy.name, NextAction.delete.name)
_TAKE_WORK = ("set_workload_result", "workload_deleted", ASSUMED)


class StreamEvent(NamedTuple):
    """A server-sent event, with the reservation, the customer and the nodes that it concerns.

    Its name is ``reservation``, ``work`` (the queue of a node changed), ``node`` (a node went offline or polls again)
    or ``refresh`` (events may be missing).
    """

    name: str
    data: bytes = b"{}"  # JSON
    reservation_id: int = 0
    customer_tid: int = 0  # the customer of the reservation
    node_ids: tuple[str, ...] = ()


REFRESH = StreamEvent("refresh")


class EventLog:
    """The in-memory buffer of the latest server-sent events, numbered consecutively.

    All streams share them. They are made in threads, as reading the store can block.
    """

    def __init__(self, context: Context, stopping: asyncio.Event) -> None:
        self.number = 0  # the number of the latest event
        self._context = context
        self._stopping = stopping
        self._position = 0  # in the store's feed: events exist up to here
        self._latest: deque[StreamEvent] = deque(maxlen=_MAX_EVENTS)
        self._published = asyncio.Event()
        self._offline = frozenset[str]()

    def after(self, number: int) -> list[StreamEvent]:
        """Return the events after a number, oldest first, or a single refresh if they are no longer buffered."""
        new = self.number - number
        return list(islice(reversed(self._latest), new))[::-1] if 0 <= new <= len(self._latest) else [REFRESH]

    async def wait(self, seconds: float) -> None:
        """Wait until there are new events, the server stops or the time is over."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self._published.wait(), seconds)

    async def run(self, position: int) -> None:
        """Publish the events after a number of the store's feed, until the server stops."""
        feed = self._context.feed
        loop = asyncio.get_running_loop()
        woken = asyncio.Event()

        def wake() -> None:
            with suppress(RuntimeError):  # the loop has closed
                loop.call_soon_threadsafe(woken.set)

        feed.wake(wake)
        stopping = loop.create_task(self._stopping.wait())
        stopping.add_done_callback(lambda _: wake())
        self._position = position
        woken.set()
        while not self._stopping.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(woken.wait(), _INTERVAL)
                await asyncio.sleep(_BATCH_DELAY)
            woken.clear()
            try:
                events = await asyncio.to_thread(self._make)
            except WorkloadManagerError as error:
                logger.warning("events are delayed: %s", error)
                await asyncio.sleep(_INTERVAL)
                continue
            self._latest += events
            self.number += len(events)
            if events:
                self._published.set()
                self._published = asyncio.Event()
        self._published.set()

    def _make(self) -> Sequence[StreamEvent]:
        """Return the events since the last call."""
        feed = self._context.feed
        changes = feed.after(self._position)
        if changes is None:
            self._position = feed.number
            return [REFRESH]
        events = list(self._offline_changes())
        if changes:
            with self._context.store.read() as reader:
                events += self._of_reservations(reader, changes)
            self._position = changes[-1].number
        return events

    def _of_reservations(self, reader: Reader, changes: Iterable[FeedEvent]) -> Iterator[StreamEvent]:
        """Yield the changes of reservations, then the queue lengths of the nodes that they affect."""
        wanted = sorted({each.reservation_id for each in changes} - {ELSEWHERE})
        records = {record.id: record for record in reader.get_each(wanted)}
        nodes: dict[str, None] = {}
        for each in changes:
            record = records.get(each.reservation_id)
            if record is None:
                yield REFRESH
                continue
            entry: Any = self._context.documents.history.decode(each.entry)
            yield _of_reservation(record, entry)
            if entry.from_state != entry.to_state and entry.to_state in _GIVE_WORK:
                nodes |= dict.fromkeys(record.node_ids)
            elif entry.call in _TAKE_WORK:
                nodes[entry.who] = None
        for node_id in nodes:
            yield _of_node("work", node_id, waiting=reader.count_pending(node_id))

    def _offline_changes(self) -> Iterator[StreamEvent]:
        """Yield an event for each node that went offline, or polls again, since the last call."""
        silences = self._context.meters.polls.seconds_since_poll()
        offline = frozenset(node_id for silence, node_id in silences if silence > OFFLINE_AFTER)
        for node_id in sorted(offline ^ self._offline):
            yield _of_node("node", node_id, silent=node_id in offline)
        self._offline = offline


def _of_reservation(record: Record, entry: Any) -> StreamEvent:  # noqa: ANN401 - an object of a model
    data = {
        "id": record.id,
        "call": entry.call,
        "who": entry.who,
        "from": entry.from_state,
        "to": entry.to_state,
        "at": to_human(entry)["epoch"],
    }
    return StreamEvent("reservation", msgspec.json.encode(data), record.id, record.customer_tid, record.node_ids)


def _of_node(name: str, node_id: str, **fields: int) -> StreamEvent:
    return StreamEvent(name, msgspec.json.encode({"node_id": node_id, **fields}), node_ids=(node_id,))


class StreamFilter(NamedTuple):
    """The filter that selects the server-sent events for one client's stream.

    The caller of a stream and its filters. Without filters, it gets all events that the caller may see.
    """

    caller: Caller
    reservation_id: int = 0
    node_id: str = ""
    customer_tid: int = 0

    def matches(self, event: StreamEvent) -> bool:
        """Return whether an event matches. Only some callers see events that concern only nodes."""
        if event is REFRESH:
            return True
        if not event.reservation_id and not sees_queues(self.caller) and self.caller.node_id not in event.node_ids:
            return False
        return (
            self.reservation_id in (0, event.reservation_id)
            and (not self.node_id or self.node_id in event.node_ids)
            and self.customer_tid in (0, event.customer_tid)
        )


class EventStreams:
    """The open streams of server-sent events."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self._log = EventLog(state.context, state.stopping)
        self._task: asyncio.Task[None] | None = None  # runs the event log
        self._one_starts = asyncio.Lock()
        self._open = Counter[str]()  # number of streams by client address

    async def answer(self, request: Request) -> Response:
        """Open a stream."""
        caller = caller_of(request, self._state)
        host = host_of(request)
        if caller.role is Role.stranger:
            raise PermissionDenied("log in to see events")
        if await self._is_outsider(caller):
            raise PermissionDenied("the farmer of this node has to approve it before it sees events")
        given, problems = read_query(request, EVENTS, self._state)
        if not re.fullmatch(r"[0-9]{1,18}", given.setdefault("reservation_id", "0")):
            problems.append(Problem("must be a whole number", "reservation"))
        InputError.raise_if_any(problems)
        for name in given.keys() & {"node_id", "customer_tid"}:
            given[name] = await asyncio.to_thread(id_of, self._state.context, name, given[name])
        subscription = StreamFilter(caller, **{**given, "reservation_id": int(given["reservation_id"])})
        if self._open.total() >= _MAX_STREAMS or self._open[host] >= _MAX_PER_HOST:
            limits = f"at most {_MAX_STREAMS} in total, and {_MAX_PER_HOST} for each address"
            raise Overloaded(f"too many streams are open: {limits}; close one, or try again later")
        headers = {"cache-control": "no-store", "x-accel-buffering": "no"}
        if request.method == "HEAD":
            return StreamingResponse((), 200, headers, "text/event-stream")
        async with self._one_starts:
            if self._task is None:  # not needed before the first stream
                position = await asyncio.to_thread(self._state.context.feed.catch_up)
                self._task = asyncio.create_task(self._log.run(position))
        return StreamingResponse(self._stream(request, subscription, host), 200, headers, "text/event-stream")

    async def _is_outsider(self, caller: Caller) -> bool:
        context = self._state.context
        return needs_admission(context, caller) and await asyncio.to_thread(is_outsider, context, caller)

    async def _stream(self, request: Request, subscription: StreamFilter, host: str) -> AsyncIterator[bytes]:
        """Yield events until the server stops or the caller's session ends."""
        log = self._log
        monotonic = self._state.monotonic
        self._open[host] += 1
        try:
            number = _last_seen(request, log)
            due = 0.0
            while not self._state.stopping.is_set():
                if caller_of(request, self._state) != subscription.caller:
                    break
                text = b""
                if monotonic() >= due:
                    due = monotonic() + _KEEPALIVE_INTERVAL
                    text = b":\n" + (b"id: %b\n" % origin_name(number).encode() if number >= 0 else b"") + b"\n"
                events = log.after(number)
                number = log.number
                if events and await self._is_outsider(subscription.caller):
                    break
                first = number - len(events) + 1
                for sequence, each in enumerate(events, first):
                    if subscription.matches(each):
                        fields = each.name.encode(), origin_name(sequence).encode(), each.data
                        text += b"event: %b\nid: %b\ndata: %b\n\n" % fields
                if text:
                    yield text
                if number == log.number:
                    await log.wait(due - monotonic())
        except PermissionDenied:  # the token is no longer valid
            return
        finally:
            self._open -= Counter([host])  # removes addresses without streams


def _last_seen(request: Request, log: EventLog) -> int:
    """Return the number of the client's last event, or -1 if another server or an earlier run sent it."""
    seen = request.headers.get("last-event-id", "")
    _, _, number = seen.partition("-")
    if not seen:
        return log.number
    return int(number) if number.isdecimal() and len(number) < 19 and seen == origin_name(int(number)) else -1
