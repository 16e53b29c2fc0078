"""A connection of the server without a socket and without a loop: bytes in, in any pieces, and bytes out."""

import queue

from workloadmanager.common.address import parse_address
from workloadmanager.server._state import CommandNames, ServerState
from workloadmanager.server.gedis import GedisConnection, GedisConnections
from workloadmanager.threebot import Health

SECONDS = 15
"""How long an answer may take before it is taken for one that never comes."""


def make_state(context, calls, options, **others):
    """Return a `ServerState`: healthy and without metrics, unless these are given."""
    well = {"health": lambda: Health(alive=True, ready=True, checks=()), "metrics": str}
    facts = {"names": CommandNames(), "version": "1.2.3", **well, **others}
    return ServerState(calls=calls, context=context, gedis=options, **facts)


class Wire:
    """A client's end of a connection. Answers of actors are taken in the thread of the test.

    Arguments:
        state: what the connections of a server share.
        is_open: whether clients that did not log in are guests.
        peer: the address of the client.
    """

    def __init__(self, state, *, is_open=False, peer="192.0.2.7"):
        self.replies = bytearray()
        self.is_closed = False
        self._peer = peer
        self._answers = queue.SimpleQueue()
        address = "unix:///run/wm.sock" if is_open else "tcp://192.0.2.1:8901"
        self.connection = GedisConnection(GedisConnections(state), parse_address(address), self)
        self.connection.connection_made(self)  # type: ignore[arg-type]  # it has what a connection asks of a transport

    def send(self, *pieces):
        """Send bytes, wait until all that was asked is answered, and return what came back; a hang fails the test."""
        before = len(self.replies)
        for piece in pieces:
            if not self.is_closed:
                self.connection.data_received(piece)
        while self.connection._pending:
            function, arguments = self._answers.get(timeout=SECONDS)
            function(*arguments)
        return bytes(self.replies[before:])

    # What a loop and a transport have

    def call_soon_threadsafe(self, function, *arguments):
        self._answers.put((function, arguments))

    def get_extra_info(self, _name):
        return self._peer, 4000

    def write(self, data):
        assert not self.is_closed
        self.replies += data

    def write_eof(self):
        self.is_closed = True

    abort = close = write_eof

    def is_closing(self):
        return self.is_closed

    def can_write_eof(self):
        return True

    def get_write_buffer_size(self):
        return 0

    def set_write_buffer_limits(self, high):
        pass

    def pause_reading(self):
        pass

    def resume_reading(self):
        pass
