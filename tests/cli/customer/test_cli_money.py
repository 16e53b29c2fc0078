"""Money on the command line: a signature confirms what its signer saw, and each payment is shown with its state."""

import csv
import io
import shlex
import time
from types import SimpleNamespace

import pytest

import workloadmanager
from workloadmanager.common.words import DAY, date
from workloadmanager.server import Gedis

from ..conftest import NODE, SECRET, ask_at

ORDER = f"expiration_reservation: 30 days\nvolumes: [{{node_id: {NODE.node_id}, size: 300, type: SSD}}]\n"
CO_SIGNED = "signing_request_provision: {signers: [bob]}\n"


@pytest.fixture
def shop(grid, cli, monkeypatch):
    """A server whose farmer fred asks 1 EUR for each day of an order, with a clock that can be set back."""
    shop = SimpleNamespace(ago=0)
    gedis = Gedis(listen="tcp://127.0.0.1:0", secrets={"operator": SECRET})
    with workloadmanager.start(grid / "store", gedis=gedis, clock=lambda: time.time() - shop.ago) as manager:
        ask_at(manager.addresses[0], monkeypatch)
        assert cli("user", "edit", "farmer", "--name", "fred").status == 0
        manager.farms_edit(farm_id=1, resource_prices=[{"currency": "EUR", "sru": 0.1}], wallet_addresses=["BE68"])
        shop.manager, shop.status = manager, lambda: manager.reservation_get(reservation_id=1, status=True).status
        shop.tries = lambda line, **given: cli("reservation", *shlex.split(line), **given)

        def run(line, **given):
            finished = shop.tries(line, **given)
            assert finished.status == 0, finished.err
            return finished.out

        shop.run, shop.order = run, lambda more="": run("register - --sign-with alice", stdin=ORDER + more)
        yield shop


@pytest.fixture
def swapped(shop):
    """Alice has asked for ten more days of a paid order, and then for nine years. ``first`` is its first end."""
    shop.order()
    shop.run("sign farmer 1 --key farmer")
    shop.first = shop.status().ends
    for added in ("10d", "9y"):
        shop.run(f"extend 1 --for {added} --key alice")
    return shop


def command_after(fragment, finished):
    """Return the command that a refusal gives in the line with some words."""
    (line,) = (each for each in finished.err.splitlines() if fragment in each)
    return line.partition("workloadmanager reservation ")[2]


def test_a_farmer_is_shown_amount_reference_and_end_before_she_signs(shop):
    assert "its end moves by that time" in shop.order()
    assert shop.tries("sign farmer 1 --key farmer --amount 3 --json").error["path"] == "--amount"
    end = shop.status().ends
    assert shop.run("sign farmer 1 --key farmer --amount '30,00 eur'").splitlines()[:3] == [
        "This confirms the payment of 30.00 EUR at farm 1.",
        f'It is for "order 1", until {date(end)}.',
        "1 of 1 signed; reservation 1 is in deploy.",
    ]
    assert 'Pay 10.00 EUR to BE68, and write "order 1 extension 1"' in shop.run("extend 1 --for 10d --key alice")
    assert f'It is for "order 1 extension 1", until {date(end + 10 * DAY)}.' in shop.run("extend 1 --key farmer")


def test_a_replaced_request_is_not_confirmed_without_its_end_or_amount(swapped):
    command = "extend 1"
    ten_days = date(swapped.first + 10 * DAY)[:10]
    for options in ("", "--json", "--extension 2", "--amount 10", "--amount '3285 USD'", f"--until {ten_days}"):
        refused = swapped.tries(f"{command} --key farmer {options}")
        assert (refused.status, "3285.00 EUR until" in refused.err) == (1, True)
    assert swapped.status().ends == swapped.first
    swapped.run(command_after("To confirm", refused))
    assert swapped.status().ends == swapped.first + 3285 * DAY


@pytest.mark.parametrize("form", ["%Y-%m-%d", "%d %B %Y %H:%M", "%Y-%m-%d %H:%M:%S"])
def test_the_end_counts_as_exactly_as_it_is_typed(swapped, form):
    swapped.run(f"extend 1 --key farmer --until '{time.strftime(form, time.gmtime(swapped.status().asked))}'")
    assert swapped.status().ends == swapped.status().asked


def test_money_for_a_replaced_request_is_confirmed_as_a_refund(swapped):
    refused = swapped.tries("extend 1 --key farmer --amount 10.00")
    said = swapped.run(command_after("extension 1, 10.00 EUR", refused))
    assert 'It is for "order 1 extension 1"' in said
    assert "The farmer fred has to return 10.00 EUR" in said
    assert swapped.status().ends == swapped.first


@pytest.mark.parametrize("answer", ["decline 1", "extend 1 --amount 3285"])
def test_a_request_after_one_that_was_answered_needs_no_option(swapped, answer):
    swapped.run(f"{answer} --key farmer")
    swapped.run("extend 1 --for 5d --key alice")
    swapped.run("extend 1 --key farmer")
    assert swapped.status().ends == swapped.status().asked


@pytest.mark.process
@pytest.mark.parametrize(("answer", "status", "days"), [("", 1, 0), ("yes", 0, 3285)])
def test_at_a_terminal_the_farmer_is_asked(swapped, on_a_terminal, answer, status, days):
    answers = [("Sign it? [y/N]", answer)]
    assert on_a_terminal("reservation", "extend", "1", "--key", "farmer", answers=answers)[0] == status
    assert swapped.status().ends == swapped.first + days * DAY


def test_a_co_signer_agrees_only_to_the_price_that_he_saw(shop):
    assert "Pay" not in shop.order(CO_SIGNED)
    assert shop.tries("sign provision 1 --key bob --amount 3").status == 1
    assert "It costs 30.00 EUR" in shop.run("sign provision 1 --key bob")
    shop.run("sign farmer 1 --key farmer")
    shop.run("extend 1 --for 10d --key alice")
    following = shop.run("get 1").rpartition("Next: workloadmanager reservation ")[2]
    shop.run("extend 1 --for 9y --key alice")
    for line in (following, "extend 1 --key bob"):
        assert shop.tries(f"{line} --json").error["kind"] == "conflict"
    assert "The added time costs 3285.00 EUR" in shop.run("extend 1 --key bob --amount 3285")
    shop.run("extend 1 --for 20d --key alice")
    shop.run("extend 1 --key bob")  # he has answered the one before


def test_payments_on_credit_are_confirmed_later(shop):
    shop.manager.farms_accept(farm_id=1, add=[1])
    assert "fred lets it run on credit" in shop.order()
    for added in ("10d", "20d"):
        shop.run(f"extend 1 --for {added} --key alice")
    assert "accepted_as_trusted (the farmer trusts this customer)  fred" in shop.run("get 1 --history")
    assert "60.00 EUR on credit" in shop.run("list")
    assert "several payments" in shop.tries("extend 1 --key farmer").err
    for line in ("sign farmer 1", "extend 1 --amount 20", "extend 1"):
        assert "confirms the payment" in shop.run(f"{line} --key farmer")
    assert [each.state for each in shop.status().payments] == ["paid"] * 3


def test_what_is_free_is_accepted_and_never_paid(shop):
    shop.manager.farms_edit(farm_id=1, resource_prices=[{"currency": "EUR"}])
    said = [shop.run("register - --sign-with alice --dry-run", stdin=ORDER), shop.order()]
    lines = ("list", "sign farmer 1 --key farmer", "extend 1 --for 1d --key alice", "extend 1 --key farmer", "get 1")
    said += map(shop.run, lines)
    for text in said:
        assert "free" in text
        assert not [word for word in ("Pay ", "confirm", "paid", "costs") if word in text]


def test_get_and_list_show_each_payment_with_its_state(swapped):
    shown = [line.split() for line in swapped.run("get 1").splitlines() if line.startswith("order 1")]
    assert [shown[0][:6], shown[1][2:8]] == [
        ["order", "1", "fred", "30.00", "EUR", "paid"],
        ["extension", "2", "fred", "3285.00", "EUR", "due"],
    ]
    assert shown[0][-3:] == ["30.00", "to", "run"]
    (row,) = csv.DictReader(io.StringIO(swapped.run("list --csv")))
    assert row["payments"] == "30.00 EUR paid, 3285.00 EUR due"


def test_the_end_of_a_reservation_that_waited_is_shown_as_it_counts(shop):
    shop.order()
    first, shop.ago = shop.status().ends, -1800
    for _ in range(4):  # in steps, as the clock must not jump
        shop.ago -= 1800
        shop.status()
    printed = shop.run("sign farmer 1 --key farmer")
    end = date(shop.status().ends)
    assert f"It runs until {end}; it was originally ordered until {date(first)}." in printed
    assert (shop.status().ends - first >= 9000, end in shop.run("get 1"), end[:16] in shop.run("list")) == (True,) * 3


def test_a_deletion_says_first_what_happens_to_the_money(swapped):
    assert "fred will have to return 30.00 EUR" in swapped.tries("delete 1").err
    said = "The farmer fred will have to return 30.00 EUR: the operator deleted it."
    assert swapped.run("delete 1 --yes").splitlines()[0] == said
    assert [each.amount for each in swapped.status().refunds] == ["30.00 EUR"]


def test_a_deletion_that_is_refused_announces_no_refund(swapped, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_SECRET")
    for line in ("delete 1", "delete 1 --yes"):
        refused = swapped.tries(f"{line} --role user:fred --login farmer")
        assert "If you are not the operator" in refused.err
        assert "will have to return" not in refused.out + refused.err


@pytest.mark.parametrize("where", ["store", "open server"])
def test_only_the_poll_of_a_lost_node_itself_ends_its_refund(deployed, cli, monkeypatch, where):
    def refunds():
        return len(cli("reservation", "get", "1", "--json").document["status"]["refunds"])

    with workloadmanager.start(deployed / "store", gedis="tcp://127.0.0.1:0") as manager:
        if where == "open server":
            monkeypatch.delenv("WORKLOADMANAGER_STORE")
            monkeypatch.setenv("WORKLOADMANAGER_CONNECT", manager.addresses[0])
        manager.nodes_remove(node_id=NODE.node_id, lost=True)
        if where == "store":
            manager.stop()
        assert cli("node", "add", NODE.node_id, "--farm", "green").status == 0
        for options in ((), ("--json",)):
            assert (cli("workload", "list", "--node", NODE.node_id, *options).status, refunds()) == (0, 1)
        assert (cli("node", "simulate", "--farm", "green", "--key", "node", "--once").status, refunds()) == (0, 0)
