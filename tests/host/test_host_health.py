"""Health: each thing that may be wrong is made wrong, and the check says so, with what to do about it."""

import json
import shutil
import threading
import time

import pytest

from workloadmanager.bcdb import Record
from workloadmanager.errors import Conflict, InputError, Unavailable
from workloadmanager.threebot import CheckState, Health

from ..bcdb.cutting import Way


def check(health, name):
    """The check of a name."""
    (found,) = (each for each in health.checks if each.name == name)
    return found


def test_one_that_is_well_is_alive_and_ready(start, store_path):
    """Every check is as it should be, and there is nothing to do."""
    health = start(store_path).health()
    assert (health.alive, health.ready) == (True, True)
    assert {(each.state, each.next) for each in health.checks} == {(CheckState.ok, "")}
    assert all(each.sentence for each in health.checks)
    assert Health.of(health.as_dict()) == health  # as it is sent to others
    assert json.loads(json.dumps(health.as_dict())) == health.as_dict()
    assert {type(value) for each in health.as_dict()["checks"] for value in each.values()} == {str}


def test_what_no_restart_would_help_makes_it_not_ready_but_alive(start, tmp_path):
    """An actor that is away is started again; what is open goes on where the folder is gone."""
    manager = start(tmp_path / "store")
    manager.actors["reservation_get"].stop()
    assert "reservation_get" in check(manager.health(), "actors").sentence
    assert "workloadmanager_actors_down 1.0" in manager.metrics()
    shutil.rmtree(tmp_path / "store")
    health = manager.health()
    assert (health.alive, health.ready, check(health, "space").state) == (True, False, CheckState.wrong)


def test_a_store_whose_last_backup_is_old_needs_a_new_one(start, tmp_path):
    """So does one with reservations that was never backed up."""
    hours = 0
    manager = start(tmp_path / "store", clock=lambda: time.time() + 3600 * hours)
    found = check(manager.health(), "backup")
    assert (found.state, found.sentence) == (CheckState.ok, "no backup of the server's store was made")
    manager.store.write(lambda transaction: transaction.insert(Record(1, 0, int(time.time()), 1, 0, (), b"")))
    assert check(manager.health(), "backup").state is CheckState.ok
    hours = 31
    assert check(manager.health(), "backup").state is CheckState.warning
    hours = 0
    manager.store.backup(tmp_path / "backup")
    assert check(manager.health(), "backup").state is CheckState.ok
    hours = 31
    found = check(manager.health(), "backup")
    assert (found.state, found.sentence) == (
        CheckState.warning,
        "the last backup of the server's store is 31 hours old",
    )
    assert "workloadmanager bcdb backup" in found.next


@pytest.mark.parametrize(("folder", "error"), [("taken", Conflict), ("not mounted/backup", InputError)])
def test_a_backup_that_failed_is_reported_until_one_is_made(start, tmp_path, folder, error):
    """Also after a restart: other processes make backups."""
    manager = start(tmp_path / "store")
    (tmp_path / "taken").mkdir()
    (tmp_path / "taken" / "file").touch()
    with pytest.raises(error):
        manager.store.backup(tmp_path / folder)
    manager.stop()
    manager = start(tmp_path / "store")
    found = check(manager.health(), "backup")
    assert (found.state, found.sentence.partition(" at ")[0]) == (CheckState.warning, "a backup failed")
    manager.store.backup(tmp_path / "backup")
    assert check(manager.health(), "backup").state is CheckState.ok


def test_one_that_was_stopped_is_not_alive(start):
    """It says what is needed."""
    manager = start()
    manager.stop()
    health = manager.health()
    assert (health.alive, health.ready) == (False, False)
    assert check(health, "threads").next == "restart it"
    assert check(health, "store").state is CheckState.wrong


def test_a_writer_that_hangs_makes_it_not_alive(start, monkeypatch):
    """Each look answers at once and leaves no change in the queue; metrics are there meanwhile."""
    manager = start()
    goes_on, begun = threading.Event(), threading.Event()

    def stuck(_transaction):
        begun.set()
        assert goes_on.wait(30)

    pending = manager.store.submit(stuck)
    assert begun.wait(30)
    try:
        assert manager.health().alive
        later = time.monotonic() + 3
        monkeypatch.setattr(time, "monotonic", lambda: later)
        looks = [manager.health() for _ in range(5)]
        monkeypatch.undo()
        assert "workloadmanager_changes_waiting 0.0" in manager.metrics()
    finally:
        goes_on.set()
    assert {(health.alive, health.ready) for health in looks} == {(False, False)}
    assert "busy with the same changes for 3 s" in check(looks[-1], "writer").sentence
    pending.result(30)
    assert manager.health().alive


@pytest.mark.process
def test_one_whose_database_is_away_is_alive_but_not_ready(start, new_database):
    """To start it again would not help. It is ready as soon as the database is back."""
    database = new_database()
    with Way(database) as way:
        manager = start(way.address)
        assert manager.health().ready
    health = manager.health()
    assert (health.alive, health.ready) == (True, False)
    assert "that the database runs" in check(health, "store").next
    with Way(database, way.port):
        manager.store.write(lambda transaction: transaction.next_number("n"))
        assert manager.health().ready
        manager.stop()


def test_a_store_that_is_nearly_full_is_warned_of_and_then_wrong(start, tmp_path):
    """Before it refuses what is to be stored, and when it has done so."""
    manager = start(tmp_path / "store", map_size=1024**2)
    states = [check(manager.health(), "room").state]

    def fill():
        for number in range(1000):

            def change(transaction, key=number):
                transaction.put_document("large", key, bytes(20_000))

            manager.store.write(change)
            states.append(check(manager.health(), "room").state)

    with pytest.raises(Unavailable):
        fill()
    assert list(dict.fromkeys(states)) == [CheckState.ok, CheckState.warning, CheckState.wrong]
    health = manager.health()
    assert "refused" in check(health, "store").sentence
    assert (health.alive, health.ready) == (True, False)


def test_deadlines_that_nobody_applies_are_found(start, clock):
    """The sweep, whose own clock is behind here, leaves them."""

    def behind():
        return int(clock()) - (1000 if threading.current_thread().name.startswith("Sweep") else 0)

    manager = start(clock=behind)
    manager.store.write(lambda transaction: transaction.insert(Record(1, 3, 1000, 1, clock() - 600, (), b"\x90")))
    late = check(manager.health(), "sweep")
    assert late.state is CheckState.wrong
    assert late.sentence.startswith("deadlines are not applied: 1 passed, the first 600 s ago, at 20")


def test_a_clock_that_was_set_back_is_found(start, clock):
    """A little is a warning; more than an hour is wrong, and however much it is, it is reported."""
    manager = start()
    manager.store.write(lambda transaction: transaction.insert(Record(1, 3, clock(), 1, 0, (), b"\x90")))
    states = []
    for behind in (0, 60, 7200):
        clock.now -= behind
        states.append(check(manager.health(), "clock").state)
    assert states == [CheckState.ok, CheckState.warning, CheckState.wrong]
    manager.store.write(lambda transaction: transaction.insert(Record(2, 3, 2**62, 1, 0, (), b"\x90")))
    assert "hours behind the last registration, which was at 9999-12-31" in check(manager.health(), "clock").sentence
