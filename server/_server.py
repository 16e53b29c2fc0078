"""The server: one thread with an asyncio event loop that handles all connections."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import socket
import threading
import weakref
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pykka
import uvloop

from ..common.address import ENCRYPTED, HTTP, Address
from ..common.event_loops import isolate_thread, make_loop
from ..common.guest_secret import announcing, provide_guest_secret
from ..engine import RateLimit
from ..engine.runtime._admission import find_approved
from ..engine.transactions._reading import catch_up
from ..errors import Overloaded, Unavailable, WorkloadManagerError, in_words
from ..host import Runtime, ServerCounters, WorkloadManager, info_of
from ..host._start import Periodic
from ._access import LOGIN, WATCH, Login, Watch
from ._budget import ConnectionSlot
from ._certificate import Certificate
from ._lingering_close import RefusingProtocol
from ._listen import Listener, accept_client, listen, raise_file_limit
from ._options import Gedis, Http
from ._state import STOP_TIMEOUT, THREAD, CommandNames, ServerState
from ._tls import TLS_BYTES, TlsLayer
from .gedis import GedisConnection, GedisConnections, error_line

if TYPE_CHECKING:
    from .http import Web

logger = logging.getLogger(__name__)

_LOG_INTERVAL = 60.0  # seconds between log lines for the same problem
_SWEEP_INTERVAL = 1.0  # seconds between checks of the timeouts
_KEY_INTERVAL = 1.0  # seconds between checks of the keys of logged-in users
_ACCEPT_RETRY_INTERVAL = 1.0  # seconds
_MAX_TLS_REFUSALS = 32  # handshakes in each sweep's interval that only send an error; further clients get none
_MAX_KERNEL_BACKLOG = 64 * 1024  # unsent bytes of a connection in the kernel, where no budget could count them
_NOTSENT_LOWAT = getattr(socket, "TCP_NOTSENT_LOWAT", 25)  # some builds of Python for Linux lack the name

_running: weakref.WeakSet[Server] = weakref.WeakSet()


class Server:
    """The network server that serves the calls over HTTP and the Redis protocol, in a thread of its own."""

    loop: asyncio.AbstractEventLoop

    def __init__(self, state: ServerState, *, sweep_interval: float = _SWEEP_INTERVAL) -> None:
        self.state = state
        self.gedis = GedisConnections(state)  # those of the Redis protocol
        self.web: Web | None = None  # handles HTTP; set before the start if there are addresses for it
        self._sweep_interval = sweep_interval
        self._max_connections = state.limits.maximum_connections  # lower if the process cannot open as many files
        self._certificate = Certificate(state.gedis)
        self._listeners: list[Listener] = []
        self._announcements = contextlib.ExitStack()
        self._connecting: dict[asyncio.Task[None], asyncio.Protocol] = {}  # being set up, as by a TLS handshake
        self._tls_refusals = 0  # since the last sweep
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
        self._admit_owner()
        _running.add(self)
        self._max_connections = raise_file_limit(self._max_connections)
        self.state.strangers.leave_half_of(self._max_connections)
        self._thread.start()
        if failure := self._ready.exception():
            self._thread.join()
            raise Unavailable(f"the server does not start: {in_words(failure)}") from failure
        for each in self.state.bound:
            logger.info("listening on %s; clients that are not logged in are %ss", each, self.state.anonymous(each))

    def _admit_owner(self) -> None:
        """Let this user's programs in at the loopback addresses. It is done before any of them can be answered."""
        state = self.state
        addresses = [address for address in state.bound if state.gedis.admits_owner(address)]
        if not addresses:
            return
        try:
            state.access.admit_guests(provide_guest_secret())
            for address in addresses:
                self._announcements.enter_context(announcing(address.host, address.port))
        except (OSError, WorkloadManagerError) as error:  # as for a service without a home
            logger.warning("your own programs have to log in, as no secret can be kept for them: %s", in_words(error))
        else:
            state.has_guest_secret = True

    def stop(self) -> None:
        """Accept no more connections, finish commands in progress within ten seconds, close, and end the thread."""
        self._announcements.close()  # before its ports are free
        if self._ready.done() and self._thread.is_alive():
            with contextlib.suppress(RuntimeError):  # the loop has crashed, which was logged
                self.loop.call_soon_threadsafe(self.state.stopping.set)
            if threading.current_thread() is not self._thread:
                self._thread.join(STOP_TIMEOUT + 5)
                if self._thread.is_alive():
                    logger.error("the server is busy and did not stop; its thread ends with the process")
        self._close_listeners()

    def figures(self) -> ServerCounters:
        """Return the counters since the start. Can be called from any thread."""
        return replace(
            self.state.figures,
            max_connections=self._max_connections,
            refused=self.state.figures.refused + self.state.strangers.refused,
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
        self._inherited = self._announcements.pop_all()  # the files are those of the parent
        self.state.bound = ()
        with Path(os.devnull).open("r+b", buffering=0) as null:
            for each in sockets:
                if (number := each.fileno()) >= 0:  # -1 if it is closed
                    os.dup2(null.fileno(), number, inheritable=False)

    def _run(self) -> None:
        """Run the event loop until the server is stopped. If it crashes, the host goes on without it."""
        try:
            isolate_thread()
            with asyncio.Runner(loop_factory=partial(make_loop, uvloop.new_event_loop)) as runner:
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
            self.state.lingering.close()

    async def _accept(self, listener: Listener) -> None:
        """Accept connections. If that fails, as with too many open files, retry after a second."""
        listener.socket.settimeout(0)
        while True:
            try:
                client, host = await accept_client(listener.socket)
            except OSError as error:
                if self._accept_errors.take() is not None:
                    logger.error("cannot accept connections: %s", in_words(error))
                await asyncio.sleep(_ACCEPT_RETRY_INTERVAL)
                continue
            self._take(client, host, listener.address)

    def _take(self, client: socket.socket, host: str, address: Address) -> None:
        """Set up an accepted connection, or reject it."""
        slot = ConnectionSlot(TLS_BYTES if address.scheme in ENCRYPTED else 0)
        error = self._refuse_if_full()
        if error is not None and address.scheme in ENCRYPTED:  # there is no room for a handshake
            client.close()
            return
        if error is None and not self.state.gedis.is_open(address):
            error = self.state.strangers.enter(slot, host)
        web = self.web if address.scheme in HTTP else None
        if error is not None:
            self._reject(client, address, web.format_refusal(error) if web else error_line(error))
            return
        with contextlib.suppress(OSError):  # a Unix socket, or a system without this option
            client.setsockopt(socket.IPPROTO_TCP, _NOTSENT_LOWAT, _MAX_KERNEL_BACKLOG)
        protocol = web.connect(address, slot) if web else GedisConnection(self.gedis, address, self.loop, slot)
        self._start_connecting(client, address, protocol, slot)

    def _refuse_if_full(self) -> Overloaded | None:
        """Return an error if the limit of connections is reached. One can be open before its task has ended."""
        limit = self._max_connections
        free = limit - len(self.gedis.open) - (self.web.count() if self.web else 0)
        if len(self._connecting) < free:
            return None
        if (
            sum(
                not self._is_open(each) and not isinstance(each, RefusingProtocol) for each in self._connecting.values()
            )
            < free
        ):
            return None
        self.state.figures.refused += 1
        if (others := self._rejections.take()) is not None:
            logger.warning("rejected %d connections: the limit is %d", others + 1, limit)
        return Overloaded(f"the server has reached its limit of {limit} connections; try again later")

    def _is_open(self, protocol: asyncio.Protocol) -> bool:
        return protocol in self.gedis.open or (self.web is not None and self.web.is_open(protocol))

    def _reject(self, client: socket.socket, address: Address, reply: bytes) -> None:
        """Reject a connection with a reply, unless that would take too many TLS handshakes."""
        lingering = self.state.lingering
        if address.scheme not in ENCRYPTED:
            lingering.send_to_socket(client, reply)
        elif self._tls_refusals < _MAX_TLS_REFUSALS:
            self._tls_refusals += 1
            task = self._start_connecting(client, address, RefusingProtocol(lingering, reply), ConnectionSlot())
            lingering.keep(task.cancel)
        else:
            client.close()

    def _start_connecting(
        self, client: socket.socket, address: Address, protocol: asyncio.Protocol, slot: ConnectionSlot
    ) -> asyncio.Task[None]:
        task = self.loop.create_task(self._connect(client, address, protocol))
        self._connecting[task] = protocol  # the loop has only a weak reference to the task
        task.add_done_callback(partial(self._on_connected, client, slot))
        slot.evict = lambda _: task.cancel()  # the protocol replaces this once it is connected
        return task

    def _on_connected(self, client: socket.socket, slot: ConnectionSlot, task: asyncio.Task[None]) -> None:
        protocol = self._connecting.pop(task)
        if task.cancelled():  # maybe before it began
            client.close()
            if self._is_open(protocol):  # uvloop has closed its transport, and does not tell it
                protocol.connection_lost(None)
        if not self._is_open(protocol):
            self.state.strangers.leave(slot)
            slot.evict = None

    async def _connect(self, client: socket.socket, address: Address, protocol: asyncio.Protocol) -> None:
        """Make a connection from an accepted socket, with TLS if the address needs it."""
        context = self._certificate.context if address.scheme in ENCRYPTED else None
        try:
            tls = TlsLayer(protocol, context) if context else None
            await self.loop.connect_accepted_socket(lambda: tls or protocol, client)
            if tls is not None:
                await tls.wait_for_handshake(self.state.limits.request_seconds)
        except OSError as error:  # the client has disconnected, or the TLS handshake failed
            logger.info("cannot set up a connection on %s: %s", address, in_words(error))

    async def _sweep(self) -> None:
        """Check the timeouts of all connections at intervals."""
        while True:
            await asyncio.sleep(self._sweep_interval)
            self._tls_refusals = 0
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
                await self._admit_approved()
                await self.state.access.end_closed_sessions()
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

    async def _admit_approved(self) -> None:
        """Take the connections of nodes out of the strangers' budget once they have joined, or were approved."""
        outsiders = self.state.strangers.list_outsiders()
        if not outsiders:
            return
        node_ids = {grant.caller.node_id for grant in outsiders.values()}
        approved = await asyncio.to_thread(find_approved, self.state.context, node_ids)
        for slot, grant in outsiders.items():
            if grant.caller.node_id in approved and slot.is_counted:
                grant.is_admitted = True
                self.state.strangers.note_login(slot, grant, slot.address)

    def _close_listeners(self) -> None:
        listeners = self._listeners
        self._listeners = []
        self.state.bound = ()
        for listener in listeners:
            listener.close()
        _running.discard(self)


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
        names=CommandNames(own.actors, packages, runtime.loader.records.describe_failures(has_reasons=False)),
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
        from .dashboard._routes import compile_templates

        failure = "the dashboard cannot read the changes"
        actor_ref = runtime.supervisor.start("_catch_up", Periodic, runtime.context, catch_up, failure, ticks=True)
        compile_templates()
        with contextlib.suppress(pykka.Timeout):
            actor_ref.ask(None, timeout=catch_up_timeout)
