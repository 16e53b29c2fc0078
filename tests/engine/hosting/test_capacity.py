"""What reservations keep on their nodes, and what no node has capacity for."""

from collections.abc import Iterator
from typing import Any

import msgpack
import pytest
from support.world import OPERATOR, World

from workloadmanager.errors import InputError


@pytest.fixture
def world() -> Iterator[World]:
    """A grid that refuses what does not fit; its node ``north`` has 100 GiB of each disk, 4 cores and 8 GiB."""
    world = World({"overbooking": "refuse"})
    amount = {"cru": 4, "mru": 8, "hru": 100, "sru": 100}
    world.call("nodes_update_total_capacity", node_id=world.north.node_id, resource=amount)
    yield world
    world.manager.stop()


def disks(world: World, *sizes: int, kind: str = "HDD") -> dict[str, Any]:
    """An order of volumes on the node ``north``."""
    node_id = world.north.node_id
    volumes = [{"workload_id": n, "node_id": node_id, "size": size, "type": kind} for n, size in enumerate(sizes, 1)]
    return world.order(volumes=volumes)


def reserved_hdd(world: World) -> int:
    """The GiB of hard disk that reservations hold on the node ``north``."""
    nodes = world.call("nodes_find").nodes
    return next(node.reserved.hdd for node in nodes if node.node_id == world.north.node_id)


def refused(world: World, data: dict[str, Any]) -> dict[str, str]:
    """The messages of a refusal by their paths."""
    with pytest.raises(InputError) as caught:
        world.register(data)
    return {problem.path: problem.message for problem in caught.value.errors}


def test_workloads_that_fit_alone_but_not_together_are_refused(world: World) -> None:
    found = refused(world, disks(world, 60, 60))
    assert found == {
        "data_reservation.volumes[1].size": (
            "needs 120 GiB of hard disk with the workloads before it, but its node has 100 GiB of hard disk"
        )
    }


def test_a_machine_needs_what_its_size_stands_for(world: World) -> None:
    machine = {"workload_id": 1, "node_id": world.north.node_id, "size": 3, "network_id": "net"}
    found = refused(world, world.order(volumes=[], kubernetes=[machine]))
    expected = "needs 150 GiB of solid-state disk, but its node has 100 GiB of solid-state disk"
    assert found["data_reservation.kubernetes[0].size"] == expected
    large = {"cru": 9, "mru": 8, "hru": 0, "sru": 999}
    world.call("nodes_update_total_capacity", node_id=world.north.node_id, resource=large)
    found = refused(world, world.order(volumes=[], kubernetes=[{**machine, "size": 5}]))
    expected = "needs 10240 MiB of memory, but its node has 8192 MiB of memory"
    assert found["data_reservation.kubernetes[0].size"] == expected


def test_a_container_needs_the_capacity_that_it_names(world: World) -> None:
    data = world.every_kind()
    data["containers"][0]["capacity"] = {"cpu": 5, "memory": 8193}
    assert refused(world, data) == {
        "data_reservation.containers[0].capacity.cpu": "needs 5 cores, but its node has 4 cores",
        "data_reservation.containers[0].capacity.memory": (
            "needs 8193 MiB of memory, but its node has 8192 MiB of memory"
        ),
    }
    data["containers"][0]["capacity"] = {"cpu": 4, "memory": 8192}
    world.register(data)
    data["containers"][0]["capacity"] = {}  # it gets one core and 1 GiB
    assert refused(world, data)["data_reservation.containers[0].capacity.cpu"].startswith(
        "needs 1 core, but its node has 0 cores free"
    )


def test_what_does_not_fit_beside_others_is_refused_with_what_is_free_and_the_next_step(world: World) -> None:
    world.register(disks(world, 70))
    found = refused(world, disks(world, 20, 20))
    ((path, message),) = found.items()
    assert (path, message.startswith("needs 40 GiB")) == ("data_reservation.volumes[1].size", True)
    assert message.endswith("30 GiB of hard disk free; find another one: workloadmanager node find --hdd 40GiB")
    order = {"customer_tid": world.alice.tid, "data_reservation": disks(world, 31)}
    with pytest.raises(InputError, match="30 GiB of hard disk free"):
        world.call("reservation_register", reservation=order, dry_run=True)
    world.register(disks(world, 30))
    world.call("nodes_update_total_capacity", node_id=world.north.node_id, resource={"hru": 50})  # a disk is gone
    assert "its node has 0 GiB of hard disk free" in refused(world, disks(world, 1))["data_reservation.volumes[0].size"]


@pytest.mark.parametrize("state", ["invalid", "deleted"])
def test_a_reservation_that_is_over_keeps_no_capacity(world: World, state: str) -> None:
    world.bring(state, disks(world, 100))
    world.call("reservation_list")
    assert reserved_hdd(world) == 0
    world.register(disks(world, 100))


def test_a_deletion_frees_capacity_that_was_counted(world: World) -> None:
    one = world.register(disks(world, 100))
    assert reserved_hdd(world) == 100
    world.call("sign_delete", caller=OPERATOR, reservation_id=one.id)
    assert reserved_hdd(world) == 0
    world.register(disks(world, 100))


def test_a_workload_that_failed_keeps_its_capacity_as_it_can_be_retried(world: World) -> None:
    one = world.bring("deploy", disks(world, 60, 40))
    world.call("nodes_find")  # it is in the sums from now on
    world.report(f"{one.id}-1", world.north, "error")
    assert list(refused(world, disks(world, 1))) == ["data_reservation.volumes[0].size"]


def test_an_archive_has_no_outdated_sums_for_earlier_versions_to_read(new_world: World) -> None:
    """They keep theirs in another collection, and make them again if it is empty."""
    one = new_world.bring("deploy", disks(new_world, 60))
    new_world.manager.store.write(lambda store: store.put_document("reserved_room", 0, msgpack.packb((one.id, 0, 2))))
    new_world.call("nodes_find")
    with new_world.manager.store.read() as reader:
        assert not list(reader.documents("reserved_room"))


def test_a_node_that_did_not_tell_what_it_has_refuses_nothing(world: World) -> None:
    volume = {"workload_id": 1, "node_id": world.south.node_id, "size": 1024 * 1024}
    world.register(world.order(volumes=[volume]))
    world.register(world.order(volumes=[volume]))
    found = refused(world, world.order(volumes=[{**volume, "size": 1024 * 1024 + 1}]))
    assert found == {"data_reservation.volumes[0].size": "is 1048577; the largest is 1048576"}


def test_overbooking_is_allowed_by_default() -> None:
    world = World()
    amount = {"cru": 4, "mru": 8, "hru": 100, "sru": 100}
    world.call("nodes_update_total_capacity", node_id=world.north.node_id, resource=amount)
    world.register(disks(world, 100))
    world.register(disks(world, 100))
    assert reserved_hdd(world) == 200
    world.manager.stop()


def test_only_a_result_that_deletes_changes_the_reserved_capacity(world: World) -> None:
    one = world.bring("deploy", disks(world, 10, 20))
    with world.manager.store.read() as reader:
        version = reader.version("node_reserved")
    world.report(f"{one.id}-1", world.north)
    world.report(f"{one.id}-2", world.north, "error")
    with world.manager.store.read() as reader:
        assert reader.version("node_reserved") == version
    world.sign(one, "delete", world.bob, world.carol)
    assert reserved_hdd(world) == 30
    world.report(f"{one.id}-1", world.north, "deleted")
    assert reserved_hdd(world) == 20
