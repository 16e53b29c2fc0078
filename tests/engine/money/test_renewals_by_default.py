"""An order that names no end renews itself while a balance pays for it. Each app here costs 1 EUR for 30 days."""

import pytest
from support.money import FOREVER, balances, deposit, set_prices
from support.revisions import App
from support.steps.renewals import day, list_calls, list_tasks, renew, status_on, trust


@pytest.fixture
def world(new_world):
    set_prices(new_world)
    new_world.call("farms_accept", farm_id=1, prepaid=True)
    return new_world


def order(world, **changes):
    """Deploy an app that asks for default renewals. It has only a volume and a container."""
    north = world.north.node_id
    number = world.orders + 1
    resource = {"node_id": north, "iprange": "10.1.1.0/24", "wireguard_listen_port": 6000 + number}
    network = {"workload_id": 1, "name": f"app{number}", "iprange": "10.1.0.0/16", "network_resources": [resource]}
    connection = {"network_id": network["name"], "ipaddress": "10.1.1.3"}
    service = {"workload_id": 3, "node_id": north, "flist": "docker://web:1", "network_connection": [connection]}
    fields = {
        "name": network["name"],
        "networks": [network],
        "containers": [{**service, "capacity": {"cpu": 1, "memory": 256}}],
        "options": [{"workload_id": 3, "name": "web", "stopped": changes.pop("stopped", False)}],
    }
    return App(world, grace=True, **{"renews_from_balance": True, **fields, **changes})


def pass_days(last, *apps, first=1):
    """Return the status of each app on the last day."""
    for number in range(first, last + 1):
        statuses = [status_on(app, number) for app in apps]
    return statuses


def test_it_runs_while_the_balance_lasts_and_makes_neither_a_bill_nor_a_debt(world):
    deposit(world, "3.50")
    app = trust(order(world))
    assert (app.status().renewal.until, app.status().renewal.needs) == (FOREVER, "")
    assert world.call("balances_list").balances[0].lasts_until == day(90)
    (status,) = pass_days(60, app)
    assert status.renewal.needs == "a payment to frank.3bot"
    (status,) = pass_days(89, app, first=61)
    assert (status.ends, balances(world)) == (day(90), ["0.50"])
    assert [payment.state for payment in status.payments] == ["prepaid"] * 3
    assert "it is not renewed: the balance at frank.3bot does not pay for it" in status.warnings
    assert (list_tasks(status), list_calls(app).count("renewal_refused")) == (["end"], 1)


def test_a_deposit_in_the_last_minute_of_the_grace_period_saves_it(world):
    deposit(world, "1")
    app = order(world)
    (status,) = pass_days(36, app)
    assert status.expired
    world.clock.now = status.kept_until - 60
    app.status()
    deposit(world, "2")
    status = status_on(app, 38)
    assert (status.expired, status.ends, status.renewal.obstacle) == (False, day(60), "")


def test_an_order_that_does_not_ask_for_it_or_that_a_transfer_has_paid_ends_as_signed(world):
    by_transfer = order(world)
    deposit(world, "10")
    with_end = order(world, renews_from_balance=False)
    assert [status.expired for status in pass_days(31, by_transfer, with_end)] == [True, True]
    assert balances(world) == ["9.00"]


def test_an_order_on_credit_renews_itself_once_a_deposit_has_paid_for_it(world):
    world.call("farms_accept", farm_id=1, add=[world.alice.tid])
    app = order(world)
    assert app.status().renewal.until == 0
    deposit(world, "2")
    assert pass_days(24, app)[0].ends == day(60)


def test_a_signature_turns_it_off_or_lets_the_farmer_send_a_bill(world):
    deposit(world, "2")
    off = renew(order(world), until=0)
    signed = renew(order(world))
    assert [list_tasks(status) for status in pass_days(24, off, signed)] == [[], ["sign_extend_paid"]]


@pytest.mark.parametrize("later_end", [30, 45])
def test_an_app_with_signed_renewals_is_paid_first_even_if_it_ends_later(world, later_end):
    deposit(world, f"{2 + later_end / 30:.2f}")
    by_default = order(world)
    signed = renew(order(world, expiration_reservation=day(later_end)))
    assert [app.status().renewal.needs for app in (by_default, signed)] == ["a payment to frank.3bot", ""]
    assert (
        status_on(by_default, 23).renewal.obstacle == "the rest of the balance at frank.3bot is kept for reservation 2"
    )
    statuses = pass_days(later_end - 1, by_default, signed, first=24)
    assert (statuses[1].ends, len(statuses[0].payments)) == (day(later_end + 30), 1)


def test_a_stopped_app_takes_only_what_no_running_one_needs(world):
    deposit(world, "5")
    stopped = order(world, stopped=True)
    running = order(world)
    assert [status.ends for status in pass_days(59, stopped, running)] == [day(60), day(90)]
    assert list_calls(stopped).count("renewal_refused") == 1


def test_the_refund_for_a_deleted_app_renews_another_one_at_once(world):
    deposit(world, "4")
    app = order(world)
    other = order(world, expiration_reservation=day(90))
    assert pass_days(24, app, other)[0].renewal.obstacle
    world.sign(other.reservation, "delete", world.alice)
    assert app.status().ends == day(60)
