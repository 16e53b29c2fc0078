"""Fetches customers' questions from the server, checks their grants, and answers them."""

import logging
import math
import threading
import time
from contextlib import suppress
from pathlib import Path

from ... import signing
from ...client import Workload
from ...errors import InputError, NotFound, PermissionDenied, WorkloadManagerError, in_words
from ...models.manager import Manager
from ...models.replies import Question
from ...rules.hosting._grants import answer_message, check_grant_time, is_grant_signed, read_grant
from ..ssh import WorkloadAccess
from ..ssh._keys import CustomerKeys
from ..trust._store import ReservationIdentity
from ._answers import encrypt_answer, write_answer

logger = logging.getLogger(__name__)

_RETRY_INTERVAL = 600.0  # seconds until a server without a mailbox is asked again
_CHECK_INTERVAL = 1.0  # the minimum seconds between two checks for `check_soon`
_LOOKUP_TIMEOUT = 2.0  # seconds to wait for a customer's new key
_MAX_REFUSAL_LENGTH = 250


class QuestionHandler:
    """Fetches the dashboard's requests for container logs and usage from the server, and answers them.

    It needs no long poll of its own, as a question ends the one for workloads.
    """

    def __init__(self, manager: Manager, key: signing.Key, folder: Path, inside: WorkloadAccess) -> None:
        self._manager = manager
        self._key = key
        self._inside = inside
        self._keys = CustomerKeys(manager, folder)
        self._lock = threading.Lock()
        self._answered = 0  # how many so far
        self._refused = -math.inf  # when the server last had no mailbox
        self._is_closed = False
        self._wanted = threading.Event()
        threading.Thread(target=self._check_when_wanted, name="questions", daemon=True).start()

    def close(self) -> None:
        self._is_closed = True
        self._wanted.set()
        self._keys.close()

    def check_soon(self) -> None:
        """Look for questions in the background. This is for an agent that is too busy for long polls."""
        if self._has_mailbox:
            self._wanted.set()

    def wait_for_workloads(self, cursor: int, seconds: float) -> list[Workload] | None:
        """Make a long poll, and answer questions meanwhile. Return None if the server has no mailbox."""
        deadline = time.monotonic() + seconds
        while self._has_mailbox:
            answered = self._answered
            try:
                reply = self._manager.workloads_list(node_id=self._key.node_id, cursor=cursor, wait=seconds, tools=True)
            except InputError:
                self._refused = time.monotonic()
                break
            if reply.workloads or time.monotonic() >= deadline:
                return list(reply.workloads)
            self._answer_all()
            seconds = deadline - time.monotonic()
            if seconds <= 0 or answered == self._answered:  # without a question, the server stops or cannot wait
                return []
        return None

    @property
    def _has_mailbox(self) -> bool:
        return time.monotonic() - self._refused >= _RETRY_INTERVAL

    def _check_when_wanted(self) -> None:
        while self._wanted.wait() and not self._is_closed:
            self._wanted.clear()
            self._answer_all()
            time.sleep(_CHECK_INTERVAL)

    def _answer_all(self) -> None:
        if self._is_closed:
            return
        with self._lock, suppress(WorkloadManagerError):  # the agent's own poll warns of a server that is down
            try:
                questions = self._manager.tools_poll(node_id=self._key.node_id).questions
            except NotFound:
                self._refused = time.monotonic()
                return
            for question in questions:
                fields = self._answer_or_refuse(question)
                self._manager.tools_answer(question_id=question.question_id, node_id=self._key.node_id, **fields)
                self._answered += 1

    def _answer_or_refuse(self, question: Question) -> dict[str, str]:
        try:
            answer = self._answer(question)
        except WorkloadManagerError as error:
            return {"refusal": str(error)[:_MAX_REFUSAL_LENGTH]}
        except Exception as error:  # noqa: BLE001 - an open question would end each long poll at once
            logger.warning("a question for a log could not be answered: %s", in_words(error))
            return {"refusal": "it cannot read the log now"}
        return {"answer": answer, "signature": self._key.sign_bytes(answer_message(question.grant, answer)).hex()}

    def _answer(self, question: Question) -> str:
        """Return the encrypted answer. The node repeats the checks of the server, which it does not trust."""
        now = int(time.time())
        grant = read_grant(question.grant)
        if grant.node_id != self._key.node_id:
            raise PermissionDenied("the grant is for another node")
        check_grant_time(grant, now)
        task = self._inside.task_of(grant.gwid, self._verify_customer(grant.gwid, question))
        if task is None or task.workload.kind != "container":
            raise NotFound(f"it has no container {grant.gwid}")
        answer = write_answer(grant, task.workload, self._inside.logs.file_of(grant.gwid), now)
        try:
            return encrypt_answer(grant.key, answer)
        except ValueError as error:
            raise InputError("nothing can be encrypted to the key in the grant") from error

    def _verify_customer(self, gwid: str, question: Question) -> ReservationIdentity:
        """Return the reservation of a workload, if the latest key of its customer has signed the question."""
        owner = self._keys.owner_of(gwid)
        if owner is None:
            raise NotFound(f"it has no container {gwid}")
        origin, key = owner
        lookup = self._keys.look_up(origin)  # in any case, so that a replaced key stops working
        if is_grant_signed(question.grant, question.signature, bytes.fromhex(key)):
            return origin
        with suppress(TimeoutError):
            lookup.result(_LOOKUP_TIMEOUT)
        origin, key = self._keys.owner_of(gwid) or owner
        if not is_grant_signed(question.grant, question.signature, bytes.fromhex(key)):
            raise PermissionDenied(f"the customer of {gwid} has not signed the grant")
        return origin
