"""A customer updates, restarts, stops and starts her services, and puts their disks where their data is."""

import json

import pytest
from support.revisions import FEATURES, offer_change

from workloadmanager.rules.hosting._build_record import BuildRecord

from ..choir import sign_review
from .steps import CHANGE, ROLLBACK, app, choir, inputs, shown, submit, touched, wrong

__all__ = ["app", "choir", "submit"]
APP = "/reservations/1"
DO = f"{APP}/services?do="
ROWS = "/var/lib/db/rows"


@pytest.mark.parametrize(("verb", "label", "field"), [("update", "Update", "pull"), ("restart", "Recreate", "attempt")])
def test_all_services_or_one_are_updated_or_recreated_as_often_as_she_likes(app, submit, verb, label, field):
    assert f"{DO}{verb}" in submit(APP).links
    assert touched(sign_review(app, submit(f"{DO}{verb}"))) == [field, field]
    app.work()
    link = f"{DO}{verb}&service=4"
    assert link in submit(CHANGE).links
    review = submit(link)
    assert f"{label} web of app?" in review
    assert "All other files start afresh" in review
    assert touched(sign_review(app, review)) == [field]


def test_a_stopped_app_can_only_be_started(app, submit):
    sign_review(app, submit(f"{DO}stop"))
    app.work(stopped=True)
    assert [link for link in submit(APP).links if link.startswith(DO)] == [f"{DO}start"]
    assert "nothing to sign" in submit(f"{DO}restart", status=409)
    assert touched(sign_review(app, submit(f"{DO}start"))) == ["stopped", "stopped"]


def test_an_image_with_a_digest_is_not_updated(app, submit):
    app.change(app.edited(4, flist=f"docker://registry.example/web@sha256:{'0' * 64}"))
    app.work()
    assert "no digest" in submit(f"{DO}update&service=4", status=409)


def test_a_restart_does_not_bring_back_a_version_that_has_failed(app, submit):
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    app.work(reverted=True)
    assert "roll back or correct that first" in submit(f"{DO}restart", status=409)


@pytest.mark.usefixtures("app")
def test_these_links_store_nothing_and_are_only_for_the_customer(new_world, submit):
    before = new_world.content()
    submit(f"{DO}stop")
    submit(f"{DO}stop", who="mallory", status=403)
    submit(f"{DO}stop&service=2", status=404)
    submit(f"{DO}erase", status=404)
    assert submit(f"{DO}stop", do="change").response.url.path == APP
    assert new_world.content() == before


@pytest.fixture
def misplaced(new_world, app):
    """An app whose db has its disk at /data, and its rows elsewhere."""
    new_world.report("1-3", new_world.north, data_json=json.dumps({"image_volumes": [ROWS]}))
    return app


def test_a_disk_moves_to_the_data_and_the_review_names_both_folders(misplaced, submit):
    assert f"It keeps data in {ROWS} , which is on no volume" in submit(CHANGE)
    review = submit(CHANGE, folder_3_1=ROWS)
    assert f"The data of db in {ROWS} moves to the volume data." in review
    assert "The data of db in /data stays on the volume data, but goes out of sight" in review
    assert touched(sign_review(misplaced, review)) == ["volumes"]


def test_a_new_disk_takes_the_data_and_hides_none(new_world, misplaced, submit):
    review = submit(CHANGE, inputs(submit(CHANGE)) | {"new-size-3": "2"})
    assert f"The data of db in {ROWS} moves to the volume data-2." in review
    assert "out of sight" not in shown(review)
    sign_review(misplaced, review)
    misplaced.answer("change-paid", new_world.frank)
    assert [mount["mountpoint"] for mount in misplaced.draft()["containers"][0]["volumes"]] == ["/data", ROWS]


@pytest.mark.usefixtures("misplaced")
def test_the_review_promises_no_move_that_an_older_machine_does_not_make(new_world, submit):
    offer_change(new_world, new_world.north, ["options", "change"])
    assert f"{ROWS} goes out of sight" in submit(CHANGE, new_size_3="2", new_folder_3="/var/lib/db")


@pytest.mark.usefixtures("app")
def test_a_disk_needs_a_folder_of_its_own(submit):
    assert wrong(submit(CHANGE, folder_3_1="")) == ["folder-3-1"]
    assert wrong(submit(CHANGE, new_size_3="1", new_folder_3="/data/")) == ["new-folder-3"]


def test_a_read_only_disk_stays_so_at_its_new_folder(app, submit):
    draft = app.draft()
    draft["options"][1]["read_only"] = ["/data"]
    app.change(draft)
    app.work()
    sign_review(app, submit(CHANGE, folder_3_1="/srv"))
    assert app.draft()["options"][1]["read_only"] == ["/srv"]


def test_the_plain_variables_of_a_compose_file_are_not_called_passwords(choir, submit):
    assert "Sealed variables TOKEN= MODE=" in submit(CHANGE)
    review = submit(CHANGE, {f"secrets-{choir.number('web')}": "TOKEN=new\nMODE=fancy"})
    assert "Sealed variable TOKEN changed Sealed variable MODE changed" in review


@pytest.mark.usefixtures("misplaced")
def test_the_review_warns_that_the_files_of_any_other_folder_do_not_move(submit):
    assert "Save them first" in submit(CHANGE, folder_3_1="/srv")
    assert "Save them first" not in submit(CHANGE, folder_3_1=ROWS)


def test_the_review_names_the_files_beside_the_code_if_their_container_is_replaced(app, submit):
    draft = app.edited(4, flist="docker://registry.example/web:2")
    draft["options"][-1]["secrets"] = BuildRecord(code_folders=("/app",)).as_labels()
    app.change(draft)
    app.work()
    assert "The data of web in /app is lost" in submit(f"{DO}restart")
    assert "is lost" not in shown(submit(f"{DO}stop"))


def test_the_review_of_a_rollback_names_her_files_that_go_back(new_world, app, submit):
    offer_change(new_world, new_world.north, [*FEATURES, "filled"])
    for content in ("aGkK", "aG8K"):
        draft = app.draft()
        draft["options"][1] |= {"filled": {"/data": ["/data/acl"]}, "files": {"/data/acl": {"content": content}}}
        app.change(draft)
        app.work()
    assert "Your files go back, too: /data/acl." in submit(ROLLBACK, to="2")
