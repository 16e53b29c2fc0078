"""The pages that extend an app or confirm a refund say what else depends on that."""

from support.backups import BackedUpApp
from support.money import DAY, disks, owed, second_node, set_prices
from support.relatives import add_store, replace

from ..change.steps import submit

__all__ = ["submit"]

APP = "/reservations/1"


def ask_for_a_year(app):
    return f"{APP}/sign?purpose=extend&as={app.world.alice.tid}&until={app.status().ends + 365 * DAY}"


def test_a_store_that_ends_first_is_named_before_and_after_the_extension(new_world, submit):
    app = BackedUpApp(new_world)
    add_store(new_world, days=30)
    warning = "Its store vault (reservation 2) ends first"
    assert warning not in submit(APP)
    assert warning in submit(ask_for_a_year(app))
    new_world.answer("extend", app.reservation, new_world.alice, until=app.status().ends + 365 * DAY)
    assert warning in submit(APP)


def test_the_pages_that_extend_a_replaced_app_name_its_successor(new_world, submit):
    app = BackedUpApp(new_world)
    replace(app)
    for path in (f"{APP}/extend", ask_for_a_year(app)):
        assert "Reservation 2 has replaced it: extend that one" in submit(path)


def test_a_refund_that_has_grown_since_the_page_was_read_is_not_confirmed(new_world, submit):
    set_prices(new_world)
    west = second_node(new_world)
    running = new_world.bring("deploy", disks(new_world, {new_world.north: 100, west: 200}))
    path = f"{APP}/returned?from={new_world.frank.tid}"
    new_world.call("nodes_remove", node_id=west.node_id, lost=True)
    assert 'name="amount" value="20.00 EUR"' in submit(path).response.text
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    assert "has a refund of 30.00 EUR now" in submit(path, {"id": "1", "amount": "20.00 EUR"})
    assert owed(new_world, running) == ["30.00 EUR"]
