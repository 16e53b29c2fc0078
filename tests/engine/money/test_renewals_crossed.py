"""Renewals where they meet suspensions, retirements, sales and dead nodes, and what is promised about them."""

import pytest
from support.money import DAY, balances, deposit
from support.sites import Website, offer_gateway, site
from support.steps.renewals import app, day, prepay, status_on, trust, website
from support.suspensions import resume, suspend

from workloadmanager import apps
from workloadmanager.errors import InputError

__all__ = ["app", "website"]


def retire(world, machine, number):
    world.call("nodes_pause", node_id=machine.node_id, reason="too old", retires=day(number))


def describe_reach(world):
    return apps.describe_reach(world.call("balances_list").balances[0])


def test_an_unpaid_renewal_is_shortened_to_a_retirement_which_then_suspends_the_app(new_world):
    app = prepay(new_world, "1")
    status_on(app, 24)
    retire(new_world, new_world.north, 55)
    deposit(new_world, "5")
    assert app.status().ends == day(55)
    assert [suspension.reason for suspension in status_on(app, 56).suspensions] == ["its node has retired"]


def test_a_retiring_gateway_is_renewed_to_its_last_day_and_the_data_beyond_it(new_world, website):
    retire(new_world, new_world.south, 45)
    assert status_on(trust(website, farm_id=2), 23).ends == day(45)
    assert status_on(website, 38).asked_ends == [day(45), day(75)]


def test_after_three_suspensions_the_gateway_is_renewed_in_time(website):
    trust(website, farm_id=2)
    for number in (1, 8, 15):
        status_on(website, number)
        suspend(website)
        status_on(website, number + 6)
        resume(website)
    status = status_on(website, 23)
    assert (status.ends, status.gateway_ends_first) == (day(60), False)


def test_a_deposit_during_a_suspension_pays_the_waiting_renewal_when_that_ends(new_world):
    app = prepay(new_world, "1")
    status_on(app, 24)
    suspend(app)
    deposit(new_world, "5")
    resume(app)
    assert app.status().ends == day(60)


@pytest.mark.parametrize(("amount", "asked", "ends"), [("5", 60, 60), ("1", 390, 30)])
def test_on_the_last_day_only_a_covered_renewal_replaces_her_unpaid_extension(new_world, amount, asked, ends):
    app = prepay(new_world, amount)
    new_world.answer("extend", app.reservation, new_world.alice, until=day(390))
    assert status_on(app, 28).warnings[0].startswith("its extension waits for payment")
    status = status_on(app, 29)
    assert (status.asked, status.ends) == (day(asked), day(ends))


def test_the_status_says_what_the_next_renewal_needs_and_how_long_it_can_wait(new_world):
    app = prepay(new_world, "2")
    assert app.status().renewal.needs == ""
    assert status_on(app, 23).renewal.needs == "a payment to frank.3bot"
    assert status_on(app, 61).summary.endswith("ends in 2 days")


def test_a_sold_farm_loses_its_account_and_nothing_promises_its_renewals(new_world):
    app = prepay(new_world, "500")
    assert describe_reach(new_world) == "covers all renewals"
    assert new_world.call("farms_edit", farm_id=1, farmer_tid=new_world.grace.tid).wallet_addresses == []
    new_world.call("farms_accept", farm_id=1, prepaid=True)
    assert describe_reach(new_world) == "does not renew reservation 1"
    assert app.status().renewal.needs == "a payment to frank.3bot (who no longer owns its node)"


def test_after_a_change_of_currency_she_can_still_pay_into_the_balance_of_her_app(new_world):
    app = prepay(new_world, "1")
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "USD", "hru": 1}])
    assert apps.draft_transfer(new_world.manager, new_world.alice.tid, "1", "5").currency == "EUR"
    frank = apps.Client(new_world.manager, new_world.frank.key)
    with pytest.raises(InputError, match='"5 EUR" or "5 USD"'):
        frank.sign_deposit(1, new_world.alice.tid, "5", source="second")
    frank.sign_deposit(1, new_world.alice.tid, "€5", source="second")
    assert status_on(app, 23).ends == day(60)


def test_a_deposit_pays_what_runs_on_credit_as_far_as_it_goes(new_world):
    app = trust(prepay(new_world, "1"))
    app.change(app.edited(2, size=20))
    status_on(app, 23)
    deposit(new_world, "2")
    assert [payment.state for payment in app.status().payments] == ["prepaid", "prepaid", "credit"]
    deposit(new_world, "2")
    assert ({payment.state for payment in app.status().payments}, balances(new_world)) == ({"prepaid"}, ["1.00"])


def test_the_renewals_on_a_dead_node_come_back_when_it_is_marked_as_lost(new_world):
    app = prepay(new_world, "100")
    status_on(app, 3)
    for number in range(20, 365, 20):
        new_world.clock.now = day(number)
        app.status()
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    assert balances(new_world) == ["99.90"]


def test_a_gateway_without_grace_does_not_shorten_that_of_the_data(new_world):
    offer_gateway(new_world, new_world.south)
    new_world.call("farms_edit", farm_id=2, grace=0)
    assert Website(new_world, site(new_world), grace=True).status().grace == 7 * DAY


def test_a_suspended_gateway_comes_back_once_all_is_suspended_and_stays_as_long_as_the_data(new_world, website):
    suspend(website, new_world.grace)
    (closed,) = new_world.polled(new_world.south, website.reservation)
    new_world.gone(closed.workload_id, new_world.south)
    status_on(website, 5)
    suspend(website)
    website.work()
    assert [suspension.kept_until for suspension in status_on(website, 11).suspensions] == [day(12)] * 2
    assert [network.to_delete for network in new_world.polled(new_world.south, website.reservation)] == [False]


@pytest.mark.parametrize(("iban", "has_code"), [("BE68539007547034", True), ("CH9300762011623852957", False)])
def test_only_an_account_that_needs_no_bic_gets_a_qr_code(new_world, iban, has_code):
    prepay(new_world, "1")
    new_world.call("farms_edit", farm_id=1, iban=iban, holder="Frank")
    transfer = apps.draft_transfer(new_world.manager, new_world.alice.tid, "1", "5")
    assert (transfer.make_qr_code() is not None) == has_code
