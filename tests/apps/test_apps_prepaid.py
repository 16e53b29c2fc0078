"""With balances and renewals, an app starts, grows, moves and is restored without waiting for a farmer."""

import json
from fractions import Fraction
from math import ceil, floor

import pytest
from support.money import DAY, FOREVER

from workloadmanager.signing import Key, sign_deposit

from ..cli.backups.conftest import FEATURES
from ..cli.conftest import TIDS

GATE, NORTH, SOUTH = FARMS = (1, 2, 3)
CENTS = {GATE: 7, NORTH: 11, SOUTH: 13}
"""The price of a GiB of disk for 30 days. Nothing else has one, but for a public name."""
NAME_CENTS = 50


@pytest.fixture
def market(grid, monkeypatch):
    """The grid without its store. Each farm has a farmer of its own, who offers balances."""
    monkeypatch.setattr("workloadmanager.apps._context.time", grid.clock)
    grid.sign("down -v vault")
    for farm in FARMS:
        grid.manager.phonebook.add(name=f"farmer{farm}", public_key=key_of(farm).public_key, tid=100 + farm)
        grid.manager.farms_edit(farm_id=farm, resource_prices=[{"currency": "EUR", "sru": CENTS[farm] / 100}])
        grid.run(f"farm edit {farm} --farmer farmer{farm}")
        grid.manager.farms_accept(farm_id=farm, prepaid=True)
    grid.gate.offer(FEATURES, gateway="gw.example", name_price="0.50")
    return grid


def key_of(farm):
    return Key(bytes([200 + farm]) * 32)


def deposit(grid, farm, amount):
    reference = grid.manager.balances_list(customer_tid=TIDS["alice"]).reference
    parties = {"farmer_tid": 100 + farm, "farm_id": farm, "customer_tid": TIDS["alice"], "reference": reference}
    text = json.dumps({**parties, "currency": "EUR", "amount": amount, "source": f"transfer of {amount}"})
    grid.manager.sign_deposit(json=text, signature=sign_deposit(key_of(farm), text))


def start_choir(grid, alice, duration=""):
    """Deploy a store of 20 GiB on gate, and the app with 10 GiB on north."""
    deposit(grid, GATE, "100")
    deposit(grid, NORTH, "100")
    alice.plan_backup_store("safe", size="20GiB", node="gate", renew=True).apply()
    app = alice.plan_up(node="north", backup="safe", publish="web=choir", duration=duration, renew=True).apply()
    grid.await_snapshot(app.id)
    return app


def compute_cost(monthly, first_day, last_day, growths=()):
    """Return the cents for something that renews every 30 days, and ends on a day. Growths are days and cents."""
    bills = []
    for begins in range(first_day, last_day, 30):
        bills.append((begins, begins + 30, monthly + sum(more for day, more in growths if day < begins)))
        bills += [(day, begins + 30, more) for day, more in growths if begins <= day < begins + 30]
    total = 0
    for begins, ends, rate in bills:
        price = ceil(Fraction(rate * (ends - begins), 30))
        total += price - floor(Fraction(price * max(ends - last_day, 0), ends - begins) + Fraction(1, 2))
    return total


@pytest.mark.long
def test_an_app_runs_for_a_year_on_one_deposit_for_each_farmer(market, alice):
    manager = market.manager
    began = market.clock.now

    def wait_until(day):
        while market.clock.now < began + day * DAY:
            with market.round:
                market.clock.now += DAY
                for node in market.nodes:
                    if node.is_on:
                        node.agent.run_once()
            assert not [actor for actor in manager.reservations_attention().actors if actor.does in waits]

    waits = {"pay", "end", "sign_farmer", "sign_extend_paid", "sign_change_paid", "refund"}
    deposit(market, SOUTH, "100")
    first = start_choir(market, alice)
    wait_until(40)
    alice.plan_up(volume_size={"rows": "12GiB"}).apply()
    wait_until(100)
    moved = alice.plan_move("choir", node="south").apply()
    assert market.has_all_rows(moved.id)
    wait_until(102)
    alice.plan_down(first, volumes=True).apply()
    wait_until(171)
    alice.plan_up(volume_size={"rows": "25GiB"}).apply()
    snapshot = market.await_snapshot(moved.id)
    wait_until(245)
    market.switch_off(market.south)
    wait_until(246)
    restored = alice.plan_restore("choir", node="north").apply()
    alice.plan_down(moved, volumes=True).apply()
    wait_until(365)

    assert (alice.get("choir").id, market.north.list_running(restored.id)) == (restored.id, ["db", "web"])
    saved = market.snapshots[moved.status.backup.repository, snapshot.snapshot_id]
    assert market.rows[restored.id][: len(saved)] == saved != []
    names = sum(compute_cost(NAME_CENTS, *days) for days in ((0, 390), (0, 102), (100, 246), (246, 396)))
    costs = {
        GATE: compute_cost(20 * 7, 0, 390) + names,
        NORTH: compute_cost(10 * 11, 0, 102, [(40, 7 * 11)]) + compute_cost(30 * 11, 246, 396),
        SOUTH: compute_cost(17 * 13, 100, 246, [(171, 13 * 13)]),
    }
    balances = manager.balances_list().balances
    assert {balance.farm_id: 10_000 - Fraction(balance.amount) * 100 for balance in balances} == costs
    states = {payment.state for app in ("safe", first, moved, restored) for payment in alice.get(app).status.payments}
    assert states == {"prepaid"}


def test_a_new_app_without_an_end_renews_itself_if_a_balance_pays_for_it(market, alice):
    deposit(market, NORTH, "100")
    assert "If your balance pays for it, it renews itself by 30 days" in market.ask("up --node north --dry-run")
    assert "renews itself" not in market.ask("up --node north --for 30d --dry-run")
    assert "It renews itself while the balance lasts; the next renewal is at" in market.sign("up --node north")
    assert "Its price stays the same, and it goes on renewing itself." in market.sign("down")
    assert [consent.number for consent in alice.plan_up(renew=True).apply().status.renewal.consents] == [1]
    market.manager.farms_accept(farm_id=SOUTH, prepaid=False)
    assert "renews itself" not in market.ask("up --name other --node south --dry-run")


@pytest.mark.sweep
def test_a_store_and_a_moved_app_renew_themselves_too_unless_the_customer_has_turned_that_off(market, alice):
    for farm in FARMS:
        deposit(market, farm, "100")
    store = alice.plan_backup_store("safe", node="gate").apply()
    first = alice.plan_up(node="north", backup="safe").apply()
    moved = alice.plan_move("choir", node="south").apply()
    assert [alice.get(app).status.renewal.until for app in (store, first, moved)] == [FOREVER, 0, FOREVER]
    alice.plan_down(first, volumes=True).apply()
    alice.plan_renew(moved, off=True).apply()
    assert alice.plan_move("choir", node="north").apply().status.renewal.until == 0


@pytest.mark.sweep
def test_a_move_or_a_restore_orders_what_the_balances_cover_from_3_to_30_days(market, alice):
    def count_days(plan):
        return (plan.order.dry_run.reservation.data_reservation.expiration_reservation - market.clock.now) / DAY

    start_choir(market, alice, duration="200d")
    for amount, days in (("0.01", 3), ("0.51", 12), ("50", 30)):
        deposit(market, SOUTH, amount)
        assert count_days(alice.plan_move("choir", node="south")) == days
        plan = alice.plan_restore("choir", node="south")
        assert count_days(plan) == days
        assert any(f"only {days} days" in warning for warning in plan.warnings) == (days < 30)
    assert count_days(alice.plan_move("choir", node="south", duration="90d")) == 90


@pytest.mark.long
def test_ps_and_plans_name_a_farmer_only_until_a_balance_covers_the_app_there(market, alice):
    start_choir(market, alice)
    deposit(market, SOUTH, "0.12")
    assert "a restore may have to wait" in market.ask("ps")
    assert "It needs further signatures: farmer3." in market.ask("move --node south --dry-run")
    deposit(market, SOUTH, "0.01")
    assert "a restore may have to wait" not in market.ask("ps")
    assert "further signatures" not in market.ask("move --node south --dry-run")
