"""One rule for the files of a mounted folder, whether they are sealed or uploaded."""

import os
import re
import shutil

import pytest
from support.machines.home.mounted_folders import App
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

BOTH_WAYS = pytest.mark.parametrize("size", [0, 200_000], ids=["sealed", "uploaded"])
SAVES_AT_ITS_END = "trap 'test -e /tmp/save && echo saved >> /data/settings; exit' TERM; sleep 9999 & wait"


def make_app(grid, size, **options):
    """An app whose folder has a file of some bytes, which `App.read` leaves out."""
    app = App(grid(0), **options)
    app.make_folders("many")
    (app.grid.laptop.home / "data/many/photo").write_bytes(os.urandom(size))
    return app


def find_flags(printed):
    return " ".join(re.findall(r"--delete-data \S+", printed))


@BOTH_WAYS
def test_what_the_app_saves_as_it_ends_is_not_replaced_and_she_can_take_it_over(grid, size):
    app = make_app(grid, size)
    app.put(settings=1)
    app.up(web={"command": ["sh", "-c", SAVES_AT_ITS_END], "stop_signal": "SIGTERM"})
    app.inside("touch /tmp/save")
    app.put(settings=2)
    assert "you and the app have both changed /data/settings" in app.up(1)
    app.inside("rm /tmp/save")
    assert app.read() == {"settings": "1 saved"}

    command = re.search("workloadmanager (cp .*? FILE)", app.up(1))[1]
    app.type(command.replace("FILE", "data/settings"))
    app.up(1, web={"command": "false"})
    assert app.read() == {"settings": "1 saved"}
    assert "set aside" not in app.up(web={"command": "sleep 9999"})
    assert app.read() == {"settings": "1 saved"}
    assert "Nothing differs" in app.up()


@BOTH_WAYS
def test_her_consent_outlasts_a_stop_and_no_restart_or_rollback_is_refused(grid, size):
    app = make_app(grid, size)
    app.put(settings=1)
    app.up(web={})
    app.inside("echo app >> /data/settings")
    app.put(settings=2)
    app.up(options="--no-start --delete-data web:/data/settings")
    app.type("start --yes")
    assert app.read() == {"settings": "2"}

    app.inside("echo later >> /data/settings")
    app.put(settings=3)
    assert "A restart does not send them; up does" in app.type("restart")
    app.node.reboot().start_agent()
    until(lambda: not app.grid.try_as_alice("exec web -- true")[0], "the container")
    assert app.read() == {"settings": "2 later"}
    app.type("rollback --to 1 --yes")
    assert app.read() == {"settings": "1 app"}


@BOTH_WAYS
def test_her_files_have_their_modes_and_the_private_ones_belong_to_the_user_of_the_program(grid, size):
    app = make_app(grid, size)
    home = app.grid.laptop.home
    app.put(key=1, run=1)
    for name, mode in (("data/key", 0o600), ("data/run", 0o750), ("data/my.cnf", 0o664), ("acme.json", 0o600)):
        (home / name).touch()
        (home / name).chmod(mode)
    mounts = ["./data:/data", "./acme.json:/acme.json", "./data/key:/key:ro"]
    app.up(web={"volumes": mounts, "environment": {"PUID": "1000"}})
    modes = "stat -c '%a %u' /data/key /data/run /data/my.cnf /acme.json /key"
    assert app.inside(modes) == "600 1000 750 1000 644 1000 600 1000 600 1000"

    app.inside("echo app >> /data/run; chmod 640 /data/my.cnf")
    (home / "data/run").chmod(0o700)
    (home / "data/my.cnf").write_text("[mysqld]")
    app.up()
    assert app.inside(modes) == "600 1000 700 1000 640 1000 600 1000 600 1000"
    assert app.read()["run"] == "1 app"


@BOTH_WAYS
def test_a_file_can_take_the_place_of_a_folder_and_give_it_back(grid, size):
    app = make_app(grid, size)
    app.put(conf__site=1)
    app.up(web={})
    shutil.rmtree(app.grid.laptop.home / "data/conf")
    app.put(conf=2)
    app.up()
    assert app.read() == {"conf": "2"}
    app.type("rollback --yes")
    assert app.read() == {"conf/site": "1"}


@BOTH_WAYS
def test_a_clone_deletes_no_ignored_file_and_brings_no_test_data(grid, size):
    app = make_app(grid, size)
    app.use_git("*.conf", "uploads/")
    app.put(settings=1, **{"private.conf": "secret"})
    assert "Git ignores ./data/private.conf, which the app gets" in app.up(web={})
    app.inside("echo live > /data/state")
    app.put(**{"private.conf": None})
    assert "Nothing differs" in app.up()
    app.put(settings=2)
    printed = app.up()
    assert app.read() == {"settings": "2", "private.conf": "secret", "state": "live"}

    app.up(options=find_flags(printed))
    app.put(uploads__picture="test")
    assert "Nothing differs" in app.up()
    assert app.read() == {"settings": "2", "state": "live"}


@BOTH_WAYS
def test_a_folder_that_began_empty_gets_files_and_loses_them_if_that_update_fails(grid, size):
    app = App(grid(0))
    app.use_git()
    app.up(web={"image": "busybox:1"}, reader={"image": "busybox:1", "volumes": ["./data:/data:ro"]})
    app.inside("cd /data; echo app > settings; echo 1 > same")
    before = app.read()
    app.put(settings=1, same=1, rule=1, many__photo="x" * size)
    consent = find_flags(app.up(1))
    app.up(1, consent, web={"command": "false"}, reader={"command": "false"})
    assert app.read() == before
    app.up(0, consent, web={"command": "sleep 9999"}, reader={"command": "sleep 9999"})
    assert app.read() == app.read("reader") == {"settings": "1", "same": "1", "rule": "1"}


def test_a_copied_folder_and_a_copied_file_can_grow_too_large_and_follow_her_edits(grid):
    app = App(grid(0))
    home = app.grid.laptop.home
    app.put(page=1)
    (home / "places").write_text("1")
    app.up(web={"image": "busybox:1", "volumes": ["./data:/data:ro", "./places:/places:ro"]})
    for number in (2, 3):
        app.put(page=number, many__photo="x" * 200_000)
        (home / "places").write_text(str(number) * 200_000)
        app.up()
        assert app.read() == {"page": str(number)}
        assert app.inside("head -c 1 /places; wc -c < /places") == f"{number}200000"
    assert "Read-only" in app.inside("touch /data/new /places; true")
    app.type("rollback --to 1 --yes --hide-data web")
    assert (app.read(), app.inside("cat /places")) == ({"page": "1"}, "1")


def test_a_built_service_gets_a_large_folder_and_a_large_database(grid):
    app = make_app(grid, 200_000)
    home = app.grid.laptop.home
    (home / "code").mkdir()
    (home / "code/Dockerfile").write_text("FROM docker.io/library/busybox:1\nCOPY Dockerfile /\n")
    (home / "app.db").write_bytes(b"SQLite format 3\0" + bytes(200_000))
    app.put(page=1)
    app.up(web={"build": "code", "image": "shop:1", "volumes": ["./data:/data", "./app.db:/app.db"]})
    app.inside("test -e /Dockerfile; su baker -c 'echo row >> /app.db'")
    (home / "app.db").write_bytes(b"SQLite format 3\0" + bytes(300_000))
    app.put(page=2)
    app.up()
    assert (app.read(), app.inside("wc -c < /app.db")) == ({"page": "2"}, "200020")


def test_a_rollback_to_files_that_the_node_has_dropped_is_refused_and_a_damaged_upload_is_sent_again(grid):
    app = make_app(grid, 200_000)
    for number in range(7):
        app.put(page=f"page {number}")
        app.up(web={})
    assert "it keeps up to 5 versions" in app.type("rollback --to 1 --yes", 1)

    stored = app.node.path(app.node.folder).glob("workloads/*/disk/files/*")
    next(file for file in stored if file.read_bytes() == b"page 5\n").write_text("damaged")
    assert "up uploads it again" in app.type("rollback --yes", 1)
    assert app.read() == {"page": "page 6"}
    app.put(page="page 5")
    app.up()
    assert app.read() == {"page": "page 5"}


def test_an_app_of_0_22_keeps_its_files_their_owners_and_its_processes(grid, tmp_path):
    app = App(grid(0), tmp_path, release="a015e944")
    home = app.grid.laptop.home
    app.use_git("rows/")
    app.put(settings=1, key=1)
    (home / "data/key").chmod(0o600)
    mounts = ["./data:/data", "./rows:/rows", "./data/key:/key:ro"]
    app.up(web={"volumes": mounts, "restart": "always", "environment": {"PUID": "1000"}})
    app.inside("echo app >> /data/settings; echo live > /rows/table")
    look = "stat -c '%n %a %u' /data/* /rows/* /key; cat /data/* /rows/*"
    before = app.inside(look)
    start = app.inside("cut -d ' ' -f 22 /proc/1/stat")
    (home / "rows").mkdir()
    (home / "rows/table").write_text("test" * 100_000)

    app.upgrade()
    assert "Nothing differs" in app.up()
    assert (app.inside(look), app.inside("cut -d ' ' -f 22 /proc/1/stat")) == (before, start)
    app.up(web={"mem_limit": "128m"})
    assert "Nothing differs" in app.up()
    assert app.inside(look) == before
    app.put(settings=2)
    assert "both changed web:/data/settings" in app.up(1)
