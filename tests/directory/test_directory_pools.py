"""A node with a pool rations nothing, sells nothing, and is only for those whom its farmer names."""

import pytest
from support.revisions import App

from workloadmanager.actors import Caller, Role

CHOIR = {"reservation_id": 7, "name": "choir", "memory": 300, "disk": 900}
POOL = {"cores": 2, "memory": 1400, "used_memory": 300, "disk": 1000, "used_disk": 950, "apps": [CHOIR]}


@pytest.fixture
def world(new_world):
    """Its node north has 1 GiB of disk, in a farm with prices."""
    node_id = new_world.north.node_id
    new_world.farm_id = new_world.call("nodes_get", node_id=node_id).farm_id
    new_world.call("nodes_update_total_capacity", node_id=node_id, resource={"cru": 2, "mru": 1, "sru": 1})
    prices = [{"currency": "EUR", "sru": 1}]
    new_world.call("farms_edit", farm_id=new_world.farm_id, resource_prices=prices, wallet_addresses=["BE68"])
    new_world.call("nodes_offer", node_id=node_id, kinds=["volume"], pool=POOL)
    return new_world


def order_of(world, customer):
    volumes = [{"workload_id": 1, "node_id": world.north.node_id, "size": 50}]
    return {"customer_tid": customer.tid, "data_reservation": world.order(volumes=volumes)}


def find_as(world, person):
    (node,) = world.call("nodes_find", caller=Caller(Role.user, tid=person.tid), node_id=world.north.node_id).nodes
    return node


def test_its_farmer_orders_more_than_it_has_for_nothing_and_reserves_none_of_it(world):
    reservation = world.call("reservation_register", reservation=order_of(world, world.frank))
    assert world.status(reservation).prices == []
    node = find_as(world, world.frank)
    assert (node.known, node.total.ssd, node.reserved.ssd, node.pool.used_disk) == (False, 0, 0, 950)


def test_another_customer_is_refused_until_its_farmer_accepts_her_by_name(world):
    world.call("farms_accept", farm_id=world.farm_id, everybody=True)
    refusal = world.refused("reservation_register", reservation=order_of(world, world.alice))
    assert "only for the customers whom its farmer accepts by name" in refusal.message
    assert find_as(world, world.alice).refuses
    world.call("farms_accept", farm_id=world.farm_id, add=[world.alice.tid])
    assert not find_as(world, world.alice).refuses
    assert world.call("reservation_register", reservation=order_of(world, world.alice)).id


def test_only_its_farmer_sees_what_each_app_uses(world):
    assert [(app.name, app.disk) for app in find_as(world, world.frank).pool.apps] == [("choir", 900)]
    assert find_as(world, world.alice).pool.apps == []


@pytest.mark.parametrize(("fields", "path"), [({"apps": [CHOIR] * 101}, "pool.apps"), ({"used_disk": -1}, "pool")])
def test_an_impossible_report_is_refused(world, fields, path):
    refusal = world.refused("nodes_offer", node_id=world.north.node_id, kinds=["volume"], pool=POOL | fields)
    assert refusal.path == path


def test_a_limit_of_1_gib_differs_from_none_although_both_reserve_the_same(new_world):
    app = App(new_world)
    app.change(app.edited(4, capacity={"cpu": 1, "memory": 0}))
    if app.status().waiting:
        app.answer("change-paid", new_world.frank)
    (step,) = app.change(app.edited(4, capacity={"cpu": 1, "memory": 1024})).plan
    assert step.fields == ["memory"]


def test_only_the_owner_of_a_node_is_told_what_it_shares(world):
    offer = {"node_id": world.north.node_id, "kinds": ["volume"], "owner_id": world.alice.tid}
    world.call("nodes_offer", **offer, shares=["/srv/media"], unwritable={"/srv/media": "no_bindfs"})
    assert find_as(world, world.alice).shares == ["/srv/media"]
    for caller in (Caller(Role.user, tid=world.frank.tid), Caller(Role.operator), Caller(Role.guest)):
        assert "/srv/media" not in repr(world.call("nodes_find", caller=caller, node_id=world.north.node_id))
    world.call("nodes_offer", **offer, shares=["/srv/media", "/long" * 60])
    assert (find_as(world, world.alice).owner_id, find_as(world, world.alice).shares) == (0, [])
