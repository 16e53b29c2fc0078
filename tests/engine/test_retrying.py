"""Failed workloads that are tried again: their nodes delete what is left, then run them anew."""

import pytest
from support.world import GUEST, node, user

from workloadmanager.errors import Conflict, PermissionDenied


@pytest.fixture
def order(new_world):
    """A running reservation of every kind."""
    one = new_world.bring("deploy", new_world.every_kind())
    for machine in (new_world.north, new_world.south):
        for each in new_world.polled(machine, one):
            new_world.report(each.workload_id, machine)
    return one


def node_tasks(new_world, machine, reservation):
    """What a node has to do, by the number of the workload."""
    polled = new_world.polled(machine, reservation)
    return [(each.workload_id.partition("-")[2], "delete" if each.to_delete else "run") for each in polled]


def statuses(new_world, reservation):
    return {each.workload_id.partition("-")[2]: each.status for each in new_world.status(reservation).workloads}


def test_a_failed_container_is_deleted_and_runs_again(new_world, order):
    gwid = f"{order.id}-2"
    new_world.report(gwid, new_world.north, "error", message="no such image")
    new_world.call("workload_retry", gwid=gwid)
    assert node_tasks(new_world, new_world.north, order) == [("2", "delete")]
    new_world.gone(gwid, new_world.north)
    assert node_tasks(new_world, new_world.north, order) == [("2", "run")]
    assert statuses(new_world, order)["2"] == "pending"
    new_world.report(gwid, new_world.north)
    assert set(statuses(new_world, order).values()) == {"ok"}


def test_a_failed_volume_needs_a_word_and_takes_its_container_along(new_world, order):
    gwid = f"{order.id}-3"
    new_world.report(gwid, new_world.north, "error")
    with pytest.raises(Conflict, match="can have data") as refusal:
        new_world.call("workload_retry", gwid=gwid)
    assert refusal.value.next_step == f"workload retry {gwid} --delete-data"
    new_world.call("workload_retry", gwid=gwid, delete_data=True)
    assert node_tasks(new_world, new_world.north, order) == [("2", "delete"), ("3", "delete")]


def test_asking_twice_is_asking_once(new_world, order):
    gwid = f"{order.id}-2"
    new_world.report(gwid, new_world.north, "error")
    new_world.call("workload_retry", gwid=gwid)
    before = new_world.get(order)
    new_world.call("workload_retry", gwid=gwid)
    assert new_world.get(order) == before


def test_what_runs_cannot_be_retried(new_world, order):
    with pytest.raises(Conflict, match="has no failed workload"):
        new_world.call("workload_retry", gwid=f"{order.id}-2")


def test_only_the_customer_and_the_operator_can_ask(new_world, order):
    gwid = f"{order.id}-2"
    new_world.report(gwid, new_world.north, "error")
    for caller in (GUEST, node(new_world.north), user(new_world.bob)):
        with pytest.raises(PermissionDenied, match="only the customer"):
            new_world.call("workload_retry", caller=caller, gwid=gwid)
    new_world.call("workload_retry", caller=user(new_world.alice), gwid=gwid)


def test_a_node_that_deletes_what_should_run_makes_it_an_error(new_world, order):
    """Then it can be tried again."""
    with pytest.raises(Conflict):  # as its report is not signed
        new_world.gone(f"{order.id}-2", new_world.north)
    new_world.report(f"{order.id}-2", new_world.north, "deleted")
    assert statuses(new_world, order)["2"] == "error"
    new_world.call("workload_retry", gwid=f"{order.id}-2")
    assert node_tasks(new_world, new_world.north, order) == [("2", "delete")]


def test_who_retried_has_nothing_to_look_at(new_world, order):
    new_world.report(f"{order.id}-2", new_world.north, "error")
    assert "look" in [task.does for task in new_world.status(order).tasks]
    new_world.call("workload_retry", gwid=f"{order.id}-2")
    assert [task.does for task in new_world.status(order).tasks] == ["workload_deleted"]


def test_a_network_that_fails_on_one_node_after_another_is_retried_on_both(new_world, order):
    gwid = f"{order.id}-1"
    for machine in (new_world.north, new_world.south):
        new_world.report(gwid, machine, "error")
        new_world.call("workload_retry", gwid=gwid)
        assert ("1", "delete") in node_tasks(new_world, machine, order)


def test_what_ended_while_it_was_retried_does_not_run_again(new_world, order):
    """The other farmer's part goes on."""
    until = order.data_reservation.expiration_reservation + 86400
    new_world.report(f"{order.id}-2", new_world.north, "error")
    new_world.call("workload_retry", gwid=f"{order.id}-2")
    new_world.extend(order, until, new_world.grace)
    new_world.answer("decline", order, new_world.frank)
    new_world.clock.now = until - 1
    assert ("2", "delete") in node_tasks(new_world, new_world.north, order)
    new_world.gone(f"{order.id}-2", new_world.north)
    assert statuses(new_world, order)["2"] == "deleted"


def test_the_history_names_who_retried(new_world, order):
    new_world.report(f"{order.id}-2", new_world.north, "error")
    new_world.call("workload_retry", caller=user(new_world.alice), gwid=f"{order.id}-2")
    assert new_world.get(order).history[-1].who == str(new_world.alice.tid)
