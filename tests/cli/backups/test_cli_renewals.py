"""Commands turn renewals on and off, and pass them to the successor of an app."""

import json

import pytest
from support.money import FOREVER

from ..conftest import TIDS
from .steps import sell_south

pytestmark = pytest.mark.sweep


def test_an_order_that_waits_for_its_payment_has_its_renewals_signed(grid):
    sell_south(grid)
    assert "extended by 30 days" in grid.ask("up --node south --renew --dry-run")
    grid.sign("up --node south --renew --for 3d", status=3)
    grid.run("reservation sign farmer 2 --key farmer")
    printed = grid.ask("ps")
    assert "Its renewal waits for farmer." in printed
    assert "order 2 extension 1" in printed
    assert "renewal is asked for again at the new price" in grid.ask("up --volume-size rows=9GiB --dry-run")


def test_the_flag_turns_them_on_for_a_running_app_and_its_store_and_they_stay_on(choir):
    assert "--yes" in choir.ask("up --renew", status=1)
    choir.sign("up --renew")
    assert "let the store renew, too" in choir.ask("ps")
    choir.sign("backup store vault --renew")
    choir.sign("up")
    printed = choir.ask("ps")
    assert "Renewals are on, but the next one needs a payment to alice; it is at" in printed
    assert "let the store renew" not in printed
    for farm_id in (1, 2):
        choir.manager.farms_accept(farm_id=farm_id, add=[TIDS["alice"]])
    assert "It renews itself; the next renewal is at" in choir.ask("ps")


def test_they_get_a_last_day_and_are_turned_off(grid):
    assert "until 2090-03-01" in grid.ask("reservation renew vault --until '1 March 2090'")
    assert "give a later date" in grid.ask("reservation renew vault --until 2020-01-01", status=1)
    assert "is not clear" in grid.ask("reservation renew vault --until soon", status=1)
    assert "not both" in grid.ask("reservation renew vault --until 2090-03-01 --off", status=1)
    assert "only the customer and the co-signers" in grid.run("reservation renew 1 --key bob", status=1)
    assert json.loads(grid.ask("reservation renew vault --off --json"))["until"] == 0


def test_a_move_passes_them_on(choir):
    choir.ask("reservation renew choir")
    choir.sign("move --node south")
    assert (choir.status(2).renewal.until, choir.status(3).renewal.until) == (0, FOREVER)
    assert "reservation renew 3" in choir.ask("reservation renew 2", status=1)


@pytest.mark.long
def test_a_restore_on_another_node_passes_them_on_but_a_copy_gets_none(choir):
    choir.ask("reservation renew choir")
    choir.sign("restore --name trial --node south")
    choir.switch_off(choir.north)
    assert "extended by 30 days" in choir.sign("restore --node south")
    assert [choir.status(number).renewal.until for number in (2, 3, 4)] == [0, 0, FOREVER]
