"""A task of a node changes its phase only by the table, and tells backups what it does to its volumes."""

import threading
import time
from itertools import product
from pathlib import Path

import pytest

from workloadmanager.node.system._podman import PodmanHangs  # private: these need no real node
from workloadmanager.node.system._workload import LocalWorkload
from workloadmanager.node.tasks._freeze_state import FreezeState
from workloadmanager.node.tasks._phases import TaskEvent, TaskPhase
from workloadmanager.node.tasks._task import Task

WEB = LocalWorkload("7-1", "container", "1", {}, "web", Path("web"))
ALWAYS = {"retry": "preparing", "finish": "finished"}
# For each phase: the events that lead there, and the phase after each event that it accepts.
PHASES = {
    "preparing": (
        [],
        {"stop": "stopping", "create": "created", "start": "running", "complete": "completed", "pause": "paused"}
        | {"request_drain": "drain_requested", "drain": "preparing", **ALWAYS},
    ),
    "stopping": (["stop"], {"stopped": "preparing", **ALWAYS}),
    "created": (
        ["create"],
        {"stop": "stopping", "create": "created", "start": "running", "complete": "completed", "hold": "held"} | ALWAYS,
    ),
    "running": (["start"], {"start": "running", "restart": "preparing", "complete": "completed", **ALWAYS}),
    "completed": (["complete"], ALWAYS),
    "held": (["create", "hold"], {"release": "preparing", **ALWAYS}),
    "paused": (["pause"], {"resume": "preparing", **ALWAYS}),
    "drain_requested": (["request_drain"], {"drain": "draining", "drained": "preparing", **ALWAYS}),
    "draining": (["request_drain", "drain"], {"drain": "draining", "drained": "preparing", **ALWAYS}),
    "finished": (["finish"], {"drain": "finished"}),
}


@pytest.fixture
def make_task():
    tasks = []

    def make(*events):
        tasks.append(task := Task(WEB, threading.Condition(), threading.Event()))
        for event in events:
            task.advance(TaskEvent(event))
        return task

    yield make
    for task in tasks:
        if not task.is_finished:
            task.advance(TaskEvent.FINISH)


@pytest.mark.parametrize(("phase", "event"), list(product(TaskPhase, TaskEvent)))
def test_each_event_leads_to_its_phase_or_is_refused_and_changes_nothing(make_task, phase, event):
    way, following = PHASES[phase]
    task = make_task(*way)
    assert task.phase is phase
    if event in following:
        task.advance(event, pid=12)
        assert (task.phase, task.pid) == (following[event], 12)
    else:
        with pytest.raises(RuntimeError, match=f"event {event} in its phase {phase}"):
            task.advance(event, pid=12)
        assert (task.phase, task.pid) == (phase, 0)


@pytest.mark.parametrize("name", ["phase", "status", "pid", "is_finished", "is_reported", "uses_volumes"])
def test_other_code_cannot_set_how_far_a_task_is(make_task, name):
    with pytest.raises(AttributeError):
        setattr(make_task(), name, None)


@pytest.mark.parametrize("events", [("start", "restart"), ("start", "finish"), ("complete", "finish")])
def test_a_program_that_has_run_still_counts_as_started_for_those_that_depend_on_it(make_task, events):
    assert make_task(*events).was_started
    assert not make_task("create", "hold", "release").was_started


def test_work_that_podman_has_held_up_begins_again_in_the_first_phase(make_task, monkeypatch):
    task = make_task()
    monkeypatch.setattr(task, "sleep", lambda _: False)
    found = []

    def work(task):
        found.append(task.phase)
        task.advance(TaskEvent.CREATE)
        task.advance(TaskEvent.HOLD)
        if len(found) == 1:
            raise PodmanHangs("podman does not answer")

    task.run(work, None)
    assert (found, task.phase, task.state) == (["preparing", "preparing"], "finished", "ok")


def test_the_volumes_are_not_whole_until_the_last_of_two_copies_has_ended():
    freeze = FreezeState()
    with freeze.copying():
        with freeze.copying():
            pass
        assert freeze.is_copying
        assert freeze.was_written_since(time.monotonic() + 1)
    assert not freeze.is_copying
    assert not freeze.was_written_since(time.monotonic() + 1)


def test_a_health_check_learns_of_a_freeze_that_has_ended_while_it_ran():
    freeze = FreezeState()
    began = time.monotonic()
    freeze.thaw()
    assert not freeze.was_frozen_since(began)
    freeze.freeze(pauses=True)
    assert freeze.is_paused
    freeze.thaw()
    assert (freeze.was_frozen_since(began), freeze.is_paused) == (True, False)
