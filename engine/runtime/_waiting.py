"""Long polls (``docs/reference/lists.md``, "Waiting for work"). One thread answers all of them."""

import heapq
import logging
import math
import os
import threading
from collections.abc import Callable, Collection
from concurrent.futures import Future
from itertools import count
from time import monotonic

import msgspec

from ...common.greenlets import check_patch, halt_if_forked
from ...errors import InputError, WorkloadManagerError
from ._access import Request
from ._actor import PostponedReply
from ._context import Context
from ._declaration import MAX_WAIT
from ._metrics import RateLimit

logger = logging.getLogger(__name__)

_LONG_WAIT = 10  # seconds
_INTERVAL = 0.1  # seconds between two checks for changes by other processes, and for polls whose time is over


class WaitingRequest(Request, frozen=True):
    """A long poll: a request message to an actor, whose answer may wait until there is something to return.

    The server completes ``ended`` to get the answer at once, for example if the client has gone.
    """

    ended: Future[None] = msgspec.field(default_factory=Future)

    def end(self) -> None:
        """Wait no longer. Only one thread may call this."""
        if not self.ended.done():
            self.ended.set_result(None)


def check_wait(seconds: float) -> None:
    """Refuse an argument ``wait`` that is negative or too long."""
    if not 0 <= seconds <= MAX_WAIT:
        raise InputError(f"must be from 0 to {MAX_WAIT} seconds, not {seconds:g}", path="wait")


def _end_of(seconds: float) -> float:
    """Return when a wait is over. Long ones end on a full second, as answering many at once halves the cost."""
    end = monotonic() + seconds
    return math.ceil(end) if _LONG_WAIT <= seconds < MAX_WAIT - 1 else end


class _Poll(msgspec.Struct, frozen=True):
    """A node's long poll that waits for work."""

    node_id: str
    look: Callable[[], object | None]  # returns the reply, or None while there is no work
    empty: object  # the reply without work
    answer: PostponedReply
    tools: bool  # whether a question in the mailbox ends it


class WaitingPolls:
    """The open long polls of nodes, and the thread that answers them, which starts with the first poll.

    Attributes:
        round: rises whenever the thread has read new changes. Read it before looking for work, and pass it to `add`.
    """

    def __init__(self, context: Context) -> None:
        self.round = 0
        self._context = context
        self._lock = threading.Lock()
        self._polls: dict[int, _Poll] = {}  # by number
        self._by_node: dict[str, set[int]] = {}
        self._ends: list[tuple[float, int]] = []  # a heap: when the time of each is over, also of answered ones
        self._missed: set[str] = set()  # nodes whose poll came in while the thread read the changes
        self._numbers = count()
        self._commit: int | None = None  # changes are read up to this one
        self._is_stopping = False
        self._woken = threading.Event()
        self._warnings = RateLimit(60)
        self._thread = threading.Thread(target=self._run, name="waiting polls", daemon=True)

    def add(
        self,
        node_id: str,
        seconds: float,
        look: Callable[[], object | None],
        empty: object,
        *,
        since: int,
        tools: bool = False,
    ) -> tuple[PostponedReply, Callable[[], None]]:
        """Keep a poll that found no work in the round ``since``. Return its answer, and what ends it early."""
        poll = _Poll(node_id, look, empty, PostponedReply(), tools)
        number = next(self._numbers)
        if self._thread.ident is None:
            check_patch()
            self._context.feed.wake(self._on_change)
            self._thread.start()
        with self._lock:
            if since != self.round:
                self._missed.add(node_id)
            if not self._polls or self._missed:
                self._woken.set()
            self._polls[number] = poll
            self._update_meter()
            self._by_node.setdefault(node_id, set()).add(number)
            heapq.heappush(self._ends, (_end_of(seconds), number))
        return poll.answer, lambda: self._end(number)

    def stop(self) -> None:
        """Answer all polls without work, and end the thread. Call it in the thread that calls `add`."""
        self._is_stopping = True
        for number in list(self._polls):
            self._end(number)
        if self._thread.ident is not None:
            self._context.feed.forget(self._on_change)
            self._woken.set()
            self._thread.join(1)  # it can hang on a database that is away

    def _update_meter(self) -> None:
        self._context.meters.polls.waiting = len(self._polls)

    def _on_change(self) -> None:
        if self._polls:
            self._woken.set()

    def _run(self) -> None:
        process_id = os.getpid()
        while not self._is_stopping:
            self._woken.wait(_INTERVAL if self._polls else None)
            halt_if_forked(process_id)
            self._woken.clear()
            try:
                if self._polls:
                    self._check()
            except Exception as error:
                if self._warnings.take() is not None:
                    is_bug = not isinstance(error, WorkloadManagerError)
                    logger.warning("waiting polls do not hear of changes: %s", error, exc_info=is_bug)
            self._end_due()

    def _check(self) -> None:
        """Answer the polls whose node has work or a question."""
        for node_id in self._nodes_to_check():
            self._retry(node_id)
        self._end_asked()

    def _end_asked(self) -> None:
        """End the polls of the nodes that have a question. One look at the mailbox serves all of them."""
        newest = next(self._numbers)  # a later poll can come from a node that has answered meanwhile
        with self._context.store.read() as reader:
            asked = reader.mailbox.list_asked_nodes()
        with self._lock:
            numbers = [number for node_id in asked for number in self._by_node.get(node_id, ())]
            ended = [number for number in numbers if number < newest and self._polls[number].tools]
        for number in ended:
            self._end(number)

    def _nodes_to_check(self) -> Collection[str]:
        """Return the nodes that wait, and have a reservation that changed since the last call."""
        before = self._commit
        changed = self._changed_nodes()
        with self._lock:
            self.round += self._commit != before
            missed = self._missed
            self._missed = set()
            return list(self._by_node) if changed is None else [*filter(self._by_node.__contains__, changed | missed)]

    def _changed_nodes(self) -> set[str] | None:
        """Return the nodes of the changed reservations; None if that is unknown, or more work than asking for each."""
        # `Store.changes_elsewhere` is no guide: it can rise before readers see a commit, and fall when a process ends.
        with self._context.store.read() as reader:
            commit, ids = reader.changed_since(self._commit)
            nodes = None
            if ids is not None and len(ids) <= len(self._by_node):
                records = reader.get_each(sorted(ids)) if ids else ()
                nodes = {node_id for record in records for node_id in record.node_ids}
        self._commit = commit
        return nodes

    def _retry(self, node_id: str) -> None:
        """Answer the polls of a node that find work now."""
        with self._lock:
            polls = [(number, self._polls[number]) for number in self._by_node.get(node_id, ())]
        for number, poll in polls:
            try:
                reply = poll.look()
            except Exception as error:  # noqa: BLE001 - the caller gets it
                if self._take(number):
                    poll.answer.set_exception(error)
            else:
                if reply is not None and self._take(number):
                    poll.answer.set_result(reply)

    def _end_due(self) -> None:
        now = monotonic()
        due = []
        with self._lock:
            while self._ends and (self._ends[0][0] <= now or not self._polls):
                due.append(heapq.heappop(self._ends)[1])
        for number in due:
            self._end(number)

    def _end(self, number: int) -> None:
        """Answer a poll without work, unless it is answered."""
        if poll := self._take(number):
            poll.answer.set_result(poll.empty)

    def _take(self, number: int) -> _Poll | None:
        """Remove a poll. Whoever gets it has to answer it."""
        with self._lock:
            poll = self._polls.pop(number, None)
            if poll is not None:
                self._update_meter()
                self._by_node[poll.node_id].remove(number)
                if not self._by_node[poll.node_id]:
                    del self._by_node[poll.node_id]
        return poll


class WaitingQuestions(WaitingPolls):
    """The open long polls of customers who have asked a node for the log or the usage of a container.

    The customers who wait for an answer in the mailbox. The id of a question, in hex, takes the place of a node.
    """

    def _update_meter(self) -> None:
        """Leave the meter alone, which counts nodes."""

    def _check(self) -> None:
        with self._lock:
            ids = [bytes.fromhex(each) for each in self._by_node]
        with self._context.store.read() as reader:
            answered = reader.mailbox.get_answers(ids)
        for question_id in answered:
            self._retry(question_id.hex())
