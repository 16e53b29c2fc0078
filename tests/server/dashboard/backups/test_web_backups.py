"""A customer sees the backups of her app, turns them on and off, and restores one."""

import pytest
from support.backups import REPOSITORY, BackedUpApp, make_snapshot
from support.http_app import SECRET
from support.revisions import container
from support.suspensions import suspend

from ..change.steps import choir, inputs, shown, submit, touched, wrong
from ..choir import COMPOSE, sign_review
from ..order.steps import sent_by
from .apps import Vault, read_login, read_own_copies

__all__ = ["choir", "submit"]

APP = "/reservations/1"
BACKUPS = f"{APP}/backups"
SETUP = f"{BACKUPS}/setup"
DERIVED = {"repository": "choir-0a0b0c0d", "password": "c1" * 32, "login": "d2" * 32}
BUCKET = {**DERIVED, "place": "url", "url": "s3:https://s3.example/mine", "user": "ann", "secret": "hunter2"}


@pytest.fixture
def app(new_world):
    """Its one snapshot is 12 minutes old."""
    app = BackedUpApp(new_world)
    app.report(new_world.clock.now - 720)
    return app


@pytest.fixture
def snapshot(app):
    return app.status().backup.snapshots[0].snapshot_id


def has_secrets(page):
    return any(BUCKET[name] in page.response.text for name in ("password", "login", "secret"))


@pytest.mark.usefixtures("choir")
def test_an_app_without_backups_says_so_and_leads_to_them(submit):
    assert "No backups Backups…" in submit(APP)
    assert SETUP in submit(BACKUPS).links


@pytest.mark.usefixtures("app")
def test_parties_see_time_size_and_pause_and_others_only_the_age(submit):
    assert "2027-01-15 07:48 UTC 12 min ago · 5 GiB · revision 2 · paused for 1.5 s" in submit(BACKUPS)
    for who, is_party in (("alice", True), ("mallory", False)):
        page = submit(APP, who=who)
        assert "Last backup: 12 minutes ago" in page
        assert (BACKUPS in page.links, REPOSITORY in page) == (is_party, is_party)
    for path in (BACKUPS, SETUP):
        submit(path, who="mallory", status=403)


def test_a_snapshot_that_a_failed_update_has_touched_is_marked_and_not_preselected(new_world, app, submit):
    sound = make_snapshot(new_world.clock.now - 720)
    touched_by_update = make_snapshot(new_world.clock.now - 60, failed_update=3)
    app.report(snapshots=[sound, touched_by_update])
    page = submit(BACKUPS)
    assert "1 min ago · 5 GiB · revision 2, after the unfinished update to 3" in page
    assert [mark["value"] for _, mark in page.elements if "checked" in mark] == [sound["id"]]


def test_an_overdue_backup_is_a_task_and_its_failure_is_quoted(new_world, app, submit):
    new_world.clock.now += 3 * 3600
    app.report(failure="<b>no space</b>")
    assert "The backup of app is overdue" in submit("/apps")
    for page in map(submit, (APP, BACKUPS)):
        assert "Last backup: 3 hours ago (overdue; the latest attempt failed)" in page
        assert "<b>no space</b>" in page


def test_an_app_runs_though_its_backup_container_has_failed(app, submit):
    app.report(state="error")
    assert "app Running" in submit(APP)
    assert "A backup or restore of app failed" in submit("/apps")


def test_a_suspended_app_gets_backups_without_its_farmer(choir, submit):
    suspend(choir)
    sign_review(choir, submit(SETUP, BUCKET))
    assert (choir.status().waiting, bool(choir.status().backup.workload_id)) == (0, True)


def test_backups_to_a_bucket_seal_their_login_and_no_page_has_it(new_world, choir, submit):
    page = submit(SETUP, BUCKET, every="900")
    assert "sends a copy of all volumes to s3:https://s3.example/mine/choir-0a0b0c0d every 15 min" in shown(page)
    assert not has_secrets(page)
    sign_review(choir, page)
    choir.answer("change-paid", new_world.frank)
    login = {"AWS_ACCESS_KEY_ID": "ann", "AWS_SECRET_ACCESS_KEY": "hunter2", "RESTIC_PASSWORD": DERIVED["password"]}
    assert read_login(choir) == login
    assert read_own_copies(new_world, choir.history(current=True).revisions[0].json) >= {*login.values()}


@pytest.mark.long
@pytest.mark.usefixtures("choir")
@pytest.mark.parametrize(
    ("typed", "fields", "says"),
    [
        ({"url": "ftp://ann:hunter2@host/x"}, ["url"], "This is no URL"),
        ({"user": ""}, ["secret"], "Type both parts"),
        ({"user": "", "secret": ""}, ["secret"], "Type both parts"),
        ({"password": ""}, [], "The password of the backups is missing"),
        ({"repository": "../other"}, [], "The password of the backups is missing"),
        ({"place": "99"}, [], "Choose where"),
        ({"place": "same"}, [], "nothing to sign"),
        ({"every": "5"}, [], "60 seconds to 7 days"),
    ],
)
def test_a_wrong_form_comes_back_without_its_secrets(submit, typed, fields, says):
    page = submit(SETUP, BUCKET | typed)
    assert says in page
    assert (wrong(page), has_secrets(page)) == (fields, False)


def test_a_store_has_to_run_with_the_new_login_before_the_app_uses_it(choir, submit):
    vault = Vault(choir)
    typed = DERIVED | {"place": str(vault.id)}
    page = submit(SETUP, typed)
    assert ("Give choir a login at vault?" in page, has_secrets(page)) == (True, False)
    sign_review(vault, page)
    assert "has not started with the new login yet" in submit(SETUP, typed)
    vault.work()
    assert "Turn on backups for choir?" in submit(SETUP, typed)


def test_another_period_keeps_the_repository(app, submit):
    assert touched(sign_review(app, submit(SETUP, place="same", every="86400"))) == ["backup"]
    assert (app.status().backup.every, app.status().backup.repository) == (86400, REPOSITORY)


def test_turning_them_off_hides_no_data_and_keeps_the_list(app, submit):
    page = submit(BACKUPS, do="off")
    assert "No more backups are taken" in page
    assert "Sign the change" in page
    sign_review(app, page)
    app.work()
    assert "12 minutes ago (backups are off)" in submit(BACKUPS)
    assert "workloadmanager restore app --name copy" in submit(BACKUPS)


@pytest.mark.parametrize(("data_only", "fields"), [("", ["flist", "restore"]), ("yes", ["restore"])])
def test_a_restore_brings_back_the_services_unless_she_asks_only_for_the_data(app, submit, snapshot, data_only, fields):
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    app.work()
    page = submit(BACKUPS, snapshot=snapshot, data_only=data_only)
    assert "It replaces the data Its volumes go back to the backup of 2027-01-15 07:48 UTC" in page
    assert touched(sign_review(app, page)) == fields


@pytest.mark.usefixtures("app")
def test_a_backup_that_is_no_longer_listed_is_not_restored(submit):
    assert "Choose one of these backups." in submit(BACKUPS, snapshot=make_snapshot(1)["id"])


def test_a_co_signer_sees_that_data_is_replaced_but_not_when_a_restore_is_only_dropped(new_world, submit):
    app = BackedUpApp(new_world, signing_request_delete={"signers": [new_world.bob.tid], "quorum_min": 1})
    for restore in ({"snapshot": "ab" * 32, "number": 3}, None):
        app.change(app.with_options(restore=restore))
        page = shown(submit(f"{APP}/sign?purpose=change", who="bob"))
        assert ("Agree, and replace the data" in page, "REPLACES THE DATA" in page) == (bool(restore), bool(restore))
        app.answer("change", new_world.bob)
        app.work()


@pytest.mark.parametrize("fate", ["ended", "lost", "offline"])
def test_an_app_without_its_machine_shows_the_command_that_restores_it(new_world, app, submit, snapshot, fate):
    assert "Review the restore" in submit(BACKUPS)
    if fate == "ended":
        new_world.sign(app.reservation, "delete", new_world.alice)
    elif fate == "lost":
        new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    else:
        new_world.clock.now += 3600
    for page in (submit(BACKUPS), submit(BACKUPS, snapshot=snapshot)):
        assert "workloadmanager restore app --node NODE" in page
        assert "Review the restore" not in page


def test_the_backup_container_is_no_service_in_forms(app, submit):
    assert [name for name in inputs(submit(f"{APP}/change")) if name.startswith("image")] == ["image-3", "image-4"]
    assert touched(sign_review(app, submit(f"{APP}/change", image_4="registry.example/web:2"))) == ["flist"]
    again = submit("/order?again=1")
    assert sent_by(again)["image"] == ["registry.example/db:1", "registry.example/web:2"]
    assert "its backups, which you can turn on" in again


def test_two_apps_with_one_name_say_which_is_which(new_world, app, submit):
    twin = new_world.bring("pay", new_world.order(name="app", replaces=app.id))
    assert "Reservation 1 is moving to reservation 2" in submit("/apps")
    new_world.sign(twin, "farmer", new_world.frank)
    assert "Reservation 2 replaces reservation 1" in submit("/apps")
    assert "Reservation 1 was replaced by reservation 2" in submit(APP)


def test_the_target_of_a_move_says_so_and_offers_no_start(app, submit):
    app.change(app.with_options(stopped=True))
    app.work(stopped=True)
    assert "workloadmanager start" in submit(APP)
    app.change(app.with_options(stopped=True, restore={"snapshot": "ab" * 32, "number": 4, "preload": True}))
    assert "Reservation 1 is the target of a move" in submit("/apps")
    assert "workloadmanager start" not in submit(APP)


@pytest.mark.usefixtures("choir")
@pytest.mark.parametrize("kind", ["image", "compose", "again"])
def test_a_new_order_says_that_it_has_no_backups_and_keeps_her_copies_of_its_secrets(new_world, submit, kind):
    forms = {
        "image": {"image": "nginx:1.27", "secrets": "TOKEN=first"},
        "compose": {"compose": "yes", "file": COMPOSE.replace("=choir", "=band"), "variable.TOKEN": "first"},
        "again": sent_by(submit("/order?again=1")),
    }
    page = submit("/order", forms[kind] | {"name": "band", "time": "30"})
    assert "No backups: its data has one copy" in page
    assert "first" in read_own_copies(new_world, inputs(page)["json"])


def test_a_changed_password_has_her_copy_also_after_going_back_to_the_form(new_world, choir, submit):
    review = submit(f"{APP}/change", {f"secrets-{choir.number('web')}": "TOKEN=second\nMODE="})
    form = submit(f"{APP}/change", inputs(review) | {"do": "change"})
    sign_review(choir, submit(f"{APP}/change", inputs(form)))
    assert read_own_copies(new_world, choir.history(current=True).revisions[0].json) >= {"second", "plain"}


def test_a_pause_near_its_limit_is_a_task_until_she_allows_a_longer_one(new_world, app, submit):
    app.report(snapshots=[make_snapshot(new_world.clock.now, pause=25)])
    assert "need a longer pause" in submit("/apps")
    assert SETUP in submit("/apps").links
    assert "--max-pause" in " ".join(app.status().warnings)
    sign_review(app, submit(SETUP, {"place": "same"}, pause="120"))
    assert "need a longer pause" not in submit("/apps")
    assert "--max-pause" not in " ".join(app.status().warnings)


def test_she_chooses_how_long_backups_are_kept(app, submit):
    assert "kept for 30 days" in submit(BACKUPS)
    sign_review(app, submit(SETUP, {"place": "same"}, keep="90"))
    assert "kept for 90 days" in submit(BACKUPS)


def test_the_review_says_if_a_restore_discards_the_present_data(app, snapshot, submit):
    page = submit(BACKUPS, {"snapshot": snapshot, "discard-present": "yes"})
    assert "so it is lost for good" in page
    sign_review(app, page)
    assert app.draft()["options"][3]["restore"]["discard_present"]


def test_the_page_leads_to_the_snapshots_of_an_earlier_repository(new_world, app, submit):
    app.change(app.with_options(backup={"to": f"{REPOSITORY}-other"}))
    app.report(new_world.clock.now, repository=f"{REPOSITORY}-other")
    assert "backup list 1" in submit(BACKUPS)


def test_a_replaced_app_does_not_start_beside_its_successor_and_its_reviews_name_that(new_world, app, submit):
    app.change(app.with_options(stopped=True))
    app.work()
    service = container(new_world, 1)
    new_world.bring("deploy", new_world.order(name="app", replaces=app.id, volumes=[], containers=[service]))
    assert "2 replaces 1; stop that first" in submit(f"{APP}/services?do=start", status=409)
    assert "Reservation 1 was replaced by reservation 2" in submit(SETUP, {"place": "same"}, every="900")


def test_the_pages_that_delete_an_app_say_what_its_last_snapshot_lacks(new_world, submit, get_new_page):
    app = BackedUpApp(new_world)
    assert "It has no snapshot yet." in submit(f"{APP}/sign?purpose=delete")
    app.report(new_world.clock.now - 720)
    loss = "Its last snapshot is 12 minutes old, and what was written since is lost."
    page = submit(f"{APP}/sign?purpose=delete")
    assert loss in page
    assert "workloadmanager backup now 1" in page
    assert loss in get_new_page(f"{APP}/delete", secret=SECRET)
