"""A farmer offers balances and signs a deposit, and a customer's order then needs nobody else."""

import pytest
from support.money import balances
from support.world import World

from ..browsers import browser, download, expect, fill, findings, join, open_page, press, read_code
from ..order.steps import build

__all__ = ["browser", "open_page"]
SOURCE = '=1+1 <b>"x"</b>'


@pytest.mark.long
@pytest.mark.browser
def test_one_signed_transfer_lets_her_order_start_with_no_act_of_anybody_else(open_page):
    with World(settings={"http": "127.0.0.1:0"}) as world:
        (address,) = build(world).manager.addresses
        farmer, customer = open_page(address, "/login"), open_page(address, "/login", width=320)
        join(farmer, "Oda")
        join(customer, "Nadia")
        world.call("nodes_pause", node_id=world.south.node_id)
        world.call("farms_edit", farm_id=1, farmer_tid=world.manager.phonebook.find("Oda").id)

        farmer.goto("/farm")
        press(farmer, "Offer balances…")
        fill(farmer, {"IBAN": "BE68 5390 0754 7043", "Account holder": "Oda Müller"})
        press(farmer, "Offer balances")
        expect(farmer.get_by_text("wrong check digits")).to_be_visible()
        assert findings(farmer) == []
        fill(farmer, {"IBAN": "be68 5390 0754 7034"})
        press(farmer, "Offer balances")
        press(farmer, "Sign a deposit…")

        customer.goto("/apps")
        press(customer, "Farms that offer balances")
        press(customer, "north farm")
        fill(customer, {"Amount in EUR": "12,5"})
        press(customer, "Show a QR code")
        expect(customer.get_by_role("img", name="A QR code")).to_be_visible()
        *_, holder, iban, amount, _, reference = read_code(customer, ".transfer-code").splitlines()
        assert (holder, iban, amount) == ("Oda Müller", "BE68539007547034", "EUR12.5")
        assert findings(customer) == []

        fill(farmer, {"Customer": reference, "Amount": "12,50", "Source": SOURCE})
        assert findings(farmer) == []
        press(farmer, "Review…")
        expect(farmer.get_by_text("Have you received this money?")).to_be_visible()
        assert findings(farmer) == []
        press(farmer, "Sign the receipt")
        expect(farmer.get_by_role("region", name="Entries")).to_contain_text(SOURCE)
        assert "\"'=1+1" in download(farmer, "Download CSV")

        customer.goto("/order")
        fill(customer, {"Cores": "1"})
        press(customer, "Review the order")
        expect(customer.get_by_text("pays for it at once")).to_be_visible()
        assert findings(customer) == []
        press(customer, "Sign the order")
        customer.wait_for_url("**/reservations/1")
        assert (world.call("reservation_get", reservation_id=1).next_action, balances(world)) == ("deploy", ["9.25"])
        customer.goto("/apps")
        assert findings(customer) == []
        press(customer, "9.25 EUR")
        expect(customer.get_by_role("region", name="Entries")).to_contain_text("-3.25 EUR")
        assert findings(customer) == []
        for path in ("/farm", "/balances"):
            farmer.goto(path)
            expect(farmer.locator("main")).to_contain_text("9.25 EUR")
            assert findings(farmer) == []
        farmer.close()
        customer.close()
