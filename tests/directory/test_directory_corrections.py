"""Correcting and removing users, farms and nodes: what changes, what stays, and what is refused."""

import json

import pytest
from support.world import HOST, OPERATOR, STRANGER, key_of

from workloadmanager.actors import Caller, Role
from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied
from workloadmanager.signing import sign_user

FRANK, GRACE = Caller(Role.user, tid=5), Caller(Role.user, tid=6)


@pytest.fixture
def somebody(world):
    """A user whom the test has for itself."""
    world.orders += 1
    name = f"somebody {world.orders}"
    return world.manager.phonebook.add(name=name, public_key=key_of("somebody").public_key)


def test_a_node_that_was_moved_stays_where_it_is(ask, node_id):
    """At its next start it names the farm that it was set up with, even if that is gone meanwhile."""
    old, new = (ask("farms_register", {"farm": {"name": f"{node_id} {n}", "threebot_id": 5}}).farm_id for n in "ab")
    ask("nodes_edit", {"node_id": node_id, "farm_id": old})
    before = ask("nodes_get", {"node_id": node_id})
    moved = ask("nodes_edit", {"node_id": node_id, "farm_id": new})
    assert (moved.farm_id, moved.updated, moved.created) == (new, before.updated, before.created)
    ask("farms_remove", {"farm_id": old})
    itself = Caller(Role.node, node_id=node_id)
    for farm_id in (old, 1, new):
        said = ask("nodes_add", {"node": {"node_id": node_id, "farm_id": farm_id, "uptime": 7}}, itself)
        assert (said.farm_id, said.uptime) == (new, 7)
    assert [node.node_id for node in ask("nodes_list", {"farm_id": new}).nodes] == [node_id]
    with pytest.raises(Conflict, match=f"is already in farm {new}; to move it: workloadmanager node edit"):
        ask("nodes_add", {"node": {"node_id": node_id, "farm_id": 2}}, itself)


def test_what_is_left_out_of_a_node_stays(ask, world, node_id):
    """Each of the three can be changed alone."""
    key = key_of(node_id).public_key
    ask("nodes_edit", {"node_id": node_id, "name": f"{node_id}!"})
    ask("nodes_edit", {"node_id": node_id, "public_key": key.upper()})
    node = ask("nodes_edit", {"node_id": node_id, "name": f"{node_id}?"})
    assert (node.farm_id, node.public_key_hex) == (1, key)
    assert world.manager.directory.find_node(f"{node_id}?") == node_id
    with pytest.raises(NotFound):
        world.manager.directory.find_node(f"{node_id}!")  # its name from before is free again


def test_new_reservations_go_to_the_new_farmer(world, node_id):
    """Those that are there keep the farmer that they were registered with."""
    data = {"volumes": [{"workload_id": 1, "node_id": node_id, "size": 1}]}
    before = world.bring("pay", world.order(**data))
    world.call("nodes_edit", node_id=node_id, farm_id=2)
    after = world.bring("pay", world.order(**data))
    waits = [world.call("reservation_get", reservation_id=one.id, history=True).waits_for for one in (before, after)]
    assert [" 5" in waits[0], " 6" in waits[1]] == [True, True]


def test_a_wrong_correction_of_a_node_changes_nothing(world, node_id):
    """The key of a node whose id is one stays."""
    for arguments, kind in (
        ({"farm_id": 77}, "not_found"),
        ({"public_key": "00"}, "input"),
        ({"name": "12"}, "input"),
        ({"name": "node-1"}, "conflict"),
        ({"name": "x" * 41}, "input"),
        ({"node_id": "nobody"}, "not_found"),
        ({"public_key": key_of("other").public_key, "node_id": world.north.node_id}, "input"),
    ):
        error = world.refused("nodes_edit", **{"node_id": node_id, **arguments})
        assert (error.kind, error.path) == (kind, next(iter(arguments)))


def test_a_farm_gets_another_name_and_another_farmer(ask, node_id):
    """Its other fields stay, and its farmer from before may use the name again."""
    location = {"city": "Oslo", "country": "Norway"}
    farm = {"name": f"farm of {node_id}", "threebot_id": 5, "location": location}
    farm_id = ask("farms_register", {"farm": farm}).farm_id
    assert ask("farms_edit", {"farm_id": farm_id, "name": f"new {node_id}"}).threebot_id == 5
    edited = ask("farms_edit", {"farm_id": farm_id, "farmer_tid": 6})
    assert (edited.name, edited.threebot_id, edited.location.city) == (f"new {node_id}", 6, "Oslo")
    assert ask("farms_register", {"farm": farm}).farm_id != farm_id
    for arguments, error in (
        ({"farmer_tid": 77}, NotFound),
        ({"name": "NORTH farm"}, Conflict),
        ({"name": "1"}, InputError),
        ({"name": "a\tb"}, InputError),
    ):
        with pytest.raises(error):
            ask("farms_edit", {"farm_id": farm_id, **arguments})


def test_only_the_operator_gives_something_to_another_farmer(ask, node_id):
    """Nobody finds nodes in the own farm that are not the own."""
    for call, arguments in (
        ("nodes_edit", {"node_id": node_id, "farm_id": 2}),
        ("farms_edit", {"farm_id": 1, "farmer_tid": 6}),
    ):
        for farmer in (FRANK, GRACE):
            with pytest.raises(PermissionDenied, match="operator and the farmer"):
                ask(call, arguments, farmer)
    assert ask("nodes_edit", {"node_id": node_id, "farm_id": 3}, FRANK).farm_id == 3
    assert ask("nodes_edit", {"node_id": node_id, "farm_id": 2}, OPERATOR).farm_id == 2


def test_a_node_stays_while_reservations_need_it(world, node_id):
    """The refusal names the first of them, and what to do."""
    data = {"volumes": [{"workload_id": 1, "node_id": node_id, "size": 1}]}
    orders = [world.register(world.order(**data)).id for _ in range(4)]
    named = ", ".join(map(str, orders[:3]))
    with pytest.raises(Conflict, match=f"{named} and more; .*: workloadmanager reservation delete {orders[0]}"):
        world.call("nodes_remove", node_id=node_id)
    world.clock.now += 601  # they were never signed
    world.manager.directory.add_node(node_id=node_id, farm_id=1, name=f"{node_id} is gone")
    assert world.call("nodes_remove", node_id=node_id).node_id == node_id
    with pytest.raises(NotFound):
        world.call("nodes_get", node_id=node_id)
    assert world.call("nodes_add", node={"node_id": f"{node_id} is gone", "farm_id": 1}).farm_id == 1, "it is free"


def test_a_node_whose_removal_is_refused_still_counts_as_seen(world, node_id):
    """Its polls are forgotten only with the node."""
    world.register(world.order(volumes=[{"workload_id": 1, "node_id": node_id, "size": 1}]))
    world.call("workloads_list", node_id=node_id)
    seen = f'node_silence_seconds{{node="{node_id}"}}'
    with pytest.raises(Conflict):
        world.call("nodes_remove", node_id=node_id)
    assert seen in world.manager.metrics()
    world.clock.now += 601
    world.call("nodes_remove", node_id=node_id)
    assert seen not in world.manager.metrics()


def test_a_farm_stays_while_it_has_nodes(ask, node_id):
    """Its id is not given again."""
    farm_id = ask("farms_register", {"farm": {"name": f"farm of {node_id}", "threebot_id": 5}}).farm_id
    ask("nodes_edit", {"node_id": node_id, "farm_id": farm_id})
    with pytest.raises(Conflict, match=f"farm {farm_id} has nodes: {node_id}; move or remove them first"):
        ask("farms_remove", {"farm_id": farm_id})
    ask("nodes_edit", {"node_id": node_id, "farm_id": 1})
    assert ask("farms_remove", {"farm_id": farm_id}).id == farm_id
    assert ask("farms_register", {"farm": {"name": f"farm of {node_id}", "threebot_id": 5}}).farm_id > farm_id


@pytest.mark.parametrize("part", ["customer", "farmer"])
def test_a_user_stays_while_reservations_need_them(world, somebody, node_id, part):
    order, customer = world.order(), 1
    if part == "customer":
        customer = somebody.id
    else:
        farm = world.manager.directory.add_farm(name=f"farm of {node_id}", farmer_tid=somebody.id)
        world.call("nodes_edit", node_id=node_id, farm_id=farm.id)
        order["volumes"] = [{"workload_id": 1, "node_id": node_id, "size": 1}]
    reservation = world.register(order, customer_tid=customer)
    with pytest.raises(Conflict, match=f"needed by open reservations: {reservation.id}; delete"):
        world.call("users_remove", tid=somebody.id)
    world.clock.now += 601
    if part == "farmer":
        with pytest.raises(Conflict, match=f"is the farmer of farm {farm.id}; .*farm edit {farm.id} --farmer TID"):
            world.call("users_remove", tid=somebody.id)
        world.call("farms_edit", farm_id=farm.id, farmer_tid=5)
    assert world.call("users_remove", tid=somebody.id).name == somebody.name


def test_the_id_of_somebody_who_left_is_not_given_again(world, somebody):
    world.call("users_remove", tid=somebody.id)
    phonebook, key = world.manager.phonebook, somebody.pubkey
    with pytest.raises(Conflict, match=f"threebot id {somebody.id} belonged to a removed user"):
        phonebook.add(name="a successor", public_key=key, tid=somebody.id)
    assert phonebook.add(name=somebody.name, public_key=key).id > somebody.id
    with pytest.raises(NotFound):
        phonebook.get(somebody.id)


def test_users_change_some_fields_of_their_own_entry(ask, somebody):
    """What they leave out stays. The signature of a part is none of a whole entry, nor the other way round."""
    key, tid = key_of("somebody"), somebody.id
    for counter, fields in enumerate(({"email": "some@body.org"}, {"name": f"{somebody.name}!"}), 1):
        text = json.dumps(fields)
        signature = sign_user(key, text, tid=tid, counter=counter, purpose="edit")
        for _ in range(2):  # sent again, it changes nothing
            user = ask("users_edit", {"tid": tid, "json": text, "counter": counter, "signature": signature}, STRANGER)
    assert user.name == f"{somebody.name}!"
    assert ask("users_get", {"tid": tid}).email == "some@body.org"
    text = json.dumps({"name": "all", "pubkey": key.public_key})
    for call, purpose in (("users_edit", "update"), ("users_update", "edit")):
        signature = sign_user(key, text, tid=tid, counter=3, purpose=purpose)
        with pytest.raises(PermissionDenied, match="does not verify"):
            ask(call, {"tid": tid, "json": text, "counter": 3, "signature": signature}, STRANGER)


def test_the_operator_replaces_a_lost_key(ask, somebody):
    """Nothing else changes, and what the lost key signs counts no more."""
    key = key_of("a new key")
    user = ask("users_edit", {"tid": somebody.id, "json": json.dumps({"pubkey": key.public_key.upper()})}, OPERATOR)
    assert (user.name, user.pubkey) == (somebody.name, key.public_key)
    removal = {"tid": somebody.id, "counter": 2}
    lost = sign_user(key_of("somebody"), "", **removal, purpose="remove")
    with pytest.raises(PermissionDenied, match=r"verify.*phonebook"):
        ask("users_remove", {**removal, "signature": lost}, STRANGER)
    with pytest.raises(InputError, match="64 digits"):
        ask("users_edit", {"tid": somebody.id, "json": '{"pubkey": "00"}'}, HOST)
    ask("users_remove", {**removal, "signature": sign_user(key, "", **removal, purpose="remove")}, STRANGER)
    with pytest.raises(NotFound):
        ask("users_get", {"tid": somebody.id})
