"""Nodes whose machine is gone: what ends, what is paid back, and what happens if they poll again."""

import pytest
from world import OPERATOR, World, user

import workloadmanager
from workloadmanager.errors import Conflict, NotFound

DAY = 86400


@pytest.fixture
def on_both(own):
    """The data of an order with a disk at each of two farmers."""

    def order():
        nodes = enumerate((own.north, own.south), 1)
        return own.order(volumes=[{"workload_id": one, "node_id": each.node_id, "size": 10} for one, each in nodes])

    return order


def lose(own, machine, caller=None):
    """Let its farmer give up a node."""
    own.call("nodes_remove", caller=caller or user(own.frank), node_id=machine.node_id, lost=True)


def lost(own, reservation):
    """How its workloads are, and who has to return which payments."""
    status = own.status(reservation)
    return [each.status for each in status.workloads], [(each.farmer_tid, each.number) for each in status.refunds]


def test_orders_that_wait_for_a_lost_node_become_invalid_and_payments_are_named(own, on_both):
    waiting, paid = own.register(on_both()), own.bring("pay", on_both())
    own.sign(paid, "farmer", own.grace)
    other = own.register(own.order(volumes=[{"workload_id": 1, "node_id": own.south.node_id, "size": 1}]))
    lose(own, own.north)
    assert [own.state(each) for each in (waiting, paid, other)] == ["invalid", "invalid", "create"]
    assert own.status(waiting).summary == f"was not deployed, as node {own.north.node_id} was given up"
    assert lost(own, paid) == (["lost", "deleted"], [(own.grace.tid, 0)])
    with pytest.raises(NotFound):
        own.call("nodes_get", node_id=own.north.node_id)


def test_giving_up_a_node_deletes_nothing_until_the_customer_has_the_money_back(own, on_both):
    running = own.bring("deploy", on_both())
    lose(own, own.north)
    assert (own.state(running), lost(own, running)) == ("deploy", (["lost", "pending"], [(own.frank.tid, 0)]))
    assert [each.to_delete for each in own.polled(own.south, running)] == [False]
    own.call("payment_returned", reservation_id=running.id, tid=own.frank.tid)
    own.sign(running, "delete", own.bob, own.carol)
    assert own.gone(f"{running.id}-2", own.south).next_action == "deleted"


def test_what_a_lost_node_ran_is_over_at_its_end_though_nobody_reports_it(own):
    """The money is still named, and the node deletes it if it ever polls again."""
    running = own.bring("deploy")
    own.report(f"{running.id}-1", own.north)
    lose(own, own.north)
    own.clock.now = running.data_reservation.expiration_reservation
    assert (own.state(running), lost(own, running)) == ("deleted", (["lost"], [(own.frank.tid, 0)]))
    assert [each.to_delete for each in own.polled(own.north, running)] == [True]
    own.gone(f"{running.id}-1", own.north)
    assert own.polled(own.north, running) == []


def test_the_payment_of_added_time_at_a_lost_node_is_named_too(own):
    """That of the order is not, if its time is over."""
    running = own.bring("deploy")
    end = running.data_reservation.expiration_reservation
    own.extend(running, end + DAY, own.frank)
    own.clock.now = end + 1
    lose(own, own.north)
    assert lost(own, running) == (["lost"], [(own.frank.tid, 1)])


def test_a_reservation_that_waits_only_for_a_lost_node_is_deleted(own):
    deleting = own.bring("delete")
    lose(own, own.north, OPERATOR)
    assert own.state(deleting) == "deleted"


def test_a_lost_node_that_polls_again_goes_on(own):
    """Many reservations are changed in several parts."""
    running = [own.register(own.order(signing_request_provision={})) for _ in range(70)]
    for each in running:
        own.sign(each, "customer", own.alice)
        own.sign(each, "farmer", own.frank)
    own.polled(own.north, running[0])
    lose(own, own.north)
    assert {str(lost(own, each)) for each in running} == {str((["lost"], [(own.frank.tid, 0)]))}
    assert own.polled(own.north, running[0])
    assert {str(lost(own, each)) for each in running} == {str((["pending"], []))}
    assert own.get(running[0]).history[-1].who == own.north.node_id


def test_a_node_can_come_back_after_a_restart_of_the_server(tmp_path):
    settings = {"path": str(tmp_path / "store")}
    with World(**settings) as own:
        running = own.bring("deploy")
        lose(own, own.north)
    with World(**settings) as own:  # the node has added itself again
        assert lost(own, running)[0] == ["lost"]
        assert own.polled(own.north, running)
        assert lost(own, running) == (["pending"], [])


def test_who_cannot_remove_a_node_is_told_the_ways_out(own):
    one = own.bring("deploy")
    with pytest.raises(Conflict, match=f"reservation delete {one.id}; .*: workloadmanager node remove .* --lost$"):
        own.call("nodes_remove", node_id=own.north.node_id)


def test_the_last_poll_of_a_node_is_known_after_a_restart(tmp_path):
    own = World(path=str(tmp_path / "store"))
    own.clock.now += 2 * DAY
    own.call("workloads_list", node_id=own.named.node_id)
    polled_at = own.clock.now
    own.manager.stop()
    own.clock.now += 2 * DAY
    with workloadmanager.start(own.path, clock=own.clock, packages=None) as manager:
        seen = {each.node_id: each.seen for each in manager.nodes_find().nodes}
    assert (seen[own.named.node_id], seen[own.north.node_id]) == (polled_at, polled_at - 2 * DAY)


def test_a_node_that_is_lost_after_the_deletion_was_signed_owes_nothing(own, on_both):
    deleting = own.bring("deploy", on_both())
    own.sign(deleting, "delete", own.bob, own.carol)
    own.clock.now += 1
    lose(own, own.north)
    assert lost(own, deleting) == (["lost", "pending"], [])


def test_money_that_is_back_for_an_order_that_never_ran_leaves_nodes_in_peace(own):
    waiting = own.bring("pay")
    lose(own, own.north)
    own.sign(waiting, "farmer", own.frank)
    own.call("payment_returned", reservation_id=waiting.id, tid=own.frank.tid)
    with own.manager.store.read() as reader:
        assert list(reader.pending(own.north.node_id)) == []


def test_other_nodes_of_a_farmer_with_a_lost_one_go_on(own):
    """Also when the money is back, and with a later end, which is paid for them alone."""
    west = own.machine("west", own.frank)
    nodes = enumerate((own.north, west), 1)
    volumes = [{"workload_id": number, "node_id": each.node_id, "size": 10} for number, each in nodes]
    running = own.bring("deploy", own.order(volumes=volumes))
    lose(own, own.north)
    own.call("payment_returned", reservation_id=running.id, tid=own.frank.tid)
    assert [each.to_delete for each in own.polled(west, running)] == [False]
    until = running.data_reservation.expiration_reservation + DAY
    own.extend(running, until, own.frank)
    assert lost(own, running) == (["lost", "pending"], [])
    own.clock.now = until - 1
    assert [each.to_delete for each in own.polled(west, running)] == [False]
    assert [each.to_delete for each in own.polled(own.north, running)] == [True]


def test_a_farmer_whose_nodes_are_all_lost_is_not_asked_for_a_later_end(own, on_both):
    running = own.bring("deploy", on_both())
    lose(own, own.north)
    own.extend(running, running.data_reservation.expiration_reservation + DAY)
    asked = [each.who for each in own.status(running).tasks if each.does == "sign_extend_paid"]
    assert asked == [str(own.grace.tid)]
