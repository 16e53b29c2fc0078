"""Commands ask for the nodes that they need, and do not download the rest of a large farm."""

import os
from collections import Counter

import pytest
from support.world import key_of

import workloadmanager
from workloadmanager.client import Client

NODE_IDS = [key_of(f"rack-{number}").node_id for number in range(12)]
IMAGE = "localhost/shop:1"  # no registry is asked for it
ORDER = ("--customer", "alice", "--container", IMAGE, "--volume", "10GiB", "--for", "30 days", "--no-access", "--yes")


def add_farm(manager):
    """Add a farm whose nodes are called rack-0, rack-1, and so on."""
    farm = manager.directory.add_farm(name="large", farmer_tid=1)
    hardware = {"cru": 8, "mru": 32, "sru": 500}
    for number, node_id in enumerate(NODE_IDS):
        manager.nodes_add(node={"node_id": node_id, "farm_id": farm.id, "total_resources": hardware})
        manager.nodes_edit(node_id=node_id, name=f"rack-{number}")
        manager.nodes_offer(node_id=node_id, kinds=["container", "volume", "network"], images=["docker"])


@pytest.fixture
def server(grid, served):  # noqa: ARG001
    add_farm(served)
    return served


@pytest.fixture
def sent(monkeypatch):
    """How often a server has sent each node in a list."""
    counts = Counter()
    call = Client.call

    def count_nodes(self, name, /, **arguments):
        reply = call(self, name, **arguments)
        if name in ("nodes_find", "nodes_list"):
            counts.update(node.node_id for node in reply.nodes)
        return reply

    monkeypatch.setattr(Client, "call", count_nodes)
    return counts


def order(cli, *options):
    for arguments in (("new", "order.yaml", *ORDER, *options), ("register", "order.yaml")):
        finished = cli("reservation", *arguments)
        assert finished.status == 0, finished.err


@pytest.mark.usefixtures("server")
def test_an_order_at_a_named_node_gets_no_other_node(cli, sent, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_CHECK_IMAGES")
    order(cli, "--node", "rack-3")
    assert set(sent) == {NODE_IDS[3]}


def test_an_order_at_any_node_gets_the_candidates_once(server, cli, sent):
    order(cli)
    chosen_id = server.reservation_get(reservation_id=1).data_reservation.volumes[0].node_id
    assert {sent[node_id] for node_id in NODE_IDS if node_id != chosen_id} == {1}


@pytest.mark.usefixtures("server")
def test_showing_a_node_gets_only_that_node(cli, sent):
    assert cli("node", "show", "rack-3", "--json").document["images"] == ["docker"]
    assert sent == {NODE_IDS[3]: 1}


def test_a_few_names_are_looked_up_and_many_come_from_one_list(server, sent):
    with workloadmanager.connect(server.addresses[0], secret=os.environ["WORKLOADMANAGER_SECRET"]) as client:
        assert client.directory.names_of([NODE_IDS[3], "", "unknown", "x" * 1000]) == {NODE_IDS[3]: "rack-3"}
        assert sent == {NODE_IDS[3]: 1}
        assert client.directory.names_of(NODE_IDS).keys() == set(NODE_IDS)


def test_the_server_reads_no_other_node_to_answer_for_one(server, cli):
    order(cli, "--node", "rack-3")
    (listed,) = (node for node in server.nodes_find().nodes if node.name == "rack-3")
    for collection in ("node", "node_availability", "node_reserved"):
        server.store.write(lambda store, name=collection: store.put_document(name, "unreadable", b"\xc1"))
    (found,) = server.nodes_find(node_id=NODE_IDS[3]).nodes
    assert (found.farm, found.images, found.reserved.ssd, found.free) == ("large", ["docker"], 10, listed.free)
    assert server.nodes_find(node_id=NODE_IDS[3], farm_id=1).nodes == []
