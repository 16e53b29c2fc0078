"""A farmer refuses a customer, retires a node, and is not bound for years by her accept rule."""

import pytest
from support.money import DAY, books, disks, owed, set_prices
from support.revisions import App
from support.sites import Website, offer_gateway, site
from support.steps.grace import ask, confirm, list_queue
from support.suspensions import resume

from workloadmanager.actors import Caller, Role
from workloadmanager.errors import Conflict, InputError


@pytest.fixture
def app(new_world):
    """It is paid for 30 days, which cost 1 EUR each."""
    set_prices(new_world, hru=3)
    return App(new_world, grace=True)


def set_rule(world, farm_id=1, **rule):
    return world.call("farms_accept", farm_id=farm_id, **rule)


def pause(world, **arguments):
    world.call("nodes_pause", node_id=world.north.node_id, **arguments)


def retire(world, days):
    pause(world, reason="too old", retires=world.clock.now + days * DAY)


def order(world):
    return world.register_signed(
        disks(world, {world.north: 10}, signing_request_provision={}, signing_request_delete={})
    )


def is_extended(app):
    return app.status().ends == app.status().asked


def test_a_refused_customer_orders_extends_and_enlarges_nothing_until_she_is_admitted(new_world, app):
    set_rule(new_world, add=[new_world.alice.tid], everybody=True)
    assert set_rule(new_world, refuse=[new_world.alice.tid]).customers == []
    with pytest.raises(InputError, match="refuses this customer"):
        order(new_world)
    with pytest.raises(Conflict, match="refuses this customer"):
        ask(app, 30)
    assert "refuses this customer" in str(app.refused(app.edited(2, size=20)))
    assert any("refuses this customer" in warning for warning in app.status().warnings)
    app.change(app.edited(4, environment={}))
    set_rule(new_world, admit=[new_world.alice.tid])
    ask(app, 30)
    confirm(app)
    assert (is_extended(app), new_world.state(order(new_world))) == (True, "pay")


def test_a_refusal_ends_what_she_was_asked_to_pay(new_world, app):
    waiting = order(new_world)
    app.change(app.edited(2, size=20))
    set_rule(new_world, refuse=[new_world.alice.tid])
    assert (new_world.state(waiting), app.status().waiting) == ("invalid", 0)
    assert new_world.get(app.reservation).history[-1].call == "customer_refused"


def test_a_refusal_does_not_delete_an_app_that_runs_on_for_an_answer(new_world):
    app = App(new_world)
    ask(app, 30)
    new_world.clock.now += 31 * DAY
    set_rule(new_world, refuse=[new_world.alice.tid])
    assert list_queue(app) == {}


def test_a_refusal_at_the_gateway_does_not_cost_the_data(new_world):
    offer_gateway(new_world, new_world.south)
    website = Website(new_world, site(new_world))
    set_rule(new_world, farm_id=2, refuse=[new_world.alice.tid])
    ask(website, 30)
    confirm(website)
    new_world.clock.now += 50 * DAY
    assert (is_extended(website), list_queue(website)) == (True, {})


def test_only_she_sees_that_a_farm_and_its_nodes_refuse_her(new_world):
    set_rule(new_world, refuse=[new_world.alice.tid])
    for person, is_refused in ((new_world.alice, True), (new_world.bob, False)):
        about = {"caller": Caller(Role.user, tid=person.tid), "farm_id": 1}
        assert bool(new_world.call("farms_terms", **about).refused) is is_refused
        assert new_world.call("nodes_find", **about).nodes[0].refuses is is_refused


def test_nothing_is_extended_beyond_a_retirement_which_a_plain_pause_leaves_standing(new_world, app):
    retire(new_world, 45)
    pause(new_world)
    assert any("retires at" in warning and "too old" in warning for warning in app.status().warnings)
    with pytest.raises(Conflict, match="its node retires at"):
        ask(app, 16)
    ask(app, 15)
    confirm(app)
    assert is_extended(app)


def test_what_is_left_at_the_retirement_is_suspended_and_then_refunded(new_world, app):
    retire(new_world, 10)
    new_world.clock.now += 10 * DAY
    assert list_queue(app) == {3: "suspend", 4: "suspend"}
    with pytest.raises(Conflict, match="has retired"):
        resume(app)
    new_world.clock.now += 7 * DAY
    assert (new_world.state(app.reservation), owed(new_world, app.reservation)) == ("delete", ["20.00 EUR"])


def test_leaving_earlier_is_refunded_even_if_the_retirement_is_then_called_off(new_world, app):
    retire(new_world, 10)
    new_world.clock.now += 4 * DAY
    new_world.sign(app.reservation, "delete", new_world.alice)
    pause(new_world, paused=False)
    assert books(new_world, app.reservation) == [{"ran": "4.00", "owed": "26.00"}]


def test_a_retirement_that_is_called_off_suspends_nothing(new_world, app):
    retire(new_world, 10)
    pause(new_world, paused=False)
    new_world.clock.now += 11 * DAY
    assert list_queue(app) == {}


@pytest.mark.parametrize(
    ("arguments", "path"),
    [
        ({"retires": "+9d"}, "reason"),
        ({"reason": "old", "retires": 9}, "retires"),
        ({"reason": "old", "paused": False}, "paused"),
    ],
)
def test_a_retirement_needs_a_reason_and_a_future_date(new_world, arguments, path):
    assert new_world.refused("nodes_pause", node_id=new_world.north.node_id, **arguments).path == path


def test_on_a_paused_node_a_rule_extends_to_forty_days_ahead(new_world, app):
    set_rule(new_world, add=[new_world.alice.tid])
    pause(new_world)
    ask(app, 10)
    assert is_extended(app)
    ask(app, 1)
    assert not is_extended(app)
    plan = new_world.call("reservation_get", reservation_id=app.id, status=True, until=app.status().asked)
    assert any("is paused" in warning for warning in plan.status.warnings)
    pause(new_world, paused=False)
    assert is_extended(app)


def test_everybody_extends_nothing_that_would_have_a_price_today(new_world):
    set_prices(new_world, hru=0)
    set_rule(new_world, everybody=True)
    app = App(new_world)
    ask(app, 1)
    assert is_extended(app)
    set_prices(new_world)
    ask(app, 1)
    assert not is_extended(app)


def test_credit_is_limited_over_all_her_apps_until_she_pays(new_world, app):
    assert set_rule(new_world, add=[new_world.alice.tid], credit="40,0 eur").credit == "40.00"
    other = order(new_world)
    new_world.sign(other, "delete", new_world.alice)
    app.change(app.edited(2, size=20))
    assert app.status().waiting
    ask(app, 10)
    assert is_extended(app)
    waiting = order(new_world)
    assert new_world.state(waiting) == "pay"
    new_world.sign(other, "farmer", new_world.frank)
    assert (new_world.state(waiting), new_world.state(order(new_world))) == ("deploy", "pay")
    assert len(set_rule(new_world, credit="none").started) == 1


def test_a_confirmed_payment_starts_what_has_waited_beyond_the_limit_of_credit(new_world, app):
    set_rule(new_world, add=[new_world.alice.tid], credit="30")
    first, second = order(new_world), order(new_world)
    ask(app, 30)
    assert (new_world.state(second), is_extended(app)) == ("pay", False)
    new_world.sign(first, "farmer", new_world.frank)
    assert (new_world.state(second), is_extended(app)) == ("pay", True)
    confirm(app)
    assert new_world.state(second) == "deploy"


@pytest.mark.parametrize("credit", ["-1", "NaN", "1e9", "5 USD", "9" * 99])
def test_a_limit_of_credit_is_an_amount_in_the_currency_of_the_farm(new_world, credit):
    set_prices(new_world)
    assert new_world.refused("farms_accept", farm_id=1, credit=credit).path == "credit"
