"""The kind of disk that a draft orders."""

import pytest

from workloadmanager.drafts import ContainerRequirements, Requirements, draft_of, farms_with_capacity
from workloadmanager.errors import Unavailable

from .conftest import HEAD, NODE, OTHER


@pytest.mark.parametrize(("disks", "kind"), [({"hru": 50}, "HDD"), ({"sru": 50}, "SSD"), ({"hru": 9, "sru": 9}, "SSD")])
def test_volumes_are_on_ssd_unless_the_node_has_none(new_world, disks, kind):
    for machine in (new_world.north, new_world.south, new_world.named):
        new_world.call("nodes_update_total_capacity", node_id=machine.node_id, resource={"cru": 1, "mru": 1, **disks})
    data = draft_of(new_world.manager, new_world.alice.tid, Requirements(disks=[2], zdbs=[3])).data
    assert (data["volumes"][0]["type"], data["zdbs"][0]["disk_type"]) == (kind, kind.lower())


@pytest.fixture
def mixed(grid):
    """A grid whose node has a small SSD beside large hard disks."""
    resource = {"cru": 8, "mru": 32, "hru": 4000, "sru": 50}
    grid.manager.nodes_update_total_capacity(node_id=NODE.node_id, resource=resource)
    return grid


@pytest.mark.parametrize("nodes", [[], ["north"]])
def test_what_the_ssd_has_no_space_for_is_on_the_hard_disk_with_a_remark(mixed, nodes):
    shop = ContainerRequirements(image="docker://docker.io/library/nginx:1", mounts=[(10, "/db"), (500, "/archive")])
    draft = draft_of(mixed.manager, 1, Requirements(containers=[shop], disks=[30, 30], zdbs=[600], nodes=nodes))
    assert [each["type"] for each in draft.data["volumes"]] == ["SSD", "HDD", "SSD", "HDD"]
    assert draft.data["zdbs"][0]["disk_type"] == "hdd"
    assert draft.remarks[0] == "500 GiB are on a hard disk, as the SSD of north lacks the capacity for them."


def test_a_node_with_capacity_on_ssd_comes_first(mixed):
    mixed.add_node(OTHER, "south", ssd=501)
    (volume,) = draft_of(mixed.manager, 1, Requirements(disks=[500])).data["volumes"]
    assert (volume["node_id"], volume["type"]) == (OTHER.node_id, "SSD")


def test_the_capacity_for_a_price_has_the_kind_of_disk_that_is_ordered(mixed):
    ((_, capacity),) = farms_with_capacity(mixed.manager, Requirements(disks=[500]))[1]
    assert (capacity.hdd, capacity.ssd) == (500, 0)


def test_a_file_gets_hard_disks_too_and_keeps_the_types_that_it_names(mixed):
    text = f"{HEAD}volumes: [{{size: 10}}, {{size: 500}}, {{size: 900, type: HDD}}, {{size: 5, type: HDD}}]"
    assert [str(each.type) for each in mixed.register(text).data.volumes] == ["SSD", "HDD", "HDD", "HDD"]
    with pytest.raises(Unavailable, match="40 GiB of SSD or 2595 GiB of hard disk"):
        mixed.register(f"{HEAD}volumes: [{{size: 500, type: SSD}}]")
