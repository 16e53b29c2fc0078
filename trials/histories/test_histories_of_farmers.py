"""Each row of `histories.farmer_rows` leads to its state."""

import pytest
from histories.farmer_rows import ROWS
from support.revisions import App
from support.suspensions import resume, suspend
from support.world import World


def decide(world, state, event):
    """Return a reservation that was in a state when its farmer made a call."""
    if event in ("sign_suspend", "sign_resume"):
        app = App(world)
        suspend(app)
        if event == "sign_resume":
            resume(app)
        return app.reservation
    reservation = world.bring(state)
    if event == "nodes_pause":
        world.call("nodes_pause", node_id=world.north.node_id, reason="a repair")
    else:
        world.call("farms_accept", farm_id=1, refuse=[world.alice.tid])
    return reservation


@pytest.mark.parametrize(("state", "event", "target"), sorted(ROWS))
def test_a_decision_of_a_farmer_follows_its_row(state, event, target):
    with World() as world:
        entry = world.get(decide(world, state, event)).history[-1]
        call = "customer_refused" if event == "farms_accept" else event
        assert (entry.from_state, entry.call, entry.to_state) == (state, call, target)
