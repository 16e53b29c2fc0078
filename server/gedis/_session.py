"""The session of a connection: who its client is, its messages to actors, and the replies for their answers.

Nodes of 2019 and 2020 need help here: they report without their id, and the first ones never report a deletion.
"""

import logging
import sys
from collections import OrderedDict
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from time import perf_counter
from typing import Any

import msgspec

from ...directory._checks import MAX_NODE_ID_LENGTH
from ...engine import Caller, ErrorDetails, Request, Role
from ...engine.runtime._declaration import seconds_to_wait
from ...engine.runtime._waiting import WaitingRequest
from ...errors import PermissionDenied, WorkloadManagerError
from .._access import LOGIN, Challenge, remember
from .._budget import ConnectionSlot
from .._grants import Grant
from .._large_requests import LARGE
from .._logs import log_unexpected
from .._state import MORE, PAGED, CommandRoute, ServerState
from ._resp import Encode, Format, error_line, json_reply, read_payload

logger = logging.getLogger(__name__)

_MAX_FAILED_LOGINS = 5
_MAX_NODES = 64  # nodes of one host or connection; with more, the sender of a report is unknown
_POLL_MAX_AGE = 3600  # seconds for which a poll identifies the node at a host
_TIME_TO_DELETE = 86400  # seconds
_FIRST_POLL = b"default.workload_manager.workloads_list"
"""The poll of nodes of November 2019. Later ones have other names for it."""


class PendingCommand(msgspec.Struct, eq=False):
    """A Redis command without a reply yet. An actor sets its answer here, from the actor's own thread."""

    reply: bytes = b""  # empty until there is an answer
    actor: str = ""  # the name of the actor in the process
    message: object = None  # for the actor
    encode: Encode = json_reply  # for the reply
    call: str = ""  # the name of the command in errors
    size: int = 0  # the bytes that the command takes while it waits
    is_large: bool = False  # whether it takes turns with other large requests
    since: float = msgspec.field(default_factory=perf_counter)  # when its timeout begins: after a poll's wait
    deliver: Callable[..., None] = lambda *_: None  # takes this command, and the value or the error

    def set(self, value: object = None) -> None:
        """Answer with a value."""
        self.deliver(self, value, None)

    def set_exception(self, exc_info: ErrorDetails | None = None) -> None:
        """Answer with an error; without one, with the error that is being handled."""
        self.deliver(self, None, (exc_info or sys.exc_info())[1] or RuntimeError("there is no error"))


class GedisSession:
    """The session of one Redis protocol connection: who is logged in, and how its commands reach actors."""

    def __init__(self, state: ServerState, host: str, anonymous: Caller, slot: ConnectionSlot) -> None:
        self.state = state
        self.host = host
        self.slot = slot
        self.anonymous = anonymous
        self.number = state.figures.accepted = state.figures.accepted + 1
        self.since = state.context.clock()
        self.is_closing = False  # the connection closes after the last reply
        self._failures = 0
        self.reset()

    @property
    def caller(self) -> Caller:
        """Who the client is. After its key was replaced, it is no longer logged in."""
        return self.anonymous if self._grant.is_revoked else self._grant.caller

    @property
    def is_member(self) -> bool:
        """Whether the client is a guest, or has a login that is admitted."""
        return self.caller.role is not Role.stranger and not self.slot.is_counted

    def log_in(self, grant: Grant) -> None:
        """Give the connection the role of a login."""
        self._grant = grant
        self.state.access.grants.watch(grant)
        self.state.strangers.note_login(self.slot, grant, self.host)

    def reset(self) -> None:
        """Reset everything but the count of failed logins."""
        self._grant = Grant(self.anonymous)
        self.protocol = 2
        self.content = self.response = Format.auto  # of payloads, and of replies
        self.name = ""  # set by CLIENT SETNAME
        self.challenge: Challenge | None = None  # the one that the client can answer
        self.in_transaction = False  # after MULTI, everything up to EXEC or DISCARD is refused
        self._polls = OrderedDict[str, int]()  # when each node polled on this connection

    def count_failed_login(self) -> None:
        """Count a failed login, and close the connection after a few."""
        self._failures += 1
        logger.info("a login from %s failed", self.host)
        if self._failures >= _MAX_FAILED_LOGINS:
            logger.warning("closing a connection from %s after %d failed logins", self.host, self._failures)
            self.is_closing = True

    def prepare(self, route: CommandRoute, command: list[bytes]) -> PendingCommand:
        """Prepare the message for the actor of a call."""
        self.state.admit_call(route.call, self.caller, self.host)
        max_values = self.state.max_values_of(route, is_member=self.is_member)
        payload = read_payload(command, self.content, self.response, max_values)
        arguments = payload.arguments
        caller = self.caller
        encode = payload.encode
        if route.name in PAGED:
            arguments = self.state.drop_large_limit(payload.small())
        elif route.name == "tools_ask":  # its ``wait`` is read below
            arguments = payload.small()
        elif route.name == "set_workload_result":  # signatures cover every byte of these texts
            arguments = payload.with_text("result", "data_json", kept=str)
        elif route.name == "reservation_register":
            arguments = payload.with_text("reservation", "json", kept=str | None)
        if caller.role is Role.guest and route.name == "workloads_list":
            self._note_poll(arguments.get("node_id"))
        elif caller.role is Role.guest and route.name in ("set_workload_result", "workload_deleted"):
            caller = Caller(Role.guest, nodes=self._likely_nodes())
        wait = seconds_to_wait(route.name, arguments)
        kind = WaitingRequest if wait else Request
        if route.name in PAGED:
            limits = self.state.limits
            request = kind(arguments, caller, page_bytes=limits.maximum_page_bytes, page_entries=limits.maximum_page)
            encode = partial(_encode_page, request.cuts, encode)
        else:
            request = kind(arguments, caller)
        if command[0].lower() == _FIRST_POLL and (node_id := arguments.get("node_id") or caller.node_id):
            encode = partial(self._assume_deletions, str(node_id), encode)
        if logger.isEnabledFor(logging.DEBUG):
            extra = {"request": request.name, "connection": self.number, "caller": str(caller)}
            logger.debug("calling %s", route.call.name, extra=extra)
        is_large = payload.memory > LARGE
        size = 0 if is_large else payload.memory  # a large one waits undecoded
        return PendingCommand(b"", route.name, request, encode, route.name, size, is_large, since=request.since + wait)

    def reply(self, pending: PendingCommand, value: object, error: BaseException | None) -> bytes:
        """Return the reply for an actor's answer: a value or an error."""
        if error is None:
            self.state.note_success(pending.actor, self.caller, self.host)
            try:
                return pending.encode(value)
            except Exception as unexpected:  # noqa: BLE001 - an actor of another package can answer with anything
                return self.error_reply(unexpected, pending.call)
        if pending.actor == LOGIN and isinstance(error, PermissionDenied):
            self.count_failed_login()
        return self.error_reply(self.state.calls.error_for_caller(pending.actor, error), pending.call)

    def error_reply(self, error: BaseException, call: str, code: str = "ERR") -> bytes:
        """Return the reply for an error. An unexpected one is logged."""
        if not isinstance(error, WorkloadManagerError):
            error = log_unexpected(error, call, connection=self.number)
        return error_line(error, call, code)

    def _note_poll(self, node_id: object) -> None:
        """Remember that a node polled on this connection, and from this host."""
        if isinstance(node_id, str) and 0 < len(node_id) <= MAX_NODE_ID_LENGTH:
            of_host = self.state.polls.get(self.host) or OrderedDict()
            now = self.state.context.clock()
            remember(self.state.polls, self.host, of_host)
            for polls in (self._polls, of_host):
                remember(polls, node_id, now, max_size=_MAX_NODES + 1)  # one more shows that there are too many

    def _likely_nodes(self) -> tuple[str, ...]:
        """Return the nodes that polled on this connection, else from its host; none if some may have been dropped."""
        since = self.state.context.clock() - _POLL_MAX_AGE
        nodes = self._polls or [node for node, when in self.state.polls.get(self.host, {}).items() if when > since]
        return tuple(nodes) if len(nodes) <= _MAX_NODES else ()

    def _assume_deletions(self, node_id: str, encode: Encode, reply: Any) -> bytes:  # noqa: ANN401 - an object of a model
        """Record as done the deletions that a node of 2019 got a day ago, and encode the reply to its poll."""
        first_sent = self.state.deletions
        now = self.state.context.clock()
        for gwid in (workload.workload_id for workload in reply.workloads if workload.to_delete):
            if (node_id, gwid) not in first_sent:
                remember(first_sent, (node_id, gwid), now)
            elif now - first_sent[node_id, gwid] >= _TIME_TO_DELETE:
                del first_sent[node_id, gwid]
                report = Request({"workload_id": gwid, "node_id": node_id}, self.caller, is_assumed=True)
                with suppress(WorkloadManagerError):  # the deletion is sent again, and assumed a day later
                    self.state.calls.ask_into("workload_deleted", report, None)
        return encode(reply)


def _encode_page(cuts: list[int], encode: Encode, reply: Any) -> bytes:  # noqa: ANN401 - an object of a model
    """Encode the reply to a list. It says so if the list has ended early."""
    return encode(msgspec.structs.asdict(reply) | MORE if cuts else reply)
