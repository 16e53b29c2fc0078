"""Restores on a real node: in place, into a new app, and as the steps of a move."""

import pytest
from support.machines.backed_up import BACKUP, FILES, KEEPER, ROWS, WRITER, Writer, keeping_images, prepare_grid
from support.machines.ledger import Farms
from support.waiting import until

from workloadmanager.client import ssh_protocol
from workloadmanager.errors import Conflict

pytestmark = pytest.mark.node

MISSING = {"id": "5" * 64}
SLOW_SITE = """\
name: choir
services:
  web: {image: "busybox:1", command: "sh -c 'sleep 15; exec httpd -f'", init: true, volumes: [pages:/srv]}
volumes: {pages: }
x-workloadmanager: {publish: [web:80=choir], volume_size: {pages: 1GiB}}
"""


@pytest.fixture(scope="module")
def here(shared_grid):
    """One node and a store. Afterwards, nothing may be left."""
    grid = prepare_grid(shared_grid)
    with keeping_images(grid):
        yield grid
    assert grid.traces() == []


@pytest.fixture
def app(here):
    """An app whose first snapshot has the note ``new``, and whose volume has the note ``later``."""
    with Writer(here) as app:
        app.first = app.wait()
        app.inside("echo later > /rows/note")
        yield app


def test_a_restore_in_place_saves_the_present_starts_only_the_new_version_and_is_never_repeated(app):
    app.inside("touch /rows/extra; chown 7:7 /rows; chmod 700 /rows")
    app.run({WRITER: {"environment": {"VERSION": "2"}}}, app.restoring(app.first))
    assert (app.message(BACKUP), app.report()["restored"]) == ("", 2)
    assert app.starts() == ["1:new", "2:new"]
    assert app.inside("stat -c %u:%g:%a /rows; ls /rows").split() == ["1000:50:750", "count", "note"]
    present = app.snapshots()[1]
    assert (present["revision"], present["stopped"]) == (1, True)
    assert "/volumes/rows/extra" in app.list_files(present)

    app.inside("echo newest > /rows/note")
    app.run(options={BACKUP: {"attempt": 1}})
    until(lambda: app.snapshots()[-1]["revision"] == 3, "a snapshot of that revision")
    app.node.reboot().start_agent()
    until(lambda: (app.disk(FILES) / "starts").exists() and len(app.starts()) == 3, "the start of the app")
    assert app.starts() == ["1:new", "2:new", "2:newest"]


def test_a_restore_brings_back_the_folder_in_which_an_image_keeps_its_data(here):
    with Writer(here, image=KEEPER) as app:
        first = app.wait()
        assert first["kept"] == {"writer": {"/kept": 0}}
        app.inside("echo later > /kept/note; touch /kept/extra; chown 7:7 /kept")
        app.run(options=app.restoring(first))
        assert app.inside("cd /kept; stat -c %u:%g:%a .; ls; cat note").split() == ["1000:50:750", "note", "image"]


def test_hard_links_and_holes_come_back_as_they_were_saved(app):
    describe = "cd /rows; md5sum linked link changed deleted emptied; stat -c %h linked"
    app.inside("cd /rows; head -c 12000000 /dev/urandom > linked; ln linked link")
    app.inside("cd /rows; for name in changed deleted emptied; do truncate -s 60M $name; echo end >> $name; done")
    saved = app.inside(describe)
    snapshot = app.back_up()
    app.inside("cd /rows; echo more >> linked; echo more | dd of=changed conv=notrunc; rm deleted; : > emptied")
    app.run(options=app.restoring(snapshot))
    assert app.inside(describe) == saved
    assert int(app.inside("du -sm /rows").split()[0]) < 20


@pytest.mark.long
def test_a_full_repository_gives_its_snapshots_back_in_place_and_to_a_new_app(app):
    with app.grid.store.running_with("--max-size", "1"):
        app.run(options=app.restoring(app.first))
        assert "the repository is full" in app.message(BACKUP)
        assert "--discard-present" in app.message(BACKUP)
        until(lambda: app.starts() == ["1:new", "1:later"], "the start with the present data")
        app.run(options=app.restoring(app.first, discard_present=True))
        assert app.starts() == ["1:new", "1:new"]
        copy = Writer(app.grid, restore={"snapshot": app.first["id"], "number": 1, "source": app.url})
        app.grid.wait(copy.reservation)
        assert copy.starts() == ["1:new", "1:new"]
    with copy:
        assert copy.back_up()["id"] in copy.list_good()


@pytest.mark.long
def test_a_snapshot_that_is_missing_or_not_good_leaves_the_app_running_in_its_version(app):
    draft = app.grid.store.snapshots(app.name, "--tag", "draft")[0]
    for snapshot, reason in ((MISSING, "the repository has no snapshot 55555555"), (draft, "lacks the tag good")):
        app.run({WRITER: {"environment": {"VERSION": snapshot["id"]}}}, app.restoring(snapshot))
        assert reason in app.message(BACKUP)
        assert reason in app.message(WRITER)
    app.wait_for_writes()
    assert app.starts() == ["1:new"]


@pytest.mark.long
def test_a_restore_whose_image_cannot_be_pulled_touches_no_data_and_a_later_one_works(app):
    image = app.draft()["containers"][0]["flist"]
    assert app.run({WRITER: {"flist": f"{image}-gone"}}, app.restoring(app.first)) == "reverted"
    assert "cannot be pulled" in app.message(BACKUP)
    assert (app.starts(), app.inside("cat /rows/note"), app.back_up()["revision"]) == (["1:new"], "later", 1)
    assert app.run({WRITER: {"flist": image}}, app.restoring(app.first)) == "ok"
    assert app.starts() == ["1:new", "1:new"]


@pytest.mark.long
def test_a_copy_is_preloaded_without_snapshots_and_starts_with_the_last_one(app):
    preload = {"snapshot": app.first["id"], "number": 1, "source": app.url, "preload": True}
    with Writer(app.grid, {"stopped": True}, restore=preload) as copy:
        app.grid.wait(copy.reservation)
        assert copy.starts() == ["1:new"]
        app.sign(options={WRITER: {"stopped": True}})
        until(lambda: app.snapshots()[-1].get("stopped"), "the last snapshot")
        assert app.grid.store.snapshots(copy.name) == []
        copy.run(options=copy.restoring(app.snapshots()[-1], source=app.url) | {WRITER: {"stopped": False}})
        assert copy.starts() == ["1:new", "1:later"]
        assert copy.wait()["revision"] == 2


@pytest.mark.long
def test_a_new_app_does_not_touch_its_volumes_until_a_restore_has_succeeded(app):
    with Writer(app.grid, restore={"snapshot": MISSING["id"], "number": 1, "source": app.url}) as copy:
        until(lambda: copy.state_of(BACKUP)[0] == "error", "the failure")
        until(lambda: "has no snapshot" in copy.state_of(WRITER)[1], "the reason")
        assert list(copy.disk(ROWS).iterdir()) == []
        copy.run(options=copy.restoring(app.back_up(), source=app.url))
        assert copy.starts() == ["1:new", "1:later"]


@pytest.mark.long
def test_a_restore_fits_into_a_full_volume_and_leaves_a_volume_alone_that_its_snapshot_lacks(app):
    app.inside("yes | head -c 20000000 > /rows/wanted")
    snapshot = app.back_up()
    app.inside("rm /rows/wanted; touch /files/kept; sync")
    app.inside("fallocate -l $(df -m /rows | awk 'END {print $4 - 5}')M /rows/filler")
    mounts = app.draft()["containers"][1]["volumes"]
    mounts[1]["mountpoint"] = "/volumes/other"
    app.run({BACKUP: {"volumes": mounts}}, app.restoring(snapshot))
    assert (app.message(BACKUP), app.report()["restored"]) == ("", 2)
    assert (app.disk(ROWS) / "wanted").stat().st_size == 20_000_000
    assert not (app.disk(ROWS) / "filler").exists()
    assert (app.disk(FILES) / "kept").exists()
    app.wait_for_writes()


@pytest.mark.long
def test_a_restore_stops_a_container_before_the_one_that_it_depends_on(app):
    script = "trap 'sleep 1; wc -c < /rows/count > /rows/end; sleep 1; exit' TERM; sleep 1000 & wait"
    options = {"name": "web", "depends_on": {"writer": "service_started"}, "stop_signal": "SIGTERM", "millicores": 100}
    draft = app.draft()
    draft["containers"].append(app.describe_container(6, "", workload_id=6))
    draft["options"].append({"workload_id": 6, "entrypoint": ["sh", "-c", script], **options})
    app.run(draft=draft)
    app.run(options=app.restoring(app.first))
    assert f"wm-{app.id}-6-" in app.node.podman("ps")
    (present,) = (each for each in app.snapshots() if each.get("stopped"))
    end = int(app.restic("dump", "--no-lock", present["id"], "/volumes/rows/end"))
    assert end < app.list_files(present)["/volumes/rows/count"]["size"]


@pytest.mark.long
@pytest.mark.parametrize("fault", ["kill_agent", "reboot"])
@pytest.mark.parametrize("step", ["ls", "backup", "restore"])
def test_a_restore_resumes_after_a_crash_and_nothing_starts_before_its_end(app, step, fault):
    with app.holding(step) as wait:
        app.sign({WRITER: {"environment": {"VERSION": "2"}}}, app.restoring(app.first))
        wait()
        until(lambda: app.state_of(BACKUP)[1].startswith("restoring snapshot"), "its progress")
        with pytest.raises(Conflict, match="waiting for its data to be restored"):
            app.ask(WRITER, ssh_protocol.Run((b"true",)))
        (app.disk(ROWS) / "note").write_text("half\n")
        getattr(app.node, fault)()
        app.node.start_agent()
    until(lambda: app.report().get("restored"), "the restore")
    app.wait()
    assert app.starts() == ["1:new", "2:new"]
    assert sum("stopped" in each for each in app.snapshots()) == 1


def take_damaged_snapshot(app):
    """Return a snapshot of which the repository has lost one file. The app then has the note ``present``."""
    app.inside("head -c 1000000 /dev/urandom > /rows/lost")
    snapshot = app.back_up()
    app.list_packs()[-1].unlink()
    app.inside("rm /rows/lost; echo present > /rows/note")
    return snapshot


@pytest.mark.long
def test_after_a_restore_has_failed_halfway_the_app_runs_on_its_present_data_and_it_is_not_tried_again(app):
    app.run({WRITER: {"environment": {"VERSION": "2"}}}, app.restoring(take_damaged_snapshot(app)))
    assert app.message(BACKUP).startswith("the repository is damaged")
    assert app.starts() == ["1:new", "1:present"]
    assert not (app.disk(ROWS) / "lost").exists()
    app.run(options={BACKUP: {"attempt": 1}})
    assert (app.message(BACKUP), app.report().get("restored")) == ("", None)
    assert sum("stopped" in each for each in app.snapshots()) == 1


@pytest.mark.long
@pytest.mark.parametrize("way_out", ["repair", "restore"])
def test_an_app_whose_present_data_cannot_come_back_stays_down_and_says_why(app, way_out):
    damaged = take_damaged_snapshot(app)
    good = app.list_good()
    with app.holding("tag") as wait:
        app.sign(options=app.restoring(damaged))
        wait()
        (present,) = app.list_good() - good
        file = app.grid.store.folder / app.name / "snapshots" / present
        hidden = file.rename(app.grid.store.folder / present)
        for cached in app.disk(BACKUP).glob(f"cache/*/snapshots/*/{present}"):
            cached.unlink()
    app.wait_for_failure("the node keeps trying")
    until(lambda: "is not back yet" in app.state_of(WRITER)[1], "the reason")
    assert app.state_of(WRITER)[0] == "error"
    assert app.starts() == ["1:new"]
    if way_out == "repair":
        hidden.rename(file)
    else:
        app.run(options=app.restoring(app.first))
    app.wait()
    assert app.starts() == ["1:new", "1:present" if way_out == "repair" else "1:new"]


@pytest.mark.long
def test_an_app_stays_down_after_half_a_restore_without_a_way_back_until_another_one_succeeds(app):
    app.sign(options=app.restoring(take_damaged_snapshot(app), discard_present=True))
    until(lambda: "needs another restore" in app.state_of(WRITER)[1], "the reason")
    assert (app.state_of(WRITER)[0], app.starts()) == ("error", ["1:new"])
    app.run(options=app.restoring(app.first))
    app.wait()
    assert app.starts() == ["1:new", "1:new"]


@pytest.mark.long
def test_a_restore_of_only_the_data_ends_once_a_slow_service_listens_on_its_published_port(grid):
    farms = Farms(grid(0), "--trial-time", "1")
    farms.write(SLOW_SITE)
    farms.sign("backup store vault --node gate --size 1GiB")
    farms.sign("up --node north --backup vault")
    farms.type("backup now choir")
    assert "choir runs at" in farms.sign("restore choir --data-only")
    assert ":80 " in farms.type("exec choir/web -- netstat -ltn")
