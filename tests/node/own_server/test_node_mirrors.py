"""Apps write to shares on file systems whose owners the kernel cannot map."""

import os
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest
from support.machines.forks import COMMAND
from support.machines.releases import install_release
from support.programs import require_programs
from support.steps.sharing import Server
from support.waiting import TIMEOUT, until

pytestmark = pytest.mark.node

BINDFS = "^bindfs .*--uid-offset"
KEEPER = "_mirror_keeper"
MEMBER = 'user: "1001:1001", group_add: [1500], healthcheck: {test: "ls /data/tv"}, volumes'
AS_ITS_USER = """
import ctypes, os, sqlite3, sys
process = os.stat(f"/proc/{sys.argv[1]}")
os.chroot(f"/proc/{sys.argv[1]}/root")
os.chdir("/data/tv")
os.setgid(process.st_gid)
os.setuid(process.st_uid)
"""
COUNT = """
for name in ("wal", "delete"):
    database = sqlite3.connect(name, timeout=60, isolation_level=None)
    for _ in range(100):
        database.execute("update counter set value = value + 1")
    database.close()
"""
SETUP = """
import pathlib, sys, types
from workloadmanager.cli.commands.farmer import _node_shares as shares
session = types.SimpleNamespace(note=print)
sys.stderr = sys.stdout
shares.require_shares(session, sys.argv[1:])
shares.warn_of_unwritable(session, [pathlib.Path(sys.argv[1])], pathlib.Path("node"), 1)
print(shares.list_share_packages(sys.argv[1:]))
"""
NEWER_BINDFS = """#!/bin/bash
# Like 1.18: no owner can be above 2**31 - 1, and the kind of each mount is fuse.bindfs.
for word; do
    shift
    if [[ $word = --uid-offset=* ]] && (( ${{word#*=}} >= 2**31 )); then
        set -- "$@" --map-passwd={owners}
        word=--uid-offset=2147483647
    fi
    set -- "$@" "$word"
done
exec -a bindfs {earlier} "$@" -osubtype=bindfs
"""
WATCH = """
libc = ctypes.CDLL(None)
events = libc.inotify_init()
libc.inotify_add_watch(events, b".", 0x100)
print(flush=True)
print(os.read(events, 4096))
"""


@pytest.fixture
def server(grid):
    require_programs("mergerfs", "bindfs")
    return Server(grid(0))


def await_no_mirror(server):
    until(lambda: not server.find_processes(f"{BINDFS}|{KEEPER}"), "the end of the mirrors")
    assert server.node.mounts("/run/workloadmanager-shares") == []
    assert not list(server.node.path("/run").glob("workloadmanager-mirrors/*"))


def read_owners(path):
    return path.stat().st_uid, path.stat().st_gid


def test_a_member_of_a_group_links_the_files_of_another_service_on_mergerfs_and_nothing_is_left(server):
    branch = server.mount_mergerfs()
    os.chown(branch / "tv", 1000, 1500)
    (branch / "tv").chmod(0o2770)
    server.write(1000, web=["@:/data"], tv=["@/tv:/tv", "@/notes.db:/notes.db", "@/films:/films:ro"])
    compose = server.grid.laptop.home / "compose.yaml"
    compose.write_text(compose.read_text().replace('user: "1000", volumes', MEMBER, 1))
    server.up()
    seen = server.inside("tv", "umask 2; echo new > /tv/c; echo bob >> /notes.db; touch /films/b 2>&1", 1)
    assert "Read-only file system" in seen
    assert "nosuid,nodev" in server.inside("web", "ln /data/tv/c /data/tv/d; grep ' /data ' /proc/mounts")
    assert read_owners(branch / "tv/d") == (1000, 1500)
    assert (branch / "tv/d").samefile(branch / "tv/c")
    assert len(server.find_processes(BINDFS)) == 1

    server.node.kill_agent()
    for container in server.node.podman("ps", "--quiet").split():
        assert server.node.podman("exec", container, "sh", "-c", "cat /tv/d || cat /data/tv/d") == "new"
        server.node.podman("rm", "--force", "--time", "0", container)
    await_no_mirror(server)
    assert (branch / "notes.db").read_text() == "alice\nbob\n"


def start_in_each_container(server, script):
    """Run Python with the mounts and the user of each container, as their image has none."""
    pids = server.node.podman("ps", "--format", "{{.Pid}}").split()
    return [server.node.start(sys.executable, "-c", AS_ITS_USER + script, pid, stdout=subprocess.PIPE) for pid in pids]


def restart_service(server, name):
    """A new agent refuses that until it has watched the service for a moment."""
    until(lambda: server.grid.try_as_alice(f"restart {name}")[0] == 0, "the restart")


def await_cause(server, cause):
    find = server.grid.world.manager.nodes_find
    until(lambda: cause in find(node_id=server.node.node_id).nodes[0].unwritable.values(), cause)


@pytest.mark.long
def test_services_have_the_same_locks_and_events_also_across_agents_and_see_what_the_machine_changes(server):
    branch = server.mount_mergerfs("cache.files=off")
    for mode in ("wal", "delete"):
        with closing(sqlite3.connect(branch / "tv" / mode)) as database:
            database.executescript(f"pragma journal_mode={mode}; create table counter as select 0 as value")
        os.chown(branch / "tv" / mode, 1000, 1000)
    server.write(1000, web=["@:/data"], tv=["@/tv:/data/tv"])
    server.up()
    server.restart()
    server.await_text("tv", "/data/tv/b", "show")
    restart_service(server, "tv")
    writers = start_in_each_container(server, COUNT) + start_in_each_container(server, COUNT)
    assert [writer.wait(TIMEOUT) for writer in writers] == [0] * 4
    for mode in ("wal", "delete"):
        with closing(sqlite3.connect(branch / "tv" / mode)) as database:
            assert database.execute("select value from counter").fetchall() == [(400,)]

    watchers = start_in_each_container(server, WATCH)
    assert all(watcher.stdout.readline() for watcher in watchers)
    server.inside("tv", "touch /data/tv/pilot")
    assert all(b"pilot" in watcher.communicate(timeout=TIMEOUT)[0] for watcher in watchers)
    (branch / "tv/b").write_text("a longer show\n")
    server.await_text("tv", "/data/tv/b", "a longer show")
    server.type("cp --live compose.yaml tv:/data/tv")
    assert read_owners(branch / "tv/compose.yaml")[0] in (0, 1000)
    before = server.list_tree()
    server.type("down -v --delete-data all --yes")
    await_no_mirror(server)
    assert server.list_tree() == before


@pytest.mark.long
def test_a_service_starts_again_after_the_end_of_bindfs_and_waits_for_a_mergerfs_that_has_ended(server):
    server.mount_mergerfs()
    server.write(1000, web=["@/tv:/tv"])
    server.up()
    server.node.run("kill", "-KILL", *server.find_processes(BINDFS))
    server.await_status("it has lost /tv")
    server.await_text("web", "/tv/b", "show")
    server.node.run("kill", "-KILL", *server.find_processes("^mergerfs"))
    until(lambda: not server.node.podman("ps", "--quiet"), "the end of the service")
    await_no_mirror(server)
    server.node.run("umount", server.media)
    server.mount_mergerfs()
    server.await_text("web", "/tv/b", "show")
    server.type("stop --yes")
    await_no_mirror(server)


def upgrade_bindfs(server):
    """Cover the machine's bindfs with one that behaves like 1.18."""
    earlier = shutil.copy(shutil.which("bindfs"), server.grid.folder / "earlier-bindfs")
    newer = server.grid.folder / "newer-bindfs"
    owners = server.grid.folder / "bindfs-owners"
    owners.write_text("1:x:0:0::/:/bin/sh\n")  # root becomes 1, which the offset takes beyond the limit
    newer.write_text(NEWER_BINDFS.format(earlier=earlier, owners=owners))
    newer.chmod(0o755)
    server.node.run("mount", "--bind", newer, shutil.which("bindfs"))


def start_released_server(grid, folder):
    """A node of 0.21 whose service ``web`` has a volume, and writes to mergerfs."""
    require_programs("mergerfs", "bindfs")
    server = Server(grid(0), install_release("16fa12a0", folder))
    server.mount_mergerfs()
    server.node.restart_agent(*server.owner, "--share", server.media)
    until(lambda: server.grid.world.manager.nodes_find(features=["folders"]).nodes, "its new offer")
    server.write(web=["@/tv:/tv", "files:/files"], tv=["@/tv:/tv"])
    server.up()
    return server


@pytest.mark.long
def test_a_new_node_works_with_a_newer_bindfs_and_notices_its_end(server):
    upgrade_bindfs(server)
    branch = server.mount_mergerfs()
    server.write(1000, web=["@/tv:/tv"])
    server.up()
    server.inside("web", "echo new > /tv/c")
    assert read_owners(branch / "tv/c")[0] == 1000
    server.node.run("kill", "-KILL", *server.find_processes(BINDFS))
    server.await_status("it has lost /tv")
    server.await_text("web", "/tv/c", "new")


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_node_of_0_21_keeps_its_owners_and_mirrors_and_says_that_a_newer_bindfs_does_not_take_them(grid, tmp_path):
    def list_owners():
        return server.node.run("sh", "-c", "find node/pool -name 'kept*' -printf '%p %U:%G %m\\n' | sort")

    server = start_released_server(grid, tmp_path)
    server.inside("web", "touch /kept /files/kept /files/kept-33; chown 33:34 /files/kept-33")
    owners = list_owners()
    assert f" {2**31 + 65_536 * server.grid.world.alice.tid + 33}:" in owners
    mirror = server.find_processes(BINDFS)
    server.restart()
    server.await_text("web", "/tv/b", "show")
    restart_service(server, "web")
    assert server.inside("web", "touch /files/new /tv/new; stat -c %u:%g /files/kept*").split() == ["0:0", "33:34"]
    assert (list_owners(), server.find_processes(BINDFS)) == (owners, mirror)

    upgrade_bindfs(server)
    await_cause(server, "ids_refused")
    server.write(web=["@/tv:/tv", "@/films:/films", "files:/files"], tv=["@/tv:/tv"])
    login = f"--role user:{server.grid.world.alice.tid} --login alice.seed"
    advice = "before 1.17.6"
    assert advice in " ".join(server.up(f"--dry-run {login}", 1).split())
    assert advice in server.node.run(sys.executable, "-c", SETUP, server.media)
    assert advice in server.node.run(*COMMAND, "node", "doctor", "--data-dir", "node", "--json", check=False)
    server.node.run("kill", "-KILL", *mirror)
    server.await_status(advice)
    server.node.run("umount", shutil.which("bindfs"))
    server.await_text("web", "/tv/b", "show")


def mount_again_and_restart_one_service(server):
    """Return how many mounts of mergerfs the services have at once, at most, until both have the new one."""

    def have_the_new_one():
        mirrors = server.find_processes(BINDFS)
        counts.add(len(mirrors))
        return mirrors and mirrors != earlier and len(server.node.podman("ps", "--quiet").split()) == 2

    counts = set()
    earlier = server.find_processes(BINDFS)
    server.mount_mergerfs()
    container, _ = server.node.podman("ps", "--quiet").split()
    server.node.podman("kill", container)
    until(have_the_new_one, "both services at the new mount")
    for service in ("web", "tv"):
        server.await_text(service, "/tv/b", "show")
    return max(counts)


@pytest.mark.long
def test_two_services_never_write_through_two_mounts_when_mergerfs_is_mounted_over_itself(server):
    server.mount_mergerfs()
    server.write(web=["@/tv:/tv"], tv=["@/tv:/tv"])
    server.up()
    assert mount_again_and_restart_one_service(server) == 1


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_mirror_of_0_21_is_lost_when_mergerfs_is_mounted_again(grid, tmp_path):
    server = start_released_server(grid, tmp_path)
    server.restart()
    server.await_text("web", "/tv/b", "show")
    server.node.run("umount", server.media)
    assert mount_again_and_restart_one_service(server) == 1
    until(lambda: len(server.find_processes("^mergerfs")) == 1, "the end of the earlier mergerfs")


@pytest.mark.long
def test_only_the_disks_that_need_it_get_a_mirror_and_no_link_leads_out_of_one(server):
    require_programs("ntfs-3g")
    node = server.node
    media = server.media
    node.run("sh", "-ec", f"truncate -s 8M ntfs; mkntfs -qFf ntfs; ntfs-3g -o uid=1000,umask=7 ntfs {media}/films")
    node.run("mount", "-t", "ramfs", "-o", "mode=755,noexec", "none", media / "tv")
    node.mount_disk(media / "tv/old disk", "16M")
    node.run("sh", "-ec", f"cd {media}/tv; mkdir in high; chgrp 65538 high")
    server.write(web=["@:/data", "@:/seen:ro", "@/tv/in:/in"])
    server.up()
    server.inside("web", "cd /data; touch new films/new tv/old\\ disk/new tv/high/new; chgrp 60538 tv/high/new")
    assert read_owners(node.path(media / "tv/high/new")) == (0, 65538)
    mounts = {line.split()[1]: line for line in server.inside("web", "cat /proc/mounts").splitlines()}
    mirrored = {path for path, line in mounts.items() if " fuse" in line}
    assert mirrored == {"/data/films", "/data/tv", "/seen/films", "/seen/tv", "/in"}
    assert "noexec" in mounts["/data/tv"]
    assert [" ro,nosuid,nodev" in line for path, line in mounts.items() if path.startswith("/seen")] == [True] * 4
    assert len(node.mounts(media)) == 3

    node.run("sh", "-ec", f"cd {media}/tv; echo secret > high/a; rmdir in; ln -s high in")
    assert "secret" not in server.inside("web", "cat /in/a", 1)
    assert server.inside("web", "cat /data/tv/in/a") == "secret"
    server.type("stop --yes")
    await_no_mirror(server)


@pytest.mark.long
def test_a_failed_start_leaves_no_mirror_and_further_groups_reach_each_command(server):
    server.mount_mergerfs()
    server.write(1000, web=["@/tv:/tv"])
    compose = server.grid.laptop.home / "compose.yaml"
    text = compose.read_text()
    compose.write_text(text.replace("init:", "group_add: [unheard], init:"))
    assert "unheard" in server.up(status=1)
    await_no_mirror(server)
    compose.write_text(text.replace("init:", "group_add: [1500], init:"))
    server.up()
    assert "1500" in server.inside("web", "grep Groups /proc/1/status")
    assert "1500" in server.type("exec choir/web -- id -G")
    server.type("stop --yes")
    assert "1500" in server.type("run choir/web -- id -G")
    await_no_mirror(server)


@pytest.mark.long
def test_a_file_system_that_turns_root_away_is_refused_by_a_dry_run_and_can_be_read(server):
    without_rights = ("setpriv", "--bounding-set", "-chown,-fowner,-dac_override,-dac_read_search")
    (server.media / "tv/b").unlink()
    server.node.run(*without_rights, "bindfs", server.media / "films", server.media / "tv")
    server.restart()
    await_cause(server, "root_refused")
    server.write(1000, web=["@/tv:/data:ro"])
    server.up()
    server.write(1000, web=["@/tv:/data"])
    login = f"--role user:{server.grid.world.alice.tid} --login alice.seed"
    assert "no_root_squash" in server.up(f"--dry-run {login}", 1)
    assert "no_root_squash" in server.up(status=1)
    assert server.inside("web", "cat /data/a") == "film"


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_read_only_share_of_0_20_works_without_bindfs_and_gets_its_owners_with_it(grid, tmp_path):
    require_programs("mergerfs", "bindfs")
    server = Server(grid(0), install_release("4c489b43", tmp_path))
    server.mount_mergerfs()
    server.node.run("mount", "--bind", os.devnull, shutil.which("bindfs"))
    server.node.restart_agent(*server.owner, "--share", server.media)
    until(lambda: server.grid.world.manager.nodes_find(features=["folders"]).nodes, "its new offer")
    server.write(1000, web=["@/tv:/tv:ro"])
    server.up()
    server.restart()
    await_cause(server, "no_bindfs")
    server.await_text("web", "/tv/b", "show")
    restart_service(server, "web")
    server.write(1000, web=["@/tv:/tv"])
    assert "apt-get install bindfs" in server.up(status=1)
    assert server.inside("web", "cat /tv/b") == "show"
    server.node.run("umount", shutil.which("bindfs"))
    restart_service(server, "web")
    assert server.inside("web", "stat -c %u /tv/b") == "1000"


@pytest.mark.long
def test_setup_wants_bindfs_only_where_it_is_needed_and_refuses_a_share_that_root_cannot_open(server):
    def check_share():
        return server.node.run(sys.executable, "-c", SETUP, server.media, check=False)

    server.node.run("mount", "--bind", os.devnull, shutil.which("bindfs"))
    assert check_share() == "[]"
    server.mount_mergerfs()
    warning, packages = check_share().splitlines()
    assert "apt-get install bindfs" in warning
    assert packages == "['bindfs']"
    server.node.run("kill", "-KILL", *server.find_processes("^mergerfs"))
    until(lambda: "root cannot open" in check_share(), "the refusal")
