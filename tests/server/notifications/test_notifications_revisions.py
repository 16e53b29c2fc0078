"""Those for whom a revision waits are notified of it, and its customer of what became of it."""

from support.money import DAY, set_prices
from support.notifying import GRID
from support.sites import Website, offer_gateway, site
from support.steps.mailed_revisions import grid, mail, notify, running, titles

__all__ = ["grid", "mail", "notify", "running"]

PAYMENT = "Amount: 2.00 EUR, to frank.3bot\nAccount: first bank\nReference: order 1 revision 2\n"


def with_bob(grid):
    """What makes bob a co-signer."""
    return {"signing_request_provision": {"signers": [grid.bob.tid, grid.carol.tid], "quorum_min": 2}}


def test_a_co_signer_is_told_the_plan_without_values_and_the_customer_that_it_runs(grid, running, notify):
    app = running(**with_bob(grid))
    app.change(app.edited(4, flist="docker://registry.example/web:2", environment={"MODE": "hunter2"}))
    (text,) = notify()
    assert text.startswith("Order 1 (app): Agree that the customer changes it\n")
    assert "- change container web: image registry.example/web:1 → registry.example/web:2; environment MODE\n" in text
    assert "hunter2" not in text
    assert text.endswith(f"{GRID}/reservations/1/sign?purpose=change&as={grid.bob.tid}&revision=2")
    for person in (grid.bob, grid.carol):
        app.answer("change", person)
    assert notify() == []
    app.work()
    assert titles(notify()) == ["Order 1 (app): Revision 2 runs"]
    assert notify() == []


def test_a_customer_hears_that_a_co_signed_stop_has_stopped_her_app(grid, running, notify):
    app = running(**with_bob(grid))
    draft = app.draft()
    for options in draft["options"][1:]:
        options["stopped"] = True
    app.change(draft)
    (text,) = notify()
    assert "- change container web: it stops" in text
    for person in (grid.bob, grid.carol):
        app.answer("change", person)
    app.work(stopped=True)
    assert titles(notify()) == ["Order 1 (app): It is stopped, as revision 2"]


def test_a_revision_that_replaces_another_is_told_with_the_data_that_it_deletes(grid, running, notify):
    app = running(**with_bob(grid))
    app.change(app.edited(4, entrypoint="serve"))
    notify()
    app.change(app.without(2, 3, delete_data=[2]))
    (text,) = notify()
    assert "Revision 3:\n" in text
    assert "It deletes the data of volume data.\n" in text
    assert notify() == []


def test_customer_and_farmer_get_the_payment_of_the_added_capacity_alone(grid, running, notify):
    app = running()
    app.change(app.edited(2, size=30))
    texts = notify()
    assert titles(texts) == [
        "Order 1 (app): Pay the farmers",
        "Order 1 (app): Confirm the payment of the customer for more capacity",
    ]
    assert [(PAYMENT in text, text.count("Amount:")) for text in texts] == [(True, 1), (True, 1)]
    app.change(app.edited(2, size=40))
    assert ["Reference: order 1 revision 3\n" in text for text in notify()] == [True, True]
    app.answer("change-paid", grid.frank)
    app.work()
    assert titles(notify()) == ["Order 1 (app): Revision 3 runs"]


def test_no_message_about_free_capacity_speaks_of_paying(grid, running, notify):
    set_prices(grid, hru=0)
    app = running()
    app.change(app.edited(2, size=30))
    texts = notify()
    app.answer("decline", grid.frank)
    texts += notify()
    assert titles(texts) == [
        "Order 1 (app): Accept that the customer uses more capacity",
        "Order 1 (app): Revision 2 was declined",
    ]
    assert not [text for text in texts if "pay" in text.lower() or "paid" in text.partition("https:")[0].lower()]


def test_a_declined_revision_is_not_taken_for_a_declined_extension(grid, running, notify):
    app = running()
    app.change(app.edited(2, size=30))
    app.answer("decline", grid.frank, reason="no disks left")
    (text,) = notify()
    assert text.startswith("Order 1 (app): Revision 2 was declined\n")
    assert ("no disks left" in text, "farmer to confirm" in text) == (True, True)
    grid.answer("extend", app.reservation, grid.alice, until=grid.clock.now + 40 * DAY)
    grid.answer("decline", app.reservation, grid.frank)
    assert titles(notify()) == ["Order 1 (app): The extension was declined"]


def test_money_for_a_replaced_revision_is_returned_with_its_own_reference(grid, running, notify):
    app = running()
    app.change(app.edited(2, size=30))
    app.change(app.draft())
    app.answer("change-paid", grid.frank, number=2)
    texts = notify()
    assert titles(texts) == [
        "Order 1 (app): Get your payment back",
        "Order 1 (app): Return the payment of the customer",
    ]
    assert [(text.count("Amount:"), "Reference: order 1 revision 2\n" in text) for text in texts] == [(1, True)] * 2


def test_capacity_on_credit_is_told_with_its_payment_also_after_the_next_revision(grid, running, notify):
    app = running()
    grid.call("farms_accept", farm_id=1, add=[grid.alice.tid])
    app.change(app.edited(2, size=30))
    app.change(app.edited(4, entrypoint="serve"))
    (text,) = notify()
    assert (titles([text]), PAYMENT in text) == (["Order 1 (app): Pay for the resources that revision 2 added"], True)
    app.work()
    assert notify() == []


def test_a_customer_hears_that_a_container_went_back_but_not_what_it_wrote(running, notify):
    app = running()
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    app.work(message="it ended with code 1: password hunter2", reverted=True)
    (text,) = notify()
    assert text.startswith("Order 1 (app): Look at what went back")
    assert ("Data is not rolled back." in text, "hunter2" in text) == (True, False)


def test_ten_deployments_that_need_nobody_are_no_message(running, notify):
    app, texts = running(), []
    for version in range(2, 12):
        app.change(app.edited(4, flist=f"docker://registry.example/web:{version}"))
        texts += notify()
        app.work()
        texts += notify()
    assert texts == []


def test_a_customer_hears_where_it_runs_and_before_its_end_how_to_copy_its_data(grid, notify):
    offer_gateway(grid, grid.south)
    grid.subscribe(grid.alice)
    app = Website(grid, site(grid))
    (text,) = notify()
    assert text.startswith("Order 1 (app): It runs\n")
    assert "\nPublic name: https://choir.gw.example\n" in text
    grid.clock.now = app.status().ends - DAY
    for machine in (grid.north, grid.south):
        grid.call("workloads_list", node_id=machine.node_id)
    (text,) = notify()
    login = f"--role user:{grid.alice.tid} --login ./KEY-FILE --connect {GRID}"
    assert f"\nworkloadmanager workload export 1/SERVICE FOLDER data.tar {login}\n" in text
