"""Lists as tables with names, and as CSV for spreadsheets."""

import csv
import io

import pytest

from workloadmanager.engine import ReservationCodec
from workloadmanager.errors import Unavailable

from .conftest import ALICE, NODE


@pytest.fixture
def rows(cli):
    """Run a command with --csv, and return its rows by the titles of their columns."""

    def run(*arguments):
        finished = cli(*arguments, "--csv")
        assert finished.status == 0, finished.err
        return list(csv.DictReader(io.StringIO(finished.out)))

    return run


def test_tables_show_names_instead_of_numbers(deployed, served, rows, cli):
    assert deployed.is_dir()
    served.nodes_edit(node_id=NODE.node_id, name="nordlys")
    assert rows("reservation", "list")[0]["customer"] == "alice"
    assert rows("farm", "list")[0]["farmer"] == "farmer"
    assert rows("workload", "list")[0]["node"] == "nordlys"
    assert rows("node", "list")[0]["farm"] == "green"
    assert cli("reservation", "list", "--limit", "1", "--csv").err == "There may be more: --cursor 2\n"
    assert "who,has to,reservations" in cli("attention", "--csv").out
    assert "  alice  " in cli("reservation", "list").out
    assert cli("reservation", "list", "--json").document["reservations"][0]["customer_tid"] == 1
    assert len(rows("reservation", "list", "--farm", "green")) == 1


def test_a_spreadsheet_gets_full_values_and_no_formula(rows, cli):
    for name in ("=1+1", "@home", "José, Ángel"):
        assert cli("user", "add", name, "--public-key", ALICE.public_key).status == 0
    assert cli("user", "list", "--csv").out.startswith("\ufefftid,name,public key\n")  # Excel needs this mark
    assert [row["name"] for row in rows("user", "list")] == ["'=1+1", "'@home", "José, Ángel"]


@pytest.mark.usefixtures("deployed", "served")
def test_no_form_of_output_has_characters_that_a_terminal_obeys(cli):
    message = "größer \x9b31m \u202e \x7f \u2028 \U000e0041"
    assert cli("workload", "result", "1-1", "--state", "error", "--key", "node", "--message", message).status == 0
    for line in ("reservation get 1", "reservation get 1 --json", "reservation list --json", "workload list --csv"):
        shown = cli(*line.split()).out.removeprefix("\ufeff")
        assert ("größer" in shown, shown.replace("\n", "").isprintable()) == (True, True), line
    assert cli("reservation", "get", "1", "--json").document["results"][0]["message"] == message
    assert cli("reservation", "watch", "1", "--until", "running", "--json").err.strip().isprintable()


@pytest.fixture
def five(deployed, served, monkeypatch):
    """Five reservations, in pages of two. Only the customer of the last has a name that is not ASCII."""
    assert deployed.is_dir()
    monkeypatch.setattr("workloadmanager.cli.commands.customer._reservation._PAGE_SIZE", 2)
    jose = served.phonebook.add(name="José", public_key=NODE.public_key).id
    volume = {"workload_id": 1, "node_id": NODE.node_id, "size": 1}
    data = {"volumes": [volume], "expiration_provisioning": "+1h", "expiration_reservation": "+30d"}
    for tid in (1, 1, 1, jose):
        served.reservation_register({"customer_tid": tid, "data_reservation": data})


@pytest.mark.usefixtures("five")
@pytest.mark.parametrize(
    ("limit", "count", "note"), [(0, 5, ""), (3, 3, "--cursor 4"), (4, 4, "--cursor 5"), (9, 5, "")]
)
def test_a_list_of_several_pages_has_each_reservation_once_in_every_form(cli, limit, count, note):
    line = ("reservation", "list", "--limit", str(limit))
    ids = list(range(1, count + 1))
    assert [each["id"] for each in cli(*line, "--json").document["reservations"]] == ids
    assert [int(row.split()[0]) for row in cli(*line).out.splitlines()[1 : count + 1]] == ids
    printed = cli(*line, "--csv")
    assert printed.out.startswith("\ufeff") == (count == 5)
    assert [int(row["id"]) for row in csv.DictReader(io.StringIO(printed.out.removeprefix("\ufeff")))] == ids
    assert printed.err == (note and f"There may be more: {note}\n")


@pytest.mark.usefixtures("five")
@pytest.mark.parametrize("form", ["--csv", "--json"])
def test_a_list_that_fails_at_a_later_page_prints_no_row(cli, monkeypatch, form):
    for_reply = ReservationCodec.for_reply

    def fail_at_the_last(codec, case, **options):
        if case.reservation.id == 5:
            raise Unavailable("the disk fails")
        return for_reply(codec, case, **options)

    monkeypatch.setattr(ReservationCodec, "for_reply", fail_at_the_last)
    printed = cli("reservation", "list", form)
    assert printed.status != 0
    assert "the disk fails" in printed.out + printed.err
    assert "deploy" not in printed.out
