"""At a private farm, commands call an app and its services by their names."""

import json
import re

import pytest
from support.money import NUMBERED

from workloadmanager import apps

from ..conftest import ALICE, TIDS


@pytest.fixture
def home(grid):
    """The grid, where all farms are private, and the app runs."""
    for farm_id in (1, 2, 3):
        grid.manager.farms_accept(farm_id=farm_id, add=[TIDS["alice"]])
    grid.sign("down -v vault")
    grid.first_deploy = grid.sign("up --node north --publish web=choir")
    return grid


def test_from_the_first_up_to_down_she_reads_no_number(home):
    said = home.first_deploy + home.sign("up")
    assert "Nothing differs from app choir." in said
    assert "App choir runs.\n" in home.ask("ps")
    said += home.sign("stop db")
    assert "Stopped: choir/db. To run again: workloadmanager start choir" in said
    assert "App choir runs as revision 2: 1 stopped." in home.ask("ps")
    said += home.sign("stop")
    assert "App choir is stopped as revision 3.\n" in home.ask("ps")
    said += home.sign("start choir") + home.ask("ps cache --name choir", 1) + home.ask("port db 5432", 1)
    assert re.match(r"NAME +STATE", home.ask("ls").upper())
    said += home.sign("down -v")
    assert "Delete app choir:" in said
    assert [line for line in said.splitlines() if NUMBERED.search(line)] == []
    assert "EXPIRES" not in home.ask("ls --all").upper()


def test_a_failure_names_the_service_and_programs_keep_its_id(home):
    home.edit("nginx:1.27", "broken:1")
    with pytest.raises(apps.WorkloadsFailed) as caught:
        apps.Client(home.manager, ALICE, timeout=20).plan_up("compose.yaml").apply()
    assert caught.value.message.startswith("app choir does not run as it was changed: choir/web went back")
    assert [failure.label for failure in caught.value.failures] == ["2/web"]
    assert caught.value.next_step == "ps choir"
    assert json.loads(home.ask("ps --json"))["reservation_id"] == 2


def test_the_advice_for_an_app_with_the_name_of_its_service_starts_all_of_it(home):
    home.sign("up --name web --node north --publish web=other")
    advice = re.search("To run again: workloadmanager (.*)", home.sign("stop --name web"))[1]
    home.sign(advice)
    assert home.north.list_running(3) == ["db", "web"]


@pytest.mark.long
def test_of_two_reservations_with_one_name_the_old_one_keeps_its_number(home):
    home.sign("backup store safe --node gate --size 10GiB")
    home.sign("up --backup safe")
    home.await_snapshot(2)
    assert "delete the old one: workloadmanager down -v 2" in home.sign("move --node south")
    assert "Reservation 2 (choir) is stopped" in home.ask("ps 2")
    assert "App choir runs" in home.ask("ps choir")


def test_doctor_names_the_apps_without_backups(home, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_SECRET")
    doctor = "doctor --role user:alice --login alice"
    assert "the volumes of choir are in no backup" in home.run(doctor)
    home.sign("up --backup rest:https://other.example/choir")
    assert "backups are on for all volumes, of 1 app" in home.run(doctor)


def test_the_help_of_up_begins_with_the_everyday_options(cli):
    boxes = dict(re.findall(r"╭─ (.+?) ─+╮\n(.*?)╰", cli("up", "--help").out, re.DOTALL))
    assert list(boxes)[:2] == ["Arguments", "Options"]
    everyday = re.findall(r"(?m)^│ (--[a-z-]+)", boxes["Options"])
    assert {"--yes", "--publish", "--backup"} <= set(everyday)
    assert len(everyday) < 10
