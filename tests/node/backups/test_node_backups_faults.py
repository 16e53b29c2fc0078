"""Backups under faults: the app goes on running, its volumes thaw, and only whole snapshots are good."""

import subprocess
from base64 import b64encode
from datetime import UTC, datetime, timedelta

import pytest
from support.machines.backed_up import BACKUP, ROWS, WRITER, Writer, keeping_images, prepare_grid
from support.machines.hosts import run
from support.machines.node_faults import Programs
from support.machines.repositories import LOGIN, PASSWORD
from support.waiting import until

from workloadmanager.client import ssh_protocol
from workloadmanager.errors import Conflict

pytestmark = [pytest.mark.node, pytest.mark.long]


@pytest.fixture(scope="module")
def here(shared_grid):
    """One node and a store. Afterwards, nothing may be left."""
    grid = prepare_grid(shared_grid)
    with keeping_images(grid):
        yield grid
    assert grid.traces() == []


@pytest.fixture
def app(here):
    with Writer(here, grace=True) as app:
        app.first = app.wait()
        yield app


def set_backup(app, **settings):
    """Sign other settings, and wait for the snapshot of that revision."""
    number = app.history().next
    app.run(options={BACKUP: {"backup": {"to": app.url, **settings}}})
    until(lambda: app.snapshots()[-1]["revision"] == number, "a snapshot of that revision")


def test_a_repository_is_not_blamed_for_the_time_that_podman_needs_to_start_restic(here):
    (node,) = here.nodes
    programs = Programs(node)
    programs.plant('case "$*" in *"restic cat config"*) sleep 22;; esac')
    node.restart_agent()
    try:
        with Writer(here) as app:
            assert app.wait()["id"] in app.list_good()
    finally:
        programs.repair()


def test_volumes_thaw_when_the_agent_is_killed_and_that_snapshot_is_not_good(app):
    with app.holding("final") as wait:
        app.back_up_meanwhile()
        wait()
        app.node.kill_agent()
        app.wait_for_writes()
    app.node.start_agent()
    assert app.list_good() == {app.first["id"]}


@pytest.mark.parametrize("reboots", [False, True])
@pytest.mark.parametrize("step", ["backup", "final", "tag"])
def test_a_crash_in_any_step_of_a_backup_leaves_the_app_running_and_its_snapshots_whole(app, step, reboots):
    with app.holding(step) as wait:
        app.back_up_meanwhile()
        wait()
        if reboots:
            app.node.reboot()
        else:
            app.node.kill_agent()
            app.wait_for_writes()
        app.node.start_agent()
    until((app.disk(ROWS) / "count").exists, "the mount of its volume")
    until(lambda: app.node.run("ss", "-Hltn", "sport = 2222"), "the start of the agent")
    app.wait_for_writes()
    assert {app.first["id"], app.back_up()["id"]} <= app.list_good()
    app.restic("check", "--read-data", "--no-lock")


@pytest.mark.parametrize(("settings", "days"), [({}, 30), ({"keep_days": 3}, 3)])
def test_the_daily_work_thins_snapshots_out_and_reaches_back_as_far_as_she_has_asked(app, settings, days):
    if settings:
        set_backup(app, **settings)
    now = datetime.now(UTC)
    for hours in (25, *range(24, 8 * 24, 24), *range(8 * 24, 60 * 24, 3 * 24)):
        time = now - timedelta(hours=hours)
        app.restic("backup", "--host", "app", "--tag", "good", "--time", f"{time:%F %T}", "/etc/passwd")
    do_daily_work(app)
    times = [datetime.fromisoformat(each["time"]) for each in app.grid.store.snapshots(app.name, "--tag", "good")]
    ages = {(now - time) // timedelta(hours=1) for time in times}
    assert {24, 25, 48, 72, 96} <= ages
    assert days <= max(ages) / 24 <= days * 1.5
    assert len([age for age in ages if age > 7 * 24]) <= 6


def do_daily_work(app):
    with app.holding("check") as wait:
        with app.editing_record() as record:
            record["histories"][app.url]["maintained"] -= 86_400
        wait()


def test_an_append_only_server_takes_backups_and_gives_them_back(app):
    with app.grid.store.running_with("--append-only"):
        app.inside("echo saved > /rows/note")
        snapshot = app.back_up()
        app.inside("echo later > /rows/note")
        app.run(options=app.restoring(snapshot))
        assert app.starts() == ["1:new", "1:saved"]
        do_daily_work(app)
        assert "failure" not in app.report()


def test_a_folder_whose_names_need_more_memory_than_is_reserved_is_backed_up(app):
    app.run({BACKUP: {"capacity": {"cpu": 1, "memory": 192}}}, {BACKUP: {"backup": {"to": app.url, "max_pause": 600}}})
    folder = app.disk(ROWS)
    for number in range(60_000):
        (folder / f"{number:0250}").hardlink_to(folder / "note")
    assert len(app.list_files(app.back_up())) > 60_000


def test_the_next_agent_thaws_volumes_whose_freezer_was_killed_too(app):
    app.node.kill_agent()
    disk = app.disk(ROWS)
    run("fsfreeze", "--freeze", disk)
    try:
        app.node.start_agent()
        app.wait_for_writes()
    finally:
        run("fsfreeze", "--unfreeze", disk, check=False)


def test_a_pass_that_takes_longer_than_max_pause_thaws_and_does_not_count(app):
    set_backup(app, max_pause=3)
    good = app.list_good()
    with app.holding("final"), pytest.raises(Conflict, match="needs a pause of more than 3 s"):
        app.back_up()
    app.wait_for_writes()
    app.wait_for_failure("raise its max_pause")
    assert app.list_good() == good


def test_a_repository_that_stalls_ends_the_pause_early_and_is_named_as_the_cause(app):
    with app.grid.store.stalling(after=1_000_000):
        with app.holding("backup") as wait:
            asked = app.back_up_meanwhile()
            wait()
            app.inside("head -c 3000000 /dev/urandom > /rows/large")
        assert "the repository cannot be reached (no answer in 8 seconds)" in str(asked.exception())
    app.wait_for_writes()


def test_the_known_faults_of_restic_and_of_buckets_are_not_taken_for_damage(app):
    app.fail_once("backup", 2, "panic: runtime error: invalid memory address or nil pointer dereference")
    assert app.back_up()["id"] in app.list_good()

    damage = "Fatal: repository contains errors"
    app.fail_once("forget", 3, "failed to remove one or more snapshots")
    app.fail_once("check", 1, f"download bandwidth or transaction (Class B) cap exceeded\n{damage}")
    with app.editing_record() as record:
        record["histories"][app.url]["maintained"] -= 86_400
    app.wait_for_failure("some old snapshots cannot be removed")
    app.wait_for_failure("the bucket has reached its daily cap")
    app.fail_once("check", 1, f"Load(<data/5f0c2a9e>, 0, 0) operation successful after 1 retries\n{damage}")
    until(lambda: "failure" not in app.report(), "a check that passes")


@pytest.mark.parametrize("step", ["backup", "final"])
def test_a_stop_cuts_a_pass_short(app, step):
    set_backup(app, max_pause=600)
    with app.holding(step) as wait:
        asked = app.back_up_meanwhile()
        wait()
        app.run(options={WRITER: {"stopped": True}})
    assert asked.result()["stopped"]


def test_a_snapshot_during_which_a_tool_writes_is_taken_again(app):
    app.run(options={WRITER: {"stopped": True}})
    app.back_up()
    with app.holding("backup") as wait:
        asked = app.back_up_meanwhile()
        wait()
        app.ask(WRITER, ssh_protocol.Run((b"/rows/by-tool",), entrypoint=b"touch"))
    assert "/volumes/rows/by-tool" in app.list_files(asked.result())


def test_a_health_check_that_a_freeze_blocks_does_not_fail_the_app(here):
    check = {"test": ["CMD-SHELL", "echo >> /rows/checks"], "timeout": 1, "retries": 1}
    with Writer(here, {"healthcheck": check}) as app:
        app.wait()
        set_backup(app, max_pause=40)
        with app.holding("final"), pytest.raises(Conflict, match="needs a pause"):
            app.back_up()
        app.back_up()
        assert f"workload {app.id}-{WRITER} does not run" not in app.node.log.read_text()


def test_an_app_stays_ok_through_a_reboot_while_its_repository_is_away_and_backups_resume(app):
    store = app.grid.store
    store.stop()
    try:
        with app.editing_record() as record:
            record["histories"][app.url]["last"] -= 3600
            app.node.reboot()
        app.wait_for_failure("the repository cannot be reached")
        assert set(app.grid.status(app.reservation).values()) == {"ok"}
        app.wait_for_writes()
    finally:
        store.start()
    until(lambda: "failure" not in app.report(), "the next backup")
    assert [each["id"] == app.first["id"] for each in app.snapshots()] == [True, False]


def test_a_full_repository_is_reported_and_keeps_its_snapshots(app):
    app.inside("head -c 20000000 /dev/urandom > /rows/large")
    with app.grid.store.running_with("--max-size", "10000000"):
        with pytest.raises(Conflict, match="the repository is full"):
            app.back_up()
        assert app.list_good() == {app.first["id"]}
    app.back_up()


def test_a_repository_that_is_gone_is_not_initialised_again(app):
    app.grid.store.remove(app.name)
    with pytest.raises(Conflict, match="there is no repository"):
        app.back_up()
    app.run(options={BACKUP: {"attempt": 1}})
    assert "the repository is gone" in app.message(BACKUP)
    assert not (app.grid.store.folder / app.name).exists()


def test_backups_go_on_after_a_stale_lock_and_after_the_last_snapshot_was_deleted(app):
    app.restic("forget", app.first["id"])
    variables = {**LOGIN, "RESTIC_PASSWORD": PASSWORD, "RESTIC_REPOSITORY": app.url}
    exports = " ".join(f"{name}={value}" for name, value in variables.items())
    dying = "restic --no-cache backup --stdin-from-command -- sh -c 'kill -9 $PPID'"
    app.grid.inside(app.reservation, BACKUP, f"{exports} {dying} || true")
    assert app.restic("list", "locks", "--no-lock")
    app.run(options={BACKUP: {"attempt": 1}})
    snapshot = app.back_up()
    until(lambda: snapshot in app.snapshots() and app.first not in app.snapshots(), "the new list")


def test_no_process_of_a_new_backup_container_has_an_id_that_a_stale_lock_can_name(app):
    """To restic, a lock is alive while any process has its id. The idle program would keep it so."""

    def list_ids():
        entries = app.grid.inside(app.reservation, BACKUP, "ls /proc").split()
        return sorted(int(entry) for entry in entries if entry.isdecimal() and entry != "1")

    idle_ids = {list_ids()[0]}
    for attempt in (1, 2):
        app.run(options={BACKUP: {"attempt": attempt}})
        idle_ids.add(list_ids()[0])
    assert max(idle_ids) - min(idle_ids) > 10, idle_ids


def test_the_lock_of_her_own_restic_stays_and_backups_go_on_after_it(app):
    store = app.grid.store
    command = ("restic", "--no-cache", "--repo", store.folder / app.name, "backup", "--stdin")
    with store.host.start("env", f"RESTIC_PASSWORD={PASSWORD}", *command, stdin=subprocess.PIPE) as own:
        lock = until(lambda: app.restic("list", "locks", "--no-lock"), "her lock")
        with pytest.raises(Conflict, match="another restic has locked"):
            app.back_up()
        assert lock in app.restic("list", "locks", "--no-lock")
        own.communicate(b"her own data")
    assert app.back_up()["id"] in app.list_good()


def test_the_daily_work_removes_drafts_and_finds_damage(app):
    def let_a_day_pass():
        with app.editing_record() as record:
            record["histories"][app.url]["maintained"] -= 86_400

    assert app.grid.store.snapshots(app.name, "--tag", "draft")
    with app.holding("check") as wait:
        let_a_day_pass()
        wait()
    assert [each["id"] for each in app.grid.store.snapshots(app.name)] == [app.first["id"]]
    app.list_packs()[-1].unlink()
    let_a_day_pass()
    app.wait_for_failure("the daily check has failed: the repository is damaged")
    app.wait_for_writes()


@pytest.mark.parametrize("mishap", ["lost", "spoiled"])
def test_after_damage_the_next_snapshot_is_whole_and_an_incomplete_one_is_not_offered(app, mishap):
    def check_today(days_broken=0):
        with app.editing_record() as record:
            history = record["histories"][app.url]
            broken = {name: since - days_broken * 86_400 for name, since in history.get("broken", {}).items()}
            history.update(maintained=1, checks=int(pack.name[:2], 16) % 20, broken=broken)  # the part with that pack

    app.inside("head -c 1000000 /dev/urandom > /rows/kept; head -c 1000000 /dev/urandom > /rows/gone")
    incomplete = app.back_up()["id"]
    app.inside("rm /rows/gone")
    pack = app.list_packs()[-1]
    if mishap == "lost":
        pack.unlink()
    else:
        pack.write_bytes(bytes(1_900_000) + pack.read_bytes()[1_900_000:])
    check_today()
    app.wait_for_failure("1 earlier snapshot cannot be restored")
    listed = [snapshot["id"] for snapshot in app.report()["snapshots"]]
    assert (app.first["id"] in listed, incomplete in listed, incomplete in app.list_good()) == (True, False, True)

    check_today(days_broken=7)
    until(lambda: incomplete not in app.list_good(), "its removal", 180)
    app.wait_for_failure("repaired now")
    check_today()
    until(lambda: "failure" not in app.report(), "a check that finds all snapshots whole", 180)
    assert len(app.list_good()) > 1


def test_a_backup_to_a_repository_that_cannot_be_repaired_has_failed(app):
    with app.grid.store.running_with("--append-only"):
        app.inside("head -c 1000000 /dev/urandom > /rows/kept")
        app.back_up()
        app.list_packs()[-1].unlink()
        with app.editing_record() as record:
            record["histories"][app.url]["maintained"] = 1
        app.wait_for_failure("name another one")
        with pytest.raises(Conflict, match="the repository is damaged"):
            app.back_up()
    app.wait_for_failure("repaired now")


def test_a_certificate_is_accepted_only_if_the_container_names_its_authority(app):
    host = app.grid.store.host
    names = ("-subj", "/CN=store", "-addext", f"subjectAltName=IP:{host.address}")
    host.run("openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048", "-keyout", "key", "-out", "pem", *names)
    tls = ("--tls", "--tls-key", "key", "--tls-cert", "pem")
    host.start("rest-server", "--path", app.grid.store.folder, "--listen", ":8443", *tls)
    until(lambda: host.fetch(f"https://{host.address}:8443/", "--insecure"), "the start of the server")
    url = f"rest:https://{host.address}:8443/private"
    app.run(options={BACKUP: {"backup": {"to": url}}})
    assert app.message(BACKUP).startswith("the certificate of the repository's server is not accepted")
    files = {"/etc/authority.pem": {"content": b64encode((host.home / "pem").read_bytes()).decode()}}
    app.run({BACKUP: {"environment": {"RESTIC_CACERT": "/etc/authority.pem"}}}, {BACKUP: {"files": files}})
    assert app.report()["repository"] == url
    assert app.wait() != app.first


def test_a_suspended_app_gets_a_last_snapshot_and_its_backup_container_runs_only_for_snapshots(app):
    app.world.clock.now = app.status().ends
    until(lambda: app.snapshots()[-1].get("stopped"), "the last snapshot")
    assert app.list_files(app.snapshots()[-1])["/volumes/rows/count"]["size"] == app.count()
    assert app.back_up()["stopped"]
    assert app.node.podman("ps", "--quiet") == ""
    assert app.grid.report(app.reservation, BACKUP)["suspended"]

    with app.holding("backup"):
        with app.editing_record() as record:
            record.update(unpaid=3597, rest=None)
        app.wait_for_failure("has used up its time for backups")
        assert app.node.podman("ps", "--quiet") == ""
