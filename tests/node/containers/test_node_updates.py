"""Updates that migrate data, and services that exit until their database answers. The tests share one node."""

import json
import re
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml
from support.machines.images import busybox
from support.machines.node_grids import application
from support.machines.real_node import pool_of
from support.machines.repositories import LOGIN, RestServer, install_restic, push_restic_images
from support.waiting import until

pytestmark = pytest.mark.node

NOTES = """#!/bin/sh -e
cd /data
if [ "$(cat schema 2> /dev/null || echo $VERSION)" != $VERSION ]; then
    [ $VERSION != 1 ] || { echo the data is newer than this image; exit 1; }
    echo half > schema
    echo $VERSION >> migrations
    until [ -e /tmp/outcome ]; do sleep 0.2; done
    grep -q good /tmp/outcome || { rm note; exit 3; }
fi
echo $VERSION > schema
exec httpd -f
"""
"""Keeps a note in a volume. A later version migrates that until it is told the outcome."""
PAGE = """#!/bin/sh -e
cd /data
httpd -h /tmp
found=$(cat schema 2> /dev/null || echo $VERSION)
if [ $found != $VERSION ]; then
    [ $VERSION -gt $found ] || { echo the data is newer than this image; exit 1; }
    echo $VERSION | tee schema >> migrations
    until [ -e /tmp/outcome ]; do sleep 0.2; done
    grep -q good /tmp/outcome || { rm note; exit 3; }
fi
echo $VERSION | tee schema > /tmp/$READY
exec sleep 9999
"""
"""The same behind a maintenance page: it listens at once, and fails its health check until it has migrated."""
IS_READY = {"test": "wget -qO- http://127.0.0.1/ready", "interval": "2s", "retries": 1}
CARELESS = "[ $VERSION = 1 ] || { rm -f /data/note; exit 3; }; exec httpd -f"
"""A later version destroys the note, and the first one runs without it."""
SHOP = """#!/bin/sh -e
sql() { psql --quiet --tuples-only --no-align --command "$1"; }
found=$(sql "create table if not exists version as select $VERSION as number; table version")
[ $found -le $VERSION ] || { echo the database is newer than this image; exit 1; }
sql "create table if not exists sales as select generate_series(1, 1000) as id"
if [ $found != $VERSION ]; then
    sql "update version set number = $VERSION; create table moved as table sales; delete from sales where id > 500"
    until [ -e /tmp/outcome ]; do sleep 0.2; done
    grep -q good /tmp/outcome || { sql "drop table moved"; exit 3; }
    sql "drop table sales; alter table moved rename to sales"
fi
exec busybox httpd -f
"""
"""The same with PostgreSQL. It has no volume, and exits if its database does not answer."""
AWAIT_CLIENT = "until grep -Eq '^Tcp:( [0-9-]+){9} [1-9]' /proc/net/snmp; do sleep 0.2; done"
"""Waits for the first TCP segment. On a busy machine, a database that only sleeps can be up before its client."""
BUSYBOX = Path("/bin/busybox")
LISTENS = {"test": "busybox nc 127.0.0.1 80 < /dev/null", "interval": "2s", "retries": 1}
"""With it, the node's patience is six times its trial time."""


@pytest.fixture(scope="module")
def here(shared_grid):
    """A node of alice, and a place for her backups."""
    grid = shared_grid(0)
    grid.add_node("--trial-time", "1", sizes=pool_of("1GiB")).start_agent()
    grid.store = RestServer(grid.add_host(9))
    push_restic_images(grid.registry)
    for version in (1, 2, 3):
        image = busybox({"/app": NOTES}, Cmd=["/app"], Env=["PATH=/bin", f"VERSION={version}"])
        grid.registry.push(f"example/notes:{version}", image)
        page = image.but({"/app": PAGE}, Env=["PATH=/bin", f"VERSION={version}", "READY=ready"])
        grid.registry.push(f"example/page:{version}", page)
    grid.wait_for_offers()
    manager = grid.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
    grid.give_laptop_to_alice()
    grid.laptop.environment |= LOGIN
    install_restic(grid.laptop)
    return grid


class Project:
    """An app whose service ``web`` has an image with several versions."""

    def __init__(self, grid, name, image, web, **others):
        self.grid, self.name, self.image, self.type = grid, name, image, grid.type_as_alice
        self.services = {"web": {"healthcheck": LISTENS, **web}, **others}

    def write(self, version):
        self.services["web"]["image"] = f"example/{self.image}:{version}"
        file = {"name": self.name, "services": self.services, "volumes": {"data": None}}
        (self.grid.laptop.home / "compose.yaml").write_text(yaml.safe_dump(file))

    def up(self, version, options="", status=0):
        self.write(version)
        return self.type(f"up --yes --no-access {options}", status)

    def up_at_terminal(self, version, answers):
        """Return the exit status of ``up`` at a real terminal, and what it has shown there."""
        self.write(version)
        spawn = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))"
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        command = ("workloadmanager", "up", "--no-access", "--key", "./alice.seed")
        process = self.grid.laptop.start(sys.executable, "-c", spawn, *command, **pipes)
        process.stdin.write("".join(f"{answer}\n" for answer in answers))
        process.stdin.flush()
        shown = process.stdout.read()
        process.communicate()
        return process.returncode, shown

    def up_with_backups(self):
        self.up(1, f"--backup {self.grid.store.url('alice')} --timeout 300")

    @property
    def reservation(self):
        return self.grid.world.call("reservation_list", state="deploy").reservations[-1]

    @property
    def web(self):
        return next(each for each in self.grid.world.status(self.reservation).workloads if each.name == "web")

    def inside(self, script):
        return self.grid.inside(self.reservation, self.web.workload_id.partition("-")[2], script)

    def end_migration(self, outcome):
        self.type(f"exec web -- sh -c '(sleep 1; echo {outcome} > /tmp/new; mv /tmp/new /tmp/outcome) >&- 2>&- &'")

    def fail_migration(self):
        self.end_migration("bad")
        until(lambda: "newer than this image" in self.web.message, "the failure of both versions")

    def follow(self, printed, verb):
        return self.type(re.search(f"workloadmanager ({verb} .*)", printed)[1] + " --yes")


@pytest.fixture
def notes(here):
    app = Project(
        here, f"notes{len(here.world.call('reservation_list').reservations)}", "notes", {"volumes": ["data:/data"]}
    )
    yield app
    here.delete(app.reservation)


def test_a_late_migration_runs_on_and_if_it_fails_the_advised_command_brings_the_earlier_data_back(notes):
    notes.up_with_backups()
    notes.inside("echo kept > /data/note")
    printed = notes.up(2, status=1)
    assert "web is late: it does not listen on any port after 6 seconds" in printed
    assert notes.inside("cat /data/migrations") == "2"
    notes.fail_migration()
    notes.follow(printed, "restore")
    assert notes.inside("cat /data/schema /data/note").split() == ["1", "kept"]


@pytest.mark.long
def test_neither_her_commands_nor_a_new_agent_interrupt_a_late_migration(here, notes):
    notes.up(1)
    notes.up(2, status=1)
    assert "Nothing differs" in notes.up(2, status=1)
    notes.type("run web -- true")
    assert "in the middle of an update" in notes.type("restart web", status=1)
    here.nodes[0].restart_agent()
    notes.up("missing", status=1)
    notes.end_migration("good")
    here.wait(notes.reservation)
    assert notes.inside("cat /data/schema /data/migrations").split() == ["2", "2"]


@pytest.mark.long
def test_the_advised_rollback_ends_a_late_version_that_has_not_touched_the_data(notes):
    notes.up(1)
    notes.services["web"]["command"] = "sleep 600"
    notes.follow(notes.up(2, status=1), "rollback")
    assert notes.inside("echo $VERSION") == "1"


@pytest.mark.long
def test_a_new_agent_keeps_the_way_back_of_a_late_update_when_it_takes_the_snapshot_for_a_rollback(here, notes):
    notes.up_with_backups()
    advised = re.search("restore .* --at [0-9a-f]+", notes.up(2, status=1))[0]
    rollback = here.start_as_alice("rollback --yes")
    assert any(b"taking a snapshot" in line for line in rollback.stdout)
    here.nodes[0].restart_agent()
    rollback.communicate()
    assert advised in until(lambda: re.findall("restore .* --at [0-9a-f]+", notes.type("ps")), "the way back")


@pytest.mark.long
def test_after_two_failed_attempts_a_bare_restore_takes_the_snapshot_from_before_the_first(notes):
    notes.up_with_backups()
    notes.inside("echo kept > /data/note")
    notes.up(2, "--volume-size data=6GiB", status=1)
    notes.fail_migration()
    notes.up(3, status=1)
    listed = json.loads(notes.type("backup list --json"))["snapshots"]
    assert [each["before"] for each in listed if each["before"]] == [2, 3]
    assert "before revision 2" in notes.type(f"backup list {listed[0]['repository']}")
    assert "--at latest" in notes.type("restore --yes")
    assert notes.inside("echo $VERSION; cat /data/schema /data/note").split() == ["1", "1", "kept"]


@pytest.mark.long
def test_an_app_that_is_updated_while_stopped_has_the_same_way_back_after_a_reboot(here, notes):
    notes.up_with_backups()
    notes.inside("echo kept > /data/note")
    notes.type("stop --yes")
    notes.up(2)
    here.nodes[0].reboot().start_agent()
    notes.follow(notes.type("start --yes", status=1), "restore")
    assert notes.inside("cat /data/schema /data/note").split() == ["1", "kept"]


@pytest.mark.long
def test_an_update_goes_on_with_a_warning_if_the_repository_is_out_of_reach(here, notes):
    notes.services["web"]["environment"] = {"VERSION": "1"}
    notes.up_with_backups()
    with repository_away(here):
        assert "revision 2 has gone on without a snapshot" in notes.up(2)


@contextmanager
def repository_away(grid):
    grid.store.stop()
    try:
        yield
    finally:
        grid.store.start()


@pytest.mark.long
def test_an_update_without_a_snapshot_says_so_at_once_and_its_way_back_is_the_last_good_one(here, notes):
    notes.up_with_backups()
    notes.inside("echo kept > /data/note")
    good = json.loads(notes.type("backup now --json"))["snapshot_id"]
    with repository_away(here):
        printed = notes.up(2, status=1)
        notes.fail_migration()
    assert printed.index("the update goes on without a snapshot") < printed.index("web is late")
    assert "the last good one was" in printed
    assert f"--at {good[:8]}" in printed
    notes.type("backup now")
    notes.type("restore --yes")
    assert notes.inside("cat /data/schema /data/note").split() == ["1", "kept"]


@pytest.mark.long
def test_at_a_terminal_an_update_without_a_snapshot_begins_only_if_she_agrees(here, notes):
    notes.services["web"]["command"] = "httpd -f"
    notes.up_with_backups()
    notes.inside("touch /tmp/undisturbed")
    with repository_away(here):
        status, shown = notes.up_at_terminal(2, ["y", "n"])
        assert (status, "Go on without a snapshot?" in shown, "is not applied" in shown) == (1, True, True), shown
        assert notes.inside("echo $VERSION; ls /tmp").split() == ["1", "undisturbed"]
        assert "may have changed" not in notes.type("ps")
        status, shown = notes.up_at_terminal(2, ["y", "y"])
        assert (status, "its backups fail, so the update may get no snapshot" in shown) == (0, True), shown
    assert notes.inside("echo $VERSION") == "2"


@pytest.mark.long
def test_a_bare_restore_skips_what_a_failed_update_has_left_although_the_earlier_version_runs(here, notes):
    notes.services["web"]["command"] = ["sh", "-c", CARELESS.replace("$", "$$")]
    notes.up_with_backups()
    notes.inside("echo kept > /data/note")
    for _ in range(2):
        assert "may have changed its data" in notes.up(2, status=1)
    notes.type("rollback --yes")
    notes.type("backup now")
    listed = json.loads(notes.type("backup list --json"))["snapshots"]
    assert listed[-1]["failed_update"] == 2
    assert "after unfinished update 2" in notes.type(f"backup list {listed[0]['repository']}")
    assert "--at latest" in notes.type(f"restore --from {listed[0]['repository']} --dry-run")
    here.delete(notes.reservation)
    refusal = notes.type(f"restore {notes.name} --yes", status=1)
    before = re.search("(--at [0-9a-f]+) takes its data from before that", refusal)[1]
    notes.type(f"restore {notes.name} {before} --yes")
    assert notes.inside("cat /data/note") == "kept"


@pytest.mark.long
def test_after_an_update_that_succeeds_no_snapshot_counts_as_touched_by_an_earlier_one(notes):
    notes.services["web"]["command"] = ["sh", "-c", "[ $$VERSION != 2 ] && exec httpd -f"]
    notes.up_with_backups()
    notes.up(2, status=1)
    notes.up(3)
    notes.inside("echo later > /data/note")
    notes.type("backup now")
    assert not json.loads(notes.type("backup list --json"))["snapshots"][-1].get("failed_update")
    notes.follow(notes.up(2, status=1), "restore")
    assert notes.inside("echo $VERSION; cat /data/note").split() == ["3", "later"]


@pytest.mark.long
def test_a_version_that_has_never_started_has_not_changed_any_data(notes):
    notes.up_with_backups()
    notes.services["web"]["command"] = "/missing"
    printed = notes.up(2, status=1)
    assert ("cannot start" in printed, "may have changed" in printed, "restore" in printed) == (True, False, False)


@pytest.fixture
def page(notes):
    """The app with the image that shows a maintenance page."""
    notes.image = "page"
    notes.services["web"]["healthcheck"] = IS_READY
    return notes


@pytest.mark.long
def test_a_new_image_that_listens_while_it_migrates_is_late_also_for_the_next_agent(here, page):
    page.up(1)
    assert "web is late: its health check has not passed after 6 seconds" in page.up(2, status=1)
    here.nodes[0].restart_agent()
    assert "web is late" in page.up(2, status=1)
    page.end_migration("good")
    page.up(2, "--timeout 300")
    assert page.inside("cat /tmp/ready /data/migrations").split() == ["2", "2"]
    assert (page.web.phase, page.web.running_revision) == ("ok", 2)


@pytest.mark.long
def test_a_failed_health_check_reverts_a_change_that_keeps_the_program_but_not_one_of_its_version(page):
    page.up(1)
    page.services["web"]["environment"] = {"READY": "never"}
    assert "give its healthcheck a start_period" in page.up(1, status=1)
    assert (page.web.reverted, page.web.running_revision) == (True, 1)
    page.services["web"]["environment"] = {"VERSION": "2"}
    assert "web is late" in page.up(1, status=1)


@pytest.mark.long
def test_a_failed_health_check_reverts_a_new_image_without_data(page):
    page.services["web"] |= {"volumes": [], "tmpfs": ["/data"]}
    page.up(1)
    page.services["web"]["environment"] = {"READY": "never"}
    assert "went back to its earlier version" in page.up(2, status=1)


@pytest.mark.long
def test_after_a_rollback_that_the_migrated_data_refuses_ps_still_names_the_way_back(page):
    del page.services["web"]["healthcheck"]
    page.up_with_backups()
    page.inside("echo kept > /data/note")
    page.up(2)
    page.end_migration("bad")
    until(lambda: page.web.status == "error", "the crash of the migration")
    page.type("rollback --yes", status=1)
    page.follow(page.type("ps"), "restore")
    assert page.inside("cat /data/schema /data/note").split() == ["1", "kept"]


@pytest.mark.long
def test_an_app_with_postgresql_survives_its_early_exits_a_long_migration_and_a_failed_one(here):
    postgres = application("postgres")
    here.registry.push("library/postgres:15", postgres)
    for version in (1, 2, 3):
        files = {"/app": SHOP.replace("$VERSION", str(version)), "/usr/local/bin/busybox": BUSYBOX.read_bytes()}
        image = postgres.but(files, Entrypoint=["/app"], Volumes={}, ExposedPorts={}, StopSignal="SIGKILL")
        here.registry.push(f"example/shop:{version}", image)
    db = {
        "image": "postgres:15",
        "command": ["sh", "-c", f"{AWAIT_CLIENT}; sleep 6; exec docker-entrypoint.sh postgres"],
        "environment": {"POSTGRES_PASSWORD": "word"},
        "volumes": ["data:/var/lib/postgresql/data"],
    }
    login = {"PGHOST": "db", "PGUSER": "postgres", "PGPASSWORD": "word"}
    web = {"environment": login, "restart": "unless-stopped", "depends_on": ["db"]}
    shop = Project(here, "shop", "shop", web, db=db)

    def read_version_and_sales():
        return shop.inside("psql -Atc 'select max(number), count(*) from version, sales'")

    shop.up_with_backups()
    shop.type("stop --yes")
    assert "restarting, as it ended with code 2" in shop.type("start --yes")

    assert "web is late" in shop.up(2, status=1)
    shop.end_migration("good")
    shop.up(2, "--timeout 300")
    assert read_version_and_sales() == "2|1000"

    shop.inside("psql -c 'insert into sales values (1001)'")
    shop.up(3, status=1)
    shop.fail_migration()
    shop.follow(shop.type("ps"), "restore")
    assert read_version_and_sales() == "2|1001"
    shop.type("backup now")
    shop.type("restore --yes")
    here.wait(shop.reservation)
