"""The ports and the range of a draft's network are free."""

from ipaddress import ip_network

import pytest

from workloadmanager.actors import Caller, Request, Role
from workloadmanager.drafts import Requirements, draft_of, make_network
from workloadmanager.drafts.placement import _network
from workloadmanager.errors import Conflict

from .conftest import NODE, container_with


@pytest.fixture(autouse=True)
def few_ports(monkeypatch):
    monkeypatch.setattr(_network, "PORTS", (range(2000, 2008), range(9000, 9001)))


def test_a_draft_avoids_the_ports_that_reservations_hold_and_that_the_node_reports(grid):
    grid.manager.nodes_publish_wg_ports(node_id=NODE.node_id, ports=[2000, 2001])
    made = [grid.register(container_with("capacity: {cpu: 0.1, memory: 100 MiB}")) for _ in range(7)]
    ports = [each.data.networks[0].network_resources[0].wireguard_listen_port for each in made]
    assert (sorted(ports[:6]), ports[6]) == ([*range(2002, 2008)], 9000)
    with pytest.raises(Conflict, match="has no free port"):
        draft_of(grid.manager, 1, Requirements(zdbs=[1]))
    grid.manager.actors["sign_delete"].ask(Request({"reservation_id": made[0].id}, Caller(Role.operator)))
    (network,) = draft_of(grid.manager, 1, Requirements(zdbs=[1])).data["networks"]
    assert network["network_resources"][0]["wireguard_listen_port"] == ports[0]


def choose_range(grid, *lans, taken=()):
    grid.manager.nodes_publish_interfaces(node_id=NODE.node_id, ifaces=[{"name": "eth0", "addrs": list(lans)}])
    network = make_network("net", [grid.manager.directory.get_node(NODE.node_id)], taken=taken)
    return ip_network(network.fields["iprange"])


def test_a_network_takes_a_range_that_no_lan_has(grid):
    assert choose_range(grid, "10.1.2.3/8", "172.16.0.1/13", "fd00::1/64").subnet_of(ip_network("172.24.0.0/13"))


def test_a_network_takes_the_range_of_a_lan_if_no_other_is_free(grid):
    assert choose_range(grid, "10.1.2.3/8", taken=["172.16.0.0/12"]).subnet_of(ip_network("10.0.0.0/8"))
