"""`restore` brings an app back with the customer's key alone: in place, as a copy, or on another node."""

from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path

import pytest
from support.waiting import until

from ..apps import ordering_copies
from .conftest import DIGEST, FEATURES

pytestmark = pytest.mark.sweep

CURRENT = [*FEATURES, "kept_folders"]
UPGRADE = "its farmer has to upgrade it"


def test_an_app_comes_back_on_another_node_with_its_images_sizes_secrets_and_names(choir, monkeypatch):
    choir.switch_off(choir.north)
    monkeypatch.delenv("PASSWORD")
    monkeypatch.chdir(choir.folder.parent)
    printed = choir.sign("restore Choir --node south")
    assert "which lacks the last" in printed
    assert "https://choir.gw.example" in printed
    assert choir.find("choir") == 3
    assert choir.south.variables(3, "db") == {"PASSWORD": "open sesame"}
    assert choir.south.options(3, "web").files["/etc/web.conf"].content == b"listen 80"
    db = choir.south.apps[3]["db"]
    assert (db["flist"].endswith(DIGEST), db["capacity"]["memory"]) == (True, 2048)
    assert [volume.size for volume in choir.manager.reservation_get(reservation_id=3).data_reservation.volumes] == [
        5,
        7,
    ]
    assert len({choir.passwords[choir.status(number).backup.repository] for number in (2, 3)}) == 2


def test_the_old_app_stops_if_its_node_returns_and_cannot_start_beside_the_new_one(choir):
    choir.switch_off(choir.north)
    choir.sign("restore --node south")
    choir.north.is_on = True
    until(lambda: not choir.north.list_running(2), "the stop")
    assert "reservation 3 replaces 2" in choir.sign("start 2", status=1)


def test_a_restore_in_place_does_not_bring_a_failed_update_back(choir, monkeypatch):
    monkeypatch.setenv("PASSWORD", "changed")
    choir.sign("up --image web=broken:2", status=1)
    snapshot = choir.await_snapshot(2)
    choir.sign("up --image web=caddy:2")
    choir.sign(f"restore --at {snapshot.snapshot_id[:8]}")
    assert choir.north.apps[2]["web"]["flist"].endswith(f"nginx@{DIGEST}")
    assert choir.north.variables(2, "db") == {"PASSWORD": "changed"}


@pytest.mark.parametrize("flag", ["", "--data-only"])
def test_a_restore_starts_a_crashed_service_anew_and_leaves_the_others_as_they_are(choir, flag):
    snapshot = choir.await_snapshot(2)
    choir.north.ended.add("db")
    until(lambda: any(workload.status == "error" for workload in choir.status(2).workloads), "the crash")
    printed = choir.sign(f"restore --at {snapshot.snapshot_id[:8]} {flag} --dry-run")
    assert "change container db: a new attempt" in printed
    assert "change container web" not in printed


def test_a_restore_of_only_the_data_does_not_try_a_failed_update_again(choir):
    snapshot = choir.await_snapshot(2)
    choir.sign("up --image web=broken:2", status=1)
    assert "a new attempt" not in choir.sign(f"restore --at {snapshot.snapshot_id[:8]} --data-only --dry-run")


def test_an_app_that_is_deleted_comes_back_on_its_own_node_if_no_other_can_take_it(choir):
    choir.south.offer([])
    choir.sign("down -v")
    choir.run("reservation watch 2 --until deleted --timeout 20")
    choir.sign("restore choir")
    assert choir.north.list_running(3) == ["db", "web"]


def test_a_service_whose_update_has_failed_comes_back_as_it_ran(choir, monkeypatch):
    monkeypatch.setenv("PASSWORD", "changed")
    choir.sign("up --image web=broken:2", status=1)
    choir.await_snapshot(2)
    choir.switch_off(choir.north)
    choir.sign("restore --node south")
    assert choir.south.apps[3]["web"]["flist"].endswith(f"nginx@{DIGEST}")
    assert choir.south.variables(3, "db") == {"PASSWORD": "changed"}


def test_the_same_restore_again_orders_nothing(choir):
    choir.sign("restore --node south")
    assert "nothing more is ordered" in choir.sign("restore --node south")
    assert (choir.find("choir"), choir.status(3).revision) == (3, 1)


@pytest.mark.long
def test_up_after_a_restore_keeps_a_password_that_this_computer_lacks(choir, monkeypatch):
    choir.sign("restore --node south")
    monkeypatch.delenv("PASSWORD")
    assert "This computer lacks PASSWORD" in choir.sign("up")
    assert "Nothing differs" in choir.sign("up")
    choir.await_snapshot(3)
    choir.sign("restore --node north")
    assert choir.north.variables(4, "db") == {"PASSWORD": "open sesame"}


def test_an_app_on_a_lost_node_is_not_restored_in_place(choir):
    choir.switch_off(choir.north)
    choir.run("node remove north --lost")
    assert "restore 2 --node NODE" in choir.sign("restore", status=1)
    choir.sign("restore --farm south-farm")
    assert choir.south.list_running(3) == ["db", "web"]


@pytest.mark.long
def test_a_subdomain_is_lost_with_its_gateway_and_an_own_domain_gets_another(grid):
    grid.north.offer(FEATURES, gateway="north.example")
    grid.sign("up --node north --backup vault --publish web=choir --publish web=www.choir.example")
    grid.await_snapshot(2)
    grid.switch_off(grid.north)
    printed = grid.sign("restore --node south")
    assert "choir.north.example stays with its gateway" in printed
    assert "www.choir.example gets another gateway" in printed
    assert [site.name for site in grid.status(3).sites] == ["choir.gw.example", "www.choir.example"]


@pytest.mark.long
def test_a_new_gateway_with_the_domain_of_a_lost_one_takes_its_names_without_a_warning(grid):
    grid.north.offer(FEATURES, gateway="north.example")
    grid.sign("up --node north --backup vault --publish web=choir")
    grid.await_snapshot(2)
    grid.switch_off(grid.north)
    grid.run("node remove north --lost")
    grid.south.offer(FEATURES, gateway="north.example")
    printed = grid.sign("restore --node south")
    assert "runs at https://choir.north.example" in printed
    assert "gets another gateway" not in printed
    assert "lost with its gateway" not in printed


def test_an_app_that_was_stopped_and_deleted_comes_back_with_all_rows(choir):
    choir.sign("stop")
    until(lambda: choir.status(2).backup.snapshots[-1].stopped, "the last snapshot")
    choir.sign("down -v")
    choir.sign("restore choir")
    assert choir.south.list_running(3) == ["db", "web"]
    assert choir.has_all_rows(3)


def test_a_copy_is_stopped_and_has_no_public_name(choir):
    assert "Reservation 3 is stopped" in choir.sign("restore --name Copy --node south")
    assert (choir.status(3).name, choir.status(3).sites) == ("copy", [])
    assert choir.north.list_running(2) == ["db", "web"]
    choir.sign("start copy")
    assert choir.south.list_running(3) == ["db", "web"]


def test_in_place_the_secrets_of_that_time_come_back_unless_she_wants_the_data_only(choir, monkeypatch):
    first = choir.await_snapshot(2).snapshot_id
    monkeypatch.setenv("PASSWORD", "changed")
    choir.sign("up")
    assert "REPLACES THE DATA" in choir.sign(f"restore --at {first[:8]} --data-only")
    assert choir.north.variables(2, "db") == {"PASSWORD": "changed"}
    choir.sign(f"restore --at {first.upper()}")
    assert choir.north.variables(2, "db") == {"PASSWORD": "open sesame"}
    assert choir.status(2).backup.restored == 4


@pytest.mark.long
def test_no_later_revision_asks_for_a_restore_again(choir):
    choir.sign("restore")
    for line in ("up --image web=nginx:1.28", "rollback 2 --to 2", "stop", "start", "up --backup-every 2h"):
        assert "REPLACES" not in choir.sign(line)
    assert choir.status(2).backup.restored == 2


def test_up_does_not_retry_a_restore_that_has_failed(choir):
    choir.north.failure = "the repository is damaged"
    assert "the repository is damaged" in choir.sign("restore", status=1)
    choir.north.failure = ""
    choir.sign("up")
    assert choir.has_all_rows(2)


@pytest.mark.long
def test_a_second_restore_retries_the_version_that_failed_with_the_first(choir):
    restore = f"restore --at {choir.await_snapshot(2).snapshot_id}"
    choir.sign("up --image web=nginx:1.28")
    choir.north.crashing.add("web")
    choir.sign(restore, status=1)
    choir.north.crashing.clear()
    choir.sign(restore)
    assert choir.north.apps[2]["web"]["flist"].endswith(f"nginx@{DIGEST}")


def test_after_a_failed_restore_the_rollback_that_move_advises_changes_no_service_and_lets_it_move(choir):
    choir.sign("up --image web=nginx:1.28")
    choir.await_snapshot(2)
    choir.north.failure = "the repository cannot be reached"
    choir.sign("restore", status=1)
    choir.north.failure = ""
    choir.follow(choir.sign("move --node south", status=1))
    assert choir.north.apps[2]["web"]["flist"].endswith("nginx:1.28")
    choir.sign("move --node south")
    assert choir.has_all_rows(3)


def test_an_app_runs_although_its_backup_container_has_failed(grid):
    grid.sign("up --node north")
    grid.north.crashing.add("backup")
    assert "has failed" in grid.sign("up --backup vault", status=1)
    assert "(choir) runs" in grid.ask("ps")


def test_a_new_app_gets_the_data_of_an_earlier_one(choir):
    choir.sign("down -v")
    choir.sign("up --node south --backup vault")
    choir.sign("restore --from 2")
    assert choir.south.options(3, "backup").restore.source == choir.status(2).backup.repository
    assert choir.status(3).backup.restored == 2


@pytest.mark.long
def test_a_time_means_the_last_snapshot_up_to_it_however_it_is_typed(choir):
    first = choir.await_snapshot(2)
    choir.clock.now += 2 * 86400
    choir.sign("up --image web=nginx:1.28")
    choir.await_snapshot(2)
    taken = datetime.fromtimestamp(first.time, UTC)
    times = [taken.strftime(form) for form in ("%Y-%m-%d", "%d.%m.%Y %H:%M", "%d %B %Y", "%Y-%m-%d %H:%M:%S UTC")]
    for typed in (*times, taken.astimezone(timezone(timedelta(hours=-5))).isoformat()):
        assert f"gets snapshot {first.snapshot_id[:8]}" in choir.ask(f"restore --dry-run --at '{typed}'")
    for typed, cause in {"3h ago": "is as old as", "teatime": "examples:", "abcdef12": "no snapshot abcdef12"}.items():
        assert cause in choir.ask(f"restore --dry-run --at '{typed}'", status=1)


def test_a_text_without_the_signature_of_her_keys_is_not_restored(choir):
    choir.run("key new fresh --no-passphrase")
    public_key = choir.cli("key", "show", "fresh", "--json").document["public_key"]
    choir.run(f"user edit alice --public-key {public_key}")
    assert "lacks your signature" in choir.run("restore --node south --key fresh --yes", status=1)
    assert "lacks your signature" in choir.run("move --node south --key fresh --yes", status=1)
    printed = choir.run("restore --node south --key fresh --old-key alice --yes --timeout 20")
    assert "is not signed with this key" in printed
    assert choir.south.variables(3, "db") == {"PASSWORD": "open sesame"}


@pytest.mark.long
def test_the_plan_names_a_folder_that_comes_back_empty(grid):
    grid.north.loose["web"] = ["/uploads"]
    grid.sign("up --node north --backup vault")
    grid.await_snapshot(2)
    assert "web in /uploads is on no volume and in no snapshot" in grid.ask("restore --node south --dry-run")


@pytest.mark.parametrize("is_watched", [False, True])
def test_the_plan_does_not_say_that_a_mounted_file_comes_back_empty(grid, is_watched):
    grid.north.loose["web"] = ["/config"]
    grid.north.watched["web"] = ["/config"] if is_watched else []
    Path("app.ini").write_text("on")
    Path("compose.yaml").write_text("services: {web: {image: nginx, volumes: ['./app.ini:/config/app.ini:ro', /rows]}}")
    grid.sign("up --name choir --node north --backup vault")
    grid.await_snapshot(2)
    printed = grid.ask("restore choir --node south --dry-run") + grid.ask("up --name choir --dry-run")
    assert printed.count("web in /config") == printed.count("web in /config (apart from app.ini)")
    assert ("web in /config" in printed) != is_watched


def test_the_plan_says_if_the_repository_cannot_be_asked_for_later_snapshots(choir):
    assert "may have later snapshots" in choir.ask("restore --dry-run")


def test_the_present_data_is_discarded_only_by_the_restore_that_asks_for_it(choir):
    assert "WITHOUT SAVING THE PRESENT DATA" in choir.sign("restore --discard-present")
    assert choir.north.options(2, "backup").restore.discard_present
    choir.sign("restore")
    assert not choir.north.options(2, "backup").restore.discard_present


def test_a_move_names_a_folder_that_is_still_a_copy(grid):
    (grid.folder / "data").mkdir()
    (grid.folder / "data/settings.js").write_text("hers")
    grid.edit("volumes: [files:/files,", "volumes: ['./data:/data', files:/files,")
    with ordering_copies():
        grid.sign("up --node north --backup vault")
    assert "what web has written to /data is in no snapshot" in grid.sign("move --node south --dry-run")


def test_neither_a_restore_nor_a_move_leaves_files_beside_the_code_behind_unasked(grid):
    (grid.folder / "Dockerfile").write_text("FROM nginx\nCOPY . /app\n")
    grid.edit("volumes: [files:/files,", "build: .\n    volumes: ['.:/app', files:/files,")
    grid.sign("up --node north --backup vault --image web=shop:1")
    restore = f"restore --at {grid.await_snapshot(2).snapshot_id}"
    grid.sign("up --image web=shop:2 --delete-data web:/app")
    assert "give --delete-data web:/app" in grid.sign(restore, status=1)
    grid.sign(f"{restore} --data-only")
    grid.sign(f"{restore} --delete-data web:/app")
    assert "beside its code in /app is in no snapshot" in grid.sign("restore --name copy --node south --dry-run")
    assert "give --hide-data web" in grid.sign("move --node south", status=1)
    grid.sign("move --node south --hide-data web")
    assert "give --delete-data web:/app" in grid.sign("up --image web=shop:3", status=1)


def flatten(text):
    return " ".join(text.split())


@pytest.fixture
def keeper(grid):
    """The app, whose database keeps 3 GiB in a folder without a volume, on the only upgraded node."""
    grid.north.offer(CURRENT)
    grid.north.loose["db"] = ["/pages"]
    grid.north.kept = {"db": {"/pages": 3072}}
    grid.sign("up --node north --backup vault")
    grid.await_snapshot(2)
    return grid


def test_no_plan_says_that_a_saved_folder_is_left_out_and_a_move_needs_no_flag(keeper):
    keeper.south.offer(CURRENT, root_size=4)
    assert "/pages" not in keeper.ask("restore --node south --dry-run")
    assert "/pages" not in keeper.ask("restore --dry-run")
    assert "the data of db" not in keeper.ask("up --backup-every 2h --dry-run")
    keeper.sign("move --node south")
    assert keeper.has_all_rows(3)


@pytest.mark.parametrize("line", ["move", "restore", "restore --name copy"])
def test_a_node_that_would_leave_the_folder_out_or_has_no_room_for_it_gets_no_copy(keeper, line):
    assert UPGRADE in flatten(keeper.sign(f"{line} --node south", 1))
    keeper.south.offer(CURRENT, root_size=2)
    refusal = flatten(keeper.sign(f"{line} --node south", 1))
    assert "the data of db in /pages needs 3.0 GiB, and node south has 2 GiB" in refusal
    assert len(keeper.manager.reservation_list().reservations) == 2


def test_a_restore_in_place_needs_a_node_that_takes_the_folder_and_room_for_it(keeper):
    keeper.north.offer(FEATURES)
    assert UPGRADE in flatten(keeper.sign("restore", 1))
    keeper.north.offer(CURRENT, root_size=2)
    assert "mount a volume there with up" in flatten(keeper.sign("restore", 1))
    first = keeper.await_snapshot(2).snapshot_id
    keeper.north.loose["db"] = []
    keeper.north.kept = {}
    keeper.edit("[rows:/rows]", "[rows:/rows, pages:/pages]")
    keeper.edit("{files: ,", "{pages: , files: ,")
    keeper.sign("up")
    plan = flatten(keeper.sign(f"restore --at {first} --data-only"))
    assert "The volume pages gets what the snapshot has in /pages." in plan
    assert "stays as it is" not in plan


def test_a_snapshot_that_lacks_the_folder_says_so_in_place_and_for_a_copy(grid):
    grid.north.loose["db"] = ["/pages"]
    grid.sign("up --node north --backup vault")
    first = grid.await_snapshot(2).snapshot_id
    grid.north.offer(CURRENT)
    grid.north.kept = {"db": {"/pages": 1}}
    grid.sign("up --force-recreate")
    for flags in ("", "--data-only"):
        plan = flatten(grid.ask(f"restore --at {first} {flags} --dry-run"))
        assert "the snapshot lacks the data of db in /pages, so that stays as it is" in plan
    assert "so it starts empty" in flatten(grid.ask(f"restore --at {first} --name copy --dry-run"))


def test_backups_are_not_turned_on_where_they_would_lack_the_folder_unless_it_gets_a_volume(grid):
    grid.north.loose["db"] = ["/pages"]
    grid.sign("up --node north")
    refusal = flatten(grid.sign("up --backup vault", 1))
    assert f"node north would leave out the data of db in /pages; {UPGRADE}" in refusal
    grid.edit("[rows:/rows]", "[rows:/rows, pages:/pages]")
    grid.edit("{files: ,", "{pages: , files: ,")
    grid.sign("up --backup vault")


def test_a_new_app_with_backups_goes_to_a_node_that_saves_the_folders_of_its_images(grid, monkeypatch):
    monkeypatch.setattr("workloadmanager.drafts.images._checks.ImageSettings.find_folders", lambda *_: ["/pages"])
    assert UPGRADE in flatten(grid.sign("up --backup vault", 1))
    grid.south.offer(CURRENT)
    assert "on node south" in grid.ask("up --backup vault --dry-run")
