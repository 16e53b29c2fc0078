"""Whatever arrives: one reply to each whole command, in order, and never a crash, a hang, or a word too much."""

import io
import json
import logging
import os
import re
import sys
from itertools import pairwise
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.wire import Wire, make_state
from support.world import World

import workloadmanager
from workloadmanager import signing
from workloadmanager.engine import call_of
from workloadmanager.host.own_calls import CALLS, DIRECTORY_CALLS, PHONEBOOK_CALLS
from workloadmanager.server import Gedis

from ..hostile import COMMANDS, LIMITS, damaged, hostile_calls, noise, read_replies
from ..hosting import TCP, command

pytestmark = pytest.mark.sweep

MORE = int(os.environ.get("FUZZ", "1"))
"""How many times as much is tried: with more than once, always something else (``FUZZ=100 pytest …``)."""
PLANTED = "4c1d09b7" * 12  # as a sealed secret looks
LITTLE_MORE = bytes(64)
"""Makes the reader decide whether what stands last can become a command."""
FOLDERS = {str(Path(workloadmanager.__file__).parent), str(Path(__file__).parents[1]), sys.prefix, str(Path.home())}
GIVEN_AWAY = re.compile(
    rb'Traceback|File \\?"|\.py\b|line \d+, in |<[a-z_.]+ object at 0x|\b[A-Z]\w+(?:Error|Exception)\('
    + b"".join(b"|" + re.escape(folder.encode()) for folder in FOLDERS if len(folder) > 1)
)
"""What only the host is to see."""
WORKLOADS = "tfgrid.workloads.workload_manager"
CALLS_BY_NAME = {
    **{f"{WORKLOADS}.{name}": call_of(actor) for name, actor in CALLS.items()},
    **{f"tfgrid.directory.{name.replace('_', '.', 1)}": call_of(actor) for name, actor in DIRECTORY_CALLS.items()},
    **{f"tfgrid.phonebook.{name.replace('_', '.', 1)}": call_of(actor) for name, actor in PHONEBOOK_CALLS.items()},
}
SECRETS = {"user:7": "the-secret-of-mallory", "node:node-1": "the-secret-of-a-node"}


def fuzz(examples):
    """Run a test on so many examples, the same ones each time unless more are asked for."""
    return settings(max_examples=examples * MORE, derandomize=MORE == 1, database=None)


class SecretWorld(World):
    """A world whose reservations hold secrets, and connections to it without sockets."""

    def __post_init__(self):
        super().__post_init__()
        here = {"node_id": self.north.node_id, "size": 1, "password": PLANTED}
        self.reservations = [self.bring("deploy", self.order(zdbs=[{"workload_id": 2, **here}])) for _ in range(2)]
        parts = self.manager._runtime
        self._front = make_state(parts.context, parts.calls, Gedis(secrets=SECRETS, limits=LIMITS))

    def connect(self, **options):
        return Wire(self._front, **options)

    def stored(self):
        stream = io.BytesIO()
        self.manager.store.export(stream)
        return stream.getvalue()


@pytest.fixture
def grid(caplog):
    """At the end the store is whole, no actor was restarted, and nothing was logged as a fault of the package."""
    caplog.set_level(logging.WARNING, logger="workloadmanager")
    grid = SecretWorld({"gedis": TCP})
    try:
        yield grid
        assert grid.manager.store.check() == []
        assert not any(grid.manager.restarts.values())
    finally:
        grid.manager.stop()
    # That something took long on a busy machine is no fault.
    assert [record.getMessage() for record in caplog.records if not hasattr(record, "handled")] == []


def replies_of(wire, *, is_guarded=True):
    """Return the replies so far, none of which says what is for others; a guest may see the secrets."""
    data = bytes(wire.replies)
    assert GIVEN_AWAY.search(data) is None, GIVEN_AWAY.search(data)
    assert not is_guarded or PLANTED.encode() not in data
    return read_replies(data)


def test_any_bytes(grid):
    """The reader takes nothing for a command that is none, and finds each that is one, however they are cut."""
    before = grid.stored()

    @fuzz(1500)
    @given(noise(), st.lists(st.integers(0, 2**16), max_size=4))
    def talk(data, indexes):
        ends = sorted({0, len(data), *(index % (len(data) + 1) for index in indexes)})
        whole, cut = grid.connect(), grid.connect()
        whole.send(data, LITTLE_MORE)
        cut.send(*(data[begin:end] for begin, end in pairwise(ends)), LITTLE_MORE)
        assert replies_of(whole) == replies_of(cut)
        assert not whole.is_closed or replies_of(whole)[-1]["kind"] == "input"

    talk()
    assert grid.stored() == before


def test_conversations_of_whoever_it_is(grid):
    """Logins that succeed and logins that do not, calls that are right, hostile or damaged on their way."""
    number, mallory = grid.reservations[0].id, grid.mallory
    polite = {
        "reservation_get": {"reservation_id": number, "history": True},
        "reservation_list": {"limit": 0},
        "workloads_list": {"node_id": "node-1"},
        "workload_get": {"gwid": f"{number}-1"},
        "workload_deleted": {"workload_id": f"{number}-1"},
        "sign_delete": {"reservation_id": number},
        "sign_farmer": {"reservation_id": number, "tid": 1, "signature": "ab" * 64},
        "reservation_register": {"reservation": {"customer_tid": mallory.tid, "data_reservation": grid.order()}},
    }
    right = [command(f"{WORKLOADS}.{name}", json.dumps(arguments)) for name, arguments in polite.items()]
    session = [command(*argv.split(b" ")) for argv in COMMANDS]
    secrets = [command("AUTH", secret) for secret in (*SECRETS.values(), "wrong", "")]
    roles = st.sampled_from([f"user:{mallory.tid}", "user:1", "operator"])
    step = st.one_of(st.sampled_from(right), st.sampled_from(session + secrets), hostile_calls(CALLS_BY_NAME), roles)

    def log_in(wire, role):
        """Yield what mallory sends to log in as somebody; the answer twice, as it is worth something once."""
        yield command("auth.challenge", json.dumps({"role": role}))
        challenge = re.findall(rb"[0-9a-f]{64}", wire.replies) or [b""]
        signature = signing.sign_login(mallory.key, role=role, challenge=challenge[-1].decode())
        yield from [command("auth.answer", json.dumps({"signature": signature}))] * 2

    @fuzz(1000)
    @given(steps=st.lists(step, min_size=1, max_size=8), last=damaged(right + session), is_open=st.booleans())
    def talk(steps, last, is_open):
        wire, sent = grid.connect(is_open=is_open), 0
        for each in steps:
            for data in log_in(wire, each) if isinstance(each, str) else (each,):
                sent += not wire.is_closed
                wire.send(data)
        assert len(replies_of(wire, is_guarded=not is_open)) == sent
        wire.send(last)
        replies_of(wire, is_guarded=not is_open)

    talk()
