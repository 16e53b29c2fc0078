"""All containers together leave the machine some of its processes."""

import os
import sys

import pytest
from support.machines.real_node import run, shell
from support.machines.releases import install_release
from support.waiting import until

pytestmark = pytest.mark.node

MEMORY = 1024 + os.getpid() % 256
"""MiB for containers. Their cgroup is named after that, so the small limit does not bind the nodes of other tests."""
SMALL_MEMORY = f"""\
import os
sysconf = os.sysconf
pages = {MEMORY + 512} * 2**20 // sysconf("SC_PAGE_SIZE")
os.sysconf = lambda name: pages if name == "SC_PHYS_PAGES" else sysconf(name)
"""
FEW_THREADS = """\
mount --mkdir -t proc proc /run/proc
echo 160 > threads
mount --bind threads /proc/sys/kernel/threads-max
"""
"""Only the mount namespace of the node sees that. Containers get a /proc only if one has no mounts on it."""
SLEEPERS = shell("(for i in $(seq 80); do sleep 600 & done); echo tried; exec sleep 600")
PREPARE = "from workloadmanager.node.system._cgroup import prepare_parent_cgroup; print(*prepare_parent_cgroup())"


def find_in_cgroup(*expression):
    return run("find", "/sys/fs/cgroup", "-path", f"*/workloadmanager-{MEMORY}m*", *expression, check=False)


@pytest.fixture(autouse=True)
def _removed_cgroup():
    yield
    find_in_cgroup("-type", "d", "-delete")


@pytest.fixture
def here(grid):
    """A machine that seems to have room for 160 threads. Its agent does not run yet."""
    here = grid(0)
    node = here.add_node()
    (node.home / "bin/sitecustomize.py").write_text(SMALL_MEMORY)
    node.environment["PYTHONPATH"] = str(node.home / "bin")
    node.run("sh", "-ec", FEW_THREADS)
    return here


@pytest.mark.parametrize("has_pool", [False, pytest.param(True, marks=pytest.mark.long)])
def test_two_containers_reach_the_limit_together_and_the_node_can_still_delete_them(here, has_pool):
    (node,) = here.nodes
    if has_pool:
        node.options[node.options.index("--root-size")] = "--pool"
    node.start_agent()
    here.accept_alice()
    here.wait(here.order(networks=[here.network(node)]))

    def start_sleepers(address):
        reservation = here.wait(here.order(containers=[here.container(node, address, entrypoint=SLEEPERS)]))
        until(lambda: "tried" in here.podman(reservation, 1, "logs"), "its processes")
        return reservation

    def count_sleepers():
        return int(node.run("pgrep", "--count", "--full", "^sleep 600", check=False))

    first = start_sleepers("10.10.1.2")
    assert count_sleepers() == 81
    second = start_sleepers("10.10.1.3")
    assert 100 < count_sleepers() <= 120
    here.delete(second)
    here.delete(first)
    assert count_sleepers() == 0


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_container_that_0_19_has_started_gets_the_limit_without_a_restart(here, tmp_path):
    (node,) = here.nodes
    current = node.program
    node.program = install_release("96b84eb8", tmp_path)
    (tmp_path / "sitecustomize.py").write_text(SMALL_MEMORY)
    node.start_agent()
    here.wait(here.order(networks=[here.network(node)], containers=[here.container(node)]))
    limit = find_in_cgroup("-path", "*m/pids.max")
    assert run("cat", limit) == "max"
    node.program = current
    node.restart_agent()
    until(lambda: run("cat", limit) == "120", "the limit")


@pytest.mark.long
def test_systemd_is_told_the_limit_if_it_manages_the_cgroups(here):
    (node,) = here.nodes
    (node.home / "etc-containers/containers.conf").write_text('[engine]\ncgroup_manager = "systemd"\n')
    systemctl = node.home / "bin/systemctl"
    systemctl.write_text(f'#!/bin/sh\necho "$@" > {node.home}/told\n')
    systemctl.chmod(0o755)
    _, parent = node.run(sys.executable, "-c", PREPARE).split()
    assert node.run("cat", "told") == f"set-property --runtime {parent} MemoryMax={MEMORY * 2**20} TasksMax=120"


@pytest.mark.long
@pytest.mark.parametrize(("of_machine", "of_containers"), [("max", "120"), ("100", "75")])
def test_with_cgroups_2_a_machine_that_is_a_container_keeps_a_share_of_its_own_limit(here, of_machine, of_containers):
    (node,) = here.nodes
    files = node.home / "cgroups"
    files.mkdir()
    (files / "cgroup.controllers").touch()
    (files / "pids.max").write_text(f"{of_machine}\n")
    node.run("mount", "--bind", files, "/sys/fs/cgroup")
    _, parent = node.run(sys.executable, "-c", PREPARE).split()
    assert "+pids" in (files / "cgroup.subtree_control").read_text()
    assert node.run("cat", f"{files}{parent}/pids.max") == of_containers
