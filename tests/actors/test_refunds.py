"""Who ends paid time owes the price of what did not run: no more, and no less."""

from decimal import Decimal

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.money import DAY, books, disks, owed, second_node, set_prices
from world import GUEST, OPERATOR, World, node, user

from workloadmanager.errors import Conflict


@pytest.fixture
def west(own):
    """A second node in the farm of north, where 100 GiB cost 10 EUR for 30 days."""
    set_prices(own)
    return second_node(own)


@pytest.fixture
def running(own, west):
    """An order of 30 days, for 10 EUR on north and 20 EUR on west."""
    return own.bring("deploy", disks(own, {own.north: 100, west: 200}))


def after(own, days):
    own.clock.now += days * DAY


def lose(own, machine):
    own.call("nodes_remove", node_id=machine.node_id, lost=True)


def get_back(own, reservation):
    own.call("payment_returned", reservation_id=reservation.id, tid=own.frank.tid)


def delete_as_operator(own, reservation):
    own.call("sign_delete", caller=OPERATOR, reservation_id=reservation.id)


def test_what_runs_to_its_end_is_used_up_day_by_day(own, running):
    assert books(own, running) == [{"remaining": "30.00"}]
    after(own, 12)
    assert books(own, running) == [{"ran": "12.00", "remaining": "18.00"}]
    after(own, 40)
    assert (books(own, running), owed(own, running)) == ([{"ran": "30.00"}], [])


def test_the_rest_is_owed_if_the_operator_deletes(own, running, west):
    after(own, 12)
    delete_as_operator(own, running)
    own.gone(f"{running.id}-1", own.north)
    own.gone(f"{running.id}-2", west)
    after(own, 100)
    (refund,) = own.status(running).refunds
    assert (refund.amount, refund.reason) == ("18.00 EUR", "the operator deleted it")
    asked = {(each.name, each.does) for each in own.call("reservations_attention").actors}
    assert asked == {("frank.3bot", "refund"), ("alice.3bot", "payment_returned")}
    get_back(own, running)
    assert books(own, running) == [{"ran": "12.00", "returned": "18.00"}]
    assert own.call("reservations_attention").actors == []


@pytest.mark.parametrize(("who", "parts"), [("operator", ("0.00", "18.00")), ("signers", ("18.00", "0.00"))])
def test_the_status_can_say_what_a_deletion_would_do_to_the_money(own, running, who, parts):
    after(own, 12)
    (payment,) = own.call("reservation_get", reservation_id=running.id, status=True, deleted_by=who).status.payments
    assert ((payment.forfeited, payment.owed), own.state(running)) == (parts, "deploy")


def test_one_signature_for_the_deletion_does_not_make_it_the_customers(own, running):
    own.sign(running, "delete", own.bob)
    delete_as_operator(own, running)
    assert owed(own, running) == ["30.00 EUR"]


def test_a_customer_who_deletes_gives_up_the_time_that_has_begun(own, running):
    own.extend(running, own.status(running).ends + 10 * DAY, own.frank)
    after(own, 12)
    own.sign(running, "delete", own.bob, own.carol)
    assert books(own, running) == [{"ran": "12.00", "forfeited": "18.00"}, {"owed": "10.00"}]


@pytest.mark.parametrize(("days", "amount"), [(0, "20.00 EUR"), (15, "10.00 EUR"), (29, "0.67 EUR")])
def test_a_lost_node_costs_the_farmer_its_own_share_of_the_rest(own, running, west, days, amount):
    after(own, days)
    lose(own, west)
    assert owed(own, running) == [amount]


def test_a_payment_can_be_paid_back_in_several_parts(own, running, west):
    after(own, 15)
    lose(own, west)
    get_back(own, running)
    assert books(own, running) == [{"ran": "15.00", "remaining": "5.00", "returned": "10.00"}]
    after(own, 9)
    delete_as_operator(own, running)
    assert books(own, running) == [{"ran": "18.00", "owed": "2.00", "returned": "10.00"}]
    get_back(own, running)
    get_back(own, running)
    assert books(own, running) == [{"ran": "18.00", "returned": "12.00"}]


def test_what_is_owed_for_a_lost_node_stays_owed_once_the_customer_has_deleted(own, running, west):
    after(own, 15)
    lose(own, west)
    after(own, 3)
    own.sign(running, "delete", own.bob, own.carol)
    own.call("workloads_list", caller=node(west))
    assert books(own, running) == [{"ran": "16.00", "forfeited": "4.00", "owed": "10.00"}]


def test_a_node_that_is_lost_after_the_deletion_owes_nothing_though_the_clock_was_set_back(own, running, west):
    after(own, 3)
    own.sign(running, "delete", own.bob, own.carol)
    after(own, -1)
    lose(own, west)
    assert owed(own, running) == []


def test_an_extension_does_not_charge_for_a_lost_node(own, running, west):
    lose(own, west)
    until = own.status(running).ends + 30 * DAY
    quoted = own.call("reservation_get", reservation_id=running.id, status=True, until=until).status.added
    own.extend(running, until)
    assert [each.amount for each in (*quoted, *own.status(running).added)] == ["10.00", "10.00"]
    own.answer("extend-paid", running, own.frank, until=until)
    assert books(own, running)[1] == {"remaining": "10.00"}


def test_a_node_that_is_lost_after_the_request_changes_the_refund_and_not_the_price(own, running, west):
    """The customer may have sent the money already."""
    until = own.status(running).ends + 30 * DAY
    own.extend(running, until)
    lose(own, west)
    assert [each.amount for each in own.status(running).added] == ["30.00"]
    own.answer("extend-paid", running, own.frank, until=until)
    assert books(own, running)[1] == {"remaining": "10.00", "owed": "20.00"}


def test_an_extension_has_a_price_at_a_farmer_whose_only_node_comes_back(own, west):
    running = own.bring("deploy", disks(own, {west: 100, own.south: 1}))
    lose(own, west)
    own.extend(running, own.status(running).ends + 30 * DAY)
    own.call("workloads_list", caller=node(west))
    assert [each.amount for each in own.status(running).added] == ["10.00"]


def test_nothing_of_a_payment_runs_while_the_order_waits_for_another_farmer(own, west):
    waiting = own.bring("pay", disks(own, {west: 100, own.south: 1}))
    own.sign(waiting, "farmer", own.frank)
    after(own, 5)
    assert books(own, waiting)[0] == {"remaining": "10.00"}


def test_an_order_with_only_lost_nodes_cannot_be_extended(own, running, west):
    lose(own, west)
    lose(own, own.north)
    with pytest.raises(Conflict, match="are lost; order it again"):
        own.extend(running, own.status(running).ends + DAY)


def test_money_for_a_replaced_request_is_owed_as_it_was_asked_for(own, running):
    end = own.status(running).ends
    own.extend(running, end + 10 * DAY)
    own.extend(running, end + 60 * DAY, own.frank)
    own.answer("extend-paid", running, own.frank, until=end + 10 * DAY, number=1)
    assert books(own, running)[1:] == [{"owed": "10.00"}, {"remaining": "60.00"}]
    assert own.status(running).ends == end + 60 * DAY


def test_nothing_is_owed_for_what_is_free(own):
    set_prices(own, hru=0)
    running = own.bring("deploy")
    delete_as_operator(own, running)
    assert owed(own, running) == []


@pytest.mark.parametrize("who", ["guest", "operator", "farmer"])
def test_a_poll_of_somebody_else_does_not_bring_a_lost_node_back(own, running, west, who):
    lose(own, west)
    caller = {"guest": GUEST, "operator": OPERATOR, "farmer": user(own.frank)}[who]
    own.call("workloads_list", caller=caller, node_id=west.node_id)
    assert owed(own, running) == ["20.00 EUR"]
    own.call("workloads_list", caller=node(west))
    assert owed(own, running) == []


def test_a_new_signed_result_brings_a_lost_node_back_and_a_copied_one_does_not(own, running, west):
    def report(message):
        result = west.result(message=message)
        own.call("set_workload_result", caller=GUEST, global_workload_id=f"{running.id}-2", result=result)

    report("runs")
    lose(own, west)
    report("runs")
    assert owed(own, running) == ["20.00 EUR"]
    report("runs again")
    assert owed(own, running) == []


def test_the_reservations_of_a_farm_include_those_on_its_lost_nodes(own, west):
    only_there = own.bring("deploy", disks(own, {west: 1}))
    lose(own, west)
    assert [each.id for each in own.call("reservation_list", farm_id=1).reservations] == [only_there.id]


def test_an_order_says_that_its_node_is_offline_until_it_polls_again(own):
    running = own.bring("deploy", disks(own, {own.north: 1}, days=90))
    own.polled(own.north, running)
    own.report(f"{running.id}-1", own.north)
    after(own, 20)
    status = own.status(running)
    assert (status.summary, len(status.warnings)) == ("1 of 1 ok, 1 node offline", 1)
    own.polled(own.north, running)
    own.manager.store.write(lambda _: None)  # the poll is stored in the background
    assert (own.status(running).summary, own.status(running).warnings) == ("1 of 1 ok", [])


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
