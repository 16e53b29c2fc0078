"""The node agent and its journal: wherever a crash comes, the next agent brings everything to its end."""

import pytest

import workloadmanager
from workloadmanager.client import NodeAgent, connect
from workloadmanager.errors import Unavailable

from .conftest import ServedWorld


class Crash(BaseException):
    """The process ends: nothing catches it."""


class Steps:
    """Counts the steps of an agent: its callbacks and its calls, before and after each; and crashes at one of them."""

    def __init__(self, calls, crash_at):
        self._calls = calls
        self._left = crash_at
        self.did = []

    def __getattr__(self, name):
        return self.counted(getattr(self._calls, name))

    def counted(self, function):
        """Return a function with a step before and a step after it."""

        def whole(*positional, **arguments):
            self._step()
            reply = function(*positional, **arguments)
            self._step()
            return reply

        return whole

    def deploy(self, workload):
        """Deploy a workload."""
        self.did.append(f"deploy {workload.workload_id}")
        return {"id": workload.workload_id}

    def delete(self, workload):
        """Delete a workload."""
        self.did.append(f"delete {workload.workload_id}")

    def _step(self):
        self._left -= 1
        if not self._left:
            raise Crash


def agent_of(world, steps, journal):
    """Return an agent whose callbacks are steps as well."""
    deploy, delete = steps.counted(steps.deploy), steps.counted(steps.delete)
    return NodeAgent(steps, deploy=deploy, delete=delete, key=world.north.key, journal=journal, clock=world.clock)


def rounds(world, steps, journal):
    """Make two rounds, starting again after a crash; return how many there were."""
    crashes = 0
    for _ in range(2):
        with agent_of(world, steps, journal) as agent:
            try:
                agent.run_once()
            except Crash:
                crashes += 1
    return crashes


def test_a_crash_at_any_step_loses_nothing(world, tmp_path):
    """All results arrive, all is deleted, and only a callback that was interrupted is called again."""
    crash_at, crashes = 0, 1
    while crashes:
        crash_at += 1
        world.new_node()
        journal, steps = tmp_path / f"journal {crash_at}", Steps(world.manager, crash_at)
        reservation = world.deployed(workloads=2)
        gwids = [f"{reservation.id}-1", f"{reservation.id}-2"]
        crashes = rounds(world, steps, journal)
        results = world.get(reservation).reservation.results
        assert [(one.workload_id, str(one.state)) for one in results] == [(gwid, "ok") for gwid in gwids]
        world.sign(reservation, "delete", world.bob, world.carol)
        crashes += rounds(world, steps, journal)
        assert world.state(reservation) == "deleted"
        expected = sorted(f"{what} {gwid}" for what in ("deploy", "delete") for gwid in gwids)
        assert sorted(set(steps.did)) == expected
        assert len(steps.did) - len(expected) <= crashes
    assert crash_at > 20


def test_a_restart_of_the_server_in_the_middle_loses_nothing(tmp_path):
    """What was deployed while it went away is reported when it is back, and nothing is deployed again."""
    did = []
    world = ServedWorld({"gedis": "tcp://127.0.0.1:0"}, path=str(tmp_path / "store"))
    address, reservation = world.address, world.deployed(workloads=2)

    def deploy(workload):
        did.append(workload.workload_id)
        world.manager.stop()

    with connect(address, attempts=1) as client:
        agent = NodeAgent(client, key=world.north.key, deploy=deploy, delete=did.append, clock=world.clock)
        with pytest.raises(Unavailable):
            agent.run_once()
        with workloadmanager.start(world.path, clock=world.clock, packages=None, gedis=address) as manager:
            assert manager.reservation_get(reservation_id=reservation.id).results == []
            assert agent.run_once().reported == 2
            assert len(manager.reservation_get(reservation_id=reservation.id).results) == 2
    assert did == [f"{reservation.id}-1", f"{reservation.id}-2"]
