"""A renewal makes a message only if its customer has to act, and then only one."""

from support.money import DAY, deposit, sign_renewals
from support.notifying import NotifiedWorld, check
from support.revisions import App
from support.sites import Website, offer_gateway, site
from support.steps.mailed_payments import grid, mail, notify
from support.steps.renewals import renew, trust

from workloadmanager.bcdb import mark_restored
from workloadmanager.common.words import date

__all__ = ["grid", "mail", "notify"]


def start_renewing_app(grid):
    app = App(grid, grace=True)
    grid.call("sign_renew", **sign_renewals(app.reservation, grid.alice))
    grid.clock.now += 1
    grid.subscribe(grid.alice, about=["waits", "ends"])
    return app


def collect(grid, notify, days):
    texts = []
    for _ in range(days):
        grid.clock.now += DAY
        texts += notify()
    return texts


def test_a_covered_renewal_sends_nothing(grid, notify):
    deposit(grid, "100")
    start_renewing_app(grid)
    grid.call("farms_accept", farm_id=1, prepaid=True)
    assert collect(grid, notify, 65) == []


def test_a_renewal_on_credit_is_billed_once(grid, notify):
    trust(start_renewing_app(grid))
    (text,) = collect(grid, notify, 40)
    assert "Reference: order 1 extension 1" in text


def test_an_unpaid_gateway_causes_no_warning_about_the_data(grid, notify):
    offer_gateway(grid, grid.south)
    trust(renew(Website(grid, site(grid), grace=True)))
    grid.subscribe(grid.alice, about=["ends"])
    texts = collect(grid, notify, 45)
    assert [("Only its gateway ends" in text, "data is deleted" in text) for text in texts] == [(True, False)] * 2


def test_after_a_restore_she_is_told_again_and_her_data_stays_for_three_days(grid, notify):
    app = App(grid, grace=True)
    grid.subscribe(grid.alice, about=["ends"])
    collect(grid, notify, 36)
    grid.manager.store.write(mark_restored)
    assert "Its data is deleted at" in notify()[0]
    grid.call("recovery_confirm")
    (text,) = notify()
    assert app.status().kept_until == grid.clock.now + 3 * DAY
    assert "The server was restored from a backup" in text
    assert f"Its data is deleted at {date(app.status().kept_until)}" in text


def test_she_is_told_the_sum_of_an_unpaid_renewal_once(grid, notify):
    start_renewing_app(grid)
    (text,) = collect(grid, notify, 29)
    assert "This is a renewal" in text
    assert "Amount: 1.00 EUR" in text


def test_a_decline_of_renewals_is_not_taken_for_that_of_an_earlier_revision(grid, notify):
    app = start_renewing_app(grid)
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    grid.subscribe(grid.alice, about=["fails"])
    grid.answer("decline", app.reservation, grid.frank, reason="I sell it")
    (text,) = notify()
    assert "The extension was declined" in text
    assert "I sell it" in text


def test_she_is_told_of_a_refusal_once_and_the_renewal_is_tried_again(mail):
    with NotifiedWorld(settings={"maximum_duration": 33 * DAY}) as grid:
        notifier = grid.notifier(mail=mail.url)
        start_renewing_app(grid)
        grid.call("farms_accept", farm_id=1, add=[grid.alice.tid])
        for _ in range(28):
            grid.clock.now += DAY
            check(notifier)
        _, _, text = mail.next()
        assert "It could not be renewed" in text
        assert "is too far away" in text
        assert "Pay for its renewal" in mail.next()[2]
        assert mail.is_empty()
        assert grid.call("reservation_get", reservation_id=1, status=True).status.requests == 1
