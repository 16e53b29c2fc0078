"""A farmer offers balances and signs deposits, and a customer pays in and sees where the money goes."""

import csv
import io
import json
import shlex
import shutil

import pytest

from workloadmanager.bcdb import open_store

OFFER = 'farm edit green --price EUR:sru=1 --prepaid --iban "be68 5390 0754 7034" --holder "Fré Farmer"'


@pytest.fixture
def type_(cli, grid, reservation):
    """Run a line at a farm that offers balances. Reservation 1 waits for 10 EUR."""

    def run(line, status=0):
        finished = cli(*shlex.split(line))
        assert finished.status == status, finished
        return finished.out + finished.err

    run(OFFER)
    del reservation["data_reservation"]["signing_request_provision"]
    (grid / "order.json").write_text(json.dumps(reservation))
    run("reservation register order.json")
    assert "Or pay ahead: workloadmanager balance add 1 10.00" in run("reservation sign customer 1 --key alice")
    return run


def amounts(type_):
    return [each["amount"] for each in json.loads(type_("balance --json"))["balances"]]


def test_a_transfer_with_her_reference_starts_what_waits_and_counts_once(type_):
    shown = type_("balance add 1 10.00 --key alice")
    assert "BE68 5390 0754 7034 (Fré Farmer)" in shown
    reference = shown[shown.index("RF") :].splitlines()[0].lower()
    line = f'farm deposit green "{reference}" "50,00 €" --source "tx 1"'
    assert "The balance of alice is 40.00 EUR.\nReservations that waited, and are paid from it now: 1." in type_(line)
    assert "was counted before" in type_(line)
    assert "draw -10.00 EUR order 1" in " ".join(type_("balance green").split())
    assert "Customers' balances hold 40.00 EUR" in type_("farm earnings green")
    assert "10.00 EUR go back to the balance." in type_("down -v 1 --key alice --yes")
    assert amounts(type_) == ["50.00"]


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("farm deposit green alice 12.345 --source a", "is ambiguous: write 12345"),
        ("farm deposit green alice 0.001 --source a", "too many decimal places"),
        ("farm deposit green alice '5 CHF' --source a", "no prices in CHF"),
        ("farm deposit green alice 5 --source ' '", "--source: must identify the transfer"),
        ("farm deposit green RF0012345678901 5 --source a", "wrong check digits"),
        ("farm deposit green alice 5 --source a --key bob", "belongs to another farmer"),
        ("farm edit green --iban BE68539007547043", "--iban: has wrong check digits"),
        ("balance add green '5 CHF' --key alice", "the farm asks for EUR"),
        ("balance resend order.json", "lacks the columns receipt and signature"),
    ],
)
def test_a_mistake_is_named_and_counts_nothing(type_, line, words):
    assert words in type_(line, 1)
    assert amounts(type_) == []


def test_a_farmer_confirms_a_prepaid_bill_only_if_he_names_the_money_that_came_for_it(type_):
    type_("farm deposit green alice 10 --source a")
    assert "the customer's balance has paid this" in type_("reservation sign farmer 1 --key farmer", 1)
    type_("reservation sign farmer 1 --key farmer --amount 10")
    assert amounts(type_) == ["10.00"]


@pytest.mark.parametrize(
    "line", ["balance resend", "balance resend saved.csv", "farm deposit 1 alice 50 --source =1+1"]
)
def test_a_restored_store_gets_its_deposits_back_from_kept_receipts_or_a_spreadsheet(type_, grid, line):
    shutil.copytree(grid / "store", grid / "backup")
    type_("farm deposit green alice 50 --source =1+1")
    type_("""farm deposit green alice 5 --back --source 'Rück; "zahlung";=2, \\1'""")
    rows = list(csv.reader(io.StringIO(type_("balance alice --csv").lstrip("\ufeff"))))
    assert rows[1][6] == "'=1+1"
    with (grid / "saved.csv").open("w", encoding="utf-16", newline="") as file:
        csv.writer(file, delimiter=";").writerows(rows)
    shutil.rmtree(grid / "store")
    (grid / "backup").rename(grid / "store")
    assert type_(line).count("The server had forgotten") == 2
    assert amounts(type_) == ["35.00"]
    assert "has counted 0 again" in type_("balance resend")


def test_the_check_of_the_store_recomputes_balances_and_earnings(type_, grid):
    type_("reservation sign farmer 1 --key farmer")
    type_("farm deposit green alice 50 --source a")
    type_("bcdb check")

    def damage(transaction):
        for collection in ("prepaid_receipt", "farm_months"):
            for key, _ in list(transaction.documents(collection)):
                transaction.delete_document(collection, key)

    with open_store(grid / "store") as store:
        store.write(damage)
    balance, deposits, payments = type_("bcdb check", 1).splitlines()
    assert "is 50.00 EUR, but its deposits and draws give 0" in balance
    assert "differ from its deposits" in deposits
    assert payments.endswith("differ from its payments; run bcdb rebuild")
    type_("bcdb rebuild")
    assert "60.00 EUR earned" in type_("farm earnings green")
    assert type_("bcdb check", 1).splitlines() == [balance, deposits]
