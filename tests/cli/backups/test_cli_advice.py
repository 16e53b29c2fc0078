"""Each refusal of `restore` and `move` names a way, and that way works."""

import json
import re
import time

import pytest
from support.waiting import until

from workloadmanager import drafts
from workloadmanager.common.words import date
from workloadmanager.signing import seal, sign

from ..conftest import ALICE, TIDS
from .conftest import COMPOSE, FEATURES
from .steps import MOVE, OTHER, SIGNATURES, WITH_BOB, interrupt, sell_south, stop_with_snapshot

pytestmark = pytest.mark.long

PLAIN = WITH_BOB.replace("  signing_request_provision: {signers: [bob]}\n", "")


def refuse(grid, line, cause):
    printed = grid.sign(line, status=1)
    assert cause in printed
    return printed


def order(grid, text, options="--backup vault"):
    (grid.folder / "choir.yaml").write_text(text)
    grid.sign(f"up choir.yaml --node north {options}")


@pytest.mark.parametrize(
    ("line", "cause", "corrected"),
    [
        ("restore --for 40d", "add --name, --node or --farm", "restore --for 40d --node south"),
        ("restore --name copy --data-only", "for a restore in place", "restore --data-only"),
        ("restore --node south --discard-present", "for a restore in place", "restore --discard-present"),
        ("restore --node south --backup none", "turn them off later", "restore --node south; up --backup none"),
        ("restore --node gate", "use another node", "restore --node south"),
        ("restore --node north", "name no node and no farm", "restore 2"),
        ("restore --name choir", "use another", "restore --name copy"),
        ("restore chior", "reservation list", "restore choir"),
        ("move", "--node or --farm", "move --farm south-farm"),
        ("move --node north", "node list", MOVE),
        ("move --node gate", "use another node", MOVE),
    ],
)
def test_a_command_with_wrong_arguments_works_once_they_are_as_its_refusal_says(choir, line, cause, corrected):
    refuse(choir, line, cause)
    for command in corrected.split("; "):
        choir.sign(command)


def test_an_unknown_snapshot_and_too_early_a_time_lead_to_one_that_exists(choir):
    listed = choir.follow(refuse(choir, "restore --at abcdef12", "no snapshot abcdef12"))
    choir.sign(f"restore --at {re.search('[0-9a-f]{8}', listed)[0]}")
    first = re.search("the first is from (.*)", refuse(choir, "restore --at yesterday", "as old as"))[1]
    choir.sign(f"restore --at '{first}'")
    assert choir.status(2).backup.restored == 3


def test_an_app_without_backups_gets_the_snapshot_of_another_one(choir):
    choir.sign("up --name other --node south")
    refuse(choir, "restore other", "--from takes one of another app")
    refuse(choir, "restore other --from choir", "turn them on first")
    choir.sign("up --name other --backup vault")
    choir.sign("restore other --from choir")
    assert choir.status(3).backup.restored == 3


def test_an_app_whose_backups_are_off_is_restored_once_they_are_on_again(choir):
    saved = choir.await_snapshot(2).snapshot_id
    choir.sign("up --backup none")
    choir.follow(refuse(choir, "restore", "turn them on first"))
    choir.await_snapshot(2)
    choir.sign(f"restore --at {saved}")
    assert choir.status(2).backup.restored == 4


def test_a_deleted_volume_comes_back_with_its_data(choir):
    restore = f"restore --at {choir.await_snapshot(2).snapshot_id}"
    choir.edit("files:/files, ", "")
    choir.edit("files: , ", "")
    choir.sign("up --delete-data files")
    refusal = refuse(choir, restore, "add a volume with that name again")
    assert "has no volume files" in choir.ask(f"{restore} --data-only --dry-run")
    (choir.folder / "compose.yaml").write_text(COMPOSE)
    choir.sign("up")
    assert "has no volume files" not in choir.follow(refusal)
    assert choir.status(2).backup.restored == choir.status(2).revision


def test_a_service_with_data_that_the_snapshot_lacks_stays_when_only_the_data_is_restored(choir):
    restore = f"restore --at {choir.await_snapshot(2).snapshot_id}"
    choir.north.loose["cache"] = ["/data"]
    choir.edit("services:", "services:\n  cache: {image: 'redis:7'}")
    choir.sign("up")
    choir.follow(refuse(choir, restore, "restore only the data"))
    assert choir.north.list_running(2) == ["cache", "db", "web"]


def test_a_restore_that_unmounts_a_newer_volume_goes_on_with_the_flag_that_it_names(choir):
    restore = f"restore --at {choir.await_snapshot(2).snapshot_id}"
    choir.edit("rows:/rows]", "rows:/rows, more:/more]")
    choir.edit("rows: }", "rows: , more: }")
    choir.sign("up")
    refuse(choir, restore, "--hide-data db")
    choir.sign(f"{restore} --hide-data db")


def test_secrets_that_only_the_node_can_read_are_given_again_to_a_new_app(choir):
    history = choir.manager.reservation_revisions(reservation_id=2, current=True)
    text = json.loads(history.revisions[0].json) | {"revision": history.next, "base": history.base}
    text["containers"][1]["secret_environment"]["PASSWORD"] = seal(choir.north.key.node_id, "sealed by a program")
    revision = {"reservation_id": 2, "json": json.dumps(text)}
    signature = sign(ALICE, "change", tid=TIDS["alice"], number=history.next, **revision)
    choir.manager.reservation_change(signature=signature, **revision)
    choir.await_snapshot(2)
    for line in (MOVE, "restore --node south"):
        refuse(choir, line, "order the app again with up --backup")
    choir.sign("up --name again --node south --backup vault")
    choir.sign("restore again --from choir")
    assert choir.status(3).backup.restored == 2


def test_nothing_is_ordered_for_a_snapshot_whose_store_is_deleted_and_an_earlier_repository_serves(grid):
    grid.sign(f"up --node north --backup {OTHER}")
    earlier = grid.await_snapshot(2).snapshot_id[:8]
    grid.sign("up --backup vault")
    grid.await_snapshot(2)
    grid.sign("down -v --name vault")
    assert earlier in grid.follow(refuse(grid, f"restore --node south --backup {OTHER}", "is deleted, with its"))
    grid.sign(f"restore --node south --at {earlier}")
    assert grid.south.list_running(3) == ["db", "web"]


def test_a_move_runs_again_if_the_app_was_changed_after_its_stop(choir, monkeypatch):
    def change_meanwhile():
        customer = drafts.Customer(TIDS["alice"], ALICE)
        present = drafts.read_present(choir.manager, 2, customer)
        change = drafts.set_backups(choir.manager, present, drafts.BackupConfig(every=600), choir.clock.now)
        change.sign(choir.manager, customer)
        choir.north.is_on = True

    def pause(seconds, _cancel):
        if choir.status(2).revision == 2:  # the move waits for the last snapshot
            change_meanwhile()
        time.sleep(seconds)

    choir.switch_off(choir.north)
    monkeypatch.setattr("workloadmanager.apps._waiting.pause", pause)
    refuse(choir, MOVE, "run the move again")
    choir.sign(MOVE)
    assert choir.has_all_rows(3)


def test_a_snapshot_with_other_volumes_becomes_a_new_app(choir):
    order(choir, PLAIN.replace("name: rows", "name: pages"), "--name other --backup vault")
    refuse(choir, "restore other --from choir", "as a new app, with --name")
    choir.sign("restore other --from choir --name copy")
    assert choir.status(4).backup.restored == 1


@pytest.mark.parametrize("line", ["restore", MOVE])
def test_an_app_on_a_lost_node_is_restored_on_another(choir, line):
    choir.switch_off(choir.north)
    choir.run("node remove north --lost")
    choir.follow(refuse(choir, line, "restore 2 --node NODE"))
    assert choir.south.list_running(3) == ["db", "web"]


def test_the_copy_of_an_unfinished_move_is_restored_after_that_move(choir, monkeypatch):
    interrupt(choir, monkeypatch, SIGNATURES - 2)
    choir.follow(refuse(choir, "restore 3 --at latest", "waits for the end of a move"))
    assert choir.has_all_rows(3)
    choir.sign("restore 3")


@pytest.mark.parametrize("line", ["restore --node south", MOVE])
def test_a_stopped_store_is_started_first(choir, line):
    choir.sign("stop vault")
    assert "stopped" in choir.follow(refuse(choir, line, "the store vault does not run"))
    choir.sign("start vault")
    choir.sign(line)


def test_an_expired_app_is_restored_in_place_after_its_extension(grid):
    expire(grid)
    refuse(grid, "restore", "extend it first")
    grid.ask("reservation extend 2 --for 30d")
    until(lambda: grid.north.list_running(2), "the start")
    grid.sign("restore")


def test_an_app_is_restored_in_place_once_its_expired_store_is_extended(grid):
    grid.sign("up --node north --backup vault --for 200d")
    grid.await_snapshot(2)
    grid.clock.now = grid.status(1).ends
    until(lambda: grid.status(1).expired and all(node.online for node in grid.manager.nodes_find().nodes), "the expiry")
    refuse(grid, "restore", "reservation extend 1 --for 30d")
    grid.ask("reservation extend 1 --for 30d")
    grid.sign("restore")


def test_a_node_that_cannot_discard_the_present_data_leaves_the_restore_on_another(choir):
    choir.north.offer([feature for feature in FEATURES if feature != "recovery"])
    refuse(choir, "up --backup-keep 90d", "does not support keep_days")
    refuse(choir, "restore --discard-present", "does not support discard_present")
    choir.sign("restore --node south")


def test_an_app_without_backups_moves_once_it_has_them(grid):
    grid.sign("up --node north")
    grid.follow(refuse(grid, MOVE, "takes no backups"))
    grid.sign(MOVE)
    assert grid.has_all_rows(3)


def test_an_app_with_a_full_repository_moves_through_another_one(choir):
    choir.north.failure = "the repository is full"
    refuse(choir, MOVE, "name another one with up --backup")
    until(lambda: choir.north.list_running(2), "the start")
    choir.north.failure = ""
    choir.sign(f"up --backup {OTHER}")
    choir.sign(MOVE)
    assert choir.has_all_rows(3)


def test_an_app_with_a_failed_update_moves_after_a_rollback(choir):
    choir.sign("up --image web=broken:2", status=1)
    refuse(choir, MOVE, "roll back")
    choir.sign("rollback 2")
    choir.sign(MOVE)
    assert choir.has_all_rows(3)


def test_an_app_moves_once_its_waiting_revision_runs(grid):
    sell_south(grid)
    grid.sign("up --node south --backup vault", status=3)
    grid.run("reservation sign farmer 2 --key farmer")
    grid.await_snapshot(2)
    grid.sign("up --volume-size rows=9GiB", status=3)
    refuse(grid, "move --node north", "move once that runs")
    grid.run("reservation sign change-paid 2 --key farmer")
    grid.sign("move --node north")
    assert grid.has_all_rows(3)


def test_a_replaced_reservation_leaves_the_move_to_its_successor(choir):
    choir.sign(MOVE)
    refuse(choir, "move 2 --node north", "reservation 3 replaces it on another node; move that")
    choir.sign("move 3 --node north")
    assert choir.has_all_rows(4)


def test_an_app_with_a_zero_db_takes_its_volumes_along_by_a_restore(grid):
    order(grid, f"{PLAIN}  zdbs: [{{size: 1, disk_type: ssd}}]\n")
    refusal = refuse(grid, MOVE, "Stop the app first")
    stop_with_snapshot(grid, 2)
    grid.follow(refusal)
    assert grid.has_all_rows(3)


def test_an_app_with_the_volume_of_another_one_is_ordered_again_and_gets_its_data(grid):
    order(grid, PLAIN, "--name lender")
    (volume,) = grid.manager.reservation_get(reservation_id=2).data_reservation.volumes
    mounts = f"{{volume_id: rows, mountpoint: /rows}}, {{volume_id: 2-{volume.workload_id}, mountpoint: /lent}}"
    order(grid, PLAIN.replace("{mountpoint: /rows}", mounts))
    refuse(grid, MOVE, "get its data with restore --from")
    order(grid, PLAIN, "--name own --backup vault")
    grid.sign("restore own --from choir")
    assert grid.status(4).backup.restored == 2


def test_an_app_moves_with_the_old_key_beside_the_new_one(choir):
    choir.run("key new fresh --no-passphrase")
    public_key = choir.cli("key", "show", "fresh", "--json").document["public_key"]
    choir.run(f"user edit alice --public-key {public_key}")
    assert "add --old-key" in choir.run(f"{MOVE} --key fresh --yes", status=1)
    choir.run(f"{MOVE} --key fresh --old-key alice --yes --timeout 20")
    assert choir.has_all_rows(3)


def expire(grid):
    grid.sign("up --node north --backup vault --for 2h")
    grid.await_snapshot(2)
    grid.clock.now = grid.status(2).ends
    until(lambda: grid.status(2).expired and grid.status(2).backup.snapshots[-1].stopped, "the last snapshot")
    until(lambda: all(node.online for node in grid.manager.nodes_find().nodes), "the polls")


def test_a_move_in_the_grace_period_ends_with_all_rows_though_the_payment_arrives_after_the_deletion(grid):
    expire(grid)
    sell_south(grid)
    deletion = grid.status(2).kept_until
    assert f"its data is deleted at {date(deletion)}" in grid.sign(MOVE, status=3)
    grid.clock.now = deletion
    until(lambda: str(grid.manager.reservation_get(reservation_id=2).next_action) == "deleted", "the deletion")
    until(lambda: all(node.online for node in grid.manager.nodes_find().nodes), "the polls")
    grid.run("reservation sign farmer 3 --key farmer")
    grid.follow(refuse(grid, MOVE, "is not deployed"))
    assert grid.south.list_running(3) == ["db", "web"]
    assert grid.has_all_rows(3)
