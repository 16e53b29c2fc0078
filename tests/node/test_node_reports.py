"""A real node reports what its machine has now."""

import os
import re
import shutil

import pytest
from support.machines.forks import COMMAND
from support.machines.hosts import NEAR
from support.machines.real_node import pool_of
from support.waiting import until

pytestmark = pytest.mark.node


def test_a_node_follows_its_address_and_its_free_disk_and_warns_of_disk_firewall_and_clone(grid):
    here = grid(0)
    manager = here.world.manager
    node = here.add_node("--address", "")
    node.mount_disk(node.folder, "6G")
    node.run("nft", "table inet own { chain forward { type filter hook forward priority 0; policy drop; }; }")
    node.start_agent()
    here.wait_for_offers()

    def get_report():
        (found,) = manager.nodes_find(node_id=node.node_id).nodes
        return manager.nodes_get(node_id=node.node_id).address, found.free.hdd + found.free.ssd, found.warnings

    assert get_report() == (node.address, 3, ["node_firewall"])
    node.run("fallocate", "--length", "5500M", node.folder / "other")
    node.ip(f"address add {NEAR}.77/24 dev eth0", f"route replace default via {NEAR}.254 src {NEAR}.77")
    until(lambda: get_report() == (f"{NEAR}.77", 0, ["node_disk", "node_firewall"]), "the report")
    node.run("rm", node.folder / "other")
    until(lambda: get_report() == (f"{NEAR}.77", 3, ["node_firewall"]), "the next report")

    clone = here.add_node()
    clone.folder.mkdir()
    shutil.copy(node.path(node.folder / "node.key"), clone.folder)
    clone.start_agent("--once").process.wait()
    node.ip(f"route replace default via {NEAR}.254 src {node.address}")  # so that it reports at once
    until(lambda: get_report() == (node.address, 3, ["node_clone", "node_firewall"]), "the warning of the clone")


def examine(node):
    """Return what the doctor says of space."""
    lines = node.run(*COMMAND, "node", "doctor", "--data-dir", node.folder, check=False).splitlines()
    return "\n".join(line for line in lines if "nearly full" in line or "inodes" in line)


def take_inodes(node, folder):
    """Leave a twentieth of the inodes of a file system."""
    status = os.statvfs(node.path(folder))
    node.path(folder / "many").mkdir()
    for number in range(status.f_ffree - status.f_files // 20):
        node.path(folder / f"many/{number}").touch()


@pytest.mark.long
def test_the_doctor_and_the_warnings_watch_the_bytes_and_the_inodes_of_all_that_apps_share(grid):
    here = grid(0)
    node = here.add_node(sizes=pool_of("1GiB"))
    here.accept_alice()
    node.start_agent()
    reservation = here.wait(here.order(networks=[here.network(node)], containers=[here.container(node)]))
    images = node.folder / "podman/images"

    def await_warnings(*names):
        until(lambda: here.world.manager.nodes_find().nodes[0].warnings == list(names), f"the warnings {names}")

    take_inodes(node, images)
    node.run("mount", "-o", "remount,size=16m", "/run")
    node.run("fallocate", "--length", "15M", "/run/other")
    node.run("fallocate", "--length", "880M", node.folder / "pool/other")
    await_warnings("node_images", "node_run", "node_pool")
    assert "the space for images of its node is nearly full" in "\n".join(here.world.status(reservation).warnings)
    found = examine(node)
    assert re.search("the space for images is nearly full: .* inodes are used", found), found
    assert "/run is nearly full: 15 MiB of 16 MiB are used" in found
    assert "the pool is nearly full" in found

    node.run("rm", node.folder / "pool/other")
    node.reboot().start_agent("--image-space", "2GiB")
    here.wait(reservation)
    until(lambda: node.path(images / "many").exists(), "the mount of the larger space")
    await_warnings()
    assert examine(node) == ""


@pytest.mark.long
def test_a_disk_without_inodes_counts_as_full(grid):
    here = grid(0)
    node = here.add_node()
    node.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=8g,nr_inodes=1000,mode=755", "disk", node.folder)
    take_inodes(node, node.folder)
    node.start_agent()
    here.wait_for_offers()
    assert here.world.manager.nodes_find().nodes[0].warnings == ["node_disk"]
    assert "of 1,000 inodes" in examine(node)
