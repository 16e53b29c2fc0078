"""The calls that pass a customer's question to a node, and its answer back (``docs/internals/mailbox.md``)."""

import re
from functools import partial
from itertools import islice

from msgspec import msgpack

from ...bcdb import Transaction
from ...errors import Conflict, InputError, Overloaded, PermissionDenied
from ...rules import AVAILABLE, parse_gwid
from ...rules.hosting._grants import LIVE_FEATURE, NodeQueryGrant, check_grant_time, is_grant_signed, read_grant
from ..runtime._access import Caller, acting_node, sees_queues
from ..runtime._call import CallActor
from ..runtime._context import Context
from ..runtime._declaration import Access
from ..runtime._waiting import WaitingQuestions, WaitingRequest, check_wait
from ..transactions._changes import case_of
from ..transactions._reading import reading

_MAX_QUESTIONS = 120  # of a customer in a minute; an open page asks 20
_MAX_POLLED = 8  # questions in one reply
_MAX_BYTES = {"answer": 160 * 1024, "signature": 128, "refusal": 1024}


class ToolsAsk(CallActor):
    """Ask a node for the log and usage of a container, and wait for its encrypted answer.

    ``docs/internals/mailbox.md`` has the formats. All fields of the reply are empty if the node does not answer
    in time.

    Errors: ``input`` for an unreadable grant; ``not_found`` if there is no such workload; ``permission`` unless its
    customer has signed a current grant, and for nodes and other users; ``conflict`` if the node lacks the feature
    ``live``; ``overloaded`` after 120 questions of a customer in a minute.

    ```in
    grant = (S)       # a JSON text that names the node, the workload, an expiry and a fresh key
    signature = (S)   # of the grant, by the customer, in hex
    wait = (F)        # the seconds to wait for the answer, at most 60
    ```

    ```out
    answer = (S)      # encrypted to the key in the grant, in Base64
    signature = (S)   # of the grant and the answer, by the node, in hex
    refusal = (S)     # why the node gives no answer
    ```
    """

    _access = Access.session

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._waiting = WaitingQuestions(context)

    def on_stop(self) -> None:
        """Answer the customers that wait."""
        self._waiting.stop()

    def on_failure(self, *_: object, **__: object) -> None:
        """Answer the customers that wait, as the next actor does not know them."""
        self._waiting.stop()

    def tools_ask(self, *, grant: str, signature: str, wait: float) -> object:
        context = self._context
        check_wait(wait)
        granted = read_grant(grant)
        tid = self._find_customer(granted)
        if len(signature) > _MAX_BYTES["signature"] or not is_grant_signed(grant, signature, context.key_of(tid)):
            raise PermissionDenied(f"is not from the current key of the customer of {granted.gwid}", path="signature")
        now = context.clock()
        check_grant_time(granted, now)
        if (
            LIVE_FEATURE
            not in context.nodes.availability_of([granted.node_id]).get(granted.node_id, AVAILABLE).features
        ):
            raise Conflict(f"the node of {granted.gwid} sends no logs through the server; its farmer has to upgrade it")

        def add_question(transaction: Transaction) -> bytes:
            if transaction.mailbox.count_questions(tid) >= _MAX_QUESTIONS:
                raise Overloaded(f"you have asked for logs {_MAX_QUESTIONS} times in a minute; close some pages")
            return transaction.mailbox.add_question(tid, granted.node_id, msgpack.encode((grant, signature)), now)

        question_id = context.store.write(add_question)
        look = partial(self._read_answer, question_id)
        answer, end = self._waiting.add(question_id.hex(), wait, look, self._output.new(), since=self._waiting.round)
        if isinstance(self._request, WaitingRequest):
            self._request.ended.add_done_callback(lambda _: end())
        return answer

    def _find_customer(self, grant: NodeQueryGrant) -> int:
        """Return the customer of a grant's workload. Refuse other users, and a node that does not have it."""
        gwid = parse_gwid(grant.gwid)
        with reading(self._context) as reader:
            case = case_of(self._context, reader, gwid, path="grant")
        tid = case.reservation.customer_tid
        if not sees_queues(self._caller) and self._caller.tid != tid:
            raise PermissionDenied(f"only the customer of {grant.gwid} can read its log; you are {self._caller}")
        case.check_placed(gwid.workload_id, grant.node_id, path="grant")
        return tid

    def _read_answer(self, question_id: bytes) -> object | None:
        with self._context.store.read() as reader:
            stored = reader.mailbox.get_answers([question_id]).get(question_id)
        return None if stored is None else self._output.type(**msgpack.decode(stored))


class ToolsPoll(CallActor):
    """Return the eight oldest requests for a container's log and usage that a node has not answered yet.

    It does not wait: ``tools`` of `workloads_list` tells a node when to call it.

    Errors: ``permission`` for users and other nodes.

    ```in
    node_id = (S)   # the node; left out: the logged-in node
    ```

    ```out
    questions = (LO) !tfgrid.workloads.question.1
    more = (B)   # whether others wait; they come once these are answered
    ```
    """

    _access = Access.session

    def tools_poll(self, *, node_id: str = "") -> object:
        node_id = _require_node(self._caller, node_id)
        questions = []
        with self._context.store.read() as reader:
            for question_id, stored in islice(reader.mailbox.list_questions(node_id), _MAX_POLLED + 1):
                grant, signature = msgpack.decode(stored)
                questions.append({"question_id": question_id.hex(), "grant": grant, "signature": signature})
        return self._output.new(questions=questions[:_MAX_POLLED], more=len(questions) > _MAX_POLLED)


class ToolsAnswer(CallActor):
    """Answer or refuse, as a node, a request for a container's log and usage. Only the first answer counts.

    Errors: ``input`` for a field that is too long; ``permission`` for users and other nodes.

    ```in
    question_id = (S)   # from tools_poll
    node_id = (S)       # the node; left out: the logged-in node
    answer = (S)        # encrypted to the key in the grant, in Base64; at most 160 KiB
    signature = (S)     # of the grant and the answer, by the node, in hex
    refusal = (S)       # why the node gives no answer; at most 1 KiB
    ```

    ```out
    stored = (B)   # false if the node has no such open question, as after a minute
    ```
    """

    _access = Access.session

    def tools_answer(
        self, *, question_id: str, node_id: str = "", answer: str = "", signature: str = "", refusal: str = ""
    ) -> object:
        node_id = _require_node(self._caller, node_id)
        if not re.fullmatch("[0-9a-f]{32}", question_id):
            raise InputError("must be 32 hex digits, as tools_poll returns them", path="question_id")
        fields = {"answer": answer, "signature": signature, "refusal": refusal}
        for name, text in fields.items():
            if len(text.encode()) > _MAX_BYTES[name]:
                raise InputError(f"has more than {_MAX_BYTES[name]} bytes", path=name)

        def add_answer(transaction: Transaction) -> object:
            is_stored = transaction.mailbox.add_answer(node_id, bytes.fromhex(question_id), msgpack.encode(fields))
            return self._output.type(stored=is_stored)

        return self._context.store.submit(add_answer)


def _require_node(caller: Caller, node_id: str) -> str:
    if acting_id := acting_node(caller, node_id):
        return acting_id
    raise InputError("is missing; only a node that is logged in can leave it out", path="node_id")
