"""What orders cost: the prices of farms, in the text that customers sign, and for extensions."""

import json

import pytest

from workloadmanager.errors import InputError

DAY = 86400
PRICES = {"currency": "EUR", "cru": 3, "mru": 2, "hru": 0.05, "sru": 0.1}


@pytest.fixture
def priced(new_world):
    """A world in which a farm of each farmer has prices, and the second farm of the first one has none."""
    for farm_id, currency in ((1, "EUR"), (2, "USD")):  # the farms of north and south
        new_world.call(
            "farms_edit",
            farm_id=farm_id,
            resource_prices=[{**PRICES, "currency": currency}, {"currency": "TFT", "cru": 1}],
            wallet_addresses=[f"IBAN of {currency}", "cash"],
        )
    return new_world


def order(new_world, *machines, days=30, **changes):
    """An order of a disk of 10 GiB at each machine."""
    disks = [{"workload_id": number, "node_id": each.node_id, "size": 10} for number, each in enumerate(machines, 1)]
    return new_world.order(**{"volumes": disks, "expiration_reservation": new_world.clock.now + days * DAY, **changes})


def amounts(prices):
    return [f"{each.amount} {each.currency}" for each in prices]


@pytest.mark.parametrize(
    ("disk", "days", "amount"),
    [
        ({"size": 10}, 30, "0.50"),
        ({"size": 10, "type": "SSD"}, 30, "1.00"),
        ({"size": 10}, 1, "0.02"),
        ({"size": 1000, "type": "SSD"}, 45, "150.00"),
    ],
)
def test_the_price_follows_from_what_is_reserved_and_for_how_long(priced, disk, days, amount):
    data = order(priced, days=days, volumes=[{"workload_id": 1, "node_id": priced.north.node_id, **disk}])
    assert amounts(priced.status(priced.register(data)).prices) == [f"{amount} EUR"]


def test_everything_but_networks_costs_something(priced):
    """A container and a disk at the one farm; a namespace and a machine with two GiB and a disk at the other one."""
    data = priced.every_kind(expiration_reservation=priced.clock.now + 30 * DAY)
    assert amounts(priced.status(priced.register(data)).prices) == ["5.50 EUR", "12.25 USD"]


def test_each_farm_has_its_own_price_and_account(priced):
    one = priced.register(order(priced, priced.north, priced.south, priced.named))
    first, second = priced.status(one).prices
    assert amounts([first, second]) == ["0.50 EUR", "0.50 USD"]
    assert (first.farmer_tid, second.farmer_tid) == (priced.frank.tid, priced.grace.tid)
    assert (first.account, first.reference) == ("IBAN of EUR", f"order {one.id}")


def test_free_nodes_and_farms_without_prices_cost_nothing(priced):
    priced.call("nodes_set_free_to_use", node_id=priced.north.node_id, free_to_use=True)
    one = priced.register(order(priced, priced.north, priced.named))
    assert priced.status(one).prices == []
    assert "prices" not in json.loads(one.json)


def test_the_customer_signs_the_prices(priced):
    one = priced.register(order(priced, priced.north))
    (price,) = json.loads(one.json)["prices"]
    assert price == {"farm": 1, "amount": "0.50", "currency": "EUR", "account": "IBAN of EUR"}
    assert priced.sign(one, "customer", priced.alice).next_action == "sign"


def test_a_dry_run_shows_the_prices_and_the_text_can_be_sent_back(priced):
    data = order(priced, priced.north)
    reservation = {"customer_tid": priced.alice.tid, "data_reservation": data}
    tried = priced.call("reservation_register", reservation=reservation, dry_run=True)
    assert priced.register_signed(json.loads(tried.json)).next_action == "sign"


def test_a_reservation_of_an_older_program_is_taken_and_has_the_price_of_the_moment(priced):
    one = priced.register_signed(order(priced, priced.north))
    assert amounts(priced.status(one).prices) == ["0.50 EUR"]
    assert "prices" not in json.loads(one.json)


@pytest.mark.parametrize(
    ("offer", "found"),
    [
        ({"amount": "0.49"}, "0.49 EUR"),
        ({"currency": "TFT"}, "0.50 TFT"),
        ({"amount": "NaN"}, "NaN EUR"),
        ({"amount": ["1"]}, "['1'] EUR"),
        ({"farm": 77}, "nothing"),
        ({"farm": []}, "nothing"),
        ([None], "nothing"),
        ("free", "nothing"),
    ],
)
def test_a_signed_price_below_the_present_one_is_refused(priced, offer, found):
    prices = [{"farm": 1, "amount": "0.50", "currency": "EUR", **offer}] if isinstance(offer, dict) else offer
    with pytest.raises(InputError) as caught:
        priced.register_signed({**order(priced, priced.north), "prices": prices})
    assert str(caught.value).endswith(f"farm 1 asks for 0.50 EUR now, and the order offers {found}")


def test_a_repeated_reservation_is_found_after_the_price_has_risen(priced):
    sent = order(priced, priced.north) | {"prices": [{"farm": 1, "amount": "0.50", "currency": "EUR"}]}
    one = priced.register_signed(sent)
    priced.call("farms_edit", farm_id=1, resource_prices=[{**PRICES, "hru": 7}])
    assert priced.register_signed(sent).id == one.id
    assert amounts(priced.status(one).prices) == ["0.50 EUR"]


def test_an_extension_costs_the_same_for_each_day(priced):
    one = priced.bring("deploy", order(priced, priced.north, priced.south))
    until = one.data_reservation.expiration_reservation + 60 * DAY
    reply = priced.call("reservation_get", reservation_id=one.id, status=True, until=until)
    assert amounts(reply.status.added) == ["1.00 EUR", "1.00 USD"]
    assert priced.status(one).added == []
    priced.extend(one, until)
    assert amounts(priced.status(one).added) == ["1.00 EUR", "1.00 USD"]
    priced.answer("extend-paid", one, priced.frank, until=until)
    assert amounts(priced.status(one).added) == ["1.00 USD"]
    priced.answer("decline", one, priced.grace)
    assert priced.status(one).added == []


def test_added_time_is_not_rounded_twice(priced):
    """A day costs 1.7 cents, and 30 days 50."""
    one = priced.bring("deploy", order(priced, priced.north, days=1))
    assert amounts(priced.status(one).prices) == ["0.02 EUR"]
    priced.extend(one, one.data_reservation.expiration_reservation + 30 * DAY)
    assert amounts(priced.status(one).added) == ["0.50 EUR"]


def test_a_payment_to_return_has_its_amount(priced):
    """A farmer is paid for the order, and for an extension of an order that is deleted before its first end."""
    one = priced.bring("deploy", order(priced, priced.north))
    until = one.data_reservation.expiration_reservation + 60 * DAY
    priced.extend(one, until, priced.frank)
    priced.sign(one, "delete", priced.bob, priced.carol)
    assert [each.amount for each in priced.status(one).refunds] == ["1.00 EUR"]
    late = priced.bring("invalid", order(priced, priced.south))
    priced.sign(late, "farmer", priced.grace)
    assert [each.amount for each in priced.status(late).refunds] == ["0.50 USD"]


def test_absurd_prices_stop_nobody(priced):
    priced.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "hru": 1.7e308}])
    (price,) = priced.status(priced.register(order(priced, priced.north))).prices
    assert price.amount == f"17{'0' * 308}.00"


def test_a_farm_keeps_what_is_not_given_and_can_be_free_again(priced):
    farm = priced.call("farms_edit", farm_id=1, name="cheap")
    assert (len(farm.resource_prices), len(farm.wallet_addresses)) == (2, 2)
    farm = priced.call("farms_edit", farm_id=1, resource_prices=[])
    assert (farm.resource_prices, len(farm.wallet_addresses)) == ([], 2)


@pytest.mark.parametrize(
    ("values", "path"),
    [
        ({"resource_prices": [{"cru": -1}]}, "resource_prices[0].cru"),
        ({"resource_prices": [{"currency": "XYZ"}]}, "resource_prices[0].currency"),
        ({"resource_prices": [{}, {}]}, "resource_prices[1]"),
        ({"wallet_addresses": ["x" * 256]}, "wallet_addresses[0]"),
    ],
)
def test_invalid_prices_and_accounts_are_refused(priced, values, path):
    refusal = priced.refused("farms_edit", farm_id=1, **values)
    assert (refusal.kind, refusal.path) == (InputError.kind, path)
