"""The SSH connection of a customer to the node of a workload (``docs/logs.md``).

The connection runs in a thread of its own. So it sends keepalives while its caller waits for a slow pipe.
"""

import asyncio
import base64
import os
import re
import threading
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from concurrent import futures
from contextlib import suppress
from typing import Any, Self

import asyncssh
import msgspec

from .. import rules, signing
from ..common.event_loops import start_loop
from ..errors import InputError, Overloaded, PermissionDenied, Unavailable, WorkloadManagerError
from .ssh_protocol import ALGORITHMS, MAX_REQUEST, Hop, Request, error_of, key_data, read_revision

LOOPBACK = "127.0.0.1"
_LOGIN_TIMEOUT = 15.0  # seconds for each hop
_HEAD_START = 1.0  # seconds until the next route is tried in parallel
_KEEPALIVE_INTERVAL = 15.0  # seconds; the third unanswered keepalive ends the connection
_INTERRUPT_INTERVAL = 0.1  # seconds
_CHUNK = 2**18  # bytes
_PKCS8 = bytes.fromhex("302e020100300506032b657004220420")  # what precedes the seed of an ed25519 key
_NO_OPENSSH_DEFAULTS: dict[str, Any] = {
    "config": None,
    "agent_path": None,
    "gss_host": None,
    "x509_trusted_certs": None,
}


class SshConnection:
    """A customer's SSH connection to the node that runs a workload.

    A login as a workload, over the first route in ``ways`` that reaches its node. Host keys are verified.

    ``interrupt`` is called often during the login and during `run`. It ends the wait by raising an exception.
    ``label`` is what errors call the workload; by default its global id.

    Raises:
        PermissionDenied: the node refuses the key.
        Overloaded: the customer has too many connections to it.
        Unavailable: no route works; the message has the reason for each.
    """

    def __init__(
        self,
        key: signing.Key,
        ways: Sequence[Sequence[Hop]],
        interrupt: Callable[[], None] = lambda: None,
        label: str = "",
    ) -> None:
        self._interrupt = interrupt
        self._key = asyncssh.import_private_key(_PKCS8 + bytes.fromhex(key.seed_hex()))
        self.gwid = ways[0][-1].user
        self.label = label or self.gwid
        self._opened: list[asyncssh.SSHClientConnection | asyncio.Server] = []
        os.environ.setdefault("LOGNAME", str(os.getuid()))  # asyncssh needs a name, which users of containers can lack
        self._thread, self._loop = start_loop("ssh")
        try:
            self._connection = self._wait_for(self._connect(ways))
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def revision(self) -> int:
        """Which requests and fields its node knows, as ``ssh_protocol.REVISION`` counts."""
        return read_revision(self._connection.get_extra_info("server_version"))

    def close(self) -> None:
        """End the connection, and with it all that runs over it."""
        self._call(self._close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def run(
        self,
        request: Request,
        write: Callable[[bytes], object],
        write_error: Callable[[bytes], object],
        *,
        stdin: Iterable[bytes] = (),
        terminal: str = "",
        size: Callable[[], tuple[int, int]] = lambda: (0, 0),
    ) -> int:
        """Run a tool, hand its output to two functions, and return its exit status.

        A thread reads ``stdin``; if that raises an error of this package, the tool is ended and the error raised here.
        ``terminal`` is the type of a terminal for the tool, and ``size`` returns its columns and lines.
        """
        if len(command := msgspec.json.encode(request)) > MAX_REQUEST:
            raise InputError("the command is too long; pass long input on its stdin")
        output = asyncio.Queue[tuple[Callable[[bytes], object], bytes] | WorkloadManagerError | None](4)
        self._process = process = self._wait_for(self._start(command.decode(), terminal, size()))
        collecting = asyncio.run_coroutine_threadsafe(_collect(process, write, write_error, output), self._loop)
        threading.Thread(target=self._feed, args=(process, iter(stdin), output), name="stdin", daemon=True).start()
        while (item := self._wait_for(output.get())) is not None:
            if isinstance(item, WorkloadManagerError):
                raise item
            item[0](item[1])
        collecting.result()
        if process.exit_signal:
            raise error_of(process.exit_signal[0], self._reword(process.exit_signal[2]), self.revision)
        if process.exit_status is None:
            raise self._ended()
        return process.exit_status

    def resize(self, columns: int, lines: int) -> None:
        """Change the size of the terminal of the tool that runs. A signal handler can call this."""
        with suppress(AttributeError, RuntimeError):  # none runs yet, or any more
            self._loop.call_soon_threadsafe(self._process.change_terminal_size, columns, lines)

    def forward(self, local_port: int, port: int, complain: Callable[[str], object]) -> int:
        """Listen on this computer's loopback for a port of the container, and return the local port; 0 chooses one.

        ``complain`` gets the reason for each connection that the node refuses.
        """

        async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                remote_reader, remote_writer = await self._connection.open_connection("localhost", port)
                try:
                    await asyncio.gather(_copy(reader, remote_writer), _copy(remote_reader, writer))
                finally:
                    remote_writer.close()
            except asyncssh.ChannelOpenError as error:
                complain(self._reword(error.reason))
            except OSError, asyncssh.Error, asyncio.CancelledError:  # one side has gone
                pass
            finally:
                writer.close()

        async def listen() -> int:
            server = await asyncio.start_server(relay, LOOPBACK, local_port)
            self._opened.append(server)
            return int(server.sockets[0].getsockname()[1])

        try:
            return self._call(listen())
        except OSError as error:
            raise Unavailable(f"port {local_port} of this computer cannot be used: {_reason(error)}") from error

    def wait(self) -> None:
        """Raise `Unavailable` when the node has ended the connection."""
        self._call(self._connection.wait_closed())
        raise self._ended()

    def _reword(self, refusal: str) -> str:
        """Return a node's message with the label in place of the global id."""
        return re.sub(rf"(?<!\S){re.escape(self.gwid)}(?![^\s,;:])", lambda _: self.label, refusal)

    def _ended(self) -> Unavailable:
        reason = self._connection.get_extra_info("reason")
        return Unavailable(f"the connection to the node of {self.label} has ended{f': {reason}' if reason else ''}")

    def _call[T](self, work: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result()

    def _wait_for[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Do as `_call` does, for work that waits for the node."""
        future = asyncio.run_coroutine_threadsafe(work, self._loop)
        self._interrupt()
        while futures.wait([future], _INTERRUPT_INTERVAL).not_done:
            self._interrupt()
        return future.result()

    async def _connect(self, ways: Sequence[Sequence[Hop]]) -> asyncssh.SSHClientConnection:
        """Try the routes in order. A slow one gets a head start, and then the next one runs in parallel."""
        waiting = list(ways)
        reasons = list[str]()
        trying = set[asyncio.Task[asyncssh.SSHClientConnection | str]]()
        try:
            while waiting or trying:
                trying |= {asyncio.create_task(self._try_route(waiting.pop(0)))} if waiting else set()
                timeout = _HEAD_START if waiting else None
                done, trying = await asyncio.wait(trying, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
                for outcome in await asyncio.gather(*done):
                    if not isinstance(outcome, str):
                        return outcome
                    reasons.append(outcome)
        finally:
            for attempt in trying:
                attempt.cancel()
        raise Unavailable(f"the node of {self.label} cannot be reached: {'; '.join(reasons)}")

    async def _try_route(self, route: Sequence[Hop]) -> asyncssh.SSHClientConnection | str:
        """Return the connection over a route, or why it failed. A refusal by the target node is raised."""
        hub = None
        hop = route[0]
        try:
            if route[1:]:
                hub = await self._log_in(hop, None)
                hop = route[1]
            return await self._log_in(hop, hub)
        except (OSError, asyncssh.Error) as error:
            if hop is route[-1] and isinstance(error, asyncssh.PermissionDenied):
                raise PermissionDenied(f"the node refuses this key for {self.label}", path="--key") from error
            if hop is route[-1] and getattr(error, "code", 0) == asyncssh.DISC_TOO_MANY_CONNECTIONS:
                raise Overloaded(_reason(error)) from error
            address = f"{route[0].host} port {route[0].port}"
            return f"{'through its hub at' if hub else 'its hub at' if route[1:] else 'at'} {address}: {_reason(error)}"

    async def _log_in(self, hop: Hop, hub: asyncssh.SSHClientConnection | None) -> asyncssh.SSHClientConnection:
        host_key = b"ssh-ed25519 " + base64.b64encode(key_data(rules.node_key(hop.node_id) or bytes(32)))
        connection = await asyncssh.connect(
            hop.host,
            hop.port,
            tunnel=hub,
            client_factory=_Client,
            username=hop.user,
            client_keys=[self._key],
            known_hosts=([asyncssh.import_public_key(host_key)], [], []),
            preferred_auth="publickey",
            connect_timeout=_LOGIN_TIMEOUT,
            keepalive_interval=_KEEPALIVE_INTERVAL,
            **ALGORITHMS,
            **_NO_OPENSSH_DEFAULTS,
        )
        self._opened.append(connection)
        return connection

    async def _start(self, command: str, terminal: str, size: tuple[int, int]) -> asyncssh.SSHClientProcess[bytes]:
        try:
            return await self._connection.create_process(
                command, encoding=None, term_type=terminal or None, term_size=size
            )
        except (OSError, asyncssh.Error) as error:
            raise self._ended() from error

    def _feed(
        self, process: asyncssh.SSHClientProcess[bytes], stdin: Iterator[bytes], output: asyncio.Queue[Any]
    ) -> None:
        async def send(data: bytes) -> None:
            if data:
                process.stdin.write(data)
                await process.stdin.drain()
            else:
                process.stdin.write_eof()

        with suppress(Exception):  # the tool or the connection has ended, which `run` reports
            try:
                for data in filter(None, stdin):
                    self._call(send(data))
                self._call(send(b""))
            except WorkloadManagerError as error:
                self._call(output.put(error))

    async def _close(self) -> None:
        for endpoint in reversed(self._opened):
            endpoint.close()
        await asyncio.sleep(0)  # for the last packets
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for task in others:
            task.cancel()
        await asyncio.gather(*others, return_exceptions=True)
        await asyncio.sleep(0)  # for the sockets to close


class _Client(asyncssh.SSHClient):
    """The asyncssh callbacks of a customer's connection to a node, which record why the connection has ended."""

    def connection_made(self, conn: asyncssh.SSHClientConnection) -> None:
        self._connection = conn

    def connection_lost(self, exc: Exception | None) -> None:
        if exc and not isinstance(exc, asyncssh.ConnectionLost):
            self._connection.set_extra_info(reason=_reason(exc))


async def _collect(
    process: asyncssh.SSHClientProcess[bytes],
    write: Callable[[bytes], object],
    write_error: Callable[[bytes], object],
    output: asyncio.Queue[Any],
) -> None:
    """Queue the chunks of a tool's output, each with the function that writes it, and None after the tool exits."""

    async def pump(stream: asyncssh.SSHReader[bytes], function: Callable[[bytes], object]) -> None:
        with suppress(OSError, asyncssh.Error):  # then there is no exit status
            while data := await stream.read(_CHUNK):
                await output.put((function, data))

    await asyncio.gather(pump(process.stdout, write), pump(process.stderr, write_error))
    await process.wait_closed()
    await output.put(None)


async def _copy(
    reader: asyncio.StreamReader | asyncssh.SSHReader[bytes], writer: asyncio.StreamWriter | asyncssh.SSHWriter[bytes]
) -> None:
    while data := await reader.read(_CHUNK):
        writer.write(data)
        await writer.drain()
    writer.write_eof()


def _reason(error: Exception) -> str:
    if isinstance(error, asyncssh.HostKeyNotVerifiable | asyncssh.KeyExchangeFailed):
        return "another machine answers there, which does not have the node's key"
    if isinstance(error, asyncssh.PermissionDenied):
        return "it refuses the key"
    if isinstance(error, asyncssh.Error):
        return error.reason
    if isinstance(error, TimeoutError):
        return "no answer"
    number = getattr(error, "errno", None) or 0
    return os.strerror(number) if number > 0 else str(getattr(error, "strerror", None) or error)
