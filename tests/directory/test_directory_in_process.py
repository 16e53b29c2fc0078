"""The phonebook and the directory of a handle: who is added is found, also after the next start."""

from dataclasses import replace

import pytest
from support.world import key_of

from workloadmanager.errors import Conflict, InputError, NotFound

KEY, OTHER, ALICE = (key_of(name).public_key for name in ("one", "another", "alice"))
JOE, FARM, NODE = (
    {"name": "joe", "public_key": KEY},
    {"name": "new farm", "farmer_tid": 5},
    {"node_id": "n", "farm_id": 1},
)

BAD_INPUTS = [
    ("add", JOE, {"name": 5}, InputError, "must be a text"),
    ("add", JOE, {"public_key": KEY[:-1] + "g"}, InputError, "64 digits"),
    ("add", JOE, {"tid": 0}, InputError, "whole number from 1"),
    ("add", JOE, {"tid": 1}, Conflict, '1 already belongs to "alice.3bot"'),
    ("add", JOE, {"name": "ALICE.3bot"}, Conflict, "threebot id 1 already has the name"),
    (
        "add",
        {**JOE, "public_key": ALICE, "tid": 77},
        {"name": "alice.3bot"},
        Conflict,
        "threebot id 1 already has the name",
    ),
    ("add_farm", FARM, {"name": 5}, InputError, "must be a text"),
    ("add_farm", FARM, {"farmer_tid": "one"}, InputError, "whole number"),
    ("add_farm", FARM, {"farmer_tid": 77}, NotFound, "add the farmer first"),
    ("add_node", NODE, {"node_id": 5}, InputError, "must be a text"),
    ("add_node", NODE, {"public_key": "ab"}, InputError, "64 digits"),
    ("add_node", NODE, {"node_id": "node-1"}, Conflict, "already in farm 3"),
]
"""Good arguments of a method, the one that is wrong in them, and what is said."""


def test_an_error_names_its_argument(world):
    for method, good, wrong, error, fragment in BAD_INPUTS:
        holder = world.manager.phonebook if method == "add" else world.manager.directory
        with pytest.raises(error, match=fragment) as refusal:
            getattr(holder, method)(**good | wrong)
        assert refusal.value.path == next(iter(wrong))  # type: ignore[attr-defined]


def test_what_cannot_be_an_id_is_refused(world):
    """What could be one is not found."""
    phonebook, directory = world.manager.phonebook, world.manager.directory
    for look, wrong, unknown in (
        (phonebook.get, ("1", True, None, 10**5000), (77, 0, -1, 2**40)),
        (phonebook.counter, ("1",), (77,)),
        (phonebook.find, (5, None), ("joe", "", "x" * 400, "\ud800")),
        (directory.get_farm, ("1",), (77,)),
        (directory.get_node, (1,), ("nowhere", "")),
        (directory.approve_node, (1,), ("nowhere",)),
        (directory.list_nodes, ("1",), ()),
        (directory.list_proofs, (1,), ()),
    ):
        for value, error in (*((each, InputError) for each in wrong), *((each, NotFound) for each in unknown)):
            with pytest.raises(error, match="must be a" if error is InputError else "add it first"):
                look(value)


def test_all_of_it_is_there_after_the_next_start(start, tmp_path):
    """Adding the same again changes nothing; ids rise, and pass over those that were given."""
    for _ in range(2):
        manager = start(tmp_path)
        phonebook, directory = manager.phonebook, manager.directory
        for _ in range(2):
            first = phonebook.add(name="straße", public_key=KEY.upper())
            seventh = phonebook.add(name="joe", public_key=OTHER, tid=7)
            assert phonebook.add(name="jim", public_key=OTHER).id == 8
            farm = directory.add_farm(name="farm", farmer_tid=7)
            node = directory.add_node(node_id="node", farm_id=farm.id)
        assert (first.id, first.pubkey, phonebook.find("STRASSE"), phonebook.get(7)) == (1, KEY, first, seventh)
        assert [user.id for user in phonebook.list()] == [1, 7, 8]
        assert (directory.list_farms(), directory.get_farm(1)) == ([farm], farm)
        assert (directory.list_nodes(farm_id=1), directory.get_node("node")) == ([node], node)
        assert manager.store.check() == []
        manager.stop()


def test_a_registration_learns_of_many_at_once(world, node_id):
    """Keys, farmers and hardware of those who are there, as they are now; a host's own may answer one by one."""
    wm, ids, context = world.manager, [node_id, "node-1", "nowhere", ""], world.context()
    wm.nodes_update_total_capacity(node_id="node-1", resource={"cru": 8})
    assert wm.phonebook.keys_of([1, 77, 0, -1, 2**80]) == {1: world.alice.key.public_key}
    assert wm.directory.farmers_of(ids) == {node_id: 5, "node-1": 5}
    assert {each: found.cru for each, found in wm.directory.hardware_of(ids).items()} == {"node-1": 8}

    class OneByOne:
        get, get_node, get_farm = wm.phonebook.get, wm.directory.get_node, wm.directory.get_farm

    context = replace(context, phonebook=OneByOne(), directory=OneByOne())
    assert context.key_of(1) == bytes.fromhex(world.alice.key.public_key)
    assert context.nodes.farmers_of(ids) == {node_id: 5, "node-1": 5}
