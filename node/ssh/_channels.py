"""Part of the listener: copies bytes between SSH channels and the file descriptors that the agent has passed."""

import asyncio
import fcntl
import os
import select
import socket
import struct
import termios
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from typing import Any

import asyncssh

from . import _messages as messages

_CHUNK = 2**16  # bytes
_CONGESTION_INTERVAL = 0.01  # seconds

IsCongested = Callable[[], bool]
"""Returns whether the client's TCP connection is full. The SSH window is no limit: the client chooses its size."""


def is_congested(connection: socket.socket) -> bool:
    poll = select.poll()
    poll.register(connection, select.POLLOUT)
    return not poll.poll(0)


async def read_line(line: socket.socket) -> tuple[messages.AgentReply | None, list[int]]:
    """Return the outcome on a line (see `_messages`), or None if the agent closed it without one."""
    await _until_ready(line.fileno())
    return messages.receive(line, messages.AgentReply)


async def serve_tool(
    process: asyncssh.SSHServerProcess[bytes], descriptors: Sequence[int], congested: IsCongested
) -> None:
    """Connect a session to a tool, until one of them ends."""
    with socket.socket(fileno=descriptors[0]) as line:
        stdin, *outputs = descriptors[1:]
        is_terminal = not outputs
        outputs = outputs or [os.dup(stdin)]
        stream = open(stdin, "wb", buffering=0)  # noqa: SIM115, PTH123 - it can be closed twice

        async def feed() -> None:
            await _from_client(process.stdin, stdin)
            if not is_terminal:
                stream.close()

        async def finish() -> None:
            pairs = zip(outputs, (process.stdout, process.stderr), strict=False)
            async with asyncio.TaskGroup() as group:
                for output, writer in pairs:
                    group.create_task(_to_client(output, writer, congested))
            outcome, _ = await read_line(line)
            if outcome:
                report(process, outcome)
            await process.wait_closed()  # without an outcome, the connection ends with the reason

        try:
            _resize(stdin, *process.term_size[:2])
            await _until_closed(process.channel, feed(), finish())
        finally:
            stream.close()
            for output in outputs:
                os.close(output)


def report(process: asyncssh.SSHServerProcess[bytes], outcome: messages.AgentReply) -> None:
    if outcome.kind:
        process.exit_with_signal(outcome.kind, msg=outcome.message)
    else:
        process.exit(outcome.number)


async def serve_connection(
    remote: socket.socket, congested: IsCongested, reader: asyncssh.SSHReader[bytes], writer: asyncssh.SSHWriter[bytes]
) -> None:
    """Connect a channel to a TCP connection, until both directions have ended."""

    async def down() -> None:
        await _to_client(remote.fileno(), writer, congested)
        with suppress(OSError):
            writer.write_eof()

    async with asyncio.TaskGroup() as group:
        downwards = group.create_task(down())
        await _from_client(reader, remote.fileno())  # also what it has sent before it closed the channel
        with suppress(OSError):
            remote.shutdown(socket.SHUT_WR)
        closed = group.create_task(writer.channel.wait_closed())
        await asyncio.wait((downwards, closed), return_when=asyncio.FIRST_COMPLETED)
        downwards.cancel()
        closed.cancel()
    writer.close()


async def _until_closed(channel: asyncssh.SSHServerChannel[bytes], *work: Coroutine[Any, Any, None]) -> None:
    tasks = [asyncio.create_task(each) for each in work]
    try:
        await channel.wait_closed()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def _from_client(reader: asyncssh.SSHReader[bytes], descriptor: int) -> None:
    """Copy from the client until EOF, or until the descriptor is closed."""
    os.set_blocking(descriptor, False)
    with suppress(OSError, asyncssh.Error):
        while not reader.at_eof():
            try:
                rest = memoryview(await reader.read(_CHUNK))
            except asyncssh.TerminalSizeChanged as change:
                _resize(descriptor, change.width, change.height)
            except asyncssh.BreakReceived, asyncssh.SignalReceived:
                pass
            else:
                while rest:
                    await _until_ready(descriptor, to_write=True)
                    with suppress(BlockingIOError):
                        rest = rest[os.write(descriptor, rest) :]


async def _to_client(descriptor: int, writer: asyncssh.SSHWriter[bytes], congested: IsCongested) -> None:
    """Copy to the client until EOF, which a terminal signals as an error, or until the client disconnects."""
    os.set_blocking(descriptor, False)
    with suppress(OSError, ValueError, asyncssh.Error):
        while True:
            await _until_ready(descriptor)
            with suppress(BlockingIOError):
                if not (data := os.read(descriptor, _CHUNK)):
                    return
                writer.write(data)
            await writer.drain()
            while congested():
                await asyncio.sleep(_CONGESTION_INTERVAL)


async def _until_ready(descriptor: int, *, to_write: bool = False) -> None:
    loop = asyncio.get_running_loop()
    ready = asyncio.Event()
    add, remove = (loop.add_writer, loop.remove_writer) if to_write else (loop.add_reader, loop.remove_reader)
    add(descriptor, ready.set)
    try:
        await ready.wait()
    finally:
        remove(descriptor)


def _resize(descriptor: int, columns: int, lines: int) -> None:
    with suppress(OSError, struct.error):  # it is no terminal, or no size
        fcntl.ioctl(descriptor, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
