"""With standing signatures, the server extends an app by 30 days, seven days before each end."""

import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.backups import BackedUpApp
from support.money import DAY, FOREVER, balances, deposit, set_prices, sign_renewals
from support.relatives import add_store, replace
from support.revisions import App
from support.steps.renewals import app, day, list_calls, list_tasks, prepay, renew, status_on, trust, website
from support.suspensions import resume, suspend
from support.world import NOW, World

import workloadmanager

__all__ = ["app", "website"]


def test_it_is_extended_seven_days_before_each_end_and_never_ends_soon(new_world, app):
    trust(app)
    new_world.clock.now = day(23) - 1
    assert (app.status().ends, app.status().renewal.next) == (day(30), day(23))
    for number in range(23, 120):
        status = status_on(app, number)
        assert (status.summary, status.tasks) == ("4 of 4 ok", [])
    assert status.asked_ends == [day(60), day(90), day(120), day(150)]
    assert [payment.amount for payment in status.payments] == ["1.00"] * 5


def test_a_free_app_renews_by_the_rule_for_everybody(new_world):
    new_world.call("farms_accept", farm_id=1, everybody=True, seconds=37 * DAY)
    status = status_on(renew(App(new_world)), 23)
    assert (status.ends, status.payments[-1].state) == (day(60), "free")


def test_an_unpaid_renewal_is_requested_once_and_its_payment_resumes_the_app(new_world, app):
    assert list_tasks(status_on(app, 23)) == ["sign_extend_paid"]
    status = status_on(app, 34)
    assert (status.expired, status.requests, status.renewal.waits) == (True, 1, True)
    new_world.answer("extend-paid", app.reservation, new_world.frank, until=day(60))
    assert (app.status().expired, app.status().renewal.next) == (False, day(53))


@pytest.mark.parametrize(("back", "end"), [(29, 60), (30, 60), (53, 90), (200, 210)])
def test_an_outage_of_the_server_ends_no_app_even_without_a_grace_period(new_world, back, end):
    app = trust(renew(App(new_world)))
    assert status_on(app, back).asked_ends == [day(end)]
    assert (app.status().ends, app.queued()) == (day(end), {})


def test_an_app_with_less_than_seven_days_renews_at_once(new_world):
    app = renew(trust(App(new_world, expiration_reservation=day(2))))
    assert app.status().ends == day(32)


def test_the_last_renewal_ends_on_the_signed_date_and_its_customer_is_reminded(app):
    renew(trust(app), number=2, until=day(45))
    assert status_on(app, 23).ends == day(45)
    status = status_on(app, 44)
    assert (status.requests, status.renewal.until, list_tasks(status)) == (1, 0, ["end"])


def test_a_withdrawal_takes_back_an_unpaid_renewal_and_no_replay_undoes_it(new_world, app):
    assert status_on(app, 23).renewal.waits
    renew(app, number=2, until=0)
    assert new_world.refused("sign_renew", **sign_renewals(app.reservation, new_world.alice)).kind == "conflict"
    assert trust(app).status().ends == day(30)
    assert renew(app, number=3).status().ends == day(60)


def test_the_same_signature_again_stores_nothing(new_world, app):
    before = new_world.content()
    renew(app)
    assert new_world.content() == before


def test_bad_signatures_store_nothing(new_world, app):
    def refuse(person, number=2, **sent):
        error = new_world.refused("sign_renew", **sign_renewals(app.reservation, person, number=number) | sent)
        return error.kind, error.path

    assert refuse(new_world.frank) == ("permission", "tid")
    assert refuse(new_world.alice, until=day(90)) == ("permission", "signature")
    assert refuse(new_world.alice, until=-1) == ("input", "until")
    assert refuse(new_world.alice, number=0) == ("input", "number")
    extension = new_world.alice.sign(app.reservation, "extend", number=2, until=FOREVER)
    assert refuse(new_world.alice, signature=extension) == ("permission", "signature")


def test_a_renewal_that_she_withdraws_by_hand_is_not_requested_again(new_world, app):
    status_on(app, 23)
    new_world.answer("extend", app.reservation, new_world.alice, until=day(30))
    status = status_on(app, 29)
    assert (status.requests, list_tasks(status)) == (2, ["end"])
    assert status.warnings == ["it is not renewed: its latest extension was withdrawn, or its farmer does not take it"]


def test_missing_cosigners_are_asked_and_can_answer_with_a_standing_signature(new_world):
    request = new_world.order()["signing_request_provision"]
    app = trust(App(new_world, signing_request_provision=request, signing_request_delete=request))
    renew(app, new_world.bob)
    assert status_on(app, 23).requests == 0
    status = renew(app).status()
    assert (list_tasks(status), status.renewal.missing) == (["sign_extend"] * 2, [3, 4])
    assert renew(app, new_world.carol).status().ends == day(60)
    assert status_on(app, 53).ends == day(90)
    new_world.sign(app.reservation, "delete", new_world.carol)
    assert status_on(app, 83).ends == day(90)


def test_a_waiting_growth_holds_the_renewal_up_until_the_last_day(app):
    status_on(app, 20)
    app.change(app.edited(2, size=20))
    status = status_on(app, 28)
    assert (status.requests, list_tasks(status)) == (0, ["sign_change_paid"])
    status = status_on(app, 29)
    assert (status.requests, status.waiting) == (1, 0)
    assert "cannot grow while its extension waits" in app.refused(app.edited(2, size=20)).message


def test_a_growth_withdraws_an_unpaid_renewal_which_comes_back_at_the_new_price(new_world, app):
    assert [price.amount for price in status_on(app, 24).added] == ["1.00"]
    app.change(app.edited(2, size=20))
    assert list_tasks(app.status()) == ["sign_change_paid"]
    app.answer("change-paid", new_world.frank)
    assert (app.status().asked, [price.amount for price in app.status().added]) == (day(60), ["2.00"])


def test_a_growth_keeps_the_renewal_of_a_gateway_that_is_not_paid_yet(website):
    status_on(website, 24)
    website.change(website.edited(2, size=20))
    assert (website.status().revision, website.status().asked_ends) == (2, [day(60), day(30), day(60)])
    assert trust(website, farm_id=2).status().ends == day(60)
    assert status_on(website, 53).ends == day(90)


def test_a_gateway_that_is_never_paid_does_not_cost_the_data(website):
    for number in range(20, 120):
        status = status_on(website, number)
    assert (status.requests, status.ends, website.queued()) == (4, day(150), {})
    assert "its gateway has ended" in status.warnings[0]


def test_a_farmer_whose_rule_accepts_at_once_can_decline_ahead(new_world, app):
    status_on(trust(app), 25)
    new_world.answer("decline", app.reservation, new_world.frank, reason="I sell it")
    status = status_on(app, 59)
    assert (status.ends, status.requests, list_tasks(status)) == (day(60), 1, ["end"])
    assert status.warnings == ["it is not renewed: the farmer frank.3bot has declined (I sell it)"]


def test_renewals_go_on_once_the_farmer_confirms_what_he_had_declined(new_world, app):
    status_on(app, 23)
    new_world.answer("decline", app.reservation, new_world.frank)
    assert list_tasks(status_on(app, 29)) == ["end"]
    new_world.answer("extend-paid", app.reservation, new_world.frank, until=day(60))
    assert status_on(app, 53).asked == day(90)


def test_the_farmer_of_a_gateway_stays_out_after_one_decline(new_world, website):
    trust(website, farm_id=2)
    new_world.answer("decline", website.reservation, new_world.grace)
    for number in range(20, 90):
        status = status_on(website, number)
    assert (status.ends, list_tasks(status)) == (day(120), [])
    assert {payment.farmer_tid for payment in status.payments if payment.number} == {new_world.frank.tid}


def test_the_gateway_of_a_lost_node_is_not_renewed(new_world, website):
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    new_world.clock.now = day(25)
    status = website.status()
    assert (status.requests, status.renewal.obstacle) == (0, "it has only networks left, or its nodes are lost")


def test_a_replaced_app_is_not_renewed_and_its_history_says_so_once(new_world):
    app = renew(BackedUpApp(new_world))
    replace(app)
    for number in range(22, 30):
        status = status_on(app, number)
    assert (status.requests, list_calls(app).count("renewal_refused")) == (0, 1)


def test_a_suspended_app_is_renewed_only_once_it_is_resumed(app):
    status_on(trust(app), 22)
    suspend(app)
    for number in (23, 24, 25):
        assert "it is suspended" in status_on(app, number).renewal.obstacle
    resume(app)
    status = status_on(app, 26)
    assert (status.ends, status.renewal.obstacle, list_calls(app).count("renewal_refused")) == (day(63), "", 1)


def test_the_last_renewal_on_a_retiring_node_ends_with_it(new_world, app):
    new_world.call("nodes_pause", node_id=new_world.north.node_id, reason="too old", retires=day(50))
    assert status_on(trust(app), 23).ends == day(50)
    assert "its node retires" in status_on(app, 43).renewal.obstacle


def test_the_app_of_a_refused_customer_is_not_renewed_and_says_why(new_world, app):
    new_world.call("farms_accept", farm_id=1, refuse=[new_world.alice.tid])
    for number in (23, 24, 25):
        assert status_on(app, number).renewal.obstacle == "its farmer refuses this customer"
    assert (app.status().requests, list_calls(app).count("renewal_refused")) == (0, 1)


def test_an_app_that_renews_warns_until_its_store_does(new_world):
    app = renew(BackedUpApp(new_world))
    add_store(new_world, 90)
    store = new_world.call("reservation_get", reservation_id=app.id + 1)
    for reservation in (app.reservation, store):
        assert new_world.status(reservation).warnings[-1].endswith("let the store renew, too")
    new_world.call("sign_renew", **sign_renewals(store, new_world.alice))
    assert app.status().warnings == new_world.status(store).warnings == []


def test_past_payments_follow_the_account_the_farmer_and_the_clock_but_not_their_reader(new_world, app):
    trust(app)
    for number in (23, 53, 83):
        status_on(app, number).payments[0].amount = "changed by a program"
    assert app.status().payments[0].amount == "1.00"
    set_prices(new_world, account="second bank")
    assert {payment.account for payment in app.status().payments} == {"second bank"}
    new_world.answer("extend-paid", app.reservation, new_world.frank, number=1, until=day(60))
    assert (app.status().payments[1].state, app.status().payments[1].ran) == ("paid", "1.00")
    assert status_on(app, 45).payments[1].ran == "0.50"


def test_a_deposit_in_the_grace_period_resumes_the_app(new_world):
    app = prepay(new_world, "1.50")
    assert status_on(app, 23).payments[-1].state == "due"
    assert status_on(app, 35).expired
    deposit(new_world, "0.50")
    assert (app.status().expired, app.status().ends, balances(new_world)) == (False, day(60), ["0.00"])


def test_a_store_from_a_backup_draws_for_its_lost_renewals_once_and_forgets_a_withdrawal(tmp_path):
    with World(path=str(tmp_path / "store")) as world:
        app = prepay(world, "10")
        backup = shutil.copytree(world.path, tmp_path / "backup")
        status_on(app, 23)
        assert (status_on(app, 60).ends, balances(world)) == (day(90), ["7.00"])
        renew(app, number=2, until=0)
        world.manager.stop()
        world.manager = workloadmanager.start(backup, clock=world.clock, packages=None)
        assert (app.status().ends, balances(world), app.status().renewal.until) == (day(90), ["7.00"], FOREVER)
        assert renew(app, number=2, until=0).status().renewal.until == 0


RENEW_UNTIL_KILLED = f"""
import sys, workloadmanager
now = {NOW}
manager = workloadmanager.start(sys.argv[1], clock=lambda: now, packages=None)
while now := manager.reservation_get(reservation_id=1, status=True).status.renewal.next:
    print(now, flush=True)
"""


@pytest.mark.process
def test_a_killed_server_leaves_no_renewal_half_done(tmp_path):
    with World(path=str(tmp_path / "store")) as world:
        app = prepay(world, "10000")
        world.manager.stop()
        for _ in range(3):
            command = [sys.executable, "-P", "-c", RENEW_UNTIL_KILLED, world.path]
            with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
                assert all(server.stdout.readline() for _ in range(5))
                server.kill()
        world.manager = workloadmanager.start(world.path, clock=world.clock, packages=None)
        status = app.status()
        assert status.requests >= 12
        assert status.asked_ends == [day(60 + 30 * month) for month in range(status.requests)]
        assert (status.ends, balances(world)) == (status.asked, [f"{9999 - status.requests}.00"])


@pytest.mark.process
def test_two_servers_request_each_renewal_once(new_database):
    address = new_database()
    with World(path=address) as world, workloadmanager.start(address, clock=world.clock, packages=None) as other:
        app = prepay(world, "20")
        with ThreadPoolExecutor(4) as pool:
            for month in range(12):
                world.clock.now = day(23 + 30 * month)
                list(pool.map(lambda server: server.reservation_get(reservation_id=app.id), [world.manager, other] * 2))
        assert app.status().asked_ends == [day(60 + 30 * month) for month in range(12)]
        assert list_calls(app).count("renewal") == list_calls(app).count("accepted_as_prepaid") - 1 == 12
        assert balances(world) == ["7.00"]
