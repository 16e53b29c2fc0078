"""The names and ports of networks: a node has each once, from the customer's signature until the deletion."""

import pytest
from world import Machine

from workloadmanager.actors import forget_rooms
from workloadmanager.errors import Conflict

NAME = "data_reservation.networks[0].name"
PORT = "data_reservation.networks[0].network_resources[0].wireguard_listen_port"


def network(own, machine=None, *, name="shop", port=6001, others=()):
    """The data of an order of one network."""
    resources = [
        {"node_id": each.node_id, "iprange": f"10.1.{number}.0/24", "wireguard_listen_port": port}
        for number, each in enumerate((machine or own.north, *others))
    ]
    network = {"workload_id": 1, "name": name, "iprange": "10.1.0.0/16", "network_resources": resources}
    return own.order(volumes=[], networks=[network])


def taken(own, data, customer=None):
    """The fields that are refused, with the reasons; a dry run says the same."""
    reservation = {"customer_tid": (customer or own.alice).tid, "data_reservation": data}
    refusals = [own.refused("reservation_register", reservation=reservation, dry_run=dry) for dry in (False, True)]
    assert refusals[0].errors == refusals[1].errors
    return {each.path: each.message for each in refusals[0].errors}


def test_a_node_has_each_name_of_a_customer_and_each_port_once(own):
    one = own.register_signed(network(own))
    found = taken(own, network(own))
    assert list(found) == [NAME, PORT]
    assert f"reservation {one.id} has a network of this customer with this name" in found[NAME]
    assert f"use another name, or delete that one first: workloadmanager reservation delete {one.id}" in found[NAME]
    assert found[PORT].endswith(f"is used by reservation {one.id}: use another port")
    assert list(taken(own, network(own, port=6002))) == [NAME]
    assert list(taken(own, network(own), own.bob)) == [PORT]
    assert own.register_signed(network(own, port=6002), own.bob).id, "names of other customers are others"
    assert own.register_signed(network(own, own.south)).id, "and so are other nodes"


def test_the_first_who_signs_has_it(own):
    first, second = own.register(network(own)), own.register(network(own))
    own.sign(second, "customer", own.alice)
    before = own.content()
    with pytest.raises(Conflict, match=f"reservation {first.id} has to be registered again.* delete {second.id}; port"):
        own.sign(first, "customer", own.alice)
    assert own.content() == before
    own.sign(second, "delete", own.bob, own.carol)
    assert own.sign(first, "customer", own.alice).next_action == "sign"


def test_it_is_free_when_every_node_has_deleted_the_network(own):
    one = own.bring("delete", network(own, others=[own.south]))
    own.gone(f"{one.id}-1", own.north)
    assert list(taken(own, network(own))) == [NAME, PORT]
    own.gone(f"{one.id}-1", own.south)
    assert own.bring("deploy", network(own)).id


def test_it_is_free_when_nobody_paid_in_time(own):
    own.bring("pay", network(own))
    own.clock.now += 600
    assert own.register_signed(network(own)).id


def test_the_same_registration_can_be_repeated(own):
    data = network(own)
    one = own.register_signed(data)
    own.call("nodes_publish_wg_ports", node_id=own.north.node_id, ports=[6001])
    assert own.register_signed(data).id == one.id
    keyed = network(own, own.south)
    assert own.register(keyed, idempotency_key="k").id == own.register(keyed, idempotency_key="k").id


def test_a_port_that_the_node_reports_is_taken(own):
    own.call("nodes_publish_wg_ports", node_id=own.north.node_id, ports=[6001])
    found = taken(own, network(own))
    assert found == {PORT: f"port 6001 of node '{own.north.node_id}' is used by the node itself: use another port"}
    assert own.register_signed(network(own, port=6002)).id


def test_orders_of_earlier_versions_that_share_a_name_go_on(own):
    documents = own.context().documents
    made = [own.bring("deploy", network(own, port=port, name=str(port))) for port in (6001, 6002)]

    def share(store):
        for one in made:
            case = documents.case(store.get(one.id))
            case.reservation.data_reservation.networks[0].name = "shop"
            store.replace(documents.record(case))
        forget_rooms(store)

    own.manager.store.write(share)
    for one in made:
        assert f"delete {one.id}" in taken(own, network(own, port=6003))[NAME]
        own.report(f"{one.id}-1", own.north)
        own.sign(one, "delete", own.bob, own.carol)
        own.gone(f"{one.id}-1", own.north)
    assert own.register_signed(network(own)).id


def test_a_later_order_adds_a_node_to_a_network(own):
    """It has the same key, port and subnet on the first node, and other addresses."""

    def shop(address, *others, key="J6FrOXIkKVLnkOVrL9RxBXkCYdtu9eJIZBjL2qNTaV0=", port=6001):
        data = network(own, port=port, others=others)
        data["networks"][0]["network_resources"][0]["wireguard_public_key"] = key
        connection = {"network_id": "shop", "ipaddress": address}
        container = {"node_id": own.north.node_id, "flist": "https://hub.grid.tf/example/web.flist", "workload_id": 2}
        return {**data, "containers": [{**container, "network_connection": [connection]}]}

    first = own.bring("deploy", shop("10.1.0.10"))
    own.call("nodes_publish_wg_ports", node_id=own.north.node_id, ports=[6001])
    assert list(taken(own, shop("10.1.0.10"))) == [NAME, PORT], "the same twice is a mistake"
    assert list(taken(own, shop("10.1.0.11", port=6002))) == [NAME]
    assert list(taken(own, shop("10.1.0.11", key="DuQ5NrrJAV8Ggc1ZCYdtu9eJIZBjL2qNTaV0AAAAAAA="))) == [NAME, PORT]
    assert list(taken(own, shop("10.1.0.11"), own.bob)) == [PORT]
    second = own.bring("deploy", shop("10.1.0.11", own.south))
    own.sign(first, "delete", own.bob, own.carol)
    for number in (1, 2):
        own.gone(f"{first.id}-{number}", own.north)
    found = taken(own, network(own))
    assert f"reservation delete {second.id}" in found[NAME]


@pytest.mark.parametrize("own", [{"unknown_nodes": "declared"}], indirect=True)
def test_a_node_can_have_the_longest_id(own):
    distant = Machine("n" * 255, own.north.key)
    data = network(own, distant)
    data["networks"][0]["farmer_tid"] = own.frank.tid
    assert own.register_signed(data).id
    assert list(taken(own, data)) == [NAME, PORT]


def test_only_networks_hold_something(own):
    own.bring("deploy")
    with own.manager.store.read() as reader:
        assert list(reader.documents("node_held")) == []
