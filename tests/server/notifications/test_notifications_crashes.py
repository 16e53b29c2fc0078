"""A customer hears of a crash and of the recovery, and a crash loop fills neither her mailbox nor the store."""

import json

import pytest
from support.money import DAY
from support.revisions import LATE, WAY_BACK, list_advice
from support.steps.mailed_revisions import grid, mail, notify, running, titles

from workloadmanager.client import InProgress, NodeAgent

__all__ = ["grid", "mail", "notify", "running"]

WEB = "Order 1 (app): web"
CAUSE = "out of memory at 64 MiB (code 137)"


def out_of_memory(time):
    return {"time": time, "code": 137, "out_of_memory": True, "memory": 64}


def report(grid, *exits):
    runs = {"started": grid.clock.now, "restarts": len(exits), "exits": exits}
    grid.report("1-4", grid.north, data_json=json.dumps({"runs": runs}))


def test_a_crash_that_a_restart_has_cured_is_named_with_its_cause_and_then_the_recovery(grid, running, notify):
    app = running()
    report(grid)
    assert notify() == []
    report(grid, out_of_memory(grid.clock.now))
    (text,) = notify()
    assert text.splitlines()[:4] == [
        f"{WEB} failed: {CAUSE}",
        "It has been running since 2027-01-15 08:00 UTC.",
        "It exited at 2027-01-15 08:00 UTC.",
        "Give it more memory, as with mem_limit: 128m in a Compose file.",
    ]
    for seconds, expected in ((540, []), (60, [f"{WEB} has recovered"]), (2 * DAY, [])):
        grid.clock.now += seconds
        app.work()  # its node stays online
        assert titles(notify()) == expected


def test_a_revision_that_crashes_is_one_message_with_its_cause(grid, running, notify):
    app = running()
    app.change(app.edited(4, entrypoint="serve"))
    app.work(reverted=True, runs={"exits": [out_of_memory(grid.clock.now) | {"revision": 2, "on_trial": True}]})
    (text,) = notify()
    assert "Went back: 1-4 (web)\nCause: out of memory at 64 MiB" in text


def test_a_crash_is_named_while_the_next_version_waits_for_its_image(grid, running, notify):
    app, program = running(), Program(grid.clock, lifetime=60)
    callbacks = {"deploy": program.deploy, "check": program.check, "describe": program.describe, "delete": print}

    def prepare(*_):
        raise InProgress("waiting for its image")

    with NodeAgent(
        grid.manager, key=grid.north.key, clock=grid.clock, prepare=prepare, change=print, **callbacks
    ) as agent:
        agent.run_once()
        app.change(app.edited(4, entrypoint="serve"))
        grid.clock.now += 60
        agent.run_once()
    assert (titles(notify()), [*app.queued()]) == ([f"{WEB} failed: {CAUSE}"], [4])


def test_workers_that_are_killed_for_memory_are_one_message(grid, running, notify):
    running()
    runs = {"started": grid.clock.now, "kills": []}
    texts = []
    for _ in range(3):
        grid.clock.now += 60
        runs["kills"].append(out_of_memory(grid.clock.now) | {"ran_on": True})
        grid.report("1-4", grid.north, data_json=json.dumps({"runs": runs}))
        texts += notify()
    assert titles(texts) == [f"{WEB} failed: one of its processes was killed, out of memory at 64 MiB"]


def test_a_late_update_is_one_message_with_the_ways_on_and_without_its_output(running, notify):
    app = running()
    app.change(app.edited(4, entrypoint="serve"))
    app.work("error", f"{LATE}; its health check fails: hunter2", on_trial=True, backup=WAY_BACK)
    (text,) = notify()
    assert text.startswith(f"{WEB} is late: it does not listen on its published port 80\n")
    assert "\n".join(list_advice("app")) in text
    assert "hunter2" not in text


def test_an_update_that_went_back_names_the_restore_of_its_earlier_data(running, notify):
    app = running()
    app.change(app.edited(4, entrypoint="serve"))
    app.work(reverted=True, backup=WAY_BACK)
    (text,) = notify()
    assert list_advice("app")[-1] in text


def test_a_slow_start_after_a_reboot_is_no_message(grid, running, notify):
    running()
    grid.report("1-4", grid.north, "error", message="its node is starting it again")
    assert notify() == []


def test_a_reboot_is_no_message(grid, running, notify):
    running()
    report(grid, {"time": grid.clock.now})
    assert notify() == []


@pytest.mark.parametrize(
    ("message", "cause"),
    [
        ("it ended with code 3; its last output: hunter2", "it ended with code 3"),
        ("its health check fails: it ended with code 1: hunter2", "its health check fails"),
        ("hunter2", "it cannot run"),
    ],
)
def test_a_failure_without_exits_is_named_without_the_output_of_its_program(grid, running, notify, message, cause):
    running()
    grid.report("1-4", grid.north, "error", message=message)
    (text,) = notify()
    assert (titles([text]), "hunter2" in text) == ([f"{WEB} failed: {cause}"], False)


class Program:
    """The service web, which runs out of memory some seconds after each start. Its methods are an agent's callbacks."""

    def __init__(self, clock, lifetime):
        self.clock, self.lifetime, self.started, self.exits = clock, lifetime, 0, []

    def deploy(self, workload):
        if workload.workload_id == "1-4":
            self.started = self.started or self.clock.now
        return self.describe(workload)

    def check(self, workload):
        if workload.workload_id != "1-4":
            return ""
        if self.started and self.clock.now >= self.started + self.lifetime:
            self.exits.append(out_of_memory(self.clock.now))
            self.started = 0
        return "" if self.started else "it ran out of memory"

    def describe(self, workload):
        runs = {"started": self.started, "exits": self.exits[-10:], "has_exited": not self.started}
        return {"runs": runs} if workload.workload_id == "1-4" else None


@pytest.mark.long
@pytest.mark.parametrize(
    ("lifetime", "later"),
    [(60, [f"is still down: {CAUSE}"]), (400, []), (1200, ["has recovered", f"failed again: {CAUSE}"])],
)
def test_a_crash_loop_keeps_its_exits_current_and_adds_no_mail_and_no_history(grid, running, notify, lifetime, later):
    app, program = running(), Program(grid.clock, lifetime)
    callbacks = {"deploy": program.deploy, "check": program.check, "describe": program.describe, "delete": print}

    def live(agent, hours):
        texts = []
        for _ in range(36 * hours):
            grid.clock.now += 100
            agent.run_once()
            texts += notify()
        return titles(texts)

    with NodeAgent(grid.manager, key=grid.north.key, clock=grid.clock, **callbacks) as agent:
        assert live(agent, 3) == [f"{WEB} {title}" for title in (f"failed: {CAUSE}", *later)]
        history = grid.get(app).history
        assert live(agent, 2) == []
        stored = grid.get(app)
        assert stored.history == history
        assert json.loads(stored.reservation.results[-1].data_json)["runs"]["exits"] == program.exits[-10:]
        program.lifetime = 30 * DAY
        texts = live(agent, 1)
        grid.clock.now += DAY
        assert texts + live(agent, 1) == [f"{WEB} has recovered"]
