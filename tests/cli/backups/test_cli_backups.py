"""`up --backup` adds backups that follow the app, and `backup` shows, opens and deletes them."""

import base64
import hashlib
import json
import os

import pytest
from support.waiting import until

from workloadmanager import drafts

from ..conftest import ALICE, TIDS
from .conftest import FEATURES
from .steps import stop_with_snapshot

pytestmark = pytest.mark.sweep

BUCKET = "s3:https://s3.example/bucket"


def list_mounts(grid, name="backup"):
    return [mount["mountpoint"] for mount in grid.north.apps[2][name]["volumes"]]


def test_a_plan_without_backups_says_so_in_one_line(grid):
    assert grid.ask("up --dry-run").count("No backups") == 1
    assert "No backups" not in grid.ask("up --dry-run --backup vault")
    assert grid.status(1).revision == 1


def test_the_store_learns_the_login_of_a_repository_and_not_its_password(choir):
    printed = json.loads(choir.ask("backup password --json"))
    assert printed == {"RESTIC_REPOSITORY": choir.status(2).backup.repository, **choir.north.variables(2, "backup")}
    digest = base64.b64encode(hashlib.sha1(printed["RESTIC_REST_PASSWORD"].encode()).digest()).decode()  # noqa: S324
    login = f"{printed['RESTIC_REST_USERNAME']}:{{SHA}}{digest}"
    assert choir.gate.variables(1, "server") == {"BACKUP_REPOSITORIES": login}
    assert printed["RESTIC_PASSWORD"] != printed["RESTIC_REST_PASSWORD"]


def test_the_key_and_the_url_give_the_password_without_a_server(choir, monkeypatch):
    printed = choir.ask("backup password choir")
    monkeypatch.setenv("WORKLOADMANAGER_CONNECT", f"unix://{choir.folder}/nobody")
    assert choir.ask(f"backup password {choir.status(2).backup.repository}") == printed


@pytest.mark.long
@pytest.mark.parametrize("options", ["", "--backup vault", "--backup ' Vault '", "--backup-every hourly"])
def test_up_again_changes_nothing(choir, options):
    assert "Nothing differs" in choir.sign(f"up {options}")
    assert (choir.status(1).revision, choir.status(2).revision) == (2, 1)


def test_an_app_keeps_its_restic_until_its_customer_names_another_one(grid):
    grid.sign("up --node north --backup vault --backup-image restic/restic:0.18.0")
    assert "Nothing differs" in grid.sign("up --backup vault")
    grid.sign("up --backup-image restic/restic:0.18.1")
    assert "restic:0.18.1" in grid.north.apps[2]["backup"]["flist"]
    assert [workload.name for workload in grid.status(2).workloads if workload.revision > 1] == ["backup"]


def test_backups_are_added_to_an_app_that_runs_without_touching_its_services(grid):
    grid.sign("up --node north")
    grid.sign("up --backup vault --backup-every 15m --max-pause '2 minutes'")
    backup = grid.north.options(2, "backup").backup
    assert (backup.every, backup.max_pause) == (900, 120)
    assert [workload.name for workload in grid.status(2).workloads if workload.revision > 1] == ["backup"]
    assert grid.await_snapshot(2).snapshot_id[:8] in grid.ask("backup list")
    assert "Last backup: just now" in grid.ask("ps")


def test_a_small_snapshot_does_not_look_empty(grid):
    grid.snapshot_size = 20 * 1024
    grid.sign("up --node north --backup vault")
    grid.await_snapshot(2)
    assert "20 KiB" in grid.ask("backup list")


@pytest.mark.parametrize(("written", "every"), [("vault", 3600), ("{to: vault, every: Daily, max_pause: 1m}", 86400)])
def test_a_compose_file_asks_for_backups(grid, written, every):
    grid.edit("services:", f"x-workloadmanager: {{node: north, backup: {written}}}\nservices:")
    grid.sign("up")
    assert grid.status(2).backup.every == every


def test_backups_follow_the_volumes_through_changes_and_a_rollback(choir):
    choir.edit("rows:/rows]", "rows:/rows, more:/more]")
    choir.edit("rows: }", "rows: , more: }")
    choir.sign("up")
    assert list_mounts(choir) == ["/volumes/files", "/volumes/rows", "/volumes/more"]
    choir.sign("rollback 2 --hide-data db")
    assert list_mounts(choir) == ["/volumes/files", "/volumes/rows", "/volumes/more"]
    choir.edit(", more:/more", "")
    choir.edit(", more: }", "}")
    choir.sign("up --delete-data more")
    assert list_mounts(choir) == ["/volumes/files", "/volumes/rows"]


def test_volumes_keep_their_folders_when_backups_are_turned_off_and_on_after_a_move(grid):
    """A move numbers the volumes anew. With new folders, a restore would give one volume the data of the other."""
    mounts = [{"volume_id": "-2", "mountpoint": "/files"}, {"volume_id": "-3", "mountpoint": "/rows"}]
    order = {
        "customer_tid": "alice",
        "expiration_reservation": "30 days",
        "containers": [{"workload_id": 1, "name": "db", "flist": "docker://postgres:15", "volumes": mounts}],
        "volumes": [{"workload_id": number, "size": 1} for number in (2, 3)],
    }
    (grid.folder / "choir.json").write_text(json.dumps(order))
    grid.sign("up choir.json --node south --backup vault")
    grid.sign("move choir --node north")
    before = grid.north.apps[3]["backup"]["volumes"]
    assert {mount["volume_id"]: mount["mountpoint"] for mount in before} == {"3-1": "/volumes/2", "3-2": "/volumes/3"}

    alice = drafts.Customer(TIDS["alice"], ALICE)
    repository = drafts.find_repository(grid.manager, [ALICE], 3)
    for backups in (None, drafts.BackupConfig(repository)):
        present = drafts.read_present(grid.manager, 3, alice)
        drafts.set_backups(grid.manager, present, backups, grid.clock.now).sign(grid.manager, alice)
        grid.run("reservation watch 3 --until running --interval 0.05")
    assert grid.north.apps[3]["backup"]["volumes"] == before


def test_a_volume_that_is_made_again_while_backups_are_off_gets_the_folder_of_its_name(choir):
    original = (choir.folder / "compose.yaml").read_text()
    choir.edit("files:/files, ", "")
    choir.edit("files: , ", "")
    choir.sign("up --backup none --delete-data files")
    (choir.folder / "compose.yaml").write_text(original)
    choir.sign("up --backup vault")
    assert list_mounts(choir) == ["/volumes/rows", "/volumes/files"]


def test_a_mounted_volume_is_deleted_in_one_command(choir):
    choir.edit("files:/files, ", "")
    choir.edit("files: , ", "")
    choir.sign("up --delete-data files")
    assert list_mounts(choir) == ["/volumes/rows"]


def test_a_service_can_be_called_backup(choir):
    choir.edit("services:", "services:\n  backup: {image: 'busybox:1'}")
    choir.sign("up")
    assert list_mounts(choir, "backup-2") == ["/volumes/files", "/volumes/rows"]
    assert "Nothing differs" in choir.sign("up")


def test_a_stopped_app_is_still_backed_up(choir):
    assert "It answers" in choir.sign("up")
    printed = choir.sign("stop")
    assert "Reservation 2 is stopped" in printed
    assert "It answers" not in printed
    assert choir.north.list_running(2) == []
    assert not choir.north.options(2, "backup").stopped


def test_an_app_keeps_away_from_its_store(grid):
    assert "on node gate" in grid.ask("up --dry-run")
    assert "on node gate" not in grid.ask("up --dry-run --backup vault")
    assert "would be lost together" in grid.sign("up --backup vault --node gate", status=1)


def test_the_plan_warns_of_one_farmer_and_of_a_store_that_ends_first(grid):
    printed = grid.ask("up --dry-run --backup vault --for 200d")
    assert "one farmer has both" in printed
    assert "the store vault ends first" in printed
    grid.run("farm edit north-farm --farmer farmer")
    assert "Warning" not in grid.ask("up --dry-run --backup vault --node north")


def test_a_node_without_backups_is_refused_before_anything_is_signed(grid):
    grid.north.offer([feature for feature in FEATURES if feature != "backup"])
    assert "north does not offer backups" in grid.sign("up --backup vault --node north", status=1)
    assert grid.status(1).revision == 1


def test_a_gateway_that_would_refuse_the_text_is_refused_before_anybody_pays(grid):
    earlier = [feature for feature in FEATURES if feature != "restarts"]
    grid.gate.offer([*earlier, "filled"], gateway="gw.example", architecture="amd64")
    assert "choose another gateway" in grid.sign("up --node north --publish web", status=1)
    grid.edit("    image:", "    restart: always\n    image:")
    grid.sign("up --node north --publish web")
    grid.edit("restart: always", "restart: on-failure:3")
    assert "choose another gateway" in grid.sign("up", status=1)


def test_bad_input_is_refused_with_its_cause_and_without_its_password(grid):
    causes = {
        "--backup valut": "did you mean 'vault'",
        "--backup https://alice:hunter2@host.example/x": "write rest:https://",
        "--backup sftp:host:/backups": "write rest:https://",
        "--backup s3:https://s3.example/": "lacks the bucket",
        f"--backup {BUCKET}": "AWS_ACCESS_KEY_ID",
        "--backup vault --backup-every often": "--backup-every",
        "--backup vault --backup-every 5s": "must be 60 seconds to 7 days",
        "--backup vault --backup-keep forever": "--backup-keep",
        "--backup vault --backup-keep 1d": "must be 2 days to 10 years",
        "--backup vault --backup-memory 2": "has no unit",
        "--backup-every 1h": "name a store or a URL",
    }
    for options, cause in causes.items():
        printed = grid.sign(f"up {options}", status=1)
        assert cause in printed
        assert "hunter2" not in printed


def test_a_login_in_a_url_is_sealed_and_can_be_corrected(grid):
    printed = grid.sign("up --node north --backup 'REST:HTTPS://alice:p%40ss:w/rd@Host.example:8000/alice/'")
    url = grid.status(2).backup.repository
    assert url.startswith("rest:https://host.example:8000/alice/choir-")
    assert grid.north.variables(2, "backup")["RESTIC_REST_PASSWORD"] == "p@ss:w/rd"  # noqa: S105
    assert "w/rd" not in printed + grid.manager.reservation_get(reservation_id=2).json
    grid.sign("up --backup rest:https://alice:right@host.example:8000/alice")
    assert grid.north.variables(2, "backup")["RESTIC_REST_PASSWORD"] == "right"  # noqa: S105
    assert grid.north.options(2, "backup").backup.to == url


def test_a_computer_without_the_login_of_a_bucket_keeps_it(grid, monkeypatch):
    with monkeypatch.context() as first:
        first.setenv("AWS_ACCESS_KEY_ID", "id")
        first.setenv("AWS_SECRET_ACCESS_KEY", "secret")
        grid.sign(f"up --backup {BUCKET}")
    assert "Nothing differs" in grid.sign(f"up --backup {BUCKET}")


@pytest.mark.long
def test_the_largest_files_that_an_app_can_have_come_back(grid):
    content = os.urandom(128 * 1024)
    (grid.folder / "web.conf").write_bytes(content)
    grid.sign("up --node north --backup vault")
    grid.await_snapshot(2)
    grid.sign("restore --node south")
    assert grid.south.options(3, "web").files["/etc/web.conf"].content == content


def test_a_repository_outlives_its_app_until_it_is_deleted(choir):
    url = choir.status(2).backup.repository
    assert "still takes its backups there" in choir.sign("backup delete choir", status=1)
    assert "Its backups stay" in choir.sign("down -v")
    assert url in choir.ask("backup list vault")
    assert url in choir.ask("down -v --name vault --dry-run")
    choir.sign("backup delete choir")
    assert choir.gate.variables(1, "server") == {"BACKUP_REPOSITORIES": "", "BACKUP_DELETED": url.rpartition("/")[2]}
    assert "There is no snapshot" in choir.ask("backup list choir")
    assert "no snapshot" in choir.sign("restore choir", status=1)


def test_backups_are_turned_off_and_their_password_is_still_known(choir):
    printed = choir.ask("backup password")
    assert "backups end" in choir.sign("up --backup none")
    assert "takes no backups" in choir.ask("backup now", status=1)
    assert choir.ask("backup password") == printed


def test_a_store_grows_and_keeps_its_logins(choir):
    logins = choir.gate.variables(1, "server")
    assert "10 GiB → 20 GiB" in choir.sign("backup store vault --size 20GB")
    assert choir.gate.variables(1, "server") == logins
    assert "is no store" in choir.sign("backup store choir", status=1)


def test_a_new_key_opens_the_backups_with_their_old_password(choir, monkeypatch):
    printed = choir.ask("backup password")
    choir.run("key new fresh --no-passphrase")
    with monkeypatch.context() as as_alice:
        as_alice.delenv("WORKLOADMANAGER_SECRET")
        edited = choir.run("user edit alice --key fresh --sign-with alice --role user:alice --login alice")
    assert "The new key opens the backups of choir" in edited
    assert choir.run("backup password --key fresh") == printed
    choir.run("restore --node south --key fresh --yes --timeout 20")
    assert choir.south.variables(3, "db") == {"PASSWORD": "open sesame"}


@pytest.mark.long
def test_retention_and_memory_are_set_stay_and_go_along_with_a_move(choir):
    assert "keeps snapshots for 90 days" in choir.sign("up --backup-keep '90 Days' --backup-memory 1G")
    assert "Nothing differs" in choir.sign("up")
    choir.sign("move --node south")
    assert choir.south.options(3, "backup").backup.keep_days == 90
    assert choir.south.apps[3]["backup"]["capacity"]["memory"] == 1024
    choir.edit("services:", "x-workloadmanager: {backup: {keep: 30d}}\nservices:")
    choir.sign("up")
    assert choir.south.options(3, "backup").backup.keep_days == 30


def test_a_session_token_goes_along_with_its_key(grid, monkeypatch):
    login = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "for an hour"}
    for name, value in login.items():
        monkeypatch.setenv(name, value)
    assert "once AWS_SESSION_TOKEN expires" in grid.sign(f"up --node north --backup {BUCKET}")
    assert login.items() <= grid.north.variables(2, "backup").items()
    grid.sign(f"up --backup {BUCKET.replace('//', '//other:key@')}")
    assert "AWS_SESSION_TOKEN" not in grid.north.variables(2, "backup")


def test_down_says_what_the_last_snapshot_lacks_and_how_to_take_one(choir):
    plan = choir.ask("down -v --dry-run")
    assert " old, and what was written since is lost." in plan
    assert "workloadmanager backup now 2" in plan
    assert "workloadmanager stop 2" in plan
    assert "https://choir.gw.example goes offline." in plan
    assert "It publishes" not in plan
    stop_with_snapshot(choir, 2)
    plan = choir.ask("down -v --dry-run")
    assert "has all that its services wrote before they stopped" in plan
    assert "backup now" not in plan
    choir.sign("up --backup none")
    plan = choir.ask("down -v --dry-run")
    assert "Its backups are off, so what was written in the last " in plan
    assert "backup now" not in plan


def test_commands_name_the_backups_of_a_deleted_app_while_there_are_some(choir):
    choir.sign("down -v")
    until(lambda: choir.manager.reservation_get(reservation_id=2).next_action == "deleted", "the deletion")
    for line in ("ps", "ps choir", "logs choir/web"):
        assert "workloadmanager restore choir" in choir.ask(line, status=1)
    choir.sign("backup delete choir")
    assert "restore" not in choir.ask("ps", status=1)
