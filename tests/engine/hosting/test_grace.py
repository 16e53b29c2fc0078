"""An app that asks for grace stops at its expiry, keeps its data for some days, and runs again if it is extended."""

import json

import pytest
from support.money import DAY, books, set_prices
from support.revisions import App, container, offer_change
from support.steps.grace import ask, confirm, expire, list_queue

from workloadmanager.errors import Conflict


@pytest.fixture
def app(new_world):
    """It is paid for 30 days, with 1 EUR."""
    set_prices(new_world)
    return App(new_world, grace=True)


def test_it_stops_at_its_end_and_is_deleted_seven_days_later(new_world, app):
    end = app.status().ends
    new_world.clock.now = end - 1
    assert (list_queue(app), app.status().grace, app.status().kept_until) == ({}, 7 * DAY, 0)
    new_world.clock.now = end
    assert list_queue(app) == {3: "suspend", 4: "suspend"}
    assert new_world.get(app.reservation).history[-1].call == "suspended"
    app.work()
    status = app.status()
    assert status.summary == "4 of 4 ok, 2 stopped, is deleted in 7 days unless extended"
    assert [(task.does, task.until) for task in status.tasks] == [("end", status.kept_until)]
    new_world.clock.now = end + 7 * DAY - 1
    assert (list_queue(app), new_world.state(app.reservation), status.kept_until) == ({}, "deploy", end + 7 * DAY)
    new_world.clock.now += 1
    assert list_queue(app) == dict.fromkeys((1, 2, 3, 4), "delete")
    app.work()
    assert (new_world.state(app.reservation), books(new_world, app.reservation)) == ("deleted", [{"ran": "1.00"}])


@pytest.mark.parametrize("fields", [{}, {"grace": False}, {"grace": "hopper"}, {"grace": 1}])
def test_a_text_that_does_not_ask_for_it_is_deleted_at_its_end(new_world, fields):
    app = App(new_world, **fields)
    new_world.clock.now = app.status().ends
    assert new_world.state(app.reservation) == "delete"


def test_an_extension_counts_from_the_old_end_and_starts_it_once_it_is_paid(new_world, app):
    expire(app, days_ago=3)
    ask(app, 30)
    assert list_queue(app) == {}
    confirm(app)
    assert list_queue(app) == {3: "run", 4: "run"}
    app.work()
    assert (app.status().summary, app.status().kept_until) == ("4 of 4 ok", 0)
    assert books(new_world, app.reservation)[1] == {"ran": "0.10", "remaining": "0.90"}
    new_world.clock.now = app.status().ends
    assert list_queue(app) == {3: "suspend", 4: "suspend"}


def test_it_counts_from_the_suspension_however_late_that_comes(new_world, app):
    new_world.clock.now = app.status().ends + 20 * DAY
    assert list_queue(app) == {3: "suspend", 4: "suspend"}
    assert app.status().kept_until == new_world.clock.now + 7 * DAY
    ask(app, 60)
    assert app.status().kept_until == new_world.clock.now + 10 * DAY
    confirm(app)
    expire(app)
    assert app.status().kept_until == new_world.clock.now + 7 * DAY


def test_a_rule_of_its_farmer_starts_it_at_once(new_world, app):
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    expire(app, days_ago=1)
    ask(app, 30)
    assert list_queue(app) == {3: "run", 4: "run"}


def test_cosigners_can_agree_to_an_extension_after_the_end(new_world):
    signers = {"signers": [new_world.bob.tid, new_world.carol.tid], "quorum_min": 2}
    app = App(new_world, grace=True, signing_request_provision=signers)
    expire(app, days_ago=6)
    new_world.extend(app.reservation, new_world.clock.now + DAY, new_world.frank)
    assert list_queue(app) == {3: "run", 4: "run"}


def test_an_extension_that_would_not_start_it_is_refused(app):
    expire(app, days_ago=3)
    with pytest.raises(Conflict, match="an extension counts from its old end"):
        ask(app, 3)


def test_a_farmer_who_has_not_answered_adds_three_days_before_the_stop_and_the_deletion(new_world, app):
    end = app.status().ends
    ask(app, 30)
    new_world.clock.now = end + 3 * DAY - 1
    assert list_queue(app) == {}
    new_world.clock.now += 1
    assert (list_queue(app), app.status().kept_until) == ({3: "suspend", 4: "suspend"}, end + 10 * DAY)


def test_a_result_that_was_overtaken_by_the_expiry_or_the_extension_leaves_its_container_queued(new_world, app):
    new_world.clock.now = app.status().ends
    new_world.report(f"{app.id}-3", new_world.north, message="it still runs")
    assert list_queue(app) == {3: "suspend", 4: "suspend"}
    ask(app, 30)
    confirm(app)
    assert list_queue(app) == {}
    new_world.report(f"{app.id}-3", new_world.north, data_json=json.dumps({"suspended": True}))
    assert list_queue(app) == {3: "run"}


def test_it_can_be_deleted_but_neither_changed_nor_retried_and_keeps_its_name(new_world, app):
    new_world.clock.now = app.status().ends
    app.work("error")
    extend = f"reservation extend {app.id} --for 30d"
    assert app.refused(app.edited(4, flist="docker://registry.example/web:2")).next_step == extend
    assert new_world.refused("workload_retry", gwid=f"{app.id}-3").next_step == extend
    twin = {"customer_tid": new_world.alice.tid, "data_reservation": new_world.order(name="app")}
    assert new_world.refused("reservation_register", reservation=twin).path == "data_reservation.name"
    new_world.sign(app.reservation, "delete", new_world.alice)
    assert (set(list_queue(app).values()), app.status().kept_until, app.status().refunds) == ({"delete"}, 0, [])


def test_it_lasts_at_most_a_quarter_of_all_the_paid_time(new_world):
    app = App(new_world, grace=True, expiration_reservation=new_world.clock.now + 4 * DAY)
    assert app.status().grace == DAY
    ask(app, 8)
    confirm(app)
    assert app.status().grace == 3 * DAY


@pytest.mark.parametrize("seconds", [0, 2 * DAY])
def test_it_keeps_what_its_farm_gave_at_the_registration(new_world, seconds):
    new_world.call("farms_edit", farm_id=1, grace=seconds)
    app = App(new_world, grace=True)
    new_world.call("farms_edit", farm_id=1, grace=DAY)
    assert (app.status().grace, new_world.call("farms_terms", farm_id=1).grace) == (seconds, DAY)


@pytest.mark.parametrize("seconds", [-1, 90 * DAY + 1])
def test_a_farm_gives_up_to_ninety_days(new_world, seconds):
    assert new_world.refused("farms_edit", farm_id=1, grace=seconds).path == "grace"


@pytest.mark.parametrize(("features", "days"), [(["grace"], 7), ([], 0)])
def test_a_dry_run_says_whether_its_node_can_suspend_it(new_world, features, days):
    offer_change(new_world, new_world.north, features)
    resource = {"node_id": new_world.north.node_id, "iprange": "10.1.1.0/24", "wireguard_listen_port": 6000}
    network = {"workload_id": 3, "name": "app", "iprange": "10.1.0.0/16", "network_resources": [resource]}
    workloads = {"containers": [container(new_world, 2)], "networks": [network]}
    data = new_world.order(**workloads, grace=True, expiration_reservation=new_world.clock.now + 30 * DAY)
    order = {"customer_tid": new_world.alice.tid, "data_reservation": data}
    reply = new_world.call("reservation_register", reservation=order, dry_run=True, status=True)
    assert (json.loads(reply.reservation.json)["grace"], reply.status.grace) == (True, days * DAY)


def test_a_customer_cannot_name_its_length(new_world):
    order = {"customer_tid": new_world.alice.tid, "data_reservation": new_world.order(grace="30d")}
    assert new_world.refused("reservation_register", reservation=order).path == "data_reservation.grace"


@pytest.mark.parametrize("how", ["declined", "withdrawn"])
def test_the_date_of_its_deletion_never_comes_closer(new_world, app, how):
    expire(app, days_ago=6)
    ask(app, 30)
    promised = app.status().kept_until
    new_world.clock.now += 2 * DAY
    if how == "declined":
        new_world.answer("decline", app.reservation, new_world.frank)
    else:
        ask(app, 0)
    assert (app.status().kept_until, promised) == (app.status().ends + 10 * DAY,) * 2


def test_a_report_of_its_suspension_resumes_it_if_the_clock_is_back_before_its_end(new_world, app):
    new_world.clock.now = app.status().ends
    assert list_queue(app) == {3: "suspend", 4: "suspend"}
    new_world.clock.now -= 10
    new_world.report(f"{app.id}-3", new_world.north, data_json=json.dumps({"suspended": True}))
    assert list_queue(app) == {3: "run"}


def test_the_part_at_a_farmer_who_has_extended_it_runs_on_and_can_change(new_world):
    for farm_id in (1, 2):
        new_world.call("farms_accept", farm_id=farm_id, add=[new_world.alice.tid])
    volumes = [
        {"workload_id": 2, "node_id": new_world.north.node_id, "size": 10},
        {"workload_id": 5, "node_id": new_world.south.node_id, "size": 1},
    ]
    app = App(new_world, grace=True, volumes=volumes)
    new_world.call("farms_accept", farm_id=2, remove=[new_world.alice.tid])
    ask(app, 30)
    expire(app, days_ago=4)
    assert (app.status().expired, app.status().kept_until) == (False, new_world.clock.now + 6 * DAY)
    assert "a part is deleted in 6 days" in app.status().summary
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    assert list_queue(app) == {4: "run"}


def test_a_revision_adds_no_container_to_a_node_that_cannot_suspend_it(new_world):
    app = App(new_world, grace=True, containers=[], options=[])
    offer_change(new_world, new_world.north, ["options", "change"])
    assert "cannot suspend" in str(app.refused(app.draft() | {"containers": [container(new_world, 3)]}))
