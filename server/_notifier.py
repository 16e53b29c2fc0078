"""Tells people what waits for them, fails or ends soon (``docs/notifications.md``)."""

import logging
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial
from threading import Thread
from time import monotonic
from typing import TypeAlias
from zlib import crc32

import msgspec
import pykka

from ..actors import Context, RateLimit, Tasks, current_tasks, payments_of
from ..bcdb import Reader, Transaction
from ..directory import Wishes, wishes_in
from ..errors import WorkloadManagerError
from ..rules import PURPOSE_OF, SIGNING, NextAction, tasks_of
from ..web import TASK_WORDS, sign_path
from ..words import date
from ._apprise import send
from ._options import Http

logger = logging.getLogger(__name__)

_INTERVAL = 5  # seconds between looks at what waits
_CLAIM = 300  # seconds in which no other server sends to the same person; longer than a message takes
_RETRY, _MOST_DOUBLED = 60, 6  # seconds after the first failure, and how often they double
_FEW = 5  # more topics at once come in one message
_PACE, _AHEAD = 360, 3600  # seconds that each message uses up, and how many can be used up in advance
_MOST_LINES = 50
_LAST = 2  # seconds for the messages that are being sent when the server stops
_SENT = "notification_sent"
_ORDERED, _ASKED = "ordered", "asked"
_IF_REFUSED = {_ORDERED: "It was declined, or not signed and paid in time", _ASKED: "The later end was declined"}
"""The messages for an order and for a later end that fail. The customer gets no message while they wait."""
_ANSWERS = ("sign_extend", "sign_extend_paid")

_KIND_OF = {"look": "fails", "end": "ends"} | dict.fromkeys(_IF_REFUSED, "fails")
"""What the wishes of users call the tasks; all others wait for the user."""

Topic: TypeAlias = tuple[int, str]
"""A reservation and a task of somebody; or a key of `_IF_REFUSED` for its customer."""


class Sent(msgspec.Struct, frozen=True, array_like=True):
    """What a person knows."""

    topics: frozenset[Topic] = frozenset()
    until: int = 0  # a server is sending now, and no other changes this before that time
    failures: int = 0  # since the last message
    paced: int = 0  # the time up to which messages are used up
    retry: int = 0  # when a service that failed is tried again
    tried: int = 0  # the `_digest` of the address that failed; another one is tried at once

    def allows_message(self, wish: Wishes, now: int) -> bool:
        """Return whether the next message can be sent: neither a failure nor too many messages were just before."""
        return (self.retry <= now or self.tried != _digest(wish)) and self.paced + _PACE <= now + _AHEAD


def _digest(wish: Wishes) -> int:
    return crc32(f"{wish.service} {wish.address}".encode())


def _read_sent(reader: Reader, tids: Iterable[int]) -> dict[int, Sent]:
    """Return what people know."""
    found = reader.get_documents(_SENT, tids)
    return {tid: msgspec.msgpack.decode(found[tid], type=Sent) if tid in found else Sent() for tid in tids}


def _wants(wish: Wishes, does: str) -> bool:
    """Return whether somebody wants to be told of a task."""
    return _KIND_OF.get(does, "waits") in wish.about


def _topics_of(tasks: Tasks, wishes: Mapping[int, Wishes]) -> dict[int, set[Topic]]:
    """Return what each person wants to know of the current tasks."""
    found = {
        tid: {
            (row.reservation_id, does)
            for does in filter(partial(_wants, wish), TASK_WORDS)
            for row in tasks.by_actor.get((str(tid), does), ())
        }
        for tid, wish in wishes.items()
    }
    asked = {row.reservation_id for (_, does), rows in tasks.by_actor.items() if does in _ANSWERS for row in rows}
    for order in tasks.by_urgency[0]:
        customer, number = order.customer_tid, order.reservation_id
        awaits = _ORDERED if NextAction[order.state] in SIGNING else _ASKED if number in asked else ""
        if awaits and customer in wishes and _wants(wishes[customer], awaits):
            found[customer].add((number, awaits))
    return found


class Notifier(pykka.ThreadingActor):
    """Compares what waits with what people know, and tells them the rest.

    Each service has a thread of its own, so that one that does not answer delays no other.

    Attributes:
        threads: the latest thread of each service.
    """

    def __init__(self, context: Context, http: Http) -> None:
        super().__init__()
        self.threads: dict[str, Thread] = {}
        self._context, self._http = context, http
        self._looked = float("-inf")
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
            sent = _read_sent(reader, wishes)
        if not wishes:
            return
        with current_tasks(context) as tasks:
            found = _topics_of(tasks, wishes)
        waiting = defaultdict[str, dict[int, set[int]]](dict)
        for tid, told in sent.items():
            # Orders are noted also while messages wait, as they may fail meanwhile.
            may_send = told.allows_message(wishes[tid], now)
            changed = {number for number, does in found[tid] ^ told.topics if does in _IF_REFUSED or may_send}
            if changed and told.until <= now:
                waiting[wishes[tid].service][tid] = changed
        for service in waiting.keys() & context.services.keys():
            if service not in self.threads or not self.threads[service].is_alive():
                arguments = waiting[service], wishes
                self.threads[service] = Thread(target=self._tell_all, args=arguments, name="Notify", daemon=True)
                self.threads[service].start()

    def _tell_all(self, changed: dict[int, set[int]], wishes: dict[int, Wishes]) -> None:
        """Tell people what is new about the reservations that changed for them."""
        try:
            for tid, reservation_ids in changed.items():
                while not self.actor_stopped.is_set() and self._tell(tid, wishes[tid], reservation_ids):
                    pass
        except WorkloadManagerError as error:
            self._warn(error)

    def _read_topics(
        self, reader: Reader, tid: int, wish: Wishes, reservation_ids: Iterable[int], now: int
    ) -> tuple[dict[Topic, int], set[Topic]]:
        """Return what somebody should know, each with its deadline, and the orders and later ends that failed.

        It reads the reservations again, as they can change while a service is slow.
        """
        current, failed = dict[Topic, int](), set[Topic]()
        for case in filter(None, map(self._context.documents.readable, reader.get_each(reservation_ids))):
            number, customer, tasks = case.reservation.id, case.reservation.customer_tid, tasks_of(case, now=now)
            for task in (*tasks, *payments_of(tasks, customer)):
                if task.who == str(tid) and _wants(wish, task.does):
                    current[number, task.does] = task.until
            if customer == tid and _wants(wish, _ORDERED):
                if case.state in SIGNING:
                    current[number, _ORDERED] = 0
                elif case.state is NextAction.invalid:
                    failed.add((number, _ORDERED))
                elif any(task.does in _ANSWERS for task in tasks):
                    current[number, _ASKED] = 0
                elif any(each.number == len(case.terms.requests) for each in case.terms.declined):
                    failed.add((number, _ASKED))
        return current, failed

    def _tell(self, tid: int, wish: Wishes, reservation_ids: Collection[int]) -> bool:
        """Send the next message to somebody, and return whether there are more."""
        now = self._context.deadline_time()
        with self._context.store.read() as reader:
            told = _read_sent(reader, [tid])[tid]
            current, failed = self._read_topics(reader, tid, wish, sorted(reservation_ids), now)
        changed = current.keys() ^ {each for each in told.topics if each[0] in reservation_ids}
        # That an order begins or ceases to wait is only noted, unless it failed.
        news = sorted(each for each in changed if each in (failed if each[1] in _IF_REFUSED else current))
        if told.until > now:
            return False
        known = msgspec.structs.replace(told, topics=told.topics ^ (changed - set(news)))
        if not (news and told.allows_message(wish, now)):
            if known != told:
                self._replace(tid, told, known)
            return False
        message = news if len(news) > _FEW else news[:1]
        claimed = msgspec.structs.replace(known, until=now + _CLAIM)
        if not self._replace(tid, told, claimed):  # another server was quicker
            return False
        is_sent = self._send(tid, wish, [(each, current.get(each, 0)) for each in message])
        after = Sent(known.topics ^ set(message), paced=max(told.paced, now) + _PACE)
        if not is_sent:
            pause = _RETRY * 2 ** min(told.failures, _MOST_DOUBLED)
            after = msgspec.structs.replace(known, retry=now + pause, failures=told.failures + 1, tried=_digest(wish))
            self._warn(f"{wish.service} did not take a message to user {tid}; the next try is in {pause} s")
        self._replace(tid, claimed, after)
        return is_sent and len(news) > len(message)

    def _warn(self, reason: object) -> None:
        """Log why people are not notified, once a minute."""
        if self._warnings.take() is not None:
            logger.warning("notifications wait: %s", reason)

    def _replace(self, tid: int, before: Sent, after: Sent) -> bool:
        """Store what somebody knows, unless another server did; return whether it is stored."""

        def change(transaction: Transaction) -> bool:
            if _read_sent(transaction, [tid])[tid] != before:
                return False
            transaction.put_document(_SENT, tid, msgspec.msgpack.encode(after))
            return True

        return self._context.store.write(change)

    def _send(self, tid: int, wish: Wishes, topics: Sequence[tuple[Topic, int]]) -> bool:
        """Send a message about some topics, each with its deadline, and return whether the service took it."""
        parts, base, more = [], self._http.url.rstrip("/"), len(topics) - _MOST_LINES
        for (number, does), until in topics[:_MOST_LINES]:
            words = TASK_WORDS[does][1] if does in TASK_WORDS else _IF_REFUSED[does]
            words = f"Order {number}: {words.format(customer='the customer', farmers='the farmers')}"
            purpose, due = PURPOSE_OF.get(does), f"Deadline: {date(until)}\n" if until else ""
            path = sign_path(number, purpose, tid) if purpose else f"/reservations/{number}"
            parts.append(f"{words}\n{due}{base}{path}")
        title = parts[0].partition("\n")[0] if len(topics) == 1 else f"{len(topics)} things wait for you"
        parts += [f"and {more} more\n{base}/"] * (more > 0)
        url, text = self._context.services[wish.service], "\n\n".join(parts)
        return send(url, wish.address, title, text, grid=self._http.title)
