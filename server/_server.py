"""The server: one thread with an asyncio event loop that handles all connections."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import resource
import socket
import threading
import weakref
from collections import deque
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pykka
import uvloop

from ..actors import RateLimit, catch_up
from ..address import ENCRYPTED, HTTP, Address
from ..errors import Overloaded, Unavailable, in_words
from ..host import Periodic, Runtime, ServerFigures, WorkloadManager, info_of
from ._access import LOGIN, WATCH, Login, Watch
from ._certificate import Certificate
from ._listen import Listener, listen
from ._options import Gedis, Http
from ._state import STOP_TIMEOUT, THREAD, Names, ServerState
from .gedis import Connection, Connections, error_line

if TYPE_CHECKING:
    from .http import Web

logger = logging.getLogger(__name__)

_OWN_FILES = 128  # open files besides the connections: the store, the log, listening sockets, rejected connections
_LOG_INTERVAL = 60.0  # seconds between log lines for the same problem
_SWEEP_INTERVAL = 1.0  # seconds between checks of the timeouts
_KEY_INTERVAL = 1.0  # seconds between checks of the keys of logged-in users
_ACCEPT_RETRY_INTERVAL = 1.0  # seconds
_MAX_HALF_CLOSED = 64  # rejected connections that stay half open, so that their clients can read the error
_HTTP_503 = b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 2\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"

_running: weakref.WeakSet[Server] = weakref.WeakSet()


class Server:
    """Serves the calls on its addresses, in a thread of its own."""

    loop: asyncio.AbstractEventLoop

    def __init__(self, state: ServerState, *, sweep_interval: float = _SWEEP_INTERVAL) -> None:
        self.state = state
        self.gedis = Connections(state)  # those of the Redis protocol
        self.web: Web | None = None  # handles HTTP; set before the start if there are addresses for it
        self._sweep_interval = sweep_interval
        self._max_connections = state.limits.maximum_connections  # lower if the process cannot open as many files
        self._certificate = Certificate(state.gedis)
        self._listeners: list[Listener] = []
        self._connecting: dict[asyncio.Task[None], asyncio.Protocol] = {}  # being set up, as by a TLS handshake
        self._half_closed: deque[socket.socket] = deque()  # the latest rejected connections
        # These limit the lines in the log.
        self._rejections = RateLimit(_LOG_INTERVAL)
        self._accept_errors = RateLimit(_LOG_INTERVAL)
        self._ready: Future[None] = Future()  # has the error if the server does not start
        self._thread = threading.Thread(target=self._run, name=THREAD, daemon=True)

    @property
    def addresses(self) -> tuple[str, ...]:
        """The addresses that it listens on, with their ports; empty if it does not run."""
        return tuple(map(str, self.state.bound))

    def start(self) -> None:
        """Listen on every address, and return when all are served. Raises the errors of `listen`, and `Unavailable`."""
        self._listeners = listen((*self.state.gedis.addresses, *self.state.http.addresses))
        self.state.bound = tuple(listener.address for listener in self._listeners)
        _running.add(self)
        self._max_connections = _raise_file_limit(self._max_connections)
        self._thread.start()
        if failure := self._ready.exception():
            self._thread.join()
            raise Unavailable(f"the server does not start: {in_words(failure)}") from failure
        for each in self.state.bound:
            logger.info("listening on %s; clients that are not logged in are %ss", each, self.state.anonymous(each))

    def stop(self) -> None:
        """Accept no more connections, finish commands in progress within ten seconds, close, and end the thread."""
        if self._ready.done() and self._thread.is_alive():
            with contextlib.suppress(RuntimeError):  # the loop has crashed, which was logged
                self.loop.call_soon_threadsafe(self.state.stopping.set)
            if threading.current_thread() is not self._thread:
                self._thread.join(STOP_TIMEOUT + 5)
                if self._thread.is_alive():
                    logger.error("the server is busy and did not stop; its thread ends with the process")
        self._close_listeners()

    def figures(self) -> ServerFigures:
        """Return the counters since the start. Can be called from any thread."""
        return replace(
            self.state.figures,
            max_connections=self._max_connections,
            runs=self._thread.is_alive(),
            connections=len(self.gedis.open),
            certificate_until=self._certificate.until,
            certificate_problem=self._certificate.problem,
        )

    def release_sockets(self) -> None:
        """Release the sockets in a forked child; the parent serves them.

        Their descriptors are redirected to ``/dev/null``, not closed: the cleanup of the event loop closes them later,
        and must not close other files that reused the numbers.
        """
        connections = (*self.gedis.open, *(self.web.connections() if self.web else ()))
        sockets = [each.transport.get_extra_info("socket") for each in connections]
        sockets += [listener.socket for listener in self._listeners]
        self._listeners = []
        self.state.bound = ()
        with Path(os.devnull).open("r+b", buffering=0) as null:
            for each in sockets:
                if (number := each.fileno()) >= 0:  # -1 if it is closed
                    os.dup2(null.fileno(), number, inheritable=False)

    def _run(self) -> None:
        """Run the event loop until the server is stopped. If it crashes, the host goes on without it."""
        try:
            with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
                runner.run(self._serve())
        except BaseException as error:
            if self._ready.done():
                message = "the server crashed; no client is served until the workload manager is restarted"
                logger.critical(message, exc_info=error)
            else:
                self._ready.set_exception(error)
        finally:
            self._close_listeners()

    async def _serve(self) -> None:
        self.loop = asyncio.get_running_loop()
        self.loop.set_exception_handler(_log_loop_error)
        accepting = [self.loop.create_task(self._accept(listener)) for listener in self._listeners]
        sweep = self.loop.create_task(self._sweep())
        key_checks = self.loop.create_task(self._check_keys())
        web = self.loop.create_task(self.web.serve() if self.web else self.state.stopping.wait())
        web.add_done_callback(lambda _: self.state.stopping.set())  # both protocols end together
        self._ready.set_result(None)
        try:
            await self.state.stopping.wait()
        finally:
            for task in (*accepting, *self._connecting):
                task.cancel()
            await asyncio.gather(*accepting, *self._connecting, return_exceptions=True)
            for listener in self._listeners:
                listener.socket.close()  # now, so that new clients are refused and do not wait
            if self.web is not None:
                self.web.close()
            await self.gedis.close()
            await web
            sweep.cancel()
            key_checks.cancel()
            for client in self._half_closed:
                client.close()

    async def _accept(self, listener: Listener) -> None:
        """Accept connections. If that fails, as with too many open files, retry after a second."""
        listener.socket.settimeout(0)
        while True:
            try:
                client = await _accept_client(listener.socket)
            except OSError as error:
                if self._accept_errors.take() is not None:
                    logger.error("cannot accept connections: %s", in_words(error))
                await asyncio.sleep(_ACCEPT_RETRY_INTERVAL)
                continue
            if self._is_full():
                self._reject(client, listener.address)
                continue
            address = listener.address
            web = self.web if listener.address.scheme in HTTP else None
            protocol = web.connect(address) if web else Connection(self.gedis, address, self.loop)
            task = self.loop.create_task(self._connect(client, address, protocol))
            self._connecting[task] = protocol  # the loop has only a weak reference to the task
            task.add_done_callback(partial(self._on_connected, client))

    def _is_full(self) -> bool:
        """Return whether the limit of connections is reached. One can be open before its task has ended."""
        if len(self._connecting) + len(self.gedis.open) + (self.web.count() if self.web else 0) < self._max_connections:
            return False
        return len({*self._connecting.values(), *self._list_open()}) >= self._max_connections

    def _list_open(self) -> list[object]:
        return [*self.gedis.open, *(self.web.connections() if self.web else ())]

    def _reject(self, client: socket.socket, address: Address) -> None:
        """Reject a connection above the limit, with an error unless TLS would be needed for it."""
        self.state.figures.refused += 1
        limit = self._max_connections
        if (others := self._rejections.take()) is not None:
            logger.warning("rejected %d connections: the limit is %d", others + 1, limit)
        error = Overloaded(f"the server has reached its limit of {limit} connections; try again later")
        with contextlib.suppress(OSError):  # the client has disconnected
            if address.scheme not in ENCRYPTED:
                client.send(_HTTP_503 if address.scheme in HTTP else error_line(error))
            client.shutdown(socket.SHUT_WR)
        self._half_closed.append(client)  # if it were closed now, the client could lose the error
        if len(self._half_closed) > _MAX_HALF_CLOSED:
            self._half_closed.popleft().close()

    def _on_connected(self, client: socket.socket, task: asyncio.Task[None]) -> None:
        protocol = self._connecting.pop(task)
        if task.cancelled():  # maybe before it began
            client.close()
            if protocol in self._list_open():  # uvloop has closed its transport, and does not tell it
                protocol.connection_lost(None)

    async def _connect(self, client: socket.socket, address: Address, protocol: asyncio.Protocol) -> None:
        """Make a connection from an accepted socket, with TLS if the address needs it."""
        is_encrypted = address.scheme in ENCRYPTED
        try:
            await self.loop.connect_accepted_socket(
                lambda: protocol,
                client,
                ssl=self._certificate.context if is_encrypted else None,
                ssl_handshake_timeout=self.state.limits.request_seconds if is_encrypted else None,
            )
        except OSError as error:  # the client has disconnected, or the TLS handshake failed
            logger.info("cannot set up a connection on %s: %s", address, in_words(error))

    async def _sweep(self) -> None:
        """Check the timeouts of all connections at intervals."""
        while True:
            await asyncio.sleep(self._sweep_interval)
            self.state.large_requests.sweep()
            self.gedis.sweep(self.state.monotonic())
            if self.web is not None:
                self.web.sweep(self.state.monotonic())
            self._certificate.refresh()
            self._certificate.warn(self.state.context.clock())

    async def _check_keys(self) -> None:
        """End the logins of replaced keys at intervals, and the polls with which they still wait."""
        failures = RateLimit(_LOG_INTERVAL)
        while True:
            await asyncio.sleep(_KEY_INTERVAL)
            try:
                callers = await self.state.access.grants.revoke_outdated()
            except Exception as error:  # noqa: BLE001 - a host's own phonebook can raise anything
                if failures.take() is not None:
                    logger.warning("cannot check the keys of logged-in users: %s", in_words(error))
                continue
            if not callers:
                continue
            for connection in list(self.gedis.open):
                connection.end_wait_of(callers)
            for request in list(self.state.waiting.values()):
                if request.caller in callers:
                    request.end()

    def _close_listeners(self) -> None:
        listeners = self._listeners
        self._listeners = []
        self.state.bound = ()
        for listener in listeners:
            listener.close()
        _running.discard(self)


async def _accept_client(server: socket.socket) -> socket.socket:
    """Wait for a connection, and accept it.

    The loop's own ``sock_accept`` accepts before its caller wakes up, so a caller that is cancelled loses the socket.
    """
    loop = asyncio.get_running_loop()
    while True:
        readable = asyncio.Event()
        loop.add_reader(server, readable.set)
        try:
            await readable.wait()
        finally:
            loop.remove_reader(server)
        with contextlib.suppress(BlockingIOError):  # the client has left already
            client, _ = server.accept()
            client.settimeout(0)
            return client


def _raise_file_limit(connections: int) -> int:
    """Raise ``RLIMIT_NOFILE`` to what the connections need. Return how many connections fit."""
    needed = connections + _OWN_FILES
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY or soft >= needed:
        return connections
    with contextlib.suppress(OSError, ValueError):  # a sandbox can forbid it
        allowed = needed if hard == resource.RLIM_INFINITY else min(needed, hard)
        resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, hard))
        soft = allowed
    if soft < needed:
        message = "this process can open %d files, too few for maximum_connections of %d: %s"
        logger.warning(message, soft, connections, f"raise the limit (ulimit -n {needed})")
    return min(connections, max(soft - _OWN_FILES, soft // 2))


def _log_loop_error(_loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    logger.error("error in the event loop: %s", context.get("message"), exc_info=context.get("exception"))


def _release_sockets() -> None:
    for server in list(_running):
        server.release_sockets()


os.register_at_fork(after_in_child=_release_sockets)


def start_server(options: tuple[Gedis, Http], catch_up_timeout: float, runtime: Runtime) -> None:
    """Start a server with its actors. Wait up to ``catch_up_timeout`` seconds for the dashboard to load its data."""
    gedis, http = options
    manager = WorkloadManager(runtime)
    own, *others = runtime.loader.packages
    packages = [(f"{each.manifest.threebot}.{each.manifest.name}", each.actors) for each in others]
    state = ServerState(
        calls=runtime.calls,
        names=Names(own.actors, packages),
        context=runtime.context,
        version=own.manifest.version,
        health=manager.health,
        metrics=manager.metrics,
        info=lambda: info_of(runtime),
        gedis=gedis,
        http=http,
    )
    server = Server(state)
    runtime.server = server.figures
    runtime.addresses = lambda: server.addresses
    runtime.supervisor.start(LOGIN, Login)
    runtime.supervisor.start(WATCH, Watch)
    if http.addresses:
        from .http import Web  # loads the libraries for HTTP

        server.web = Web(state)
    if http.notify:
        from .notifying._notifier import Notifier

        runtime.context.services = http.notify
        runtime.supervisor.start("_notify", Notifier, runtime.context, http, ticks=True)
    runtime.stopper.callback(server.stop)
    server.start()
    if http.listen:  # nodes are served meanwhile
        from ..web import compile_templates

        failure = "the dashboard cannot read the changes"
        actor_ref = runtime.supervisor.start("_catch_up", Periodic, runtime.context, catch_up, failure, ticks=True)
        compile_templates()
        with contextlib.suppress(pykka.Timeout):
            actor_ref.ask(None, timeout=catch_up_timeout)
