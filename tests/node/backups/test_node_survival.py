"""An app with PostgreSQL, SQLite and files outlives its machine, by the commands of the manual."""

import json

import pytest
from support.machines.ledger import PATIENCE, Ledger
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

MOVE = "move choir --node south"


@pytest.fixture
def choir(grid):
    """The store is reservation 1, and the app is reservation 2."""
    ledger = Ledger(grid(0), "--trial-time", "1")
    ledger.sign("backup store vault --node gate --size 1GiB")
    ledger.sign("up --node north --backup vault")
    return ledger


def assert_one_moment(choir):
    found = choir.visit("/found")
    assert 0 < found["file"] <= found["sqlite"] <= found["postgres"] <= found["file"] + 1
    assert found["integrity"] == "ok"
    choir.check_database()


def test_an_app_moves_without_a_loss_and_comes_back_after_its_node_is_destroyed(choir):
    with choir.writing():
        choir.sign("move choir --farm hills")
        choir.await_writes()
        assert set(choir.acknowledged) <= set(choir.visit("/tokens"))
        choir.type("down -v 2 --yes")
        saved = set(choir.acknowledged)
        choir.type("backup now")
        choir.await_writes()
        choir.south.destroy()
    choir.change_computer()
    assert "runs at https://choir.gw.example" in choir.sign("restore choir --node north")
    assert saved <= set(choir.visit("/tokens"))
    assert_one_moment(choir)


def test_a_move_that_is_killed_after_each_step_loses_no_write(choir):
    def is_ordered():
        reservations = choir.grid.world.call("reservation_list", state="deploy").reservations
        return len(reservations) == 3

    steps = {
        "the login at the store": lambda: choir.get_status(1).revision == 3,
        "the order": is_ordered,
        "the first snapshot": lambda: choir.get_status(3).backup.restored,
        "the second snapshot": lambda: choir.get_status(3).revision > 1,
        "the stop": lambda: choir.get_status(2).revision > 1,
        "the last snapshot": lambda: choir.get_status(2).backup.snapshots[-1].stopped,
        "the start": lambda: not choir.get_status(3).backup.preloading,
    }
    with choir.writing():
        for step, is_reached in steps.items():
            process = choir.start(f"{MOVE} --yes")
            until(lambda: is_reached() or process.poll() is not None, step, PATIENCE)  # noqa: B023 - it is called here
            process.kill()
            printed = process.communicate()[0].decode()
            assert is_reached(), printed
        choir.sign(MOVE)
        choir.await_writes()
    assert set(choir.acknowledged) <= set(choir.visit("/tokens"))
    assert_one_moment(choir)


def test_a_restore_in_place_can_be_undone_and_a_copy_proves_the_backup(choir):
    with choir.writing():
        earlier = json.loads(choir.type("backup now --json"))["snapshot_id"]
        choir.await_writes()
    choir.sign(f"restore --at {earlier[:8]}")
    assert set(choir.visit("/tokens")) < set(choir.acknowledged)
    assert_one_moment(choir)

    present = next(snapshot for snapshot in choir.get_status(2).backup.snapshots if snapshot.stopped)
    choir.sign(f"restore --at {present.snapshot_id[:8]}")
    assert set(choir.acknowledged) <= set(choir.visit("/tokens"))

    choir.sign(f"restore --at {present.snapshot_id[:8]} --name copy --node south")
    choir.sign("start copy")
    assert set(choir.acknowledged) <= set(choir.type("exec copy/web -- cat /data/ledger.txt").split())
