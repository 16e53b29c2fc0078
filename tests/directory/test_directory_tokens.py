"""Machines join a farm with a token."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from support.world import GUEST, OPERATOR, World, key_of, user

import workloadmanager
from workloadmanager.actors import Caller, Role

HOUR, DAY = 3600, 86_400


@pytest.fixture
def new_world():
    """Grace has one farm, number 2, with one node. She can have three nodes."""
    with World(settings={"maximum_nodes": 3}) as world:
        yield world
        assert world.manager.store.check() == []


def new_token(world, caller=None):
    return world.call("farms_token", caller=caller or user(world.grace), farm_id=2)


def joining(machine, token):
    """The arguments with which a machine uses a token."""
    node_id = key_of(machine).node_id
    return {"caller": Caller(Role.node, node_id=node_id), "node_id": node_id, "token": token.token}


def is_approved(world, machine):
    (node,) = world.call("nodes_find", node_id=key_of(machine).node_id).nodes
    return node.approved


def kept(world):
    with world.manager.store.read() as reader:
        return dict(reader.documents("farm_token"))


def test_a_machine_joins_as_approved_and_its_farmer_learns_of_it(new_world):
    token = new_token(new_world)
    asked = {"caller": user(new_world.grace), "farm_id": 2, "number": token.number}
    assert (new_world.call("farms_joined", **asked).node_id, token.until) == ("", new_world.clock.now + HOUR)
    joined = new_world.call("nodes_join", **joining("attic", token))
    assert (joined.farm_id, joined.farm_name) == (2, new_world.call("farms_get", farm_id=2).name)
    assert new_world.call("farms_joined", **asked).node_id == key_of("attic").node_id
    new_world.call(
        "nodes_add", caller=joining("attic", token)["caller"], node={"node_id": joined.node_id, "farm_id": 2}
    )
    assert is_approved(new_world, "attic")


def test_a_node_is_named_after_its_host_unless_it_has_a_name_and_no_host_name_keeps_it_from_joining(new_world):
    def join(machine, hostname):
        node_id = new_world.call("nodes_join", **joining(machine, new_token(new_world)), hostname=hostname).node_id
        return new_world.manager.directory.names_of([node_id]).get(node_id)

    assert [join("attic", hostname) for hostname in ("localhost", "a\x1bb", "x" * 500)] == [None, None, None]
    assert join("attic", "debian.home.example") == "debian"
    assert join("cellar", "Debian") == f"Debian-{key_of('cellar').node_id[:4]}"
    assert join("attic", "other") == "debian"


@pytest.mark.parametrize("store", ["lmdb", pytest.param("postgres", marks=pytest.mark.process)])
def test_a_token_outlives_the_server_and_lets_in_one_of_many_machines_that_come_at_once(store, tmp_path, request):
    path = str(tmp_path / "store") if store == "lmdb" else request.getfixturevalue("new_database")()
    with World(path=path) as world:
        token = new_token(world)
    with workloadmanager.start(path, clock=world.clock, packages=None) as manager:
        node_ids = [key_of(f"machine {number}").node_id for number in range(8)]
        with ThreadPoolExecutor(8) as pool:
            calls = [pool.submit(manager.nodes_join, node_id=each, token=token.token) for each in node_ids]
        (joined,) = (call.result() for call in calls if not call.exception())
        assert manager.nodes_join(node_id=joined.node_id, token=token.token) == joined
        assert (len(manager.nodes_list(farm_id=2).nodes), manager.store.check()) == (2, [])


def test_a_farmer_learns_nothing_of_the_tokens_of_other_farms(new_world):
    error = new_world.refused(
        "farms_joined", caller=user(new_world.frank), farm_id=1, number=new_token(new_world).number
    )
    assert (error.kind, error.path) == ("not_found", "number")


def test_a_token_works_for_one_machine(new_world):
    token = new_token(new_world)
    new_world.call("nodes_join", **joining("attic", token))
    error = new_world.refused("nodes_join", **joining("cellar", token))
    assert (error.kind, error.path, "used" in error.message) == ("permission", "token", True)
    assert len(new_world.call("nodes_list", farm_id=2).nodes) == 2


def test_a_token_works_for_an_hour(new_world):
    first, second = new_token(new_world), new_token(new_world)
    new_world.clock.now += HOUR - 1
    new_world.call("nodes_join", **joining("attic", first))
    new_world.clock.now += 1
    error = new_world.refused("nodes_join", **joining("cellar", second))
    assert (error.kind, error.path, "hour" in error.message) == ("permission", "token", True)


@pytest.mark.parametrize("caller", [None, OPERATOR], ids=["farmer", "operator"])
def test_a_token_ends_when_the_farm_gets_another_farmer(new_world, caller):
    token = new_token(new_world, caller)
    new_world.call("farms_edit", farm_id=2, farmer_tid=new_world.frank.tid)
    assert new_world.refused("nodes_join", **joining("attic", token)).kind == "permission"


def test_a_token_ends_with_its_farm(new_world):
    farm_id = new_world.manager.directory.add_farm(name="shed", farmer_tid=new_world.grace.tid).id
    token = new_world.call("farms_token", farm_id=farm_id)
    new_world.call("farms_remove", farm_id=farm_id)
    assert new_world.refused("nodes_join", **joining("attic", token)).kind == "permission"


def test_a_machine_can_repeat_its_join_but_undoes_no_decision_of_its_farmer(new_world):
    arguments = joining("attic", new_token(new_world))
    first = new_world.call("nodes_join", **arguments)
    new_world.call("nodes_approve", node_id=first.node_id, approved=False)
    new_world.clock.now += 2 * HOUR
    assert (new_world.call("nodes_join", **arguments), is_approved(new_world, "attic")) == (first, False)
    new_world.call("nodes_remove", node_id=first.node_id)
    assert new_world.refused("nodes_join", **arguments).kind == "permission"


def test_a_token_approves_a_machine_that_waits_in_its_farm(new_world):
    arguments = joining("attic", new_token(new_world))
    new_world.call("nodes_add", caller=arguments["caller"], node={"node_id": arguments["node_id"], "farm_id": 2})
    assert not is_approved(new_world, "attic")
    new_world.call("nodes_join", **arguments)
    assert is_approved(new_world, "attic")


def test_a_token_does_nothing_to_a_machine_that_was_moved_away_and_stays_usable(new_world):
    node_id, token = (
        new_world.manager.directory.add_node(node_id=key_of("attic").node_id, farm_id=2).node_id,
        new_token(new_world),
    )
    new_world.call("nodes_edit", node_id=node_id, farm_id=1)
    new_world.call("nodes_approve", node_id=node_id, approved=False)
    error = new_world.refused("nodes_join", **joining("attic", token))
    assert (error.kind, error.path, is_approved(new_world, "attic")) == ("conflict", "node_id", False)
    new_world.call("nodes_join", **joining("cellar", token))


def test_only_the_token_of_the_operator_goes_beyond_the_limit_of_nodes(new_world):
    for machine in ("attic", "cellar"):
        new_world.call("nodes_join", **joining(machine, new_token(new_world)))
    error = new_world.refused("nodes_join", **joining("shed", new_token(new_world)))
    assert (error.kind, error.path) == ("conflict", "token")
    new_world.call("nodes_join", **joining("shed", new_token(new_world, OPERATOR)))


def test_capitals_and_spaces_do_not_matter_and_errors_do_not_repeat_a_token(new_world):
    token = new_token(new_world)
    arguments = joining("attic", token)
    for typed, kind in ((token.token[:-1], "input"), (f"{token.token[:-1]}é", "input"), ("a" * 26, "permission")):
        error = new_world.refused("nodes_join", **arguments | {"token": typed})
        assert (error.kind, error.path, typed[:20] in str(error)) == (kind, "token", False)
    new_world.call("nodes_join", **arguments | {"token": f" {token.token[:9].upper()} {token.token[9:]}\r\n"})


def test_the_store_has_no_token_and_forgets_old_ones(new_world):
    token = new_token(new_world)
    arguments = joining("attic", token)
    new_world.call("nodes_join", **arguments)
    assert token.token.encode() not in kept(new_world)[token.number]
    new_world.clock.now += HOUR + DAY
    assert new_world.refused("nodes_join", **arguments).kind == "permission"
    newer = new_world.call("farms_token", farm_id=1)
    assert list(kept(new_world)) == [newer.number]


def test_a_farm_keeps_its_newest_hundred_tokens(new_world):
    other = new_world.call("farms_token", farm_id=1)
    oldest, second, *_ = (new_token(new_world) for _ in range(101))
    assert len(kept(new_world)) == 101
    assert new_world.refused("nodes_join", **joining("attic", oldest)).kind == "permission"
    new_world.call("nodes_join", **joining("attic", second))
    new_world.call("nodes_join", **joining("cellar", other) | {"caller": GUEST})
