"""Subscribers get every event in order, or learn that they have missed some. None of them delays anybody else."""

import asyncio
import subprocess
import sys
import threading
from concurrent.futures import Future
from queue import SimpleQueue

import pykka
import pytest
from support.waiting import TIMEOUT, until
from support.world import NOW, World

import workloadmanager
from workloadmanager.actors import Actor
from workloadmanager.engine import HistoryCodec
from workloadmanager.errors import InputError, Unavailable
from workloadmanager.threebot import Event, EventsMissed


class Recorder:
    """A subscriber that keeps its events. It is stuck in each one while its gate is closed."""

    def __init__(self, *, is_stuck=False, error=None):
        self.events = SimpleQueue()
        self.gate = threading.Event()
        self._error = error
        if not is_stuck:
            self.gate.set()

    def __call__(self, event):
        self.events.put(event)
        assert self.gate.wait(TIMEOUT)
        if self._error is not None:
            raise self._error

    def take(self):
        """Wait for the next event."""
        return self.events.get(timeout=TIMEOUT)


class Forwarder(pykka.ThreadingActor):
    """Passes each message to a function."""

    def __init__(self, function):
        super().__init__()
        self._function = function

    def on_receive(self, message):
        self._function(message)


@pytest.fixture
def start_actor():
    """Start actors that pass their messages to a function, and stop with the test."""
    actor_refs = []

    def start(function, actor_class=Forwarder):
        actor_refs.append(actor_class.start(function))
        return actor_refs[-1]

    yield start
    for actor_ref in actor_refs:
        actor_ref.stop()


def count_subscription_threads():
    return sum(thread.name == "subscription" for thread in threading.enumerate())


def test_a_function_gets_each_later_event_in_order(new_world):
    new_world.register()
    events = []
    new_world.manager.subscribe(events.append)
    reservation = new_world.bring("pay")
    new_world.manager.stop()
    assert events == [
        Event(reservation.id, "reservation_register", "", "create", str(new_world.alice.tid), NOW),
        Event(reservation.id, "sign_customer", "create", "sign", str(new_world.alice.tid), NOW),
        Event(reservation.id, "sign_provision", "sign", "sign", str(new_world.bob.tid), NOW),
        Event(reservation.id, "sign_provision", "sign", "pay", str(new_world.carol.tid), NOW),
    ]


def test_a_subscriber_can_sign(new_world):
    def sign(event):
        if event.to_state == "pay":
            reservation = new_world.manager.reservation_get(reservation_id=event.reservation_id)
            new_world.sign(reservation, "farmer", new_world.frank)

    new_world.manager.subscribe(sign)
    reservation = new_world.register_signed(new_world.order(signing_request_provision=None))
    assert until(lambda: new_world.state(reservation) == "deploy")


@pytest.mark.parametrize("form", ["reference", "tell", "proxy"])
def test_a_stuck_actor_delays_nobody_and_its_inbox_stays_empty(new_world, start_actor, form):
    stuck = Recorder(is_stuck=True)
    other = Recorder()
    actor_ref = start_actor(stuck)
    forms = {"reference": actor_ref, "tell": actor_ref.tell, "proxy": actor_ref.proxy().on_receive}
    new_world.manager.subscribe(forms[form])
    new_world.manager.subscribe(other)
    first = new_world.register()
    assert stuck.take().reservation_id == other.take().reservation_id == first.id
    ids = [new_world.register().id for _ in range(20)]
    assert [other.take().reservation_id for _ in ids] == ids
    assert actor_ref.actor_inbox.empty()
    stuck.gate.set()
    assert [stuck.take().reservation_id for _ in ids] == ids


def test_an_actor_with_a_full_inbox_gets_its_event_later(new_world, start_actor):
    class Narrow(Forwarder, Actor):
        _inbox_limit = 1

    recorder = Recorder(is_stuck=True)
    actor_ref = start_actor(recorder, Narrow)
    actor_ref.tell("first")
    assert recorder.take() == "first"
    actor_ref.tell("second")
    new_world.manager.subscribe(actor_ref)
    reservation = new_world.register()
    until(lambda: actor_ref.actor_inbox.meter.refused["overloaded"])
    recorder.gate.set()
    assert recorder.take() == "second"
    assert recorder.take().reservation_id == reservation.id


@pytest.mark.sweep
@pytest.mark.parametrize(("commits", "entries"), [(4097, 1), (1, 10_001)])
def test_a_subscriber_that_falls_too_far_behind_learns_it_and_goes_on(new_world, commits, entries):
    recorder = Recorder(is_stuck=True)
    new_world.manager.subscribe(recorder)
    reservation = new_world.register()
    recorder.take()
    entry = HistoryCodec(new_world.manager.registry).encode(epoch=NOW, call="note", who="", from_state="", to_state="")

    def append_entries(transaction):
        for _ in range(entries):
            transaction.append_history(reservation.id, entry)

    for _ in range(commits):
        new_world.manager.store.write(append_entries)
    recorder.gate.set()
    assert recorder.take() == EventsMissed()
    assert new_world.register().id == recorder.take().reservation_id


def test_an_event_that_cannot_be_read_counts_as_missed(new_world):
    reservation = new_world.register()
    recorder = Recorder()
    new_world.manager.subscribe(recorder)
    new_world.manager.store.write(lambda transaction: transaction.append_history(reservation.id, b"\xc1"))
    assert recorder.take() == EventsMissed()
    assert new_world.register().id == recorder.take().reservation_id


def test_events_are_only_delayed_while_the_store_does_not_answer(new_world, monkeypatch, caplog):
    read = new_world.manager.store.read

    def refuse_subscriptions():
        if threading.current_thread().name == "subscription":
            raise Unavailable("the database does not answer")
        return read()

    recorder = Recorder()
    monkeypatch.setattr(new_world.manager.store, "read", refuse_subscriptions)
    new_world.manager.subscribe(recorder)
    reservation = new_world.register()
    until(lambda: "events are delayed: the database does not answer" in caplog.text)
    monkeypatch.undo()
    assert recorder.take().reservation_id == reservation.id


@pytest.mark.parametrize(
    ("kind", "error_class"),
    [
        ("function", ValueError),
        ("function", SystemExit),
        ("actor", ValueError),
        ("actor", pykka.Timeout),
        ("actor", pykka.ActorDeadError),
    ],
)
def test_the_error_of_a_subscriber_is_logged_and_the_next_event_arrives(
    new_world, start_actor, caplog, kind, error_class
):
    recorder = Recorder(error=error_class("no luck"))
    new_world.manager.subscribe(start_actor(recorder) if kind == "actor" else recorder)
    ids = [new_world.register().id for _ in range(2)]
    assert [recorder.take().reservation_id for _ in ids] == ids
    assert f"failed at Event(reservation_id={ids[0]}," in caplog.text
    assert f"{error_class.__name__}: no luck" in caplog.text


def test_an_async_function_is_refused_with_a_way_that_works(new_world):
    async def main():
        events = asyncio.Queue()
        loop = asyncio.get_running_loop()
        with pytest.raises(InputError, match="run_coroutine_threadsafe"):
            new_world.manager.subscribe(events.put)
        with new_world.manager.subscribe(lambda event: asyncio.run_coroutine_threadsafe(events.put(event), loop)):
            new_world.register()
            return await asyncio.wait_for(events.get(), TIMEOUT)

    assert asyncio.run(main()).call == "reservation_register"


def test_the_next_event_waits_for_a_future_that_the_subscriber_returns(new_world, caplog):
    future = Future()
    recorder = Recorder()
    new_world.manager.subscribe(lambda event: recorder(event) or future)
    ids = [new_world.register().id for _ in range(10)]
    recorder.take()
    assert recorder.events.empty()
    future.set_exception(ValueError("no luck"))
    assert recorder.take().reservation_id == ids[1]
    assert "ValueError: no luck" in caplog.text


def test_what_can_get_no_event_is_refused(new_world, start_actor):
    stopped = start_actor(print)
    stopped.stop()
    for subscriber in (None, "pay", Forwarder, stopped, start_actor(print).proxy()):
        with pytest.raises(InputError) as refusal:
            new_world.manager.subscribe(subscriber)
        assert refusal.value.path == "subscriber"


def test_a_closed_subscription_gets_none_of_the_waiting_events(new_world):
    recorder = Recorder(is_stuck=True)
    with new_world.manager.subscribe(recorder) as subscription:
        new_world.bring("pay")
        recorder.take()
        assert subscription.active
        subscription.close()
    assert not subscription.active
    recorder.gate.set()
    until(lambda: count_subscription_threads() == 0)
    assert recorder.events.empty()


def test_the_end_of_a_with_block_delivers_the_events_that_are_stored_by_then(new_world):
    recorder = Recorder(is_stuck=True)
    with new_world.manager.subscribe(recorder) as subscription:
        for _ in range(10):
            new_world.register()
        recorder.gate.set()
    assert not subscription.active
    assert recorder.events.qsize() == 10


def test_a_coroutine_does_not_wait_for_a_subscriber_that_needs_its_loop(new_world, caplog):
    async def main():
        with new_world.manager.subscribe(lambda _: Future()) as subscription:
            new_world.register()
        return subscription

    assert not asyncio.run(main()).active
    assert caplog.messages == []


def test_a_subscription_ends_with_its_actor(new_world, start_actor, caplog):
    actor_ref = start_actor(print)
    subscription = new_world.manager.subscribe(actor_ref)
    actor_ref.stop()
    new_world.register()
    assert not subscription.active
    until(lambda: count_subscription_threads() == 0)
    assert caplog.messages == []


def test_a_stop_does_not_wait_long_for_a_stuck_subscriber(new_world, monkeypatch, caplog):
    monkeypatch.setattr("workloadmanager.host._subscription._STOP_TIMEOUT", 0.01)
    recorder = Recorder(is_stuck=True)
    subscription = new_world.manager.subscribe(recorder)
    new_world.register()
    recorder.take()
    new_world.manager.stop()
    assert not subscription.active
    recorder.gate.set()
    assert "is busy, and gets no further events" in caplog.text
    with pytest.raises(Unavailable, match="is stopped"):
        new_world.manager.subscribe(print)


def test_a_subscriber_can_stop_the_workload_manager(new_world, caplog):
    new_world.manager.subscribe(lambda _: new_world.manager.stop())
    new_world.register()
    until(lambda: count_subscription_threads() == 0)
    assert not new_world.manager.running
    assert caplog.messages == []


OTHER_PROCESS = f"""
import sys, workloadmanager
from workloadmanager.actors import Caller, Request, Role
with workloadmanager.start(sys.argv[1], clock=lambda: {NOW}, packages=None) as manager:
    manager.directory.add_farm(name="no event", farmer_tid=1)
    for reservation_id in (2, 1):
        manager.actors["sign_delete"].ask(Request(dict(reservation_id=reservation_id), Caller(Role.operator)))
"""


@pytest.mark.process
@pytest.mark.parametrize("backend", ["lmdb", "postgres"])
def test_the_changes_of_another_process_arrive_in_order(backend, request, tmp_path):
    path = str(tmp_path / "store")
    if backend == "postgres":
        path = request.getfixturevalue("new_database")()
    recorder = Recorder()
    with World(path=path) as world:
        world.register()
        world.register()
        world.manager.subscribe(recorder)
        subprocess.run([sys.executable, "-c", OTHER_PROCESS, path], check=True, timeout=TIMEOUT)
        events = [recorder.take(), recorder.take()]
    assert [(event.reservation_id, event.to_state) for event in events] == [(2, "deleted"), (1, "deleted")]
    assert recorder.events.empty()


WATCHER = """
import pykka

class Watcher(pykka.ThreadingActor):
    def __init__(self, context):
        super().__init__()
        self._events = []
        self._subscription = context.subscribe(self._events.append)

    def on_receive(self, message):
        return self._subscription, self._events
"""


def test_a_package_gets_events_until_it_stops(write_package):
    with World({"packages": [write_package("watcher", {"actors/watcher.py": WATCHER})]}) as world:
        subscription, events = world.manager.watcher()
        reservation = world.register()
        assert subscription.active
    assert [event.reservation_id for event in events] == [reservation.id]
    assert not subscription.active


def test_a_package_that_fails_to_start_leaves_no_subscription(start, write_package):
    failing = f"{WATCHER}\n    def on_start(self):\n        raise ValueError\n"
    manager = start(packages=[write_package("watcher", {"actors/watcher.py": failing})])
    assert manager.packages["watcher"].stage == "start"
    until(lambda: count_subscription_threads() == 0)


def test_a_package_keeps_its_own_call_with_the_name_subscribe(start, write_echo):
    manager = start(packages=[write_echo("news", more='[actors]\ncalls.subscribe = "actors.news_echo:NewsEcho"\n')])
    assert manager.subscribe(reader="jane") == ["news", {"reader": "jane"}]


def test_a_client_says_where_to_get_events(nobody):
    with workloadmanager.connect(f"tcp://{nobody}") as client, pytest.raises(AttributeError, match="/api/v2/events"):
        client.subscribe(print)


@pytest.mark.parametrize("way", ["block", "stop"])
def test_an_actor_that_ends_its_own_subscription_gets_the_events_afterwards(new_world, start_actor, caplog, way):
    events = []

    def handle(message):
        if message != "order":
            events.append(message.reservation_id)
            return
        with new_world.manager.subscribe(actor_ref):
            new_world.register()
            new_world.register()
            if way == "stop":
                new_world.manager.stop()

    actor_ref = start_actor(handle)
    actor_ref.ask("order")
    actor_ref.stop()
    assert (events, caplog.messages) == ([1, 2], [])
