"""The system's clock jumps, or the manager was off: nobody loses paid data by it, and the operator learns of it."""

import time
from contextlib import ExitStack

import pytest
from support.revisions import App
from support.world import Clock, World

import workloadmanager
from workloadmanager.cli import main

DAY = 86_400


@pytest.fixture
def grid(tmp_path, monkeypatch):
    """Starts the manager on a store with a running order of 30 days, while the system's clock is some days ahead."""
    right = time.time
    with World(path=str(tmp_path / "store"), clock=Clock(int(right()))) as world:
        made = world.bring("deploy", world.order(expiration_reservation=world.clock.now + 30 * DAY))

    def start(days=0, *, polls=True):
        start.days = days
        monkeypatch.setattr(time, "time", lambda: right() + start.days * DAY)
        manager = workloadmanager.start(world.path, packages=None)
        if polls:
            manager.workloads_list(node_id=world.north.node_id)
        return manager

    def state(manager):
        return str(manager.reservation_get(reservation_id=made.id).next_action)

    start.state, start.path = state, world.path
    with start():
        pass
    return start


@pytest.mark.parametrize("days", [2000, -2000, 31])
@pytest.mark.parametrize("polls", [True, False])
def test_a_start_with_a_wrong_clock_ends_nothing(grid, caplog, days, polls):
    """Whether nodes poll meanwhile or not, everything is as before when the clock is right again."""
    for _ in range(2):
        with grid(days, polls=polls) as manager:
            assert grid.state(manager) == "deploy"
    assert caplog.text.count("but deadlines follow") == 2
    caplog.clear()
    with grid() as manager:
        assert grid.state(manager) == "deploy"
        assert manager.clock_confirm().gap == 0
    assert "deadlines follow" not in caplog.text


@pytest.mark.parametrize("days", [2000, -2000])
def test_a_clock_that_jumps_while_it_runs_ends_nothing(grid, days):
    with grid() as manager:
        grid.days = days
        assert grid.state(manager) == "deploy"
        assert "deadlines follow" in manager.reservations_attention().clock
        grid.days = 0
        assert (grid.state(manager), manager.reservations_attention().clock) == ("deploy", "")


@pytest.mark.process
def test_servers_that_share_a_database_end_nothing_by_a_clock_of_their_own(new_database, monkeypatch):
    """Also one that starts before any node has polled."""
    right = time.time
    with World(path=new_database(), clock=Clock(int(right()))) as world:
        made = world.bring("deploy")
    monkeypatch.setattr(time, "time", lambda: right() + 2000 * DAY)
    with workloadmanager.start(world.path, packages=None) as manager:
        assert [each.to_delete for each in manager.workloads_list(node_id=world.north.node_id).workloads] == [False]
        assert manager.reservation_get(reservation_id=made.id).next_action == "deploy"


def test_health_and_attention_say_that_deadlines_do_not_follow_the_clock(grid):
    with grid(10) as manager:
        (check,) = (each for each in manager.health().checks if each.name == "clock")
        assert (check.state, check.next.rpartition(": ")[2]) == ("warning", "workloadmanager clock confirm")
        assert check.sentence == manager.reservations_attention().clock
        assert "reservations that end 240 hours later: 1" in check.sentence


def test_a_confirmed_clock_counts_again(grid):
    """After an outage, until when orders end later by it; several outages add up."""
    for days in (16, 32):
        with grid(days) as manager:
            assert grid.state(manager) == "deploy"
    with grid(32) as manager:
        assert manager.clock_confirm().gap // 3600 in (32 * 24 - 1, 32 * 24)
        assert grid.state(manager) == "delete"
        assert manager.reservations_attention().clock == ""


@pytest.mark.parametrize(("last_day", "days_left"), [(29, 7), (30, 7), (32, 5)])
def test_an_outage_uses_up_no_grace_period(tmp_path, monkeypatch, last_day, days_left):
    """The app ends on day 30, and the server is off from its last day until day 50."""
    began = int(time.time())
    with World(path=str(tmp_path / "store"), clock=Clock(began)) as world:
        app = App(world, grace=True)
        world.clock.now += min(last_day, 30) * DAY
        app.work()
    monkeypatch.setattr(time, "time", lambda: began + last_day * DAY)
    with workloadmanager.start(world.path, packages=None) as manager:
        manager.clock_confirm()
    monkeypatch.setattr(time, "time", lambda: began + 50 * DAY)
    with workloadmanager.start(world.path, packages=None) as manager:
        assert manager.clock_confirm().gap == (50 - last_day) * DAY
        status = manager.reservation_get(reservation_id=app.id, status=True).status
        assert status.kept_until == began + (50 + days_left) * DAY


def test_commands_name_a_jump_and_confirm_the_clock(grid, capsys):
    """Also on a store whose server is off."""
    with grid(10):
        path = grid.path
    assert main(["attention", "--store", path]) == 0
    assert "deadlines follow" in capsys.readouterr().out
    assert main(["clock", "confirm", "--store", path]) == 0
    assert "they were 240 hours behind it" in capsys.readouterr().out
    assert main(["clock", "confirm", "--store", path]) == 0
    assert capsys.readouterr().out == "The clock is right.\n"


@pytest.mark.parametrize("is_off", [False, True])
def test_setting_a_clock_right_that_was_ahead_from_the_start_ends_nothing_early(tmp_path, monkeypatch, is_off):
    right, path, errors = time.time, str(tmp_path / "store"), [2 * DAY]
    monkeypatch.setattr(time, "time", lambda: right() + sum(errors))
    with World(path=path, clock=Clock(int(time.time()))) as world:
        made = world.bring("deploy")
    with ExitStack() as stack:
        manager = stack.enter_context(workloadmanager.start(path, packages=None))
        manager.workloads_list(node_id=world.north.node_id)
        if is_off:
            stack.close()
        errors.clear()
        if is_off:
            manager = stack.enter_context(workloadmanager.start(path, packages=None))
        assert "was set back" in manager.reservations_attention().clock
        assert manager._runtime.context.deadline_time() <= right()
        assert manager.reservation_get(reservation_id=made.id).next_action == "deploy"
        assert (manager.clock_confirm().gap < 0, manager.reservations_attention().clock) == (True, "")
