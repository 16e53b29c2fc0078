"""When a container counts as running: health checks, what it waits for, and jobs. The tests share one node."""

import fcntl
import time

import pytest
from support.machines.images import busybox
from support.machines.node_faults import Programs
from support.waiting import until

pytestmark = pytest.mark.node

OFTEN = {"interval": 1, "start_interval": 1}
READY = {"test": ["CMD-SHELL", "cat /tmp/ready"], "start_period": 600, "retries": 2, **OFTEN}
"""A check that passes while a file is there. Before its first success, it may fail for long."""
GATE = "until [ -e go ]; do sleep 0.1; done"
COUNT = "echo run >> /tmp/runs; runs=$(wc -l < /tmp/runs); echo run $runs"
"""Prints how often the container has started, and keeps that in ``$runs``."""


def waits(here, reservation, number, word):
    """Wait until a workload is pending with a word in its message."""
    until(lambda: word in here.messages(reservation)[str(number)], f"a message with {word}")
    assert here.status(reservation)[str(number)] == "pending"


def states_until(here, reservation, status):
    """All states that the first workload has until it gets to one."""
    seen = set()
    until(lambda: seen.add(here.status(reservation)["1"]) or status in seen, status)
    return seen


def test_a_program_that_ends_soon_after_its_start_is_never_said_to_run(here, launch):
    reservation = launch("echo a setting is missing; sleep 1; exit 1")
    assert states_until(here, reservation, "error") == {"pending", "error"}
    assert "a setting is missing" in here.messages(reservation)["1"]


@pytest.mark.long
def test_a_program_that_ends_later_is_reported_with_its_code_however_slow_podman_is(here, launch):
    """Its interfaces go at once, and the agent polls several times before podman says why."""
    (node,) = here.nodes
    programs = Programs(node)
    node.restart_agent()
    reservation = here.wait(launch(f"{GATE}; echo the disk is full; exit 4"))
    programs.plant('[ "$2" = inspect ] && sleep 2')
    here.podman(reservation, 1, "exec --detach", "touch", "go")
    message = until(lambda: here.status(reservation)["1"] == "error" and here.messages(reservation)["1"], "the error")
    programs.repair()
    assert message == "it ended with code 4; its last output: the disk is full"


@pytest.mark.long
def test_a_container_is_pending_until_it_is_healthy_and_fails_while_it_is_not(here, launch):
    reservation = launch(options={"healthcheck": READY})
    waits(here, reservation, 1, "health")
    here.inside(reservation, 1, "touch /tmp/ready")
    here.wait(reservation)
    here.inside(reservation, 1, "rm /tmp/ready")
    assert "can't open '/tmp/ready'" in here.messages(here.wait(reservation, "error"))["1"]
    here.inside(reservation, 1, "touch /tmp/ready")
    here.wait(reservation)


@pytest.mark.long
def test_the_health_check_of_the_image_counts_unless_the_reservation_changes_it(here, order, container):
    check = {"Test": ["CMD", "sh", "-c", "echo not today; exit 1"], "Interval": 10**9, "Retries": 1}
    image = here.registry.push("example/ill:1", busybox(Healthcheck=check))
    changes = [{}, {"healthcheck": {"test": ["NONE"]}}, {"healthcheck": {"test": ["CMD", "true"]}}]
    reservation = order(containers=[container(flist=image, options=each) for each in changes])
    until(lambda: here.status(reservation) == {"1": "error", "2": "ok", "3": "ok"}, "the verdicts")
    assert "not today" in here.messages(reservation)["1"]


@pytest.mark.long
def test_a_health_check_that_hangs_fails_after_its_timeout(here, launch):
    check = {"test": ["CMD", "sleep", "600"], "timeout": 1, "retries": 1, **OFTEN}
    assert "health" in here.messages(here.wait(launch(options={"healthcheck": check}), "error"))["1"]


@pytest.mark.long
def test_a_health_check_does_not_fail_while_podman_unpacks_an_image_of_somebody_else(here, launch):
    """Podman holds the lock of its layers during that time, and starts no command."""
    (node,) = here.nodes
    check = {"test": ["CMD", "true"], "timeout": 1, "retries": 1, **OFTEN}
    reservation = here.wait(launch(options={"healthcheck": check}))
    (lock,) = node.path(node.folder / "podman/images").glob("*/overlay-layers/layers.lock")
    with lock.open("r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        end = time.monotonic() + 45  # a healthy container is checked every 30 seconds
        until(lambda: time.monotonic() > end or here.status(reservation)["1"] != "ok")
        assert here.messages(reservation)["1"] == ""


@pytest.mark.long
def test_containers_wait_until_another_one_has_started_is_healthy_or_has_completed(here, order, container):
    def after(name, condition):
        return container("echo started; exec sleep 600", options={"depends_on": {name: f"service_{condition}"}})

    database = container(options={"name": "db", "healthcheck": READY})
    job = container(GATE, options={"name": "migrate", "restart": "no"})
    waiting = [after("db", "started"), after("db", "healthy"), after("migrate", "completed_successfully")]
    reservation = order(containers=[*waiting, database, job])

    def started():
        return [number for number in (1, 2, 3) if here.output(reservation, number)]

    until(lambda: here.status(reservation)["1"] == "ok", "the start of the first one")
    waits(here, reservation, 2, "db")
    waits(here, reservation, 3, "migrate")
    assert started() == [1]
    here.inside(reservation, 4, "touch /tmp/ready")
    until(lambda: here.status(reservation)["2"] == "ok", "the start of the second one")
    assert started() == [1, 2]
    here.podman(reservation, 5, "exec --detach", "touch", "go")
    here.wait(reservation)
    assert started() == [1, 2, 3]


@pytest.mark.long
def test_of_two_images_that_of_the_dependency_fills_the_volume_that_they_share(here, order, container):
    """Both containers are created while the first one starts."""

    def sharing(name, **options):
        image = here.registry.push(f"example/{name}:1", busybox({"/data/from": name}))
        mounts = [{"volume_id": "-1", "mountpoint": "/data"}]
        return container(flist=image, volumes=mounts, options={"name": name, **options})

    containers = [sharing("proxy", depends_on={"app": "service_started"}), sharing("app")]
    reservation = here.wait(order(volumes=[{"node_id": here.nodes[0].node_id, "size": 1}], containers=containers))
    assert here.inside(reservation, 2, "cat /data/from") == "app"


def test_a_container_does_not_start_after_a_job_that_failed(here, order, container):
    job = container("echo no such table; exit 2", options={"name": "migrate", "restart": "no"})
    app = container("echo started; sleep 600", options={"depends_on": {"migrate": "service_completed_successfully"}})
    reservation = order(containers=[job, app])
    until(lambda: here.status(reservation)["1"] == "error", "the failure")
    assert "no such table" in here.messages(reservation)["1"]
    until(lambda: "migrate" in here.messages(reservation)["2"], "the reason")
    assert (here.status(reservation)["2"] != "ok", here.output(reservation, 2)) == (True, "")


def test_code_0_ends_a_service_with_unless_done_and_one_that_fails_holds_back_no_optional_dependent(
    here, order, container
):
    failing = container(f"{COUNT}; exit 2", options={"name": "check", "restart": "on-failure", "max_restarts": 1})
    needs = {"depends_on": {"check": "service_completed_successfully"}, "optional": ["check"]}
    reservation = order(containers=[failing, container(COUNT, options={"restart": "unless-done", **needs})])
    until(lambda: here.status(reservation)["2"] == "ok" and here.report(reservation, 2).get("done"), "its end")
    until(lambda: "has failed 2 times, so it is not restarted" in here.messages(reservation)["1"], "the last failure")
    assert [here.output(reservation, number).split()[-1] for number in (1, 2)] == ["2", "1"]


@pytest.mark.long
def test_a_job_runs_until_it_is_done_or_has_failed_and_not_again_after_a_reboot(here, order, container):
    """A service beside it starts again, also after code 0."""
    jobs = [
        container(COUNT, options={"restart": "no"}),
        container(f"{COUNT}; exit 1", options={"restart": "no"}),
        container(f"{COUNT}; [ $runs = 2 ]", options={"restart": "on-failure"}),
    ]
    reservation = order(containers=[*jobs, container(f"{COUNT}; [ $runs = 1 ] || exec sleep 600")])
    ended = {"1": "ok", "2": "error", "3": "ok", "4": "ok"}
    until(lambda: here.status(reservation) == ended and here.report(reservation, 3).get("done"), "the end of the jobs")
    here.nodes[0].reboot().start_agent()
    here.connect_laptop()
    until(lambda: here.output(reservation, 4).endswith("run 3"), "the start after the reboot")
    here.wait(order(containers=[container()]))  # by now, the jobs would have started, too
    assert [here.output(reservation, number).split()[-1] for number in (1, 2, 3)] == ["1", "1", "2"]
    assert [here.report(reservation, number).get("done", False) for number in (1, 2, 3)] == [True, False, True]
    assert here.status(reservation) == ended
