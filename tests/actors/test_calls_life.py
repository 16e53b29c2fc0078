"""The whole life of a reservation through the calls, on each kind of store."""

import msgspec
import pytest
from support.world import World

from workloadmanager.errors import Internal


@pytest.mark.parametrize("kind", ["memory", "lmdb", pytest.param("postgres", marks=pytest.mark.process)])
def test_a_reservation_of_every_kind_lives_from_register_to_deleted(kind, tmp_path, request):
    """Each accepted event is in its history: when, which call, who, from which state to which."""
    address = request.getfixturevalue("new_database")() if kind == "postgres" else ""
    with World(path=":memory:" if kind == "memory" else address or str(tmp_path)) as world:
        one = world.register(world.every_kind())
        world.clock.now += 1
        world.sign(one, "customer", world.alice)
        assert world.sign(one, "provision", world.bob, world.bob).missing == [world.carol.tid, world.dave.tid]
        world.sign(one, "provision", world.carol)
        world.clock.now += 1
        world.sign(one, "farmer", world.frank)
        assert world.polled(world.north, one) == []
        world.sign(one, "farmer", world.grace)
        work = [(machine, each) for machine in (world.north, world.south) for each in world.polled(machine, one)]
        assert [each.workload_id[-1] for _, each in work] == ["1", "3", "2", "1", "4", "5"]
        for machine, each in work:
            world.report(each.workload_id, machine)
        assert world.polled(world.north, one) == []
        world.sign(one, "delete", world.bob, world.dave)
        assert [each.to_delete for each in world.polled(world.north, one)] == [True] * 3
        for machine, each in work[:-1]:
            assert world.gone(each.workload_id, machine).next_action == "delete"
        assert world.report(work[-1][1].workload_id, world.south, "deleted").next_action == "deleted"
        stored, north, south = world.get(one), world.north.node_id, world.south.node_id
        assert len(stored.reservation.results) == 6
        assert world.manager.store.check() == []
    assert [
        (each.epoch - one.epoch, each.call, each.who, each.from_state, each.to_state) for each in stored.history
    ] == [
        (0, "reservation_register", "1", "", "create"),
        (1, "sign_customer", "1", "create", "sign"),
        (1, "sign_provision", "2", "sign", "sign"),
        (1, "sign_provision", "3", "sign", "pay"),
        (2, "sign_farmer", "5", "pay", "pay"),
        (2, "sign_farmer", "6", "pay", "deploy"),
        *[(2, "set_workload_result", who, "deploy", "deploy") for who in (north, south) for _ in range(3)],
        (2, "sign_delete", "2", "deploy", "deploy"),
        (2, "sign_delete", "4", "deploy", "delete"),
        *[(2, "workload_deleted", who, "delete", "delete") for who in (north, north, north, south, south)],
        (2, "set_workload_result", south, "delete", "deleted"),
    ]


def test_a_newer_model_of_a_part_is_taken_up(new_world):
    """Objects are of the type that the schema has now, whichever it was when the host started."""
    one = new_world.register()
    fields = 'workload_id = (I)\nnode_id = (S)\nsize = (I)\ncolour = "blue" (S)'
    new_world.manager.registry.add_text(f"@url = tfgrid.workloads.reservation.volume.1\n{fields}")
    assert new_world.get(one).reservation.data_reservation.volumes[0].colour == "blue"


@pytest.mark.parametrize("reporters", [[], ["node-1", "node-2"]], ids=len)
def test_results_without_their_reporters_can_not_be_read(world, reporters):
    one = world.bring("deploy")
    world.report(f"{one.id}-1", world.north)
    with world.manager.store.read() as reader:
        farmers, placements, _, reservation = msgspec.msgpack.decode(reader.get(one.id).body)
    world.spoil(one, msgspec.msgpack.encode([farmers, placements, reporters, reservation]))
    with pytest.raises(Internal, match="cannot be read: its stored data is damaged"):
        world.state(one)
