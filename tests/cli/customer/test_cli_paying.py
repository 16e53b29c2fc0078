"""Extensions, deletions and refunds say what they do to a customer's money before they do it."""

import time

import pytest
from support.money import DAY

from ..apps import shop_in


@pytest.fixture
def shop(keys, cli, monkeypatch, clock):
    clock.now = int(time.time())
    with shop_in(keys.parent, cli, monkeypatch, clock=clock) as made:
        yield made


@pytest.fixture
def paid(shop):
    """The app runs at somebody else's farm."""
    shop.sell()
    shop.up(status=3)
    shop.run("reservation sign farmer 1 --key farmer")
    shop.up()
    return shop


def say_no_at_a_terminal(monkeypatch):
    """Return the list that collects the questions."""
    questions = []
    monkeypatch.setattr("workloadmanager.cli._session.Session.can_ask", True)
    monkeypatch.setattr("typer.confirm", lambda question, **_: questions.append(question))
    return questions


@pytest.mark.parametrize("confirmation", ["", "--extension 1"])
def test_one_command_extends_an_app_at_her_own_farm_and_confirming_it_again_changes_nothing(shop, confirmation):
    shop.up()
    new_end = shop.status().ends + 30 * DAY
    shop.run("reservation extend 1 --for 30d --key alice")
    assert shop.status().ends == new_end
    shop.run(f"reservation extend 1 --key alice {confirmation}")
    assert shop.status().ends == new_end


def test_an_extension_asks_before_it_withdraws_a_revision_that_she_may_have_paid(paid, monkeypatch):
    paid.up("--volume-size data=50GiB", status=3)
    say_no_at_a_terminal(monkeypatch)
    assert "This withdraws revision 2" in paid.run("reservation extend 1 --for 30d --key alice", 1).out
    assert paid.status().waiting == 2
    paid.run("reservation sign change-paid 1 --key farmer")
    assert "withdraws" not in paid.run("reservation extend 1 --for 30d --key alice").out
    assert (paid.status().revision, paid.status().requests) == (2, 1)


def test_a_refund_is_confirmed_only_with_its_whole_amount(paid, monkeypatch):
    paid.switch_off()
    paid.run("node remove north --lost")
    (refund,) = paid.status().refunds
    assert f"owes {refund.amount}, not 0.03" in paid.run("reservation returned 1 --from farmer --amount 0.03", 1).err
    questions = say_no_at_a_terminal(monkeypatch)
    paid.run("reservation returned 1 --from farmer", 1)
    assert (questions, paid.status().refunds) == ([f"Do you have {refund.amount} back?"], [refund])
    typed = refund.amount.replace(".", ",").lower()
    assert refund.amount in paid.run(f"reservation returned 1 --from farmer --amount '{typed}'").out
    assert paid.status().refunds == []


def test_down_says_that_a_dead_node_can_still_bring_a_refund(paid, clock):
    assert "marked as lost" not in paid.run("down -v --dry-run --key alice").out
    paid.switch_off()
    clock.now += DAY
    assert "marked as lost later" in paid.run("down -v --yes --key alice").out
    paid.run("node remove north --lost")
    assert [refund.reason for refund in paid.status().refunds] == ["a node was given up"]
