"""What a node keeps of a program's exits, which lines it quotes, and how long it waits for a published port."""

import os
import socket
import threading
import time
from contextlib import contextmanager

import pytest
from support.machines.real_node import Revisions, shell
from support.waiting import until

from workloadmanager.node.containers._watcher import Watcher  # private: a real node would wait for five minutes
from workloadmanager.node.system._exits import load_runs, record_exit, record_kills, record_start  # private: as above
from workloadmanager.node.system._log_quote import quote_log  # private: these languages have no images here
from workloadmanager.node.system._podman import ContainerState, Podman  # private: as above
from workloadmanager.node.system._process import AdaptiveTimeouts  # private: as above
from workloadmanager.node.system._workload import LocalWorkload, VersionRecord  # private: as above
from workloadmanager.node.tasks._task import KeyedSemaphore, Tasks, UpdatePolicy  # private: as above
from workloadmanager.rules import Healthcheck, append_log_lines, split_log_lines

SERVICE = "trap exit TERM; echo begins; until [ -e /end ]; do sleep 0.1; done; mv /end /last; . /last"


@pytest.mark.node
@pytest.mark.long
def test_exits_and_log_outlive_the_agent_and_a_revision(here, launch):
    (node,) = here.nodes
    order = here.wait(launch(SERVICE))

    def read_runs():
        return here.report(order)["runs"]

    assert read_runs().keys() == {"started"}
    here.inside(order, 1, "dd if=/dev/zero of=/dev/null bs=200M count=1; true")
    until(lambda: "kills" in read_runs(), "the report of a killed process")
    node.kill_agent()
    here.podman(order, 1, "exec --detach", "sh", "-c", "echo 'exit 3' > /next; mv /next /end")
    here.podman(order, 1, "wait")
    ended = time.time()
    node.start_agent()
    until(lambda: read_runs().get("restarts") == 1, "the restart")
    greedy = shell("dd if=/dev/zero of=/dev/null bs=200M count=1")
    assert Revisions(here, order).run({1: {"entrypoint": greedy}}) == "reverted"
    assert [kill["memory"] for kill in read_runs()["kills"]] == [64]
    unwatched, trial = read_runs()["exits"]
    assert (unwatched["code"], unwatched["time"] <= ended, "on_trial" in unwatched) == (3, True, False)
    assert (trial["code"], trial["memory"], trial["revision"], trial["on_trial"]) == (137, 64, 2, True)
    assert here.output(order).count("begins") == 3


@pytest.mark.node
@pytest.mark.long
def test_a_retry_keeps_the_log(here, launch):
    order = here.wait(launch("echo no database; exit 3", options={"restart": "no"}), "error")
    here.world.call("workload_retry", gwid=f"{order.id}-1")
    until(lambda: here.output(order).count("no database") == 2, "the lines of both attempts")


@pytest.fixture
def workload(tmp_path):
    return LocalWorkload(
        "1-2", "container", "1", {"capacity": {"cpu": 1, "memory": 64}, "volumes": []}, "wm-1-2", tmp_path
    )


def test_a_node_counts_all_restarts_and_keeps_ten_exits(workload):
    for code in range(12):
        record_start(workload, ContainerState())
        record_exit(workload, ContainerState(exit_code=code))
        record_exit(workload, ContainerState(exit_code=code))  # the next task finds the same container
    runs = load_runs(workload)
    assert (runs.restarts, [each.code for each in runs.exits]) == (11, list(range(2, 12)))


def test_a_program_that_was_started_in_an_earlier_boot_was_interrupted_whatever_the_clock_says(workload):
    """A machine without a battery for its clock begins its next boot at the time of its shutdown, or before that."""
    workload.save_record(VersionRecord(boot_id="an earlier one"))
    record_start(workload, ContainerState())
    record_exit(workload, ContainerState(exit_code=0, finished=int(time.time())))
    assert [each.code for each in load_runs(workload).exits] == [None]


def test_processes_that_are_killed_for_memory_are_recorded_once_a_minute_and_are_no_exits(workload):
    record_start(workload, ContainerState())
    for now, total in ((0, 0), (10, 1), (20, 5), (70, 5), (200, 5)):
        record_kills(workload, total, now)
    runs = load_runs(workload)
    assert ([kill.time for kill in runs.kills], runs.exits) == ([10, 70], ())


@contextmanager
def watching(workload, record, age, trial=None, *, has_data=False, check=None):
    """Yield the task that watches this process as a container of some age. It listens only on loopback."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        pidfd = server.fileno()  # like that of a running process, it is never readable
        ports = {server.getsockname()[1]}

        def work(task):
            started = time.monotonic() - age
            watcher = Watcher(task, record, Podman(), os.getpid(), {}, KeyedSemaphore(1), ports.copy, started)
            watcher.reaches_data = lambda: has_data
            watcher.watch(pidfd, check, None)

        task = Tasks(threading.Condition(), threading.Event()).start(workload, work, update_policy=trial)
        beginnings = ("", "starting", "waiting for its health check to pass")
        until(lambda: task.state != "pending" or task.status.message not in beginnings, "the first look")
        yield task
        task.cancel()
        until(lambda: task.is_finished, "the end of the task")


@pytest.mark.parametrize(("age", "state"), [(200, "pending"), (301, "failed")])
def test_a_new_container_has_five_minutes_to_open_its_published_port_and_is_watched_further(workload, age, state):
    with watching(workload, VersionRecord(awaits_ports=True), age) as task:
        assert (task.state, "listen on 0.0.0.0:" in task.status.message, task.is_finished) == (state, True, False)


@pytest.mark.parametrize("trial", [None, UpdatePolicy(10, has_to_end=False)], ids=["new", "revision"])
@pytest.mark.parametrize("has_data", [False, True])
@pytest.mark.parametrize(("age", "state"), [(200, "pending"), (301, "failed")])
def test_a_short_health_check_does_not_cut_those_five_minutes(workload, age, state, has_data, trial):
    check = Healthcheck(("CMD", "false"), interval=3, timeout=1, start_period=3, start_interval=1, retries=3)
    with watching(workload, VersionRecord(awaits_ports=True), age, trial, has_data=has_data, check=check) as task:
        until(lambda: task.state == state, "the verdict")
        assert task.is_late == (has_data and state == "failed")


@pytest.mark.parametrize("age", [1, 301])
def test_a_node_names_the_ports_that_are_open_in_place_of_the_published_one(workload, monkeypatch, age):
    monkeypatch.setattr("workloadmanager.node.containers._probes._listening", lambda _: iter([443, 80, 80]))
    with watching(workload, VersionRecord(awaits_ports=True), age) as task:
        assert "; it listens on 80, 443" in task.status.message


def test_a_published_port_that_opens_between_two_looks_is_not_named_as_another_one(workload, monkeypatch):
    monkeypatch.setattr("workloadmanager.node.containers._watcher.find_closed_ports", lambda *_: {8080})
    monkeypatch.setattr("workloadmanager.node.containers._probes._listening", lambda _: iter([8080]))
    with watching(workload, VersionRecord(awaits_ports=True), 1) as task:
        assert task.status.message.endswith("0.0.0.0:8080, which is published")


def test_a_revision_that_never_opens_its_published_port_fails_its_trial(workload):
    with watching(workload, VersionRecord(awaits_ports=True), 301, UpdatePolicy(10, has_to_end=False)) as task:
        until(lambda: task.is_finished, "the end of the trial")
        assert "it does not listen on its published port" in task.status.message


def test_such_a_revision_is_only_late_if_it_has_data(workload):
    with watching(
        workload, VersionRecord(awaits_ports=True), 301, UpdatePolicy(10, has_to_end=False), has_data=True
    ) as task:
        assert (task.status.message.startswith("it is late: "), task.is_finished) == (True, False)


def test_each_retry_of_a_command_gets_a_longer_timeout_until_an_hour_has_passed_without_one():
    timeouts = AdaptiveTimeouts()
    for now, seconds in enumerate((20, 60, 180)):
        assert timeouts.choose("podman", 20, now) == seconds
        timeouts.note_miss("podman", 20, seconds, now)
    assert (timeouts.choose("mount", 20, now=3), timeouts.choose("podman", 20, now=3603)) == (20, 20)


def test_a_container_that_an_earlier_node_started_runs_on_with_a_closed_port(workload):
    with watching(workload, VersionRecord(is_prepared=True), 301) as task:
        assert task.status == ("ok", "", "")


@pytest.mark.parametrize(
    ("error", "trace"),
    [
        (
            "Error: Cannot find module 'pg'",
            "Require stack:\n- /a.js\n" + "    at load (a.js:1)\n" * 9 + "}\n\nNode.js v20",
        ),
        ("Caused by: java.net.ConnectException: refused", f"\tat {'org.' * 60}ErrorHandler.run(A.java:1)\n" * 80),
        ("panic: no database", "\ngoroutine 1 [running]:\n" + "log.Fatal(...)\n\t/app/main.go:9\n" * 6),
        ("PHP Fatal error: Uncaught PDOException", "Stack trace:\n" + "#1 /app/index.php(3): connect()\n" * 9),
    ],
    ids=["node", "java", "go", "php"],
)
def test_a_message_quotes_the_error_above_a_stack_trace(error, trace):
    _, lines = split_log_lines(append_log_lines("it ended", quote_log(f"starting\n{error}\n{trace}")))
    assert (lines[0], lines[2], len(lines)) == (error, "…", 5)


@pytest.mark.parametrize("end", ["Traceback:\n" + '  File "a.py"\n' * 9 + "KeyError: 'URL'", "GET /\n" * 9])
def test_an_earlier_error_does_not_replace_the_last_lines(end):
    assert quote_log(f"Error: slow\n  at a.js:1\n{end}") == [line.strip() for line in end.splitlines()[-5:]]
