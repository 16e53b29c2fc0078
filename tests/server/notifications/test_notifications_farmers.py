"""A customer hears what a farmer has decided about her app."""

from support.money import DAY
from support.revisions import App
from support.steps.mailed_payments import grid, mail, notify
from support.suspensions import resume, suspend

__all__ = ["grid", "mail", "notify"]


def test_she_hears_of_each_decision_and_is_never_told_to_extend(grid, notify):
    app = App(grid)
    grid.subscribe(grid.alice, about=["ends"])

    def read(hours=2):
        grid.clock.now += hours * 3600
        (text,) = notify()
        assert "Extend" not in text
        return text

    suspend(app)
    text = read()
    for words in ("has suspended it", "it sends <spam>", "get back", "workload export"):
        assert words in text
    resume(app)
    assert "It was resumed" in read()
    grid.call("farms_accept", farm_id=1, refuse=[grid.alice.tid])
    assert "refuses you" in read()
    grid.call("nodes_pause", node_id=grid.north.node_id, reason="too old", retires=grid.clock.now + 10 * DAY)
    assert "too old" in read()
    assert "its node has retired" in read(hours=240)


def test_the_pause_of_a_cloned_node_is_not_put_into_the_mouth_of_its_farmer(grid, notify):
    App(grid)
    grid.subscribe(grid.alice, about=["ends"])
    for boot_id in "aba":
        grid.call("nodes_offer", node_id=grid.north.node_id, kinds=["volume"], boot_id=boot_id)
    (text,) = notify()
    assert "Reason: The server has found two machines" in text
