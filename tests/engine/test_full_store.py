"""A store that refuses changes, as it is full, still answers every call that only reads."""

import pytest
from support.world import World

from workloadmanager.errors import Unavailable


@pytest.fixture
def full():
    """A world with reservations in several states, whose deadlines pass while its store is full."""
    with World({"map_size": 2**20}) as world:
        made = {state: world.bring(state, world.every_kind()) for state in ("create", "deploy")}
        _fill(world.manager.store)
        world.clock.now += 10_000
        with pytest.raises(Unavailable):
            world.register()
        yield world, made


def _fill(store):
    """Add documents until not even a small one fits."""
    for size in (100_000, 10_000, 1):
        for number in range(10_000):
            try:
                store.write(
                    lambda transaction, size=size, number=number: transaction.put_document(
                        "filling", f"{size} {number}", bytes(size)
                    )
                )
            except Unavailable:
                break
        else:
            raise AssertionError("the store does not get full")


def test_deadlines_that_have_passed_count_for_everybody_who_reads(full):
    world, made = full
    expired, ended = made["create"], made["deploy"]
    assert (world.state(expired), world.state(ended)) == ("invalid", "delete")
    assert [change.call for change in world.get(expired).history] == ["reservation_register", "deadline"]
    for state, one in (("invalid", expired), ("delete", ended)):
        listed = world.call("reservation_list", state=state, order="newest").reservations
        assert [each.id for each in listed] == [one.id]
    assert world.call("reservation_list", state="create,deploy").reservations == []
    assert all(workload.to_delete for workload in world.polled(world.north, ended))
    assert world.polled(world.north, ended)


def test_a_dry_run_stores_nothing_and_needs_no_space_for_it():
    """Also where the server counts the reserved capacity."""
    with World({"map_size": 2**20, "overbooking": "refuse"}) as world:
        world.register()
        _fill(world.manager.store)
        reservation = {"customer_tid": world.alice.tid, "data_reservation": world.order()}
        assert world.call("reservation_register", reservation=reservation, dry_run=True).next_action == "create"


def test_who_has_to_act_and_which_capacity_is_free_are_told_too(full):
    world, made = full
    attention = world.call("reservations_attention")
    assert (attention.counts.invalid, attention.counts.delete) == (1, 1)
    assert [each.reservation_id for each in attention.waiting] == [made["deploy"].id]
    nodes = {node.node_id: node.reserved.hdd + node.reserved.ssd for node in world.call("nodes_find").nodes}
    assert nodes[world.north.node_id] > 0  # of the one that is not deleted yet
