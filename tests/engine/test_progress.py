"""What a node does for a workload that it has not reported on yet."""

import pytest
from support.world import GUEST, World, node, user

from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied


@pytest.fixture
def running(world):
    """A reservation in deploy, with a volume on the node ``north``."""
    return world.bring("deploy")


def message(world, reservation):
    """The status of the first workload, with its message."""
    status = world.call("reservation_get", reservation_id=reservation.id, status=True).status.workloads[0]
    return status.status, status.message


def say(world, reservation, text, **details):
    """Let the node ``north`` say what it does."""
    return world.call("workload_progress", **{"gwid": f"{reservation.id}-1", "message": text, **details})


def test_it_is_told_while_the_workload_is_pending(world, running):
    assert say(world, running, "loading the image", caller=node(world.north)).next_action == "deploy"
    assert message(world, running) == ("pending", "loading the image")
    say(world, running, "starting it", caller=GUEST)
    assert message(world, running) == ("pending", "starting it")
    world.report(f"{running.id}-1", world.north)
    assert message(world, running) == ("ok", "")


def test_it_ends_with_the_task_that_it_is_about(world, running):
    say(world, running, "loading the image")
    world.sign(running, "delete", world.bob, world.carol)
    assert message(world, running) == ("pending", "")
    say(world, running, "waiting for a container that uses it")
    assert message(world, running) == ("pending", "waiting for a container that uses it")
    world.gone(f"{running.id}-1", world.north)
    assert message(world, running) == ("deleted", "")


def test_neither_history_nor_state_change_and_the_same_message_writes_nothing(world, running):
    before = world.get(running)
    say(world, running, "loading the image")
    stored = world.content()
    say(world, running, "  loading the\nimage ")
    assert world.content() == stored
    assert world.get(running) == before
    assert world.polled(world.north, running)


def test_a_long_message_is_cut_and_shown_in_one_line(world, running):
    say(world, running, "loading\x1b[2J " + "x" * 1000)
    _, shown = message(world, running)
    assert (shown[:16], len(shown), shown[-1]) == ("loading\\x1b[2J xx"[:16], 200, "…")


def test_each_node_of_a_network_speaks_for_itself(world):
    one = world.bring("deploy", world.every_kind())
    assert isinstance(world.refused("workload_progress", gwid=f"{one.id}-1", message="x"), InputError)
    say(world, one, "making the tunnel", node_id=world.south.node_id)
    statuses = world.call("reservation_get", reservation_id=one.id, status=True).status.workloads
    assert {each.node_id: each.message for each in statuses if each.workload_id == f"{one.id}-1"} == {
        world.north.node_id: "",
        world.south.node_id: "making the tunnel",
    }


def test_only_the_node_of_a_pending_workload_speaks(world, running):
    gwid = f"{running.id}-1"
    for caller in (node(world.south), user(world.alice)):
        refusal = world.refused("workload_progress", caller=caller, gwid=gwid, message="x")
        assert isinstance(refusal, PermissionDenied)
    assert isinstance(world.refused("workload_progress", gwid=f"{running.id}-9", message="x"), NotFound)
    world.report(gwid, world.north)
    assert isinstance(world.refused("workload_progress", gwid=gwid, message="x"), Conflict)
    waiting = world.bring("pay")
    assert isinstance(world.refused("workload_progress", gwid=f"{waiting.id}-1", message="x"), Conflict)


def test_it_survives_a_restart(tmp_path):
    with World(path=str(tmp_path)) as first:
        running = first.bring("deploy")
        say(first, running, "loading the image")
    with World(path=str(tmp_path)) as second:
        assert message(second, running) == ("pending", "loading the image")


def test_the_bytes_of_a_pull_are_in_the_status_unless_they_are_impossible(world):
    one = world.bring("deploy")
    pull = {"image": "nginx", "done": 1, "total": 70}
    world.call("workload_progress", gwid=f"{one.id}-1", message="any words", pull=pull)
    assert world.status(one).workloads[0].pull == pull
    for wrong in ({"done": 0, "total": 0}, {"done": 71}, {"done": -1}, {"total": "70"}, {"image": 1}):
        assert world.refused("workload_progress", gwid=f"{one.id}-1", message="x", pull=pull | wrong).path == "pull"
