"""`move` loses no row, wherever it is interrupted, and whoever has to sign in between."""

import json
import re
from pathlib import Path

import pytest
from support.waiting import until

from .conftest import DIGEST
from .steps import MOVE, SIGNATURES, WITH_BOB, interrupt, sell_south

pytestmark = pytest.mark.sweep


def test_an_app_moves_with_its_name_its_public_name_and_all_rows(choir):
    printed = choir.sign(MOVE)
    assert "https://choir.gw.example" in printed
    assert "down -v 2" in printed
    assert (choir.north.list_running(2), choir.south.list_running(3)) == ([], ["db", "web"])
    assert choir.find("choir") == 3
    revision = choir.status(3).revision
    choir.sign(MOVE)
    assert choir.status(3).revision == revision
    assert choir.has_all_rows(3)
    choir.await_snapshot(3)
    choir.sign("move --node north")
    assert choir.has_all_rows(4)


@pytest.mark.long
def test_an_app_moves_after_revisions_have_replaced_its_services_and_volumes(choir):
    choir.edit("  web:", "  site:")
    choir.edit("files:/files", "pages:/files")
    choir.edit("files: ,", "pages: ,")
    choir.sign("up --delete-data files")
    choir.sign(MOVE)
    folders = {mount["volume_id"]: mount["mountpoint"] for mount in choir.south.apps[3]["backup"]["volumes"]}
    for service, folder in {"site": "/volumes/pages", "db": "/volumes/rows"}.items():
        assert [folders[mount["volume_id"]] for mount in choir.south.apps[3][service]["volumes"]] == [folder]
    assert choir.has_all_rows(3)


@pytest.mark.long
@pytest.mark.parametrize("signatures", range(SIGNATURES))
def test_an_interrupted_move_resumes_and_starts_only_what_ran(choir, monkeypatch, signatures):
    choir.sign("stop web")
    interrupt(choir, monkeypatch, signatures)
    assert choir.find("choir") == 2
    choir.sign(MOVE)
    assert choir.south.list_running(choir.find("choir")) == ["db"]
    assert choir.has_all_rows(choir.find("choir"))


def test_rows_that_are_written_after_an_interrupted_move_go_along(choir, monkeypatch):
    interrupt(choir, monkeypatch, SIGNATURES - 1)
    assert "finish the move" in choir.sign("start 3", status=1)
    before = len(choir.acknowledged)
    choir.sign("start")
    until(lambda: len(choir.acknowledged) > before, "a row")
    choir.sign(MOVE)
    assert choir.has_all_rows(3)


def test_a_restore_uses_the_copy_if_the_old_node_dies_during_the_move(choir, monkeypatch):
    interrupt(choir, monkeypatch, SIGNATURES - 2)
    choir.switch_off(choir.north)
    choir.run("node remove north --lost")
    assert "restore 2 --node NODE" in choir.sign(MOVE, status=1)
    choir.sign("restore 2 --node south")
    assert choir.south.list_running(choir.find("choir")) == ["db", "web"]
    assert choir.find("choir") == 3


@pytest.mark.long
def test_the_app_serves_and_can_change_while_the_new_reservation_waits_for_its_payment(choir, monkeypatch):
    sell_south(choir)
    assert "EUR" in choir.sign(MOVE, status=3)
    choir.sign(MOVE, status=3)
    monkeypatch.setenv("PASSWORD", "changed")
    choir.edit("services:", "services:\n  cache: {image: 'redis:7'}")
    choir.sign("up --unpublish choir --publish web=singers")
    choir.run("reservation sign farmer 3 --key farmer")
    assert "as reservation 2 has changed" in choir.sign(MOVE, status=3)
    assert choir.north.list_running(2) == ["cache", "db", "web"]
    choir.run("reservation sign change-paid 3 --key farmer")
    choir.sign(MOVE)
    assert choir.south.list_running(3) == ["cache", "db", "web"]
    assert choir.south.variables(3, "db") == {"PASSWORD": "changed"}
    assert [site.name for site in choir.status(3).sites] == ["singers.gw.example"]
    assert choir.has_all_rows(3)


def test_the_plan_shows_the_new_price_and_what_is_forfeited(grid):
    for farm_id in (2, 3):
        grid.manager.farms_edit(
            farm_id=farm_id, resource_prices=[{"currency": "EUR", "sru": farm_id}], wallet_addresses=["BE68"]
        )
    grid.sign("up --node north --backup vault")
    grid.await_snapshot(2)
    printed = grid.ask(f"{MOVE} --dry-run")
    assert re.search(r"costs 30\.0[01] EUR", printed)  # the clock of the command runs on
    assert re.search(r"20\.0[01] EUR are paid for time that will not run", printed)


@pytest.mark.long
def test_a_co_signer_signs_the_order_the_stop_and_the_start(grid):
    (grid.folder / "choir.yaml").write_text(WITH_BOB)
    grid.sign("up choir.yaml --node north --backup vault", status=3)
    grid.run("reservation sign provision 2 --key bob")
    grid.sign("up choir.yaml")
    grid.await_snapshot(2)
    for what in ("provision 3", "change 2", "change 3"):
        grid.sign(MOVE, status=3)
        grid.sign(MOVE, status=3)
        grid.run(f"reservation sign {what} --key bob")
    grid.sign(MOVE)
    assert grid.south.list_running(3) == ["db"]
    assert grid.has_all_rows(3)


def test_the_app_runs_again_if_its_last_snapshot_fails(choir):
    choir.north.failure = "the repository is full"
    assert "the repository is full" in choir.sign(MOVE, status=1)
    until(lambda: choir.north.list_running(2) == ["db", "web"], "the start")
    assert choir.find("choir") == 2


@pytest.mark.long
@pytest.mark.parametrize(("outcome", "status"), [("the node cannot mend it", 1), ("it is repaired now", 0)])
def test_an_app_with_a_damaged_repository_can_move_once_that_is_repaired(choir, outcome, status):
    choir.north.failure = f"the repository is damaged; {outcome}"
    choir.sign("stop web")
    until(lambda: choir.status(2).backup.failure, "the report")
    choir.sign(f"{MOVE} --dry-run", status)


def test_the_app_runs_again_if_its_last_restore_fails_and_can_move_later(choir):
    choir.south.failure = "the repository does not answer"
    assert "Nothing has moved" in choir.sign(MOVE, status=1)
    until(lambda: not choir.south.list_running(3), "the stop")
    until(lambda: choir.north.list_running(2) == ["db", "web"], "the start")
    assert choir.find("choir") == 2
    choir.south.failure = ""
    choir.sign(MOVE)
    assert choir.south.list_running(3) == ["db", "web"]
    assert choir.has_all_rows(3)


def test_the_old_app_is_only_offered_if_the_new_one_fails_after_it_has_written(choir):
    choir.south.crashing.add("web")
    assert "start 2" in choir.sign(MOVE, status=1)
    until(lambda: not choir.south.list_running(3), "the stop")
    assert choir.north.list_running(2) == []
    choir.south.crashing.clear()
    choir.sign(MOVE)
    choir.sign("start")
    assert choir.has_all_rows(3)


def test_an_app_moves_in_its_grace_period(grid):
    grid.sign("up --node north --backup vault --for 2h")
    grid.await_snapshot(2)
    grid.clock.now = grid.status(2).ends
    until(lambda: grid.status(2).expired and grid.status(2).backup.snapshots[-1].stopped, "the last snapshot")
    until(lambda: all(node.online for node in grid.manager.nodes_find().nodes), "the polls")
    grid.sign(MOVE)
    assert grid.south.list_running(3) == ["db", "web"]
    assert grid.has_all_rows(3)


def test_data_outside_volumes_stays_behind_only_on_her_word(grid):
    grid.north.loose["web"] = ["/cache"]
    grid.sign("up --node north --backup vault")
    grid.await_snapshot(2)
    assert "the data of web in /cache is on no volume" in grid.sign(MOVE, status=1)
    grid.sign(f"{MOVE} --hide-data web")


def test_what_cannot_move_is_refused_with_the_way_on(grid):
    grid.sign("up --node north")
    assert "up --backup STORE" in grid.sign(MOVE, status=1)
    grid.sign("up --backup vault")
    grid.await_snapshot(2)
    assert "--node or --farm" in grid.sign("move", status=1)
    assert "is there already" in grid.sign("move --node north", status=1)
    assert "would be lost together" in grid.sign("move --node gate", status=1)
    grid.switch_off(grid.north)
    grid.run("node remove north --lost")
    assert "restore 2 --node NODE" in grid.sign(MOVE, status=1)


@pytest.mark.long
def test_a_built_app_keeps_its_registry_and_needs_no_build_after_a_move(choir):
    file = Path("compose.yaml")
    file.write_text(file.read_text().replace("image: nginx:1.27", "build: web"))
    Path("web").mkdir()
    Path("web/Dockerfile").write_text("FROM nginx")
    planned = choir.sign("up --name other --backup vault --registry registry.example --dry-run --json")
    image = json.loads(planned)["built"]["web"].replace("-new", f"-abcdef@{DIGEST}")
    choir.sign(f"up --image web={image}")
    choir.sign(MOVE)
    assert json.loads(choir.sign("up --dry-run --json"))["built"] == {}
    Path("web/index.html").touch()
    assert json.loads(choir.sign("up --dry-run --json"))["built"]["web"].startswith("registry.example/")
