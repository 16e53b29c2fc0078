"""The agent of a real node that is killed at random moments does everything once, and forgets nothing."""

import time

import pytest
from crash.workers import chance
from support.machines.node_grids import grid, podman

__all__ = ["grid", "podman"]

MANY = 100
START = 0.8  # seconds, in which an agent does nothing that matters
LATER = 1.1
"""After each kill, the next one can be this factor later, so that the agent finishes at any speed."""
LATEST = 90.0  # seconds between two kills; an agent that has not finished by then is stuck


def test_a_node_whose_agent_is_killed_does_everything_once(grid, amount, seed):
    if amount["kills"] < MANY:
        pytest.skip("it takes minutes, and runs in make crash; tests/node kills agents at chosen steps")
    random, here, kills = chance(seed, "node"), grid(), 0
    (node,) = here.nodes

    def survive(condition):
        nonlocal kills
        latest, moment = 1.0, time.monotonic() + random.random()
        while not condition():
            if time.monotonic() > moment:
                node.kill_agent()
                node.start_agent()
                kills, latest = kills + 1, latest * LATER
                assert latest < LATEST, node.log.read_text()[-2000:]
                moment = time.monotonic() + START + random.uniform(0, latest)
            time.sleep(0.01)

    while kills < amount["kills"] // 10:
        shop = here.container(node, volumes=[{"volume_id": "-2", "mountpoint": "/data"}])
        disk = {"node_id": node.node_id, "size": 1}
        reservation = here.order(networks=[here.network(node)], volumes=[disk], containers=[shop])
        survive(lambda order=reservation: set(here.status(order).values()) == {"ok"})
        assert len(node.podman("ps", "--quiet", "--filter", "name=wm-[0-9]").split()) == 1
        here.world.sign(reservation, "delete", here.world.alice)
        survive(lambda order=reservation: here.world.state(order) == "deleted")
        assert here.traces() == []
