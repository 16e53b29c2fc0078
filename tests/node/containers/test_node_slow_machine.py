"""A node whose programs are slow or hang, or whose runtime sends no signals. The tests share one node."""

import shutil
import time

import pytest
from support.machines.node_faults import Programs
from support.machines.real_node import Revisions, pool_of, shell
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

CONTAINERS = [str(number) for number in range(2, 13)]
IS_PODMAN = '[ "${0##*/}" = podman ]'
TEN_TIMES_SLOWER = f"""
if {IS_PODMAN}; then
    began=$(date +%s%N)
    {shutil.which("podman")} "$@"
    status=$?
    sleep $((($(date +%s%N) - began) * 9 / 1000000))e-3 >&- 2>&-
    exit $status
fi"""


@pytest.fixture(scope="module")
def here(shared_grid):
    """A node with an ``app`` of eleven containers, whose ``programs`` can fail."""
    grid = shared_grid(0)
    node = grid.add_node(sizes=pool_of("1GiB"))
    grid.programs = Programs(node)
    node.start_agent()
    grid.accept_alice()
    program = shell("trap 'echo saved > /saved; exit' WINCH; sleep 9999 & wait")
    options = {"millicores": 100, "stop_signal": "SIGWINCH"}
    containers = [grid.container(node, f"10.10.1.{each}", entrypoint=program, options=options) for each in CONTAINERS]
    grid.app = grid.wait(grid.order(networks=[grid.network(node)], containers=containers))
    return grid


def list_programs(here):
    return here.nodes[0].run("pgrep", "-xf", "sleep 9999", check=False).split()


def count_ok(here):
    status = here.status(here.app)
    return [status[number] for number in CONTAINERS].count("ok")


def hang_podman(here):
    """Let each command of podman hang, until the returned file is deleted."""
    marker = here.nodes[0].home / "hangs"
    marker.touch()
    here.programs.plant(f"{IS_PODMAN} && while [ -e {marker} ]; do sleep 1; done")
    return marker


def await_all(here):
    """Wait until all run. From the node's first reports on, no more of them may read ok than have a program."""

    def is_true():
        return count_ok(here) <= len(list_programs(here))

    def are_all_up():
        assert is_true()
        return count_ok(here) == len(CONTAINERS)

    until(is_true, "the first reports", timeout=60, interval=1)
    until(are_all_up, "the start of all", timeout=600, interval=1)
    here.programs.repair()


def test_a_program_gets_a_stop_signal_that_the_runtime_may_not_send(here):
    here.programs.plant('[ "$1" = kill ] && exit 125')
    app = Revisions(here, here.app)
    for is_stopped in (True, False):
        assert app.run(options={2: {"stopped": is_stopped}}) == "ok"
    assert here.inside(here.app, 2, "cat /saved") == "saved"


def test_all_come_up_after_a_boot_with_a_podman_that_is_ten_times_slower(here):
    here.nodes[0].reboot()
    here.programs.plant(TEN_TIMES_SLOWER)
    here.nodes[0].start_agent()
    await_all(here)


def test_all_come_up_after_a_boot_with_a_podman_that_hangs_for_two_minutes(here):
    here.nodes[0].reboot()
    marker = hang_podman(here)
    end = time.monotonic() + 120
    here.nodes[0].start_agent()
    until(lambda: count_ok(here) == 0, "the first reports", timeout=60, interval=1)
    until(lambda: count_ok(here) or time.monotonic() > end, timeout=150, interval=1)
    assert count_ok(here) == 0
    marker.unlink()
    await_all(here)


def test_a_program_that_ends_while_podman_hangs_fails_and_the_others_stay_ok(here):
    marker = hang_podman(here)
    here.nodes[0].run("kill", list_programs(here)[0])
    until(lambda: count_ok(here) == len(CONTAINERS) - 1, "the report", timeout=60)
    marker.unlink()
    await_all(here)
    assert "could not be deployed" not in here.nodes[0].log.read_text()  # each failed attempt would delay the next


def test_all_come_up_after_a_boot_if_their_tunnel_always_takes_longer_than_its_usual_timeout(here):
    here.nodes[0].reboot()
    here.programs.plant("""
case "${0##*/} $*" in
    "ip link add"*wireguard) exit 2;;
    wireguard-go*) sleep 11;;
esac""")
    here.nodes[0].start_agent()
    await_all(here)
