"""The agent's handlers for the listener's questions. The agent verifies each login, and ties all work to one."""

import itertools
import logging
import os
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from ... import rules, signing
from ...errors import Overloaded, PermissionDenied, Unavailable, WorkloadManagerError, in_words
from . import _messages as messages
from ._keys import CustomerKeys
from ._messages import AgentReply
from ._tool_session import ToolSession
from ._tools import WorkloadTools
from ._workload_access import WorkloadAccess

logger = logging.getLogger(__name__)

LIMITS = {"connections": 32, "tools": 16, "forwarded connections": 128}
"""The limits for each customer on a node."""
_KEY_INTERVAL = 60.0  # seconds between key lookups for a customer who stays logged in


@dataclass(slots=True)
class _Login:
    """The node agent's record of a customer's SSH login: its key, its workload, and when the key was last checked."""

    tools: WorkloadTools
    key: str
    checked: float = field(default_factory=time.monotonic)  # when the server was last asked about the key


class SshLogins:
    """The node agent's handler that verifies and tracks customers' logins at one SSH listener. Thread-safe."""

    def __init__(self, key: signing.Key, inside: WorkloadAccess, keys: CustomerKeys) -> None:
        self._key = key
        self._inside = inside
        self._keys = keys
        self._logins: dict[int, _Login] = {}
        self._work: dict[
            ToolSession, tuple[int, int, str]
        ] = {}  # with its login, its customer, and its name in `LIMITS`
        self._numbers = itertools.count(1)
        self._lock = threading.Lock()

    def answer(self, question: messages.Question) -> tuple[AgentReply, list[int]]:
        """Answer at once. The caller closes the descriptors."""
        try:
            match question:
                case messages.SignRequest(digest):
                    return AgentReply(signature=self._sign(digest)), []
                case messages.LookUpRequest(user):
                    return AgentReply(), [self._look_up(user)]
                case messages.LogInRequest():
                    return AgentReply(self._log_in(question)), []
                case messages.LogOut(number):
                    self._end(number)
                    return AgentReply(), []
                case messages.RunRequest(number, request, terminal):
                    make = partial(ToolSession, has_streams=True, terminal=terminal)
                    return AgentReply(), self._start(number, "tools", make, partial(WorkloadTools.run, text=request))
                case messages.ConnectRequest(number, host, port):
                    make = partial(ToolSession, has_streams=False)
                    do = partial(WorkloadTools.connect, host=host, port=port)
                    return AgentReply(), self._start(number, "forwarded connections", make, do)
        except (WorkloadManagerError, OSError, RuntimeError) as error:
            return _failure(error), []

    def end_outdated(self) -> list[messages.Revoke]:
        """End the logins whose workload is deleted, or whose key was rotated."""
        ended = []
        for number, login in list(self._logins.items()):
            with suppress(Unavailable):  # the database is locked; the next call decides
                if reason := self._reason_to_revoke(login):
                    self._end(number)
                    ended.append(messages.Revoke(number, reason))
            if time.monotonic() - login.checked > _KEY_INTERVAL:
                login.checked = time.monotonic()
                self._keys.look_up(login.tools.origin)
        return ended

    def end_all(self) -> None:
        for number in list(self._logins):
            self._end(number)

    def _sign(self, digest: bytes) -> bytes:
        """Sign a hash, but never valid UTF-8. The node's results and logins are UTF-8, and a hash hardly ever is."""
        try:
            digest.decode()
        except UnicodeDecodeError:
            return self._key.sign_bytes(digest)
        raise PermissionDenied("this is no hash")

    def _look_up(self, user: str) -> int:
        owner = self._keys.owner_of(user)
        own, theirs = messages.pair()
        if owner:
            self._keys.look_up(owner[0]).add_done_callback(lambda _: own.close())
        else:
            own.close()
        return theirs.detach()

    def _log_in(self, proof: messages.LogInRequest) -> int:
        """Verify that the customer has signed a request to log in as this workload (RFC 4252, section 7)."""
        owner = self._keys.owner_of(proof.user)
        user = proof.user.encode()
        request = b"\x32" + len(user).to_bytes(4) + user + b"\0\0\0\x0essh-connection"
        is_request = proof.data.startswith(b"\0\0\0\x20") and proof.data.startswith(request, 36)  # after the session id
        if not (owner and is_request and rules.verifies(bytes.fromhex(owner[1]), proof.data, proof.signature)):
            raise PermissionDenied("this is not the customer")
        login = _Login(WorkloadTools(self._inside, self._keys, proof.user, owner[0]), owner[1])
        if reason := self._reason_to_revoke(login):
            raise PermissionDenied(reason)
        with self._lock:
            _check_limit("connections", sum(other.tools.origin.tid == owner[0].tid for other in self._logins.values()))
            self._logins[number := next(self._numbers)] = login
        logger.info("threebot %s has logged in to workload %s", owner[0].tid, proof.user)
        return number

    def _reason_to_revoke(self, login: _Login) -> str:
        gwid = login.tools.gwid
        origin = login.tools.origin
        owner = self._keys.owner_of(gwid)
        if not (owner and owner[0] == origin and self._inside.task_of(gwid, origin)):
            return f"{gwid} is deleted"
        return "" if owner[1] == login.key else "the key of its customer has changed"

    def _end(self, number: int) -> None:
        with self._lock:
            self._logins.pop(number, None)
            for work, (login, _, _) in self._work.items():
                if login == number:
                    work.end()

    def _start(
        self, number: int, name: str, make: Callable[[], ToolSession], do: Callable[[WorkloadTools, ToolSession], None]
    ) -> list[int]:
        with self._lock:
            if (login := self._logins.get(number)) is None or self._reason_to_revoke(login):
                raise PermissionDenied("the login has ended")
            tid = login.tools.origin.tid
            _check_limit(name, sum(entry[1:] == (tid, name) for entry in self._work.values()))
            work = make()
            try:
                threading.Thread(
                    target=self._do, args=(work, partial(do, login.tools)), name="tool", daemon=True
                ).start()
            except RuntimeError:  # the machine has no thread left
                for descriptor in work.theirs:
                    os.close(descriptor)
                work.close()
                raise
            self._work[work] = number, tid, name
        return work.theirs

    def _do(self, work: ToolSession, do: Callable[[ToolSession], None]) -> None:
        try:
            do(work)
        except Exception as error:  # noqa: BLE001 - it concerns only this customer, who reads it
            work.report(_failure(error))
        finally:
            with self._lock:
                del self._work[work]
            work.close()


def _check_limit(name: str, present: int) -> None:
    if present >= LIMITS[name]:
        raise Overloaded(f"you have {LIMITS[name]} {name} on this node, which is the limit; end one, and try again")


def _failure(error: Exception) -> AgentReply:
    known = error if isinstance(error, WorkloadManagerError) else Unavailable(f"the node failed: {in_words(error)}")
    return AgentReply(kind=known.kind, message=known.message)
