"""One tool or forwarded connection on the agent's side: its streams, its line to the listener, and its command."""

import json
import os
import select
import socket
import subprocess
import sys
import tty
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress

from ...errors import Unavailable
from ..system._proc import open_pidfd
from . import _keeper, _messages

_WATCH_INTERVAL = 0.05  # seconds
_CHUNK = 2**16  # bytes


class ToolSession:
    """The node's side of one running SSH request, such as exec or logs, with its input and output streams.

    ``theirs`` are the descriptors for the listener: the line, and a terminal or three pipes if it has streams.
    """

    def __init__(self, *, has_streams: bool, terminal: str = "") -> None:
        self.terminal = terminal
        self._streams = list[int]()
        self.theirs = list[int]()
        self._line, other = _messages.pair()
        self._line.setblocking(False)  # noqa: FBT003 - its only argument
        self.theirs.append(other.detach())
        try:
            if terminal:
                self._add(*os.openpty())
                tty.setraw(self._streams[0])  # the terminal in the container echoes, and makes signals of keys
            elif has_streams:
                self._add(*reversed(os.pipe()))
                self._add(*os.pipe())
                self._add(*os.pipe())
        except OSError:
            for descriptor in self.theirs:
                os.close(descriptor)
            self.close()
            raise

    def _add(self, theirs: int, own: int) -> None:
        self.theirs.append(theirs)
        self._streams.append(own)

    def end(self) -> None:
        """End it from another thread, as if the customer had disconnected."""
        with suppress(OSError):
            self._line.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        while self._streams:
            os.close(self._streams.pop())
        self._line.close()

    def report(self, outcome: _messages.AgentReply, *descriptors: int) -> None:
        with suppress(OSError):  # the customer has gone
            _messages.send(self._line, outcome, descriptors)

    def wait(self, seconds: float | None, descriptor: int | None = None, event: int = select.POLLIN) -> bool:
        """Sleep, or wait for a descriptor and return whether it is ready. Raise `Unavailable` if the work has ended."""
        poll = select.poll()
        poll.register(self._line, select.POLLIN)
        if descriptor is not None:
            poll.register(descriptor, event)
        ready = dict(poll.poll(None if seconds is None else seconds * 1000))
        if self._line.fileno() in ready:
            raise Unavailable("the connection has ended")
        return bool(ready)

    def read(self, seconds: float) -> bytes | None:
        """Return the next bytes of its stdin, which are empty at its end. Return None if none come in time."""
        stdin = self._streams[0]
        if not self.wait(seconds, stdin):
            return None
        return os.read(stdin, _CHUNK)

    def write(self, data: bytes) -> None:
        """Write to its stdout."""
        self._write(self._streams[1], data)

    def remark(self, sentence: str) -> None:
        """Write a line to its stderr, or to its terminal."""
        end = "\r\n" if self.terminal else "\n"
        self._write(self._streams[-1], f"workloadmanager: {sentence}{end}".encode())

    def _write(self, stream: int, data: bytes) -> None:
        rest = memoryview(data)
        os.set_blocking(stream, False)
        while rest:
            self.wait(None, stream, select.POLLOUT)
            rest = rest[os.write(stream, rest) :]

    def run(
        self,
        job: _keeper.SupervisedCommand,
        env: Mapping[str, str] | None,
        watch: Callable[[], None] | None = None,
        *,
        reads: bool,
    ) -> int:
        """Let a keeper run a command with the streams, and return its exit status. ``watch`` can raise to end it."""
        stdin, stdout, stderr = self._streams * 3 if self.terminal else self._streams
        with ExitStack() as stack:
            lifeline, held = (stack.enter_context(each) for each in socket.socketpair())
            job = job._replace(lifeline=lifeline.fileno())
            keeper = subprocess.Popen(  # noqa: S603 - no shell
                [sys.executable, "-I", "-S", _keeper.__file__, json.dumps(job)],
                stdin=stdin if reads else subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
                pass_fds=[each for each in (job.lifeline, job.folder) if each >= 0],
                start_new_session=True,
                cwd="/proc",
                env=env,
                umask=0o022,
            )
            stack.callback(keeper.wait)
            stack.callback(held.close)
            stack.callback(os.close, pidfd := open_pidfd(keeper.pid))
            while not self.wait(_WATCH_INTERVAL if watch else None, pidfd):
                if watch:
                    watch()
        return keeper.returncode
