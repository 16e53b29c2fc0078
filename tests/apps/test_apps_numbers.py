"""An app can be called ``2`` while another one has that id. No command or call takes one for the other."""

import shutil

import pytest
from support.waiting import until

from workloadmanager.errors import Conflict

pytestmark = pytest.mark.sweep


@pytest.fixture
def preview(choir, monkeypatch):
    """Alice is in the folder of the app ``2``, which is reservation 3."""
    monkeypatch.chdir(shutil.copytree(choir.folder, choir.folder.with_name("2")))
    choir.sign("up --node north --backup vault")
    choir.await_snapshot(3)
    return choir


def test_a_text_that_fits_two_apps_is_refused_with_a_way_to_each(preview, alice):
    lines = ["down -v 2", "stop 2/web", "restore 2", "restore choir --from 2", "move 2 --node south", "backup delete 2"]
    refusals = [preview.sign(line, status=1) for line in lines]
    refusals += [preview.ask(line, status=1) for line in ("ps 2", "backup list 2", "workload export 2/web / all.tar")]
    refusals.append(preview.run("reservation get 2", status=1))  # the customer has several keys, and names none
    for refusal in refusals:
        assert "write +2 for the one with that id, or +3 for the one with that name" in refusal
    with pytest.raises(Conflict):
        alice.plan_down("2", volumes=True)
    assert [preview.find(text) for text in ("+2", "+3", "+2/web", "--name 2")] == [2, 3, 2, 3]
    assert [alice.get(app).id for app in (2, "+2", alice.get(2), "3")] == [2, 2, 2, 3]


def test_in_its_folder_each_app_is_meant_by_itself(preview, monkeypatch):
    preview.sign("restore")
    assert [preview.status(number).revision for number in (2, 3)] == [1, 2]
    monkeypatch.chdir(preview.folder)
    preview.sign("restore")
    preview.sign("down web")
    assert [preview.status(number).revision for number in (2, 3)] == [3, 2]
    for line in ("exec web true", "logs web", "restart web"):  # these nodes let nobody in
        assert "+3" not in preview.ask(line, status=1)


@pytest.mark.long
def test_the_name_of_a_deleted_app_does_not_become_an_id(preview, alice):
    preview.sign("down -v")
    until(lambda: alice.get(3).reservation.next_action == "deleted", "the deletion")
    with pytest.raises(Conflict):
        alice.plan_down("2", volumes=True)
    preview.sign("restore --node north")
    assert (preview.status(4).name, preview.status(2).revision) == ("2", 1)


def test_a_folder_without_an_app_does_not_mean_the_app_with_its_number(choir, monkeypatch):
    monkeypatch.chdir(shutil.copytree(choir.folder, choir.folder.with_name("2")))
    assert 'you have no app "2"' in choir.sign("restore", status=1)


def test_a_repository_tells_that_a_number_was_the_name_of_its_app(choir):
    refusal = choir.sign("restore 2 --from rest:https://old.example/2-5f0c2a9e --discard-present", status=1)
    assert "is for a restore in place" in refusal


def test_a_number_that_is_no_id_is_a_name(grid, alice):
    grid.sign("up --node north --name 2048")
    grid.sign("up --node north --name 2026-12")
    assert (grid.find("2048"), alice.get("2048").id, grid.find("2026-12")) == (2, 2, 3)


def test_a_name_is_not_taken_for_the_id_of_a_workload(choir):
    gwid = next(workload.workload_id for workload in choir.status(2).workloads if workload.name == "web")
    choir.sign(f"up --node north --name {gwid}")
    assert f"write +{gwid} for" in choir.sign(f"stop {gwid}", status=1)
    assert choir.find(f"+{gwid}") == 2
