"""Notifies users of their tasks, and of what runs, fails or ends (``docs/reference/notifications.md``)."""

import logging
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from functools import partial
from threading import Thread
from time import monotonic
from typing import NamedTuple

import pykka
from msgspec.structs import replace

from ...bcdb import Transaction
from ...bcdb._refusals import record_attempt
from ...bcdb._restored import read_restored_id
from ...common.words import DAY, HOUR
from ...directory._preferences import PREFERENCES, Preferences, preferences_in
from ...engine import SUSPENDED, Context, RateLimit
from ...engine.runtime._tasks import paying_tasks
from ...engine.transactions._node_tasks import OFFLINE, OUTAGE, NodeTask, NodeTasks
from ...engine.transactions._reading import current_tasks
from ...engine.transactions._relatives import read_successor_id
from ...errors import WorkloadManagerError
from ...rules import NextAction, ReservationState, reverted, tasks_of
from ...rules.lifecycle._task_kinds import RESERVATION_TASKS, TASK_KINDS
from .._apprise import send
from .._options import Http
from ._balance_news import BalanceTopics, iter_balance_parts
from ._delivery import (
    USER_RATE,
    DeliveryState,
    NewsItem,
    Topic,
    address_checksum,
    has_allowance,
    prune_rate_limits,
    put_delivery,
    read_deliveries,
    return_allowance,
    use_allowance,
)
from ._farmer_news import farmer_part, node_part, refusal_part
from ._incidents import INCIDENT_NEWS, follow_incidents, incident_part
from ._messages import (
    OF_REVISION,
    MessageItem,
    confirmation_request,
    message_of,
    name_app,
    news_part,
    revision_part,
    suspension_part,
    task_part,
)
from ._news import ENDED_BY_OTHERS, FARMER_NEWS, NOT_RENEWED, REVISION_NEWS, RUNS, collect_news

logger = logging.getLogger(__name__)

_INTERVAL = 5  # seconds between checks
_INCIDENT_INTERVAL = 60  # seconds between checks of failed services whose histories have not grown
_CLAIM_TIMEOUT = 300  # seconds of the lease on a user's messages; longer than sending takes
_FIRST_BACKOFF = 60  # seconds
_MAX_DOUBLINGS = 6  # of the backoff
_MAX_SEPARATE = 5  # more items than this are combined in one message
_STOP_TIMEOUT = 2  # seconds for the messages that are being sent when the server stops
_OFFLINE_DELAY = HOUR  # from the last poll of a node to the messages about it; a reboot or a short outage makes none
_START_DELAY = 600  # seconds after a start of the server in which nodes can poll again
_ANSWERS = ("sign_extend", "sign_extend_paid")

_WITHOUT_REFUND = (RUNS, NOT_RENEWED, *FARMER_NEWS, *REVISION_NEWS, *INCIDENT_NEWS)  # kinds of news


class _Due(NamedTuple):
    """The changes that the notifier has to check for one user: reservations, and to-dos about the user's nodes."""

    reservation_ids: Collection[int]  # those whose tasks changed; 0 stands for nodes and balances
    nodes: Mapping[Topic, NodeTask]  # what the person has to do about nodes


def _wants(prefs: Preferences, does: str) -> bool:
    """Return whether a user's preferences include a task."""
    return TASK_KINDS[does].notifies in prefs.about


def _topic(reservation_id: int, does: str, case: ReservationState | None, restored_id: int) -> Topic:
    """Return the topic of a task. A revision or an extension request that replaces another one is a new topic.

    So is an end after a restore of the store, as its customer may have dealt with the reminder since the backup.
    """
    if does == "end" and reservation_id <= restored_id:
        return reservation_id, f"{does} after {restored_id}"
    if case and case.proposal and (does in OF_REVISION or (does == "pay" and case.growth)):
        return reservation_id, f"{does} revision {case.proposal.number}"
    requests = len(case.terms.requests) if case else 0
    return reservation_id, f"{does} {requests}" if requests > 1 and does in (*_ANSWERS, "pay") else does


def _topics_of(context: Context, preferences: Mapping[int, Preferences]) -> dict[int, set[Topic]]:
    """Return the topics of the current tasks, for each user with a confirmed address who subscribed to them."""
    with current_tasks(context) as tasks:
        found = {
            tid: {
                (row.reservation_id, does)
                for does in filter(partial(_wants, prefs), RESERVATION_TASKS)
                for row in tasks.by_actor.get((str(tid), does), ())
            }
            for tid, prefs in preferences.items()
            if prefs.confirmed
        }
        answers = [rows for (_, does), rows in tasks.by_actor.items() if does in (*_ANSWERS, *OF_REVISION)]
        asked = {row.reservation_id for rows in answers for row in rows}
    with context.store.read() as reader:
        records = reader.get_each(sorted(asked & {number for topics in found.values() for number, _ in topics}))
        cases = {case.reservation.id: case for case in map(context.documents.readable, records) if case}
        restored_id = read_restored_id(reader)
    return {tid: {_topic(*each, cases.get(each[0]), restored_id) for each in topics} for tid, topics in found.items()}


def _endings(delivery: DeliveryState) -> list[NewsItem]:
    """Return the news that are sent even to an unconfirmed address."""
    return [each for each in delivery.news if each.kind in ENDED_BY_OTHERS]


class Notifier(pykka.ThreadingActor):
    """The actor that notifies users, such as by mail, of their to-dos and their apps' events that were not yet sent.

    Each service has a thread of its own, so that one that does not answer delays no other.

    Attributes:
        threads: the latest thread of each service.
    """

    def __init__(self, context: Context, http: Http) -> None:
        super().__init__()
        self.threads: dict[str, Thread] = {}
        self._context = context
        self._http = http
        self._node_tasks = NodeTasks(context)
        self._balance_topics = BalanceTopics(context)
        self._started_at = context.deadline_time()
        self._checked_at = float("-inf")
        self._pruned_at = 0
        self._followed_at = 0
        self._warnings = RateLimit(60)

    def on_receive(self, _message: object) -> None:
        """Check for notifications, at most once per interval. The message is ignored."""
        if monotonic() - self._checked_at < _INTERVAL:
            return
        self._checked_at = monotonic()
        try:
            self.check()
        except WorkloadManagerError as error:
            self._warn(error)

    def on_stop(self) -> None:
        """Wait for messages in flight, so that they are not sent again after a restart."""
        end = monotonic() + _STOP_TIMEOUT
        for thread in self.threads.values():
            thread.join(max(end - monotonic(), 0))

    def check(self) -> None:
        """Find the users who are due a message, and start a thread for each service that is idle."""
        context = self._context
        now = self._context.deadline_time()
        with context.store.read() as reader:
            preferences = preferences_in(reader)
        if not preferences:
            return
        if abs(now - self._pruned_at) >= DAY:
            context.store.write(lambda transaction: prune_rate_limits(transaction, now))
            self._pruned_at = now
        waiting = defaultdict[str, dict[int, _Due]](dict)
        for tid, due in self._find_due(preferences, now).items():
            waiting[preferences[tid].service][tid] = due
        for service in waiting.keys() & context.services.keys():
            if service not in self.threads or not self.threads[service].is_alive():
                arguments = waiting[service], preferences
                self.threads[service] = Thread(target=self._notify_all, args=arguments, name="Notify", daemon=True)
                self.threads[service].start()

    def _find_due(self, preferences: Mapping[int, Preferences], now: int) -> dict[int, _Due]:
        """Return the people who can get a message now, and for whom something has changed."""
        topics = _topics_of(self._context, preferences)  # first, as it applies the deadlines that have passed
        reported = collect_news(self._context, preferences)
        is_due = abs(now - self._followed_at) >= _INCIDENT_INTERVAL
        if is_due:
            self._followed_at = now
            reported |= {number for own in topics.values() for number, does in own if does == "look"}
        follow_incidents(self._context, preferences, reported, with_known=is_due)
        with self._context.store.read() as reader:
            states = {
                tid: each
                for tid, each in read_deliveries(reader, preferences).items()
                if each.allows_message(preferences[tid], now)
            }
            asked = [
                tid for tid in states.keys() - topics.keys() if not preferences[tid].asked or _endings(states[tid])
            ]
            found = {tid: _Due((), {}) for tid in sorted(asked) if has_allowance(reader, preferences[tid].address, now)}
        node_tasks = self._node_tasks.by_person()
        balances = self._balance_topics.by_customer(preferences)
        for tid in sorted(states.keys() & topics.keys()):
            nodes = self._node_topics(node_tasks.get(tid, ()), preferences[tid], states[tid], now)
            current = topics[tid] | nodes.keys() | balances.get(tid, set())
            changed = {number for number, _ in current ^ states[tid].topics}
            if changed or states[tid].news:
                found[tid] = _Due(changed, nodes)
        return found

    def _node_topics(
        self, tasks: Iterable[NodeTask], prefs: Preferences, delivery: DeliveryState, now: int
    ) -> dict[Topic, NodeTask]:
        """Return a person's tasks about nodes. Offline ones are left out until their delay is over."""
        is_early = 0 <= now - self._started_at < _START_DELAY
        topics = {}
        for task in tasks:
            topic = (0, f"{task.does} {task.node_id}")
            is_recent = is_early or self._context.clock() - task.seen < _OFFLINE_DELAY
            is_delayed = task.does in (OFFLINE, OUTAGE) and is_recent
            if _wants(prefs, task.does) and (not is_delayed or topic in delivery.topics):
                topics[topic] = task
        return topics

    def _notify_all(self, waiting: Mapping[int, _Due], preferences: Mapping[int, Preferences]) -> None:
        """Send the messages of one service."""
        try:
            for tid, due in waiting.items():
                if not preferences[tid].confirmed and not self.actor_stopped.is_set():
                    self._request_confirmation(tid, preferences[tid])
                while (
                    preferences[tid].confirmed
                    and not self.actor_stopped.is_set()
                    and self._notify(tid, preferences[tid], due)
                ):
                    pass
        except WorkloadManagerError as error:
            self._warn(error)

    def _request_confirmation(self, tid: int, prefs: Preferences) -> None:
        """Send the confirmation link, with the reservations that somebody else has ended."""
        with self._context.store.read() as reader:
            delivery = read_deliveries(reader, [tid])[tid]
        news = _endings(delivery)
        if news or not prefs.asked:
            parts = [part for each in news if (part := self._render(each))]
            message = confirmation_request(parts, self._http.url, self._http.title, tid, prefs)
            self._deliver(tid, prefs, delivery, message, delivery.topics, news)

    def _notify(self, tid: int, prefs: Preferences, due: _Due) -> bool:
        """Send the next message to a user, and return whether there are more.

        It reads the reservations again, as they can change while a service is slow.
        """
        with self._context.store.read() as reader:
            delivery = read_deliveries(reader, [tid])[tid]
        current = self._current(tid, prefs, due)
        known = frozenset(each for each in delivery.topics if each[0] not in due.reservation_ids or each in current)
        rendered = {each: self._render(each) for each in delivery.news}
        stale = [each for each, part in rendered.items() if part is None]
        # These news include the refund, so its task needs no message of its own.
        ended = [each for each in delivery.news if each.kind not in _WITHOUT_REFUND]
        known |= current.keys() & {(each.reservation_id, "payment_returned") for each in ended}
        known |= {topic for topic, part in current.items() if part is None}
        items: list[tuple[Topic | NewsItem, MessageItem]] = [(each, part) for each, part in rendered.items() if part]
        items += [(topic, part) for topic in sorted(current.keys() - known) if (part := current[topic])]
        chosen = dict(items if len(items) > _MAX_SEPARATE else items[:1])
        if not (chosen or stale) and known == delivery.topics:
            return False
        message = message_of([*chosen.values()], self._http.url) if chosen else None
        topics = known | (current.keys() & chosen.keys())
        news = [*stale, *(rendered.keys() & chosen.keys())]
        return self._deliver(tid, prefs, delivery, message, topics, news) and len(items) > len(chosen)

    def _current(self, tid: int, prefs: Preferences, due: _Due) -> dict[Topic, MessageItem | None]:
        """Return the current tasks that a user subscribed to. Those without a part need no message."""
        context = self._context
        now = self._context.deadline_time()
        current: dict[Topic, MessageItem | None] = {
            topic: node_part(context, task) for topic, task in due.nodes.items() if 0 in due.reservation_ids
        }
        if 0 in due.reservation_ids:
            current.update(iter_balance_parts(context, tid, prefs))
        with context.store.read() as reader:
            records = list(reader.get_each(sorted(due.reservation_ids)))
            restored_id = read_restored_id(reader)
        for case in filter(None, map(context.documents.readable, records)):
            tasks = tasks_of(case, now=now, is_replaced=bool(read_successor_id(context, case)))
            for task in (*tasks, *paying_tasks(tasks, case.reservation.customer_tid)):
                if task.who == str(tid) and task.does in RESERVATION_TASKS and _wants(prefs, task.does):
                    topic = _topic(case.reservation.id, task.does, case, restored_id)
                    current[topic] = name_app(task_part(context, case, task), case)
        return current

    def _render(self, news: NewsItem) -> MessageItem | None:
        """Return the text of some news; None if it is no longer true."""
        with self._context.store.read() as reader:
            record = reader.get(news.reservation_id)
        case = record and self._context.documents.readable(record)
        if not case or (news.kind == RUNS and (case.state is not NextAction.deploy or reverted(case))):
            return None
        return name_app(self._describe(case, news), case)

    def _describe(self, case: ReservationState, news: NewsItem) -> MessageItem | None:
        if news.kind in INCIDENT_NEWS:
            return incident_part(case, news, self._context.clock())
        if news.kind in FARMER_NEWS:
            return farmer_part(self._context, case, news)
        if news.kind == NOT_RENEWED:
            return refusal_part(self._context, case)
        if news.kind == SUSPENDED:
            return suspension_part(self._context, case)
        return (revision_part if news.kind in REVISION_NEWS else news_part)(self._context, case, news)

    def _deliver(
        self,
        tid: int,
        prefs: Preferences,
        delivery: DeliveryState,
        message: tuple[str, str] | None,
        topics: frozenset[Topic],
        news: Collection[NewsItem],
    ) -> bool:
        """Send a message, if there is one, and record these topics and news as delivered. Return whether it worked.

        The message was made from ``delivery``. If another server has changed that state since, nothing is sent.
        """
        context = self._context
        now = self._context.deadline_time()

        if not context.store.write(partial(_claim, tid, prefs, delivery, now)):
            return False
        failure = (
            send(context.services[prefs.service], prefs.address, *message, grid=self._http.title) if message else ""
        )
        backoff = _FIRST_BACKOFF * 2 ** min(delivery.failures, _MAX_DOUBLINGS)

        def finish(transaction: Transaction) -> None:
            latest = read_deliveries(transaction, [tid])[tid]  # it may have more news by now
            if latest.claimed_until != now + _CLAIM_TIMEOUT:  # this took so long that another server took over
                return
            if failure:
                latest = replace(
                    latest,
                    claimed_until=0,
                    retry_at=now + backoff,
                    failures=delivery.failures + 1,
                    failed_address=address_checksum(prefs),
                )
            else:
                rate_state = USER_RATE.after(delivery.rate_state, now) if message else delivery.rate_state
                waiting = tuple(each for each in latest.news if each not in news)
                latest = DeliveryState(topics, rate_state=rate_state, news=waiting, incidents=latest.incidents)
            put_delivery(transaction, tid, latest)
            if message:
                record_attempt(transaction, prefs.service, context.clock() if failure else None)
            if not prefs.confirmed:
                self._record_request(transaction, tid, prefs, is_sent=not failure)

        context.store.write(finish)
        if failure:
            self._warn(f"{prefs.service} did not take a message to user {tid} ({failure}); retrying in {backoff} s")
        return not failure

    def _record_request(self, transaction: Transaction, tid: int, prefs: Preferences, *, is_sent: bool) -> None:
        """Record that the confirmation link was sent. If it was not, refund the address's rate limit."""
        if not is_sent:
            return_allowance(transaction, prefs.address)
        elif (stored := PREFERENCES.get(transaction, tid)).token == prefs.token:
            PREFERENCES.put(transaction, tid, replace(stored, asked=self._context.clock()))

    def _warn(self, reason: object) -> None:
        """Log why people are not notified, once a minute."""
        if self._warnings.take() is not None:
            logger.warning("notifications wait: %s", reason)


def _claim(tid: int, prefs: Preferences, delivery: DeliveryState, now: int, transaction: Transaction) -> bool:
    """Take the lease on a user's messages, if preferences and delivery state are unchanged, and the limits allow it."""
    is_unchanged = PREFERENCES.get(transaction, tid) == prefs and read_deliveries(transaction, [tid])[tid] == delivery
    is_allowed = prefs.confirmed or has_allowance(transaction, prefs.address, now)
    if not (is_unchanged and is_allowed and delivery.allows_message(prefs, now)):
        return False
    if not prefs.confirmed:
        use_allowance(transaction, prefs.address, now)
    put_delivery(transaction, tid, replace(delivery, claimed_until=now + _CLAIM_TIMEOUT))
    return True
