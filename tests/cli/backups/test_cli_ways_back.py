"""A customer knows the way back in advance. `tests/node/containers/test_node_updates.py` has real nodes."""

import json

import pytest
from support.waiting import until

from workloadmanager import apps
from workloadmanager.client import InProgress
from workloadmanager.errors import Conflict

from ..conftest import ALICE
from .conftest import FEATURES

AWAY = "the repository cannot be reached"


def get_report(grid):
    """What the backup container of ``choir`` reports."""
    return grid.north._reports[2, grid.status(2).backup.repository]


def test_a_bare_restore_skips_the_snapshots_that_a_failed_update_has_touched(choir):
    sound = choir.await_snapshot(2).snapshot_id
    with choir.round:
        get_report(choir)["snapshots"].append(
            {"id": "a" * 64, "time": choir.clock.now, "revision": 1, "failed_update": 2}
        )
    until(lambda: len(choir.status(2).backup.snapshots) == 2, "the later snapshot")
    plan = choir.ask("restore choir --dry-run")
    assert (f"snapshot {sound[:8]}" in plan, "--at latest takes the last" in plan) == (True, True)
    assert "what the update to revision 2 has left unfinished" in choir.ask("restore choir --at latest --dry-run")
    assert "after unfinished update 2" in choir.ask("backup list choir")


def test_a_bare_restore_of_an_app_that_has_ended_after_a_failed_update_asks_which_data_she_means(choir):
    sound = choir.await_snapshot(2).snapshot_id[:8]
    with choir.round:
        get_report(choir)["snapshots"].append(
            {"id": "a" * 64, "time": choir.clock.now, "revision": 1, "failed_update": 2}
        )
    until(lambda: len(choir.status(2).backup.snapshots) == 2, "the later snapshot")
    choir.sign("down -v choir")
    client = apps.Client(choir.manager, ALICE)
    with pytest.raises(Conflict, match=f"--at {sound} takes its data from before .* --at latest takes all"):
        client.plan_restore("choir")
    assert f"snapshot {sound}" in choir.ask(f"restore choir --at {sound} --dry-run")
    assert "snapshot aaaaaaaa" in choir.ask("restore choir --at latest --dry-run")


def test_the_plans_of_an_update_and_of_a_restore_name_the_shares_that_can_be_written(grid):
    grid.north.offer([*FEATURES, "folders"])
    grid.edit("files:/files,", "files:/files, /srv/media:/media, '/srv/music:/music:ro',")
    grid.sign("up --node north --backup vault --share /srv")
    grid.await_snapshot(2)
    sentence = "a restore does not take these back: /srv/media."
    assert sentence in grid.ask("restore choir --dry-run")
    grid.edit("postgres:15", "postgres:15.1")
    assert sentence not in grid.ask("up --dry-run")
    grid.edit("nginx:1.27", "nginx:1.28")
    assert sentence in grid.ask("up --dry-run")
    grid.edit("nginx:1.28", "nginx:1.27\n    environment: {APP_VERSION: 2}")
    assert sentence in grid.ask("up --dry-run")


def test_the_plan_of_an_update_names_the_last_snapshot_if_backups_fail(choir):
    choir.edit("nginx:1.27", "nginx:1.28")
    warning = "its backups fail, so the update may get no snapshot. The way back is then the snapshot of"
    assert warning not in choir.ask("up --dry-run")
    with choir.round:
        get_report(choir)["failure"] = AWAY
    until(lambda: choir.status(2).backup.failure, "the failure")
    assert warning in choir.ask("up --dry-run")


def test_up_says_that_an_update_has_no_snapshot_while_that_is_still_under_way(choir, monkeypatch):
    deploy = choir.north._deploy
    events = []

    def migrate(workload):
        get_report(choir)["unsaved"] = 2
        if not any("goes on without a snapshot" in event.text for event in events):
            raise InProgress("migrating")
        return deploy(workload)

    monkeypatch.setattr(choir.north, "_deploy", migrate)
    choir.edit("nginx:1.27", "nginx:1.28")
    app = apps.Client(choir.manager, ALICE, on_event=events.append, timeout=20).plan_up("compose.yaml").apply()
    assert app.status.revision == 2


def test_only_a_revision_that_somebody_watches_has_to_wait_for_its_snapshot(choir):
    choir.edit("nginx:1.27", "nginx:1.28")
    watched = apps.Client(choir.manager, ALICE, interactive=True).plan_up("compose.yaml")
    scripted = apps.Client(choir.manager, ALICE).plan_up("compose.yaml")
    assert [json.loads(plan.text).get("needs_snapshot") for plan in (watched, scripted)] == [2, None]
    assert watched.apply().status.revision == 2
    assert "Nothing differs" in choir.sign("up")


@pytest.mark.parametrize("is_watched", [True, False])
def test_beside_a_failed_backup_container_only_an_update_that_may_go_on_is_said_to(choir, is_watched):
    node = choir.north
    texts = []

    def note(event):
        texts.append(event.text)
        if event.text.startswith("2/backup: failed"):
            node.pulling.clear()

    node.pulling.add("web")
    node.crashing.add("backup")
    node.ended.add("backup")
    until(lambda: "error" in (workload.status for workload in choir.status(2).workloads), "the failure")
    choir.edit("nginx:1.27", "nginx:1.28")
    client = apps.Client(choir.manager, ALICE, on_event=note, timeout=20, interactive=is_watched)
    with pytest.raises(Conflict, match="a backup or restore"):
        client.plan_up("compose.yaml").apply()
    assert any("goes on without a snapshot" in text for text in texts) != is_watched
