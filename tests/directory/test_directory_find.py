"""Nodes are found by the capacity that is left on them."""

import msgspec
import pytest
from support.world import NOW, OPERATOR

from workloadmanager.bcdb import copy_store, open_store
from workloadmanager.errors import InputError
from workloadmanager.rules import container_resources

AMOUNT = {"cru": 4, "mru": 8, "hru": 1000, "sru": 100}


@pytest.fixture
def world(new_world):
    """A grid of two nodes of known capacity, ``north`` the larger one, and ``named`` that reported none."""
    for machine, amount in ((new_world.north, AMOUNT), (new_world.south, {**AMOUNT, "sru": 50})):
        new_world.call("nodes_update_total_capacity", node_id=machine.node_id, resource=amount)
    return new_world


def found(world, **wanted):
    """The ids of the nodes that are found, in their order."""
    return [node.node_id for node in world.call("nodes_find", **wanted).nodes]


def reserved(world):
    """What is reserved on each node: cores, memory, hard disk and solid-state disk."""
    nodes = world.call("nodes_find").nodes
    return {
        each.node_id: tuple(getattr(each.reserved, name) for name in ("cpu", "memory", "hdd", "ssd")) for each in nodes
    }


def test_the_node_with_most_capacity_left_comes_first_and_one_that_never_told_comes_last(world):
    north, south, named = world.north.node_id, world.south.node_id, world.named.node_id
    assert found(world, ssd=10) == [north, south, named]
    world.register(world.order(volumes=[{"workload_id": 1, "node_id": north, "size": 80, "type": "SSD"}]))
    assert found(world, ssd=10) == [south, north, named]
    assert found(world, ssd=21) == [south, named]
    assert found(world, ssd=10, limit=1) == [south]
    assert found(world, memory=8193) == [named]


def test_a_node_that_reports_its_memory_in_another_unit_hides_no_other_node(world):
    """In KiB, 64 GiB would be more MiB than a number of the schema can be."""
    world.call("nodes_update_total_capacity", node_id=world.south.node_id, resource={**AMOUNT, "mru": 64 * 1024**2})
    south, north, _ = world.call("nodes_find", memory=1).nodes
    assert (south.total.memory, south.free.memory, north.node_id) == (2**31 - 2, 2**31 - 2, world.north.node_id)


def test_a_node_that_was_not_seen_lately_comes_behind_the_others_until_it_polls(world):
    north, south, named = world.north.node_id, world.south.node_id, world.named.node_id
    world.clock.now += 3600
    world.call("nodes_uptime_update", node_id=south, uptime=7)
    assert found(world, ssd=10) == [south, north, named]
    world.call("workloads_list", node_id=north)
    assert found(world, ssd=10) == [north, south, named]
    assert [node.seen for node in world.call("nodes_find", ssd=10).nodes] == [NOW + 3600, NOW + 3600, NOW]


def test_the_server_says_that_a_node_is_offline_twenty_minutes_after_its_last_poll(world):
    world.call("workloads_list", node_id=world.north.node_id)
    for seconds, is_online in ((20 * 60, True), (20 * 60 + 1, False)):
        world.clock.now = NOW + seconds
        (node,) = world.call("nodes_find", node_id=world.north.node_id).nodes
        assert (node.online, node.age) == (is_online, seconds)


def test_nodes_are_found_by_their_features_and_a_few_of_each_farm(world):
    world.call("nodes_offer", node_id=world.named.node_id, kinds=["volume"], features=["options", "change"])
    assert found(world, features=["change"]) == [world.named.node_id]
    north = world.call("nodes_get", node_id=world.north.node_id)
    world.manager.directory.add_node(node_id="unmeasured", farm_id=north.farm_id)
    assert found(world, farm_id=north.farm_id) == [north.node_id, "unmeasured"]
    assert found(world, per_farm=1) == [each for each in found(world) if each != "unmeasured"]


def test_nodes_are_found_by_farm_and_location(world):
    farm = world.manager.directory.get_node(world.south.node_id).farm_id
    entry = {"node_id": world.south.node_id, "farm_id": farm, "location": {"city": "Gent", "country": "BE"}}
    world.call("nodes_add", node=entry)
    for where in ({"country": "be"}, {"city": "GENT"}, {"farm_id": farm}):
        assert found(world, **where) == [world.south.node_id]
    assert found(world, country="NL") == []


def test_each_kind_of_workload_reserves_its_capacity(world):
    world.register(world.every_kind())
    assert reserved(world) == {
        world.north.node_id: (1, 1024, 10, 0),
        world.south.node_id: (1, 2048, 5, 50),
        world.named.node_id: (0, 0, 0, 0),
    }


def container(world, capacity):
    """An order for a container with a capacity."""
    order = world.every_kind()
    order["containers"][0]["capacity"] = capacity
    return order


@pytest.mark.parametrize(
    ("capacity", "resources"), [({}, (1, 1024)), ({"cpu": 2}, (2, 1024)), ({"cpu": 0, "memory": 512}, (1, 512))]
)
def test_a_container_without_capacity_gets_one_core_and_one_gibibyte(world, capacity, resources):
    one = world.register(container(world, capacity))
    assert reserved(world)[world.north.node_id][:2] == resources
    asked = one.data_reservation.containers[0].capacity
    assert tuple(container_resources({"cpu": asked.cpu, "memory": asked.memory}))[:2] == resources


def test_sums_that_an_earlier_version_made_by_other_rules_are_made_again(world):
    """Here it reserved nothing for a container without capacity."""
    one = world.bring("deploy", container(world, {}))
    right = reserved(world)

    def as_before(transaction):
        transaction.put_document("node_reserved", 0, msgspec.msgpack.encode((one.id, 1)))
        transaction.put_document("node_reserved", world.north.node_id, msgspec.msgpack.encode(((0, 0, 10, 0), 0)))

    world.manager.store.write(as_before)
    assert reserved(world) == right
    world.manager.store.write(as_before)
    world.call("sign_delete", caller=OPERATOR, reservation_id=one.id)
    for machine, numbers in ((world.north, (1, 2, 3)), (world.south, (1, 4, 5))):
        for number in numbers:
            world.gone(f"{one.id}-{number}", machine)
    assert set(reserved(world).values()) == {(0, 0, 0, 0)}


def test_a_store_of_an_earlier_version_is_counted_when_somebody_asks(world):
    """It has reservations, and no sums."""
    world.register(world.every_kind())
    world.bring("deleted")
    right = reserved(world)
    with open_store(":memory:") as store:
        copy_store(world.manager.store, store)
        for key in [key for key, _ in _sums(store)]:
            store.write(lambda transaction, key=key: transaction.delete_document("node_reserved", key))
        copy_store(store, world.manager.store, replace=True)
    assert reserved(world) == right
    world.register(world.every_kind())
    assert reserved(world)[world.north.node_id] == (2, 2048, 20, 0)


def test_some_of_very_many_new_reservations_are_added_though_nobody_asks(world):
    """So the first question after a long time does not take too long."""
    for number in (9_999, 10_249):
        assert _sums(world.manager.store) == []
        world.manager.store.write(lambda transaction, number=number: transaction.raise_number("reservation", number))
        world.register(world.order())
    assert _sums(world.manager.store) != []


def test_what_another_version_writes_without_booking_is_noticed(world):
    """A reservation ends, and one is registered, while the sums stay as they are."""
    one = world.register(world.order())
    before = _sums(world.manager.store)
    world.register(world.every_kind())
    world.call("sign_delete", caller=OPERATOR, reservation_id=one.id)
    right = reserved(world)

    def undo(transaction):
        for key, _ in list(transaction.documents("node_reserved")):
            transaction.delete_document("node_reserved", key)
        for key, body in before:
            transaction.put_document("node_reserved", key, body)

    world.manager.store.write(undo)
    assert reserved(world) == right


def test_no_number_is_below_zero(world):
    with pytest.raises(InputError) as caught:
        world.call("nodes_find", ssd=-1, limit=-1)
    assert [problem.path for problem in caught.value.errors] == ["ssd", "limit"]


def _sums(store):
    with store.read() as reader:
        return list(reader.documents("node_reserved"))
