"""Orders that use the network of an earlier order (docs/reference/registration.md, "Networks")."""

import json

import pytest
from support.revisions import App, container
from support.world import World

import workloadmanager
from workloadmanager.engine import drop_derived_documents
from workloadmanager.errors import InputError


def order_at(world, address):
    member = container(world, 1, network_connection=[{"network_id": "app", "ipaddress": address}])
    return world.order(volumes=[], containers=[member], signing_request_delete={})


def assert_taken(world, address, owner, manager=None):
    sent = {"customer_tid": world.alice.tid, "json": json.dumps(order_at(world, address))}
    for dry_run in (True, False):
        with pytest.raises(InputError, match=f"of reservation {owner.id} already"):
            (manager or world.manager).reservation_register(reservation=sent, dry_run=dry_run)


def add_container(app):
    """Let a revision take the address 10.1.1.15."""
    draft = app.draft()
    draft["containers"].append(container(app.world, 5))
    app.change(draft)
    app.answer("change-paid", app.world.frank)


def test_an_order_reads_only_the_owner_of_its_network(new_world, decoded):
    app = App(new_world)
    for host in range(20, 25):
        new_world.register(order_at(new_world, f"10.1.1.{host}"))
    decoded.clear()
    last = new_world.register(order_at(new_world, "10.1.1.25"))
    assert set(decoded) == {app.id, last.id}


def test_an_address_is_taken_until_its_order_ends_also_after_a_rebuild(new_world):
    app = App(new_world)
    first = new_world.register(order_at(new_world, "10.1.1.20"))
    assert_taken(new_world, "10.1.1.13", app)
    assert_taken(new_world, "10.1.1.20", first)
    new_world.sign(first, "delete", new_world.alice)
    second = new_world.register(order_at(new_world, "10.1.1.20"))
    assert_taken(new_world, "10.1.1.20", second)
    new_world.manager.store.write(drop_derived_documents)
    assert_taken(new_world, "10.1.1.20", second)


def test_an_address_is_taken_in_each_spelling(new_world):
    resource = {"node_id": new_world.north.node_id, "iprange": "fd00::/64", "wireguard_listen_port": 6000}
    network = {"workload_id": 1, "name": "app", "iprange": "fd00::/48", "network_resources": [resource]}
    new_world.register(new_world.order(volumes=[], networks=[network]))
    first = new_world.register(order_at(new_world, "fd00::a"))
    assert_taken(new_world, "FD00:0::A", first)


def make_borrowing_app(world):
    """An `App` in the network of another order, so that nothing but its addresses leads to it."""
    App(world, name="owner", containers=[], options=[])
    volumes = [{"workload_id": number, "node_id": world.north.node_id, "size": 1} for number in (1, 2)]
    return App(world, networks=[], volumes=volumes)


def test_an_address_that_a_revision_adds_is_taken(new_world, decoded):
    app = make_borrowing_app(new_world)
    other = new_world.register(order_at(new_world, "10.1.1.20"))
    add_container(app)
    decoded.clear()
    assert_taken(new_world, "10.1.1.15", app)
    assert other.id not in decoded


def test_an_address_that_an_earlier_version_has_added_is_taken(new_world):
    app = make_borrowing_app(new_world)
    store = new_world.manager.store
    with store.read() as reader:
        known = dict(reader.documents("node_held"))
    add_container(app)

    def leave_as_earlier_version(transaction):
        for key in dict(transaction.documents("node_held")).keys() - known.keys():
            transaction.delete_document("node_held", key)
        transaction.raise_version("reservation_revision")

    store.write(leave_as_earlier_version)
    assert_taken(new_world, "10.1.1.15", app)
    new_world.register(order_at(new_world, "10.1.1.20"))
    assert_taken(new_world, "10.1.1.15", app)


@pytest.mark.process
def test_two_servers_on_a_database_know_the_same_addresses(new_database):
    with (
        World(path=new_database()) as world,
        workloadmanager.start(world.path, clock=world.clock, packages=None) as second,
    ):
        app = make_borrowing_app(world)
        sent = {"customer_tid": world.alice.tid, "data_reservation": order_at(world, "10.1.1.20")}
        assert_taken(world, "10.1.1.20", second.reservation_register(reservation=sent))
        add_container(app)
        assert_taken(world, "10.1.1.15", app, second)
