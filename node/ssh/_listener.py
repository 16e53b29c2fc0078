"""The unprivileged program that speaks SSH. It has no private key and authorises nothing: it asks the agent.

Its arguments are the node's public key, and the file descriptors of its sockets for questions and for events.
"""

import asyncio
import os
import socket
import sys
from collections import Counter
from collections.abc import Callable, Coroutine
from contextlib import ExitStack, suppress
from functools import partial
from ipaddress import IPv6Address, ip_address, ip_network
from typing import Any

import asyncssh
from asyncssh.stream import SSHTCPStreamSession

from ...client import ssh_protocol
from . import _channels as channels
from . import _messages as messages
from ._sandbox import confine

# Connections that are not logged in yet.
_MAX_ANONYMOUS = 256
_MAX_ANONYMOUS_PER_SOURCE = 16

_LOOK_UP_TIMEOUT = 3.0  # seconds that a login waits for the node's server
_ACCEPT_BACKOFF = 0.1  # seconds after an error, such as a lack of descriptors
_ED25519 = b"ssh-ed25519"
_SIGNATURE = b"\0\0\0\x0bssh-ed25519\0\0\0\x40"
_SETTINGS: dict[str, Any] = {
    **ssh_protocol.ALGORITHMS,
    "server_version": f"{ssh_protocol.SERVER_NAME}_{ssh_protocol.REVISION}",
    "login_timeout": 15,
    "max_auth_tries": 3,
    "max_startups": None,  # asyncssh would turn new connections away, so that a few idle ones lock everybody out
    "keepalive_interval": 15,
    "window": 2**20,
    "max_pktsize": 2**17,  # each packet costs time in Python at both ends; OpenSSH sends at most 2**18
    "encoding": None,
    "line_editor": False,
    "agent_forwarding": False,
    "gss_host": None,
    "x509_trusted_certs": None,
}

Source = tuple[str, str]  # the name of a listening socket, as customers' ranges overlap, and an address


class _HostKey(asyncssh.SSHKeyPair):
    """The SSH host key of a node's unprivileged SSH process, which asks the node agent to make each signature."""

    def __init__(self, public_key: bytes, sign: Callable[[bytes], bytes]) -> None:
        super().__init__(_ED25519, _ED25519, [_ED25519], [_ED25519], ssh_protocol.key_data(public_key), None)
        self._sign = sign

    def sign(self, data: bytes) -> bytes:
        return _SIGNATURE + self._sign(data)


class SshListener:
    """The unprivileged part of a node's SSH server, which accepts connections and limits those not logged in."""

    def __init__(self, public_key: bytes, questions: socket.socket, events: socket.socket) -> None:
        self._questions = questions
        self._events = events
        host_key = _HostKey(public_key, lambda digest: self.ask(messages.SignRequest(digest))[0].signature)
        self._options = asyncssh.SSHServerConnectionOptions(server_host_keys=[host_key], **_SETTINGS)
        self._accepting: dict[str, asyncio.Task[None]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self.anonymous: dict[socket.socket, Source] = {}  # the oldest first
        self.logins: dict[int, asyncssh.SSHServerConnection] = {}

    def ask(self, question: messages.Question) -> tuple[messages.AgentReply, list[int]]:
        """Return the agent's answer, which comes at once."""
        with suppress(OSError):
            messages.send(self._questions, question)
            answer, descriptors = messages.receive(self._questions, messages.AgentReply)
            if answer:
                return answer, descriptors
        os._exit(0)  # the agent has ended

    def start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self._tasks.add(task := asyncio.create_task(work))
        task.add_done_callback(self._tasks.discard)
        return task

    def handle_event(self) -> None:
        """Receive and apply one event from the agent."""
        event, descriptors = messages.receive(self._events, messages.Event)
        if event is None:
            os._exit(0)  # the agent has ended
        if isinstance(event, messages.Revoke):
            if connection := self.logins.get(event.login):
                connection.disconnect(asyncssh.DISC_SERVICE_NOT_AVAILABLE, event.reason)
            return
        if task := self._accepting.pop(event.name, None):
            task.cancel()
        for descriptor in descriptors:
            server = socket.socket(fileno=descriptor)
            server.setblocking(False)  # noqa: FBT003 - its only argument
            self._accepting[event.name] = task = self.start(self._accept(event.name, server))
            task.add_done_callback(lambda _, server=server: server.close())  # type: ignore[misc]

    async def _accept(self, name: str, server: socket.socket) -> None:
        while True:
            try:
                client, (address, *_) = await asyncio.get_running_loop().sock_accept(server)
            except OSError:
                await asyncio.sleep(_ACCEPT_BACKOFF)
            else:
                self._admit(client, (name, _range_of(address)))
                self.start(self._serve(client))
                await asyncio.sleep(0)  # a flood must not starve clients that are logged in

    def _admit(self, client: socket.socket, source: Source) -> None:
        """Admit a connection. Over a limit, drop the oldest connection of the source that has the most."""
        self.anonymous[client] = source
        counts = Counter(self.anonymous.values())
        if counts[source] > _MAX_ANONYMOUS_PER_SOURCE or len(self.anonymous) > _MAX_ANONYMOUS:
            busiest = counts.most_common(1)[0][0]
            oldest = next(each for each, its in self.anonymous.items() if its == busiest)
            del self.anonymous[oldest]
            with suppress(OSError):
                oldest.shutdown(socket.SHUT_RDWR)

    async def _serve(self, client: socket.socket) -> None:
        server = _Server(self, client)
        try:
            with suppress(OSError, asyncssh.Error):
                factories: dict[str, Any] = {"server_factory": lambda: server, "process_factory": server.start_tool}
                connection = await asyncssh.run_server(client, options=self._options, **factories)
                await connection.wait_closed()
        finally:
            self.anonymous.pop(client, None)
            server.log_out()


class _Server(asyncssh.SSHServer):
    """The asyncssh callbacks that authenticate and serve one incoming SSH connection on a node."""

    def __init__(self, listener: SshListener, client: socket.socket) -> None:
        self._listener = listener
        self._client = client
        self._login = 0
        self._has_looked_up = False
        self._congested = partial(channels.is_congested, client)
        self._tasks = set[asyncio.Task[None]]()

    def connection_made(self, conn: asyncssh.SSHServerConnection) -> None:
        self._connection = conn

    def public_key_auth_supported(self) -> bool:
        return True

    async def validate_public_key(self, username: str, key: asyncssh.SSHKey) -> bool:
        """Accept any key for now, so that nobody can probe for the right one. The agent verifies the signature."""
        if not self._has_looked_up:
            self._has_looked_up = True
            for descriptor in self._listener.ask(messages.LookUpRequest(username))[1]:
                with socket.socket(fileno=descriptor) as line, suppress(TimeoutError):
                    await asyncio.wait_for(channels.read_line(line), _LOOK_UP_TIMEOUT)
        key.verify = partial(self._log_in, username)  # type: ignore[method-assign]
        return key.algorithm == _ED25519

    def _log_in(self, user: str, data: bytes, signature: bytes) -> bool:
        self.log_out()
        proof = messages.LogInRequest(
            user, data[:2000], signature.removeprefix(_SIGNATURE)[:100]
        )  # longer ones are refused
        answer, _ = self._listener.ask(proof)
        if answer.kind == "overloaded":
            self._connection.disconnect(asyncssh.DISC_TOO_MANY_CONNECTIONS, answer.message)
        if answer.number:
            self._login = answer.number
            self._listener.logins[answer.number] = self._connection
            self._listener.anonymous.pop(self._client, None)
        return bool(self._login)

    def auth_completed(self) -> None:
        if not self._login:
            self._connection.abort()

    def log_out(self) -> None:
        for task in self._tasks:
            task.cancel()
        if self._listener.logins.pop(self._login, None):
            self._listener.ask(messages.LogOut(self._login))
        self._login = 0

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        """Start work that ends with the connection."""
        self._tasks.add(task := self._listener.start(work))
        task.add_done_callback(self._tasks.discard)

    def start_tool(self, process: asyncssh.SSHServerProcess[bytes]) -> None:
        request = process.subsystem or process.command or ""
        request = request if len(request.encode()) <= ssh_protocol.MAX_REQUEST else "too long"
        terminal = "" if process.term_type is None else process.term_type[:100] or "dumb"
        answer, descriptors = self._listener.ask(messages.RunRequest(self._login, request, terminal))
        if descriptors:
            self._start(channels.serve_tool(process, descriptors, self._congested))
        else:
            channels.report(process, answer)

    def connection_requested(self, dest_host: str, dest_port: int, orig_host: str, orig_port: int) -> Any:  # noqa: ANN401, ARG002
        return self._connect(dest_host[:100], dest_port)

    async def _connect(self, host: str, port: int) -> SSHTCPStreamSession[bytes]:
        with ExitStack() as stack:
            answer: messages.AgentReply | None
            answer, descriptors = self._listener.ask(messages.ConnectRequest(self._login, host, port))
            if descriptors:
                answer, descriptors = await channels.read_line(
                    stack.enter_context(socket.socket(fileno=descriptors[0]))
                )
            if not descriptors:
                raise asyncssh.ChannelOpenError(asyncssh.OPEN_CONNECT_FAILED, answer.message if answer else "")
            remote = stack.enter_context(socket.socket(fileno=descriptors[0]))
            sockets = stack.pop_all()

        async def serve(reader: asyncssh.SSHReader[bytes], writer: asyncssh.SSHWriter[bytes]) -> None:
            with sockets:
                await channels.serve_connection(remote, self._congested, reader, writer)

        return SSHTCPStreamSession(lambda reader, writer: self._start(serve(reader, writer)))


def _range_of(address: str) -> str:
    """Return the source that the limits apply to: an IPv4 address, or an IPv6 /48."""
    found = ip_address(address.partition("%")[0])
    if isinstance(found, IPv6Address):
        return str(found.ipv4_mapped or ip_network((found, 48), strict=False))
    return address


async def _warm_up() -> None:
    """Pass a message and log in to itself once, to trigger lazy imports. After `confine`, they would fail."""
    key = asyncssh.generate_private_key("ssh-ed25519")
    one, other = socket.socketpair()
    socket.send_fds(one, [b"0"], [])
    socket.recv_fds(other, 1, 0)
    known = asyncssh.import_authorized_keys(key.export_public_key().decode())
    as_client: dict[str, Any] = {"known_hosts": None, "agent_path": None, "gss_host": None, "x509_trusted_certs": None}
    server, client = await asyncio.gather(
        asyncssh.run_server(one, server_host_keys=[key], authorized_client_keys=known, **_SETTINGS),
        asyncssh.run_client(other, config=None, host="itself", username="0-0", client_keys=[key], **as_client),
    )
    client.close()
    await server.wait_closed()


async def _listen(public_key: str, *descriptors: str) -> None:
    questions, events = (socket.socket(fileno=int(each)) for each in descriptors)
    asyncio.get_running_loop().add_reader(
        events, SshListener(bytes.fromhex(public_key), questions, events).handle_event
    )
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(_warm_up())  # which leaves no thread behind
    confine()
    asyncio.run(_listen(*sys.argv[1:]))
