"""What a host can rely on: few threads, a clean stop and restart, and no deadlock with the store's writer."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pykka
import pytest
from support.waiting import TIMEOUT, until
from support.world import World

from workloadmanager.errors import Internal, Unavailable, WorkloadManagerError
from workloadmanager.threebot import Packages


def test_a_program_that_uses_the_eleven_calls_has_at_most_twenty_threads():
    before = set(threading.enumerate())
    with World({"packages": ()}) as world:
        gwid = f"{world.bring('deploy').id}-1"
        world.manager.workload_get(gwid=gwid)
        world.report(gwid, world.north)
        world.bring("deleted")
        world.manager.reservation_list()
        assert world.manager.health().ready
        assert 'inbox_messages{actor="nodes_get"} 0' in world.manager.metrics()
        assert all(actor_ref.is_alive() for actor_ref in world.manager.actors.values())
        assert 11 < len(set(threading.enumerate()) - before) < 20


def test_an_unused_actor_is_in_the_registry_and_many_first_messages_start_one_thread(start):
    before = set(threading.enumerate())
    start(packages=())
    (actor_ref,) = pykka.ActorRegistry.get_by_class_name("FarmsList")
    barrier = threading.Barrier(8)

    def ask(_):
        barrier.wait(TIMEOUT)
        return actor_ref.ask({}, timeout=TIMEOUT).farms

    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(ask, range(8))) == [[]] * 8
    assert sum(thread.name.startswith("FarmsList") for thread in set(threading.enumerate()) - before) == 1


def test_an_unused_actor_that_is_stopped_is_restarted(start):
    manager = start(packages=())
    assert manager.actors["farms_list"].stop(timeout=TIMEOUT)
    until(lambda: manager.restarts["farms_list"])
    assert manager.farms_list().farms == []


def test_calls_and_the_stop_work_when_no_further_thread_can_start(monkeypatch):
    def refuse(_thread):
        raise RuntimeError("can't start new thread")

    with World({"packages": ()}) as world:
        monkeypatch.setattr(threading.Thread, "start", refuse)
        assert world.state(world.bring("deploy")) == "deploy"
    assert pykka.ActorRegistry.get_all() == []


@pytest.mark.parametrize("packages", [(), None])
def test_a_start_right_after_stop_all_gets_the_same_store(start, tmp_path, packages):
    stopped = start(tmp_path / "store", packages=packages)
    pykka.ActorRegistry.stop_all()
    with pytest.raises(Unavailable, match=r"the workload manager is (stopped|stopping)"):
        stopped.reservation_list()
    assert not stopped.running
    assert not stopped.health().alive
    assert start(tmp_path / "store").reservation_list().reservations == []


def test_a_package_starts_right_after_stop_all_on_the_same_port(tmp_path):
    package = Packages().workloadmanager
    addresses = package.start(tmp_path / "store", gedis="tcp://127.0.0.1:0").addresses
    pykka.ActorRegistry.stop_all()
    with package.start(tmp_path / "store", gedis=addresses) as manager:
        assert manager.reservation_list().reservations == []


def test_an_actor_that_was_restarted_during_stop_all_keeps_nothing_running(start, write_echo):
    manager = start(packages=[write_echo("slow")])
    first, *others = reversed(pykka.ActorRegistry.get_all())
    first.stop()
    until(lambda: manager.restarts["slow_echo"])
    for actor_ref in others:
        actor_ref.stop()
    assert not manager.running
    until(lambda: pykka.ActorRegistry.get_all() == [])


TIDY = """
import pykka

class Tidy(pykka.ThreadingActor):
    def __init__(self, context):
        super().__init__()
        self._context = context
        self._replies = []

    def on_receive(self, message):
        return self._replies

    def on_stop(self):
        self._replies.append(self._context.ask("farms_list").farms)
        self._replies.append(self._context.ask("base_echo"))
        self._replies.append(self._context.ask("shop_echo"))
"""


@pytest.mark.parametrize("way", ["stop", "stop_all"])
def test_a_package_that_stops_can_call_all_that_started_before_it(start, write_echo, way):
    shop = write_echo("shop", {"actors/tidy.py": TIDY}, more='[requires]\npackages = ["base"]\n')
    manager = start(packages=[shop, write_echo("base")])
    replies = manager.tidy()
    if way == "stop":
        manager.stop()
    else:
        pykka.ActorRegistry.stop_all()
    assert replies == [[], ["base", {}], ["shop", {}]]


def run_in_listener(world, function):
    """Return the result or the error of a function that a listener of the store calls."""
    outcomes = []

    def listen(_entries):
        try:
            outcomes.append(function())
        except WorkloadManagerError as error:
            outcomes.append(error)

    world.manager.store.listen(listen)
    world.register()
    return outcomes[0]


def test_a_listener_of_the_store_can_read(new_world):
    assert len(run_in_listener(new_world, new_world.manager.reservation_list).reservations) == 1


@pytest.mark.parametrize("call", ["sign_farmer", "farms_register", "reservation_register"])
def test_a_changing_call_of_a_listener_is_refused_and_stores_nothing(new_world, call):
    manager = new_world.manager
    waiting = new_world.bring("pay")
    calls = {
        "sign_farmer": lambda: new_world.sign(waiting, "farmer", new_world.frank),
        "farms_register": lambda: manager.farms_register(farm={"name": "new", "threebot_id": new_world.frank.tid}),
        "reservation_register": new_world.register,
    }
    refusal = run_in_listener(new_world, calls[call])
    assert isinstance(refusal, Internal)
    assert "use wm.subscribe" in refusal.message
    manager.store.write(lambda _: None)
    assert [reservation.next_action for reservation in manager.reservation_list().reservations] == ["pay", "create"]
    assert "new" not in [farm.name for farm in manager.farms_list().farms]


def test_a_list_of_a_listener_that_has_to_apply_a_deadline_does_not_wait_for_the_writer(new_world):
    """The last list applies the deadline. Meanwhile, the listener asks its actor, which waits for the writer."""

    def list_later():
        new_world.clock.now += 600
        return new_world.manager.reservation_list()

    assert isinstance(run_in_listener(new_world, list_later), Internal)
    assert new_world.manager.reservation_list().reservations[0].next_action == "invalid"


def test_a_refused_tell_is_a_warning_that_quotes_no_input(new_world, caplog):
    actor_ref = new_world.manager.actors["reservation_get"]
    actor_ref.tell({"reservation_id": 99})
    actor_ref.tell({"reservation_id": "a secret"})
    until(lambda: len(caplog.records) == 2)
    assert [record.levelname for record in caplog.records] == ["WARNING", "WARNING"]
    assert "there is no reservation 99" in caplog.messages[0]
    assert "invalid input in reservation_id" in caplog.messages[1]
    assert "a secret" not in caplog.text
