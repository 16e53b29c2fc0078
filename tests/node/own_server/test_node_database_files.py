"""A real SQLite writes all the time to a mounted file, and keeps its log beside that: on real nodes."""

import os
import re
import shlex
import sqlite3
import tarfile
from contextlib import closing
from functools import partial

import pytest
from support.machines.images import entry, folder
from support.machines.node_faults import Programs
from support.machines.node_grids import application
from support.machines.nodes import COMMAND
from support.machines.old_host import OldHost
from support.machines.real_node import pool_of
from support.machines.releases import install_release
from support.machines.repositories import LOGIN, RestServer
from support.waiting import until

pytestmark = pytest.mark.node

DISKS = ("--root-size", "1GiB", "--image-space", "1GiB", "--cpu", "4", "--memory", "16GiB", "--ssd", "40GiB")
POOL = pool_of("1GiB")
SERVICE = "  {name}: {{image: example/{image}, command: {command}, user: '1000', volumes: {mounts}{more}}}\n"
DUCKDB_WRITER = """\
import duckdb, os, signal, uuid
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
database = duckdb.connect("/app/app.db")
database.execute("create table if not exists rows (life text)")
database.execute("insert into rows values (?)", [uuid.uuid4().hex])
with open("/dev/shm/next", "w") as file:
    print(*(life for (life,) in database.execute("select * from rows").fetchall()), file=file)
os.rename("/dev/shm/next", "/dev/shm/rows")
signal.pause()
"""
AWAITS_JOB = ", depends_on: {migrate: {condition: service_completed_successfully}}"


class Notes:
    """Alice's app. Each of its writers has a database of its own.

    Attributes:
        paths: where each writer has its database.
        acknowledged: the rows that each has committed, and that no restore has taken back.
    """

    def __init__(self, grid, sizes=POOL, *options, program=COMMAND):
        self.grid = grid
        self.type = grid.type_as_alice
        self.home = grid.laptop.home
        self.name = "choir"
        self.paths = {}
        self.acknowledged = {}
        self._services = {}
        self.node = grid.add_node("--trial-time", "1", *options, sizes=sizes)
        self.node.program = program
        self.node.start_agent()
        grid.accept_alice()
        grid.wait_for_offers()
        grid.give_laptop_to_alice()
        image = application("sqlite")
        for tag in ("1", "2"):
            grid.registry.push(f"example/rows:{tag}", image.but({"/version": tag}))
        grid.registry.push("restic/restic:0.18.1", application("restic"))
        self.backup = f"--backup {RestServer(grid.add_host(9)).url('bucket')}"
        grid.laptop.environment |= LOGIN

    def describe(
        self, name, mode="wal", path="/app/app.db", *, image="rows:1", mounts=(), more="", command="", file=""
    ):
        """Add a writer to the customer's Compose file, or change it. ``file`` is the source of its database."""
        self.paths[name] = path
        self.acknowledged.setdefault(name, set())
        mounts = [f"{file or f'./{name}.db'}:{path}", *mounts]
        self.describe_other(name, command or f"rows write {path} {mode}", mounts, image, more)

    def describe_other(self, name, command, mounts, image="rows:1", more=""):
        self._services[name] = SERVICE.format(name=name, image=image, command=command, mounts=mounts, more=more)
        services = "".join(self._services.values())
        (self.home / "compose.yaml").write_text(f"name: choir\nservices:\n{services}volumes: {{files: }}\n")

    def remove(self, name):
        """Take a writer out of the customer's Compose file, with the next `describe`, and return its rows."""
        del self.paths[name], self._services[name]
        return self.acknowledged.pop(name)

    def inside(self, name, *command):
        return self.type(f"exec {self.name}/{name} -- {shlex.join(command)}")

    def list_rows(self, name):
        """The rows that SQLite's own client sees. It fails if the database is damaged."""

        def ask():
            status, printed = self.grid.try_as_alice(f"exec {self.name}/{name} -- rows list {self.paths[name]}")
            assert not re.search("malformed|half a transaction|in database main|missing from index", printed), printed
            return status == 0 and set(printed.split())

        return until(ask, f"the rows of {name}")

    def check(self):
        """Assert that no row is lost, also none of those that a writer has printed until its end."""
        for name, acknowledged in self.acknowledged.items():
            rows = self.list_rows(name)
            assert acknowledged - rows == set(), name
            acknowledged |= rows

    def check_printed(self):
        for name, acknowledged in self.acknowledged.items():
            acknowledged.update(
                re.findall(r"\b[0-9a-f]{8}\.[0-9]+\b", self.type(f"logs {self.name}/{name} --tail 9999"))
            )
        self.check()

    def back_up(self):
        """Take a snapshot. Return its id, and the rows of each writer from before it and from after it."""
        self.check()
        before = {name: set(rows) for name, rows in self.acknowledged.items()}
        snapshot = re.search("Snapshot ([0-9a-f]+)", self.type(f"backup now {self.name}"))[1]
        after = {}
        for name in before:
            so_far = self.list_rows(name)
            after[name] = until(lambda name=name, so_far=so_far: self.list_rows(name) - so_far, "later rows")
        return snapshot, before, after

    def check_restored(self, before, after):
        self.acknowledged = {name: set(rows) for name, rows in before.items()}
        self.check()
        for name, rows in self.acknowledged.items():
            assert rows & after[name] == set(), name

    def kill_writers(self):
        """Kill the first process of each writer's container, and wait until the node has started it again."""
        lives = {name: self._list_lives(name) for name in self.paths}
        for pid in self.node.podman("ps", "--format", "{{.Pid}}").split():
            if "rows" in self.node.run("cat", f"/proc/{pid}/cmdline"):
                self.node.run("kill", "-KILL", pid)
        for name, earlier in lives.items():
            until(lambda name=name, earlier=earlier: self._list_lives(name) - earlier, "the restart")

    def _list_lives(self, name):
        return {row.partition(".")[0] for row in self.list_rows(name)}


def make_sharing_notes(here, sizes=POOL, *options, program=COMMAND):
    """Return the customer's app on her own server, and the folder that this shares."""
    share = here.folder / "media"
    share.mkdir()
    os.chown(share, 1000, 1000)
    manager = here.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(here.farm).id, farmer_tid=here.world.alice.tid)
    return Notes(here, sizes, "--owner-id", here.world.alice.tid, "--share", share, *options, program=program), share


def start_old_app(notes, program):
    """Let both kinds of writer run under Docker or podman, and kill them. The journal is hot by then."""
    old = OldHost(notes.grid, program)
    for name, mode in {"wal": "wal", "journal": "delete"}.items():
        notes.describe(name, mode)
        (notes.home / f"{name}.db").touch()
        os.chown(notes.home / f"{name}.db", 1000, 1000)
        options = ("--user=1000", f"-v{notes.home}/{name}.db:/app/app.db")
        old.start(name, "example/rows:1", *options, command=("rows", "write", "/app/app.db", mode))
        until(lambda name=name: len(old.run("logs", name).split()) > 3, "the first rows")
    freeze = "pid=$(pidof sqlite3); kill -STOP $pid; sleep 0.1; [ -s app.db-journal ] && echo hot || kill -CONT $pid"
    until(lambda: old.inside("journal", freeze), "a hot journal")
    old.kill()
    for name, acknowledged in notes.acknowledged.items():
        acknowledged.update(old.run("logs", name).split())


@pytest.mark.long
def test_no_row_is_lost_by_moving_in_an_update_a_rollback_a_kill_a_move_or_any_kind_of_restore(grid):
    notes = Notes(grid(0))
    start_old_app(notes, "docker")
    notes.type(f"up --from-docker --yes {notes.backup}")
    notes.check_printed()
    notes.describe("wal", image="rows:2")
    notes.describe("journal", "delete", image="rows:2")
    notes.type("up --yes")
    notes.check_printed()
    notes.type("rollback --yes")
    notes.check_printed()
    notes.kill_writers()
    notes.check_printed()

    snapshot, before, after = notes.back_up()
    notes.type(f"restore choir --yes --at {snapshot}")
    notes.check_restored(before, after)

    other = notes.grid.add_node("--trial-time", "1", sizes=DISKS).start_agent()
    notes.grid.wait_for_offers()
    notes.check()
    notes.type(f"move choir --yes --node {other.node_id}")
    notes.check()
    snapshot, before, after = notes.back_up()
    notes.type(f"restore choir --yes --at {snapshot} --data-only")
    notes.check_restored(before, after)
    notes.type(f"restore choir --yes --at {snapshot} --name copy --node {notes.node.node_id}")
    notes.type("start copy --yes")
    notes.name = "copy"
    notes.check_restored(before, after)
    notes.type("down -v --delete-data all copy --yes")

    other.destroy()
    notes.name = "choir"
    notes.type(f"restore choir --yes --at {snapshot} --node {notes.node.node_id}")
    notes.check_restored(before, after)


@pytest.mark.long
def test_the_logs_of_podman_move_in(grid):
    notes = Notes(grid(0))
    start_old_app(notes, "podman")
    notes.type("up --from-docker --yes")
    notes.check_printed()


@pytest.mark.long
@pytest.mark.parametrize("sizes", [POOL, DISKS], ids=["pool", "disks"])
def test_a_log_in_any_place_is_restored_and_follows_its_file_to_another_path(grid, sizes):
    here = grid(0)
    notes, share = make_sharing_notes(here, sizes)
    link = entry(type=tarfile.SYMTYPE, linkname="/app")
    here.registry.push("example/kept:1", application("sqlite").but(Volumes={"/app": {}}))
    here.registry.push("example/linked:1", application("sqlite").but({"/data": link, "/app": folder(mode=0o777)}))
    notes.describe("memory", path="/run/db/app.db", more=", tmpfs: ['/run/db:uid=1000']")
    notes.describe("volume", path="/data/app.db", mounts=["files:/data"])
    notes.describe("kept", image="kept:1")
    notes.describe("linked", path="/data/app.db", image="linked:1")
    notes.describe("shared", path="/data/app.db", mounts=[f"{share}:/data"])
    notes.type(f"up --yes --share {share} {notes.backup}")
    notes.node.restart_agent()
    snapshot, before, after = notes.back_up()
    notes.kill_writers()
    notes.check_printed()
    notes.type(f"restore choir --yes --at {snapshot}")
    notes.check_restored(before, after)
    for name in notes.paths:
        notes.describe(name, path="/tmp/moved.db")  # noqa: S108 - in a container
    notes.type("up --yes " + " ".join(f"--hide-data {name}" for name in notes.paths))
    notes.check()
    assert list(share.glob("*-wal")) == []


@pytest.mark.long
def test_a_log_survives_a_failed_update_a_stop_and_a_power_cut_and_neither_an_image_nor_a_neighbour_gets_between(grid):
    notes = Notes(grid(0), DISKS, "--trial-time", "5")
    (notes.home / "rows").touch()  # with the name of a database, the neighbour would be refused
    describe = partial(notes.describe, "web", path="/app/rows", file="./rows")
    describe(more=", depends_on: [idle]")
    notes.describe_other("idle", "sleep 9999", ["./rows:/app/rows"], more=", init: true")
    notes.type(f"up --yes {notes.backup}")
    notes.check()
    describe(command="sh -c 'timeout 0.5 rows write /app/rows; exit 3'")
    notes.type("up --yes", 1)
    notes.check_printed()
    describe(more=", depends_on: [idle]")
    notes.type("up --yes")
    notes.node.reboot().start_agent()
    notes.check()

    notes.type("stop choir --yes")
    snapshot = re.search("Snapshot ([0-9a-f]+)", notes.type("backup now"))[1]
    assert notes.acknowledged["web"] <= set(notes.type("run --entrypoint rows web list /app/rows").split())
    before = {"web": set(notes.acknowledged["web"])}
    notes.type("start choir --yes")
    notes.check_printed()
    notes.type(f"restore choir --yes --at {snapshot} --data-only")
    notes.check_restored(before, {"web": set()})

    notes.grid.registry.push("example/stale:1", application("sqlite").but({"/app/rows-journal": "old"}))
    describe(image="stale:1", command="sleep 9999", more=", init: true")
    notes.type("up --yes")
    assert "rows-journal" not in notes.inside("web", "ls", "/app")
    assert "rows-wal" in notes.inside("web", "ls", "/app")


@pytest.mark.long
def test_no_row_is_lost_if_the_agent_is_killed_throughout_an_update_and_a_restore(grid):
    notes = Notes(grid(0), DISKS)
    programs = Programs(notes.node)
    notes.node.restart_agent()
    notes.describe("web")
    notes.type(f"up --yes {notes.backup}")

    def type_with_crashes(line):
        programs.kill_agent_at_each(3)
        command = notes.grid.start_as_alice(line)

        def has_ended():
            if notes.node.process.poll() is not None:
                notes.node.start_agent()
            return command.poll() is not None

        until(has_ended, line, timeout=600)
        programs.repair()
        notes.node.restart_agent()
        assert command.returncode == 0, command.stdout.read()
        notes.list_rows("web")

    notes.check()
    notes.describe("web", image="rows:2")
    type_with_crashes("up --yes")
    notes.check_printed()
    snapshot, before, after = notes.back_up()
    type_with_crashes(f"restore choir --yes --at {snapshot}")
    notes.check_restored(before, after)


@pytest.mark.long
def test_a_log_that_is_mounted_itself_keeps_its_rows_through_a_stop_an_update_and_a_restore(grid):
    notes = Notes(grid(0))
    mounts = [f"./web.db{suffix}:/app/app.db{suffix}" for suffix in ("-wal", "-shm")]
    for suffix in ("", "-wal", "-shm"):
        (notes.home / f"web.db{suffix}").touch()
    notes.describe("web", mounts=mounts)
    notes.type(f"up --yes {notes.backup}")
    notes.check()
    notes.type("stop choir --yes")
    notes.type("start choir --yes")
    notes.check_printed()
    notes.describe("web", image="rows:2", mounts=mounts)
    notes.type("up --yes")
    notes.check_printed()
    assert "/app/app.db-wal" in notes.inside("web", "cat", "/proc/self/mounts")
    snapshot, before, after = notes.back_up()
    notes.type(f"restore choir --yes --at {snapshot}")
    notes.check_restored(before, after)


@pytest.mark.long
def test_a_file_and_a_folder_that_take_turns_at_one_path_each_keep_their_own_log(grid):
    notes = Notes(grid(0))
    histories = {"folder": set(), "file": set()}
    for kind in ("folder", "file", "folder", "file"):
        notes.describe("web", path="/data/app.db", mounts=["files:/data"])
        if kind == "folder":
            notes.describe_other("web", "rows write /data/app.db", ["files:/data"])
        notes.type("up --yes --hide-data web" if any(histories.values()) else "up --yes")
        notes.acknowledged["web"] = histories[kind]
        notes.check()
        assert histories["folder"].isdisjoint(histories["file"])


@pytest.mark.long
def test_a_job_that_a_service_waits_for_sees_its_rows_and_a_full_pool_still_lets_them_into_a_snapshot(grid):
    notes = Notes(grid(0))
    count = "sh -c '! test -s app.db || rows list app.db'"
    notes.describe_other("migrate", count, ["./web.db:/app/app.db"], more=", restart: 'no'")
    notes.describe("web", more=", depends_on: {migrate: {condition: service_completed_successfully}}")
    notes.type(f"up --yes {notes.backup}")
    snapshot, before, _ = notes.back_up()
    notes.type(f"restore choir --yes --at {snapshot} --name copy")
    notes.type("start copy --yes")
    assert before["web"] <= set(notes.type("logs copy/migrate --tail 9999").split())
    notes.type("down -v --delete-data all copy --yes")

    notes.check()
    fill = "for size in 128M 4M 128K 4K; do while fallocate -l $size /tmp/$((count += 1)); do :; done; done"
    notes.inside("web", "sh", "-c", f"kill -STOP $(pidof sqlite3); {fill}")
    snapshot = re.search("Snapshot ([0-9a-f]+)", notes.type("backup now"))[1]
    notes.inside("web", "sh", "-c", "rm /tmp/*")
    notes.type(f"restore choir --yes --at {snapshot}")
    notes.check()


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_the_logs_of_containers_that_0_20_has_started_or_stopped_count_after_its_upgrade(grid, tmp_path):
    notes = Notes(grid(0), program=install_release("4c489b43", tmp_path))
    notes.describe("runs")
    notes.describe("rests")
    notes.type(f"up --yes {notes.backup}")
    old_snapshot, _, later = notes.back_up()
    notes.type("stop choir/rests --yes")
    notes.node.program = COMMAND
    notes.node.restart_agent()
    notes.type("start choir/rests --yes")
    snapshot, before, after = notes.back_up()
    notes.type(f"restore choir --yes --at {old_snapshot} --data-only")
    notes.check_restored({"runs": set(), "rests": set()}, later)
    notes.type(f"restore choir --yes --at {snapshot} --data-only")
    notes.check_restored(before, after)


@pytest.mark.long
def test_a_link_in_the_place_of_a_log_leads_to_nothing_of_the_node_and_other_files_are_named(grid):
    notes = Notes(grid(0))
    secret = notes.grid.folder / "secret"
    secret.write_text("secret")
    notes.describe("web", command="sleep 9999", more=", init: true")
    notes.type(f"up --yes {notes.backup}")
    notes.inside("web", "sh", "-c", f"echo a > app.db; ln -s {secret} app.db-wal; mkfifo app.db-journal; echo b > key")
    assert "/app/key" in notes.type("backup now")
    assert "/app/key" in notes.type("ps")
    notes.type("restore choir --yes")
    notes.type("up --yes --force-recreate")
    assert notes.inside("web", "ls", "/app").split() == ["app.db"]
    assert secret.read_text() == "secret"


def describe_migration(notes, file, table, then="true"):
    """Give the customer's Compose file a job that adds a table to a database."""
    command = f"""[sh, -c, "sqlite3 /app/app.db 'create table if not exists {table} (n)' && {then}"]"""
    notes.describe_other("migrate", command, [f"{file}:/app/app.db"], more=", restart: 'no'")


def list_tables(notes):
    return set(notes.inside("web", "sqlite3", "-cmd", ".timeout 60000", "/app/app.db", ".tables").split())


def make_database(share):
    file = share / "app.db"
    file.touch()
    os.chown(file, 1000, 1000)
    return file


@pytest.mark.parametrize("is_shared", [False, pytest.param(True, marks=pytest.mark.long)], ids=["volume", "share"])
def test_an_update_with_a_migration_job_keeps_both_the_rows_and_the_migration(grid, is_shared):
    notes, share = make_sharing_notes(grid(0))
    file = make_database(share) if is_shared else "./web.db"
    notes.describe("web", file=file)
    notes.type(f"up --yes --share {share}" if is_shared else "up --yes")
    notes.check()
    describe_migration(notes, file, "added")
    notes.describe("web", file=file, image="rows:2", more=AWAITS_JOB)
    notes.type("up --yes")
    notes.check_printed()
    assert "added" in list_tables(notes)


@pytest.mark.long
@pytest.mark.parametrize("mounts", [[], ["files:/app"]], ids=["root", "volume"])
def test_a_service_comes_back_with_its_rows_after_a_job_that_changes_alone_fails_or_outlasts_the_agent(grid, mounts):
    notes = Notes(grid(0))
    describe_migration(notes, "./web.db", "first")
    notes.describe("web", mounts=mounts, more=AWAITS_JOB)
    notes.type("up --yes")
    notes.check()
    describe_migration(notes, "./web.db", "alone")
    notes.type("up --yes")
    notes.check_printed()
    describe_migration(notes, "./web.db", "failed", "exit 3")
    notes.describe("web", mounts=mounts, image="rows:2", more=AWAITS_JOB)
    notes.type("up --yes", 1)
    until(lambda: "it depends on migrate" in notes.type("ps"), "the return of the earlier version")
    notes.check_printed()
    describe_migration(notes, "./web.db", "slow", "echo migrating && sleep 8")
    update = notes.grid.start_as_alice("up --yes")
    until(lambda: "migrating" in notes.type("logs migrate"), "the job")
    notes.node.restart_agent()
    printed, _ = update.communicate()
    assert update.returncode == 0, printed
    notes.check_printed()
    assert {"first", "alone", "failed", "slow"} <= list_tables(notes)
    assert "may lack rows" not in notes.type("ps")


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_the_log_of_a_shared_file_of_0_21_survives_updates_that_succeed_or_fail_a_stop_and_a_new_name(grid, tmp_path):
    released = install_release("16fa12a0", tmp_path)
    notes, share = make_sharing_notes(grid(0), POOL, "--trial-time", "5", program=released)
    file = make_database(share)
    notes.describe("web", file=file)
    notes.type(f"up --yes --share {share}")
    notes.check()
    notes.node.program = COMMAND
    notes.node.restart_agent()
    notes.describe("web", file=file, image="rows:2")
    notes.type("up --yes")
    notes.check_printed()
    notes.describe("web", file=file, command="sh -c 'timeout 0.5 rows write /app/app.db; exit 3'")
    notes.type("up --yes", 1)
    notes.check_printed()
    notes.describe("web", file=file)
    notes.type("up --yes")
    away = file.rename(share / "away")
    notes.type("stop --yes")
    away.rename(file)
    notes.type("start --yes")
    notes.check_printed()

    assert f"{file} lacks its latest rows" in notes.type("down -v --delete-data all --yes")
    notes.acknowledged["renamed"] = notes.remove("web")
    notes.describe("renamed", path="/tmp/other.db", file=file)  # noqa: S108 - in a container
    notes.type(f"up --yes --share {share}")
    notes.check()
    assert [path.name for path in share.iterdir()] == ["app.db"]

    notes.type("stop --yes")
    file.write_bytes(b"")
    os.utime(file, (1, 1))
    notes.type("start --yes")
    assert "may lack rows" in notes.type("ps")
    assert notes.list_rows("renamed").isdisjoint(notes.acknowledged["renamed"])


@pytest.mark.long
def test_a_change_that_would_lose_the_log_of_a_shared_file_is_taken_back_until_she_agrees(grid):
    notes, share = make_sharing_notes(grid(0))
    file = make_database(share)
    notes.describe("web", file=file)
    notes.type(f"up --yes --share {share}")
    notes.check()
    notes.describe_other("web", "rows write /app/app.db", [f"{share}:/app"])
    consent = "--delete-data web:/app/app.db-wal"
    assert consent in notes.type("up --yes --hide-data web", 1)
    notes.check_printed()

    notes.type("rollback --yes")
    notes.type("stop --yes")
    assert consent in notes.type("up --yes --hide-data web", 1)
    notes.type(f"cp web:/app/app.db-wal {share}/")
    os.chown(share / "app.db-wal", 1000, 1000)
    notes.type(f"up --yes --hide-data web {consent}")
    notes.type("start --yes")
    notes.check_printed()
    assert list(notes.node.folder.glob("shared-logs/*")) == []


@pytest.mark.long
def test_after_the_advised_checkpoint_the_folder_of_a_shared_file_can_take_its_place(grid):
    notes, share = make_sharing_notes(grid(0))
    file = make_database(share)
    notes.describe("web", file=file)
    notes.type(f"up --yes --share {share}")
    notes.check()
    notes.describe("web", file=file, command="sleep 9999", more=", init: true")
    notes.type("up --yes")
    notes.describe_other("web", "rows write /app/app.db", [f"{share}:/app"])
    assert "pragma wal_checkpoint(truncate)" in notes.type("up --yes --hide-data web", 1)
    notes.inside("web", "sqlite3", "/app/app.db", "pragma wal_checkpoint(truncate)")
    notes.type("up --yes --hide-data web")
    notes.check_printed()


@pytest.mark.long
def test_only_a_log_that_a_program_leaves_beside_a_copy_needs_her_consent_and_that_of_duckdb_is_kept(grid):
    notes = Notes(grid(0))
    (notes.home / "notes.dat").write_text("rows")
    mounts = ["./notes.dat:/tmp/notes.dat", "./duck.db:/app/duck.db"]
    closing = """[sh, -c, "trap 'rm /tmp/notes.dat-wal; exit' TERM; sleep 9999 & wait"]"""
    write_logs = "echo row > /tmp/notes.dat-wal; echo row >> /app/duck.db.wal"
    notes.describe_other("web", closing, mounts)
    notes.type("up --yes")
    notes.inside("web", "sh", "-c", write_logs)
    notes.describe_other("web", "sleep 9999", mounts, more=", init: true")
    notes.type("up --yes")
    notes.inside("web", "sh", "-c", write_logs)
    until(lambda: "has written to /tmp/notes.dat" in notes.type("ps"), "the warning")
    notes.describe_other("web", closing, mounts)
    consent = "--delete-data web:/tmp/notes.dat-wal"
    assert consent in notes.type("up --yes", 1)
    assert notes.inside("web", "cat", "/tmp/notes.dat-wal").split() == ["row"]  # noqa: S108 - in a container
    notes.type(f"up --yes {consent}")
    assert notes.inside("web", "cat", "/app/duck.db.wal").split() == ["row", "row"]


@pytest.mark.long
@pytest.mark.parametrize("is_shared", [False, True], ids=["volume", "share"])
def test_two_services_on_one_file_see_each_others_rows_in_the_advised_way(grid, is_shared):
    notes, share = make_sharing_notes(grid(0))
    file = make_database(share) if is_shared else "./web.db"
    up = f"up --yes --share {share}" if is_shared else "up --yes"

    def describe(*mounts, image="rows:1"):
        notes.describe("web", file=file, mounts=mounts, image=image)
        notes.describe_other("worker", "sleep 9999", [f"{file}:/app/app.db", *mounts], image, ", init: true")

    describe()
    assert "also mount one named volume" in notes.type(up, 1)
    describe("files:/app")
    assert "also mount one named volume" not in notes.type(up)
    notes.check()
    assert notes.acknowledged["web"] <= set(notes.inside("worker", "rows", "list", "/app/app.db").split())
    describe("files:/app", image="rows:2")
    notes.type(up)
    notes.check_printed()
    assert "may lack rows" not in notes.type("ps")


@pytest.mark.long
def test_the_second_log_of_a_file_whose_name_does_not_tell_is_named(grid):
    notes, _ = make_sharing_notes(grid(0))
    (notes.home / "rows").touch()
    notes.describe("web", path="/app/rows", file="./rows")
    notes.describe_other("worker", "sleep 9999", ["./rows:/app/rows"], more=", init: true")
    assert "also mount one named volume" in notes.type("up --yes")
    notes.check()
    notes.type("stop web --yes")
    notes.inside("worker", "sh", "-c", "echo rows > /app/rows-wal")
    notes.type("up --yes --force-recreate")
    assert "/app/rows of container worker may lack rows" in notes.type("ps").replace("service", "container")


@pytest.mark.long
def test_the_rows_in_the_log_of_a_real_duckdb_survive_an_update_a_rollback_a_kill_and_a_restore(grid):
    notes = Notes(grid(0))
    image = application("duckdb").but({"/writer.py": DUCKDB_WRITER})
    for tag in ("1", "2"):
        notes.grid.registry.push(f"example/duck:{tag}", image.but({"/version": tag}))
    on_laptop = ("podman", "run", "--rm", "--network=none", f"--volume={notes.home}:/app", "docker.io/example/duck:1")
    notes.grid.laptop.run(*on_laptop, "python3", "-c", "import duckdb; duckdb.connect('app.db').close()", timeout=600)
    mounts = ["./app.db:/app/app.db"]
    notes.describe_other("web", "python3 /writer.py", mounts, "duck:1")
    notes.type(f"up --yes {notes.backup}")
    first = await_duckdb_rows(notes, [])

    notes.describe_other("web", "python3 /writer.py", mounts, "duck:2")
    notes.type("up --yes")
    updated = await_duckdb_rows(notes, first)
    assert updated[:-1] == first
    notes.type("rollback --yes")
    saved = await_duckdb_rows(notes, updated)
    assert saved[:-1] == updated

    snapshot = re.search("Snapshot ([0-9a-f]+)", notes.type("backup now choir"))[1]
    for pid in notes.node.podman("ps", "--format", "{{.Pid}}").split():
        if "writer.py" in notes.node.run("cat", f"/proc/{pid}/cmdline"):
            notes.node.run("kill", "-KILL", pid)
    killed = await_duckdb_rows(notes, saved)
    assert killed[:-1] == saved
    notes.type(f"restore choir --yes --at {snapshot}")
    assert await_duckdb_rows(notes, killed)[:-1] == saved


def await_duckdb_rows(notes, earlier):
    """Return the rows that `DUCKDB_WRITER` sees at its next start. The last one is new, and only in its log."""

    def ask():
        status, printed = notes.grid.try_as_alice("exec choir/web -- cat /dev/shm/rows")
        return status == 0 and printed.split() != earlier and printed.split()

    rows = until(ask, "a new row")
    notes.inside("web", "grep", "-q", rows[-1], "/app/app.db.wal")
    return rows


@pytest.mark.long
def test_a_restore_of_a_damaged_file_succeeds_while_its_service_still_recovers_from_the_crash(grid):
    notes = Notes(grid(0))
    program = "sh -c 'while ! grep -q crash app.db; do sleep 0.1; done; echo damaged > app.db; exit 1'"
    notes.describe("web", command=program, more=", init: true")
    notes.type(f"up --yes {notes.backup}")
    notes.inside("web", "sh", "-c", "echo whole > app.db")
    snapshot = re.search("Snapshot ([0-9a-f]+)", notes.type("backup now choir"))[1]
    notes.grid.try_as_alice("exec choir/web -- sh -c 'echo crash > app.db'")
    until(lambda: "ended with code 1" in notes.grid.try_as_alice("ps choir")[1], "the crash")
    until(lambda: notes.grid.try_as_alice("exec choir/web -- grep -q damaged app.db")[0] == 0, "the restart")
    notes.type(f"restore choir --yes --at {snapshot}")
    assert notes.inside("web", "cat", "app.db").split() == ["whole"]


def test_cp_takes_the_log_of_a_database_along_out_of_a_running_service_and_into_it(grid):
    notes = Notes(grid(0))
    notes.describe("web", path="/app/rows", file="./web.db")
    notes.type("up --yes")
    notes.check_printed()
    notes.type("cp web:/app/rows saved")
    assert (notes.home / "saved-wal").stat().st_size
    saved = {"web": set(notes.acknowledged["web"])}
    so_far = notes.list_rows("web")
    later = until(lambda: notes.list_rows("web") - so_far, "later rows")
    notes.type("cp saved web:/app/rows")
    notes.check_restored(saved, {"web": later})
    so_far = notes.list_rows("web")
    until(lambda: notes.list_rows("web") - so_far, "rows after the copy")

    notes.type("stop --yes")
    notes.type("cp web:/app/rows stopped")
    assert (notes.home / "stopped-wal").stat().st_size
    notes.type("cp web:/app/rows-wal stopped-wal")


@pytest.mark.long
def test_cp_takes_no_database_that_another_service_can_write_to_nor_one_with_a_log_from_0_22(grid, tmp_path):
    notes = Notes(grid(0), program=install_release("a015e944", tmp_path))
    always = ", restart: always"
    notes.describe("web", mounts=["files:/app"], more=always)
    notes.describe_other("worker", "sleep 9999", ["./web.db:/app/app.db", "files:/app"], more=f"{always}, init: true")
    notes.type("up --yes")
    notes.check()
    assert "its farmer has to upgrade it" in " ".join(notes.type("cp web:/app/app.db saved", 1).split())
    notes.type("cp web:/version .")
    notes.node.kill_agent()
    notes.node.program = COMMAND
    notes.node.start_agent()
    until(lambda: "worker; stop them" in notes.grid.try_as_alice("cp web:/app/app.db saved")[1], "the refusal")
    notes.type("stop worker --yes")
    notes.type("cp web:/app/app.db saved")
    assert (notes.home / "saved-wal").stat().st_size


@pytest.mark.long
def test_a_file_beside_a_database_gets_no_more_warning_once_its_folder_is_a_volume(grid):
    notes = Notes(grid(0))
    notes.describe("web")
    notes.type("up --yes")
    notes.inside("web", "sh", "-c", "echo secret > /app/session.key")
    until(lambda: "keeps /app/session.key beside a mounted file" in notes.type("ps"), "the warning")
    notes.describe("web", mounts=["files:/app"])
    notes.type("up --yes --no-start")
    assert "beside a mounted file" not in notes.type("start --yes")
    assert "beside a mounted file" not in notes.type("ps")


def prepare_folder_in_place_of_file(grid):
    """Return the customer's app with a mounted database. The Compose file already mounts the folder of that instead."""
    notes = Notes(grid(0))
    notes.grid.registry.push("example/rows:3", application("sqlite").but(Volumes={"/app": {}}))
    notes.describe("web", image="rows:3")
    assert "has no volume" not in notes.type("up --yes")
    notes.check_printed()
    assert "beside a mounted file" not in notes.type("ps")
    notes.inside("web", "mkdir", "/app/uploads")
    until(lambda: "keeps /app/uploads beside a mounted file" in notes.type("ps"), "the warning")
    notes.describe_other("web", "rows write /app/app.db wal", ["./db:/app"], "rows:3")
    return notes


@pytest.mark.long
def test_the_way_in_the_plan_brings_a_database_with_its_log_into_the_volume_of_its_folder_and_out_again(grid):
    notes = prepare_folder_in_place_of_file(grid)
    follow_way_along(notes)
    notes.describe("web", image="rows:3", file="./other.db", mounts=["./db:/app"])
    follow_way_along(notes)
    notes.describe("web", image="rows:3", file="./other.db")
    notes.type("up --yes --force-recreate")
    notes.check_printed()


@pytest.mark.long
def test_the_way_in_the_plan_still_brings_a_database_after_an_up_that_has_left_it_behind(grid):
    notes = prepare_folder_in_place_of_file(grid)
    first_step = re.search(r"begin with: (.*)\.", notes.type("up --dry-run"))[1]
    compose = notes.home / "compose.yaml"
    compose.write_text(compose.read_text().replace("user: '1000'", "user: '0'"))  # or the update would fail
    notes.type("up --yes")
    assert notes.list_rows("web").isdisjoint(notes.acknowledged["web"])
    notes.type(f"{first_step} --yes")
    follow_way_along(notes)


def follow_way_along(notes):
    way = re.search(r"in place of this up: (.*)\. If", notes.type("up --dry-run"))[1]
    for command in way.split(", "):
        notes.type(command if command.startswith("workload") else f"{command} --yes")
    (notes.home / "web-app.db.tar").unlink()
    notes.check()


def test_up_brings_a_large_database(grid):
    notes = Notes(grid(0))
    notes.describe("web")
    file = notes.home / "web.db"
    with closing(sqlite3.connect(file)) as database:
        database.executescript("create table rows (row text); insert into rows values ('first')")
        database.execute("create table ballast as select zeroblob(300000)")
    notes.type("up --yes")
    assert "first" in notes.list_rows("web")
