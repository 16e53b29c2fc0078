"""A customer's apps use the real folders of a real node, and nothing of ours changes those."""

import os
import shlex
import threading

import pytest
from support.machines.node_grids import application
from support.machines.old_host import OldHost
from support.machines.real_node import shell
from support.machines.releases import install_release
from support.machines.repositories import LOGIN, RestServer
from support.steps.sharing import Server
from support.waiting import TIMEOUT, until

from workloadmanager.errors import InputError
from workloadmanager.node.files._owners import describe_owners
from workloadmanager.node.files._shares import check_share
from workloadmanager.node.system._mounts import RESOLVE_BENEATH, open_path


@pytest.fixture
def server(grid):
    return Server(grid(0))


@pytest.mark.node
def test_services_share_folders_and_a_file_with_the_machine_and_no_link_leads_out(server):
    media = server.media
    mounts = {"web": ["@:/data:ro"], "tv": ["@/tv:/tv", "@/notes.db:/notes.db"]}
    server.write(1000, **mounts)
    server.up()
    (media / "films/new").write_text("dropped\n")
    server.inside("tv", "echo bob >> /notes.db; echo c > /tv/c; ln /tv/c /tv/d; ln -s ../.. /tv/out")
    seen = server.inside("web", "cat /data/films/new /data/notes.db; stat -c %u:%h /data/tv/d; touch /data/e 2>&1", 1)
    assert seen.split()[:4] == ["dropped", "alice", "bob", "1000:2"]
    assert "Read-only file system" in seen
    assert (media / "tv/c").stat().st_uid == 1000
    assert server.node.mounts("/run/workloadmanager-shares") == []

    before = server.list_tree()
    server.write(1000, **mounts | {"web": ["@/tv/out:/data:ro"]})
    assert f"leads out of {media}" in server.up(status=1)
    assert server.inside("web", "cat /data/films/a") == "film"
    server.type("down -v --delete-data all --yes")
    until(lambda: server.grid.world.manager.reservation_get(reservation_id=1).next_action == "deleted", "the deletion")
    assert server.list_tree() == before


@pytest.mark.node
@pytest.mark.long
def test_a_folder_that_is_missing_or_not_shared_leaves_the_app_as_it_ran(server):
    server.write(web=["@/tv:/data"])
    server.up()
    server.inside("web", "echo first > /run/mark")
    server.type("cp --live compose.yaml web:/data")
    assert sorted(path.name for path in (server.media / "tv").iterdir()) == ["b", "compose.yaml"]
    (server.media / "etc").symlink_to("/etc")
    os.mkfifo(server.media / "pipe")
    before = server.list_tree()
    refusals = {
        "@/music": "it is missing",
        "@/etc": "is absolute, or leads out",
        "@/pipe": "neither a folder nor a file",
        "/srv/private": "does not share /srv/private",
    }
    for source, words in refusals.items():
        server.write(web=[f"{source}:/data"])
        assert words in server.up("--share /srv/private", 1)
    assert server.inside("web", "cat /run/mark /data/b").split() == ["first", "show"]
    assert server.list_tree() == before


@pytest.mark.node
@pytest.mark.long
def test_root_and_the_members_of_a_synology_group_can_write_and_a_dry_run_knows_the_shares(server):
    shows = server.media / "tv"
    os.chown(shows, 1026, 65538)
    shows.chmod(0o2770)
    for name, user in {"root": 0, "member": "1027:60538"}.items():
        server.write(user, web=["@/tv:/tv"])
        server.up()
        server.inside("web", f"echo new > /tv/{name}")
        assert (shows / name).stat().st_gid == 65538
    os.chown(server.media / "films", 0, 60538)
    server.write(web=["@/films:/films", "@/tv:/tv"])
    server.up()
    assert server.inside("web", "touch /films/new /tv/new; stat -c %g /films /tv").split() == ["60538", "60538"]
    (server.media / "films/high").mkdir()
    os.chown(server.media / "films", 0, 0)
    os.chown(server.media / "films/high", 1026, 65538)
    server.write(web=["@/films:/films"])
    server.up()
    server.inside("web", "touch /films/high/new")
    server.write(web=["/srv/private:/tv"])
    login = f"--role user:{server.grid.world.alice.tid} --login alice.seed"
    refusal = server.up(f"--share /srv/private --dry-run {login}", 1)
    assert f"does not share /srv/private, only {server.media}" in refusal


@pytest.mark.node
@pytest.mark.long
def test_the_node_refuses_a_friend_whom_the_server_takes_for_its_owner(server):
    grid = server.grid
    bob = grid.world.bob
    grid.world.manager.farms_edit(farm_id=grid.world.manager.directory.find_farm(grid.farm).id, farmer_tid=bob.tid)
    options = {"folders": {"/data": str(server.media)}}
    container = grid.container(server.node, entrypoint=shell("touch /data/bob"), options=options)
    reservation = grid.order(bob, farmer=bob, networks=[grid.network(server.node)], containers=[container])
    until(lambda: "only the owner of its node" in grid.messages(reservation)["2"], "the refusal")
    assert not (server.media / "bob").exists()


@pytest.mark.node
@pytest.mark.long
def test_a_renamed_folder_leads_nowhere_and_a_withdrawn_share_stops_its_service(server):
    server.write(web=["@:/data"], other=["files:/files"])
    server.up()
    (server.grid.folder / "secret").write_text("secret\n")
    rename = f"mv {server.media}/tv {server.grid.folder}/tv"
    wait = "cd /data/tv; touch ready; until [ -e moved ]; do sleep 0.1; done; cat ../secret"
    with server.grid.start_as_alice(f"exec choir/web -- sh -c {shlex.quote(wait)}") as reader:
        until((server.media / "tv/ready").exists, "the program in the folder")
        server.node.run("sh", "-ec", f"{rename}; touch {server.grid.folder}/tv/moved")
        assert b"No such file" in reader.communicate(timeout=TIMEOUT)[0]

    server.node.restart_agent(*server.owner, "--share", "none")
    server.await_status(f"does not share {server.media}")
    running = server.node.podman("ps", "--quiet").split()
    assert len(running) == 1
    server.type("stop web --yes")
    server.restart()
    server.type("start web --yes")
    assert server.inside("web", "cat /data/films/a") == "film"


@pytest.mark.node
@pytest.mark.long
def test_after_a_boot_an_app_waits_for_the_disk_of_its_share(server):
    node = server.node
    disk = server.media / "disk"
    node.run("sh", "-ec", "truncate -s 32M disk.img; mkfs.ext4 -q disk.img")
    mount = ("mount", "--mkdir", "-o", "noexec", "disk.img", disk)
    node.run(*mount)
    node.run("sh", "-c", f"echo library > {disk}/index")
    server.restart("--share", disk)
    server.write(web=["@/disk:/data"], all=["@:/media:ro"])
    server.up()
    assert server.inside("all", "cat /media/disk/index") == "library"
    assert node.mounts(server.media) == [str(disk)]

    node.reboot()
    server.restart("--share", disk)
    for service in ("web", "all"):
        server.await_status(f"{service}: the disk at {disk} is not mounted on its server")
    node.run(*mount)
    server.await_text("web", "/data/index", "library")
    server.await_text("all", "/media/disk/index", "library")


@pytest.mark.node
@pytest.mark.long
def test_restores_rollbacks_suspensions_and_a_move_leave_the_shared_tree_unchanged(server):
    grid = server.grid
    other = grid.add_node("--trial-time", "1").start_agent()
    grid.registry.push("restic/restic:0.18.1", application("restic"))
    store = RestServer(grid.add_host(9))
    grid.laptop.environment |= LOGIN
    grid.wait_for_offers()
    server.write(web=["files:/files", "@:/files/media"])
    server.up(f"--backup {store.url('bucket')} --volume-size files=1GiB")
    server.inside("web", "echo first > /files/letter")
    server.type("backup now")
    server.inside("web", "echo later > /files/media/later; echo second > /files/letter")
    before = server.list_tree()

    server.type("workload export choir/web /files/media out.tar")
    assert "./later" in grid.laptop.run("tar", "-tf", "out.tar").split()
    assert "would delete files" in server.type("workload import choir/web /files out.tar --replace", 1)
    server.type("restore choir --yes")
    assert server.inside("web", "cat /files/letter /files/media/later").split() == ["first", "later"]
    server.up("--memory web=64MiB")
    server.type("rollback --yes")
    server.type("reservation suspend 1 --reason spam")
    until(lambda: grid.try_as_alice("exec choir/web -- cat /files/media/later")[0], "the suspension")
    server.type("reservation resume 1")
    server.await_text("web", "/files/media/later", "later")
    assert "stays stopped" in server.type(f"move choir --yes --node {other.node_id}")
    assert server.inside("web", "cat /files/letter", 1)
    assert "lacks" in server.type("start choir --yes", 1)
    server.type("down -v --delete-data all 1 --yes")
    until(lambda: not list(server.node.folder.glob("workloads/*")), "the deletion")
    assert server.list_tree() == before


@pytest.mark.node
@pytest.mark.long
def test_three_services_of_docker_on_one_folder_move_in_and_leave_it_in_place(server):
    mounts = {"web": ["@:/data"], "tv": ["@/tv:/tv", "files:/files"], "films": ["@/films:/films"]}
    server.write(**mounts)
    old = OldHost(server.grid, "docker")
    for service, listed in mounts.items():
        flags = [f"-v{mount}".replace("@", str(server.media)) for mount in listed]
        old.start(service, "library/busybox:1", *flags, command=("sleep", "9999"))
    old.inside("tv", "echo index > /files/index")
    old.kill()
    before = server.list_tree()
    assert f"tv:/tv is not copied, as it mounts {server.media}/tv" in server.up("--from-docker")
    assert server.inside("tv", "cat /tv/b /files/index").split() == ["show", "index"]
    assert "Nothing differs" in server.type("up --yes")
    assert server.list_tree() == before


@pytest.mark.node
@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_live_node_of_0_19_keeps_its_volumes_and_gets_shares_and_single_files_by_its_upgrade(grid, tmp_path):
    server = Server(grid(0), install_release("96b84eb8", tmp_path))
    server.write(web=["/srv/pictures:/pictures"])
    server.type("up --yes")
    server.inside("web", "echo kept > /pictures/a; echo first > /run/mark")
    before = server.list_tree()
    server.write(web=["/srv/pictures:/pictures", "./new.db:/new.db"])
    assert "its farmer has to upgrade it" in server.type("up --yes", 1)

    server.restart()
    until(lambda: server.grid.world.manager.nodes_find(features=["folders"]).nodes, "its new offer")
    server.await_text("web", "/run/mark", "first")
    server.write(web=["/srv/pictures:/pictures", "./new.db:/new.db", "@:/data"])
    server.up()
    server.inside("web", "echo row > /new.db")
    server.restart()
    server.await_text("web", "/data/tv/b", "show")
    assert server.inside("web", "cat /pictures/a /new.db").split() == ["kept", "row"]
    assert server.list_tree() == before


@pytest.mark.parametrize(
    "share",
    ["/", "/etc/ssh", "/var", "/var/lib/docker", "/home", "/home/alice", "/home/alice/.ssh", "/root", "/srv/../etc"],
)
def test_a_folder_that_gives_away_the_machine_cannot_be_shared(tmp_path, share):
    with pytest.raises(InputError) as refusal:
        check_share(tmp_path / share, tmp_path / "node")
    assert refusal.value.path == "--share"


@pytest.mark.parametrize("share", ["", "node", "node/workloads"])
def test_the_folder_of_the_node_cannot_be_shared(tmp_path, share):
    with pytest.raises(InputError, match="would let apps into"):
        check_share(tmp_path / share, tmp_path / "node")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a folder away")
@pytest.mark.parametrize(
    ("user", "group", "words"),
    [(1000, 65534, ""), (1026, 65538, "is 60538 in"), (0, 70000, "chgrp"), (0, 60538, ""), (70000, 0, "chown")],
)
def test_owners_that_containers_do_not_get_as_they_are_have_a_warning(tmp_path, user, group, words):
    os.chown(tmp_path, user, group)
    warning = describe_owners(tmp_path)
    assert words in warning if words else warning == ""


def test_a_path_with_two_dots_opens_while_something_else_is_renamed(tmp_path):
    (tmp_path / "a").mkdir()
    (tmp_path / "old").touch()
    is_done = threading.Event()

    def rename():
        while not is_done.is_set():
            (tmp_path / "old").rename(tmp_path / "new").rename(tmp_path / "old")

    renaming = threading.Thread(target=rename)
    renaming.start()
    folder = os.open(tmp_path, os.O_PATH)
    try:
        for _ in range(2000):
            opened = open_path(folder, "a/../" * 20 + "a", os.O_PATH, RESOLVE_BENEATH)
            assert os.path.samestat(os.fstat(opened), (tmp_path / "a").stat())
            os.close(opened)
    finally:
        is_done.set()
        renaming.join()
        os.close(folder)
