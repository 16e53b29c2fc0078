"""A file with data, and folders that lie in each other, move in and stay the customer's: on a real node."""

import os
import shlex
import shutil
import sqlite3
from contextlib import closing

import pytest
from support.machines.node_grids import application
from support.machines.old_host import OldHost
from support.machines.real_node import pool_of, shell
from support.machines.repositories import LOGIN, RestServer
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

DATABASE = "/tmp/notes.db"  # noqa: S108 - in a container, where SQLite can put its journal beside it
COMPOSE = """\
name: choir
services:
  notes:
    image: example/guestbook:1
    entrypoint: sleep 9999
    user: "1000:1000"
    init: true
    healthcheck: {{disable: true}}
    volumes: ["{home}/notes.db:/tmp/notes.db"]
  player: {{image: "busybox:1", command: sleep 9999, init: true, volumes: ["./media:/data:ro", "{token}:/token:ro"]}}
  films: {{image: "busybox:1", command: sleep 9999, init: true, volumes: ["./media/films:/films"]}}
"""
NEW_FILE = """\
name: choir
services:
  web: {image: "busybox:1", command: sleep 9999, init: true, user: "1000", volumes: ["./log.txt:/log.txt"]}
"""
ADD_NOTE = """import sqlite3
notes = sqlite3.connect("/tmp/notes.db", isolation_level=None)
notes.execute("insert into notes values (1)")
print(*notes.execute("select count(*) from notes").fetchone())"""


def prepare(grid):
    here = grid(0)
    here.add_node("--trial-time", "1", sizes=pool_of("1GiB")).start_agent()
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    return here


def inside(here, service, *command, status=0):
    return here.type_as_alice(f"exec choir/{service} -- {shlex.join(command)}", status).strip()


def add_note(here):
    return int(inside(here, "notes", "python3", "-c", ADD_NOTE))


def start_old_app(here, program):
    """Its database has 300 KB and one note. The token has a name that could be a folder's."""
    home = here.laptop.home
    token = here.folder / "token"
    token.write_text("sesame")
    (home / "compose.yaml").write_text(COMPOSE.format(home=home, token=token))
    (home / "media/films").mkdir(parents=True)
    (home / "media/films/a").write_text("film ")
    (home / "media/index").write_text("index ")
    with closing(sqlite3.connect(home / "notes.db")) as notes:
        notes.executescript("create table notes (text); insert into notes values (zeroblob(300000))")
    os.chown(home / "notes.db", 1000, 1000)
    (home / "notes.db").chmod(0o600)
    old = OldHost(here, program)
    sleep = {"command": ("sleep", "9999")}
    old.start("notes", "library/busybox:1", f"-v{home}/notes.db:/tmp/notes.db", **sleep)
    old.start("player", "library/busybox:1", f"-v{home}/media:/data:ro", f"-v{token}:/token:ro", **sleep)
    old.start("films", "library/busybox:1", f"-v{home}/media/films:/films", **sleep)
    old.kill()


def test_a_database_file_and_nested_folders_survive_another_computer_a_restore_a_reboot_and_a_move(grid):
    here = prepare(grid)
    alice = here.type_as_alice
    home = here.laptop.home
    here.registry.push("example/guestbook:1", application("guestbook"))
    here.registry.push("restic/restic:0.18.1", application("restic"))
    store = RestServer(here.add_host(9))
    here.laptop.environment |= LOGIN
    start_old_app(here, "docker")
    plan = alice(f"up --from-docker --yes --backup {store.url('bucket')}")
    assert f"notes:/tmp/notes.db is filled from {home}/notes.db, which has 300 KiB" in plan
    assert add_note(here) == 2
    inside(here, "films", "sh", "-c", "printf 'new ' > /films/b")
    look = ("cat", "/data/index", "/data/films/a", "/data/films/b", "/token")
    assert inside(here, "player", *look) == "index film new sesame"

    (home / "laptop").mkdir()
    shutil.copy(home / "compose.yaml", home / "laptop")
    assert "Nothing differs" in alice("up -f laptop/compose.yaml --yes")
    alice("backup now")
    assert add_note(here) == 3
    alice("restore choir --yes")
    assert add_note(here) == 3
    here.nodes[0].reboot().start_agent()
    until(lambda: not here.try_as_alice("exec choir/notes -- true")[0], "the start after the boot")
    assert add_note(here) == 4

    sizes = ("--root-size", "1GiB", "--image-space", "2GiB", "--cpu", "4", "--memory", "16GiB", "--ssd", "40GiB")
    other = here.add_node("--trial-time", "1", sizes=sizes).start_agent()
    here.wait_for_offers()
    alice(f"move choir --yes --node {other.node_id}")
    assert add_note(here) == 5
    assert inside(here, "notes", "stat", "-c", "%u:%g %a", DATABASE) == "1000:1000 600"
    assert inside(here, "player", *look) == "index film new sesame"


def test_the_files_of_podman_move_in_with_their_owners(grid):
    here = prepare(grid)
    start_old_app(here, "podman")
    compose = here.laptop.home / "compose.yaml"
    compose.write_text(compose.read_text().replace("example/guestbook:1", "busybox:1"))
    here.type_as_alice("up --from-docker --yes")
    assert inside(here, "notes", "stat", "-c", "%u:%g %a %s", DATABASE) == "1000:1000 600 307200"
    assert inside(here, "player", "cat", "/data/index", "/data/films/a", "/token") == "index film sesame"
    assert "Read-only" in inside(here, "player", "touch", "/token", status=1)


def test_an_empty_file_keeps_what_any_user_writes_and_the_advised_cp_brings_an_edit(grid):
    here = prepare(grid)
    file = here.laptop.home / "log.txt"
    file.touch()
    (here.laptop.home / "compose.yaml").write_text(NEW_FILE)
    here.type_as_alice("up --yes")
    inside(here, "web", "sh", "-c", "echo first >> /log.txt")
    here.type_as_alice("up --yes --force-recreate")
    here.type_as_alice("stop choir --yes")
    here.type_as_alice("cp web:/log.txt saved.txt")
    assert (here.laptop.home / "saved.txt").read_text() == "first\n"
    here.type_as_alice("start choir --yes")
    file.write_text("edited\n")
    assert "./log.txt stays the volume log.txt.folder; nothing is copied, except by cp" in here.type_as_alice(
        "up --yes"
    )
    here.type_as_alice("cp ./log.txt web:/log.txt")
    assert inside(here, "web", "sh", "-c", "echo later >> /log.txt; cat /log.txt").split() == ["edited", "later"]


def test_a_service_that_is_added_for_a_part_of_a_folder_finds_its_files_and_a_rollback_keeps_the_new_ones(grid):
    here = prepare(grid)
    compose = here.laptop.home / "compose.yaml"
    service = '  {}: {{image: "busybox:1", command: sleep 9999, init: true, volumes: ["{}"]}}\n'
    compose.write_text("name: choir\nservices:\n" + service.format("player", "./media:/data"))
    here.type_as_alice("up --yes")
    inside(here, "player", "sh", "-c", "mkdir /data/films; printf 'old ' > /data/films/a")
    compose.write_text(compose.read_text() + service.format("films", "./media/films:/films"))
    assert "is copied from the volume media.folder" in here.type_as_alice("up --yes")
    assert inside(here, "films", "sh", "-c", "printf new > /films/b; cat /films/*") == "old new"
    here.type_as_alice("rollback --yes --hide-data films")
    assert inside(here, "player", "cat", "/data/films/a", "/data/films/b") == "old new"


def test_a_link_in_the_place_of_the_file_leads_to_nothing_of_the_node(grid):
    here = grid(1, "--trial-time", "1")
    (node,) = here.nodes
    (here.folder / "secret").write_text("secret")
    mount = [{"volume_id": "-2", "mountpoint": "/data"}]
    plant = shell(f"rm -f /data/file; ln -s {here.folder}/secret /data/file")
    planter = here.container(node, volumes=mount, entrypoint=plant, options={"name": "planter", "restart": "no"})
    reservation = here.wait(
        here.order(networks=[here.network(node)], volumes=[{"node_id": node.node_id, "size": 1}], containers=[planter])
    )
    mount = [{"volume_id": f"{reservation.id}-2", "mountpoint": "/data"}]
    reader = here.order(
        containers=[here.container(node, "10.10.1.3", volumes=mount, options={"single_files": ["/data"]})]
    )
    until(lambda: "/data has to be a file" in here.messages(reader)["1"], "the refusal")
