"""Placement asks for a few nodes of each farm first."""

from support.steps.managers import Between

from workloadmanager.errors import InputError
from workloadmanager.signing import Key

from .conftest import HEAD, NODE


def test_the_only_node_that_runs_containers_is_found_behind_many_emptier_ones(grid):
    for number in range(70):
        grid.add_node(Key(number.to_bytes(32)), f"disk-{number}", cores=64, kinds=["volume"])
    grid.register(HEAD + "volumes: [{size: 9, node_id: north, type: SSD}]")
    assert NODE.node_id not in [node.node_id for node in grid.manager.nodes_find(per_farm=64).nodes]
    assert grid.container("").data.containers[0].node_id == NODE.node_id


def test_a_server_that_cannot_shorten_its_list_is_asked_for_all_nodes(grid):
    class Older(Between):
        def nodes_find(self, *, per_farm=0, **arguments):
            if per_farm:
                raise InputError("is not an argument of nodes_find", path="per_farm")
            return self._manager.nodes_find(**arguments)

    grid.manager = Older(grid.manager)
    assert grid.container("").data.containers[0].node_id == NODE.node_id
