"""The life of an app that has moved in, with uploaded code, in pools behind firewalls that reject all else."""

import json
import shlex

import pytest
from support.machines.firewalls import DOCKER, REJECTS
from support.machines.forks import COMMAND
from support.machines.home.two_servers import TwoServers
from support.machines.node_grids import application
from support.machines.old_host import OldHost
from support.machines.real_node import pool_of
from support.machines.releases import install_release
from support.machines.repositories import LOGIN, RestServer
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

COMPOSE = """\
name: choir
services: {web: {build: code, init: true, volumes: ["./site:/site", "./uploads:/srv"]}}
"""
DOCKERFILE = "FROM docker.io/library/busybox:1\nCOPY edition /\nCMD sleep 9999\n"
MAKE_FILES = """cd /site; mkdir -m 2770 empty; echo key > .hidden; echo 'echo runs' > 'a script'; ln -s nowhere link
mkfifo pipe; chmod 700 'a script'; chmod 600 .hidden; chown -R 33:0 . /srv; touch -d 2001-02-03 .hidden"""
LIST_FILES = "cd /site; stat -c '%n %u:%g %a %F' . .hidden * /srv; stat -c %Y .hidden; './a script'"
FILL = "for size in 99999 999 4; do while fallocate -l ${size}k /tmp/big$((i+=1)); do :; done; done 2>&1"


def test_it_keeps_its_files_through_a_rollback_a_restore_a_full_pool_a_lost_pool_and_a_move(grid):
    def inside(script):
        return alice(f"exec choir/web -- sh -ec {shlex.quote(script)}").strip()

    def look():
        return inside(f"{LIST_FILES}; cat /edition; wget -qO- {site.address}")

    def answers():
        status, _ = here.try_as_alice("exec choir/web -- true")
        return status == 0

    here = grid(0)
    first, second = (here.add_node("--trial-time", "1", "--open-firewall", sizes=pool_of("1GiB")) for _ in range(2))
    for node in here.nodes:
        node.run("iptables-restore", input=REJECTS)
        node.start_agent()
    here.registry.push("restic/restic:0.18.1", application("restic"))
    store = RestServer(here.add_host(9))
    site = here.add_host(10).serve("online")
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    here.laptop.environment |= LOGIN
    alice = here.type_as_alice
    home = here.laptop.home
    for folder in ("site", "code", "uploads"):
        (home / folder).mkdir()
    for name, text in {"compose.yaml": COMPOSE, "code/Dockerfile": DOCKERFILE, "code/edition": "first\n"}.items():
        (home / name).write_text(text)
    old = OldHost(here, "podman")
    old.start("web", "library/busybox:1", f"-v{home}/site:/site", f"-v{home}/uploads:/srv", command=("sleep", "9999"))
    expected = old.inside("web", f"{MAKE_FILES}; {LIST_FILES}") + "\nfirst\nonline"
    old.kill()

    alice(f"up --from-docker --yes --node {first.node_id} --backup {store.url('bucket')}")
    assert look() == expected
    snapshot = json.loads(alice("backup now choir --json"))["snapshot_id"]
    (home / "code/edition").write_text("second\n")
    alice("up --yes")
    assert look() == expected.replace("first", "second")
    alice("rollback --yes")
    assert look() == expected

    inside("rm -r /site/*")
    alice(f"restore choir --yes --at {snapshot}")
    assert look() == expected

    assert "No space left" in inside(FILL)
    first.reboot().run("iptables-restore", input=REJECTS)
    first.start_agent()
    until(answers, "the app after the reboot")
    inside("rm /tmp/big*")
    assert look() == expected

    first.reboot().run("rm", "-r", "node/pool.img", "node/pool")
    first.start_agent()
    alice(f"restore choir --yes --at {snapshot}")
    assert look() == expected

    alice("backup now choir")
    alice(f"move choir --yes --node {second.node_id}")
    assert look() == expected
    alice("up --yes")
    assert look() == expected.replace("first", "second")


@pytest.mark.usefixtures("earlier_server")
def test_an_app_keeps_its_owners_when_it_moves_from_a_node_of_0_21_to_one_with_other_ids(grid, tmp_path):
    def inside(script):
        return servers.type(f"exec choir/web -- sh -ec {shlex.quote(script)}")

    servers = TwoServers(grid(0), program=install_release("16fa12a0", tmp_path))
    first = servers.node
    service = '{image: "busybox:1", command: sleep 9999, init: true, volumes: ["site:/site", "srv:/srv"]}'
    servers.write({"compose.yaml": f"name: choir\nservices: {{web: {service}}}\nvolumes: {{site: , srv: }}"})
    servers.up()
    expected = inside(f"touch /srv/upload; {MAKE_FILES}; {LIST_FILES}")  # an empty volume gets the owner in the image
    snapshot = servers.back_up("choir")
    servers.program = first.program = COMMAND
    first.restart_agent()
    servers.move("choir")
    assert [(node.folder / "first-uid").read_text() for node in servers.grid.nodes] == [f"{2**31}\n", f"{2**30}\n"]
    assert inside(LIST_FILES) == expected
    inside("rm -r /site/*")
    servers.sign(f"restore choir --at {snapshot}")
    assert inside(LIST_FILES) == expected


@pytest.mark.usefixtures("earlier_server")
def test_a_live_node_of_0_18_beside_docker_takes_an_app_that_moves_in_once_it_is_upgraded(grid, tmp_path):
    def look(app):
        script = f"cat /site/song; cut -d ' ' -f 22 /proc/1/stat; timeout 2 wget -qO- {site.address}"
        return here.try_as_alice(f"exec {app}/web -- sh -c {shlex.quote(script)}")[1].split()

    here = grid(0)
    node = here.add_node("--trial-time", "1")
    current = node.program
    node.program = install_release("b86d8ad1", tmp_path)
    node.run("iptables-restore", input=DOCKER)
    node.start_agent()
    site = here.add_host(10).serve("online")
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    alice = here.type_as_alice
    service = '{image: "busybox:1", command: sleep 9999, init: true, volumes: ["site:/site"]}'
    (here.laptop.home / "compose.yaml").write_text(f"name: choir\nservices: {{web: {service}}}\nvolumes: {{site: }}")
    alice("up --yes --name earlier --volume-size site=1GiB")
    alice("exec earlier/web -- sh -c 'echo do > /site/song'")
    song, started, *rest = look("earlier")
    assert "online" not in rest
    old = OldHost(here, "podman")
    old.start("web", "library/busybox:1", "-vsite:/site", command=("sleep", "9999"))
    old.inside("web", "echo la > /site/song")
    old.kill()
    assert "moving in from Docker" in alice("up --from-docker --yes", 1)

    node.program = current
    node.options = [*node.options[: node.options.index("--root-size")], *pool_of("1GiB"), "--open-firewall"]
    node.restart_agent("--trial-time", "1")
    until(lambda: look("earlier") == [song, started, "online"], "the way out for the earlier app")
    alice("up --from-docker --yes")
    moved_in = look("choir")
    assert (moved_in[0], moved_in[-1]) == ("la", "online")
    node.restart_agent()
    until(lambda: look("choir") == moved_in, "the same container after the next upgrade")
