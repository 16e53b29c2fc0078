"""Whether an update has failed is on the disk. So an agent without tasks knows it, and so does a last snapshot."""

import shutil
import threading
import time

import pytest

from workloadmanager.node.backups._app import NodeApp
from workloadmanager.node.backups._state import BegunUpdate
from workloadmanager.node.backups._updates import find_failed_update, record_failed_updates
from workloadmanager.node.system._exits import record_exit, record_start
from workloadmanager.node.system._migrations import note_start, note_success
from workloadmanager.node.system._podman import ContainerState
from workloadmanager.node.system._workload import LocalWorkload
from workloadmanager.node.tasks._task import Tasks
from workloadmanager.node.trust._store import ReservationIdentity


@pytest.fixture
def web(tmp_path):
    """A service whose update to revision 2 has started."""
    spec = {"capacity": {"cpu": 1, "memory": 64}, "revision": {"since": 2, "number": 2}}
    workload = LocalWorkload("1-2", "container", "1", spec, "web", tmp_path / "workloads/1-2.1.0")
    workload.folder.mkdir(parents=True)
    start_agent(workload).record(updates={"1-2": BegunUpdate(2, int(time.time()), is_saved=True)})
    record_start(workload, ContainerState())
    note_start(workload)
    return workload


def start_agent(web):
    """Return the app of a service, as a new agent has it."""
    tasks = Tasks(threading.Condition(), threading.Event())
    return NodeApp(ReservationIdentity(1, 1, 0), None, web.folder.parent, tasks, tasks.notify)


def test_a_new_agent_knows_that_an_update_has_failed_until_that_is_ready(web):
    assert find_failed_update(start_agent(web)) == 2
    note_success(web)
    assert find_failed_update(start_agent(web)) == 0


@pytest.mark.parametrize(("seconds", "failed"), [(100, 2), (400, 0)])
def test_one_crash_counts_for_five_minutes_whenever_the_agent_has_started(web, monkeypatch, seconds, failed):
    note_success(web)
    record_exit(web, ContainerState(exit_code=1))
    record_start(web, ContainerState())
    later = time.time() + seconds
    monkeypatch.setattr(time, "time", lambda: later)
    assert find_failed_update(start_agent(web)) == failed


def test_a_snapshot_that_ends_after_the_deletion_of_a_service_still_has_its_failed_update(web):
    record_failed_updates(start_agent(web))
    shutil.rmtree(web.folder)
    assert find_failed_update(start_agent(web)) == 2
