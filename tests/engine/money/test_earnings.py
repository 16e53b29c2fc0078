"""What farms have earned, by month and by payment."""

import io

import pytest
from support.money import DAY, disks, second_node, set_prices
from support.world import OPERATOR, STRANGER, node, user

import workloadmanager
from workloadmanager.bcdb import copy_store
from workloadmanager.engine import drop_derived_documents
from workloadmanager.engine.transactions._reading import catch_up
from workloadmanager.errors import PermissionDenied, Unavailable


@pytest.fixture(autouse=True)
def _prices(new_world):
    set_prices(new_world)


def pay_one_euro(world):
    return world.bring("deploy", disks(world, {world.north: 10}))


def months(new_world, **arguments):
    found = new_world.call("farms_earnings", farm_id=1, **arguments).months
    return [(each.month, each.payments, each.received, each.returned, each.earned, each.owed) for each in found]


def test_a_month_earns_what_was_confirmed_in_it_minus_what_went_back_in_it(new_world):
    """The clock of tests begins on 15 January 2027."""
    first, second = (
        new_world.bring("deploy", disks(new_world, {new_world.north: size}, days=60)) for size in (100, 50)
    )
    new_world.bring("pay", disks(new_world, {new_world.north: 1000}))
    new_world.clock.now += 30 * DAY
    new_world.extend(second, new_world.status(second).ends + 30 * DAY, new_world.frank)
    new_world.call("sign_delete", caller=OPERATOR, reservation_id=first.id)
    february = ("2027-02", 1, "5.00", "0.00", "5.00", "0.00")
    assert months(new_world) == [("2027-01", 2, "30.00", "0.00", "30.00", "10.00"), february]
    new_world.call("payment_returned", reservation_id=first.id, tid=new_world.frank.tid)
    february = ("2027-02", 1, "5.00", "10.00", "-5.00", "0.00")
    assert months(new_world) == [("2027-01", 2, "30.00", "0.00", "30.00", "0.00"), february]
    assert months(new_world, since=new_world.clock.now) == [february]
    assert [each[0] for each in months(new_world, until=new_world.clock.now)] == ["2027-01"]


def test_payments_are_listed_in_pages_also_for_nodes_that_are_gone(new_world):
    orders = [new_world.bring("deploy", disks(new_world, {new_world.north: 10})) for _ in range(3)]
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    pages = [new_world.call("farms_earnings", farm_id=1, limit=2, cursor=cursor) for cursor in (0, orders[1].id + 1)]
    assert [[each.reference for each in page.payments] for page in pages] == [["order 1", "order 2"], ["order 3"]]
    assert (pages[1].payments[0].customer, pages[1].months[0].received) == ("alice.3bot", "3.00")


def test_earnings_read_only_the_reservations_that_they_list(new_world, decoded):
    first, _, _ = [new_world.bring("deploy", disks(new_world, {new_world.north: 10})) for _ in range(3)]
    new_world.bring("deploy", disks(new_world, {new_world.north: 10}))
    new_world.bring("deploy", disks(new_world, {new_world.south: 10}))
    decoded.clear()
    assert months(new_world, limit=1)[0][:3] == ("2027-01", 4, "4.00")
    assert decoded == [first.id]


def test_earnings_stay_right_when_the_indexes_are_rebuilt(new_world):
    new_world.bring("deploy", disks(new_world, {new_world.north: 10}))
    assert months(new_world)[0][:3] == ("2027-01", 1, "1.00")
    new_world.bring("deploy", disks(new_world, {new_world.north: 10}))
    new_world.manager.store.rebuild()
    assert months(new_world)[0][:3] == ("2027-01", 2, "2.00")


def test_a_payment_on_credit_leaves_its_month_for_the_one_in_which_it_is_confirmed(new_world):
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    one = new_world.register_signed(disks(new_world, {new_world.north: 10}, days=60, signing_request_provision={}))
    assert months(new_world) == [("2027-01", 0, "0.00", "0.00", "0.00", "0.00")]
    new_world.clock.now += 30 * DAY
    new_world.sign(one, "farmer", new_world.frank)
    assert months(new_world) == [("2027-02", 1, "2.00", "0.00", "2.00", "0.00")]


def test_only_its_farmer_and_the_operator_read_the_earnings_of_a_farm(new_world):
    new_world.bring("deploy", disks(new_world, {new_world.north: 10}))
    for caller in (user(new_world.alice), user(new_world.grace), node(new_world.north), STRANGER):
        assert new_world.refused("farms_earnings", caller=caller, farm_id=1).kind == PermissionDenied.kind
    assert len(months(new_world, caller=user(new_world.frank))) == 1
    new_world.call("farms_edit", farm_id=1, farmer_tid=new_world.grace.tid)
    assert (months(new_world, caller=user(new_world.grace)), len(months(new_world))) == ([], 1)


@pytest.mark.parametrize(
    ("period", "expected"),
    [
        ({"since": "2027-02-01"}, {"2027-02": 3, "2027-03": 1}),
        ({"since": "2027-02-01", "until": "2027-03-01"}, {"2027-02": 3}),
        ({"since": "2027-02-10"}, {"2027-02": 2, "2027-03": 1}),
        ({"until": "2027-02-10"}, {"2027-01": 2, "2027-02": 1}),
        ({"since": "2027-02-10", "until": "2027-02-20"}, {"2027-02": 1}),
        ({"since": "2027-02-20", "until": "2027-02-10"}, {}),
        ({"since": "2026-12-24", "until": "2027-02-01"}, {"2027-01": 2}),
    ],
)
def test_a_period_can_begin_and_end_inside_a_month(new_world, period, expected):
    """There is a payment every ten days, from 15 January on."""
    for _ in range(6):
        pay_one_euro(new_world)
        new_world.clock.now += 10 * DAY
    earnings = new_world.call("farms_earnings", farm_id=1, **period)
    assert {each.month: each.payments for each in earnings.months} == expected
    assert [each.received for each in earnings.months] == [f"{number}.00" for number in expected.values()]
    assert len(earnings.payments) == sum(expected.values())


def test_an_order_at_two_farms_counts_for_each_with_its_own_part(new_world):
    """Their ids begin with the same digit."""
    for number in range(4, 11):
        new_world.manager.directory.add_farm(name=f"farm-{number}", farmer_tid=new_world.frank.tid)
    set_prices(new_world, farm_id=10)
    new_world.bring("deploy", disks(new_world, {new_world.north: 10, second_node(new_world, farm_id=10): 20}))
    for farm_id, amount in {1: "1.00", 10: "2.00"}.items():
        earnings = new_world.call("farms_earnings", farm_id=farm_id)
        assert [each.received for each in earnings.months] == [each.amount for each in earnings.payments] == [amount]


@pytest.mark.long
def test_each_payment_counts_once_if_it_changes_while_the_earnings_are_rebuilt(new_world, decoded):
    """A server rebuilds 250 reservations at a time."""
    orders = [pay_one_euro(new_world) for _ in range(260)]
    new_world.manager.store.write(drop_derived_documents)
    catch_up(new_world.manager._runtime.context)
    for order in (orders[0], orders[-1]):
        new_world.call("sign_delete", caller=OPERATOR, reservation_id=order.id)
    pay_one_euro(new_world)
    decoded.clear()
    assert months(new_world, limit=1) == [("2027-01", 261, "261.00", "0.00", "261.00", "2.00")]
    assert decoded == [*range(251, 262), 1]
    assert len(new_world.call("farms_earnings", farm_id=1).payments) == 261


def test_earnings_that_have_to_be_rebuilt_can_be_read_while_the_disk_is_full(new_world, monkeypatch):
    def refuse(*_arguments, **_options):
        raise Unavailable("the disk is full")

    pay_one_euro(new_world)
    before = new_world.call("farms_earnings", farm_id=1)
    new_world.manager.store.write(drop_derived_documents)
    with monkeypatch.context() as patch:
        patch.setattr(new_world.manager.store, "write", refuse)
        assert new_world.call("farms_earnings", farm_id=1) == before


def test_an_import_corrects_what_an_earlier_version_did_not_post(new_world, monkeypatch):
    order = pay_one_euro(new_world)
    with monkeypatch.context() as patch:
        patch.setattr("workloadmanager.engine.indexes._updates.update_ledger", lambda *_: None)
        new_world.call("sign_delete", caller=OPERATOR, reservation_id=order.id)
        pay_one_euro(new_world)
    archive = io.BytesIO()
    new_world.manager.store.export(archive)
    with workloadmanager.start(":memory:", clock=new_world.clock, packages=None) as manager:
        manager.store.load(io.BytesIO(archive.getvalue()))
        assert [(each.received, each.owed) for each in manager.farms_earnings(farm_id=1).months] == [("2.00", "1.00")]


def test_a_second_copy_has_the_earnings_even_if_its_source_was_just_rebuilt(new_world):
    source = new_world.manager.store
    with workloadmanager.start(":memory:", clock=new_world.clock, packages=None) as manager:
        for received in ("1.00", "2.00"):
            pay_one_euro(new_world)
            source.write(drop_derived_documents)
            copy_store(source, manager.store)
            assert [each.received for each in manager.farms_earnings(farm_id=1).months] == [received]
