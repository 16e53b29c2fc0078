"""The agent's side of SSH. It starts the listener at the first connection, and again after it has died."""

import logging
import os
import select
import socket
import subprocess
import sys
import threading
from collections.abc import Iterable
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import IO

import msgspec

from ... import signing
from ...errors import in_words, printable
from ...models.manager import Manager
from ..system._process import python_variables
from . import _messages as messages
from ._keys import CustomerKeys
from ._logins import SshLogins
from ._ports import SshSockets
from ._workload_access import WorkloadAccess

logger = logging.getLogger(__name__)

_CHECK_INTERVAL = 0.5  # seconds between checks for logins to revoke
_RESTART_BACKOFF = 1.0  # seconds
_SEND_TIMEOUT = 60.0  # seconds after which a listener that takes no messages is replaced

# These limit what one listener can write to the node's log.
_MAX_LOG_LINES = 200
_MAX_LOG_LINE_LENGTH = 500


class SshServer:
    """The node agent's side of its SSH server, which starts the unprivileged listener process on demand.

    Serves SSH at the sockets of `SshSockets`, from `start` until `close`.
    """

    def __init__(
        self, manager: Manager, key: signing.Key, folder: Path, ports: SshSockets, inside: WorkloadAccess
    ) -> None:
        self._key = key
        self._ports = ports
        self._inside = inside
        self._open_keys = partial(CustomerKeys, manager, folder)
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._serve, name="ssh", daemon=True)

    def start(self) -> None:
        """Start serving. Call it once the agent knows its workloads. Idempotent."""
        if self._ports.port and self._thread.ident is None:
            self._keys = self._open_keys()
            self._thread.start()

    def close(self) -> None:
        """Stop the listener, and all commands that customers run through it."""
        self._closed.set()
        os.eventfd_write(self._ports.changed, 1)
        if self._thread.is_alive():
            self._thread.join()
        self._ports.close_all()

    def _serve(self) -> None:
        with closing(self._keys):
            while (sockets := self._ports.current()) and not self._closed.is_set():
                if _ready([self._ports.changed, *(each.fileno() for each in sockets.values())]) != {
                    self._ports.changed
                }:
                    try:
                        ending = f"has ended with status {self._run_listener()}"
                    except (OSError, RuntimeError) as error:
                        ending = f"has failed: {in_words(error)}"
                    if not self._closed.is_set():
                        logger.warning("the listener for SSH %s; the next connection starts it again", ending)
                    self._closed.wait(_RESTART_BACKOFF)

    def _run_listener(self) -> int:
        """Start a listener, serve it until it exits, and return its exit status."""
        logins = SshLogins(self._key, self._inside, self._keys)
        with ExitStack() as stack:
            questions, their_questions, events, their_events = map(
                stack.enter_context, (*messages.pair(), *messages.pair())
            )
            listener = _spawn(self._key, their_questions.fileno(), their_events.fileno())
            stack.callback(logins.end_all)
            stack.callback(listener.wait)
            stack.callback(listener.kill)
            their_questions.close()
            their_events.close()
            threading.Thread(target=_log, args=(listener.stdout,), name="ssh log", daemon=True).start()
            answering = threading.Thread(target=_answer, args=(questions, logins), name="ssh answers", daemon=True)
            answering.start()
            stack.callback(answering.join)
            stack.callback(questions.shutdown, socket.SHUT_RDWR)
            with suppress(ConnectionError):  # it has died
                self._send_events(events, logins, answering)
        return listener.returncode

    def _send_events(self, events: socket.socket, logins: SshLogins, answering: threading.Thread) -> None:
        """Tell the listener where to listen, and which logins have ended."""
        events.settimeout(_SEND_TIMEOUT)
        sent = dict[str, socket.socket]()
        while (sockets := self._ports.current()) and answering.is_alive() and not self._closed.is_set():
            for name in sent.keys() | sockets.keys():
                if sent.get(name) is not sockets.get(name):
                    messages.send(events, messages.Listen(name), [sockets[name].fileno()] if name in sockets else [])
            sent = sockets
            for ended in logins.end_outdated():
                messages.send(events, ended)
            _ready([self._ports.changed], _CHECK_INTERVAL)


def _spawn(key: signing.Key, *descriptors: int) -> subprocess.Popen[bytes]:
    """Start the listener, without a terminal."""
    return subprocess.Popen(  # noqa: S603 - no shell
        [sys.executable, "-P", "-m", f"{__package__}._listener", key.public_key, *map(str, descriptors)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        pass_fds=descriptors,
        start_new_session=True,
        env=python_variables(),
    )


def _answer(questions: socket.socket, logins: SshLogins) -> None:
    """Answer the listener, until it ends."""
    with suppress(OSError):
        while True:
            try:
                if (question := messages.receive_question(questions)) is None:
                    return
                answer, descriptors = logins.answer(question)
            except msgspec.DecodeError, UnicodeError:  # it passes on untrusted input, such as user names
                answer = messages.AgentReply(kind="input", message="the node does not take this request")
                descriptors = []
            try:
                messages.send(questions, answer, descriptors)
            finally:
                for descriptor in descriptors:
                    os.close(descriptor)


def _log(output: IO[bytes]) -> None:
    with output:
        for number, line in enumerate(iter(partial(output.readline, _MAX_LOG_LINE_LENGTH), b"")):
            if number < _MAX_LOG_LINES:
                logger.warning("the listener for SSH says: %s", printable(line.decode(errors="replace").rstrip()))


def _ready(descriptors: Iterable[int], seconds: float | None = None) -> set[int]:
    poll = select.poll()
    for descriptor in descriptors:
        poll.register(descriptor, select.POLLIN)
    return set(dict(poll.poll(None if seconds is None else seconds * 1000)))
