"""Apps write to shares on file systems whose owners the kernel cannot map."""

import os

import pytest
from support.machines.sharing import Server
from support.waiting import until

pytestmark = pytest.mark.node

BINDFS = "^bindfs .*--uid-offset"
KEEPER = "_mirror_keeper"
MEMBER = 'user: "1001:1001", group_add: [1500], healthcheck: {test: "ls /data/tv"}, volumes'


@pytest.fixture
def server(grid):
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
