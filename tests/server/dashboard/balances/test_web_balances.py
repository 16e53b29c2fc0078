"""Who can open the pages about balances."""

from support.money import deposit, set_prices


def test_nobody_else_sees_a_balance_or_the_forms_of_its_farmer(new_world, get_new_page):
    set_prices(new_world)
    deposit(new_world, "77")
    entries = f"/balances/entries?farmer={new_world.frank.tid}&customer={new_world.alice.tid}"
    assert "77.00 EUR" in get_new_page(entries)
    statuses = {
        "/balances": 200,
        entries: 404,
        f"{entries}&csv=1": 404,
        "/farms/1/deposit": 403,
        "/farms/1/prepaid": 403,
    }
    for path, status in statuses.items():
        assert "77.00" not in get_new_page(path, secret="mallory-0123456789-abcdef", status=status)  # noqa: S106
