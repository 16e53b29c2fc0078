"""How many farms and nodes one user can have."""

import pytest
from support.world import GUEST, HOST, OPERATOR, World, user

from workloadmanager.actors import Caller, Role


@pytest.fixture
def new_world():
    """Grace has one farm, number 2, with one node. She can have two farms and three nodes."""
    with World(settings={"maximum_farms": 2, "maximum_nodes": 3}) as world:
        yield world
        assert world.manager.store.check() == []


def farm(world, name):
    return {"name": name, "threebot_id": world.grace.tid}


def adding(node_id, caller=None, farm_id=2, **fields):
    """The arguments with which somebody adds a node; by default, the node itself."""
    entry = {"node_id": node_id, "farm_id": farm_id, **fields}
    return {"caller": caller or Caller(Role.node, node_id=node_id), "node": entry}


def test_a_user_has_a_limited_number_of_farms_and_can_still_change_them(new_world):
    grace = user(new_world.grace)
    farm_id = new_world.call("farms_register", caller=grace, farm=farm(new_world, "second")).farm_id
    for caller in (grace, GUEST):
        error = new_world.refused("farms_register", caller=caller, farm=farm(new_world, "third"))
        assert (error.kind, error.path) == ("conflict", "farm.threebot_id")
    new_world.call("farms_register", caller=grace, farm=farm(new_world, "second"))
    new_world.call("farms_register", caller=user(new_world.bob), farm={"name": "his", "threebot_id": new_world.bob.tid})
    new_world.call("farms_remove", caller=grace, farm_id=farm_id)
    new_world.call("farms_register", caller=grace, farm=farm(new_world, "third"))


def test_the_limit_of_nodes_is_for_all_her_farms_together(new_world):
    grace = user(new_world.grace)
    farm_id = new_world.call("farms_register", caller=grace, farm=farm(new_world, "second")).farm_id
    for node_id in ("a", "b", "b"):
        new_world.call("nodes_add", **adding(node_id, grace, farm_id))
    new_world.call("nodes_approve", caller=grace, node_id="a", approved=False)
    error = new_world.refused("nodes_add", **adding("c", grace))
    assert (error.kind, error.path) == ("conflict", "node.farm_id")
    new_world.call("nodes_approve", caller=grace, node_id="a")
    new_world.call("nodes_add", **adding("a", farm_id=farm_id))
    new_world.call("nodes_remove", caller=grace, node_id="a")
    new_world.call("nodes_add", **adding("c", grace))


@pytest.mark.parametrize("caller", [OPERATOR, HOST], ids=str)
def test_the_operator_and_this_process_have_no_limits(new_world, caller):
    for name in "abcd":
        new_world.call("farms_register", caller=caller, farm=farm(new_world, name * 2))
        new_world.call("nodes_add", **adding(name, caller))
    new_world.call("nodes_add", **adding("e"))
    assert new_world.call("nodes_approve", caller=caller, node_id="e").approved
    directory = new_world.manager.directory
    assert [farm.threebot_id for farm in directory.list_farms()].count(new_world.grace.tid) == 5
    assert len(directory.list_nodes(2)) == 6


@pytest.mark.parametrize("caller", [None, GUEST], ids=["logged in", "guests"])
def test_nodes_that_add_themselves_are_limited_and_do_not_lock_the_farmer_out(new_world, caller):
    for node_id in ("a", "b", "c", "c"):
        new_world.call("nodes_add", **adding(node_id, caller))
    assert new_world.refused("nodes_add", **adding("d", caller)).kind == "conflict"
    new_world.call("nodes_add", **adding("elsewhere", caller, farm_id=1))
    new_world.call("nodes_add", **adding("hers", user(new_world.grace)))
    new_world.call("nodes_add", **adding("hers", caller))
    new_world.call("nodes_remove", caller=user(new_world.grace), node_id="a")
    new_world.call("nodes_add", **adding("d", caller))


def test_an_approved_node_counts_as_the_farmers(new_world):
    grace = user(new_world.grace)
    for node_id in "abc":
        new_world.call("nodes_add", **adding(node_id))
    for node_id in "ab":
        new_world.call("nodes_approve", caller=grace, node_id=node_id)
    assert new_world.refused("nodes_approve", caller=grace, node_id="c").path == "node_id"
    assert new_world.refused("nodes_add", **adding("c", grace, approved=True)).path == "node.approved"
    new_world.call("nodes_add", **adding("d"))


def test_a_move_does_not_make_an_unapproved_node_the_farmers(new_world):
    for node_id in "abc":
        new_world.call("nodes_add", **adding(node_id, farm_id=1))
        new_world.call("nodes_edit", node_id=node_id, farm_id=2)
    assert new_world.refused("nodes_add", **adding("d")).kind == "conflict"
    new_world.call("nodes_add", **adding("d", user(new_world.grace)))
    new_world.call("nodes_add", **adding("e", farm_id=1))
