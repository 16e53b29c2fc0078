"""Containers with public addresses: everybody reaches them, on all their ports."""

import sys

import pytest
from support.machines.hosts import NEAR

from workloadmanager.errors import InputError

pytestmark = pytest.mark.node

ROUTED, ON_LINK = "2001:db8:1::/64", "2001:db8:a::/64"
"""A range that the router of a node sends to it, and the range of its own network."""


def test_visitors_reach_a_container_at_its_own_address(grid):
    here = grid(1, "--public-ip6", ROUTED)
    here.add_node("--public-ip6", ON_LINK).start_agent()
    visitor = here.add_host(80).serve("the internet")
    neighbour = here.add_host(90, NEAR).serve("a neighbour")
    here.internet.run("ip", "route", "add", ROUTED, "via", here.nodes[0].address6)

    def settings(node):
        names = ("all/forwarding", "eth0/forwarding", "eth0/accept_ra", "eth0/proxy_ndp")
        return [node.get(f"ipv6/conf/{name}") for name in names], node.run("ip", "-6", "route")

    before = [settings(node) for node in here.nodes]
    script = "hostname > index.html; httpd -p 8080; exec httpd -f -p 80"
    shops = [
        here.container(
            node,
            entrypoint=f"sh -c '{script}'",
            network_connection=[{"network_id": "shop", "ipaddress": f"10.10.{number}.2", "public_ip6": True}],
        )
        for number, node in enumerate(here.nodes, 1)
    ]
    order = here.wait(here.order(networks=[here.network(*here.nodes)], containers=shops))
    for number, host in ((2, "2001:db8:1:"), (3, "2001:db8:a:")):
        address = here.address_of(order, number)
        assert address.startswith(host)
        for port in (80, 8080):
            assert visitor.fetch(f"http://[{address}]:{port}") == f"workload-{order.id}-{number}"
        assert here.inside(order, number, f"wget -q -O- http://[{visitor.address6}]") == "the internet"
        assert here.inside(order, number, f"timeout 2 wget -q -O- http://[{neighbour.address6}]") == ""
    for interface in ("all", "eth0"):
        neighbour.set(f"ipv6/conf/{interface}/accept_redirects", 0)
    neighbour.run("ip", "route", "add", visitor.address6, "via", here.nodes[0].address6)
    assert neighbour.fetch(f"http://[{visitor.address6}]", "--max-time", "1") == ""  # nothing is forwarded for others
    assert here.inside(order, 3, f"wget -q -O- http://[{here.address_of(order, 2)}]") == f"workload-{order.id}-2"
    here.delete(order)
    assert here.traces() == []
    assert [settings(node) for node in here.nodes] == before
    assert [node.run("ip", "-6", "neighbour", "show", "proxy") for node in here.nodes] == ["", ""]


@pytest.mark.long
def test_a_node_without_public_addresses_refuses_a_reservation_for_one(grid):
    here = grid()
    connection = {"network_id": "shop", "ipaddress": "10.10.1.2", "public_ip6": True}
    shop = here.container(here.nodes[0], network_connection=[connection])
    with pytest.raises(InputError, match="its node has no public IPv6 addresses for containers"):
        here.order(networks=[here.network(*here.nodes)], containers=[shop])


@pytest.mark.long
def test_a_range_has_space_for_addresses_that_differ(grid):
    here = grid(0)
    command = [sys.executable, "-m", "workloadmanager.cli", "node", "run", "--farm", "valley", "--once"]
    with pytest.raises(AssertionError, match="2001:db8::/120 is too small; at least a /96 is needed"):
        here.laptop.run(*command, "--folder", here.folder, "--connect", here.address, "--public-ip6", "2001:db8::/120")
