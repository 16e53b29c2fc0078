"""A renewal makes a message only if its customer has to act, and then only one."""

from support.money import DAY, sign_renewals
from support.notifying import NotifiedWorld, check
from support.revisions import App
from support.steps.mailed_payments import grid, mail, notify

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
    start_renewing_app(grid)
    grid.call("farms_accept", farm_id=1, add=[grid.alice.tid])
    assert collect(grid, notify, 65) == []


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
        assert mail.is_empty()
        assert grid.call("reservation_get", reservation_id=1, status=True).status.requests == 1
