"""An app, its store, their gateway and a successor each have their own end. None of them ends unnoticed."""

import pytest
from support.waiting import until

from .conftest import Node
from .steps import pass_days

pytestmark = pytest.mark.sweep


def list_reminders(grid):
    actors = grid.manager.reservations_attention().actors
    return {number for actor in actors if actor.does == "end" for number in actor.reservations}


def test_an_app_that_outlives_its_store_says_so_until_the_store_is_extended(choir):
    warning = "Its store vault (reservation 1) ends first"
    assert warning not in choir.ask("ps choir")
    assert warning in choir.ask("reservation extend 2 --for 365d")
    assert warning in choir.ask("ps choir")
    assert "backups of choir (reservation 2), which runs longer" in choir.ask("reservation extend 1 --for 30d")
    assert "runs longer" not in choir.ask("reservation extend 1 --for 365d")
    assert warning not in choir.ask("ps choir")


@pytest.mark.long
def test_a_store_whose_gateway_has_lapsed_is_bought_back_for_a_restore(grid, monkeypatch):
    monkeypatch.setattr("workloadmanager.apps._context.time", grid.clock)
    east = Node(grid, 4, "east")
    with east.agent:
        grid.nodes += (east,)
        grid.run("farm edit gate-farm --farmer farmer")
        grid.sign("backup store safe --node south --size 1GiB --for 4d", status=3)
        grid.run("reservation sign farmer 2 --key farmer")
        grid.run("reservation watch 2 --until running --interval 0.1 --timeout 20")
        grid.sign("up --node north --backup safe")
        grid.await_snapshot(3)
        assert "waits for farmer" in grid.ask("reservation extend 2 --for 30d")
        grid.switch_off(grid.north)
        pass_days(grid, 9)
        assert "cannot be reached, as its gateway has ended" in grid.ask("ps choir")
        assert "comes back when the farmer" in grid.sign("backup store safe", status=1)
        assert "reservation extend 2 --for 30d" in grid.sign("restore choir --node east", status=1)
        grid.ask("reservation extend 2 --for 30d")
        grid.run("reservation extend 2 --key farmer --until " + str(grid.status(2).asked))
        until(lambda: grid.status(2).sites[0].status == "ok", "the gateway")
        grid.sign("restore choir --node east")
        assert east.list_running(4) == ["db", "web"]
        grid.switch_off(east)


@pytest.mark.long
@pytest.mark.parametrize("is_node_on", [True, False])
def test_an_app_of_which_only_the_gateway_was_extended_is_neither_awaited_nor_sold(grid, is_node_on):
    grid.run("farm edit north-farm --farmer farmer")
    grid.sign("up --node north --publish web=choir --for 4d", status=3)
    grid.run("reservation sign farmer 2 --key farmer")
    grid.ask("reservation extend 2 --for 30d")
    if not is_node_on:
        grid.switch_off(grid.north)
    pass_days(grid, 9)
    shown = grid.ask("ps choir")
    assert "(choir) has ended" in shown
    assert "only its gateway is left; delete that, too" in shown
    assert "its part on north has ended" in grid.run("reservation watch 2 --until running --timeout 20", status=1)
    assert "down -v 2" in grid.ask("reservation extend 2 --for 30d", status=1)
    grid.sign("down -v 2")
    assert grid.status(2).ends == 0


@pytest.mark.long
def test_an_app_whose_gateway_has_lapsed_moves_to_another_one(grid, monkeypatch):
    monkeypatch.setattr("workloadmanager.apps._context.time", grid.clock)
    east = Node(grid, 4, "east", gateway="east.example")
    with east.agent:
        grid.nodes += (east,)
        grid.run("farm edit east-farm --farmer farmer")
        grid.sign("up --node north --backup vault --publish web=choir.example.org --gateway east --for 4d", status=3)
        grid.run("reservation sign farmer 2 --key farmer")
        grid.await_snapshot(2)
        grid.ask("reservation extend 2 --for 30d")
        pass_days(grid, 9)
        grid.switch_off(east)
    grid.sign("move choir --node south --gateway gate")
    assert [(site.name, site.status) for site in grid.status(3).sites] == [("choir.example.org", "ok")]
    assert grid.has_all_rows(3)


@pytest.mark.long
def test_the_extension_of_a_replaced_app_names_its_successor(choir):
    choir.sign("move choir --node south")
    assert "reservation extend 3" in choir.ask("reservation extend 2 --for 30d", status=1)
    assert choir.status(2).requests == 0
    assert "Reservation 3 has replaced it" in choir.ask("reservation extend 2 --for 30d --yes")
    assert choir.status(2).requests == 1


@pytest.mark.long
def test_a_replaced_app_has_no_reminder_for_as_long_as_its_successor_lives(choir):
    choir.sign("move choir --node south")
    pass_days(choir, 29)
    assert list_reminders(choir) == {3}
    choir.sign("down -v 3")
    assert list_reminders(choir) == {2}
