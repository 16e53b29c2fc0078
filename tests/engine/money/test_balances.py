"""What prepaid balances start, and what goes back to them."""

from decimal import Decimal

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.money import DAY, balances, deposit, disks, owed, second_node, set_prices
from support.revisions import App
from support.world import OPERATOR, World

from workloadmanager.engine import check_books


def offer_balances(world, farm_id=1):
    set_prices(world, farm_id)
    world.call("farms_accept", farm_id=farm_id, prepaid=True)


def find_differences(world):
    with world.manager.store.read() as reader:
        return check_books(world.context().documents, reader)


@pytest.fixture
def world(new_world):
    offer_balances(new_world)
    yield new_world
    assert find_differences(new_world) == []


def order(world, sizes=None, customer=None, **changes):
    """Register a signed order without co-signers, by default for 10 EUR."""
    alone = {"signing_request_provision": {}, "signing_request_delete": {}}
    return world.register_signed(disks(world, sizes or {world.north: 100}, **alone, **changes), customer)


def extend(world, reservation, days=30):
    world.answer("extend", reservation, world.alice, until=world.status(reservation).ends + days * DAY)


def states(world, reservation):
    return [(each.state, each.amount) for each in world.status(reservation).payments]


def test_an_order_and_its_extension_draw_at_once_and_the_history_says_so(world):
    deposit(world, "25")
    one = order(world)
    assert (one.next_action, world.get(one).history[-1].call) == ("deploy", "accepted_as_prepaid")
    extend(world, one)
    assert (states(world, one), balances(world)) == ([("prepaid", "10.00")] * 2, ["5.00"])
    assert world.status(one).ends == world.clock.now + 60 * DAY


def test_a_balance_that_lacks_a_cent_pays_nothing_until_that_cent_arrives(world):
    deposit(world, "9.99")
    one = order(world)
    assert (states(world, one), balances(world)) == ([("due", "10.00")], ["9.99"])
    counted = deposit(world, "0.01")
    assert (counted.started, counted.balance, world.state(one)) == ([one.id], "0.00", "deploy")


def test_a_balance_pays_for_no_other_customer_and_at_no_farm_that_does_not_offer_it(world):
    deposit(world, "100")
    set_prices(world, 3)
    others = [order(world, customer=world.bob), order(world, {world.named: 100})]
    assert [each.next_action for each in others] == ["pay", "pay"]
    assert world.call("farms_accept", farm_id=3, prepaid=True).started == [others[1].id]


def test_the_buyer_of_a_farm_does_not_take_over_its_balances_and_the_seller_can_return_them(world):
    deposit(world, "100")
    world.call("farms_edit", farm_id=1, farmer_tid=world.grace.tid)
    offer_balances(world)
    assert order(world).next_action == "pay"
    assert deposit(world, "-100").balance == "0.00"


def test_a_trusted_customer_draws_first_and_then_gets_credit(world):
    world.call("farms_accept", farm_id=1, add=[world.alice.tid])
    deposit(world, "15")
    assert [states(world, order(world)) for _ in range(2)] == [[("prepaid", "10.00")], [("credit", "10.00")]]


def test_a_balance_buys_at_most_thirteen_months_and_overbooks_nothing(world):
    deposit(world, "1000")
    assert [order(world, days=days).next_action for days in (397, 398)] == ["deploy", "pay"]
    world.call("nodes_update_total_capacity", node_id=world.north.node_id, resource={"cru": 1, "mru": 1, "hru": 350})
    assert [order(world).next_action for _ in range(2)] == ["deploy", "pay"]


def test_the_free_part_of_a_prepaid_order_needs_everybody_and_counts_for_its_limits(world):
    west = second_node(world)
    world.call("nodes_set_free_to_use", node_id=west.node_id, free_to_use=True)
    deposit(world, "100")
    first, second = [order(world, {world.north: 1, west: 60}) for _ in range(2)]
    assert world.call("farms_accept", farm_id=1, everybody=True, disk=100).started == [first.id]
    assert world.state(second) == "pay"


def test_time_that_does_not_run_goes_back_at_once_and_starts_what_waits(world):
    deposit(world, "20")
    first = order(world)
    extend(world, first)
    world.clock.now += 3 * DAY
    second = order(world)
    world.sign(first, "delete", world.alice)
    assert (states(world, first), owed(world, first)) == ([("prepaid", "1.00"), ("prepaid", "0.00")], [])
    assert (world.state(second), balances(world)) == ("deploy", ["9.00"])


def test_new_money_extends_what_runs_before_it_starts_an_older_order(world):
    deposit(world, "10")
    waiting = order(world, {world.north: 110})
    running = order(world)
    extend(world, running)
    assert deposit(world, "11").started == [running.id]
    assert world.state(waiting) == "pay"


def test_orders_that_another_farmer_never_confirms_give_their_draws_back(world):
    deposit(world, "0.30")
    never = [order(world, {world.north: 1, world.south: 1}, wait=1) for _ in range(5)]
    waiting = order(world, {world.north: 2})
    assert balances(world) == ["0.00"]
    world.clock.now += DAY
    assert balances(world) == ["0.10"]
    assert [world.state(each) for each in (*never, waiting)] == ["invalid"] * 5 + ["deploy"]


def test_the_time_on_a_lost_node_goes_back(world):
    deposit(world, "10")
    one = order(world)
    world.clock.now += 12 * DAY
    world.call("nodes_remove", node_id=world.north.node_id, lost=True)
    assert (balances(world), owed(world, one)) == (["6.00"], [])


def test_a_lost_node_that_comes_back_is_paid_again_even_if_the_money_is_spent(world):
    west = second_node(world)
    deposit(world, "10")
    one = order(world)
    world.call("nodes_remove", node_id=world.north.node_id, lost=True)
    assert order(world, {west: 100}).next_action == "deploy"
    world.report(f"{one.id}-1", world.north)
    assert balances(world) == ["-10.00"]
    world.sign(one, "delete", world.alice)
    assert balances(world) == ["0.00"]


def test_a_farmer_who_confirms_a_prepaid_bill_releases_its_draw(world):
    deposit(world, "10")
    one = order(world)
    world.sign(one, "farmer", world.frank)
    assert (states(world, one), balances(world)) == ([("paid", "10.00")], ["10.00"])


def test_below_zero_drawn_time_runs_on_and_nothing_more_is_drawn(world):
    deposit(world, "30")
    one = order(world)
    assert deposit(world, "-30").balance == "-10.00"
    extend(world, one)
    assert (world.state(one), states(world, one)) == ("deploy", [("prepaid", "10.00"), ("due", "10.00")])


def test_added_capacity_is_drawn_at_once_also_if_the_farm_includes_it_in_its_prices(world):
    world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "cru": 3}])
    app = App(world)
    deposit(world, "5")
    app.change(app.edited(4, capacity={"cpu": 2, "memory": 1024}))
    app.work()
    assert (app.status().revision, balances(world)) == (2, ["2.00"])
    app.change(app.edited(4, capacity={"cpu": 2, "memory": 2048}))
    app.work()
    assert (app.status().revision, balances(world)) == (3, ["2.00"])
    app.change(app.edited(4, capacity={"cpu": 3, "memory": 2048}))
    assert (app.status().revision, deposit(world, "1").balance, app.status().revision) == (3, "0.00", 4)


def test_earnings_count_deposits_and_never_draws_and_show_what_is_held(world):
    deposit(world, "50", source="transfer 1")
    order(world)
    world.clock.now += 60
    deposit(world, "-5", source="payout")
    earnings = world.call("farms_earnings", farm_id=1)
    assert [(each.received, each.returned, each.earned) for each in earnings.months] == [("50.00", "5.00", "45.00")]
    assert (earnings.payments, earnings.held) == ([], ["35.00 EUR"])
    listed = [(each.reference, each.amount, each.returned) for each in earnings.deposits]
    assert listed == [("transfer 1", "50.00", ""), ("payout", "", "5.00")]
    assert [each.earned for each in world.call("farms_earnings", farm_id=1, since=world.clock.now).months] == ["-5.00"]


STEPS = st.tuples(st.sampled_from(["deposit", "order", "extend", "wait", "delete", "confirm"]), st.integers(1, 40))


@pytest.mark.sweep
@settings(max_examples=20)
@given(st.lists(STEPS, min_size=10, max_size=30))
def test_a_balance_is_its_deposits_less_its_draws_and_nothing_that_it_covers_waits(steps):
    with World() as world:
        offer_balances(world)
        deposited = Decimal(deposit(world, "3").balance)
        orders = []
        for step, number in steps:
            running = [each for each in orders if world.state(each) == "deploy"]
            if step == "deposit":
                deposit(world, f"{number / 7:.2f}")
                deposited += Decimal(f"{number / 7:.2f}")
            elif step == "wait":
                world.clock.now += number * 20011
            elif step == "order" or not running:
                orders.append(order(world, {world.north: number}))
            elif step == "extend":
                extend(world, running[number % len(running)], days=number % 10 + 4)
            elif step == "delete":
                world.call("sign_delete", reservation_id=running[number % len(running)].id, caller=OPERATOR)
            else:
                world.sign(running[number % len(running)], "farmer", world.frank)
            payments = [(state, Decimal(amount)) for each in orders for state, amount in states(world, each)]
            (balance,) = world.call("balances_list", customer_tid=world.alice.tid, entries=True).balances
            left = deposited - sum(amount for state, amount in payments if state == "prepaid")
            assert 0 <= left == Decimal(balance.amount) == sum(Decimal(entry.amount) for entry in balance.entries)
            assert all(amount > left for state, amount in payments if state == "due")
        assert find_differences(world) == []
