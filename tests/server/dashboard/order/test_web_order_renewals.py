"""An order from the dashboard renews itself from a balance, unless its customer types how long it runs."""

from support.money import FOREVER, deposit

from .steps import IMAGE, grid, order, send

__all__ = ["grid", "order", "send"]

AT_NORTH = {**IMAGE, "farm": "1"}


def test_the_review_says_that_it_renews_itself_and_the_signed_order_does(grid, send, order, new_server):
    assert "renews itself by 30 days" not in send(AT_NORTH)
    grid.call("farms_accept", farm_id=1, prepaid=True)
    deposit(grid, "100")
    assert "If your balance pays for it, it renews itself by 30 days" in send(AT_NORTH)
    assert "renews itself by 30 days" not in send(AT_NORTH, time="30")
    made, _ = order(AT_NORTH)
    grid.sign(made, "customer", grid.alice)
    assert grid.status(made).renewal.until == FOREVER
    assert "It renews itself while the balance lasts" in new_server("GET", f"/reservations/{made.id}").text
