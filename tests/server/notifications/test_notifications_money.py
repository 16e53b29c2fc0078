"""Nobody hears of a deletion by surprise, and a message about money has what one needs at the bank."""

import pytest
from support.backups import BackedUpApp, make_snapshot
from support.money import DAY, MONEY_WORDS, deposit, disks, set_prices, sign_renewals
from support.notifying import GRID, NotifiedWorld, check
from support.relatives import add_store, replace
from support.revisions import App, stall_upload
from support.steps.mailed_payments import grid, mail, notify
from support.steps.renewals import renew
from support.world import OPERATOR

import workloadmanager
from workloadmanager.actors import Request
from workloadmanager.bcdb import mark_restored

__all__ = ["grid", "mail", "notify"]


@pytest.fixture
def running(grid, notify):
    """An order of 10 EUR for 30 days that has run for 12, whose customer gets all messages."""
    grid.subscribe(grid.alice)
    order = grid.bring("deploy", disks(grid, {grid.north: 100}))
    grid.report(f"{order.id}-1", grid.north)
    assert notify() == [f"Order 1: It runs\nIt runs until 2027-02-14 08:00 UTC.\n{GRID}/reservations/1"]
    grid.clock.now += 12 * DAY
    return order


def test_the_reminder_of_a_store_names_the_apps_whose_backups_it_keeps(grid, notify):
    BackedUpApp(grid)
    add_store(grid, days=10)
    grid.subscribe(grid.alice, about=["ends"])
    grid.clock.now += 9 * DAY
    (text,) = notify()
    assert "It keeps the backups of order 1, which runs until 2027-02-14" in text


def test_nobody_is_asked_to_extend_a_replaced_app(grid, notify):
    replace(BackedUpApp(grid, grace=True))
    grid.subscribe(grid.alice, about=["ends"])
    grid.clock.now += 29 * DAY
    assert notify() == []
    grid.clock.now += DAY
    (text,) = notify()
    assert "Order 2 has replaced it, so it needs no extension" in text


def test_customer_and_farmer_get_amount_account_and_reference(grid, notify):
    for person in (grid.alice, grid.frank):
        grid.subscribe(person)
    grid.bring("pay", disks(grid, {grid.north: 100}))
    lines = "\nAmount: 10.00 EUR, to frank.3bot\nAccount: first bank\nReference: order 1\n"
    assert [lines in text for text in notify()] == [True, True]


def test_a_farmer_hears_once_that_a_restored_server_may_lack_payments(grid, notify):
    grid.subscribe(grid.frank)
    grid.call("workloads_list", node_id=grid.north.node_id)
    grid.manager.store.write(mark_restored)
    (text,) = notify()
    assert "Compare your payments" in text
    assert notify() == []


def test_a_request_that_replaces_another_is_told_with_its_own_amount(grid, running, notify):
    end = grid.status(running).ends
    for number, (days, amount) in enumerate(((3, "1.00"), (30, "10.00")), 1):
        grid.extend(running, end + days * DAY)
        (text,) = notify()
        assert f"Amount: {amount} EUR" in text
        assert f"Reference: order 1 extension {number}" in text
        assert notify() == []


def test_no_message_about_a_free_reservation_speaks_of_paying(grid, notify):
    set_prices(grid, hru=0)
    for person in (grid.alice, grid.frank):
        grid.subscribe(person)
    expires, declined, runs = (grid.bring("pay", disks(grid, {grid.north: 1}, wait=1)) for _ in range(3))
    texts = notify()
    assert [text.splitlines()[0] for text in texts] == [
        f"Order {n}: Accept the order of the customer" for n in (1, 2, 3)
    ]
    grid.answer("decline", declined, grid.frank)
    grid.sign(runs, "farmer", grid.frank)
    grid.report(f"{runs.id}-1", grid.north)
    grid.clock.now += DAY
    texts += notify()
    grid.call("sign_delete", caller=OPERATOR, reservation_id=runs.id)
    texts += notify()
    assert (grid.state(expires), len(texts)) == ("invalid", 7)
    assert not [text for text in texts if "pay" in text.lower() or "paid" in text.lower()]


def test_no_message_about_a_reservation_at_a_private_farm_speaks_of_money(grid, notify):
    grid.call("farms_edit", farm_id=1, resource_prices=[])
    grid.call("farms_accept", farm_id=1, add=[grid.frank.tid])
    grid.subscribe(grid.frank)
    own = grid.register_signed(disks(grid, {grid.north: 1}, signing_request_provision={}), grid.frank)
    grid.report(f"{own.id}-1", grid.north)
    texts = notify()
    grid.clock.now += 29 * DAY
    texts += notify()
    grid.call("sign_delete", caller=OPERATOR, reservation_id=own.id)
    texts += notify()
    assert "The operator" in texts[-1]
    assert [text for text in texts if MONEY_WORDS.search(text)] == []


def test_a_reservation_on_credit_runs_and_has_its_payment(grid, notify):
    grid.call("farms_accept", farm_id=1, add=[grid.alice.tid])
    grid.subscribe(grid.alice)
    order = grid.bring("sign", disks(grid, {grid.north: 100}))
    grid.sign(order, "provision", grid.bob, grid.carol)
    grid.report(f"{order.id}-1", grid.north)
    (text,) = notify()
    assert text.startswith("Order 1: It runs\n")
    assert "Amount: 10.00 EUR, to frank.3bot\nAccount: first bank\nReference: order 1\n" in text


def test_a_customer_hears_once_that_the_operator_deleted_it_and_what_she_gets_back(grid, running, notify, mail):
    """And the farmer what to return."""
    grid.subscribe(grid.frank)
    grid.call("sign_delete", caller=OPERATOR, reservation_id=running.id)
    customer, farmer = notify()
    assert customer.startswith("Order 1: The operator deleted it\nThe farmer owes you 6.00 EUR for order 1.\n")
    assert farmer.startswith("Order 1: Return the payment of the customer\nAmount: 6.00 EUR")
    grid.gone(f"{running.id}-1", grid.north)
    grid.manager.store.rebuild()  # now nobody knows which reservations changed
    check(grid.notifier(mail=mail.url))
    assert notify() == []


def test_a_customer_hears_that_her_signers_deleted_it_and_that_the_rest_is_gone(grid, running, notify):
    grid.sign(running, "delete", grid.bob)
    assert notify() == []
    grid.sign(running, "delete", grid.carol)
    (text,) = notify()
    assert text.startswith("Order 1: Its signers deleted it\n6.00 EUR of order 1 are not paid back")


def test_a_customer_hears_that_a_node_is_lost(grid, running, notify):  # noqa: ARG001 - the order
    grid.call("nodes_remove", node_id=grid.north.node_id, lost=True)
    (text,) = notify()
    assert text.startswith("Order 1: One of its nodes is lost, with the data on it\nThe farmer owes you 6.00 EUR")


def test_a_customer_hears_why_a_reservation_was_declined_and_how_to_get_money_back(grid, notify):
    """Also if it came and went between two looks."""
    grid.subscribe(grid.alice)
    grid.answer("decline", grid.bring("pay"), grid.frank, reason="we are closing")
    (text,) = notify()
    assert "ask the farmer to confirm" in text
    assert "we are closing" in text


def test_what_she_deletes_herself_and_what_ends_as_planned_is_no_news(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    alone = {"signing_request_delete": {"signers": [grid.alice.tid], "quorum_min": 1}}
    deleted, ends = (grid.bring("deploy", grid.order(**alone)) for _ in range(2))
    grid.sign(deleted, "delete", grid.alice)
    grid.clock.now += DAY
    assert (notify(), grid.state(ends)) == ([], "delete")


@pytest.mark.process
def test_a_deletion_by_another_server_is_told(new_database, mail):
    with NotifiedWorld(path=new_database()) as grid:
        notifier = grid.notifier(mail=mail.url)
        grid.subscribe(grid.alice, about=["ends"])
        order = grid.bring("deploy")
        check(notifier)
        with workloadmanager.start(grid.path, clock=grid.clock, packages=None) as other:
            other.actors["sign_delete"].ask(Request({"reservation_id": order.id}, OPERATOR))
        check(notifier)
        assert mail.next()[1] == f"Order {order.id}: The operator deleted it"


def test_a_farmer_hears_once_of_a_node_that_waits_for_approval(grid, notify):
    grid.subscribe(grid.frank)
    grid.call("nodes_approve", node_id="node-1", approved=False)
    link = f"{GRID}/nodes/node-1/approve"
    assert notify() == [f"Node node-1: Approve it, if it is yours\nIt gets no orders until then.\n{link}"]
    assert notify() == []


def test_a_farmer_hears_once_of_a_warning_of_her_node(grid, notify):
    grid.subscribe(grid.frank, about=["fails"])
    grid.call("nodes_offer", node_id="node-1", kinds=["volume"], warnings=["disk"])
    assert [text.splitlines()[0] for text in notify()] == ["Node node-1: Its disk is nearly full"]
    assert notify() == []


def test_the_warning_of_a_full_pool_names_its_three_largest_apps(grid, notify):
    grid.subscribe(grid.frank, about=["fails"])
    apps = [{"reservation_id": number, "name": f"app{number}", "disk": 1024 * number} for number in range(1, 5)]
    grid.call("nodes_offer", node_id="node-1", kinds=["volume"], warnings=["pool"], pool={"disk": 11_000, "apps": apps})
    (text,) = notify()
    assert text.startswith("Node node-1: Its pool is nearly full")
    assert "The largest apps: app4 with 4 GiB, app3 with 3 GiB, app2 with 2 GiB." in text


def test_a_farmer_hears_of_each_time_that_a_node_goes_offline_but_not_right_after_a_start(grid, notify, mail):
    grid.subscribe(grid.frank, about=["fails"])
    grid.bring("deploy", disks(grid, {grid.named: 1}))
    for _ in range(2):
        grid.call("workloads_list", node_id="node-1")
        grid.manager.store.write(lambda _: None)  # after the poll is stored
        assert notify() == []
        grid.clock.now += 4 * 3600
        check(grid.notifier(mail=mail.url))
        assert mail.is_empty()
        assert [text.splitlines()[0] for text in notify()] == ["Node node-1: It is offline"]
        check(grid.notifier(mail=mail.url))
        assert notify() == []


def test_a_customer_hears_once_that_her_node_is_offline_but_not_of_a_short_outage(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    grid.bring("deploy", disks(grid, {grid.named: 1}))
    grid.call("workloads_list", node_id="node-1")
    grid.manager.store.write(lambda _: None)  # after the poll is stored
    assert notify() == []
    grid.clock.now += 30 * 60
    assert notify() == []
    grid.clock.now += 30 * 60
    assert [text.splitlines()[0] for text in notify()] == ["Order 1: Its node is offline"]
    assert notify() == []


def test_a_customer_hears_once_that_another_program_has_taken_her_port(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    grid.bring("deploy", grid.every_kind())
    grid.report("1-2", grid.north, data_json='{"taken_ports": [["222/tcp", "sshd"]]}')
    (text,) = notify()
    assert "has lost its port 222/tcp, as the program sshd listens there; stop that program" in text
    assert notify() == []


def test_a_customer_hears_once_that_her_volume_is_nearly_full(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    grid.bring("deploy", disks(grid, {grid.north: 1}))
    grid.report("1-1", grid.north, data_json='{"nearly_full": "files"}')
    (text,) = notify()
    assert "Volume 1-1: nine tenths of its files are used." in text
    assert notify() == []


def test_a_customer_hears_once_that_her_node_waits_for_an_upload(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    stall_upload(grid)
    (text,) = notify()
    assert "Run workloadmanager up, to upload its code" in text
    assert notify() == []


def test_she_hears_once_that_her_app_has_expired_and_when_its_data_goes(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    app = App(grid, grace=True)
    grid.clock.now = app.status().ends
    app.work()
    (text,) = notify()
    assert "It has expired, and is stopped" in text
    assert "Extend it before 2027-02-21 08:00 UTC" in text
    assert "workload export 1/SERVICE" in text
    assert notify() == []


def test_she_hears_once_that_her_backup_is_overdue_and_again_only_after_a_good_one(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    app = BackedUpApp(grid)
    for _ in range(2):
        app.report(grid.clock.now)
        texts = notify()
        for hour in range(1, 6):
            grid.clock.now += 3600
            app.queued()  # its node is online
            app.report(failure=f"no space at hour {hour}")
            texts += notify()
        (text,) = texts
        assert "Order 1 (app): Its backup is overdue\nLast backup: 2027-01-15" in text
        assert "no space at hour 3" in text


def test_she_hears_once_that_her_repository_is_damaged_although_snapshots_go_on(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    app = BackedUpApp(grid)
    damage = "the daily check has failed: the repository is damaged"
    texts = []
    for failure in ("", "the repository cannot be reached", damage, f"{damage}; it is repaired now", ""):
        grid.clock.now += 60
        app.report(grid.clock.now, failure=failure)
        texts += notify()
    (text,) = texts
    assert "The repository of its backups is damaged" in text


def test_she_hears_once_that_the_pause_of_her_backups_nears_its_limit(grid, notify):
    grid.subscribe(grid.alice, about=["fails"])
    app = BackedUpApp(grid)
    snapshots = []
    texts = []
    for pause in (19, 21, 5, 22):
        grid.clock.now += 60
        snapshots.append(make_snapshot(grid.clock.now, pause=pause))
        app.report(snapshots=snapshots)
        texts += notify()
    (text,) = texts
    assert "Order 1 (app): Allow its backups a longer pause" in text
    assert "paused writes for 21.0 s, and one that needs more than 30 s fails" in text


def test_the_news_of_a_low_balance_names_the_stopped_apps_that_draw_on_it(grid, notify):
    grid.call("farms_accept", farm_id=1, prepaid=True)
    grid.subscribe(grid.alice)
    deposit(grid, "1.50")
    app = renew(App(grid, options=[{"workload_id": number, "stopped": True} for number in (3, 4)]))
    grid.clock.now += 10 * DAY
    (low,) = [text for text in notify() if "runs low" in text]
    assert f"Order {app.id} is stopped, and still renews itself." in low


def test_a_customer_hears_once_of_each_deposit_and_return_and_three_weeks_before_her_balance_runs_out(grid, notify):
    grid.call("farms_accept", farm_id=1, prepaid=True)
    grid.subscribe(grid.alice)
    deposit(grid, "35", source="tx 1")
    (arrived,) = notify()
    assert arrived.startswith("35.00 EUR were added to your balance")
    began = grid.clock.now
    order = grid.register_signed(disks(grid, {grid.north: 100}, signing_request_provision={}))
    grid.call("sign_renew", **sign_renewals(order, grid.alice))
    (balance,) = grid.call("balances_list").balances
    assert (balance.monthly, balance.lasts_until, balance.low) == ("10.00", began + 90 * DAY, False)

    sent = {}
    for day in range(1, 86):
        grid.clock.now = began + day * DAY
        if texts := [text for text in notify() if "balance" in text]:
            (sent[day],) = texts
    assert sorted(sent) == [69, 83]
    reference = grid.call("balances_list", customer_tid=grid.alice.tid).reference
    assert sent[69].startswith("Your balance runs low")
    assert f"Account:firstbank\nReference:{reference}" in sent[69].replace(" ", "")
    assert "Or add at least 5.00 EUR to your balance." in sent[83]

    deposit(grid, "-5")
    (returned,) = notify()
    assert returned.startswith("5.00 EUR were taken out of your balance\nIt is now 0.00 EUR.")
