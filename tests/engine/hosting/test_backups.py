"""The status lists the snapshots that a node reports, and goes by their age."""

import pytest
from support.backups import REPOSITORY, BackedUpApp, make_snapshot
from support.money import DAY
from support.revisions import App
from support.world import user

from workloadmanager import rules

HOUR = 3600
RESTORE = {"snapshot": "ab" * 32, "number": 3}


@pytest.fixture
def app(new_world):
    return BackedUpApp(new_world, grace=True)


@pytest.fixture
def start(app):
    return app.world.clock.now


def list_times(app):
    return [snapshot.time for snapshot in app.status().backup.snapshots]


def describe(app):
    return rules.describe_last_backup(app.status().backup, app.world.clock.now)


def list_attention(world):
    return [entry.does for entry in world.call("reservations_attention").actors]


def test_an_app_without_backups_says_so(new_world):
    assert describe(App(new_world)) == "No backups"


def test_the_status_has_the_reported_snapshots_and_a_list_only_their_time(new_world, app, start):
    assert (describe(app), app.status().backup.repository) == ("Last backup: none yet", REPOSITORY)
    app.report(start)
    assert describe(app) == "Last backup: just now"
    new_world.clock.now += 720
    backup = app.status().backup
    (snapshot,) = backup.snapshots
    assert (backup.workload_id, backup.every, describe(app)) == (f"{app.id}-5", HOUR, "Last backup: 12 minutes ago")
    assert (snapshot.snapshot_id, snapshot.size, snapshot.pause) == (make_snapshot(start)["id"], 5 * 2**30, 1.5)
    (listed,) = new_world.call("reservation_list", status=True).statuses
    assert (listed.backup.last, listed.backup.snapshots) == (start, [])


@pytest.mark.parametrize(
    "fields",
    [
        {"reservation_id": 99},
        {"repository": "rest:https://other.example/app-1"},
        {"snapshots": "many"},
        {"snapshots": []},
        {"snapshots": [], "restored": 2**70},
        *(
            {"snapshots": [make_snapshot(5) | wrong]}
            for wrong in ({"id": "--help"}, {"time": -1}, {"size": 2**70}, {"pause": -1}, {"revision": 2**70})
        ),
    ],
)
def test_a_report_that_cannot_be_true_changes_nothing(app, start, fields):
    app.report(start - 10)
    before = app.status().backup
    app.report(start, **fields)
    assert app.status().backup == before


def test_of_too_many_snapshots_the_latest_are_listed(app, start):
    app.report(*range(start, start - 200, -1))
    assert list_times(app) == list(range(start - 63, start + 1))


def test_a_snapshot_from_the_future_counts_from_its_first_report(new_world, app, start):
    app.report(start + 9 * DAY)
    new_world.clock.now += 3 * HOUR
    app.report(start + 9 * DAY, failure="no space")
    assert (list_times(app), app.status().backup.overdue) == ([start], True)


def turn_off(app):
    app.change(app.without(5))
    app.work()


def delete(app):
    app.world.sign(app.reservation, "delete", app.world.alice)
    app.work()


def expire(app):
    app.world.clock.now = app.status().ends
    app.work()


def extend(app):
    until = app.world.clock.now + 30 * DAY
    app.world.answer("extend", app.reservation, app.world.alice, until=until)
    app.world.answer("extend-paid", app.reservation, app.world.frank, until=until)


def lose_node(app):
    app.world.call("nodes_remove", node_id=app.world.north.node_id, lost=True)


def retry(app):
    app.report(state="error")
    app.world.call("workload_retry", gwid=f"{app.id}-5", delete_data=True)
    app.work()
    app.work()


def preload(app):
    app.change(app.with_options(stopped=True, restore=RESTORE | {"preload": True}))
    assert app.status().backup.preloading


@pytest.mark.parametrize("event", [turn_off, delete, expire, lose_node, retry])
def test_the_snapshots_outlive_the_container_and_the_app(new_world, app, start, event):
    app.report(start)
    event(app)
    new_world.clock.now += 50 * DAY
    assert (app.status().backup.repository, list_times(app)) == (REPOSITORY, [start])


def test_the_snapshots_of_an_earlier_repository_are_listed_until_the_next_has_one(app, start):
    other = "s3:https://s3.example/bucket/app-2"
    app.report(start - 10)
    app.change(app.with_options(backup={"to": other}))
    app.report(repository=other, failure="access denied")
    assert (app.status().backup.repository, list_times(app)) == (REPOSITORY, [start - 10])
    app.report(start, repository=other)
    assert (app.status().backup.repository, list_times(app)) == (other, [start])


@pytest.mark.parametrize("state", ["ok", "error"])
def test_only_parties_see_repository_snapshots_and_failure(new_world, app, start, state):
    app.report(start, state=state, failure="no space")
    for person, sees in ((new_world.alice, True), (new_world.bob, False)):
        got = new_world.call("reservation_get", reservation_id=app.id, status=True, caller=user(person))
        listed = new_world.call("reservation_list", status=True, caller=user(person))
        assert got.status.backup.last == start
        for secret in ("vault.example", "no space", make_snapshot(start)["id"]):
            assert (secret in repr(got), secret in repr(listed)) == (sees, sees)


def test_the_history_has_failures_and_recoveries_but_no_hourly_reports(new_world, app, start):
    app.report(start)
    length = len(new_world.get(app.reservation).history)
    for _ in range(5):
        new_world.clock.now += HOUR
        app.report(new_world.clock.now)
        assert "check_backups" not in list_attention(new_world)
    assert len(new_world.get(app.reservation).history) == length
    for failure in ("no space", "still no space", ""):
        app.report(new_world.clock.now, failure=failure)
    assert len(new_world.get(app.reservation).history) == length + 2


def test_a_failure_shows_at_once(app, start):
    app.report(start, failure="no\nspace")
    status = app.status()
    assert (status.summary, status.warnings) == ("5 of 5 ok, backup failed", ["its latest backup failed: no space"])
    assert describe(app) == "Last backup: just now (the latest attempt failed)"
    turn_off(app)
    assert (app.status().warnings, describe(app)) == ([], "Last backup: just now (backups are off)")


@pytest.mark.parametrize("has_snapshot", [False, True])
def test_a_backup_is_overdue_after_three_periods_until_the_next_good_one(new_world, app, has_snapshot):
    if has_snapshot:
        new_world.clock.now += HOUR
        app.report(new_world.clock.now)
    new_world.clock.now += 3 * HOUR - 1
    assert not app.status().backup.overdue
    assert "check_backups" not in list_attention(new_world)
    new_world.clock.now += 1
    status = app.status()
    assert status.summary.endswith("backup overdue")
    assert status.warnings[0].startswith("its backup is overdue: ")
    assert [(task.who, task.does) for task in status.tasks] == [(str(new_world.alice.tid), "check_backups")]
    assert "check_backups" in list_attention(new_world)
    app.report(new_world.clock.now)
    assert not app.status().backup.overdue
    assert "check_backups" not in list_attention(new_world)


@pytest.mark.parametrize("event", [turn_off, delete, expire, preload])
def test_no_backup_is_overdue_where_none_is_expected(new_world, app, event):
    event(app)
    new_world.clock.now += DAY
    assert not app.status().backup.overdue
    assert "check_backups" not in list_attention(new_world)


def test_the_periods_count_anew_after_an_extension_of_an_expired_app(new_world, app):
    expire(app)
    new_world.clock.now += DAY
    extend(app)
    assert not app.status().backup.overdue
    new_world.clock.now += 3 * HOUR
    assert app.status().backup.overdue


def test_an_expired_app_can_be_stopped_so_that_an_extension_does_not_start_it(app):
    expire(app)
    assert "2 stopped" in app.status().summary
    app.change(app.with_options(stopped=True))
    app.work()
    assert app.refused(app.with_options(stopped=False)).kind == "conflict"
    extend(app)
    told = {number: rules.options_in(workload.content).stopped for number, workload in app.queued().items()}
    assert told == {3: True, 4: True, 5: False}


def test_an_app_is_stopped_though_its_backup_container_runs(new_world, app):
    app.change(app.with_options(stopped=True))
    app.work(stopped=True)
    reply = new_world.call("reservation_get", reservation_id=app.id, status=True, current=True)
    status = reply.status
    assert rules.is_stopped(reply.reservation.data_reservation, status.workloads, status.backup.workload_id)


def test_a_volume_that_only_the_backup_container_mounts_can_go(app):
    app.change(app.edited(3, volumes=[]))
    app.work()
    draft = app.without(2, delete_data=[2])
    draft["containers"][-1]["volumes"] = []
    assert [step.action for step in app.change(draft).plan] == ["remove", "change"]


def test_the_status_has_the_last_restore_that_has_succeeded(app, start):
    app.change(app.with_options(restore=RESTORE))
    assert app.status().backup.restored == 0
    app.report(start, restored=3)
    app.report(start)
    assert app.status().backup.restored == 3


def test_the_snapshots_of_an_earlier_repository_stay_listed_for_the_parties(app, start):
    app.report(start - HOUR)
    app.change(app.with_options(backup={"to": f"{REPOSITORY}-other"}))
    app.report(start, repository=f"{REPOSITORY}-other")
    (earlier,) = app.status().backup.earlier
    assert (earlier.repository, [snapshot.time for snapshot in earlier.snapshots]) == (REPOSITORY, [start - HOUR])
    seen = app.world.call("reservation_get", reservation_id=app.id, status=True, caller=user(app.world.mallory))
    assert seen.status.backup.earlier == []
