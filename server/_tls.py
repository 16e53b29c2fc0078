"""Passes the bytes of a connection through `ssl` one record at a time, so that its memory is bounded.

The TLS transport of an event loop keeps buffers as large as the largest burst in each direction, and does not tell
their size. So the memory of a stranger's connection could not be counted. All cryptography stays with OpenSSL.
"""

import asyncio
import ssl
from contextlib import suppress
from typing import Any, cast

TLS_BYTES = 192 * 1024
"""What a connection is counted for. OpenSSL reserves most of it if a client announces the longest handshake."""

_RECORD_BYTES = 16 * 1024


class TlsLayer(asyncio.Protocol, asyncio.Transport):
    """An asyncio TLS adapter: the protocol of the socket's transport, and the transport of the plain text."""

    _transport: asyncio.Transport

    def __init__(self, protocol: asyncio.Protocol, context: ssl.SSLContext) -> None:
        super().__init__()
        self._protocol = protocol
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._handshake_ended = asyncio.Event()
        self._failure = "the client has left during the TLS handshake"
        self._is_established = False
        self._has_sent_eof = False
        self._has_received_eof = False

    async def wait_for_handshake(self, timeout: float) -> None:
        """Wait until the protocol is connected. Otherwise abort the connection, and raise `OSError`."""
        try:
            async with asyncio.timeout(timeout):
                await self._handshake_ended.wait()
        except BaseException:
            self.abort()
            raise
        if not self._is_established:
            raise ConnectionError(self._failure)

    # What the socket's transport calls.

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        if self._has_sent_eof or self._has_received_eof:
            return
        texts: list[bytes] = []
        has_eof = False
        try:
            for start in range(0, len(data), _RECORD_BYTES):
                self._incoming.write(data[start : start + _RECORD_BYTES])
                if has_eof := self._decrypt_into(texts):
                    break
        except ssl.SSLError as error:
            self._failure = str(error)
            self._flush()  # the alert
            self.abort()
            return
        self._flush()
        if texts:
            self._protocol.data_received(b"".join(texts))
        if has_eof:
            self.eof_received()

    def eof_received(self) -> bool:
        """Return whether the protocol goes on writing, as ``close_notify`` ends only one direction."""
        self._has_received_eof = True
        if self._is_established and self._protocol.eof_received():
            return True
        self.close()
        return False

    def connection_lost(self, error: Exception | None) -> None:
        self._handshake_ended.set()
        protocol = self._protocol
        self._protocol = asyncio.Protocol()  # a cycle would keep the buffers until a garbage collection
        if self._is_established:
            protocol.connection_lost(error)

    def pause_writing(self) -> None:
        if self._is_established:
            self._protocol.pause_writing()

    def resume_writing(self) -> None:
        if self._is_established:
            self._protocol.resume_writing()

    # What the protocol calls.

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if self._has_sent_eof or self.is_closing():
            return
        records = []
        try:
            for start in range(0, len(data), _RECORD_BYTES):
                self._tls.write(data[start : start + _RECORD_BYTES])
                records.append(self._outgoing.read())
        except ssl.SSLError:
            self.abort()
        else:
            self._transport.write(b"".join(records))

    def can_write_eof(self) -> bool:
        return True

    def write_eof(self) -> None:
        self._send_eof()
        self._transport.write_eof()

    def close(self) -> None:
        self._send_eof()
        self._transport.close()

    def abort(self) -> None:
        self._transport.abort()

    def is_closing(self) -> bool:
        return self._transport.is_closing()

    def is_reading(self) -> bool:
        return self._transport.is_reading()

    def pause_reading(self) -> None:
        self._transport.pause_reading()

    def resume_reading(self) -> None:
        self._transport.resume_reading()

    def get_write_buffer_size(self) -> int:
        return self._transport.get_write_buffer_size()

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._transport.set_write_buffer_limits(high, low)

    def get_extra_info(self, name: str, default: Any = None) -> Any:  # noqa: ANN401 - as asyncio
        return self._tls.context if name == "sslcontext" else self._transport.get_extra_info(name, default)

    def _decrypt_into(self, texts: list[bytes]) -> bool:
        """Go on with the handshake, and append all that can be decrypted. Return whether the client has ended."""
        try:
            if not self._is_established:
                self._tls.do_handshake()
                self._is_established = True
                self._protocol.connection_made(self)
                self._handshake_ended.set()
            while text := self._tls.read(_RECORD_BYTES):
                texts.append(text)
        except ssl.SSLWantReadError:
            return False
        except ssl.SSLZeroReturnError:
            pass
        return True

    def _send_eof(self) -> None:
        """Send ``close_notify`` once, without waiting for that of the client."""
        with suppress(ssl.SSLError):
            self._tls.unwrap()
        self._flush()
        self._has_sent_eof = True

    def _flush(self) -> None:
        if self._outgoing.pending and not self._has_sent_eof and not self.is_closing():
            self._transport.write(self._outgoing.read())
