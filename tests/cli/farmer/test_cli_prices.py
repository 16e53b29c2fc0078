"""Prices on the command line: farmers set them, customers see them before they sign, and how to pay."""

import json

import pytest

PRICE = "EUR:cru=3,mru=2,hru=0.05,sru=0.1"
DAY = 86400


@pytest.fixture
def order(folder, reservation):
    """The file of an order of 10 GiB of SSD for 30 days, without co-signers."""
    del reservation["data_reservation"]["signing_request_provision"]
    del reservation["data_reservation"]["expiration_provisioning"]
    (folder / "order.json").write_text(json.dumps(reservation))
    return "order.json"


@pytest.mark.parametrize(
    ("typed", "wanted"),
    [
        (PRICE, {"cru": 3, "mru": 2, "hru": 0.05, "sru": 0.1}),
        ("eur: cpu=3, memory=2,50, hdd=0,05, ssd=0,1", {"cru": 3, "mru": 2.5, "hru": 0.05, "sru": 0.1}),
        ("EUR cru=3 mru=2", {"cru": 3, "mru": 2, "hru": 0}),
        ("EUR:hru=0.005", {"hru": 0.005}),
    ],
)
@pytest.mark.usefixtures("grid")
def test_a_price_is_read_as_people_type_it(cli, typed, wanted):
    (price,) = cli("farm", "edit", "green", "--price", typed, "--json").document["resource_prices"]
    assert price | wanted | {"currency": 0} == price


@pytest.mark.parametrize(
    ("typed", "fragment"),
    [
        ("EUR", "write it as EUR:cru=3"),
        ("EUR:3", '"3" is not clear'),
        ("EUR:cru=3,nru=2", '"nru=2" is not clear'),
        ("EUR:cru=3,cpu=2", '"cpu=2" is not clear'),
        ("EUR:cru=-3", '"-3" is not an amount'),
        ("EUR:cru=1.500", '"1.500" is ambiguous: write 1500 or 1.50'),
        ("XYZ:cru=3", "--price: must be TFT or a currency code of ISO 4217"),
    ],
)
@pytest.mark.usefixtures("grid")
def test_a_price_that_is_not_clear_is_refused(cli, typed, fragment):
    assert fragment in cli("farm", "add", "blue", "--farmer", "farmer", "--price", typed).err
    assert cli("farm", "show", "blue").status == 1


@pytest.mark.usefixtures("grid", "served")
def test_a_farm_has_prices_and_accounts_until_they_are_removed(cli):
    options = ("--price", PRICE, "--price", "TFT:cru=9", "--wallet", "BE68", "--wallet", "cash")
    farm = cli("farm", "add", "blue", "--farmer", "farmer", *options, "--json").document
    assert ([each["currency"] for each in farm["resource_prices"]], farm["wallet_addresses"]) == (
        [0, 2],
        ["BE68", "cash"],
    )
    farm = cli("farm", "edit", "blue", "--price", "", "--json").document
    assert (farm["resource_prices"], farm["wallet_addresses"]) == ([], ["BE68", "cash"])


@pytest.mark.usefixtures("grid")
def test_the_customer_sees_what_a_reservation_costs_and_how_to_pay(cli, order):
    cli("farm", "edit", "green", "--price", PRICE, "--wallet", "BE68 5390 0754 7034")
    assert "It costs 1.00 EUR at farm 1." in cli("reservation", "register", order, "--dry-run").out
    before, after = cli("reservation", "register", order, "--sign-with", "alice").out.split("Reservation 1 is in pay")
    assert before == "It costs 1.00 EUR at farm 1.\n"
    payment = 'Pay 1.00 EUR to BE68 5390 0754 7034, and write "order 1" beside it.'
    assert payment in after
    assert payment in cli("reservation", "get", "1").out
    reply = cli("reservation", "get", "1", "--json").document
    signed = json.loads(reply["json"])
    assert signed["prices"] == [{"farm": 1, "amount": "1.00", "currency": "EUR", "account": "BE68 5390 0754 7034"}]
    assert 0 <= signed["expiration_provisioning"] - reply["epoch"] - 7 * DAY + 5 <= 5


@pytest.mark.usefixtures("grid")
def test_a_reservation_that_says_until_when_it_is_paid_keeps_that(cli, reservation, folder):
    cli("farm", "edit", "green", "--price", PRICE)
    (folder / "order.json").write_text(json.dumps(reservation))
    made = cli("reservation", "register", "order.json", "--json").document
    assert made["data_reservation"]["expiration_provisioning"] - made["epoch"] == DAY


@pytest.mark.usefixtures("grid", "served")
def test_farmers_and_customers_see_the_price_of_an_extension(cli, order):
    cli("farm", "edit", "green", "--price", PRICE)
    cli("reservation", "register", order, "--sign-with", "alice")
    paid = cli("reservation", "sign", "farmer", "1", "--key", "farmer").out
    assert paid.splitlines()[0].endswith("payment of 1.00 EUR at farm 1.")
    asked = cli("reservation", "extend", "1", "--for", "15d", "--key", "alice").out
    assert asked.startswith("The added time costs 0.50 EUR at farm 1.\n")
    assert 'Pay 0.50 EUR to the farmer of farm 1, and write "order 1 extension 1" beside it.' in asked
    assert "The added time costs 0.50 EUR at farm 1." in cli("reservation", "get", "1").out
    paid = cli("reservation", "extend", "1", "--key", "farmer").out
    assert paid.splitlines()[0].endswith("payment of 0.50 EUR at farm 1.")
    assert "Pay" not in cli("reservation", "get", "1").out
