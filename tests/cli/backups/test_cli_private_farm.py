"""At a private farm, apps run for years, and commands say nothing of money."""

import re

import pytest
from support.money import DAY, MARKET_WORDS, MONEY_WORDS

from workloadmanager import apps

from ..conftest import BOB, TIDS

LONGEST = 3649  # days


@pytest.fixture
def home(grid):
    """The grid, where all farms are private."""
    for farm_id in (1, 2, 3):
        grid.manager.farms_accept(farm_id=farm_id, add=[TIDS["alice"], TIDS["bob"]])
    return grid


def days_left(grid, name):
    return round((grid.status(grid.find(name)).ends - grid.clock.now) / DAY)


@pytest.mark.long
def test_apps_stores_and_copies_run_for_years_and_no_command_speaks_of_money(home):
    assert MONEY_WORDS.search(home.run("reservation get 1")), "that store is older than the rule"
    said = home.sign("backup store safe --node gate --size 10GiB")
    said += home.sign("up --node north --backup safe --publish web=choir")
    assert days_left(home, "choir") == LONGEST
    said += home.sign("up --memory db=2GiB")
    said += home.sign("stop") + home.sign("start")
    home.await_snapshot(3)
    said += home.sign("move choir --node south")
    home.await_snapshot(4)
    said += home.sign("restore choir --name copy --node north")
    assert [days_left(home, name) for name in ("safe", "choir", "copy")] == [LONGEST] * 3
    said += home.ask("ps") + home.run("reservation get 4") + home.run("reservation list --cursor 2")
    said += home.sign("down -v 5")
    assert [line for line in said.splitlines() if MONEY_WORDS.search(line)] == []
    assert not re.search("its farmer, and sign|further signatures", said)


def test_the_program_of_a_friend_needs_nobody_and_a_named_duration_counts(home):
    app = apps.Client(home.manager, BOB, timeout=20).plan_up("compose.yaml").apply()
    assert (round((app.status.ends - home.clock.now) / DAY), app.status.tasks) == (LONGEST, [])
    home.sign("up --for 7d")
    assert days_left(home, "choir") == 7
    assert not MONEY_WORDS.search(home.ask("reservation extend 3 --for 7d"))
    assert days_left(home, "choir") == 14


@pytest.mark.sweep
def test_a_farm_with_prices_is_never_ordered_for_years_by_default(home):
    home.sign("up --node north --backup vault")
    home.await_snapshot(2)
    prices = [{"currency": "EUR", "mru": 1}]
    home.manager.farms_edit(farm_id=3, resource_prices=prices)
    assert "It costs" in home.sign("move choir --node south")
    home.manager.farms_edit(farm_id=1, resource_prices=prices)
    home.sign("up --name public --node north --publish web=public")
    assert (days_left(home, "choir"), days_left(home, "public")) == (30, 30)


def test_added_capacity_shows_its_price_once_the_farm_has_prices(home):
    home.sign("up --node north")
    home.manager.farms_edit(farm_id=2, resource_prices=[{"currency": "EUR", "mru": 1}])
    assert "The added capacity costs" in home.sign("up --memory db=2GiB")
    assert "on credit" in home.run("reservation get 2")


@pytest.mark.long
@pytest.mark.parametrize(("days", "is_warned"), [(3000, False), (300, True)])
def test_a_store_that_ends_before_its_app_matters_only_in_its_last_year(home, days, is_warned):
    home.sign(f"backup store safe --node gate --size 10GiB --for {days}d")
    assert ("ends first" in home.sign("up --node north --backup safe")) is is_warned
    assert ("ends first" in str(home.status(3).warnings)) is is_warned
    assert ("runs longer" in str(home.status(2).warnings)) is is_warned


def test_a_new_order_file_gets_the_long_duration(home):
    assert f"{LONGEST} days" in home.run("reservation new - --customer alice --container nginx:1.27 --no-access --yes")


def test_from_a_deploy_to_a_rollback_its_owner_reads_nothing_of_farmers_payments_or_an_end(home):
    home.sign("down -v vault")
    said = home.sign("up --node north --publish web=choir")
    assert "New app choir, on node north:" in said
    assert "Sealed to the node: the variable PASSWORD" in said
    home.edit("nginx:1.27", "nginx:1.28")
    said += home.sign("up") + home.sign("rollback") + home.ask("ps") + home.ask("ls")
    assert re.search(r"choir +running +choir.gw.example", said)
    assert "App choir runs as revision 3." in said
    assert [line for line in said.splitlines() if MONEY_WORDS.search(line) or MARKET_WORDS.search(line)] == []


def test_a_friend_is_told_who_can_read_her_secrets_and_a_near_end_is_shown(home):
    plan = apps.Client(home.manager, BOB).plan_up("compose.yaml", duration="90d")
    assert ", until " in plan.summary
    assert "whose farmer can read them" in " ".join(plan.warnings)


def test_only_a_friend_is_warned_that_the_farmer_can_read_a_login_at_a_registry(home, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_REGISTRY_PASSWORD", "a token")
    assert "at docker.io is sent to the node: use a token" in home.sign("up --registry-login alice@docker.io")
    assert "whose farmer can read it" in home.run("up --registry-login bob@docker.io --key bob --dry-run")
