"""Tells people what waits for them, runs, fails or ends (``docs/notifications.md``)."""

import logging
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from functools import partial
from threading import Thread
from time import monotonic
from typing import NamedTuple

import pykka
from msgspec.structs import replace

from ..actors import OFFLINE, POLL_SILENCE, Context, NodeTask, NodeTasks, RateLimit, current_tasks, paying_tasks
from ..bcdb import Reader, Transaction
from ..directory import WISHES, Wishes, wishes_in
from ..errors import WorkloadManagerError
from ..rules import Case, NextAction, reverted, tasks_of
from ..web import TASK_WORDS
from ..words import DAY
from ._apprise import send
from ._delivery import (
    PERSON,
    News,
    Sent,
    Topic,
    digest,
    forget_addresses,
    has_allowance,
    put_sent,
    read_sent,
    return_allowance,
    use_allowance,
)
from ._messages import OF_REVISION, Part, message_of, news_part, node_part, request_of, revision_part, task_part
from ._news import ENDED_BY_OTHERS, RUNS, note_news
from ._options import Http
from ._revision_news import REVISION_NEWS

logger = logging.getLogger(__name__)

_INTERVAL = 5  # seconds between looks at what waits
_CLAIM = 300  # seconds in which no other server sends to the same person; longer than a message takes
_RETRY, _MAX_DOUBLED = 60, 6  # seconds after the first failure, and how often they double
_FEW = 5  # more things at once come in one message
_LAST = 2  # seconds for the messages that are being sent when the server stops
_ANSWERS = ("sign_extend", "sign_extend_paid")

_KIND_OF = {"look": "fails", OFFLINE: "fails", "end": "ends"}
"""What the wishes of users call the tasks; all others wait for the user."""


class _Due(NamedTuple):
    """Where somebody may have to be told something."""

    reservation_ids: Collection[int]  # those whose tasks changed; 0 stands for the nodes
    nodes: Mapping[Topic, NodeTask]  # what the person has to do about nodes


def _wants(wish: Wishes, does: str) -> bool:
    """Return whether somebody wants to be told of a task."""
    return _KIND_OF.get(does, "waits") in wish.about


def _topic(reservation_id: int, does: str, case: Case | None) -> Topic:
    """Return the topic of a task. A revision or a request for a later end that replaces another one is a new topic."""
    if case and case.proposal and (does in OF_REVISION or (does == "pay" and case.growth)):
        return reservation_id, f"{does} revision {case.proposal.number}"
    requests = len(case.terms.requests) if case else 0
    return reservation_id, f"{does} {requests}" if requests > 1 and does in (*_ANSWERS, "pay") else does


def _topics_of(context: Context, wishes: Mapping[int, Wishes]) -> dict[int, set[Topic]]:
    """Return what each person with a confirmed address wants to know of the current tasks."""
    with current_tasks(context) as tasks:
        found = {
            tid: {
                (row.reservation_id, does)
                for does in filter(partial(_wants, wish), TASK_WORDS)
                for row in tasks.by_actor.get((str(tid), does), ())
            }
            for tid, wish in wishes.items()
            if wish.confirmed
        }
        answers = [rows for (_, does), rows in tasks.by_actor.items() if does in (*_ANSWERS, *OF_REVISION)]
        asked = {row.reservation_id for rows in answers for row in rows}
    with context.store.read() as reader:
        records = reader.get_each(sorted(asked & {number for topics in found.values() for number, _ in topics}))
        cases = {case.reservation.id: case for case in map(context.documents.readable, records) if case}
    return {tid: {_topic(*each, cases.get(each[0])) for each in topics} for tid, topics in found.items()}


def _endings(told: Sent) -> list[News]:
    """Return the news that even an address gets that has not agreed."""
    return [each for each in told.news if each.kind in ENDED_BY_OTHERS]


class Notifier(pykka.ThreadingActor):
    """Compares what waits and what happened with what people know, and tells them the rest.

    Each service has a thread of its own, so that one that does not answer delays no other.

    Attributes:
        threads: the latest thread of each service.
    """

    def __init__(self, context: Context, http: Http) -> None:
        super().__init__()
        self.threads: dict[str, Thread] = {}
        self._context, self._http = context, http
        self._node_tasks = NodeTasks(context)
        self._began = context.deadline_time()
        self._looked, self._tidied = float("-inf"), 0
        self._warnings = RateLimit(60)

    def on_receive(self, _message: object) -> None:
        """Look, unless the last time was just now. The message is ignored."""
        if monotonic() - self._looked < _INTERVAL:
            return
        self._looked = monotonic()
        try:
            self.look()
        except WorkloadManagerError as error:
            self._warn(error)

    def on_stop(self) -> None:
        """Let the services finish their messages, so that these do not come again after a restart."""
        end = monotonic() + _LAST
        for thread in self.threads.values():
            thread.join(max(end - monotonic(), 0))

    def look(self) -> None:
        """Find out who has to be told something, and start the services that are not busy."""
        context, now = self._context, self._context.deadline_time()
        with context.store.read() as reader:
            wishes = wishes_in(reader)
        if not wishes:
            return
        if abs(now - self._tidied) >= DAY:
            context.store.write(lambda transaction: forget_addresses(transaction, now))
            self._tidied = now
        waiting = defaultdict[str, dict[int, _Due]](dict)
        for tid, due in self._find_due(wishes, now).items():
            waiting[wishes[tid].service][tid] = due
        for service in waiting.keys() & context.services.keys():
            if service not in self.threads or not self.threads[service].is_alive():
                arguments = waiting[service], wishes
                self.threads[service] = Thread(target=self._tell_all, args=arguments, name="Notify", daemon=True)
                self.threads[service].start()

    def _find_due(self, wishes: Mapping[int, Wishes], now: int) -> dict[int, _Due]:
        """Return the people who can get a message now, and for whom something has changed."""
        topics = _topics_of(self._context, wishes)  # first, as it applies the deadlines that have passed
        note_news(self._context, wishes)
        with self._context.store.read() as reader:
            sent = {
                tid: each for tid, each in read_sent(reader, wishes).items() if each.allows_message(wishes[tid], now)
            }
            asked = [tid for tid in sent.keys() - topics.keys() if not wishes[tid].asked or _endings(sent[tid])]
            found = {tid: _Due((), {}) for tid in sorted(asked) if has_allowance(reader, wishes[tid].address, now)}
        node_tasks = self._node_tasks.by_farmer()
        for tid in sorted(sent.keys() & topics.keys()):
            nodes = self._node_topics(node_tasks.get(tid, ()), wishes[tid], sent[tid], now)
            changed = {number for number, _ in (topics[tid] | nodes.keys()) ^ sent[tid].topics}
            if changed or sent[tid].news:
                found[tid] = _Due(changed, nodes)
        return found

    def _node_topics(self, tasks: Iterable[NodeTask], wish: Wishes, told: Sent, now: int) -> dict[Topic, NodeTask]:
        """Return what a farmer should know of her nodes. After a start, they first get the time to poll again."""
        is_early = 0 <= now - self._began < POLL_SILENCE
        topics = {(0, f"{task.does} {task.node_id}"): task for task in tasks if _wants(wish, task.does)}
        return {
            topic: task
            for topic, task in topics.items()
            if not (is_early and task.does == OFFLINE) or topic in told.topics
        }

    def _tell_all(self, waiting: Mapping[int, _Due], wishes: Mapping[int, Wishes]) -> None:
        """Send the messages of one service."""
        try:
            for tid, due in waiting.items():
                if not wishes[tid].confirmed and not self.actor_stopped.is_set():
                    self._ask(tid, wishes[tid])
                while wishes[tid].confirmed and not self.actor_stopped.is_set() and self._tell(tid, wishes[tid], due):
                    pass
        except WorkloadManagerError as error:
            self._warn(error)

    def _ask(self, tid: int, wish: Wishes) -> None:
        """Ask an address to agree, and tell it which reservations somebody else has ended."""
        with self._context.store.read() as reader:
            told = read_sent(reader, [tid])[tid]
        news = _endings(told)
        if news or not wish.asked:
            parts = [part for each in news if (part := self._word(each))]
            message = request_of(parts, self._http.url, self._http.title, tid, wish)
            self._deliver(tid, wish, told, message, told.topics, news)

    def _tell(self, tid: int, wish: Wishes, due: _Due) -> bool:
        """Send the next message to somebody, and return whether there are more.

        It reads the reservations again, as they can change while a service is slow.
        """
        with self._context.store.read() as reader:
            told = read_sent(reader, [tid])[tid]
        current = self._current(tid, wish, due)
        known = frozenset(each for each in told.topics if each[0] not in due.reservation_ids or each in current)
        worded = {each: self._word(each) for each in told.news}
        stale = [each for each, part in worded.items() if part is None]
        # News say what is paid back, which is then no message of its own.
        ended = [each for each in told.news if each.kind not in (RUNS, *REVISION_NEWS)]
        known |= current.keys() & {(each.reservation_id, "payment_returned") for each in ended}
        things: list[tuple[Topic | News, Part]] = [(each, part) for each, part in worded.items() if part]
        things += [(topic, current[topic]) for topic in sorted(current.keys() - known)]
        chosen = dict(things if len(things) > _FEW else things[:1])
        if not (chosen or stale) and known == told.topics:
            return False
        message = message_of([*chosen.values()], self._http.url) if chosen else None
        topics, news = known | (current.keys() & chosen.keys()), [*stale, *(worded.keys() & chosen.keys())]
        return self._deliver(tid, wish, told, message, topics, news) and len(things) > len(chosen)

    def _current(self, tid: int, wish: Wishes, due: _Due) -> dict[Topic, Part]:
        """Return the tasks that somebody should know of."""
        context, now = self._context, self._context.deadline_time()
        current = {topic: node_part(context, task) for topic, task in due.nodes.items() if 0 in due.reservation_ids}
        with context.store.read() as reader:
            records = list(reader.get_each(sorted(due.reservation_ids)))
        for case in filter(None, map(context.documents.readable, records)):
            tasks = tasks_of(case, now=now)
            for task in (*tasks, *paying_tasks(tasks, case.reservation.customer_tid)):
                if task.who == str(tid) and task.does in TASK_WORDS and _wants(wish, task.does):
                    current[_topic(case.reservation.id, task.does, case)] = task_part(context, case, task)
        return current

    def _word(self, news: News) -> Part | None:
        """Return the text of some news; None if it is no longer true."""
        with self._context.store.read() as reader:
            record = reader.get(news.reservation_id)
        case = record and self._context.documents.readable(record)
        if not case or (news.kind == RUNS and (case.state is not NextAction.deploy or reverted(case))):
            return None
        return (revision_part if news.kind in REVISION_NEWS else news_part)(self._context, case, news)

    def _deliver(
        self,
        tid: int,
        wish: Wishes,
        told: Sent,
        message: tuple[str, str] | None,
        topics: frozenset[Topic],
        news: Collection[News],
    ) -> bool:
        """Send a message, if there is one, and store that somebody knows these topics and news. Return whether it did.

        ``told`` is what the message was made from: if another server has changed it since, nothing is sent.
        """
        context, now = self._context, self._context.deadline_time()

        def claim(transaction: Transaction) -> bool:
            if not _may_send(transaction, tid, wish, told, now):
                return False
            if not wish.confirmed:
                use_allowance(transaction, wish.address, now)
            put_sent(transaction, tid, replace(told, until=now + _CLAIM))
            return True

        if not context.store.write(claim):
            return False
        failure = send(context.services[wish.service], wish.address, *message, grid=self._http.title) if message else ""
        pause = _RETRY * 2 ** min(told.failures, _MAX_DOUBLED)

        def finish(transaction: Transaction) -> None:
            sent = read_sent(transaction, [tid])[tid]  # it may have more news by now
            if sent.until != now + _CLAIM:  # this took so long that another server took over
                return
            if failure:
                sent = replace(sent, until=0, retry=now + pause, failures=told.failures + 1, tried=digest(wish))
            else:
                paced = PERSON.after(told.paced, now) if message else told.paced
                sent = Sent(topics, paced=paced, news=tuple(each for each in sent.news if each not in news))
            put_sent(transaction, tid, sent)
            if not wish.confirmed:
                self._note_request(transaction, tid, wish, is_sent=not failure)

        context.store.write(finish)
        if failure:
            self._warn(f"{wish.service} did not take a message to user {tid} ({failure}); the next try is in {pause} s")
        return not failure

    def _note_request(self, transaction: Transaction, tid: int, wish: Wishes, *, is_sent: bool) -> None:
        """Store that an address has its link, or that the message does not count against its limit."""
        if not is_sent:
            return_allowance(transaction, wish.address)
        elif (stored := WISHES.get(transaction, tid)).token == wish.token:
            WISHES.put(transaction, tid, replace(stored, asked=self._context.clock()))

    def _warn(self, reason: object) -> None:
        """Log why people are not notified, once a minute."""
        if self._warnings.take() is not None:
            logger.warning("notifications wait: %s", reason)


def _may_send(reader: Reader, tid: int, wish: Wishes, told: Sent, now: int) -> bool:
    """Return whether somebody still has these wishes and this knowledge, and no limit forbids a message."""
    is_unchanged = WISHES.get(reader, tid) == wish and read_sent(reader, [tid])[tid] == told
    is_allowed = wish.confirmed or has_allowance(reader, wish.address, now)
    return is_unchanged and is_allowed and told.allows_message(wish, now)
