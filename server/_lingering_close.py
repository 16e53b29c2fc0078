"""Tells clients why the server ends their connections, at a bounded cost."""

import asyncio
import socket
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import cast

_MAX_HALF_CLOSED = 64


class LingeringClose:
    """Keeps the latest refused connections half open, as a TCP reset could discard the error sent to them."""

    def __init__(self) -> None:
        self._closers: deque[Callable[[], object]] = deque()

    def keep(self, close: Callable[[], object]) -> None:
        """Call a function that closes a connection, once enough later ones were refused."""
        self._closers.append(close)
        if len(self._closers) > _MAX_HALF_CLOSED:
            self._closers.popleft()()

    def send_to_socket(self, client: socket.socket, reply: bytes) -> None:
        """Send the last bytes to a connection that was only accepted."""
        with suppress(OSError):  # the client has disconnected
            client.send(reply)
            client.shutdown(socket.SHUT_WR)
        self.keep(client.close)

    def send(self, transport: asyncio.Transport, reply: bytes) -> None:
        """Send the last bytes to a connection. Abort it if its client has not read the earlier ones."""
        if transport.is_closing() or transport.get_write_buffer_size():
            transport.abort()
            return
        with suppress(OSError):
            transport.write(reply)
            transport.write_eof()
            transport.resume_reading()  # most clients read only after they have sent their whole request
        self.keep(transport.abort)

    def close(self) -> None:
        """Close them all."""
        while self._closers:
            self._closers.popleft()()


class RefusingProtocol(asyncio.Protocol):
    """An asyncio protocol that refuses a connection: it sends an error as soon as the TLS handshake is over."""

    def __init__(self, lingering: LingeringClose, reply: bytes) -> None:
        self._lingering = lingering
        self._reply = reply

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        asyncio.get_running_loop().call_soon(self._lingering.send, cast("asyncio.Transport", transport), self._reply)
