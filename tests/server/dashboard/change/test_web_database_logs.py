"""What the pages say about the logs of databases, and how a customer goes on without one."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.revisions import App

from workloadmanager.node.files._wal import describe_left_logs
from workloadmanager.rules import ContainerReport
from workloadmanager.rules.status._phases import read_left_logs

from ..choir import sign_review
from .steps import app, shown, submit, touched

__all__ = ["app", "submit"]
APP = "/reservations/1"
WITHOUT_LOGS = f"{APP}/without-logs"
LOG = "/srv/Ada's notes.db-wal"
LOSS = f"the log web:{LOG}, with the latest rows of its database"


def refuse_update(app, state="ok"):
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    app.work(state, "its node refuses it", reverted=state == "ok", **describe_left_logs("web", [LOG]).facts)


@pytest.mark.parametrize("state", ["ok", "error"], ids=["it went back", "it failed"])
def test_she_goes_on_without_a_log_that_has_held_a_change_back(app, submit, state):
    refuse_update(app, state)
    assert WITHOUT_LOGS in submit(APP).links
    review = submit(WITHOUT_LOGS)
    assert f"It deletes data {LOSS}" in review
    assert "Sign, and go on without that data" in review
    assert touched(sign_review(app, review)) == ["attempt"]
    assert app.draft()["delete_logs"] == [f"web:{LOG}"]


def test_her_consent_is_not_repeated_by_the_next_change(app, submit):
    refuse_update(app)
    sign_review(app, submit(WITHOUT_LOGS))
    app.work()
    sign_review(app, submit(f"{APP}/services?do=restart"))
    assert "delete_logs" not in app.draft()


def test_her_consent_still_counts_when_the_same_change_meets_a_further_log(app, submit):
    refuse_update(app)
    sign_review(app, submit(WITHOUT_LOGS))
    app.work("ok", describe_left_logs("web", ["/srv/other.db-wal"]), reverted=True)  # as a node of 0.22 says it
    sign_review(app, submit(WITHOUT_LOGS))
    assert app.draft()["delete_logs"] == [f"web:{LOG}", "web:/srv/other.db-wal"]


def test_the_output_of_a_program_does_not_offer_to_delete_a_log(app, submit):
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    app.work("ok", f"it ended with code 1; its last output: {describe_left_logs('web', [LOG])}", reverted=True)
    assert WITHOUT_LOGS not in submit(APP).links
    assert submit(WITHOUT_LOGS).response.url.path == APP


def test_only_the_customer_goes_on_without_a_log_and_its_review_stores_nothing(new_world, app, submit):
    refuse_update(app)
    before = new_world.content()
    submit(WITHOUT_LOGS, who="mallory", status=403)
    assert submit(WITHOUT_LOGS, do="change").response.url.path == APP
    assert new_world.content() == before


def test_a_co_signer_reads_which_log_a_revision_deletes(new_world, submit):
    signers = [new_world.bob.tid, new_world.carol.tid]
    app = App(new_world, signing_request_provision={"signers": signers, "quorum_min": 2})
    app.change(app.edited(4, flist="docker://registry.example/web:2") | {"delete_logs": [f"web:{LOG}"]})
    assert LOSS in submit(APP, who="bob")
    review = shown(submit(f"{APP}/sign?purpose=change", who="bob"))
    assert LOSS in review
    assert "Agree, and delete the data" in review


@pytest.mark.usefixtures("app")
def test_the_page_that_deletes_an_app_warns_of_the_log_of_a_shared_file(new_world, submit):
    warning = "The shared file /srv/app.db lacks its latest rows"
    assert warning not in submit(f"{APP}/sign?purpose=delete")
    new_world.report("1-4", new_world.north, data_json=json.dumps({"shared_files": ["/srv/app.db"]}))
    assert warning in submit(f"{APP}/sign?purpose=delete")


@given(st.lists(st.text("ab '\";\\$é", max_size=8), min_size=1, max_size=3))
def test_the_logs_in_a_stored_message_of_0_22_are_read_whatever_their_names(names):
    logs = [f"/srv/{name}.db-wal" for name in names]
    assert read_left_logs(ContainerReport(), describe_left_logs("web", logs)) == tuple(f"web:{log}" for log in logs)
