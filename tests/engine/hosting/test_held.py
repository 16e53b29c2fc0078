"""The names and ports of networks: a node has each once, from the customer's signature until the deletion."""

import pytest
from support.world import Machine

from workloadmanager.engine import drop_derived_documents
from workloadmanager.errors import Conflict

NAME = "data_reservation.networks[0].name"
PORT = "data_reservation.networks[0].network_resources[0].wireguard_listen_port"


def network(new_world, machine=None, *, name="shop", port=6001, others=()):
    """The data of an order of one network."""
    resources = [
        {"node_id": each.node_id, "iprange": f"10.1.{number}.0/24", "wireguard_listen_port": port}
        for number, each in enumerate((machine or new_world.north, *others))
    ]
    network = {"workload_id": 1, "name": name, "iprange": "10.1.0.0/16", "network_resources": resources}
    return new_world.order(volumes=[], networks=[network])


def taken(new_world, data, customer=None):
    """The fields that are refused, with the reasons; a dry run says the same."""
    reservation = {"customer_tid": (customer or new_world.alice).tid, "data_reservation": data}
    refusals = [
        new_world.refused("reservation_register", reservation=reservation, dry_run=dry) for dry in (False, True)
    ]
    assert refusals[0].errors == refusals[1].errors
    return {each.path: each.message for each in refusals[0].errors}


def test_a_node_has_each_name_of_a_customer_and_each_port_once(new_world):
    one = new_world.register_signed(network(new_world))
    found = taken(new_world, network(new_world))
    assert list(found) == [NAME, PORT]
    assert f"reservation {one.id} has a network of this customer with this name" in found[NAME]
    assert f"use another name, or delete that one first: workloadmanager reservation delete {one.id}" in found[NAME]
    assert found[PORT].endswith(f"is used by reservation {one.id}: use another port")
    assert list(taken(new_world, network(new_world, port=6002))) == [NAME]
    assert list(taken(new_world, network(new_world), new_world.bob)) == [PORT]
    assert new_world.register_signed(network(new_world, port=6002), new_world.bob).id, (
        "names of other customers are others"
    )
    assert new_world.register_signed(network(new_world, new_world.south)).id, "and so are other nodes"


def test_the_first_who_signs_has_it(new_world):
    first, second = new_world.register(network(new_world)), new_world.register(network(new_world))
    new_world.sign(second, "customer", new_world.alice)
    before = new_world.content()
    with pytest.raises(Conflict, match=f"reservation {first.id} .*registered again.* delete {second.id}; port"):
        new_world.sign(first, "customer", new_world.alice)
    assert new_world.content() == before
    new_world.sign(second, "delete", new_world.bob, new_world.carol)
    assert new_world.sign(first, "customer", new_world.alice).next_action == "sign"


def test_it_is_free_when_every_node_has_deleted_the_network(new_world):
    one = new_world.bring("delete", network(new_world, others=[new_world.south]))
    new_world.gone(f"{one.id}-1", new_world.north)
    assert list(taken(new_world, network(new_world))) == [NAME, PORT]
    new_world.gone(f"{one.id}-1", new_world.south)
    assert new_world.bring("deploy", network(new_world)).id


def test_it_is_free_when_nobody_paid_in_time(new_world):
    new_world.bring("pay", network(new_world))
    new_world.clock.now += 600
    assert new_world.register_signed(network(new_world)).id


def test_the_same_registration_can_be_repeated(new_world):
    data = network(new_world)
    one = new_world.register_signed(data)
    new_world.call("nodes_publish_wg_ports", node_id=new_world.north.node_id, ports=[6001])
    assert new_world.register_signed(data).id == one.id
    keyed = network(new_world, new_world.south)
    assert new_world.register(keyed, idempotency_key="k").id == new_world.register(keyed, idempotency_key="k").id


def test_a_port_that_the_node_reports_is_taken(new_world):
    new_world.call("nodes_publish_wg_ports", node_id=new_world.north.node_id, ports=[6001])
    found = taken(new_world, network(new_world))
    assert found == {
        PORT: f"port 6001 of node '{new_world.north.node_id}' is used by the node itself: use another port"
    }
    assert new_world.register_signed(network(new_world, port=6002)).id


def test_reservations_of_earlier_versions_that_share_a_name_go_on(new_world):
    documents = new_world.context().documents
    made = [new_world.bring("deploy", network(new_world, port=port, name=str(port))) for port in (6001, 6002)]

    def share(store):
        for one in made:
            case = documents.case(store.get(one.id))
            case.reservation.data_reservation.networks[0].name = "shop"
            store.replace(documents.record(case))
        drop_derived_documents(store)

    new_world.manager.store.write(share)
    for one in made:
        assert f"delete {one.id}" in taken(new_world, network(new_world, port=6003))[NAME]
        new_world.report(f"{one.id}-1", new_world.north)
        new_world.sign(one, "delete", new_world.bob, new_world.carol)
        new_world.gone(f"{one.id}-1", new_world.north)
    assert new_world.register_signed(network(new_world)).id


def test_a_later_reservation_adds_a_node_to_a_network(new_world):
    """It has the same key, port and subnet on the first node, and other addresses."""

    def shop(address, *others, key="J6FrOXIkKVLnkOVrL9RxBXkCYdtu9eJIZBjL2qNTaV0=", port=6001):
        data = network(new_world, port=port, others=others)
        data["networks"][0]["network_resources"][0]["wireguard_public_key"] = key
        connection = {"network_id": "shop", "ipaddress": address}
        container = {
            "node_id": new_world.north.node_id,
            "flist": "https://hub.grid.tf/example/web.flist",
            "workload_id": 2,
        }
        return {**data, "containers": [{**container, "network_connection": [connection]}]}

    first = new_world.bring("deploy", shop("10.1.0.10"))
    new_world.call("nodes_publish_wg_ports", node_id=new_world.north.node_id, ports=[6001])
    assert list(taken(new_world, shop("10.1.0.10"))) == [NAME, PORT], "the same twice is a mistake"
    assert list(taken(new_world, shop("10.1.0.11", port=6002))) == [NAME]
    assert list(taken(new_world, shop("10.1.0.11", key="DuQ5NrrJAV8Ggc1ZCYdtu9eJIZBjL2qNTaV0AAAAAAA="))) == [NAME, PORT]
    assert list(taken(new_world, shop("10.1.0.11"), new_world.bob)) == [PORT]
    second = new_world.bring("deploy", shop("10.1.0.11", new_world.south))
    new_world.sign(first, "delete", new_world.bob, new_world.carol)
    for number in (1, 2):
        new_world.gone(f"{first.id}-{number}", new_world.north)
    found = taken(new_world, network(new_world))
    assert f"reservation delete {second.id}" in found[NAME]


@pytest.mark.parametrize("new_world", [{"unknown_nodes": "declared"}], indirect=True)
def test_a_node_can_have_the_longest_id(new_world):
    distant = Machine("n" * 255, new_world.north.key)
    data = network(new_world, distant)
    data["networks"][0]["farmer_tid"] = new_world.frank.tid
    assert new_world.register_signed(data).id
    assert list(taken(new_world, data)) == [NAME, PORT]


def test_only_networks_hold_something(new_world):
    new_world.bring("deploy")
    with new_world.manager.store.read() as reader:
        assert list(reader.documents("node_held")) == []
