"""Nodes on machines that are set up in unusual ways, are small, or run the farmer's own containers."""

import sys

import pytest
from support.machines.hosts import FAR
from support.machines.images import busybox
from support.machines.real_node import IMAGE
from support.waiting import until

from workloadmanager.errors import WorkloadManagerError

pytestmark = pytest.mark.node

WITH_768_MIB = """
import os, runpy
sysconf = os.sysconf
os.sysconf = lambda name: 768 * 2**20 // sysconf("SC_PAGE_SIZE") if name == "SC_PHYS_PAGES" else sysconf(name)
runpy.run_module("workloadmanager.cli", run_name="__main__")
"""


@pytest.mark.long
def test_containers_run_and_find_names_with_a_strict_umask_without_ipv6_and_with_a_resolver_on_loopback(grid):
    here = grid(0)
    node = here.add_node()
    (node.home / "resolv.conf").write_text("nameserver 127.0.0.53\n")
    for interface in ("all", "default"):
        node.set(f"ipv6/conf/{interface}/disable_ipv6", 1)
    node.answer_names(f"{FAR}.80", "127.0.0.53").start_agent(umask=0o077)
    here.add_host(80).serve("the internet")
    image = here.registry.push("example/baker:1", busybox(User="baker"))
    shop = here.container(node, flist=image, volumes=[{"volume_id": "-2", "mountpoint": "/data"}])
    volume = {"node_id": node.node_id, "size": 1}
    reservation = here.wait(here.order(networks=[here.network(node)], volumes=[volume], containers=[shop]))
    script = "wget -q -O /data/page http://shop.example; cat /data/page; grep -c localhost /etc/hosts"
    assert here.inside(reservation, 3, script).splitlines() == ["the internet", "2"]


@pytest.mark.long
def test_what_the_server_accepts_fits_on_the_disk_beside_images_and_roots(grid):
    here = grid(0)
    node = here.add_node("--root-size", "1GiB", "--image-space", "1GiB")
    node.mount_disk(node.folder, "6G")
    node.start_agent()
    here.wait(here.order(networks=[here.network(node)], containers=[here.container(node)]))
    total = here.world.manager.directory.get_node(node.node_id).total_resources
    volume = {"node_id": node.node_id, "type": "SSD" if total.sru else "HDD", "size": int(total.sru + total.hru)}
    with pytest.raises(WorkloadManagerError, match="GiB"):
        here.order(volumes=[volume])
    here.wait(here.order(volumes=[{**volume, "size": volume["size"] - 1}]))


def test_overcommitted_containers_leave_512_mib_to_the_machine_and_only_the_largest_process_is_killed(grid):
    here = grid(0)
    node = here.add_node("--overcommit", "8")
    node.program = (sys.executable, "-c", WITH_768_MIB)
    node.start_agent()
    containers = [here.container(node, f"10.10.1.{host}", capacity={"cpu": 1, "memory": 1024}) for host in (2, 3)]
    reservation = here.wait(here.order(networks=[here.network(node)], containers=containers))
    assert here.world.manager.directory.get_node(node.node_id).total_resources.mru == 2

    take_220_mib = "dd if=/dev/zero of=/dev/null bs=220M count=1 2> /dev/null; echo $?"
    assert here.inside(reservation, 2, take_220_mib) == "0"
    here.inside(reservation, 3, "dd if=/dev/zero of=/dev/shm/held bs=1M count=60")
    assert "137" in here.inside(reservation, 2, take_220_mib)
    assert here.inside(reservation, 3, "ls /dev/shm; cat /proc/1/oom_score_adj").split() == ["held", "500"]


@pytest.mark.long
def test_containers_come_back_after_a_reboot_whether_those_of_the_farmer_start_before_or_after(grid):
    here = grid()
    (node,) = here.nodes
    reservation = here.wait(here.order(networks=[here.network(node)], containers=[here.container(node)]))
    here.inside(reservation, 2, "echo kept > index.html")
    node.run("podman", "create", "--name", "own", "--network", "none", IMAGE.removeprefix("docker://"))

    def start_node():
        node.start_agent()
        here.connect_laptop()
        assert until(lambda: here.laptop.fetch("http://10.10.1.2"), "the page") == "kept"

    def start_own():
        node.run("podman", "start", "own")

    for steps in ((start_own, start_node), (start_node, start_own)):
        node.reboot()
        for step in steps:
            step()
        assert node.run("podman", "ps", "--format", "{{.Names}}") == "own"
    node.run("podman", "rm", "--force", "own")


@pytest.mark.long
def test_the_farmer_can_forward_between_her_own_networks_after_the_node_has_started(grid):
    """As Docker does."""
    here = grid()
    (node,) = here.nodes
    here.wait(here.order(networks=[here.network(node)]))
    for number in (1, 2):
        own = f"own{number}"
        node.ip(f"netns add {own}", f"link add {own} up type veth peer eth0 netns {own}")
        node.ip(f"address add 172.30.{number}.1/24 dev {own}")
        lines = f"address add 172.30.{number}.2/24 dev eth0\nlink set eth0 up\nroute add default via 172.30.{number}.1"
        node.run("ip", "-n", own, "-batch", "-", input=lines)
    node.set("ipv4/ip_forward", 1)
    assert "1 packets received" in node.run("ip", "netns", "exec", "own1", "busybox", "ping", "-c", "1", "172.30.2.2")
