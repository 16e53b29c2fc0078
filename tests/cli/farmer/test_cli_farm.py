"""What a farmer does on the command line: prices in her currency, whose orders start by themselves, and earnings."""

import csv
import io
import re
from datetime import UTC, datetime

import pytest

import workloadmanager
from workloadmanager.signing import sign

from ..conftest import ALICE, FARMER, NODE, TIDS, reservation_of_alice

FULL = "cru=3,mru=2,hru=0.05,sru=0.1"
LIMITS = ("--max-cpu", "1,5", "--max-memory", "4 GB", "--max-disk", "1t", "--max-time", "2 weeks")


def login(name):
    return ("--role", f"user:{name}", "--login", name)


def terms(cli, *options):
    """The terms of the farm after an edit."""
    finished = cli("farm", "edit", "green", *options, "--json")
    assert finished.status == 0, finished.err
    return finished.document["terms"]


def text_of(finished):
    return " ".join(finished.out.split())


@pytest.mark.usefixtures("grid", "served")
def test_a_farm_has_its_price_in_any_currency(cli):
    edited = cli("farm", "edit", "green", "--price", "jpy cpu=300 JPY ssd=,5", "--json").document
    assert (edited["resource_prices"], edited["terms"]["currency"], edited["terms"]["digits"]) == ([], "JPY", 0)
    shown = text_of(cli("farm", "show", "green"))
    assert "core 300 JPY GiB of memory free GiB of hard disk free GiB of SSD 0.5 JPY" in shown
    assert "EUR" not in shown


@pytest.mark.parametrize(
    "prices", [("EUR:cru=1", "CHF:cru=1"), ("EUR:cru=1", "eur:mru=1"), ("EUX:cru=1",), ("EUR:cru=£1",)]
)
@pytest.mark.usefixtures("grid")
def test_prices_that_a_farm_cannot_have_add_no_farm(cli, prices):
    refused = cli("farm", "add", "blue", "--farmer", "bob", *(f"--price={each}" for each in prices), "--json")
    assert (refused.error["kind"], refused.error["path"]) == ("input", "--price")
    assert cli("farm", "show", "blue").status == 1


@pytest.mark.usefixtures("grid")
def test_a_farmer_is_warned_of_free_resources_and_of_prices_without_an_account(cli):
    added = cli("farm", "add", "blue", "--farmer", "bob", "--price", "EUR:cru=3,hru=0").out
    assert ("so free: memory, SSD." in added, "--wallet" in added) == (True, True)
    complete = cli("farm", "edit", "blue", "--price", f"CHF:{FULL}", "--wallet", "CH93").out
    assert ("so free" in complete, "--wallet" in complete) == (False, False)
    assert "--wallet" in cli("farm", "edit", "blue", "--wallet", "").out


@pytest.mark.usefixtures("grid")
def test_prices_of_zero_are_free_and_no_prices_are_not(cli):
    assert "free" not in cli("farm", "show", "green").out
    edited = cli("farm", "edit", "green", "--price", "EUR:cru=0")
    assert "price for 30 days free" in text_of(edited)
    assert not {"EUR", "--wallet."} & {*edited.out.split()}


@pytest.mark.usefixtures("grid", "served")
def test_a_user_who_is_logged_in_is_the_farmer_of_her_new_farm(cli):
    assert cli("farm", "add", "blue", *login("bob"), "--json").document["threebot_id"] == TIDS["bob"]
    refused = cli("farm", "add", "red")
    assert (refused.status, "--farmer" in refused.err) == (2, True)


@pytest.mark.usefixtures("grid")
def test_a_farmer_trusts_customers_and_takes_it_back(cli):
    assert "on credit alice, bob" in text_of(cli("farm", "edit", "green", "--accept", "Alice", "--accept", "2"))
    assert terms(cli, "--accept", "carol", "--no-accept", "alice")["customers"] == [2, 3]
    cli("user", "remove", "bob")
    assert "2 (removed), carol" in cli("farm", "show", "green").out
    assert terms(cli, "--no-accept", "2", "--accept", "everybody")["customers"] == [3]
    only_alice = terms(cli, "--accept", "nobody", "--accept", "alice")
    assert (only_alice["customers"], only_alice["everybody"]) == ([1], False)


@pytest.mark.usefixtures("grid")
def test_everybody_is_accepted_within_limits_as_people_write_them(cli):
    assert "one customer can take the whole farm" in cli("farm", "edit", "green", "--accept", "everybody").out
    limited = cli("farm", "edit", "green", *LIMITS)
    assert "everybody, up to 1.5 cores, 4 GiB of memory, 1 TiB of disk, 14 d" in limited.out
    assert "one customer" not in limited.out
    assert "Without --max-disk," in cli("farm", "edit", "green", "--max-disk", "none").out
    rest = terms(cli, "--no-accept", "everybody")
    assert rest | {"everybody": False, "millicores": 1500, "memory": 4096, "disk": 0, "seconds": 14 * 86400} == rest
    assert "only with --accept everybody" in cli("farm", "edit", "green", "--max-cpu", "2").out


@pytest.mark.usefixtures("grid")
def test_nobody_is_trusted_for_being_called_everyone(cli):
    cli("user", "add", "Everyone", "--key", "bob")
    added = cli("farm", "add", "blue", "--farmer", "bob", "--accept", "Everyone", *LIMITS, "--json").document["terms"]
    assert (added["customers"], added["everybody"], added["disk"]) == ([], True, 1024)


@pytest.mark.parametrize(
    ("options", "path"),
    [
        (("--accept", "alice,bob"), "--accept"),
        (("--accept", "alice", "--no-accept", "1"), "--no-accept"),
        (("--accept", "everybody", "--no-accept", "all"), "--no-accept"),
        (("--no-accept", "nobody"), "--no-accept"),
        (("--max-cpu", "many"), "--max-cpu"),
        (("--max-memory", "4"), "--max-memory"),
        (("--max-disk", "9000PiB"), "--max-disk"),
        (("--max-time", "6m"), "--max-time"),
        (("--max-time", "30"), "--max-time"),
    ],
)
@pytest.mark.usefixtures("grid")
def test_a_rule_that_is_not_clear_changes_nothing(cli, options, path):
    assert cli("farm", "edit", "green", "--name", "blue", *options, "--json").error["path"] == path
    assert cli("farm", "show", "green").status == 0


@pytest.mark.usefixtures("registered", "served")
def test_the_farmer_hears_which_reservations_her_rule_has_accepted(cli):
    for name in ("bob", "carol"):
        cli("reservation", "sign", "provision", "1", "--key", name)
    assert "accepted now: 1." in cli("farm", "edit", "green", "--accept", "alice", *login("farmer")).out
    assert "alice" not in cli("farm", "show", "green", *login("bob")).out


@pytest.mark.usefixtures("grid")
def test_a_node_is_made_free_to_use_and_back(cli):
    edit = ("node", "edit", NODE.node_id, "--json")
    assert cli(*edit, "--free-to-use").document["free_to_use"]
    assert cli(*edit, "--name", "gift").document["free_to_use"]
    assert not cli(*edit, "--no-free-to-use").document["free_to_use"]


@pytest.mark.usefixtures("grid", "served")
def test_a_farm_has_a_contact_until_an_empty_text_removes_it(cli):
    cli("farm", "add", "green", "--farmer", "farmer", "--contact", "Bob, +32 9 123")
    assert "contact Bob, +32 9 123" in text_of(cli("farm", "show", "green"))
    assert terms(cli, "--wallet", "BE68")["contact"] == "Bob, +32 9 123"
    assert terms(cli, "--contact", "")["contact"] == ""


@pytest.mark.usefixtures("grid", "served")
def test_a_farmer_gets_the_command_with_which_a_machine_joins_and_others_do_not(cli):
    assert "Next: workloadmanager farm token hers" in cli("farm", "add", "hers", *login("alice")).out
    line = cli("farm", "token", "hers", *login("alice")).out.splitlines()[0]
    assert re.fullmatch(r"sudo workloadmanager node join tcp://127\.0\.0\.1:\d+ \w{26}", line)
    assert "operator and the farmer" in cli("farm", "token", "green", *login("alice")).err


@pytest.fixture
def paid(grid):
    """Three orders of 1.00 EUR: two were paid on the last day of November 2025, one on the first of December."""
    now = [0]
    with workloadmanager.start(path=grid / "store", packages=None, clock=lambda: now[0]) as manager:
        manager.farms_edit(farm_id=1, resource_prices=[{"currency": "EUR", "sru": 0.1}])
        manager.users_edit(tid=1, json='{"name": "=alice"}')
        for moment in ("2025-11-30T10:00", "2025-11-30T23:59", "2025-12-01T00:00"):
            now[0] = int(datetime.fromisoformat(moment).replace(tzinfo=UTC).timestamp())
            order = reservation_of_alice()
            del order["data_reservation"]["signing_request_provision"]
            made = manager.reservation_register(reservation=order)
            signed = {"json": made.json, "reservation_id": made.id}
            manager.sign_customer(reservation_id=made.id, signature=sign(ALICE, "customer", tid=1, **signed))
            manager.sign_farmer(reservation_id=made.id, tid=4, signature=sign(FARMER, "farmer", tid=4, **signed))


@pytest.mark.usefixtures("paid", "served")
def test_earnings_are_shown_by_month_and_by_payment_with_their_sum(cli):
    _, *months, total = cli("farm", "earnings", "green", *login("farmer")).out.splitlines()
    assert [line.split()[:4] for line in months] == [["2025-11", "2", "EUR", "2.00"], ["2025-12", "1", "EUR", "1.00"]]
    assert total.startswith("Sum: 3.00 EUR earned with 3 payments")
    assert "2025-12-01 00:00 order 3 =alice paid EUR 1.00" in text_of(cli("farm", "earnings", "1", "--by", "payment"))
    document = cli("farm", "earnings", "green", "--json").document
    assert (len(document["months"]), len(document["payments"]), document["sums"][0]["earned"]) == (2, 3, "3.00")
    assert cli("farm", "earnings", "green", *login("bob"), "--json").error["kind"] == "permission"


@pytest.mark.usefixtures("paid")
def test_earnings_for_a_spreadsheet_have_no_sum_and_no_formula(cli):
    finished = cli("farm", "earnings", "green", "--by", "payment", "--csv")
    rows = [(row["reference"], row["customer"], row["amount"]) for row in csv.DictReader(io.StringIO(finished.out))]
    assert rows == [(f"order {number}", "'=alice", "1.00") for number in (1, 2, 3)]
    assert finished.err.startswith("Sum: 3.00 EUR")


@pytest.mark.usefixtures("paid", "served")
def test_a_period_is_a_year_a_month_or_a_day_and_includes_its_end(cli):
    periods = {
        ("--period", "2025"): [1, 2, 3],
        ("--period", "2025-11"): [1, 2],
        ("--period", "12/2025"): [3],
        ("--period", "December 2025"): [3],
        ("--to", "30 Nov 2025"): [1, 2],
        ("--from", "2025-11-30 12:00", "--to", "2099"): [2, 3],
        ("--from", "2026"): [],
    }
    for options, wanted in periods.items():
        payments = cli("farm", "earnings", "green", *options, "--json").document["payments"]
        assert [each["reservation_id"] for each in payments] == wanted, options
    assert cli("farm", "earnings", "green", "--period", "2024").out == "There are no payments in this period.\n"


@pytest.mark.parametrize(
    "options",
    [
        ("--period", "2025-13"),
        ("--period", "soon"),
        ("--from", "1/2/2025"),
        ("--to", "1969"),
        ("--to", "2024", "--from", "2025"),
        ("--period", "2025", "--to", "2025"),
    ],
)
@pytest.mark.usefixtures("asked")
def test_a_period_that_is_not_clear_is_refused(cli, options):
    assert cli("farm", "earnings", "green", *options, "--json").error["path"] == options[0]
