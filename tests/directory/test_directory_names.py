"""Names: which ones there may be, and what is found by them."""

import base58
import pytest
from support.world import GUEST, OPERATOR, key_of

from workloadmanager.actors import Caller, Role
from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied

KEY = key_of("somebody").public_key
SHORT_KEY = base58.b58encode(bytes(12) + bytes([200]) * 20).decode()
"""A node id that is no longer than a name."""


@pytest.fixture(scope="module")
def nodes(world):
    """The directory, in which two nodes have names, and two have ids that begin alike."""
    directory = world.manager.directory
    directory.add_node(node_id="machine-a", farm_id=1, name="Nordlys 1")
    directory.add_node(node_id="machine-b", farm_id=1, name="polaris")
    return directory


def test_a_node_is_found_by_its_id_and_by_its_name(nodes, ask):
    """Names are returned for nodes that have one."""
    for text in ("machine-a", "Nordlys 1", "NORDLYS 1"):
        reply = ask("nodes_resolve", {"name": text})
        assert (nodes.find_node(text), reply.node_id, reply.name) == ("machine-a", "machine-a", "Nordlys 1")
    named = {"machine-a": "Nordlys 1", "machine-b": "polaris"}
    assert nodes.names_of(["machine-a", "node-1", "nobody", "machine-b"]) == named


def test_a_node_is_found_by_the_beginning_of_its_id(nodes, world):
    """Six characters are enough, if no other id begins with them. A letter's case counts."""
    north = world.north.node_id
    assert nodes.find_node(north[:6]) == nodes.find_node(north[:-1]) == north
    for nobody in (north[:5], north[:5] + "0", north.swapcase()[:6], f"{north}x", "x" * 300):
        with pytest.raises(NotFound, match="there is no node"):
            nodes.find_node(nobody)
    with pytest.raises(InputError, match='the beginning of "machine-a" and "machine-b"; give more'):
        nodes.find_node("machine-")


@pytest.mark.parametrize("new_world", [{"unknown_nodes": "declared"}], indirect=True, ids=["declared"])
def test_where_any_text_may_be_an_id_a_beginning_means_nothing(new_world):
    """An order for node-1 must not come to node-10."""
    new_world.manager.directory.add_node(node_id="node-10", farm_id=1, name="ten")
    for text, found in (("node-10", "node-10"), ("TEN", "node-10"), ("node-1", "node-1"), ("node-", "node-")):
        assert new_world.manager.nodes_resolve(name=text).node_id == found


def test_adding_a_node_again_may_name_it_once(nodes, node_id):
    """A node that starts again says no name, and keeps its own."""
    nodes.add_node(node_id=node_id, farm_id=1, name=f"{node_id}'s name")
    nodes.add_node(node_id=node_id, farm_id=1, name=f"{node_id}'s NAME")
    nodes.add_node(node_id=node_id, farm_id=1)
    assert nodes.names_of([node_id]) == {node_id: f"{node_id}'s name"}
    with pytest.raises(Conflict, match="already has the name"):
        nodes.add_node(node_id=node_id, farm_id=1, name="another name")


def test_names_are_given_by_the_operator(ask, node_id):
    message = {"node": {"node_id": node_id, "farm_id": 1}, "name": f"{node_id} is mine"}
    for caller in (GUEST, Caller(Role.node, node_id=node_id)):
        with pytest.raises(PermissionDenied, match="only the operator and the farmer can name") as refusal:
            ask("nodes_add", message, caller)
        assert refusal.value.path == "name"
    ask("nodes_add", message, OPERATOR)


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("12", "looks like an id"),
        ("-12", "looks like an id"),
        ("１２", "looks like an id"),  # noqa: RUF001 - digits of another width
        (SHORT_KEY, "is base58 of 32 bytes"),
        ("node-1", "is already the id of a node"),
    ],
)
def test_a_new_name_is_no_id(world, nodes, node_id, name, reason):
    """Neither that of a user, nor of a farm, nor of a node."""
    phonebook = world.manager.phonebook
    for add in (
        lambda: phonebook.add(name=name, public_key=KEY),
        lambda: nodes.add_farm(name=name, farmer_tid=5),
        lambda: nodes.add_node(node_id=node_id, farm_id=1, name=name),
    ):
        with pytest.raises((InputError, Conflict), match=reason) as refusal:
            add()
        assert refusal.value.path == "name"


def test_the_id_of_a_new_node_is_no_name(nodes):
    """Whoever uses the name would come to another node."""
    with pytest.raises(Conflict, match='node "machine-b" already has the name "Polaris"') as refusal:
        nodes.add_node(node_id="Polaris", farm_id=1)
    assert refusal.value.path == "node_id"
    with pytest.raises(Conflict, match='node "machine-b" already has the name "POLARIS"'):
        nodes.add_node(node_id="machine-c", farm_id=1, name="POLARIS")
    with pytest.raises(NotFound):
        nodes.get_node("machine-c")


def test_a_name_from_before_stays(world):
    """Numbers were allowed once. Such a user is added again without harm, and may change all else."""
    schema, phonebook = world.manager.registry.get("tfgrid.phonebook.user.1"), world.manager.phonebook
    stored = schema.encode(schema.new(id=70, name="1234", pubkey=KEY))
    world.manager.store.write(lambda store: store.put_document("user", 70, stored, unique={"name": "1234"}))
    assert phonebook.add(name="1234", public_key=KEY).id == 70
    assert world.manager.users_edit(tid=70, json='{"description": "a number"}').name == "1234"
    assert phonebook.find("1234").description == "a number"


def test_a_farm_is_found_by_its_name(ask):
    assert ask("farms_get", {"name": "NORTH farm"}).id == 1
    with pytest.raises(NotFound, match='there is no farm "west farm"'):
        ask("farms_get", {"name": "west farm"})
    for both in ({}, {"farm_id": 1, "name": "north farm"}):
        with pytest.raises(InputError, match="either farm_id or name"):
            ask("farms_get", both)
