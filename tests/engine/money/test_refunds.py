"""Who ends paid time owes the price of what did not run: no more, and no less."""

from decimal import Decimal

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.money import DAY, books, disks, owed, second_node, set_prices
from support.world import GUEST, OPERATOR, World, node, user

from workloadmanager.errors import Conflict


@pytest.fixture
def west(new_world):
    """A second node in the farm of north, where 100 GiB cost 10 EUR for 30 days."""
    set_prices(new_world)
    return second_node(new_world)


@pytest.fixture
def running(new_world, west):
    """An order of 30 days, for 10 EUR on north and 20 EUR on west."""
    return new_world.bring("deploy", disks(new_world, {new_world.north: 100, west: 200}))


def after(new_world, days):
    new_world.clock.now += days * DAY


def lose(new_world, machine):
    new_world.call("nodes_remove", node_id=machine.node_id, lost=True)


def get_back(new_world, reservation):
    new_world.call("payment_returned", reservation_id=reservation.id, tid=new_world.frank.tid)


def delete_as_operator(new_world, reservation):
    new_world.call("sign_delete", caller=OPERATOR, reservation_id=reservation.id)


def test_what_runs_to_its_end_is_used_up_day_by_day(new_world, running):
    assert books(new_world, running) == [{"remaining": "30.00"}]
    after(new_world, 12)
    assert books(new_world, running) == [{"ran": "12.00", "remaining": "18.00"}]
    after(new_world, 40)
    assert (books(new_world, running), owed(new_world, running)) == ([{"ran": "30.00"}], [])


def test_the_rest_is_owed_if_the_operator_deletes(new_world, running, west):
    after(new_world, 12)
    delete_as_operator(new_world, running)
    new_world.gone(f"{running.id}-1", new_world.north)
    new_world.gone(f"{running.id}-2", west)
    after(new_world, 100)
    (refund,) = new_world.status(running).refunds
    assert (refund.amount, refund.reason) == ("18.00 EUR", "the operator deleted it")
    asked = {(each.name, each.does) for each in new_world.call("reservations_attention").actors}
    assert asked == {("frank.3bot", "refund"), ("alice.3bot", "payment_returned")}
    get_back(new_world, running)
    assert books(new_world, running) == [{"ran": "12.00", "returned": "18.00"}]
    assert new_world.call("reservations_attention").actors == []


@pytest.mark.parametrize(("who", "parts"), [("operator", ("0.00", "18.00")), ("signers", ("18.00", "0.00"))])
def test_the_status_can_say_what_a_deletion_would_do_to_the_money(new_world, running, who, parts):
    after(new_world, 12)
    (payment,) = new_world.call(
        "reservation_get", reservation_id=running.id, status=True, deleted_by=who
    ).status.payments
    assert ((payment.forfeited, payment.owed), new_world.state(running)) == (parts, "deploy")


def test_one_signature_for_the_deletion_does_not_make_it_the_customers(new_world, running):
    new_world.sign(running, "delete", new_world.bob)
    delete_as_operator(new_world, running)
    assert owed(new_world, running) == ["30.00 EUR"]


def test_a_customer_who_deletes_gives_up_the_time_that_has_begun(new_world, running):
    new_world.extend(running, new_world.status(running).ends + 10 * DAY, new_world.frank)
    after(new_world, 12)
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    assert books(new_world, running) == [{"ran": "12.00", "forfeited": "18.00"}, {"owed": "10.00"}]


@pytest.mark.parametrize(("days", "amount"), [(0, "20.00 EUR"), (15, "10.00 EUR"), (29, "0.67 EUR")])
def test_a_lost_node_costs_the_farmer_its_own_share_of_the_rest(new_world, running, west, days, amount):
    after(new_world, days)
    lose(new_world, west)
    assert owed(new_world, running) == [amount]


def test_a_payment_can_be_paid_back_in_several_parts(new_world, running, west):
    after(new_world, 15)
    lose(new_world, west)
    get_back(new_world, running)
    assert books(new_world, running) == [{"ran": "15.00", "remaining": "5.00", "returned": "10.00"}]
    after(new_world, 9)
    delete_as_operator(new_world, running)
    assert books(new_world, running) == [{"ran": "18.00", "owed": "2.00", "returned": "10.00"}]
    get_back(new_world, running)
    get_back(new_world, running)
    assert books(new_world, running) == [{"ran": "18.00", "returned": "12.00"}]


def test_the_confirmation_of_one_amount_does_not_settle_a_refund_that_has_grown(new_world, running, west):
    lose(new_world, west)
    lose(new_world, new_world.north)
    refund = {"reservation_id": running.id, "tid": new_world.frank.tid}
    with pytest.raises(Conflict, match=r"has a refund of 30\.00 EUR now, not of 20\.00 EUR"):
        new_world.call("payment_returned", **refund, amount="20.00 EUR")
    new_world.call("payment_returned", **refund, amount="30.00 EUR")
    assert books(new_world, running) == [{"returned": "30.00"}]


def test_what_is_owed_for_a_lost_node_stays_owed_once_the_customer_has_deleted(new_world, running, west):
    after(new_world, 15)
    lose(new_world, west)
    after(new_world, 3)
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    new_world.call("workloads_list", caller=node(west))
    assert books(new_world, running) == [{"ran": "16.00", "forfeited": "4.00", "owed": "10.00"}]


def test_a_customer_who_deletes_before_a_dead_node_is_marked_as_lost_gets_the_same_refund(new_world, running, west):
    after(new_world, 12)
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    new_world.gone(f"{running.id}-1", new_world.north)
    after(new_world, 3)
    lose(new_world, west)
    assert books(new_world, running) == [{"ran": "12.00", "forfeited": "8.00", "owed": "10.00"}]
    assert {actor.does for actor in new_world.call("reservations_attention").actors} == {"refund", "payment_returned"}


def test_a_node_that_is_lost_after_the_operator_has_deleted_does_not_lower_the_refund(new_world, running, west):
    after(new_world, 12)
    delete_as_operator(new_world, running)
    after(new_world, 3)
    lose(new_world, west)
    assert owed(new_world, running) == ["18.00 EUR"]


def test_a_node_that_is_lost_after_it_has_deleted_owes_nothing_though_the_clock_was_set_back(new_world, running, west):
    after(new_world, 3)
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    new_world.gone(f"{running.id}-2", west)
    after(new_world, -1)
    lose(new_world, west)
    assert owed(new_world, running) == []


def test_an_extension_does_not_charge_for_a_lost_node(new_world, running, west):
    lose(new_world, west)
    until = new_world.status(running).ends + 30 * DAY
    quoted = new_world.call("reservation_get", reservation_id=running.id, status=True, until=until).status.added
    new_world.extend(running, until)
    assert [each.amount for each in (*quoted, *new_world.status(running).added)] == ["10.00", "10.00"]
    new_world.answer("extend-paid", running, new_world.frank, until=until)
    assert books(new_world, running)[1] == {"remaining": "10.00"}


def test_a_node_that_is_lost_after_the_request_changes_the_refund_and_not_the_price(new_world, running, west):
    """The customer may have sent the money already."""
    until = new_world.status(running).ends + 30 * DAY
    new_world.extend(running, until)
    lose(new_world, west)
    assert [each.amount for each in new_world.status(running).added] == ["30.00"]
    new_world.answer("extend-paid", running, new_world.frank, until=until)
    assert books(new_world, running)[1] == {"remaining": "10.00", "owed": "20.00"}


def test_an_extension_has_a_price_at_a_farmer_whose_only_node_comes_back(new_world, west):
    running = new_world.bring("deploy", disks(new_world, {west: 100, new_world.south: 1}))
    lose(new_world, west)
    new_world.extend(running, new_world.status(running).ends + 30 * DAY)
    new_world.call("workloads_list", caller=node(west))
    assert [each.amount for each in new_world.status(running).added] == ["10.00"]


def test_nothing_of_a_payment_runs_while_the_reservation_waits_for_another_farmer(new_world, west):
    waiting = new_world.bring("pay", disks(new_world, {west: 100, new_world.south: 1}))
    new_world.sign(waiting, "farmer", new_world.frank)
    after(new_world, 5)
    assert books(new_world, waiting)[0] == {"remaining": "10.00"}


def test_a_reservation_with_only_lost_nodes_cannot_be_extended(new_world, running, west):
    lose(new_world, west)
    lose(new_world, new_world.north)
    with pytest.raises(Conflict, match="are lost; order it again"):
        new_world.extend(running, new_world.status(running).ends + DAY)


def test_money_for_a_replaced_request_is_owed_as_it_was_asked_for(new_world, running):
    end = new_world.status(running).ends
    new_world.extend(running, end + 10 * DAY)
    new_world.extend(running, end + 60 * DAY, new_world.frank)
    new_world.answer("extend-paid", running, new_world.frank, until=end + 10 * DAY, number=1)
    assert books(new_world, running)[1:] == [{"owed": "10.00"}, {"remaining": "60.00"}]
    assert new_world.status(running).ends == end + 60 * DAY


def test_nothing_is_owed_for_what_is_free(new_world):
    set_prices(new_world, hru=0)
    running = new_world.bring("deploy")
    delete_as_operator(new_world, running)
    assert owed(new_world, running) == []


@pytest.mark.parametrize("who", ["guest", "operator", "farmer"])
def test_a_poll_of_somebody_else_does_not_bring_a_lost_node_back(new_world, running, west, who):
    lose(new_world, west)
    caller = {"guest": GUEST, "operator": OPERATOR, "farmer": user(new_world.frank)}[who]
    new_world.call("workloads_list", caller=caller, node_id=west.node_id)
    assert owed(new_world, running) == ["20.00 EUR"]
    new_world.call("workloads_list", caller=node(west))
    assert owed(new_world, running) == []


def test_a_new_signed_result_brings_a_lost_node_back_and_a_copied_one_does_not(new_world, running, west):
    def report(message):
        result = west.result(message=message)
        new_world.call("set_workload_result", caller=GUEST, global_workload_id=f"{running.id}-2", result=result)

    report("runs")
    lose(new_world, west)
    report("runs")
    assert owed(new_world, running) == ["20.00 EUR"]
    report("runs again")
    assert owed(new_world, running) == []


def test_the_reservations_of_a_farm_include_those_on_its_lost_nodes(new_world, west):
    only_there = new_world.bring("deploy", disks(new_world, {west: 1}))
    lose(new_world, west)
    assert [each.id for each in new_world.call("reservation_list", farm_id=1).reservations] == [only_there.id]


def test_a_reservation_says_that_its_node_is_offline_until_it_polls_again(new_world):
    running = new_world.bring("deploy", disks(new_world, {new_world.north: 1}, days=90))
    new_world.polled(new_world.north, running)
    new_world.report(f"{running.id}-1", new_world.north)
    after(new_world, 20)
    status = new_world.status(running)
    assert (status.summary, len(status.warnings)) == ("0 of 1 ok, 1 node offline", 1)
    new_world.polled(new_world.north, running)
    new_world.manager.store.write(lambda _: None)  # the poll is stored in the background
    assert (new_world.status(running).summary, new_world.status(running).warnings) == ("1 of 1 ok", [])


@pytest.mark.sweep
@settings(max_examples=25)
@given(
    sizes=st.tuples(st.integers(1, 2000), st.integers(1, 2000)),
    cents=st.integers(1, 999),
    seconds=st.lists(st.integers(0, 20 * DAY), min_size=2, max_size=2),
)
def test_a_refund_is_the_price_of_what_did_not_run_to_the_cent(sizes, cents, seconds):
    with World() as own:
        set_prices(own, hru=cents / 100)
        west = second_node(own)
        running = own.bring("deploy", disks(own, dict(zip((west, own.north), sizes, strict=True)), days=41))
        left = []
        for passed, end in zip(
            seconds, (lambda: lose(own, west), lambda: delete_as_operator(own, running)), strict=True
        ):
            own.clock.now += passed
            end()
            left.append(running.data_reservation.expiration_reservation - own.clock.now)
        exact = sum(Decimal(cents * size * each) for size, each in zip(sizes, left, strict=True)) / (3000 * DAY)
        assert abs(Decimal(books(own, running)[0].get("owed", 0)) - exact) < Decimal("0.015")
