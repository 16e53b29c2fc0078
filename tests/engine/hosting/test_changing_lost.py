"""A revision that waits while a node is marked as lost."""

from support.revisions import App
from support.world import World


def test_giving_up_a_node_withdraws_the_waiting_revision_that_touches_it():
    """Otherwise its signers are asked for ever, and resources that were paid for count as if they had run."""
    with World() as world:
        app = App(world)
        app.change(app.edited(2, size=20))
        assert app.status().waiting == 2
        world.call("nodes_remove", node_id=world.north.node_id, lost=True)
        assert app.history().revisions[-1].outcome == "withdrawn"
        assert not [each for each in app.status().tasks if each.does.startswith("sign_change")]
