"""What the calls come to as they are made: counts, seconds, refusals and polls."""

import pytest
from support.world import HOST, OPERATOR, user

from workloadmanager.actors import Request
from workloadmanager.engine import RateLimit
from workloadmanager.engine.runtime._metrics import PollTimes
from workloadmanager.errors import NotFound
from workloadmanager.host.own_calls import CALLS


@pytest.fixture
def context(world):
    """What actors are given, with meters that have counted nothing yet."""
    return world.context()


def ask(context, name, caller=HOST, **arguments):
    """Start the actor of a call, make one call, and stop it."""
    actor = CALLS[name].start(context)
    try:
        return actor.ask(Request(arguments, caller))
    finally:
        actor.stop()


def test_each_call_is_counted_with_its_seconds_also_when_it_is_refused(world, context):
    """Changes are counted until they are stored, by whichever actor: a count never falls while the process runs."""
    order = {"customer_tid": world.alice.tid, "data_reservation": world.order()}
    made = [ask(context, "reservation_register", reservation=order).id for _ in range(2)]
    ask(context, "reservation_get", reservation_id=made[0])
    with pytest.raises(NotFound):
        ask(context, "reservation_get", reservation_id=10**9)
    get, register = (context.meters.of(f"reservation_{name}") for name in ("get", "register"))
    assert (sum(get.handled.counts), sum(get.stored.counts), sum(register.stored.counts)) == (2, 0, 2)
    assert 0 < get.handled.total < 60
    assert {kind: number for kind, number in get.refused.items() if number} == {"not_found": 1}


def test_polls_are_remembered_by_node(world, context):
    """A list of all nodes' workloads is no poll, and neither is a look by the operator or a user."""
    for caller, node_id in (*((HOST, name) for name in ("", "a", "b", "a")), (OPERATOR, "c"), (user(world.bob), "d")):
        ask(context, "workloads_list", caller, node_id=node_id)
    silences = context.meters.polls.seconds_since_poll()
    assert sorted(node_id for _, node_id in silences) == ["a", "b"]
    assert all(0 <= seconds < 60 for seconds, _ in silences)


def test_polls_of_nodes_without_end_are_bounded():
    """After a day of silence, a node makes room for another."""
    polls = PollTimes(limit=2)
    for name in ("a", "d" * 10_000, "b", "c"):
        polls.note(name)
    assert ({node_id for _, node_id in polls.seconds_since_poll()}, polls.left_out) == ({"a", "b"}, 2)
    polls.seen["a"] -= 86_401
    assert {node_id for _, node_id in polls.seconds_since_poll()} == {"b"}
    polls.note("c")
    assert {node_id for _, node_id in polls.seconds_since_poll()} == {"b", "c"}


def test_a_poll_is_stored_at_first_and_then_every_ten_minutes():
    now = iter([0, 1, 599, 600, 601, 602])
    polls = PollTimes(clock=lambda: next(now))
    assert [polls.note("a") for _ in range(5)] == [True, False, False, True, False]
    polls.forget("a")
    assert polls.note("a")


def test_a_message_that_comes_often_is_logged_once_in_a_while():
    now = iter([0.0, 1.0, 9.9, 10.0, 11.0])
    limit = RateLimit(10, lambda: next(now))
    assert [limit.take() for _ in range(5)] == [0, None, None, 2, None]
