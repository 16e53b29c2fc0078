"""Fuzzes Gedis frames: every complete command has one reply, in order, however the bytes are split."""

import atexit
import json
import re
import zlib
from itertools import pairwise

import hiredis
from support.wire import Wire, make_state

from workloadmanager.server import Gedis, Limits
from workloadmanager.server._access import LOGIN, Login
from workloadmanager.threebot import CallDispatcher

from .grid import SECONDS, FuzzedManager

LIMITS = Limits(maximum_request_bytes=64 * 1024, maximum_page=5, maximum_outstanding=8)
LITTLE_MORE = bytes(64)
"""Sent last, so that the parser decides whether the last bytes can become a command."""
CHANGING = re.compile(rb"[0-9a-f]{64}|\d+(?:\.\d+)?")
"""The parts of replies that differ between connections: challenges, connection numbers and times."""


class Server(FuzzedManager):
    """The shared parts of all connections."""

    def __init__(self):
        super().__init__()
        self.actors[LOGIN] = Login.start()
        secrets = {"user:1": "secret-of-the-customer", "node:node-3": "secret-of-the-third-node"}
        calls = CallDispatcher(self.actors, timeout=SECONDS)
        self.state = make_state(self.context, calls, Gedis(secrets=secrets, limits=LIMITS))


servers = []
"""The server for the next connection, if the last one has not changed its store."""


@atexit.register
def stop():
    """Stop the unused server."""
    while servers:
        servers.pop().stop()


def TestOneInput(data):  # noqa: N802 - the name that fuzzers look for
    """Send an input at once, then in pieces. The first byte says whether the server is open."""
    is_open, sent, mixed = data[:1] == b"O", data[1:], zlib.crc32(data[1:])
    places = sorted({(mixed >> shift) % len(sent) for shift in range(0, 24, 4)} if sent else ())
    at_once, cut = talk(sent, [], is_open=is_open), talk(sent, places, is_open=is_open)
    assert at_once == cut, f"the replies depend on how the bytes were split: {at_once!r}, {cut!r}"


def talk(sent, places, *, is_open):
    """Send bytes in pieces, and return the replies without the parts that differ between connections."""
    server = servers.pop() if servers else Server()
    wire = Wire(server.state, is_open=is_open)
    wire.send(*(sent[begin:end] for begin, end in pairwise([0, *places, len(sent)])), LITTLE_MORE)
    values = read(bytes(wire.replies))
    if server.content() == server.before:
        servers.append(server)
    else:
        assert server.store.check() == []
        server.stop()
    return [CHANGING.sub(b"0", repr(value).encode()) for value in values]


def read(replies):
    """Return the values of replies. Check that there are no other bytes, and no internal errors."""
    reader, values = hiredis.Reader(), []
    reader.feed(replies)
    while (value := reader.gets()) is not False:
        values.append(value)
        if isinstance(value, hiredis.ReplyError):
            facts = json.loads(str(value).partition(" ")[2])
            assert facts["kind"] in {"input", "not_found", "permission", "conflict"}, facts
            assert facts["message"], facts
    assert not reader.has_data()
    return values
