"""A farmer stops an app. Its customer keeps her data for a week, and pays only for the time that it ran."""

import pytest
from support.money import DAY, balances, books, deposit, owed, set_prices, sign_renewals
from support.revisions import App, offer_change
from support.sites import Website, offer_gateway, site
from support.steps.grace import ask, confirm, expire, list_queue
from support.suspensions import resume, sign_suspension, suspend
from support.world import OPERATOR

from workloadmanager.errors import Conflict, PermissionDenied

STOPS = {3: "suspend", 4: "suspend"}
RUNS = {3: "run", 4: "run"}


@pytest.fixture
def app(new_world):
    """It has run for 10 of its 30 days, which cost 1 EUR each."""
    set_prices(new_world, hru=3)
    made = App(new_world, grace=True)
    wait(made, 10)
    return made


@pytest.fixture
def website(new_world):
    """It runs at frank, and its name costs 1 EUR a day at grace."""
    new_world.call("farms_edit", farm_id=2, resource_prices=[{"currency": "EUR", "cru": 5}], wallet_addresses=["bank"])
    offer_gateway(new_world, new_world.south, name_price="30")
    return Website(new_world, site(new_world))


def wait(app, days):
    app.work()
    app.world.clock.now += days * DAY


def interrupt(app, days):
    suspend(app)
    wait(app, days)
    resume(app)


@pytest.mark.parametrize("has_grace", [True, False])
def test_it_stops_at_once_and_is_deleted_and_refunded_after_seven_days_even_beyond_its_end(new_world, has_grace):
    set_prices(new_world, hru=3)
    app = App(new_world, grace=has_grace)
    wait(app, 28)
    suspend(app)
    assert list_queue(app) == STOPS
    wait(app, 6)
    assert (list_queue(app), books(new_world, app.reservation)) == ({}, [{"ran": "28.00", "remaining": "2.00"}])
    assert "is suspended, and deleted in" in app.status().summary
    wait(app, 1)
    assert set(list_queue(app).values()) == {"delete"}
    assert [(refund.amount, refund.reason) for refund in app.status().refunds] == [("2.00 EUR", "it was suspended")]


def test_a_customer_who_deletes_it_forfeits_nothing(new_world, app):
    ask(app, 30)
    confirm(app)
    suspend(app)
    wait(app, 2)
    new_world.sign(app.reservation, "delete", new_world.alice)
    assert books(new_world, app.reservation) == [{"ran": "10.00", "owed": "20.00"}, {"owed": "30.00"}]


@pytest.mark.parametrize("has_grace", [True, False])
def test_resuming_moves_its_end_by_the_stopped_time(new_world, has_grace):
    app = App(new_world, grace=has_grace)
    end = app.status().ends
    wait(app, 29)
    interrupt(app, 3)
    assert (list_queue(app), app.status().ends) == (RUNS, end + 3 * DAY)
    wait(app, 1)
    assert list_queue(app)[3] == ("suspend" if has_grace else "delete")


def test_extensions_and_added_capacity_pay_only_for_time_that_runs(new_world, app):
    interrupt(app, 3)
    wait(app, 5)
    app.change(app.edited(2, size=20))
    app.answer("change-paid", new_world.frank)
    ask(app, 10)
    confirm(app)
    interrupt(app, 2)
    wait(app, 4)
    expected = [{"ran": "19.00", "remaining": "11.00"}, {"remaining": "20.00"}, {"ran": "4.00", "remaining": "11.00"}]
    assert books(new_world, app.reservation) == expected
    wait(app, 12)
    new_world.call("sign_delete", caller=OPERATOR, reservation_id=app.id)
    assert books(new_world, app.reservation) == [{"ran": "30.00"}, {"ran": "2.00", "owed": "18.00"}, {"ran": "15.00"}]


def test_no_extension_payment_or_rule_undoes_it(new_world, app):
    ask(app, 30)
    suspend(app)
    wait(app, 2)
    with pytest.raises(Conflict, match="it is suspended; move it"):
        ask(app, 90)
    with pytest.raises(Conflict, match="undo that first"):
        confirm(app)
    assert new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid]).started == []
    assert list_queue(app) == {}
    resume(app)
    assert (app.status().ends, app.status().payments[-1].amount) == (app.status().asked, "28.00")


def test_no_deposit_or_renewal_undoes_it_and_the_rest_goes_back_to_the_balance(new_world):
    set_prices(new_world, hru=3)
    new_world.call("farms_accept", farm_id=1, prepaid=True)
    deposit(new_world, "30.00")
    app = App(new_world, grace=True)
    new_world.call("sign_renew", **sign_renewals(app.reservation, new_world.alice))
    interrupt(app, 2)
    wait(app, 25)
    assert app.status().payments[-1].state == "due"
    suspend(app)
    wait(app, 1)
    deposit(new_world, "100.00")
    assert (list_queue(app), balances(new_world)) == ({}, ["100.00"])
    wait(app, 6)
    assert (new_world.state(app.reservation), balances(new_world)) == ("delete", ["105.00"])


def test_an_expired_app_gains_no_time_and_loses_no_data(app):
    end = app.status().ends
    expire(app, days_ago=5)
    interrupt(app, 4)
    assert (list_queue(app), app.status().ends, app.status().kept_until) == ({}, end, end + 12 * DAY)


def test_it_cannot_be_changed_and_its_waiting_revision_is_dropped(app):
    app.change(app.edited(2, size=20))
    suspend(app)
    assert app.status().waiting == 0
    assert "is suspended" in str(app.refused(app.edited(4, environment={})))


def test_each_signature_counts_once(new_world, app):
    suspension = sign_suspension(new_world, app.reservation, "suspend")
    for _ in range(2):
        new_world.call("sign_suspend", **suspension)
    resumption = sign_suspension(new_world, app.reservation, "resume")
    for _ in range(2):
        new_world.call("sign_resume", **resumption)
    assert new_world.refused("sign_suspend", **suspension).kind == "conflict"
    suspend(app)
    assert new_world.refused("sign_resume", **resumption).kind == "permission"
    assert [bool(entry.resumed) for entry in app.status().suspensions] == [True, False]


def test_only_its_farmer_signs_and_she_gives_a_reason(new_world, app):
    with pytest.raises(PermissionDenied):
        suspend(app, new_world.grace)
    signed = sign_suspension(new_world, app.reservation, "suspend")
    assert new_world.refused("sign_suspend", **signed | {"reason": " \n"}).path == "reason"
    suspend(app)
    with pytest.raises(PermissionDenied):
        resume(app, new_world.alice)


def test_only_the_operator_resumes_what_she_has_suspended(new_world, app):
    suspend(app)
    new_world.call("sign_suspend", caller=OPERATOR, reservation_id=app.id, reason="a court order")
    app.work()
    with pytest.raises(PermissionDenied):
        resume(app)
    new_world.call("sign_resume", caller=OPERATOR, reservation_id=app.id)
    assert list_queue(app) == RUNS


def test_it_is_refused_if_the_node_would_let_it_run(new_world, app):
    offer_change(new_world, new_world.north, ["options", "change"])
    with pytest.raises(Conflict, match="until it is upgraded; the operator can delete it"):
        suspend(app)


def test_the_farmer_of_a_gateway_stops_only_the_name_and_can_bring_it_back(new_world, website):
    suspend(website, new_world.grace)
    assert ([workload.to_delete for workload in website.at_gateway()], list_queue(website)) == ([True], {})
    new_world.gone(f"{website.id}-1", new_world.south)
    resume(website, new_world.grace)
    assert [workload.to_delete for workload in website.at_gateway()] == [False]
    website.serve()
    assert website.status().sites[0].status == "ok"


def test_an_app_is_extended_without_its_suspended_gateway(new_world, website):
    new_world.call("farms_accept", farm_id=2, add=[new_world.alice.tid])
    wait(website, 10)
    suspend(website, new_world.grace)
    new_world.gone(f"{website.id}-1", new_world.south)
    for _ in range(2):
        ask(website, 30)
        confirm(website)
        assert (website.at_gateway(), website.status().ends) == ([], website.status().asked)
        wait(website, 7)
    assert owed(new_world, website.reservation) == ["20.00 EUR"]


def test_an_app_is_found_by_the_link_in_a_complaint(new_world, website):
    name = website.status().sites[0].name
    for typed, ids in {name: [1], f" https://{name.upper()}.:443/login?a=b": [1], name[1:]: [], "/": []}.items():
        assert [found.id for found in new_world.call("reservation_list", site=typed).reservations] == ids
