"""What containers can use of a machine, and what customers read if they want more. The tests share one node."""

import re
import shutil
from pathlib import Path

import pytest
from support.waiting import until

pytestmark = pytest.mark.node

LIMITS = ("memory.max", "memory.limit_in_bytes", "pids.max", "cpu.max", "cpu.cfs_quota_us")


def limits(here, reservation):
    """What the kernel allows a container: bytes of memory, cores and processes, in either version of cgroups."""
    found = {}
    pid = here.podman(reservation, 1, "inspect --format {{.State.Pid}}")
    for line in here.nodes[0].path(f"/proc/{pid}/cgroup").read_text().splitlines():
        _, controllers, name = line.split(":", 2)
        group = Path("/sys/fs/cgroup", controllers, name[1:])
        for path in (folder / file for folder in (group, *group.parents) for file in LIMITS):  # the nearest one counts
            value = path.read_text().split()[0] if path.exists() else ""
            if value.isdigit():
                found.setdefault(path.name.partition(".")[0], int(value))
    return found


def test_the_kernel_enforces_what_was_ordered(here, launch):
    reservation = here.wait(launch("sleep 600", capacity={"cpu": 2, "memory": 96}))
    assert limits(here, reservation) == {"memory": 96 * 2**20, "cpu": 200_000, "pids": 4096}


def test_a_container_without_capacity_gets_one_core_and_one_gibibyte(here, launch):
    reservation = here.wait(launch("sleep 600", capacity={}))
    assert limits(here, reservation) == {"memory": 2**30, "cpu": 100_000, "pids": 4096}


@pytest.mark.long
def test_a_quarter_of_a_core_may_use_a_whole_one_and_has_a_quarter_of_its_weight(here, order, container):
    reservation = here.wait(order(containers=[container(options={"millicores": 250}), container(capacity={})]))
    assert limits(here, reservation)["cpu"] == 100_000
    quarter, whole = (here.podman(reservation, each, "inspect --format {{.HostConfig.CpuShares}}") for each in (1, 2))
    assert int(quarter) * 4 == int(whole) > 0


def test_a_program_that_needs_more_memory_ends_and_its_customer_reads_why(here, launch):
    reservation = launch("echo begins; dd if=/dev/zero of=/dev/null bs=200M count=1")
    here.wait(reservation, "error")
    assert re.fullmatch("it .*out of memory; its last output: begins", here.messages(reservation)["1"])


@pytest.mark.long
def test_a_container_that_runs_out_of_memory_leaves_no_file_where_the_node_was_started(here, launch):
    """The program that watches a container, conmon, would write ``oom`` there."""
    here.wait(launch("dd if=/dev/zero of=/dev/null bs=200M count=1"), "error")
    assert list(here.nodes[0].started_in.iterdir()) == []


@pytest.mark.long
def test_a_program_that_ends_is_started_again_and_its_customer_reads_its_last_lines(here, launch):
    reservation = launch("echo no database; exit 3")
    here.wait(reservation, "error")
    assert here.messages(reservation) == {"1": "it ended with code 3; its last output: no database"}
    until(lambda: here.output(reservation).count("no database") > 1, "the second start")


@pytest.mark.long
def test_too_many_processes_fail_in_their_own_container_only(here, launch):
    many = launch("while sleep 600 & do :; done", capacity={"cpu": 1, "memory": 2048})
    here.wait(many, "error")
    assert "can't fork" in here.messages(many)["1"]
    here.wait(launch("sleep 600"))


@pytest.mark.long
def test_a_full_root_file_system_fails_in_its_own_container_only(here, launch):
    full = launch("dd if=/dev/zero of=/tmp/much bs=1M; sleep 600")
    here.wait(full)
    until(lambda: "No space left on device" in here.output(full), "the error")
    here.wait(launch("echo x > /tmp/some; sleep 600"))


@pytest.mark.long
def test_a_container_cannot_fill_the_machine_through_the_files_that_podman_gives_it(here, launch):
    """They are in ``/run``, which is memory."""
    files = "/etc/hosts /etc/hostname /etc/resolv.conf /run/.containerenv"
    reservation, run = here.wait(launch(capacity={"cpu": 1, "memory": 256})), here.nodes[0].path("/run")
    before = shutil.disk_usage(run).used
    here.inside(reservation, 1, f"for file in {files}; do dd if=/dev/zero bs=1M count=20 >> $file; done")
    assert shutil.disk_usage(run).used - before < 2**20
