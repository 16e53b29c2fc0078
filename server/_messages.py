"""The texts of notifications."""

from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import quote

from ..actors import Context
from ..actors.reservations_attention import APPROVE, NodeTask
from ..directory import Wishes
from ..rules import PURPOSE_OF, Case, Task
from ..schema import brief
from ..web import TASK_WORDS, sign_path
from ..words import count, date
from ._news import DECLINED, DELETED, EXPIRED, LOST, NOT_EXTENDED, RUNS
from ._sent import News

_MOST_PARTS = 50
_NEWS = {
    RUNS: "It runs",
    DELETED: "{who} deleted it",
    LOST: "One of its nodes is lost, with the data on it",
    DECLINED: "The farmer declined it",
    EXPIRED: "It was not signed and paid in time",
    NOT_EXTENDED: "The later end was declined",
}


class Part(NamedTuple):
    """One thing in a message."""

    title: str
    details: Sequence[str]
    path: str  # of its page in the dashboard
    waits: bool = True  # whether the reader has to act


def task_part(case: Case, task: Task) -> Part:
    """Return what a person has to do about a reservation."""
    number, purpose = case.reservation.id, PURPOSE_OF.get(task.does)
    words = TASK_WORDS[task.does][1].format(customer="the customer", farmers="the farmers")
    details = [f"Deadline: {date(task.until)}"] * bool(task.until)
    path = sign_path(number, purpose, task.who) if purpose else f"/reservations/{number}"
    return Part(f"Order {number}: {words}", details, path)


def node_part(context: Context, task: NodeTask) -> Part:
    """Return what a farmer has to do about a node."""
    name = brief(context.names_of([task.node_id]).get(task.node_id, task.node_id), 44)
    path = f"/nodes/{quote(task.node_id, safe='')}"
    if task.does == APPROVE:
        return Part(f"Node {name}: Approve it, if it is yours", ["It gets no orders until then."], path)
    details = [f"Last poll: {date(task.seen)}", f"It should run {count(len(task.reservations), 'order')}."]
    return Part(f"Node {name}: It is offline", details, path)


def news_part(news: News) -> Part:
    """Return what happened to a reservation, for its customer."""
    words = _NEWS[news.kind].format(who="Its co-signers" if news.who.isdigit() else "The operator")
    return Part(f"Order {news.reservation_id}: {words}", [], f"/reservations/{news.reservation_id}", waits=False)


def message_of(parts: Sequence[Part], url: str) -> tuple[str, str]:
    """Return the title and the text of a message. ``url`` is that of the dashboard."""
    base, more = url.rstrip("/"), len(parts) - _MOST_PARTS
    texts = ["\n".join((each.title, *each.details, base + each.path)) for each in parts[:_MOST_PARTS]]
    texts += [f"and {more} more\n{base}/"] * (more > 0)
    several = f"{len(parts)} things {'wait for you' if all(each.waits for each in parts) else 'that you should know'}"
    return parts[0].title if len(parts) == 1 else several, "\n\n".join(texts)


def request_of(parts: Sequence[Part], url: str, grid: str, tid: int, wish: Wishes) -> tuple[str, str]:
    """Return a message that asks an address to agree, after the titles of some parts.

    It has no text that a user wrote, so nobody can send words of their own to a stranger.
    """
    request = (
        f"User {tid} of {grid} asked for messages at this address. If that is you, confirm it:\n"
        f"{url.rstrip('/')}/notifications/confirm?tid={tid}&token={wish.token}\n\n"
        f"Or in a terminal: workloadmanager user confirm {tid} {wish.token}\n\n"
        "If that is not you, ignore this message."
    )
    if not parts:
        return f"Confirm your address for {grid}", request
    title, text = message_of([each._replace(details=()) for each in parts], url)
    return title, f"{text}\n\n{request}"
