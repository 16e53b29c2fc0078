"""What goes wrong with the disks of servers, as the owner of a pool meets it."""

import os
import shlex

import pytest
from support.machines.images import busybox
from support.machines.real_node import pool_of
from support.waiting import TIMEOUT, until

pytestmark = [pytest.mark.node, pytest.mark.long]

COMPOSE = """\
name: choir
services: {web: {image: "busybox:1", command: sleep 9999, init: true, volumes: ["files:/files"]}}
volumes: {files: }
"""
FILL = "for size in 99999 999 4; do while fallocate -l ${size}k big$((i+=1)); do :; done; done 2>&1"


class Owner:
    """Alice, with an app that has written a letter."""

    def __init__(self, grid):
        self.grid = grid
        self.node = grid.add_node("--trial-time", "1", sizes=pool_of("1GiB"))
        self.type = grid.type_as_alice

    def deploy(self):
        self.node.start_agent()
        self.grid.accept_alice()
        self.grid.wait_for_offers()
        self.grid.give_laptop_to_alice()
        self.write("compose.yaml", COMPOSE)
        self.type("up --yes")
        self.inside("echo hello > /files/letter; sync /files")
        return self

    def write(self, name, text):
        (self.grid.laptop.home / name).write_text(text)

    def inside(self, script, app="choir"):
        return self.type(f"exec {app}/web -- sh -c {shlex.quote(script)}").strip()

    def await_letter(self):
        def read():
            return self.grid.try_as_alice("exec choir/web -- cat /files/letter")

        until(lambda: read() == (0, "hello\n"), "her letter")

    def find_node(self):
        return self.grid.world.manager.nodes_find(node_id=self.node.node_id).nodes[0]

    def read_refusal(self):
        assert self.node.start_agent().process.wait(TIMEOUT) == 1
        return self.node.log.read_text()


@pytest.fixture
def alice(grid):
    return Owner(grid(0)).deploy()


def test_the_app_with_too_many_small_files_is_named_and_can_be_cleaned_up_after_a_reboot(alice):
    alice.type("up --yes --name films")
    alice.inside("fallocate -l 100M /files/film", "films")
    assert "No space left" in alice.inside("mkdir /files/many; cd /files/many; seq 70000 | xargs touch 2>&1 | tail -1")
    until(lambda: alice.find_node().warnings == ["node_pool"], "the warning")
    pool = alice.find_node().pool
    assert (pool.apps[0].name, pool.used_disk > 0.9 * pool.disk) == ("choir", True)

    alice.type("restart films")
    alice.inside("cd /files/many; seq 70000 70100 | xargs touch; true")
    alice.node.reboot().start_agent()
    alice.await_letter()
    alice.inside("rm -r /files/many")
    until(lambda: not alice.find_node().warnings, "the end of the warning")


def test_a_deleted_log_that_is_still_open_counts_until_a_restart(alice):
    alice.inside("fallocate -l 900M /tmp/log; exec 3< /tmp/log; setsid sleep 9999 > /dev/null 2>&1 & rm /tmp/log")
    until(lambda: alice.find_node().warnings == ["node_pool"], "the warning")
    alice.type("restart choir")
    until(lambda: not alice.find_node().warnings, "the end of the warning")


def test_a_deploy_works_while_a_log_outside_of_any_volume_fills_the_pool_and_frees_that_space(alice):
    assert "No space left" in alice.inside(f"cd /tmp; {FILL}")
    until(lambda: "pool of its node is nearly full" in alice.type("ps"), "the warning")
    alice.write("compose.yaml", COMPOSE.replace("9999", "8888"))
    alice.type("up --yes")
    alice.await_letter()
    until(lambda: not alice.find_node().warnings, "the end of the warning")


def test_an_update_works_while_the_files_of_its_own_container_fill_the_pool(alice):
    assert "No space left" in alice.inside(f"cd /tmp; {FILL}")
    alice.grid.registry.push("example/other:2", busybox({"/new": ""}))
    alice.write("compose.yaml", COMPOSE.replace("busybox:1", "example/other:2"))
    alice.type("up --yes")
    alice.await_letter()


def test_many_deploys_of_her_code_fill_neither_the_pool_nor_the_space_for_images(alice):
    code = alice.grid.laptop.home / "code"
    code.mkdir()
    alice.write("code/Dockerfile", "FROM docker.io/library/busybox:1\nCOPY program /\n")
    alice.write("compose.yaml", COMPOSE.replace('image: "busybox:1"', "build: code"))
    for _ in range(8):
        (code / "program").write_bytes(os.urandom(120) * 2**20)  # it is quick to send, and a node stores it in full
        alice.type("up --yes --build")
    alice.inside("fallocate -l 300M /files/film")
    alice.type("rollback --yes")


def test_an_upload_into_a_full_pool_names_the_pool_and_works_once_there_is_space(alice):
    (alice.grid.laptop.home / "code").mkdir()
    alice.write("code/Dockerfile", "FROM docker.io/library/busybox:1\nCOPY Dockerfile /\n")
    alice.write("compose.yaml", COMPOSE.replace('image: "busybox:1"', "build: code"))
    assert "No space left" in alice.inside(f"cd /files; {FILL}")
    assert "more space; delete something in the pool" in alice.type("up --yes --build", 1)
    alice.inside("rm /files/big*")
    alice.type("up --yes --build")
    alice.inside("test -f /Dockerfile")


def test_apps_write_while_the_machines_disk_is_full_and_the_node_recovers_by_itself(grid):
    alice = Owner(grid(0))
    node = alice.node
    node.run("sh", "-ec", "truncate -s 4G ext4; mkfs.ext4 -q ext4; mount --mkdir ext4 node; rmdir node/lost+found")
    alice.deploy()
    alice.inside("setsid sh -c 'while date >> /files/dates && sync /files; do sleep 0.1; done' > /dev/null 2>&1 &")
    (dates,) = node.path(node.folder).glob("pool/*/dates")
    assert "No space left" in node.run("sh", "-c", f"cd node; {FILL}")
    written = dates.stat().st_size
    until(lambda: dates.stat().st_size > written + 1000, "more writes")
    until(lambda: "node_disk" in alice.find_node().warnings, "the warning")
    node.run("sh", "-c", "rm node/big*")
    alice.write("compose.yaml", COMPOSE.replace("9999", "8888"))
    alice.type("up --yes")
    alice.await_letter()


def test_no_app_starts_without_its_data_while_the_file_of_the_pool_is_missing(alice):
    node = alice.node.reboot()
    node.run("mv", "node/pool.img", "elsewhere")
    assert "pool.img is missing" in alice.read_refusal()
    node.run("cp", "--sparse=always", "elsewhere", "node/pool.img")
    node.start_agent()
    alice.await_letter()
    assert (node.folder / "pool.img").stat().st_blocks * 512 >= 2**30


def test_after_the_loss_of_the_pool_its_advice_gives_her_an_empty_one(alice):
    node = alice.node.reboot()
    node.run("rm", "node/pool.img")
    assert f"rmdir {node.folder}/pool" in alice.read_refusal()
    node.run("rmdir", "node/pool")
    node.start_agent()
    alice.type("down -v --delete-data all --yes")
    alice.type("up --yes")
    assert alice.inside("ls /files") == ""


def test_a_damaged_pool_comes_back_with_the_command_that_the_node_names(alice):
    node = alice.node.reboot()
    node.run("dd", "if=/dev/zero", "of=node/pool.img", "bs=4096", "count=1", "conv=notrunc")
    repair = f"e2fsck -fy {node.folder}/pool.img"
    assert repair in alice.read_refusal()
    node.run(*repair.split(), check=False)
    node.start_agent()
    alice.await_letter()
