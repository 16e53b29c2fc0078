"""``up --from-docker`` and ``cp`` with a real node, and with real containers of Docker and podman."""

import os
import re
import shlex
import shutil
import stat
import tarfile

import pytest
from support.machines.images import busybox, entry, folder
from support.machines.node_grids import application
from support.machines.old_host import OldHost
from support.machines.real_node import pool_of
from support.waiting import until

pytestmark = pytest.mark.node

MOVE_IN = "up --from-docker --yes"
SMALL = """\
name: choir
services:
  web: {image: "example/site:1", command: sleep 9999, init: true, volumes: ["./site:/srv", "seed:/seed:ro"]}
volumes: {seed: {external: true}}
"""
WITH_DATABASES = """\
name: choir
services:
  db: {image: "postgres:15", environment: {POSTGRES_PASSWORD: word}, volumes: ["rows:/var/lib/postgresql"]}
  web:
    image: example/guestbook:1
    entrypoint: sleep 9999
    user: root
    init: true
    healthcheck: {disable: true}
    volumes: ["./site:/srv", "notes:/srv/notes", "./private:/srv/private"]
volumes: {rows: , notes: }
x-workloadmanager: {skip_mounts: [./private]}
"""
ODD_MOUNTS = """\
name: choir
services:
  web:
    image: example/odd:1
    command: sleep 9999
    init: true
    volumes: ["./site:/srv", "./uploads:/uploads", "state:/var/run/app", "bound:/bound", "named-later:/cache"]
volumes: {state: , bound: , named-later: }
"""
WITH_SETTINGS = """\
name: choir
services:
  web:
    image: example/site:1
    command: sleep 9999
    init: true
    volumes: ["{home}/site:/srv", "./html:/html:ro", "./conf.d:/etc/site"]
"""
MAKE_ODD_FILES = """cd /srv; chown 33:33 /uploads; echo a > /var/run/app/a; echo b > /bound/b; echo c > /cache/c
touch "$(printf 'caf\\351')" "$(printf 'two\\nlines')" $(printf %0250d 0); ln -s /etc/passwd out; ln -s loop loop"""
LIST_ODD_FILES = """stat -c '%u:%g %a' /uploads; cat /var/run/app/a /bound/b /cache/c
cd /srv; readlink out; readlink loop; find . -type f ! -name '*.sock' | sort | md5sum"""
MAKE_TREE = """cd /srv; mkdir songs; echo la > songs/é; ln songs/é hard; ln -s /srv/hard soft
chown -hR 1234:99 songs soft .; chmod 4751 hard; chmod 750 ."""
LIST_TREE = "cd /srv; stat -c '%u:%g %a' .; stat -c '%n %u:%g %a %h %Y' songs songs/* hard; stat -c %u soft; cat soft"
WRITE_NOTES = """import os, sqlite3
notes = sqlite3.connect("/srv/notes/db", isolation_level=None)
notes.executescript("pragma journal_mode=wal; create table t (x)" + "; insert into t values (1)" * 100)
os._exit(0)"""
COUNT_NOTES = "import sqlite3; print(*sqlite3.connect('/srv/notes/db').execute('select count(*) from t').fetchone())"


def prepare(grid, compose, **node):
    here = grid(0)
    here.add_node("--trial-time", "1", **node).start_agent()
    here.registry.push("example/site:1", busybox(Volumes={"/cache": {}}))
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    (here.laptop.home / "compose.yaml").write_text(compose)
    (here.laptop.home / "site").mkdir()
    return here


def start_site(here, program):
    old = OldHost(here, program)
    old.start("web", "example/site:1", f"-v{old.home}/site:/srv", "-vseed:/seed", command=("sleep", "9999"))
    return old


def inside(here, service, script):
    return here.type_as_alice(f"exec choir/{service} -- sh -ec {shlex.quote(script)}").strip()


def test_an_app_of_podman_moves_in_with_its_owners_and_links_and_cp_takes_files_both_ways(grid):
    here = prepare(grid, SMALL, sizes=pool_of("1GiB"))
    old = start_site(here, "podman")
    look = f"{LIST_TREE}; cat /seed/a /cache/b"
    before = old.inside("web", f"{MAKE_TREE}; echo a > /seed/a; echo b > /cache/b; {look}")
    old.kill()
    assert "web:/cache is filled from a volume without a name" in here.type_as_alice(MOVE_IN)
    assert inside(here, "web", look) == before

    here.type_as_alice("cp --live compose.yaml web:/srv/songs")
    here.type_as_alice("cp web:/srv/songs copied")
    assert {path.name: path.read_text() for path in old.home.glob("copied/*")} == {"é": "la\n", "compose.yaml": SMALL}
    assert "/srv/hard: a folder cannot replace this file" in here.type_as_alice("cp copied web:/srv/hard", 1)
    here.type_as_alice("cp -L web:/srv/soft copied")
    assert (old.home / "copied/soft").read_text() == "la\n"


@pytest.mark.long
def test_an_app_of_docker_gets_all_rows_after_its_command_was_killed_and_cannot_start_before(grid):
    here = prepare(grid, WITH_DATABASES, sizes=pool_of("2GiB"))
    here.registry.push("library/postgres:15", application("postgres"))
    here.registry.push("example/guestbook:1", application("guestbook"))
    alice = here.type_as_alice
    assert "Start Docker" in alice(MOVE_IN, 1)
    old = OldHost(here, "docker")
    assert "Next: docker compose create" in alice(MOVE_IN, 1)
    old.start("db", "library/postgres:15", "-ePOSTGRES_PASSWORD=word", "-vchoir_rows:/var/lib/postgresql")
    mounts = [f"-v{old.home}/site:/srv", "-vchoir_notes:/srv/notes", f"-v{old.home}/private:/srv/private"]
    old.start("web", "example/guestbook:1", *mounts, "--user=root", "--entrypoint=sleep", command=("9999",))
    until(lambda: "accepting" in old.inside("db", "pg_isready -h 127.0.0.1", check=False), "the database")
    old.inside("db", "psql -U postgres -c 'create table t as select generate_series(1, 50000)'")
    old.inside("web", f"python3 -c {shlex.quote(WRITE_NOTES)}; test -s /srv/notes/db-wal; touch /srv/private/key")
    tree = old.inside("web", f"head -c 100M /dev/urandom > /srv/film; {MAKE_TREE}; {LIST_TREE}; md5sum film")
    assert "Next: docker compose stop" in alice(MOVE_IN, 1)
    assert f"{old.home}/private stays behind" in alice("up --from-docker --dry-run")
    old.kill()

    first = here.start_as_alice(MOVE_IN)
    pool = here.nodes[0].path(here.nodes[0].folder / "pool")
    until(lambda: list(pool.glob("*/film")) or first.poll(), "the beginning of the copy", timeout=600)
    first.kill()
    assert "has its" not in (printed := first.communicate()[0].decode()), printed
    for command in ("up --yes", "start choir --yes", "run web -- true"):
        assert "repeat up --from-docker" in alice(command, 1)

    assert "web:/srv has its 100 MiB" in alice(MOVE_IN)
    assert inside(here, "web", f"{LIST_TREE}; md5sum film; test ! -e private/key") == tree
    assert inside(here, "web", f"python3 -c {shlex.quote(COUNT_NOTES)}") == "100"
    count = "until pg_isready -q; do sleep 1; done; psql -U postgres -Atc 'select count(*) from t'"
    assert inside(here, "db", count) == "50000"
    assert "its data is never overwritten" in alice(MOVE_IN, 1)
    assert "Nothing differs" in alice("up --yes")
    old.run("start", "web")
    assert old.inside("web", f"{LIST_TREE}; md5sum film") == tree


@pytest.mark.long
def test_too_little_space_and_a_cut_connection_leave_the_app_stopped_until_the_next_run(grid):
    here = prepare(grid, SMALL)
    old = start_site(here, "docker")
    old.inside("web", "truncate -s 1100M /srv/film")
    old.kill()
    alice = here.type_as_alice
    printed = alice(f"{MOVE_IN} --volume-size site=1GiB --volume-size seed=1GiB", 1)
    assert "too little space for the data of /srv; give its volume more than 1 GiB with --volume-size" in printed

    (node,) = here.nodes
    second = here.start_as_alice(f"{MOVE_IN} --volume-size site=2GiB")
    until(lambda: list(node.path(node.folder).glob("workloads/*/disk/film")) or second.poll(), "the copy")
    node.restart_agent()
    assert "The same command goes on" in second.communicate()[0].decode()
    alice(MOVE_IN)
    assert inside(here, "web", "stat -c %s /srv/film") == str(1100 * 2**20)


@pytest.mark.long
def test_cp_names_its_copies_as_docker_does_also_in_a_stopped_service(grid):
    here = prepare(grid, SMALL.replace("{external: true}", ""), sizes=pool_of("1GiB"))
    alice = here.type_as_alice
    home = here.laptop.home
    alice("up --yes")
    (home / "songs").mkdir()
    (home / "songs/-one").write_text("la")
    shutil.chown(home / "songs/-one", 1234)
    for arguments in ("songs web:/srv", "songs/. web:/srv", "-a songs choir/web:srv/new", "songs/-one web:/srv/two"):
        assert alice(f"cp {arguments}") == ""
    listed = inside(here, "web", "cd /srv; find . -type f | sort | xargs stat -c %n:%u")
    assert listed.split() == ["./-one:0", "./new/-one:1234", "./songs/-one:0", "./two:0"]

    alice("stop --yes")
    (home / "out").mkdir()
    for arguments in ("web:/srv/new out", "web:/srv/new/. out", "web:/srv/-one out/renamed"):
        alice(f"cp {arguments}")
    copied = sorted(str(path.relative_to(home / "out")) for path in (home / "out").rglob("*"))
    assert copied == ["-one", "new", "new/-one", "renamed"]
    assert alice("cp web:/srv/typo out", 1).endswith("has no /srv/typo\n")
    assert "one on this computer" in alice("cp songs out", 2)


@pytest.mark.long
def test_a_cp_that_is_refused_or_cut_leaves_the_files_of_the_service(grid):
    here = prepare(grid, SMALL.replace("{external: true}", ""), sizes=pool_of("1GiB"))
    alice = here.type_as_alice
    home = here.laptop.home
    alice("up --yes")
    (home / "srv/later").mkdir(parents=True)
    (home / "srv/film").write_text("old")
    (home / "film").symlink_to("srv/film")
    alice("cp -L film web:/srv")
    look = "ls -A /srv; head -c 9 /srv/film"
    before = inside(here, "web", f"ln -s /tmp /srv/later; {look}")
    os.truncate(home / "srv/film", 400 * 2**20)
    assert "/srv/later: " in alice("cp srv web:/", 1)
    assert inside(here, "web", look) == before

    (home / "srv/later").rmdir()
    (node,) = here.nodes
    copy = here.start_as_alice("cp --live srv web:/")
    until(lambda: list(node.path(node.folder).glob("workloads/*/disk/.workloadmanager-import/new/*")), "the copy")
    copy.terminate()
    copy.communicate()
    until(lambda: inside(here, "web", look) == before, "the earlier files")


@pytest.mark.long
@pytest.mark.parametrize("program", ["docker", "podman"])
def test_odd_mounts_and_names_arrive_as_the_old_container_saw_them(grid, program):
    here = prepare(grid, ODD_MOUNTS, sizes=pool_of("1GiB"))
    files = {"/uploads": folder(), "/run": folder(), "/var/run": entry(type=tarfile.SYMTYPE, linkname="/run")}
    here.registry.push("example/odd:1", busybox(files, Volumes={"/cache": {}}))
    old = OldHost(here, program, project="earlier-name")
    for name in ("uploads", "disk"):
        (old.home / name).mkdir()
    for name in ("outer.sock", "site/own.sock"):
        os.mknod(old.home / name, stat.S_IFSOCK | 0o600)
    old.run("volume", "create", "--opt=type=none", "--opt=o=bind", f"--opt=device={old.home}/disk", "bound")
    folders = [f"-v{old.home}/{mount}" for mount in ("site:/srv", "uploads:/uploads", "outer.sock:/srv/outer.sock")]
    label = f"--label=com.docker.compose.project.working_dir={old.home}"
    options = [*folders, "-vstate:/var/run/app", "-vbound:/bound", label]
    old.start("web", "example/odd:1", *options, command=("sleep", "9999"))
    before = old.inside("web", f"{MAKE_ODD_FILES}; {LIST_ODD_FILES}")
    old.kill()
    assert "written outside of mounts stays behind" in here.type_as_alice(MOVE_IN)
    assert inside(here, "web", f"set +e; {LIST_ODD_FILES}") == before


@pytest.mark.long
@pytest.mark.parametrize("program", ["docker", "podman"])
def test_an_app_does_not_start_empty_if_its_folder_was_renamed_after_the_stop(grid, program):
    here = prepare(grid, SMALL, sizes=pool_of("1GiB"))
    old = start_site(here, program)
    old.inside("web", "echo la > /srv/song")
    old.kill()
    (old.home / "site").rename(old.home / "renamed")
    assert f"{old.home}/site" in here.type_as_alice(MOVE_IN, 1)
    assert not (old.home / "site").exists()
    (old.home / "renamed").rename(old.home / "site")
    here.type_as_alice(MOVE_IN)
    assert inside(here, "web", "cat /srv/song") == "la"


@pytest.mark.long
def test_a_volume_of_podman_on_a_disk_of_its_own_arrives_once_she_has_mounted_it(grid):
    here = prepare(grid, SMALL, sizes=pool_of("1GiB"))
    laptop = here.laptop
    laptop.run("mkfs.ext4", "-q", "disk", "8M")
    laptop.run("podman", "volume", "create", "--opt=type=ext4", f"--opt=device={laptop.home}/disk", "seed")
    old = start_site(here, "podman")
    old.inside("web", "echo a > /seed/a")
    old.kill()
    laptop.run(*here.type_as_alice(MOVE_IN, 1).partition("Next: ")[2].split())
    here.type_as_alice(MOVE_IN)
    assert inside(here, "web", "cat /seed/a") == "a"


@pytest.mark.long
def test_an_app_is_prepared_while_it_runs_gets_her_edits_by_cp_and_keeps_its_data_from_another_folder(grid):
    here = prepare(grid, "", sizes=pool_of("1GiB"))
    alice = here.type_as_alice
    home = here.laptop.home
    (home / "compose.yaml").write_text(WITH_SETTINGS.format(home=home))
    for name, text in {"html/page": "x" * 300_000, "conf.d/access.conf": "allow all"}.items():
        (home / name).parent.mkdir()
        (home / name).write_text(text)
    os.mknod(home / "site/null", stat.S_IFCHR | 0o666, os.makedev(1, 3))
    old = OldHost(here, "docker")
    mounts = [f"-v{home}/{mount}" for mount in ("site:/srv", "html:/html:ro", "conf.d:/etc/site")]
    old.start("web", "example/site:1", *mounts, command=("sleep", "9999"))
    assert f"{home}/html, which has 293 KiB" in alice(f"{MOVE_IN} --no-start")
    old.inside("web", "echo la > /srv/song")
    old.kill()
    here.registry.push("example/site:1", busybox({"/later": entry()}, Volumes={"/cache": {}}))
    assert "web:/srv: These device files are left out" in alice(MOVE_IN)
    assert inside(here, "web", "test ! -e /later; cat /srv/song; wc -c < /html/page").split() == ["la", "300000"]
    assert "has changed" not in alice("up --yes")

    (home / "conf.d/access.conf").write_text("deny strangers")
    (command,) = re.findall("workloadmanager (cp .*)", alice("up --yes"))
    alice(command)
    assert inside(here, "web", "cat /etc/site/access.conf") == "deny strangers"
    assert "has changed" not in alice("up --yes")

    (home / "laptop").mkdir()
    shutil.copy(home / "compose.yaml", home / "laptop")
    assert "Nothing differs" in alice("up laptop/compose.yaml --yes")
