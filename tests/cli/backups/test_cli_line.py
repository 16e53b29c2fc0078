"""An app is all its reservations and repositories. Its name finds the newest data, and one copy runs at a time."""

import pytest
from support.waiting import until

from .steps import OTHER, stop_with_snapshot

pytestmark = pytest.mark.sweep


@pytest.fixture
def moved(choir):
    """The app has moved from reservation 2 to 3, and a minute has passed."""
    choir.clock.now += 60
    choir.sign("move --node south")
    choir.await_snapshot(3)
    choir.clock.now += 60
    return choir


def test_the_name_restores_the_data_of_a_deleted_successor_though_the_stopped_app_has_a_later_snapshot(moved):
    stop_with_snapshot(moved, 3)
    moved.sign("down -v")
    moved.sign("up --backup-every 2h")
    assert moved.await_snapshot(2).time > moved.status(3).backup.last
    assert "reservation 3 has newer data" in moved.ask("restore 2 --dry-run")
    moved.sign("restore choir")
    moved.sign("start")
    assert moved.has_all_rows(2)


def test_the_snapshot_from_before_a_failed_update_is_the_default_only_until_the_app_has_moved_on(choir):
    before = choir.await_snapshot(2)
    choir.north.updates["db"] = {"backup": {"snapshot_id": before.snapshot_id, "time": before.time}}
    choir.clock.now += 60
    choir.sign("up --image web=caddy:2")
    until(lambda: choir.status(2).backup.snapshots[-1] != before, "a later snapshot")
    assert f"gets snapshot {before.snapshot_id[:8]}" in choir.ask("restore choir --dry-run")
    choir.clock.now += 60
    choir.sign("move --node south")
    choir.await_snapshot(3)
    choir.clock.now += 60
    stop_with_snapshot(choir, 3)
    latest = choir.status(3).backup.snapshots[-1]
    choir.sign("down -v")
    assert f"gets snapshot {latest.snapshot_id[:8]}" in choir.ask("restore choir --dry-run")


def test_the_old_reservation_has_the_newest_data_though_it_took_no_snapshot_while_it_ran_again(moved):
    stop_with_snapshot(moved, 3)
    for line in ("down -v", "up --backup none", "start 2", "stop 2", "up --backup vault"):
        moved.sign(line)
        moved.clock.now += 60
    latest = moved.await_snapshot(2)
    assert latest.stopped
    assert f"gets snapshot {latest.snapshot_id[:8]}" in moved.ask("restore choir --name copy --dry-run")


def test_up_starts_no_service_beside_another_copy_of_its_app(moved):
    moved.sign("stop 3")
    moved.sign("start 2")
    moved.follow(moved.sign("up web db", status=1))
    assert "it starts" in moved.sign("up web db")


@pytest.mark.long
def test_the_old_reservation_has_the_newest_data_again_once_she_has_gone_back_to_it(moved):
    stop_with_snapshot(moved, 3)
    moved.sign("start 2")
    until(lambda: not moved.status(2).backup.snapshots[-1].stopped, "a snapshot of the running app")
    moved.clock.now += 60
    moved.sign("up --backup-every 2h")
    moved.await_snapshot(3)
    latest = moved.status(2).backup.snapshots[-1].snapshot_id
    assert f"gets snapshot {latest[:8]}" in moved.ask("restore choir --name copy --dry-run")


def test_neither_copy_starts_while_the_other_runs(moved):
    moved.follow(moved.sign("start 2", status=1))
    assert "reservation 3 has replaced this one" in moved.sign("start 2")
    moved.follow(moved.sign("start 3", status=1))
    moved.sign("start 3")
    assert (moved.north.list_running(2), moved.south.list_running(3)) == ([], ["db", "web"])


@pytest.mark.long
def test_the_first_reservation_does_not_start_beside_the_third_when_the_second_is_gone(moved):
    moved.sign("move --node north")
    moved.sign("down -v 3")
    assert "reservation 4 replaces 2" in moved.sign("start 2", status=1)


@pytest.mark.long
def test_a_restore_elsewhere_stops_each_earlier_copy(moved):
    moved.sign("stop 3")
    moved.sign("start 2")
    moved.sign("restore --node north")
    until(lambda: not moved.north.list_running(2), "the stop")


def test_the_snapshots_of_an_earlier_repository_are_listed_and_restored_with_their_secrets(choir, monkeypatch):
    first = choir.await_snapshot(2).snapshot_id[:8]
    url = choir.status(2).backup.repository
    monkeypatch.setenv("PASSWORD", "changed")
    choir.sign(f"up --backup {OTHER}")
    until(lambda: choir.status(2).backup.repository != url, "a snapshot in the other repository")
    assert first in choir.ask("backup list")
    choir.sign(f"restore --at {first}")
    assert choir.north.options(2, "backup").restore.source == url
    assert choir.north.variables(2, "db") == {"PASSWORD": "open sesame"}
    choir.sign("down -v")
    assert f"backup delete {url}" in choir.ask("backup delete choir --dry-run")
    choir.sign(f"backup delete {url}")
    assert first not in choir.ask("backup list")
