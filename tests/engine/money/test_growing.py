"""The resources that revisions add: who confirms them, what they cost, and what is left when they shrink."""

import pytest
from support.money import DAY, books, owed
from support.revisions import App
from support.world import OPERATOR, World

from workloadmanager.bcdb import Timekeeper
from workloadmanager.errors import Conflict, InputError


def set_prices(new_world, cru=3, currency="EUR"):
    """The app costs 6 EUR for its cores, 4 for its memory and 1 for its disk."""
    prices = [{"currency": currency, "cru": cru, "mru": 2, "hru": 0.1}]
    new_world.call("farms_edit", farm_id=1, resource_prices=prices, wallet_addresses=["bank"])


@pytest.fixture
def app(new_world):
    set_prices(new_world)
    new_world.call(
        "nodes_update_total_capacity", node_id=new_world.north.node_id, resource={"cru": 8, "mru": 8, "hru": 100}
    )
    return App(new_world)


def with_cores(app, cores):
    return app.edited(4, capacity={"cpu": cores, "memory": 1024})


def grow(app, cores):
    app.change(with_cores(app, cores))
    app.answer("change-paid", app.world.frank)
    app.work()


def reserved_cores(new_world):
    return next(
        each.reserved.cpu for each in new_world.call("nodes_find").nodes if each.node_id == new_world.north.node_id
    )


def ask_for_later(app, days=30):
    until = app.status().ends + days * DAY
    app.world.answer("extend", app.reservation, app.world.alice, until=until)
    return until


def test_added_capacity_costs_todays_price_until_the_end_and_waits_for_the_farmer(new_world, app):
    new_world.clock.now += 15 * DAY
    set_prices(new_world, cru=5)
    reply = app.change(with_cores(app, 3))
    assert [(each.amount, each.reference) for each in reply.prices] == [("5.00", "order 1 revision 2")]
    assert (reply.farmers, app.queued(), reserved_cores(new_world)) == ([new_world.frank.tid], {}, 2)
    assert [each.does for each in new_world.call("reservations_attention", who=str(new_world.alice.tid)).actors] == [
        "pay"
    ]
    app.answer("change-paid", new_world.frank)
    assert ([*app.queued()], reserved_cores(new_world)) == ([4], 4)
    assert [(each.amount, float(each.monthly)) for each in app.status().prices] == [("11.00", 21)]
    assert books(new_world, app.reservation) == [{"ran": "5.50", "remaining": "5.50"}, {"remaining": "5.00"}]
    assert [each.received for each in new_world.call("farms_earnings", farm_id=1).months] == ["16.00"]


def test_a_farmer_confirms_more_capacity_also_without_prices(new_world):
    app = App(new_world)
    assert app.change(app.edited(2, size=11)).farmers == [new_world.frank.tid]


def test_shrinking_returns_no_money_and_keeps_the_capacity_so_going_back_is_free(new_world, app):
    grow(app, 3)
    app.change(with_cores(app, 1))
    app.work()
    assert (reserved_cores(new_world), owed(new_world, app.reservation)) == (4, [])
    reply = app.change(with_cores(app, 3))
    assert (reply.outcome, reply.prices) == ("starting", [])


def test_an_extension_prices_the_present_size_and_gives_up_spare_capacity_once_it_is_paid(new_world, app):
    grow(app, 3)
    app.change(with_cores(app, 2))
    until = ask_for_later(app)
    assert ([each.amount for each in app.status().added], reserved_cores(new_world)) == (["14.00"], 4)
    assert app.refused(with_cores(app, 3)).kind == Conflict.kind
    new_world.answer("extend-paid", app.reservation, new_world.frank, until=until)
    assert reserved_cores(new_world) == 3
    assert [each.amount for each in app.change(with_cores(app, 3)).prices] == ["6.00"]


def test_asking_for_an_extension_withdraws_a_growth_and_its_money_goes_back(new_world, app):
    app.change(with_cores(app, 3))
    ask_for_later(app)
    app.answer("change-paid", new_world.frank)
    assert (app.history().revisions[1].outcome, owed(new_world, app.reservation), app.queued()) == (
        "withdrawn",
        ["6.00 EUR"],
        {},
    )
    new_world.call("payment_returned", reservation_id=app.id, tid=new_world.frank.tid)
    assert books(new_world, app.reservation)[-1] == {"returned": "6.00"}


def test_an_extension_that_was_declined_is_not_paid_at_the_price_of_a_smaller_size(new_world, app):
    until = ask_for_later(app)
    new_world.answer("decline", app.reservation, new_world.frank)
    grow(app, 3)
    new_world.answer("extend-paid", app.reservation, new_world.frank, until=until)
    assert (app.status().ends < until, owed(new_world, app.reservation)) == (True, ["11.00 EUR"])


def test_a_farmer_can_decline_more_capacity(new_world, app):
    app.change(with_cores(app, 3))
    app.answer("decline", new_world.frank, reason="no cores left")
    last = app.history().revisions[-1]
    assert (last.outcome, last.reason, app.status().tasks, new_world.state(app.reservation)) == (
        "declined",
        "no cores left",
        [],
        "deploy",
    )


def test_days_for_which_added_capacity_waited_are_owed(new_world, app):
    app.change(with_cores(app, 3))
    new_world.clock.now += 5 * DAY
    app.answer("change-paid", new_world.frank)
    assert books(new_world, app.reservation)[1] == {"remaining": "5.00", "owed": "1.00"}


def test_added_capacity_is_paid_back_like_the_rest(new_world, app):
    grow(app, 3)
    new_world.clock.now += 15 * DAY
    new_world.call("sign_delete", caller=OPERATOR, reservation_id=app.id)
    assert owed(new_world, app.reservation) == ["5.50 EUR", "3.00 EUR"]
    app.work()
    assert reserved_cores(new_world) == 0


def test_a_trusted_customer_grows_on_credit(new_world, app):
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    assert app.change(with_cores(app, 3), dry_run=True).farmers == []
    assert app.change(with_cores(app, 3)).outcome == "starting"
    assert [each.state for each in app.status().payments] == ["paid", "credit"]
    app.answer("change-paid", new_world.frank)
    assert [each.state for each in app.status().payments] == ["paid", "paid"]


def test_the_text_of_a_revision_is_kept_while_its_payment_is_on_credit(new_world, app, monkeypatch):
    monkeypatch.setattr("workloadmanager.engine.transactions._revisions.KEPT", 2)
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    app.change(with_cores(app, 3))
    for build in range(4):
        app.change(app.edited(4, environment={"BUILD": str(build)}))
    app.answer("change-paid", new_world.frank, number=2)
    assert [each.state for each in app.status().payments] == ["paid", "paid"]


def test_everybody_grows_within_the_limits(new_world):
    new_world.call("farms_accept", farm_id=1, everybody=True, millicores=3000)
    app = App(new_world)
    assert [app.change(with_cores(app, cores)).outcome for cores in (3, 2)] == ["waiting", "starting"]
    assert {each.state for each in app.status().payments} == {"free"}


def test_a_free_reservation_pays_for_what_it_adds_once_the_farm_has_prices(new_world):
    new_world.call("farms_accept", farm_id=1, everybody=True)
    app = App(new_world)
    set_prices(new_world)
    grow(app, 2)
    ask_for_later(app)
    assert [(each.state, each.amount) for each in app.status().payments] == [
        ("free", ""),
        ("due", "3.00"),
        ("paid", "3.00"),
    ]


def test_a_signed_price_below_todays_and_another_currency_are_refused(new_world, app):
    assert (
        app.refused(with_cores(app, 3) | {"prices": [{"farm": 1, "amount": "5.99", "currency": "EUR"}]}).path
        == "json.prices"
    )
    set_prices(new_world, currency="USD")
    assert app.refused(with_cores(app, 3)).kind == Conflict.kind


def test_a_paused_node_takes_changes_and_no_growth(new_world, app):
    new_world.call("nodes_pause", node_id=new_world.north.node_id)
    assert app.refused(with_cores(app, 2)).kind == InputError.kind
    assert app.change(app.edited(4, environment={})).outcome == "starting"


def test_a_revision_needs_free_capacity_when_it_is_signed_and_when_it_begins_to_count():
    with World({"overbooking": "refuse"}) as own:
        own.call("nodes_update_total_capacity", node_id=own.north.node_id, resource={"cru": 2, "mru": 2, "hru": 30})
        app = App(own)
        assert app.change(app.edited(4, environment={})).outcome == "starting"
        assert app.refused(app.edited(2, size=31)).kind == InputError.kind
        app.change(app.edited(2, size=30))
        own.register()
        with pytest.raises(Conflict) as refusal:
            app.answer("change-paid", own.frank)
        assert refusal.value.next_step.startswith("reservation decline")


def test_a_trusted_customer_adds_capacity_on_credit_where_the_price_is_agreed_elsewhere(new_world):
    app = App(new_world)
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    app.change(app.edited(2, size=11))
    assert [each.state for each in app.status().payments] == ["paid", "credit"]


def test_nothing_grows_once_the_clock_shows_the_end_as_it_would_cost_nothing(new_world, app):
    """After an outage, deadlines are behind the clock, and the order runs on."""
    context, now = (
        new_world.manager._runtime.context,
        new_world.clock.now,
    )  # a clock that a program gives is always right
    context.timekeeper = Timekeeper(new_world.manager.store, new_world.clock, steady=lambda: 0.0)
    assert context.deadline_time() == now
    new_world.clock.now += 31 * DAY
    assert (new_world.state(app.reservation), app.refused(with_cores(app, 3)).kind) == ("deploy", Conflict.kind)
