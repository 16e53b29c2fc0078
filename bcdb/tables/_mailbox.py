"""The mailbox, through which all servers of a store pass questions to nodes, and their answers back.

Its rows are among the internal counters, so archives and copies leave them out. The id of a question begins with its
time, so the oldest one sorts first.
"""

import secrets
from collections.abc import Iterable, Iterator

from . import _keys as keys
from ._records import MAXIMUM_NUMBER, as_bytes, check_range
from ._view import COUNTERS, View, WritableView

_LIFETIME = 60  # seconds of a question and its answer
_ID_SIZE = 16

# The prefixes of the rows. Each key ends with the id of a question.
_ALL = keys.MAILBOX + b"e"  # its value is the customer and the node
_BY_CUSTOMER = keys.MAILBOX + b"c"
_OPEN = keys.MAILBOX + b"q"  # by node, until it is answered; its value is the question
_ANSWERS = keys.MAILBOX + b"a"


class Mailbox:
    """Reads the database table that relays customers' log and usage requests to nodes, and the replies back."""

    def __init__(self, view: View) -> None:
        self._view = view

    def count_questions(self, tid: int) -> int:
        """Return the number of a customer's questions, including the answered ones."""
        return sum(1 for _ in self._scan(_BY_CUSTOMER + keys.ID.pack(tid)))

    def list_asked_nodes(self) -> set[str]:
        """Return the nodes that have open questions."""
        return {key[1:-_ID_SIZE].decode() for key, _ in self._scan(_OPEN)}

    def list_questions(self, node_id: str) -> Iterator[tuple[bytes, bytes]]:
        """Yield the open questions of a node, each after its id, the oldest first."""
        return self._scan(_OPEN + keys.node(node_id))

    def get_answers(self, ids: Iterable[bytes]) -> dict[bytes, bytes]:
        """Return the answers that have arrived, by the ids of their questions."""
        rows = self._view.fetch(COUNTERS, [_ANSWERS + each for each in ids])
        return {key.removeprefix(_ANSWERS): answer for key, answer in rows if answer is not None}

    def has_expired(self, now: int) -> bool:
        """Return whether the oldest question has to be removed."""
        oldest = self._view.first(COUNTERS, _ALL, _ALL + keys.HIGHEST)
        return oldest is not None and _is_expired(oldest.removeprefix(_ALL), now)

    def _scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        for key, value in self._view.scan(COUNTERS, prefix, prefix + keys.HIGHEST):
            yield key.removeprefix(prefix), value


class WritableMailbox(Mailbox):
    """Reads and writes the database table that relays customers' log and usage requests to nodes, and the replies."""

    _view: WritableView

    def add_question(self, tid: int, node_id: str, question: bytes, now: int) -> bytes:
        """Store a customer's question to a node, and return its id."""
        question = as_bytes(question, "the question")
        question_id = keys.pack_number(now, "the time") + secrets.token_bytes(keys.ID.size)
        customer = keys.pack_number(tid, "the threebot id")
        node = keys.node(node_id)
        self._view.put(COUNTERS, _ALL + question_id, customer + node)
        self._view.put(COUNTERS, _BY_CUSTOMER + customer + question_id)
        self._view.put(COUNTERS, _OPEN + node + question_id, question)
        return question_id

    def add_answer(self, node_id: str, question_id: bytes, answer: bytes) -> bool:
        """Store an answer if the node has such an open question, and return whether it has."""
        answer = as_bytes(answer, "the answer")
        question_id = as_bytes(question_id, "the id of the question")
        key = _OPEN + keys.node(node_id) + question_id
        if self._view.get(COUNTERS, key) is None:
            return False
        self._view.delete(COUNTERS, key)
        self._view.put(COUNTERS, _ANSWERS + question_id, answer)
        return True

    def remove_expired(self, now: int) -> None:
        """Remove the questions that are a minute old, with their answers."""
        check_range(now, 0, MAXIMUM_NUMBER, "the time")
        for question_id, parties in list(self._scan(_ALL)):
            if _is_expired(question_id, now):
                customer = parties[: keys.ID.size]
                node = parties[keys.ID.size :]
                for prefix in (_ALL, _BY_CUSTOMER + customer, _OPEN + node, _ANSWERS):
                    self._view.delete(COUNTERS, prefix + question_id)


def _is_expired(question_id: bytes, now: int) -> bool:
    asked, _ = keys.pair(question_id)
    return abs(now - asked) >= _LIFETIME  # the clock can have been set back
