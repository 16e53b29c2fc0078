"""Fuzzes the arguments of calls, from the decoder of the server to the actor.

An input is the name of the call, a space, a byte for the caller, and the payload: JSON or MessagePack. Any other name
stands for one of the calls, too.
"""

import atexit
import json
import zlib

import msgspec

from workloadmanager.actors import Caller, Request, Role
from workloadmanager.engine import HOST
from workloadmanager.errors import WorkloadManagerError
from workloadmanager.rules import Settings
from workloadmanager.server.gedis._resp import Format, json_reply, msgpack_reply, read_payload

from .grid import ALL_CALLS, FuzzedManager
from .outcome import attempt

NAMES = tuple(ALL_CALLS)
CALLERS = (
    HOST,
    Caller(Role.operator),
    Caller(Role.node, node_id="GmaDrppBC7P5ARKV8g3djiwP89vz1jLK23V2GBjuAEGB"),
    Caller(Role.user, tid=1),
    Caller(Role.user, tid=4),
    Caller(Role.guest),
    Caller(Role.stranger),
)
READING = {name for name in NAMES if name.endswith(("_get", "_list", "_counter", "_terms", "_earnings", "_revisions"))}
FIRST = ord("A")

grids = []
"""The grid for the next input, if the last one has not changed it."""


@atexit.register
def stop():
    """Stop the unused grid."""
    while grids:
        grids.pop().stop()


def TestOneInput(data):  # noqa: N802 - the name that fuzzers look for
    """Make the call of an input."""
    word, _, rest = data.partition(b" ")
    if not rest:
        return
    name, caller = word.decode("latin-1"), CALLERS[(rest[0] - FIRST) % len(CALLERS)]
    name = name if name in NAMES else NAMES[zlib.crc32(word) % len(NAMES)]
    grid = grids.pop() if grids else FuzzedManager()
    reply = attempt(lambda: make(grid, name, caller, rest[1:]))
    if name == "workloads_list":  # it stores when the node was seen, maybe after its answer
        grid.stop()
        return
    if grid.content() == grid.before:
        grids.append(grid)
        return
    try:
        assert not isinstance(reply, WorkloadManagerError), f"{name} was refused, and changed what is stored: {reply}"
        assert name not in READING, f"{name} changed what is stored"
        assert grid.store.check() == []
        if name == "reservation_register":
            assert grid.ask("reservation_get", {"reservation_id": reply.id}) == reply
    finally:
        grid.stop()


def make(grid, name, caller, payload):
    """Make a call as a server does, and check that its reply can be encoded in both formats."""
    given = read_payload([name.encode(), payload], Format.auto, Format.auto, Settings().maximum_request_values)
    reply = grid.ask(name, Request(given.arguments, caller))
    for encode, decode in ((json_reply, json.loads), (msgpack_reply, msgspec.msgpack.decode)):
        head, _, rest = encode(reply).partition(b"\r\n")
        assert head == b"$%d" % (len(rest) - 2), rest[:200]
        decode(rest[:-2])
    return reply
