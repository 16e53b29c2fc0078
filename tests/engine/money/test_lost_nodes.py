"""Nodes whose machine is gone: what ends, what is paid back, and what happens if they poll again."""

import pytest
from support.world import OPERATOR, World, user

import workloadmanager
from workloadmanager.errors import Conflict, NotFound

DAY = 86400


@pytest.fixture
def on_both(new_world):
    """The data of an order with a disk at each of two farmers."""

    def order():
        nodes = enumerate((new_world.north, new_world.south), 1)
        return new_world.order(
            volumes=[{"workload_id": one, "node_id": each.node_id, "size": 10} for one, each in nodes]
        )

    return order


def lose(new_world, machine, caller=None):
    """Let its farmer mark a node as lost."""
    new_world.call("nodes_remove", caller=caller or user(new_world.frank), node_id=machine.node_id, lost=True)


def lost(new_world, reservation):
    """How its workloads are, and who has to return which payments."""
    status = new_world.status(reservation)
    return [each.status for each in status.workloads], [(each.farmer_tid, each.number) for each in status.refunds]


def test_reservations_that_wait_for_a_lost_node_become_invalid_and_payments_are_named(new_world, on_both):
    waiting, paid = new_world.register(on_both()), new_world.bring("pay", on_both())
    new_world.sign(paid, "farmer", new_world.grace)
    other = new_world.register(
        new_world.order(volumes=[{"workload_id": 1, "node_id": new_world.south.node_id, "size": 1}])
    )
    lose(new_world, new_world.north)
    assert [new_world.state(each) for each in (waiting, paid, other)] == ["invalid", "invalid", "create"]
    assert new_world.status(waiting).summary == f"was not deployed, as node {new_world.north.node_id} was given up"
    assert lost(new_world, paid) == (["lost", "deleted"], [(new_world.grace.tid, 0)])
    with pytest.raises(NotFound):
        new_world.call("nodes_get", node_id=new_world.north.node_id)


def test_giving_up_a_node_deletes_nothing_until_the_customer_has_the_money_back(new_world, on_both):
    running = new_world.bring("deploy", on_both())
    lose(new_world, new_world.north)
    assert (new_world.state(running), lost(new_world, running)) == (
        "deploy",
        (["lost", "pending"], [(new_world.frank.tid, 0)]),
    )
    assert [each.to_delete for each in new_world.polled(new_world.south, running)] == [False]
    new_world.call("payment_returned", reservation_id=running.id, tid=new_world.frank.tid)
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    assert new_world.gone(f"{running.id}-2", new_world.south).next_action == "deleted"


def test_what_a_lost_node_ran_is_over_at_its_end_though_nobody_reports_it(new_world):
    """The money is still named, and the node deletes it if it ever polls again."""
    running = new_world.bring("deploy")
    new_world.report(f"{running.id}-1", new_world.north)
    lose(new_world, new_world.north)
    new_world.clock.now = running.data_reservation.expiration_reservation
    assert (new_world.state(running), lost(new_world, running)) == ("deleted", (["lost"], [(new_world.frank.tid, 0)]))
    assert [each.to_delete for each in new_world.polled(new_world.north, running)] == [True]
    new_world.gone(f"{running.id}-1", new_world.north)
    assert new_world.polled(new_world.north, running) == []


def test_the_payment_of_added_time_at_a_lost_node_is_named_too(new_world):
    """That of the order is not, if its time is over."""
    running = new_world.bring("deploy")
    end = running.data_reservation.expiration_reservation
    new_world.extend(running, end + DAY, new_world.frank)
    new_world.clock.now = end + 1
    lose(new_world, new_world.north)
    assert lost(new_world, running) == (["lost"], [(new_world.frank.tid, 1)])


def test_a_reservation_that_waits_only_for_a_lost_node_is_deleted(new_world):
    deleting = new_world.bring("delete")
    lose(new_world, new_world.north, OPERATOR)
    assert new_world.state(deleting) == "deleted"


def test_a_lost_node_that_polls_again_goes_on(new_world):
    """Many reservations are changed in several parts."""
    running = [new_world.register(new_world.order(signing_request_provision={})) for _ in range(70)]
    for each in running:
        new_world.sign(each, "customer", new_world.alice)
        new_world.sign(each, "farmer", new_world.frank)
    new_world.polled(new_world.north, running[0])
    lose(new_world, new_world.north)
    assert {str(lost(new_world, each)) for each in running} == {str((["lost"], [(new_world.frank.tid, 0)]))}
    assert new_world.polled(new_world.north, running[0])
    assert {str(lost(new_world, each)) for each in running} == {str((["pending"], []))}
    assert new_world.get(running[0]).history[-1].who == new_world.north.node_id


def test_a_node_can_come_back_after_a_restart_of_the_server(tmp_path):
    settings = {"path": str(tmp_path / "store")}
    with World(**settings) as own:
        running = own.bring("deploy")
        lose(own, own.north)
    with World(**settings) as own:  # the node has added itself again
        assert lost(own, running)[0] == ["lost"]
        assert own.polled(own.north, running)
        assert lost(own, running) == (["pending"], [])


def test_who_cannot_remove_a_node_is_told_the_ways_out(new_world):
    one = new_world.bring("deploy")
    with pytest.raises(Conflict, match=f"reservation delete {one.id}; .*: workloadmanager node remove .* --lost$"):
        new_world.call("nodes_remove", node_id=new_world.north.node_id)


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


def test_a_node_that_is_lost_before_it_has_carried_out_the_deletion_owes_the_rest(new_world, on_both):
    deleting = new_world.bring("deploy", on_both())
    new_world.sign(deleting, "delete", new_world.bob, new_world.carol)
    new_world.clock.now += 1
    lose(new_world, new_world.north)
    status = new_world.status(deleting)
    assert [workload.status for workload in status.workloads] == ["lost", "pending"]
    assert [refund.farmer_tid for refund in status.refunds] == [new_world.frank.tid]


def test_money_that_is_back_for_a_reservation_that_never_ran_leaves_nodes_in_peace(new_world):
    waiting = new_world.bring("pay")
    lose(new_world, new_world.north)
    new_world.sign(waiting, "farmer", new_world.frank)
    new_world.call("payment_returned", reservation_id=waiting.id, tid=new_world.frank.tid)
    with new_world.manager.store.read() as reader:
        assert list(reader.pending(new_world.north.node_id)) == []


def test_other_nodes_of_a_farmer_with_a_lost_one_go_on(new_world):
    """Also when the money is back, and with an extension, which is paid for them alone."""
    west = new_world.machine("west", new_world.frank)
    nodes = enumerate((new_world.north, west), 1)
    volumes = [{"workload_id": number, "node_id": each.node_id, "size": 10} for number, each in nodes]
    running = new_world.bring("deploy", new_world.order(volumes=volumes))
    lose(new_world, new_world.north)
    new_world.call("payment_returned", reservation_id=running.id, tid=new_world.frank.tid)
    assert [each.to_delete for each in new_world.polled(west, running)] == [False]
    until = running.data_reservation.expiration_reservation + DAY
    new_world.extend(running, until, new_world.frank)
    assert lost(new_world, running) == (["lost", "pending"], [])
    new_world.clock.now = until - 1
    assert [each.to_delete for each in new_world.polled(west, running)] == [False]
    assert [each.to_delete for each in new_world.polled(new_world.north, running)] == [True]


def test_a_farmer_whose_nodes_are_all_lost_is_not_asked_for_an_extension(new_world, on_both):
    running = new_world.bring("deploy", on_both())
    lose(new_world, new_world.north)
    new_world.extend(running, running.data_reservation.expiration_reservation + DAY)
    asked = [each.who for each in new_world.status(running).tasks if each.does == "sign_extend_paid"]
    assert asked == [str(new_world.grace.tid)]
