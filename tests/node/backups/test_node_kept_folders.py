"""Backups, restores and moves take the ``VOLUME`` folders that have no volume, on nodes with and without a pool."""

import json
import shutil
from concurrent.futures import wait

import pytest
from support.machines.backed_up import BACKUP, KEEPER, WRITER, Writer, prepare_grid
from support.machines.images import busybox
from support.machines.node_grids import making_grids
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

EXTRA = 6
"""The id of the volume that a test adds."""
DESCRIBE = "cd /kept; stat -c %n:%u:%g:%a . sub; find . -type f | sort | xargs grep ''"
FILL = "cd /kept; echo saved > note; mkdir -m 2770 sub; echo saved > sub/row; chown 7:8 sub"
SPOIL = "cd /kept; echo later > note; echo later > sub/row; echo later > sub/extra; chown 9:9 . sub"


@pytest.fixture(scope="module", params=["", "2GiB"], ids=["rented", "pool"])
def here(podman, request):  # noqa: ARG001 - it has to be there
    """One node and a store. Afterwards, nothing may be left."""
    with making_grids() as make_grid:
        grid = prepare_grid(make_grid, request.param)
        yield grid
        assert [trace for trace in grid.traces() if not trace.endswith(("/pool", "/pool.img"))] == []


@pytest.fixture
def app(here):
    """An app with files of its own in ``/kept``, which ``saved`` describes."""
    with Writer(here, image=KEEPER) as app:
        app.wait()
        app.inside(FILL)
        app.saved = app.inside(DESCRIBE)
        yield app


def draft_mount(app, mountpoint):
    """A next revision in which the service has the volume `EXTRA` at a path; with None, it has it nowhere."""
    draft = app.draft()
    writer, backup = draft["containers"][:2]
    if all(volume["workload_id"] != EXTRA for volume in draft["volumes"]):
        draft["volumes"].append({**draft["volumes"][0], "workload_id": EXTRA})
        backup["volumes"].append({"volume_id": f"-{EXTRA}", "mountpoint": "/volumes/extra"})
    del writer["volumes"][2:]
    if mountpoint:
        writer["volumes"].append({"volume_id": f"-{EXTRA}", "mountpoint": mountpoint})
    return draft


def mount(app, mountpoint):
    assert app.run(draft=draft_mount(app, mountpoint)) == "ok", app.message(WRITER)


def restore(app, snapshot, draft=None):
    assert app.run(options=app.restoring(snapshot), draft=draft) == "ok", (app.message(BACKUP), app.message(WRITER))


@pytest.mark.parametrize("mountpoint", ["/kept", "/kept/sub"])
def test_a_snapshot_from_before_a_folder_got_a_volume_fills_that_volume_or_takes_it_back(app, mountpoint):
    snapshot = app.back_up()
    mount(app, mountpoint)
    app.inside(SPOIL)
    restore(app, snapshot)
    assert app.inside(DESCRIBE) == app.saved
    assert not [path for path in app.list_files(app.back_up()) if "@" in path and path.endswith("/row")]

    app.inside(SPOIL)
    restore(app, snapshot, draft_mount(app, None))
    assert app.inside(DESCRIBE) == app.saved
    app.inside("echo newest > /kept/sub/row")
    mount(app, mountpoint)
    assert app.inside("cat /kept/sub/row") == "newest"


def test_a_snapshot_from_before_a_folder_lost_its_volume_fills_that_folder_also_without_the_volume(app):
    mount(app, "/kept")
    snapshot = app.back_up()
    mount(app, None)
    app.inside(SPOIL)
    restore(app, snapshot, draft_mount(app, "/kept"))
    assert app.inside(DESCRIBE) == app.saved

    mount(app, None)
    draft = app.without(EXTRA, delete_data=[EXTRA])
    del draft["containers"][1]["volumes"][2]
    app.run(draft=draft)
    app.inside(SPOIL)
    restore(app, snapshot)
    assert app.inside(DESCRIBE) == app.saved


def test_the_snapshot_before_an_update_undoes_what_the_new_image_did_to_the_folder(app):
    app.grid.registry.push("library/keeper:2", busybox(Volumes={"/kept": {}}))
    app.run({WRITER: {"flist": f"{KEEPER[:-1]}2"}})
    app.inside(SPOIL)
    (before,) = (snapshot for snapshot in app.snapshots() if snapshot.get("before"))
    app.run({WRITER: {"flist": KEEPER}}, app.restoring(before))
    assert app.inside(DESCRIBE) == app.saved


def test_backups_do_not_count_as_failed_while_a_slow_node_gives_their_container_other_folders(app):
    mount(app, "/kept")
    app.back_up()
    mount(app, None)
    slow = app.node.home / "bin/podman"
    slow.write_text(
        f'#!/bin/sh\ncase " $* " in *" create "*) rm "$0"; sleep 25;; esac\nexec {shutil.which("podman")} "$@"'
    )
    slow.chmod(0o755)
    states = set()
    snapshot = app.back_up_meanwhile()
    while not wait([snapshot], timeout=0.2).done:
        states.add(app.state_of(BACKUP))
    assert (states, bool(snapshot.result()), slow.exists()) == ({("ok", "")}, True, False)


@pytest.mark.parametrize("fault", ["kill_agent", "reboot"])
def test_a_restore_resumes_after_a_crash(app, fault):
    snapshot = app.back_up()
    app.inside(SPOIL)
    with app.holding("restore") as wait_for_restore:
        app.sign(options=app.restoring(snapshot))
        wait_for_restore()
        (note,) = app.disk(WRITER).glob("kept/*/note")
        note.write_text("half\n")
        getattr(app.node, fault)()
        app.node.start_agent()
    until(lambda: app.report().get("restored"), "the restore")
    until(lambda: len(app.starts()) == 2, "the start of the app")
    assert app.inside(DESCRIBE) == app.saved
    (present,) = (each for each in app.snapshots() if each.get("stopped"))
    assert any(path.endswith("/sub/extra") for path in app.list_files(present))


def test_after_a_failed_restore_the_folder_has_its_present_data_again(app):
    app.inside("head -c 1000000 /dev/urandom > /kept/lost")
    snapshot = app.back_up()
    app.list_packs()[-1].unlink()
    app.inside(f"rm /kept/lost; {SPOIL}")
    present = app.inside(DESCRIBE)
    app.run(options=app.restoring(snapshot))
    assert app.message(BACKUP).startswith("the repository is damaged")
    app.wait_for_writes()
    assert app.inside(DESCRIBE) == present


def test_the_folder_of_a_finished_job_is_saved_after_a_reboot_and_goes_to_a_new_app(here):
    with Writer(here, image=KEEPER) as app:
        app.wait()
        app.run({WRITER: {"entrypoint": "sh -c 'echo job > /kept/note'"}}, {WRITER: {"restart": "no"}})
        until(lambda: app.grid.report(app.reservation, WRITER).get("done"), "the end of the job")
        app.node.reboot().start_agent()
        until(lambda: f"wm-{app.id}-{BACKUP}-" in app.node.podman("ps"), "the backup container")
        snapshot = app.back_up()
    with Writer(here, image=KEEPER, restore={"snapshot": snapshot["id"], "number": 1, "source": app.url}) as copy:
        copy.wait()
        assert copy.inside("cat /kept/note") == "job"


def test_the_backup_container_gets_the_folder_itself_and_links_in_it_lead_nowhere_else(app, tmp_path):
    (tmp_path / "file").write_text("of the host")
    snapshot = app.back_up()
    mounts = json.loads(app.grid.podman(app.reservation, BACKUP, "inspect"))[0]["Mounts"]
    (folder,) = app.disk(WRITER).glob("kept/*")
    assert [each["Source"].rpartition("/disk/")[2] for each in mounts if "/kept" in each["Source"]] == [
        f"kept/{folder.name}"
    ]
    app.inside(f"rm -r /kept/sub; ln -s {tmp_path} /kept/sub")
    restore(app, snapshot)
    assert app.inside(DESCRIBE) == app.saved
    assert [(path.name, path.read_text()) for path in tmp_path.iterdir()] == [("file", "of the host")]


def test_a_folder_that_no_longer_fits_its_disk_fails_the_restore_and_gets_its_present_data_back(app):
    if (app.node.folder / "pool.img").exists():
        pytest.skip("in a pool, a container has no disk of its own")
    app.inside("yes | head -c 50000000 > /kept/large")
    snapshot = app.back_up()
    app.inside(f"rm /kept/large; {SPOIL}; sync; fallocate -l $(df -m /kept | awk 'END {{print $4 - 20}}')M /filler")
    present = app.inside(DESCRIBE)
    app.run(options=app.restoring(snapshot))
    assert "has to fit the disk of its container; mount a volume there" in app.message(BACKUP)
    app.wait_for_writes()
    assert app.inside(DESCRIBE) == present


def test_the_log_of_a_mounted_file_in_the_folder_stays_with_that_file_if_the_snapshot_lacks_it(app):
    snapshot = app.back_up()
    app.run(options={WRITER: {"single_files": ["/kept/app.db"]}}, draft=draft_mount(app, "/kept/app.db"))
    app.inside("echo rows > /kept/app.db; echo more > /kept/app.db-wal; echo later > /kept/note")
    restore(app, snapshot)
    assert app.inside("cd /kept; cat note app.db app.db-wal").split() == ["saved", "rows", "more"]
