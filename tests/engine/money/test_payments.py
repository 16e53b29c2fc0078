"""What customers are asked to pay, where and with which reference; and the days that they get for it."""

import pytest
from support.money import DAY, books, disks, set_prices


@pytest.fixture(autouse=True)
def _prices(new_world):
    set_prices(new_world)


def asked(new_world, reservation):
    return [(each.state, each.amount, each.reference, each.account) for each in new_world.status(reservation).payments]


def test_each_payment_has_a_reference_of_its_own(new_world):
    set_prices(new_world, farm_id=3, account="second bank")
    one = new_world.bring("deploy", disks(new_world, {new_world.north: 100, new_world.named: 10}))
    new_world.extend(one, new_world.status(one).ends + DAY)
    new_world.extend(one, new_world.status(one).ends + 30 * DAY)
    assert asked(new_world, one) == [
        ("paid", "10.00", "order 1 farm 1", "first bank"),
        ("paid", "1.00", "order 1 farm 3", "second bank"),
        ("due", "10.00", "order 1 extension 2 farm 1", "first bank"),
        ("due", "1.00", "order 1 extension 2 farm 3", "second bank"),
    ]
    assert [each.reference for each in new_world.status(one).added] == [each[2] for each in asked(new_world, one)[2:]]


def test_payments_go_to_the_present_account(new_world):
    waiting, running = (new_world.bring(state, disks(new_world, {new_world.north: 100})) for state in ("pay", "deploy"))
    new_world.extend(running, new_world.status(running).ends + DAY)
    set_prices(new_world, account="new bank")
    assert [each.account for each in (*new_world.status(waiting).prices, *new_world.status(running).added)] == [
        "new bank"
    ] * 2
    assert asked(new_world, running)[1][3] == "new bank"


def test_the_buyer_of_a_farm_is_not_paid_for_earlier_reservations(new_world):
    waiting = new_world.bring("pay", disks(new_world, {new_world.north: 100}))
    new_world.call("farms_edit", farm_id=1, farmer_tid=new_world.mallory.tid, wallet_addresses=["the buyer's bank"])
    assert asked(new_world, waiting) == [("due", "10.00", "order 1", "first bank")]


@pytest.mark.parametrize(("waited", "moved"), [(3600, 0), (3601, 3601), (6 * DAY, 6 * DAY)])
def test_the_end_moves_by_the_time_that_a_reservation_with_a_price_waits_beyond_an_hour(new_world, waited, moved):
    one = new_world.bring("pay", disks(new_world, {new_world.north: 300}, days=8))
    new_world.clock.now += waited
    new_world.sign(one, "farmer", new_world.frank)
    end = one.data_reservation.expiration_reservation + moved
    assert (new_world.status(one).ends, new_world.get(one).reservation.json) == (end, one.json)
    new_world.clock.now = end - 1
    assert new_world.state(one) == "deploy"
    new_world.clock.now = end
    assert (new_world.state(one), books(new_world, one)) == ("delete", [{"ran": "8.00"}])


def test_an_extension_begins_at_the_moved_end(new_world):
    one = new_world.bring("pay", disks(new_world, {new_world.north: 300}))
    new_world.clock.now += 5 * DAY
    new_world.sign(one, "farmer", new_world.frank)
    new_world.extend(one, new_world.status(one).ends + 10 * DAY, new_world.frank)
    assert books(new_world, one) == [{"remaining": "30.00"}, {"remaining": "10.00"}]


def test_the_end_of_a_reservation_without_a_price_stays(new_world):
    one = new_world.bring("pay", disks(new_world, {new_world.south: 1}))
    new_world.clock.now += 5 * DAY
    new_world.sign(one, "farmer", new_world.grace)
    assert new_world.status(one).ends == one.data_reservation.expiration_reservation


@pytest.mark.parametrize("why", ["a price of 0", "free_to_use"])
def test_nobody_is_asked_to_pay_for_what_is_free(new_world, why):
    if why == "free_to_use":
        new_world.call("nodes_set_free_to_use", node_id=new_world.north.node_id, free_to_use=True)
    else:
        set_prices(new_world, hru=0)
    one = new_world.bring("pay")
    status = new_world.status(one)
    assert status.summary.startswith("waits for frank.3bot to accept")
    assert [(each.does, each.free) for each in status.tasks] == [("sign_farmer", True)]
    assert [(each.state, each.reference) for each in status.payments] == [("free", "")]
    assert new_world.call("reservations_attention", who=str(new_world.alice.tid)).actors == []


def test_at_a_farm_without_prices_the_price_is_agreed_elsewhere(new_world):
    new_world.call("farms_edit", farm_id=2, wallet_addresses=["cash"])
    assert asked(new_world, new_world.bring("pay", disks(new_world, {new_world.south: 1}))) == [
        ("due", "", "order 1", "cash")
    ]


def test_a_currency_without_cents_has_whole_amounts(new_world):
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "JPY", "hru": 10}])
    one = new_world.bring("deploy", disks(new_world, {new_world.north: 10}, days=10))
    new_world.clock.now += 3 * DAY
    assert (asked(new_world, one)[0][1], books(new_world, one)) == ("34", [{"ran": "10", "remaining": "24"}])
