"""A customer's files and a program's meet in a mounted folder's volume: on a real node, and after one of 0.21.0."""

import re
import shutil
import sqlite3
from contextlib import closing

import pytest
import yaml
from support.machines.home.mounted_folders import RECORD, SLEEP, App
from support.machines.old_host import OldHost
from support.machines.real_node import Revisions

from workloadmanager import apps, drafts

pytestmark = pytest.mark.node

FAILS = {"command": ["sh", "-c", "echo trial >> /data/made; exit 1"]}
AWAITS_OTHERS = 3  # the exit status
DISKS = ("--root-size", "1GiB", "--image-space", "1GiB")


def test_her_edits_and_those_of_the_program_meet_by_the_rules_and_a_rollback_undoes_hers(grid):
    app = App(grid(0))
    app.put(edited=1, both=1, left=1, deleted=1, removed=1, conf__kept=1)
    app.make_folders("empty")
    server = {"command": "httpd -f -p 80 -h /data", "volumes": ["./data:/data:ro"]}
    app.up(web={"user": "1000"}, server=server)
    assert app.inside("stat -c '%F of %u' /data/empty; ls -A /data/empty") == "directory of 1000"
    app.inside(
        "cd /data; for file in both left conf/kept; do echo app >> $file; done; rm deleted; echo app > conf/made"
    )
    before = app.read()

    app.put(edited=2, both=2, removed=None, conf__kept=None, added=2)
    refusal = app.up(1)
    assert "you and the app have both changed web:/data/both, so nothing is signed" in refusal
    assert app.read() == before
    printed = app.up(options=refusal.rpartition(", give ")[2])
    of_the_app = {"left": "1 app", "conf/kept": "1 app", "conf/made": "app"}
    assert app.read() == app.read("server") == {"edited": "2", "both": "2", "added": "2", **of_the_app}
    assert app.inside("stat -c %u /data /data/added /data/conf") == "1000 1000 1000"
    assert f"/data/{RECORD}/1/both" in printed
    app.type(f"cp shop/web:/data/{RECORD}/1/both aside")
    assert (app.grid.laptop.home / "aside").read_text() == "1\napp\n"
    app.type(f"cp shop/web:/data/{RECORD} all-aside")
    assert (app.grid.laptop.home / "all-aside/1/both").read_text() == "1\napp\n"
    fetch = "for path in both {0}/record.json {0}/1/both; do wget -qO- http://server/$path 2>&- || echo no; done"
    assert app.inside(fetch.format(RECORD)) == "2 no no"

    app.type("rollback --yes")
    assert app.read() == before


@pytest.mark.long
def test_her_empty_folders_are_made_once_and_keep_what_the_program_writes(grid):
    app = App(grid(0))
    app.put(settings=1, log=1, **{"store__.gitkeep": ""})
    app.make_folders("old", "deep/inner")
    app.up(web={"command": ["su", "baker", "-c", "echo row >> /data/store/rows && exec sleep 9999"]})
    assert app.list_folders() == ["deep", "deep/inner", "old", "store"]
    app.inside("rmdir /data/old; echo app > /data/taken")

    app.put(log=None)
    shutil.rmtree(app.grid.laptop.home / "data/store")
    app.make_folders("log", "taken/inner")
    app.up()
    assert app.list_folders() == ["deep", "deep/inner", "log", "store"]
    assert app.read() == {"settings": "1", "store/rows": "row row", "taken": "app"}

    app.type("rollback --yes")
    assert app.read() == {"settings": "1", "log": "1", "store/rows": "row row row", "taken": "app"}


@pytest.mark.long
def test_her_edits_come_with_a_new_name_of_the_service_and_go_with_its_rollback(grid):
    app = App(grid(0))
    app.put(edited=1, removed=1, deleted=1)
    app.up(web={})
    app.inside("rm /data/deleted")
    before = app.read()

    app.put(edited=2, removed=None, deleted=2)
    app.services.clear()
    app.up(store={})
    assert app.read("store") == {"edited": "2", "deleted": "2"}
    app.type("rollback --yes")
    assert app.read() == before


def read_rows(app, service="web"):
    app.type(f"cp shop/{service}:/data/app.db rows.db")
    with closing(sqlite3.connect(app.grid.laptop.home / "rows.db")) as database:
        return [row for (row,) in database.execute("select * from rows")]


def add_row(path, row):
    path.parent.mkdir(exist_ok=True)
    with closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.execute("create table if not exists rows (row)")
        database.execute("insert into rows values (?)", [row])


@pytest.mark.long
@pytest.mark.parametrize("mount", ["./data:/data", "./data/app.db:/data/app.db"])
def test_her_database_never_replaces_one_that_the_app_has_written_to(grid, mount):
    app = App(grid(0))
    home = app.grid.laptop.home
    add_row(home / "data/app.db", "seed")
    app.up(web={"volumes": [mount]})
    assert read_rows(app) == ["seed"]
    add_row(home / "rows.db", "live")
    app.type("cp rows.db shop/web:/data/app.db")

    add_row(home / "data/app.db", "test")
    assert "database" in app.up()
    assert read_rows(app) == ["seed", "live"]


@pytest.mark.long
def test_a_new_viewer_of_one_database_leaves_the_live_one_in_its_folder_and_sees_it_in_the_advised_way(grid):
    app = App(grid(0))
    home = app.grid.laptop.home
    add_row(home / "data/app.db", "seed")
    app.up(web={})
    assert read_rows(app) == ["seed"]
    add_row(home / "rows.db", "live")
    app.type("cp rows.db shop/web:/data/app.db")

    assert "mount ./data in its place" in app.up(viewer={"volumes": ["./data/app.db:/data/app.db:ro"]})
    assert read_rows(app) == ["seed", "live"]
    app.up(viewer={"volumes": ["./data:/data:ro"]})
    assert "can write to the database" in app.type("cp shop/viewer:/data/app.db rows.db", 1)
    app.type("stop shop/web --yes")
    assert read_rows(app, "viewer") == ["seed", "live"]


@pytest.mark.long
def test_a_program_that_drops_root_can_write_and_sshd_would_accept_her_keys(grid):
    app = App(grid(0))
    app.put(conf__settings=1)
    app.put(**{"home__.ssh__authorized_keys": "key"})
    app.up(web={"volumes": ["./data/conf:/data", "./data/home:/home/git"]})
    app.inside("su baker -c 'cd /data; mkdir media; echo new > next; mv -f next settings'")
    assert app.read() == {"settings": "new"}
    assert app.inside("cd /home/git; stat -c %a . .ssh .ssh/authorized_keys") == "755 755 644"


@pytest.mark.long
def test_her_files_belong_to_the_user_of_the_service_and_not_to_that_of_a_first_command(grid):
    app = App(grid(0))
    app.put(settings=1)
    app.write(web={"user": "1000"})
    app.type("up --yes --no-start")
    assert app.type("run --user 1234 shop/web -- cat /data/settings").endswith("1")
    app.type("start --yes")
    assert app.inside("stat -c %u /data/settings") == "1000"


@pytest.mark.long
def test_an_import_that_replaces_the_folder_counts_as_a_change_of_the_program(grid):
    app = App(grid(0))
    app.put(settings=1)
    app.up(web={})
    app.inside("echo app >> /data/settings")
    app.type("workload export shop/web /data saved.tar")
    app.inside("echo later | tee /data/settings /data/later")
    app.type("workload import shop/web /data saved.tar --replace")
    app.up(web={"environment": {"TZ": "UTC"}})
    assert app.read() == {"settings": "1 app"}


@pytest.mark.long
def test_a_full_volume_fails_her_edit_and_keeps_the_app_running(grid):
    app = App(grid(0), sizes=DISKS)
    app.put(settings=1)
    app.up(web={})
    app.inside("mkdir /data/many; cd /data/many; fallocate -l 800M a; cat /dev/zero > b; sync; cat /dev/zero > c; true")
    app.put(settings="2 " * 50_000)
    assert "No space left" in app.up(status=1)
    assert app.read() == {"settings": "1"}
    app.inside("rm -r /data/many")
    app.up()
    assert app.read()["settings"].startswith("2 2")


@pytest.mark.long
def test_links_in_the_place_of_her_folders_lead_to_nothing_of_the_node(grid):
    app = App(grid(0))
    outside = app.grid.folder / "outside"
    outside.mkdir()
    (outside / "settings").write_text("of the node")
    before = (outside / "settings").stat()
    app.put(conf__settings=1, plain=1)
    app.up(web={"user": "1000"})
    app.inside(f"cd /data; rm -r conf plain; mkdir -p .{outside}; ln -s {outside} conf; ln -s {outside}/settings plain")
    app.put(conf__settings=2, plain=2)
    app.up(options="--delete-data web:/data/plain")
    assert (outside / "settings").stat() == before
    assert app.read() == {"plain": "2", f"{outside}/settings".lstrip("/"): "2"}


@pytest.mark.long
def test_a_folder_that_has_moved_in_from_docker_does_not_get_the_files_that_stayed_on_her_computer(grid):
    app = App(grid(0))
    app.put(settings=1, state=1, conf__site=1)
    app.write(web={}, reader={"volumes": ["./data:/data:ro"]})
    old = OldHost(app.grid, "docker", project="shop")
    old.start("web", "example/sample:1", f"-v{old.home}/data:/data", command=("sleep", "9999"))
    old.start("reader", "example/sample:1", f"-v{old.home}/data:/data:ro", command=("sleep", "9999"))
    old.inside("web", "cd /data; echo docker >> state; echo docker > made; echo docker > deleted")
    old.kill()
    app.type("up --from-docker --yes")
    moved = {"settings": "1", "conf/site": "1", "state": "1 docker", "made": "docker", "deleted": "docker"}
    assert app.read() == app.read("reader") == moved

    app.inside("cd /data; for file in settings state conf/site; do echo live >> $file; done; rm deleted")
    live = app.read()
    app.put(settings=2, made=None, added=2)
    assert "./data stays on this computer" in app.up(web={"environment": {"TZ": "UTC"}}, worker={})
    assert app.read() == app.read("reader") == app.read("worker") == live
    app.type("rollback --yes")
    assert app.read() == live

    app.services.clear()
    app.up(store={"volumes": ["./data:/data", "./data:/second"]})
    assert app.read("store") == live

    app.inside("echo later >> /data/conf/site", "store")
    app.up(store={"volumes": ["./data:/data", "./data/conf:/data/conf"]})
    assert app.read("store") == live | {"conf/site": "1 live later"}


def run_with_release(grid, folder, image, **more):
    """Run two services with copies of one folder, to which both have written."""
    app = App(grid(0), folder, **more)
    app.put(settings=1, state=1, edited=1)
    app.up(web={"image": image}, worker={"image": image})
    app.inside("cd /data; echo web >> settings; echo web >> state; echo web > made; echo old > common")
    app.inside("mkdir /data/many; cd /data/many; seq 3000 | xargs touch; head -c 50000000 /dev/zero > large")
    app.inside("cd /data; mkdir jobs; echo worker > jobs/done; echo new > common", "worker")
    app.upgrade()
    app.put(settings=2, edited=2)
    return app


def plan_update(app):
    """The warnings of the dashboard before it pulls the images again."""
    manager = app.grid.world.manager
    planner = apps.Planner(manager, drafts.read_present(manager, 1, None), app.grid.world.clock.now)
    return " ".join(planner.plan_action("update", planner.find_services("update", ())).warnings)


CONSENT = "--delete-data web:/data/settings"
CONVERTED = {
    "settings": "2",
    "edited": "2",
    "state": "1 web",
    "made": "web",
    "jobs/done": "worker",
    "common": "new",
    "sample": "image",
}


@pytest.mark.long
@pytest.mark.parametrize("image", ["example/sample:1", "example/volume:1"])
@pytest.mark.usefixtures("earlier_server")
def test_two_services_of_0_21_keep_all_that_they_wrote_and_a_rollback_keeps_their_volume(grid, tmp_path, image):
    app = run_with_release(grid, tmp_path, image)
    assert ("The data of web in /data is lost" in plan_update(app)) == (image != "example/volume:1")
    printed = app.up(options=CONSENT)
    assert app.read() == app.read("worker") == CONVERTED
    assert f"/data/{RECORD}/1/common" in printed
    assert app.inside("ls /data/many | wc -l") == "3001"
    assert "Nothing differs" in app.up()

    app.type("rollback --yes")
    assert app.read() == app.read("worker") == CONVERTED | {"settings": "1 web", "edited": "1"}


@pytest.mark.long
@pytest.mark.parametrize("image", ["example/sample:1", "example/volume:1"])
@pytest.mark.parametrize("failing", [["web"], ["web", "worker"]], ids=" and ".join)
@pytest.mark.usefixtures("earlier_server")
def test_an_app_of_0_21_keeps_its_data_if_the_converting_up_fails(grid, tmp_path, image, failing):
    app = run_with_release(grid, tmp_path, image)
    app.up(1, CONSENT, **dict.fromkeys(failing, FAILS))
    seen = app.read()
    assert (seen["settings"], seen["edited"], seen["state"]) == ("1 web", "1", "1 web")
    app.inside("cd /data; echo later >> state; echo later > made")

    app.up(options=CONSENT, **dict.fromkeys(failing, SLEEP))
    assert app.read() == app.read("worker") == CONVERTED | {"state": "1 web later", "made": "later"}


@pytest.mark.long
@pytest.mark.parametrize("sign", [".workloadmanager-copy", "many", f"{RECORD}/record.json", f"{RECORD}/new-*"])
@pytest.mark.usefixtures("earlier_server")
def test_an_app_of_0_21_keeps_its_data_if_the_agent_is_killed_halfway(grid, tmp_path, sign):
    app = run_with_release(grid, tmp_path, "example/sample:1")
    app.write()
    with app.grid.start_as_alice(f"up --yes {CONSENT}") as process:
        while not app.has_on_a_volume(sign):  # a pause would miss the moment
            assert process.poll() is None, process.stdout.read()
        app.node.restart_agent()
        assert process.wait(600) == 0, process.stdout.read()
    assert app.read() == app.read("worker") == CONVERTED
    assert app.inside("ls /data/many | wc -l") == "3001"


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_folder_of_0_21_that_was_copied_into_a_volume_gets_one_of_its_own(grid, tmp_path):
    app = App(grid(0), tmp_path)
    app.put(settings=1, state=1)
    app.up(web={"volumes": ["./rows:/data", "./data:/data/conf"]})
    app.inside("cd /data; echo web >> conf/state; echo web > conf/made; echo web > row")
    before = app.read()
    app.upgrade()
    app.up(1, web={"command": "false"})
    assert app.read() == before
    app.inside("echo later >> /data/conf/state")
    app.put(settings=2)
    app.up(web=SLEEP)
    assert app.read() == before | {"conf/settings": "2", "conf/state": "1 web later"}


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_rented_app_of_0_21_pays_for_a_volume_only_when_she_asks_and_then_keeps_its_data(grid, tmp_path):
    app = App(grid(0), tmp_path, sizes=DISKS)
    world = app.grid.world
    farm_id = world.manager.directory.find_farm(app.grid.farm).id
    prices = [{"currency": "EUR", "cru": 1, "mru": 1, "sru": 1, "hru": 1}]
    world.manager.farms_edit(
        farm_id=farm_id, farmer_tid=world.frank.tid, resource_prices=prices, wallet_addresses=["BE68"]
    )
    app.put(settings=1, state=1)
    app.up(AWAITS_OTHERS, web={})
    reservation = world.manager.reservation_get(reservation_id=1)
    world.sign(reservation, "farmer", world.frank)
    app.up()
    app.inside("cd /data; echo web >> state; echo web > made")
    before = app.read()
    revisions = Revisions(app.grid, reservation)
    app.upgrade()

    unchanged = app.up()
    assert "Nothing differs" in unchanged
    assert [revision.number for revision in revisions.history().revisions] == [1]

    app.write(web={"environment": {"TZ": "UTC"}})
    plan = app.type("up --dry-run")
    assert "The data of web in /data is lost" in plan
    app.extension = yaml.safe_load(re.search(r"add x-workloadmanager: (\{.*?\}\})", plan)[1])
    app.put(settings=2)
    assert "EUR" in app.up(AWAITS_OTHERS)
    app.inside("echo meanwhile >> /data/made")
    revisions.answer("change-paid", world.frank)
    app.up()
    kept = before | {"settings": "2", "made": "web meanwhile"}
    assert app.read() == kept
    app.up(web={"environment": {"TZ": "CET"}})
    assert app.read() == kept
