"""How much users, and those whom nobody has admitted, can store in the directory."""

import json

import pytest
from support.money import DAY, deposit, receipt, set_prices
from support.world import GUEST, HOST, OPERATOR, STRANGER, World, key_of, user

from workloadmanager.actors import Caller, Role
from workloadmanager.signing import sign_user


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


def test_few_nodes_can_wait_for_a_farmer_and_they_keep_out_no_guest_and_no_token():
    with World({"maximum_waiting_nodes": 2}) as world:
        for node_id in ("guest-1", "guest-2"):
            world.call("nodes_add", **adding(node_id, GUEST))
        for node_id in "aba":
            world.call("nodes_add", **adding(node_id))
        assert "maximum_waiting_nodes" in world.refused("nodes_add", **adding("c")).message
        world.call("nodes_add", **adding("guest-3", GUEST))
        token = world.call("farms_token", caller=user(world.grace), farm_id=2).token
        world.call("nodes_join", caller=Caller(Role.node, node_id="d"), node_id="d", token=token)
        world.call("nodes_approve", node_id="a")
        world.call("nodes_add", **adding("c"))


LONG_TEXTS = [f"{number:0250}" for number in range(600)]
INTERFACES = [{"name": name} for name in LONG_TEXTS]


@pytest.mark.parametrize(
    ("call", "arguments"),
    [
        ("nodes_add", {"node": {"node_id": "a", "farm_id": 2, "ifaces": INTERFACES}}),
        ("nodes_publish_interfaces", {"ifaces": INTERFACES}),
        ("nodes_offer", {"kinds": ["volume"], "features": LONG_TEXTS}),
        ("nodes_add_proof", {"proof": {"hypervisor": LONG_TEXTS}}),
    ],
)
def test_a_node_stores_little_until_it_is_approved(new_world, call, arguments):
    new_world.call("nodes_add", **adding("a"))
    own = {"caller": Caller(Role.node, node_id="a"), "node_id": "a"}
    assert new_world.refused(call, **own, **arguments).next_step == "node approve a"
    new_world.call("nodes_approve", node_id="a")
    new_world.call(call, **own, **arguments)


def test_a_node_that_waits_keeps_only_its_newest_proof_which_can_have_the_full_size(new_world):
    new_world.call("nodes_add", **adding("a"))
    for letter in "xy":
        part = {"text": letter * 65_000}
        proof = {"hardware": part, "disks": part}
        new_world.call("nodes_add_proof", caller=Caller(Role.node, node_id="a"), node_id="a", proof=proof)
    assert [kept.hardware for kept in new_world.manager.directory.list_proofs("a")] == [part]


def joining(name):
    entry = json.dumps({"name": name, "pubkey": key_of(name).public_key})
    return {"json": entry, "signature": sign_user(key_of(name), entry)}


def test_a_grid_takes_a_limited_number_of_newcomers_a_day():
    with World({"maximum_daily_newcomers": 1}) as world:
        for _ in range(2):
            world.call("users_register", caller=STRANGER, **joining("erin"))
        assert "maximum_daily_newcomers" in world.refused("users_register", caller=STRANGER, **joining("olga")).message
        world.call("users_register", caller=OPERATOR, **joining("peter"))
        world.clock.now += DAY
        assert world.call("users_register", caller=STRANGER, **joining("olga")).name == "olga"


def test_a_farmer_signs_a_limited_number_of_deposits_a_day():
    with World({"maximum_daily_deposits": 1}) as world:
        set_prices(world)
        first = receipt(world, "1")
        second = receipt(world, "2")
        assert [world.call("sign_deposit", caller=STRANGER, **first).counted for _ in range(2)] == [True, False]
        assert "maximum_daily_deposits" in world.refused("sign_deposit", caller=STRANGER, **second).message
        assert deposit(world, "3").counted
        world.clock.now += DAY
        assert world.call("sign_deposit", caller=STRANGER, **second).counted
