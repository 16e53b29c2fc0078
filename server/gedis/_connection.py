"""The connections of the Redis protocol: each reads commands, and answers them in order and within the limits."""

import asyncio
import logging
from collections import deque
from collections.abc import Container
from contextlib import suppress
from functools import partial
from itertools import count
from time import perf_counter
from typing import cast

from ...client._calls import is_repeatable
from ...common.address import Address
from ...engine import Caller, Role
from ...engine.runtime._waiting import WaitingRequest
from ...errors import InputError, Overloaded, Unavailable, WorkloadManagerError
from .._budget import ConnectionSlot
from .._state import STOP_TIMEOUT, ServerState
from ._commands import handle
from ._resp import error_line, next_command
from ._session import GedisSession, PendingCommand

logger = logging.getLogger(__name__)

_SMALL = 64 * 1024  # bytes that a connection can always hold; only larger amounts are counted
_REFUSAL_BYTES = 1024  # the most that the error in place of a reply takes
_FIRST_BATCH = 8
"""How many commands of one call are pending at once before the size of the replies is known."""
_FULL_SWEEP = 30  # every so many sweeps check all connections
_LINGER_TIMEOUT = 1.0  # seconds for the client to close first; a TCP reset could discard the last reply
_STRANGER_IDLE_TIMEOUT = 60  # seconds; idle strangers must not use up the connections


class GedisConnections:
    """The server's open connections of the Redis protocol, and the memory that they hold together."""

    def __init__(self, state: ServerState) -> None:
        self.state = state
        self.open: set[GedisConnection] = set()
        self.polling: set[GedisConnection] = set()  # those whose poll waits for work: most sweeps skip them
        self._sweeps = count()
        self.large: dict[GedisConnection, int] = {}  # the bytes that connections with large buffers hold
        self.held = 0  # the sum of these
        self._waiting: dict[GedisConnection, None] = {}  # large ones that take turns above the total limit, in order

    @property
    def is_full(self) -> bool:
        """Whether all connections together hold more bytes than the limit."""
        return self.held > self.state.limits.maximum_total_waiting_bytes

    def hold(self, connection: GedisConnection, size: int, *, is_stuck: bool = False) -> bool:
        """Record how many bytes a connection holds, 0 if few, and return whether it may read more.

        Above the total limit, large connections read one at a time, in the order in which they exceeded it. One that is
        stuck because its client reads no replies does not block the others.
        """
        self.held += size - self.large.pop(connection, 0)
        if size:
            self.large[connection] = size
        waiting = self._waiting
        if size and self.is_full and not is_stuck:
            waiting.setdefault(connection)
        elif connection in waiting:
            del waiting[connection]
            if waiting:
                asyncio.get_running_loop().call_soon(next(iter(waiting)).process_commands)
        return connection not in waiting or connection is next(iter(waiting))

    def sweep(self, now: float) -> None:
        """Apply the timeouts, and count the bytes of replies that clients have not read."""
        unsent = 0
        for connection in self.open - self.polling if next(self._sweeps) % _FULL_SWEEP else list(self.open):
            try:
                unsent += connection.sweep(now)
            except Exception:
                logger.exception("cannot check the timeouts of a connection")
        self.state.figures.unsent = unsent

    async def close(self) -> None:
        """Let each connection finish the commands in progress; abort those that are too slow."""
        for connection in list(self.open):
            connection.finish()
        until = perf_counter() + STOP_TIMEOUT
        while self.open and perf_counter() < until:
            await asyncio.sleep(0.01)
        if left := list(self.open):
            logger.warning("aborting %d connections that did not end within %g s", len(left), STOP_TIMEOUT)
            for connection in left:
                connection.transport.abort()
            await asyncio.sleep(0)


class GedisConnection(asyncio.Protocol):
    """The asyncio protocol that answers the Redis commands of one client connection.

    A command starts when no other is pending, or only commands of the same call, since an actor handles its messages in
    order. So a pipeline has the same results as commands that are sent one by one. The event loop calls all
    methods but `deliver`.
    """

    transport: asyncio.Transport
    _session: GedisSession

    def __init__(
        self,
        connections: GedisConnections,
        address: Address,
        loop: asyncio.AbstractEventLoop,
        slot: ConnectionSlot | None = None,
    ) -> None:
        self._slot = slot or ConnectionSlot()
        self._all = connections
        self._state = connections.state
        self._limits = connections.state.limits
        self._loop = loop
        self._address = address  # that the client connected to
        self._peer = ""
        self._buffer = bytearray()  # received, but not started
        self._pending: deque[PendingCommand] = deque()  # commands without a reply, all of one call
        self._command = b""  # the name of that call
        self._waiting: WaitingRequest | None = None  # the last of these commands, if it is a poll that can wait
        self._max_pending = 0
        self._pending_bytes = 0
        self._written = 0  # the bytes of all replies
        self._is_paused = False  # nothing is read
        self._has_eof = False  # the client sends nothing more
        self._progress: object = None  # what the last sweep found
        self._progress_at = 0.0  # when that last changed

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Open a session."""
        self.transport = cast("asyncio.Transport", transport)
        self.transport.set_write_buffer_limits(high=self._limits.maximum_unsent_bytes)
        host, self._peer = _peer_of(transport)
        self._session = GedisSession(self._state, host, self._state.anonymous(self._address), self._slot)
        self._slot.evict = self._evict
        self._all.open.add(self)
        logger.debug("%s connected to %s", self._peer, self._address)

    def data_received(self, data: bytes) -> None:
        """Start the complete commands."""
        self._state.figures.received += len(data)
        if not self._session.is_closing:
            self._buffer += data
            self.process_commands()

    def eof_received(self) -> bool:
        """Answer the complete commands. The client can still read."""
        self._has_eof = True
        self.process_commands()
        return self.transport.can_write_eof()

    def connection_lost(self, error: Exception | None) -> None:
        """Forget the connection. Later answers are dropped."""
        for pending in self._pending:
            self._state.large_requests.withdraw(pending)
        self._pending.clear()
        self._buffer.clear()
        self._state.strangers.leave(self._slot)
        self._slot.evict = None
        self._end_wait()
        self._all.open.discard(self)
        self._all.polling.discard(self)
        self._all.hold(self, 0)
        logger.debug("%s disconnected%s", self._peer, f": {error}" if error else "")

    def deliver(self, pending: PendingCommand, value: object, error: BaseException | None) -> None:
        """Pass an actor's answer to the event loop, from any thread."""
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._on_answer, pending, value, error)

    def finish(self) -> None:
        """Answer the pending commands, and close."""
        if self._pending or self.transport.get_write_buffer_size():
            self._session.is_closing = True
            self.process_commands()
        else:
            self.transport.close()

    def process_commands(self) -> None:
        """Start the received commands, as far as order and limits allow. Close after the last reply."""
        if self.transport.is_closing():
            return
        buffer = self._buffer
        session = self._session
        try:
            while buffer and not session.is_closing and not self._is_stuck():
                command, size = next_command(buffer, self._limits)
                if not size or (command and not self._can_start(command, size)):
                    break
                if command:
                    self._start(command, size)
                del buffer[:size]  # only moves the beginning
        except InputError as error:
            self._refuse(error)
        if session.is_closing or self._has_eof:
            self._end_wait()
        if not self._pending and (session.is_closing or (self._has_eof and not self._is_stuck())):
            self._end()
        self._update_flow_control()

    resume_writing = process_commands  # the client has read most of its replies

    def end_wait_of(self, callers: Container[Caller]) -> None:
        """End a long poll if one of some callers has made it."""
        if self._waiting is not None and self._waiting.caller in callers:
            self._end_wait()

    def _end_wait(self) -> None:
        """End a long poll, so that it is answered now."""
        if self._waiting is not None:
            self._waiting.end()

    def _is_stuck(self) -> bool:
        """Return whether the client has to read replies first."""
        limit = _SMALL if self._all.is_full else self._limits.maximum_unsent_bytes
        return self.transport.get_write_buffer_size() > limit

    def _can_start(self, command: list[bytes], size: int) -> bool:
        return not self._pending or (
            command[0] == self._command
            and self._waiting is None
            and not self._pending[-1].is_large  # it could be overtaken while it waits for its turn
            and len(self._pending) < min(self._max_pending, self._limits.maximum_outstanding)
            and self._pending_bytes + size <= self._limits.maximum_waiting_bytes
        )

    def _start(self, command: list[bytes], size: int) -> None:
        """Answer a command, or send it to its actor."""
        pending = handle(self._session, command)
        pending.size = max(pending.size, size)
        pending.deliver = self.deliver
        if not self._pending:
            self._command = command[0]
            # The server's own calls run one by one: a login changes the replies to the commands after it.
            self._max_pending = _FIRST_BATCH if pending.actor == pending.call else 1
        self._pending_bytes += pending.size
        self._pending.append(pending)
        self._waiting = pending.message if isinstance(pending.message, WaitingRequest) else None
        if pending.reply:
            self._send()
        elif pending.is_large:
            self._state.large_requests.add(pending, partial(self._ask, pending), is_member=self._session.is_member)
        else:
            self._ask(pending)

    def _ask(self, pending: PendingCommand) -> None:
        try:
            self._state.calls.ask_into(pending.actor, pending.message, pending)
        except WorkloadManagerError:
            pending.set_exception()

    def _on_answer(self, pending: PendingCommand, value: object, error: BaseException | None) -> None:
        """Send an actor's answer in its turn. Drop it if the connection is closed or the answer is too late."""
        self._state.large_requests.finish(pending)
        if pending.reply or not self._pending or self.transport.is_closing():
            return
        pending.reply = self._session.reply(pending, value, error)
        self._max_pending = 1 + self._limits.maximum_unsent_bytes // len(pending.reply)  # the next may be as large
        self._send()
        self.process_commands()

    def _send(self) -> None:
        """Send the replies that are next in order."""
        while self._pending and (reply := self._pending[0].reply):
            self._all.polling.discard(self)
            if self._slot.is_counted:
                reply = self._fit_into_budget(self._pending[0])
            self._pending_bytes -= self._pending.popleft().size
            self._written += len(reply)
            self._state.figures.sent += len(reply)
            self.transport.write(reply)

    def _fit_into_budget(self, pending: PendingCommand) -> bytes:
        """Return the reply for a stranger. If it could be cut off, return the reason, and take no more commands."""
        unsent = self.transport.get_write_buffer_size()
        if not unsent and len(pending.reply) <= _SMALL:  # the system takes it at once
            return pending.reply
        size = len(self._buffer) + self._pending_bytes + unsent + len(pending.reply)
        limit = self._state.strangers.make_room(self._slot, size + _REFUSAL_BYTES * (len(self._pending) + 1))
        if not limit:
            return pending.reply
        self._session.is_closing = True
        reason = f"there is no room for the reply of {len(pending.reply)} bytes, as {limit}"
        if not pending.call or is_repeatable(pending.call, {}):  # clients repeat a call after this kind of error
            return error_line(Overloaded(f"{reason}; try again in a moment, and log in"), pending.call)
        return error_line(Unavailable(f"{reason}; the call may have been carried out, so look first"), pending.call)

    def _refuse(self, error: WorkloadManagerError) -> None:
        """Read no more commands. Send this error after the pending replies, and close."""
        logger.info("closing the connection of %s: %s", self._peer, error)
        self._session.is_closing = True
        self._pending.append(PendingCommand(error_line(error)))
        self._send()

    def _evict(self, error: Overloaded) -> None:
        """End the connection of a stranger. The error must not pass for the reply to a command that is under way."""
        if self._pending or self._session.is_closing:
            self.transport.abort()
        else:
            self._state.lingering.send(self.transport, error_line(error))
        self._session.is_closing = True
        self._buffer.clear()

    def _end(self) -> None:
        """Let the client close first; if it does not, `sweep` closes after a second."""
        self._session.is_closing = True
        self._buffer.clear()
        if self._has_eof or not self.transport.can_write_eof():
            self.transport.close()
            return
        try:
            self.transport.write_eof()
        except OSError:  # the client has closed already
            self.transport.abort()

    def _update_flow_control(self) -> None:
        """Record how many bytes the connection holds, and pause or resume reading."""
        held = len(self._buffer) + self._pending_bytes + self.transport.get_write_buffer_size()
        self._slot.is_sending = self.transport.get_write_buffer_size() > 0
        if error := self._state.strangers.hold(self._slot, held):
            self._evict(error)
            return
        if held <= _SMALL and self not in self._all.large and not self._is_paused:
            return
        shared = held if held > _SMALL and not self._slot.is_counted else 0  # strangers have their own budget
        is_stuck = self._is_stuck()
        has_enough = len(self._buffer) > _SMALL and (is_stuck or bool(self._pending))
        self._is_paused = not self._all.hold(self, shared, is_stuck=is_stuck) or has_enough
        if self._is_paused:
            self.transport.pause_reading()
        else:
            self.transport.resume_reading()

    def sweep(self, now: float) -> int:
        """Apply the timeouts, and return how many bytes of replies the client has not read."""
        if self._pending and self._pending[0].since > perf_counter() and not self.transport.get_write_buffer_size():
            self._all.polling.add(self)
            return 0
        oldest = perf_counter() - self._state.calls.timeout
        for pending in [each for each in self._pending if not each.reply and each.since <= oldest]:
            logger.warning("%s did not answer in time; its later answer is dropped", pending.actor)
            self._on_answer(pending, None, self._state.calls.timeout_error(pending.actor))
        unsent = self.transport.get_write_buffer_size()
        # While the client has replies to read, only reading counts as progress, not sending more.
        phase = (self._session.is_closing, bool(self._pending), bool(self._buffer))
        progress = (self._written - unsent, not unsent and phase)
        if progress != self._progress:
            self._progress = progress
            self._progress_at = now
        if unsent or not self._pending:  # pending answers have their own timeout
            self._check_idle(now - self._progress_at, unsent)
        self.process_commands()
        return unsent

    def _check_idle(self, seconds: float, unsent: int) -> None:
        """Close the connection if it made no progress for too long."""
        limits = self._limits
        if unsent:
            timeout = limits.drain_seconds
            if seconds >= timeout:
                logger.warning("aborting the connection of %s, which read no replies for %d s", self._peer, timeout)
                self.transport.abort()
        elif self._session.is_closing:
            if seconds >= _LINGER_TIMEOUT:
                self.transport.abort()
        elif self._buffer:
            timeout = limits.request_seconds
            if seconds >= timeout and self.transport.is_reading():
                self._refuse(InputError(f"the rest of a command did not arrive within {timeout} s"))
            elif seconds >= timeout:
                message = f"no buffer space was free for a large command within {timeout} s; try again later"
                self._refuse(Overloaded(message))
        else:
            is_stranger = self._session.caller.role is Role.stranger
            timeout = min(limits.idle_seconds, _STRANGER_IDLE_TIMEOUT) if is_stranger else limits.idle_seconds
            if seconds >= timeout:
                logger.info("closing the connection of %s, which was idle for %d s", self._peer, timeout)
                self._end()


def _peer_of(transport: asyncio.BaseTransport) -> tuple[str, str]:
    """Return the host of the client, and its host and port; both are ``unix`` for a Unix socket."""
    name = transport.get_extra_info("peername")
    if not isinstance(name, tuple):
        return "unix", "unix"
    host = f"[{name[0]}]" if ":" in name[0] else name[0]
    return host, f"{host}:{name[1]}"
