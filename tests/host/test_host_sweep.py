"""The sweep: deadlines pass at their time, whatever the clock does; no test waits for it."""

import threading
import time

import pykka
from support.world import EXPIRED, Clock, World

import workloadmanager
from workloadmanager.bcdb import Filter
from workloadmanager.host._start import Sweep  # the host's own; it has no doorway
from workloadmanager.rules import NextAction

IN_TIME = EXPIRED["expiration_provisioning"]
"""Seconds in which a reservation has to be signed and paid."""


def invalid(world):
    """Return the ids of the reservations that are stored as invalid; a list would have applied deadlines itself."""
    with world.manager.store.read() as reader:
        return list(reader.find_ids(Filter(states=(int(NextAction.invalid),))))


def swept(world):
    """Let the sweep look at once; return the same."""
    (actor_ref,) = pykka.ActorRegistry.get_by_class(Sweep)
    actor_ref.ask("look")
    return invalid(world)


def test_a_deadline_passes_at_its_second_and_not_before(new_world):
    """The second before nothing moves, and at the second all that are due do."""
    for _ in range(2):
        new_world.register()
    new_world.clock.now += 1
    new_world.register()
    new_world.clock.now += IN_TIME - 2
    assert swept(new_world) == []
    new_world.clock.now += 1
    assert swept(new_world) == [1, 2]
    assert new_world.manager.store.check() == []


def test_a_clock_that_is_put_back_delays_and_one_that_is_put_forward_catches_up(new_world):
    """Nothing is lost and nothing happens twice."""
    reservation = new_world.register()
    for later, expected in ((-10_000, []), (1_000_000, [1]), (-1_000_000, [1]), (1_000_000, [1])):
        new_world.clock.now += later
        assert swept(new_world) == expected
    assert [change.call for change in new_world.get(reservation).history] == ["reservation_register", "deadline"]


def test_the_log_has_a_line_for_each_change_of_state(new_world, caplog):
    """With who did it."""
    with caplog.at_level("INFO", "workloadmanager"):
        new_world.register()
        new_world.clock.now += IN_TIME
        swept(new_world)
    lines = [record for record in caplog.records if record.getMessage().startswith("reservation 1: ")]
    assert [line.getMessage().partition(": ")[2] for line in lines] == ["new → create", "create → invalid"]
    assert [vars(line)["call"] for line in lines] == ["reservation_register", "deadline"]


def test_what_became_due_while_nothing_ran_passes_at_the_start(tmp_path):
    """Before any call is offered."""
    with World(path=str(tmp_path / "store")) as world:
        world.register()
    world.clock.now += IN_TIME
    with workloadmanager.start(world.path, clock=world.clock, packages=None) as world.manager:
        assert invalid(world) == [1]


def test_nobody_has_to_ask_for_a_deadline_to_pass():
    """The sweep, whose own clock is ahead here, moves the reservation by itself."""

    class Ahead(Clock):
        def __call__(self):
            return self.now + (IN_TIME if threading.current_thread().name.startswith("Sweep") else 0)

    with World(clock=Ahead()) as world:
        world.register()
        end = time.monotonic() + 20
        while not invalid(world) and time.monotonic() < end:
            time.sleep(0.01)
        assert invalid(world) == [1]


def test_a_store_that_does_not_answer_is_retried_later(new_world, caplog):
    """The sweep does not die of it, and says so once."""
    (actor_ref,) = pykka.ActorRegistry.get_by_class(Sweep)
    new_world.manager.store.close()
    for _ in range(2):
        actor_ref.ask("look")
    assert caplog.text.count("retrying: this store is closed") == 1
