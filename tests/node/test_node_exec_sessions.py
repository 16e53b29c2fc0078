"""Health checks and commands that fail, hang or are cut off leave neither sessions nor locks on a node."""

import fcntl
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from support.machines.forks import COMMAND
from support.machines.node_faults import Programs
from support.machines.real_node import pool_of
from support.machines.releases import install_release
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

RELEASE = "16fa12a"
"""Version 0.21.0, which removes no session."""
OFTEN = {"interval": 1, "start_interval": 1, "timeout": 1, "start_period": 3600}
MISSING = {"test": ["CMD", "/bin/later/true"], **OFTEN}
HANGING = {"test": ["CMD-SHELL", "/bin/later/true || sleep 777 | cat"], **OFTEN}
FACTS = """{ id -u; id -G; pwd; echo $COLOUR $HOME $PATH; grep -E '^(Cap|Seccomp|NoNewPrivs)' /proc/self/status
cd /proc/self; cat limits cgroup uid_map oom_score_adj; }"""


def add_node(here):
    """Add a node with a pool, on which many containers of alice and bob fit."""
    manager = here.world.manager
    customers = [here.world.alice.tid, here.world.bob.tid]
    manager.farms_accept(farm_id=manager.directory.find_farm(here.farm).id, add=customers)
    return here.add_node(sizes=pool_of("1GiB"))


def order_checked(here, *checks, customer=None):
    """Order a container for each health check, and wait until all have started."""
    (node,) = here.nodes
    containers = [
        here.container(node, f"10.10.1.{number}", options={"millicores": 50, "healthcheck": check})
        for number, check in enumerate(checks, 2)
    ]
    reservation = here.order(customer, networks=[here.network(node, ports=len(checks))], containers=containers)

    def have_started():
        return sum("health check" in message for message in here.messages(reservation).values()) == len(checks)

    until(have_started, "the start", timeout=300)
    return reservation


def mend(here, *reservations):
    """Give the checks their program, and wait until they pass."""
    for reservation in reservations:
        for number in here.status(reservation).keys() - {"1"}:  # that is the network
            here.inside(reservation, number, "mkdir /bin/later; ln -s /bin/busybox /bin/later/true")
    for reservation in reservations:
        here.wait(reservation)


def count_sessions(node):
    """Count the sessions in podman's database."""
    names = node.podman("ps", "--quiet").split()
    return sum(map(int, node.podman("inspect", "--format", "{{len .ExecIDs}}", *names).split()))


def list_files(node):
    """List podman's files, and all in /run. Layers are left out, and a database that conmon creates once."""
    others = ("(", "-name", "overlay", "-o", "-path", "*/storage/libpod", ")", "-prune", "-o")
    return set(node.run("find", node.folder / "podman", "/run", *others, "-print", check=False).splitlines())


def await_removal_of_files(node, before):
    """Wait until there are no new files. A check that passes has some while it runs."""
    try:
        until(lambda: list_files(node) <= before, "the removal of all files", timeout=30, interval=1)
    except AssertionError as error:
        raise AssertionError(sorted(list_files(node) - before)[:20]) from error


def list_processes(node):
    return [line for line in node.run("ps", "-e", "-ww", "-o", "args=").splitlines() if "sleep 777" in line]


def locate_locks(node):
    (folder,) = node.path("/run/workloadmanager").glob("*/tmp/locks")
    return folder


def list_locks(node):
    """Return the name and the inode of each lock file."""
    return {(entry.name, entry.inode()) for entry in os.scandir(locate_locks(node))}


def plant_lock(node, number):
    lock = locate_locks(node) / str(number)
    lock.touch()
    return lock


def await_whole_round(node):
    """Wait until the node has twice removed the folder of an abandoned session."""
    container = next(node.path(node.folder / "podman/images/storage/overlay-containers").glob("*/userdata"))
    session = container / ("0" * 64)
    for _ in range(2):
        session.mkdir()
        until(lambda: not session.exists(), "a round")


@contextmanager
def slow_command(here, reservation):
    """Run a command in a container. Its podman learns that it has ended only after the block."""
    (node,) = here.nodes
    name = node.podman("ps", "--filter", f"name=^wm-{reservation.id}-1-", "--format", "{{.Names}}")
    with ThreadPoolExecutor() as threads:
        threads.submit(node.podman_as_farmer, "exec", name, "sh", "-c", "touch /tmp/slow; sleep 600", check=False)
        until(lambda: "slow" in here.inside(reservation, 1, "ls /tmp"), "the command")
        pid = node.run("pgrep", "--full", f"^[^ ]*podman exec {name}")
        node.run("kill", "-STOP", pid)
        try:
            yield
        finally:
            node.run("kill", "-CONT", pid)


@contextmanager
def slow_creation(node):
    """Run a ``podman create`` that waits for its variables during the block, and then fails."""
    image = node.podman("images", "--quiet").split()[0]
    pipe = node.folder / "variables"
    os.mkfifo(node.path(pipe))
    with ThreadPoolExecutor() as threads, node.path(pipe).open("r+b", buffering=0) as variables:
        threads.submit(node.podman, "create", "--env-file", pipe, image, "true", check=False)
        until(lambda: node.run("pgrep", "--full", "^[^ ]*podman create", check=False), "the command")
        yield
        variables.write(b"=without a name\n")
    node.path(pipe).unlink()


def test_a_thousand_failing_and_a_hundred_hanging_health_checks_leave_nothing_behind(grid):
    here = grid(0)
    node = add_node(here)
    programs = Programs(node)
    node.start_agent()
    failing = order_checked(here, *[MISSING] * 16)
    hanging = order_checked(here, *[HANGING] * 4, customer=here.world.bob)
    before = list_files(node)
    programs.repair()

    def count_checks(check):
        return sum(call.endswith(f" {check['test'][1]}") for call in programs.calls)

    until(lambda: count_checks(MISSING) >= 1000 and count_checks(HANGING) >= 100, "the checks", 1800, interval=1)
    mend(here, failing, hanging)
    until(lambda: not count_sessions(node), "the removal of all sessions", 600, interval=2)
    await_removal_of_files(node, before)
    assert list_processes(node) == []


@pytest.mark.usefixtures("earlier_server")
def test_an_upgrade_removes_the_sessions_that_have_filled_the_space_for_images_and_restarts_nothing(grid, tmp_path):
    here = grid(0)
    node = add_node(here)
    node.program = install_release(RELEASE, tmp_path)
    node.start_agent()
    reservation = order_checked(here, MISSING, HANGING, HANGING)
    programs = node.podman("ps", "--format", "{{.Pid}}")
    before = list_files(node)
    until(lambda: count_sessions(node) >= 6, "a pile", interval=1)
    mend(here, reservation)
    node.kill_agent()
    filler = node.path(node.folder / "podman/images/filler")
    filler.mkdir()
    for number in range(os.statvfs(filler).f_ffree):
        (filler / str(number)).touch()
    node.program = COMMAND
    node.start_agent()
    until(lambda: os.statvfs(filler).f_ffree > 20, "room for commands")
    until(lambda: not count_sessions(node), "the removal of all sessions", interval=1)
    here.wait(reservation)
    shutil.rmtree(filler)
    await_removal_of_files(node, before)
    assert node.podman("ps", "--format", "{{.Pid}}") == programs


def test_a_command_that_runs_goes_on_while_the_session_of_a_failed_one_is_removed(here, launch):
    (node,) = here.nodes
    reservation = here.wait(launch())
    here.podman(reservation, 1, "exec --detach", "sh", "-c", "until [ -e /tmp/go ]; do sleep 0.1; done; touch /tmp/ran")
    here.podman(reservation, 1, "exec", "missing", check=False)
    until(lambda: count_sessions(node) == 1, "the removal of the failed command", interval=1)
    here.inside(reservation, 1, "touch /tmp/go; until [ -e /tmp/ran ]; do sleep 0.1; done")


def test_a_health_check_has_the_user_variables_folder_rights_and_limits_of_its_container(here, launch):
    check = {"test": ["CMD-SHELL", f"{FACTS} > /tmp/of-check"]}
    options = {"healthcheck": check, "user": "1000:50", "group_add": ["60"], "working_dir": "/etc"}
    script = f"({FACTS}) > /tmp/of-program; exec sleep 600"
    reservation = here.wait(launch(script, environment={"COLOUR": "green"}, options=options))
    of_check = here.inside(reservation, 1, "cat /tmp/of-check")
    assert of_check == here.inside(reservation, 1, "cat /tmp/of-program")
    assert all(fact in of_check for fact in ("1000\n50 60\n", "/etc", "green", "Seccomp:\t2")), of_check


def test_a_command_that_outlives_its_container_leaves_no_lock_and_other_containers_keep_theirs(here, launch):
    (node,) = here.nodes
    here.wait(launch())
    before = list_locks(node)
    reservation = here.wait(launch())
    with slow_command(here, reservation):
        here.delete(reservation)
    await_whole_round(node)
    assert list_locks(node) == before


def test_a_lock_stays_while_a_process_holds_it(here, launch):
    (node,) = here.nodes
    here.wait(launch())
    held = locate_locks(node) / "70"
    with (locate_locks(node).parent / "new").open("w") as stream:
        fcntl.lockf(stream, fcntl.LOCK_EX)
        Path(stream.name).rename(held)
        free = plant_lock(node, 71)
        await_whole_round(node)
        assert (held.exists(), free.exists()) == (True, False)
    until(lambda: not held.exists(), "the removal of the lock")


def test_a_lock_stays_while_it_may_be_that_of_a_new_container(here, launch):
    (node,) = here.nodes
    here.wait(launch())
    with slow_creation(node):
        lock = plant_lock(node, 70)
        await_whole_round(node)
        assert lock.exists()
    until(lambda: not lock.exists(), "the removal of the lock")


def test_a_volume_that_the_farmer_has_made_keeps_its_lock(here, launch):
    (node,) = here.nodes
    here.wait(launch())
    node.podman("volume", "create", "farmers")
    before = list_locks(node)
    await_whole_round(node)
    assert list_locks(node) == before
    node.podman("volume", "rm", "farmers")
