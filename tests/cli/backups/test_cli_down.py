"""`down` stops an app until its next `up`. Only `down -v` deletes its data."""

import json

import pytest
from support.waiting import until

from workloadmanager import apps
from workloadmanager.common.words import DAY
from workloadmanager.errors import Conflict

from ..conftest import NAMES
from .conftest import FEATURES

BOTH = ["db", "web"]


def get_state(grid, number=2):
    return str(grid.manager.reservation_get(reservation_id=number).next_action)


def list_snapshot_owners(grid):
    return {each["reservation_id"] for each in json.loads(grid.ask("backup list --json"))["snapshots"]}


def test_an_app_keeps_its_rows_its_name_and_its_secrets_through_down_and_up(choir, monkeypatch):
    said = choir.sign("down")
    assert "Its volumes, names and secrets stay, and up runs it again." in said
    assert "To delete it with its data: workloadmanager down -v 2" in said
    assert (get_state(choir), choir.north.list_running(2)) == ("deploy", [])
    assert "Nothing differs" in choir.ask("down")
    monkeypatch.delenv("PASSWORD")
    choir.sign("up")
    assert (choir.find("choir"), choir.north.list_running(2)) == (2, BOTH)
    assert choir.has_all_rows(2)
    assert choir.north.variables(2, "db") == {"PASSWORD": "open sesame"}
    assert [site.name for site in choir.status(2).sites] == ["choir.gw.example"]
    assert "Nothing differs" in choir.sign("up")


@pytest.mark.parametrize(
    ("lines", "running"),
    [
        (["stop web", "down", "up"], ["db"]),
        (["down", "stop web", "up"], ["db"]),
        (["down", "start web", "stop web", "up"], ["db"]),
        (["down", "start web", "up"], BOTH),
        (["down", "start web", "down", "up"], BOTH),
        (["down", "up web"], ["web"]),
        (["down", "up web", "up"], BOTH),
        (["down", "up --no-start"], []),
        (["down", "up --no-start", "up"], BOTH),
        (["down web"], ["db"]),
        (["down web", "up"], BOTH),
        (["down", "restore"], []),
        (["down", "restore", "up"], BOTH),
        (["up --memory db=1GiB", "down", "rollback --to 1", "up"], BOTH),
    ],
    ids=lambda each: ", ".join(each),
)
def test_up_starts_what_down_has_stopped_and_nothing_else(choir, lines, running):
    for line in lines:
        choir.sign(line)
    assert choir.north.list_running(2) == running


def test_down_does_not_promise_that_up_starts_an_app_which_was_stopped_before(choir):
    choir.sign("stop")
    assert "and start runs it again" in choir.sign("down")


@pytest.mark.parametrize("lines", [["up"], ["up --no-start", "up"]])
def test_a_service_that_is_added_while_its_app_is_down_starts_with_the_others(choir, lines):
    choir.sign("down")
    choir.edit("volumes: {files", "  cache: {image: 'redis:7'}\nvolumes: {files")
    for line in lines:
        choir.sign(line)
    assert choir.north.list_running(2) == ["cache", *BOTH]


def test_an_app_that_is_moved_while_it_is_down_stays_down_until_up(choir):
    for line in ("stop web", "down", "move --node south"):
        choir.sign(line)
    assert choir.south.list_running(3) == []
    choir.sign("up")
    assert (choir.north.list_running(2), choir.south.list_running(3)) == ([], ["db"])
    assert choir.has_all_rows(3)


def test_up_does_not_start_an_app_beside_its_earlier_copy(choir):
    for line in ("move --node south", "down", "start 2"):
        choir.sign(line)
    assert "reservation 2 is an earlier copy of 3, and is not stopped" in choir.sign("up", 1)


def test_up_does_not_start_what_a_move_has_left_behind(choir):
    for line in ("move --node south", "down -v", "up"):
        choir.sign(line)
    assert choir.north.list_running(2) == []


def test_a_mounted_folder_is_deleted_only_by_its_name(grid):
    grid.edit("rows:/rows", "./rows:/rows")
    grid.sign("up --node north")
    assert "mounted folders; to do that, give --delete-data rows.folder" in grid.sign("down -v", 1)
    assert "did you mean" in grid.sign("down -v --delete-data rows.foldr", 1).lower()
    assert "needs -v" in grid.sign("down --delete-data rows.folder", 1)
    with pytest.raises(apps.ConsentNeeded):
        apps.Client(grid.manager, NAMES["alice"]).plan_down("choir", volumes=True)
    assert "Nothing is signed" in grid.ask("down -v --delete-data all --dry-run")
    assert get_state(grid) == "deploy"
    grid.sign("down -v --delete-data rows.folder")
    until(lambda: get_state(grid) == "deleted", "the deletion")


def test_an_order_that_has_not_run_is_withdrawn_unless_it_has_started_since_its_plan(grid):
    grid.run("farm edit north-farm --farmer farmer")
    grid.sign("up --node north", 3)
    grid.sign("down")
    assert get_state(grid) == "deleted"
    grid.sign("up --node north", 3)
    plan = apps.Client(grid.manager, NAMES["alice"]).plan_down("choir")
    grid.run("reservation sign farmer 3 --key farmer")
    with pytest.raises(Conflict, match="has been deployed meanwhile, so nothing is deleted"):
        plan.apply()
    assert get_state(grid, 3) == "deploy"


def test_down_refuses_what_it_cannot_stop_and_names_both_ways_on(choir):
    deletion = "To delete it with its data: workloadmanager down -v 2"
    refusal = choir.run("down 2 --yes --key bob", 1)
    assert "only alice can stop reservation 2" in refusal
    assert "reservation sign change 2" in refusal

    choir.north.offer([feature for feature in FEATURES if feature != "stop"])
    refusal = choir.sign("down", 1)
    assert "its farmer has to upgrade it" in refusal
    assert deletion in refusal

    choir.north.offer(FEATURES)
    for _ in range(31):
        choir.clock.now += DAY
        choir.status(2)
    refusal = choir.sign("down", 1)
    assert "reservation extend 2" in refusal
    assert deletion in refusal
    assert get_state(choir) == "deploy"


def test_a_new_app_finds_the_snapshots_of_the_deleted_one_with_its_name(choir):
    choir.sign("down")
    last = choir.await_snapshot(2)
    rows = list(choir.rows[2])
    choir.sign("down -v")
    said = choir.sign("up --node north --backup vault --no-start")
    assert "It starts empty. An earlier choir has left snapshots" in said
    choir.await_snapshot(3)
    assert list_snapshot_owners(choir) == {2, 3}
    assert "--from 2 takes its last" in choir.ask("restore --dry-run")
    assert "is of reservation 2, an earlier app" in choir.ask(f"restore 3 --at {last.snapshot_id[:8]} --dry-run")
    choir.sign(said.partition("To get that data: workloadmanager ")[2].splitlines()[0])
    assert choir.rows[3] == rows != []


def test_up_mentions_no_snapshots_that_are_deleted(choir):
    for line in ("down -v", "backup delete choir"):
        choir.sign(line)
    assert "has left snapshots" not in choir.sign("up --node north")
