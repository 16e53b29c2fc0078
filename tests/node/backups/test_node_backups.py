"""Snapshots on a real node, with restic and its REST server: when they are taken, and what they have."""

import json
import mmap
import os
import time

import pytest
from support.machines.backed_up import BACKUP, FILES, ROWS, WRITER, Writer, prepare_grid, seal_login
from support.machines.repositories import LOGIN, PASSWORD
from support.waiting import until

from workloadmanager.client import ssh_protocol
from workloadmanager.errors import Conflict, InputError
from workloadmanager.rules import MANIFEST_PATH

pytestmark = pytest.mark.node


@pytest.fixture(scope="module")
def app(shared_grid):
    """An app that has its first snapshot. Afterwards, nothing may be left of it."""
    grid = prepare_grid(shared_grid)
    with Writer(grid) as app:
        app.wait()
        yield app
    assert grid.traces() == []


def test_the_first_snapshot_has_both_volumes_from_one_moment_and_the_signed_text(app):
    first = app.snapshots()[0]
    files = app.list_files(first)
    assert files["/volumes/rows/count"]["size"] - files["/volumes/files/count"]["size"] in (0, 1)
    assert (files["/volumes/rows"]["uid"], files["/volumes/rows"]["permissions"]) == (1000, "drwxr-x---")
    assert app.starts()[0] == "1:new"
    manifest = json.loads(app.restic("dump", "--no-lock", first["id"], MANIFEST_PATH))
    assert (manifest["json"], manifest["signature"]) == (app.reservation.json, app.reservation.customer_signature)
    assert manifest["images"][str(WRITER)] == app.grid.report(app.reservation, WRITER)["image_digest"]
    assert first["id"] in app.list_good()
    assert first["pause"] > 0
    assert "stopped" not in first


def test_a_requested_snapshot_has_what_was_written_through_mmap_after_its_warm_pass(app):
    app.inside("head -c 8 /dev/zero > /rows/mapped")
    with (app.disk(ROWS) / "mapped").open("r+b") as file, mmap.mmap(file.fileno(), 0) as page:
        asked = app.back_up_meanwhile()

        def write():
            page[:] = b"%8d" % app.count()
            return asked.done()

        until(write)
    snapshot = asked.result()
    mapped = int(app.restic("dump", "--no-lock", snapshot["id"], "/volumes/rows/mapped"))
    assert app.list_files(snapshot)["/volumes/rows/count"]["size"] - mapped < 20
    until(lambda: snapshot in app.snapshots())


def test_a_stop_is_followed_by_a_snapshot_with_the_last_write(app):
    number = app.history().next
    app.sign(options={WRITER: {"stopped": True}})
    until(lambda: app.snapshots()[-1].get("stopped"), "the last snapshot")
    last = app.snapshots()[-1]
    assert last["revision"] == number
    assert app.list_files(last)["/volumes/rows/count"]["size"] == app.count()
    assert app.back_up()["stopped"]
    app.run(options={WRITER: {"stopped": False}})
    until(lambda: app.snapshots()[-1]["revision"] == number + 1, "a snapshot of the new revision")
    assert "stopped" not in app.snapshots()[-1]


@pytest.mark.long
@pytest.mark.parametrize(
    ("port", "variables", "reason"),
    [
        (8001, {}, "the repository cannot be reached"),
        (8000, {"RESTIC_REST_PASSWORD": "a-wrong-login"}, "the repository's server refuses the login"),
        (8000, {"RESTIC_PASSWORD": "a-wrong-password"}, "the password does not open the repository"),
    ],
)
def test_a_version_that_cannot_open_its_repository_is_reverted_within_seconds(app, port, variables, reason):
    first = app.snapshots()[0]
    began = time.monotonic()
    secrets = {"secret_environment": seal_login(app.node, **variables)}
    app.run({BACKUP: secrets}, {BACKUP: {"backup": {"to": app.url.replace(":8000", f":{port}")}}})
    assert time.monotonic() - began < 40
    assert app.message(BACKUP).startswith(reason)
    assert app.grid.report(app.reservation, BACKUP)["reverted"]
    assert first in app.snapshots()
    for secret in (PASSWORD, LOGIN["RESTIC_REST_PASSWORD"], *variables.values()):
        assert secret not in app.message(BACKUP) + app.node.log.read_text()


def test_the_backup_container_may_use_four_idle_cores_and_has_the_weight_of_what_it_reserves(app):
    settings = "inspect --format {{.HostConfig.NanoCpus}},{{.HostConfig.CpuShares}}"
    assert app.grid.podman(app.reservation, BACKUP, settings) == f"{min(4, os.cpu_count()) * 10**9},256"


def test_only_the_backup_container_takes_snapshots_and_it_runs_no_commands(app):
    with pytest.raises(InputError, match="is not a backup container"):
        app.ask(WRITER, ssh_protocol.Backup())
    with pytest.raises(Conflict, match="only takes backups"):
        app.ask(BACKUP, ssh_protocol.Exec((b"true",)))


@pytest.mark.long
def test_volumes_with_backups_grow_and_are_deleted(app):
    with Writer(app.grid) as other:
        other.wait()
        other.run({ROWS: {"size": 2}})
        other.wait_for_writes()
        assert int(other.inside("df -m /rows | tail -n 1").split()[1]) > 1500
        other.run({WRITER: {"volumes": other.draft()["containers"][0]["volumes"][:1]}})
        draft = other.without(FILES, delete_data=[FILES])
        del draft["containers"][1]["volumes"][1]
        other.run(draft=draft)
        assert not list(other.node.folder.glob(f"workloads/{other.id}-{FILES}.*"))
        assert {"/volumes/rows", "/volumes/files"} & other.list_files(other.back_up()).keys() == {"/volumes/rows"}
