"""Which time deadlines follow if the clock jumps, on stores of each kind."""

from itertools import product

import msgspec
import pytest

from workloadmanager.bcdb import Timekeeper

from .stores import insert, record

HOUR = 3600


class Times:
    """A clock that can jump, and seconds that cannot."""

    def __init__(self):
        self.now, self.steady = 1_800_000_000, 0.0

    def pass_(self, seconds):
        """Let time pass."""
        self.now += seconds
        self.steady += seconds


@pytest.fixture
def times():
    return Times()


@pytest.fixture
def store(new_store, monkeypatch, times):
    """A store with a deadline. The clock of a database shows the same time as that of the server."""
    made = new_store()
    if made.clock() is not None:
        monkeypatch.setattr(type(made), "clock", lambda _: times.now)
    made.write(insert(1, deadline=2_000_000_000))
    return made


@pytest.fixture
def keep(store, times):
    """Starts to follow the clock, as a server does when it starts."""
    return lambda **more: Timekeeper(store, lambda: times.now, steady=lambda: times.steady, **more)


def test_time_that_passes_is_no_gap(keep, times):
    """However rarely nodes poll."""
    keeper = keep()
    for _ in range(5):
        keeper.note_poll()
        times.pass_(100 * HOUR)
        assert keeper.look() == (times.now, 0)


def test_a_jump_counts_until_the_clock_is_set_right(keep, times):
    found = []
    keeper = keep(found=found.append)
    keeper.note_poll()
    for jump, gap in ((HOUR, 0), (-HOUR, 0), (900 * HOUR, 900 * HOUR), (-901 * HOUR, 0), (-2 * HOUR, -2 * HOUR)):
        times.pass_(20)
        times.now += jump
        assert keeper.look() == (times.now, gap)
        assert keeper.deadline_time() == times.now - max(gap, 0)
    assert found == [900 * HOUR, -2 * HOUR]


def test_servers_learn_from_each_other_that_the_clock_was_confirmed(keep, times, store):
    one = keep()
    one.note_poll()
    store.write(lambda _: None)  # after the time is stored
    times.now += 50 * HOUR
    two = keep()
    times.pass_(11)
    assert [each.look()[1] // HOUR for each in (one, two)] == [50, 50]
    assert two.confirm(lambda gap: gap // HOUR).result() == 50
    times.pass_(11)
    one.note_poll()
    assert [each.look()[1] for each in (one, two, keep())] == [0] * 3


def test_without_reservations_that_can_end_there_is_nothing_to_protect(keep, times, store):
    keeper = keep()
    keeper.note_poll()
    store.write(lambda transaction: transaction.replace(record(1)))
    times.pass_(11)
    times.now += 50 * HOUR
    assert keeper.look() == (times.now, 0)


@pytest.mark.parametrize("kind", ["memory"])
@pytest.mark.parametrize("is_off", [False, True])
def test_whatever_the_clock_showed_before_deadlines_are_never_early_once_it_is_right(keep, times, store, is_off):
    """It is wrong from the first poll on, and is set twice more, while the server runs or is off."""
    for errors in product((-50, -2, 0, 3, 48), repeat=3):
        store.write(lambda transaction: transaction.delete_document("deadline_clock", 0))
        keeper, before = keep(), 0
        for error in (*errors, 0):
            times.pass_(600)
            times.now, before = times.now + (error - before) * HOUR, error
            keeper = keep() if is_off else keeper
            keeper.note_poll()
            store.write(lambda _: None)  # after the time is stored
        assert keeper.deadline_time() <= times.now, errors


def test_a_clock_that_was_set_back_still_protects_from_the_next_jump(keep, times):
    """Unless that only takes it back."""
    keeper = keep()
    keeper.note_poll()
    for hours, gap in ((-48, -48), (48, 0), (-48, -48), (10, 10)):
        times.pass_(20)
        times.now += hours * HOUR
        assert keeper.look() == (times.now, gap * HOUR)


def test_a_clock_that_an_earlier_version_saw_go_back_ends_nothing_early(keep, times, store):
    stored = msgspec.msgpack.encode([times.now, -48 * HOUR, 0, times.now])
    store.write(lambda transaction: transaction.put_document("deadline_clock", 0, stored))
    assert (keep().look(), keep().deadline_time()) == ((times.now, -48 * HOUR), times.now)
