"""A farmer suspends an app by command, and its customer takes it away."""

import pytest
from support.waiting import until

pytestmark = pytest.mark.sweep


def test_a_suspended_app_gets_backups_and_moves_with_all_rows(grid):
    grid.sign("up --node north --publish web=choir")
    until(lambda: grid.acknowledged, "a row")
    assert "Reservation 2 of alice was suspended" in grid.ask(
        "reservation suspend https://choir.gw.example/a --reason spam"
    )
    grid.run("node pause north")
    until(lambda: not grid.north.list_running(2), "the stop")
    listed = grid.ask("ps")
    assert all(words in listed for words in ("is suspended", "(spam)", "up --backup STORE", "move 2 --node NODE"))
    assert "extend" not in listed
    assert "suspended" in grid.ask("restart", 1)
    assert "reservation 2 was suspended" in grid.ask("reservation renew choir --off")
    assert "was suspended by its farmer" in grid.ask("exec 2/db true", 1)
    assert "suspended" in grid.run("reservation watch 2 --until running", 1)
    grid.edit("nginx:1.27", "nginx:1.28")
    assert "is suspended" in grid.sign("up --backup vault")
    assert not grid.north.list_running(2)
    assert "--backup none" in grid.sign("up --backup vault --max-pause 5min", 1)
    grid.sign("move --node south")
    assert grid.has_all_rows(3)


def test_the_operator_suspends_and_resumes_without_a_key(choir):
    assert "by the operator" in choir.run("reservation suspend 2 --reason spam")
    until(lambda: not choir.north.list_running(2), "the stop")
    assert "runs until" in choir.run("reservation resume 2")
    until(lambda: choir.north.list_running(2) == ["db", "web"], "the start")


@pytest.mark.long
def test_an_app_gets_backups_on_a_retiring_node_and_leaves_it(grid):
    grid.sign("up --node north")
    assert "--reason" in grid.run("node pause north --retire 10d", 1)
    assert "not a date" in grid.run("node pause north --reason old --retire soon", 1)
    assert "It retires at" in grid.run("node pause north --reason 'too old' --retire 10d")
    assert "(too old). It retires at" in grid.run("node show north")
    assert "(too old)" in grid.ask("ps")
    refusal = grid.ask("reservation extend 2 --for 1y", 1)
    grid.follow(grid.sign("move --node south", 1))
    grid.follow(refusal)
    assert grid.has_all_rows(3)


def test_a_farmer_who_accepts_everybody_is_led_to_the_refusal(grid):
    assert "under another name" in grid.run("farm edit north-farm --accept everybody")
    advice = grid.run("farm edit north-farm --no-accept bob").partition("To change that: workloadmanager ")[2]
    assert "The apps of bob run until" in grid.run(advice)
    assert "bob" in grid.run("farm show north-farm")
    assert "bob" not in grid.run("farm edit north-farm --no-refuse bob")
