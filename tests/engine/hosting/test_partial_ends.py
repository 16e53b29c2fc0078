"""Of an app and its gateway, only one is extended. A gateway can be bought back, and is not sold on its own."""

import pytest
from support.money import DAY, books, owed
from support.sites import Website, offer_gateway, site, website

from workloadmanager.errors import Conflict, InputError


@pytest.fixture
def app(new_world):
    """It runs at frank for 30 days, and its name costs 3 EUR at grace. Its customer has asked for 30 more."""
    new_world.call("farms_edit", farm_id=2, resource_prices=[{"currency": "EUR", "cru": 5}], wallet_addresses=["bank"])
    offer_gateway(new_world, new_world.south, name_price="3")
    made = Website(new_world, site(new_world))
    ask(made)
    return made


@pytest.fixture
def lapsed(new_world, app):
    """Only frank has confirmed that, and the gateway has deleted its part."""
    confirm(app, new_world.frank)
    new_world.clock.now += 40 * DAY
    new_world.gone(f"{app.id}-1", new_world.south)
    assert app.status().sites[0].status == "deleted"
    return app


def ask(app):
    app.world.answer("extend", app.reservation, app.world.alice, until=app.status().ends + 30 * DAY)


def confirm(app, farmer):
    app.world.answer("extend-paid", app.reservation, farmer, until=app.status().asked)


def assert_comes_back(app):
    assert [workload.to_delete for workload in app.at_gateway()] == [False]
    app.serve()
    assert (app.status().sites[0].status, owed(app.world, app.reservation)) == ("ok", [])


def test_a_late_confirmation_brings_a_lapsed_gateway_back(new_world, lapsed):
    confirm(lapsed, new_world.grace)
    assert_comes_back(lapsed)
    assert books(new_world, lapsed.reservation)[-1] == {"ran": "1.00", "remaining": "2.00"}


def test_a_new_extension_buys_it_back_from_its_old_end(new_world, lapsed):
    until = lapsed.status().ends + 30 * DAY
    quoted = new_world.call("reservation_get", reservation_id=lapsed.id, status=True, until=until).status.added
    ask(lapsed)
    assert [price.amount for price in (*quoted, *lapsed.status().added)] == ["6.00", "6.00"]
    assert lapsed.at_gateway() == []
    confirm(lapsed, new_world.grace)
    assert_comes_back(lapsed)


def test_a_rule_of_its_farmer_brings_it_back(new_world, lapsed):
    new_world.call("farms_accept", farm_id=2, add=[new_world.alice.tid])
    assert_comes_back(lapsed)


def test_its_farmer_can_decline_and_change_her_mind(new_world, lapsed):
    new_world.answer("decline", lapsed.reservation, new_world.grace)
    assert lapsed.status().tasks == []
    confirm(lapsed, new_world.grace)
    assert_comes_back(lapsed)


def test_a_gateway_that_is_still_deleting_finishes_that_first(new_world, app):
    confirm(app, new_world.frank)
    new_world.clock.now += 40 * DAY
    confirm(app, new_world.grace)
    assert [workload.to_delete for workload in app.at_gateway()] == [True]
    new_world.gone(f"{app.id}-1", new_world.south)
    assert_comes_back(app)


@pytest.mark.usefixtures("lapsed")
def test_nobody_takes_its_name_or_its_port_meanwhile(new_world):
    with pytest.raises(InputError, match="belongs to another customer"):
        new_world.register_signed(website(new_world, site(new_world)), new_world.bob)
    order = website(new_world)
    order["networks"][0]["network_resources"][1]["wireguard_listen_port"] = 6000
    with pytest.raises(InputError, match="port 6000"):
        new_world.register_signed(order, new_world.bob)


def test_the_app_can_grow_while_its_lapsed_gateway_waits_for_payment(new_world, lapsed):
    lapsed.change(lapsed.edited(2, size=20))
    confirm(lapsed, new_world.grace)
    lapsed.answer("change-paid", new_world.frank)
    assert lapsed.status().revision == 2
    assert_comes_back(lapsed)


def test_money_for_a_lost_gateway_is_owed(new_world, lapsed):
    new_world.call("nodes_remove", node_id=new_world.south.node_id, lost=True)
    confirm(lapsed, new_world.grace)
    assert owed(new_world, lapsed.reservation) == ["3.00 EUR"]


def test_a_gateway_with_nothing_behind_it_is_not_extended_and_nobody_is_reminded(new_world, app):
    confirm(app, new_world.grace)
    new_world.clock.now += 59 * DAY
    app.work()
    with pytest.raises(Conflict, match="containers and volumes are deleted") as refusal:
        ask(app)
    assert (refusal.value.next_step, app.status().tasks) == (f"down -v {app.id}", [])
    confirm(app, new_world.frank)
    assert app.queued() == {}
