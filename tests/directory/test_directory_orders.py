"""Which orders a node gets: those that fit its offer, once somebody has approved it."""

from dataclasses import replace

import pytest
from support.world import GUEST, HOST, OPERATOR, key_of, node, user

from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied
from workloadmanager.rules import Availability

REAL = {"kinds": ["container", "volume", "network", "zdb"], "images": ["docker"]}
"""What a node on a Linux machine offers."""


@pytest.fixture
def world(new_world):
    """Each test changes the nodes."""
    return new_world


def problems_of(world, data):
    """The paths of the errors in an order, with their messages."""
    refusal = world.refused(
        "reservation_register", reservation={"customer_tid": world.alice.tid, "data_reservation": data}
    )
    assert isinstance(refusal, InputError)
    return {problem.path.removeprefix("data_reservation."): problem.message for problem in refusal.errors}


def join(world, caller, farm="north farm", **fields):
    """Let somebody add a new node; return its id."""
    node_id = key_of(f"new {farm}").node_id
    entry = {"node_id": node_id, "farm_id": world.manager.directory.find_farm(farm).id, **fields}
    world.call("nodes_add", caller=caller or node(key_of(f"new {farm}")), node=entry)
    return node_id


def volume(world, node_id):
    """An order for a volume on a node."""
    return world.order(volumes=[{"workload_id": 1, "node_id": node_id, "size": 1}])


def found(world, node_id):
    """A node as `nodes_find` returns it."""
    return next(each for each in world.call("nodes_find").nodes if each.node_id == node_id)


def test_a_reservation_that_a_node_does_not_offer_is_refused_with_every_error(world):
    for machine in (world.north, world.south):
        world.call("nodes_offer", caller=node(machine), node_id=machine.node_id, **REAL)
    order = world.every_kind()
    order["containers"][0]["network_connection"][0]["public_ip6"] = True
    found = problems_of(world, order)
    assert found.keys() == {
        "containers[0].flist",
        "containers[0].network_connection[0].public_ip6",
        "kubernetes[0].node_id",
    }
    assert "as docker://docker.io/library/nginx:1.27" in found["containers[0].flist"]
    assert (
        "does not run workloads of kind kubernetes, only container, volume, network, zdb"
        in found["kubernetes[0].node_id"]
    )


def test_a_reservation_that_fits_the_offer_is_taken(world):
    world.call("nodes_offer", node_id=world.north.node_id, **REAL, public_ip6=True)
    order = world.every_kind()
    order["containers"][0]["flist"] = "docker://docker.io/library/nginx:1.27"
    order["containers"][0]["network_connection"][0]["public_ip6"] = True
    assert world.register(order).id


def test_a_node_for_flists_takes_no_images_of_docker(world):
    world.call("nodes_offer", node_id=world.north.node_id, kinds=["container", "network", "volume"], images=["flist"])
    order = world.every_kind()
    assert world.register(order).id
    order["containers"][0]["flist"] = "docker://docker.io/library/nginx:1.27"
    assert problems_of(world, order).keys() == {"containers[0].flist"}


def test_an_offer_has_known_words_and_something_in_it(world):
    refusal = world.refused(
        "nodes_offer", node_id=world.north.node_id, kinds=["container", "vm", "container"], images=["oci"]
    )
    assert [problem.path for problem in refusal.errors] == ["kinds[1]", "kinds[2]", "images[0]"]
    refusal = world.refused("nodes_offer", node_id=world.north.node_id, kinds=["container"])
    assert refusal.errors[0].path == "images"
    assert world.refused("nodes_offer", node_id=world.north.node_id, kinds=[]).errors[0].path == "kinds"
    assert isinstance(world.refused("nodes_offer", node_id="nobody", **REAL), NotFound)
    stranger = node(world.south)
    assert isinstance(
        world.refused("nodes_offer", caller=stranger, node_id=world.north.node_id, **REAL), PermissionDenied
    )


def test_a_found_node_says_what_it_offers_and_whether_it_gets_reservations(world):
    waiting = join(world, None)
    world.call("nodes_offer", node_id=world.north.node_id, **REAL, public_ip6=True)
    one = found(world, world.north.node_id)
    assert (one.kinds, one.images, one.public_ip6, one.approved) == (REAL["kinds"], ["docker"], True, True)
    one = found(world, world.south.node_id)
    assert (one.kinds, one.images, one.public_ip6, one.approved) == ([], [], False, True)
    assert not found(world, waiting).approved
    assert world.call("nodes_find").nodes[-1].node_id == waiting


def test_a_node_that_adds_itself_gets_reservations_after_its_farmer_approves_it(world):
    node_id = join(world, None, approved=True)
    message = problems_of(world, volume(world, node_id))["volumes[0].node_id"]
    assert f"{node_id!r} gets no orders until its farmer approves it; workloadmanager node list" in message
    world.call("nodes_approve", caller=user(world.frank), node_id=node_id)
    assert world.register(volume(world, node_id)).id
    assert join(world, None) == node_id  # at its next start
    assert world.register(volume(world, node_id)).id


@pytest.mark.parametrize("who", [HOST, OPERATOR, GUEST, "farmer"])
def test_a_node_that_somebody_responsible_adds_gets_reservations_at_once(world, who):
    node_id = join(world, user(world.frank) if who == "farmer" else who)
    assert world.register(volume(world, node_id)).id


def test_a_node_whose_approval_is_revoked_gets_nothing_new_and_goes_on(world):
    running = world.bring("deploy")
    node_id = world.north.node_id
    assert not world.call("nodes_approve", node_id=node_id, approved=False).approved
    assert "volumes[0].node_id" in problems_of(world, volume(world, node_id))
    assert world.polled(world.north, running)
    world.call("nodes_add", caller=GUEST, node={"node_id": node_id, "farm_id": found(world, node_id).farm_id})
    assert not found(world, node_id).approved
    assert world.manager.directory.approve_node(node_id).approved
    assert found(world, node_id).approved


def test_a_paused_node_gets_nothing_new_and_goes_on(world):
    """Neither its next start nor an approval ends the pause."""
    running, node_id, frank = world.bring("deploy"), world.north.node_id, user(world.frank)
    assert world.call("nodes_pause", caller=frank, node_id=node_id).node_id == node_id
    world.call("nodes_offer", node_id=node_id, **REAL)
    world.call("nodes_approve", node_id=node_id)
    assert "as its farmer paused it" in problems_of(world, volume(world, node_id))["volumes[0].node_id"]
    assert world.polled(world.north, running)
    assert (found(world, node_id).paused, world.call("nodes_find").nodes[-1].node_id) == (True, node_id)
    world.call("nodes_pause", caller=frank, node_id=node_id, paused=False)
    assert world.register(volume(world, node_id)).id
    assert isinstance(world.refused("nodes_pause", node_id="nobody"), NotFound)


def test_only_the_farmer_of_a_farm_adds_and_approves_its_nodes(world):
    node_id = join(world, None)
    farm_id = found(world, node_id).farm_id
    for caller in (user(world.grace), node(key_of("new north farm"))):
        assert isinstance(world.refused("nodes_approve", caller=caller, node_id=node_id), PermissionDenied)
    own_farm = world.manager.directory.find_farm("south farm").id
    for farm in (farm_id, own_farm):  # a farmer cannot take over the node of another one
        entry = {"node_id": node_id, "farm_id": farm}
        assert isinstance(world.refused("nodes_add", caller=user(world.grace), node=entry), PermissionDenied)
    refusal = world.refused("nodes_add", caller=user(world.grace), node={"node_id": "new", "farm_id": 99})
    assert (type(refusal), refusal.path) == (NotFound, "node.farm_id")
    entry = {"node_id": node_id, "farm_id": own_farm}
    assert isinstance(world.refused("nodes_add", caller=OPERATOR, node=entry), Conflict)


def test_a_farmer_names_the_node_and_approves_it_with_the_same_call(world):
    node_id = join(world, None)
    entry = {"node_id": node_id, "farm_id": found(world, node_id).farm_id}
    world.call("nodes_add", caller=user(world.frank), node=entry, name="nordlys")
    assert (found(world, node_id).name, found(world, node_id).approved) == ("nordlys", False)
    world.call("nodes_add", caller=user(world.frank), node={**entry, "approved": True})
    assert found(world, node_id).approved


def test_a_node_that_is_removed_and_adds_itself_waits_again(world):
    node_id = join(world, OPERATOR)
    world.call("nodes_offer", node_id=node_id, **REAL)
    world.call("nodes_remove", node_id=node_id)
    join(world, None)
    assert (found(world, node_id).approved, found(world, node_id).kinds) == (False, [])


def test_a_directory_of_the_host_can_say_which_reservations_its_nodes_take(world):
    """It does not have to, as those of earlier versions."""
    context, ids, takes_none = world.context(), [world.north.node_id], Availability(waits=True)

    class OneByOne:
        get_node, get_farm = world.manager.directory.get_node, world.manager.directory.get_farm

    class Several(OneByOne):
        def availability_of(self, node_ids):
            return dict.fromkeys(node_ids, takes_none)

    context = replace(context, directory=OneByOne())
    assert context.parties([], ids).availability == {}
    context = replace(context, directory=Several())
    assert context.parties([], ids).availability == {world.north.node_id: takes_none}
