"""Placement asks for a few nodes of each farm first."""

from workloadmanager.signing import Key

from .conftest import HEAD, NODE


def test_the_only_node_that_runs_containers_is_found_behind_many_emptier_ones(grid):
    for number in range(70):
        grid.add_node(Key(number.to_bytes(32)), f"disk-{number}", cores=64, kinds=["volume"])
    grid.register(HEAD + "volumes: [{size: 9, node_id: north, type: SSD}]")
    assert NODE.node_id not in [node.node_id for node in grid.manager.nodes_find(per_farm=64).nodes]
    assert grid.container("").data.containers[0].node_id == NODE.node_id
