"""What containers of customers reach: the internet and their own network, and nothing else."""

import pytest
from support.machines.hosts import FAR, NEAR

pytestmark = pytest.mark.node

BEHIND = ["172.20.5.1", "192.0.2.1", "169.254.42.42"]
"""Addresses of a neighbour of the node: in a private and a public network behind it, and one without a router."""
BY_RULE = "192.88.99.1"
"""One more, whose route is not in the main table, as with Tailscale."""


def test_a_container_reaches_the_internet_and_neither_the_machine_nor_its_neighbours_nor_other_customers(grid):
    here = grid()
    (node,) = here.nodes
    here.add_host(53).answer_names(f"{FAR}.80")
    here.add_host(80).serve("the internet")
    neighbour = here.add_host(90, NEAR).serve("a neighbour")
    node.serve("the machine").run("ip", "address", "add", "10.77.0.1/24", "dev", "eth0")
    for address in ("10.77.0.2/24", *BEHIND):
        neighbour.run("ip", "address", "add", address, "dev", "eth0")
    for address in BEHIND:
        node.run("ip", "route", "add", f"{address}/32", "via", neighbour.address)
    neighbour.ip(f"address add {BY_RULE} dev eth0")
    node.ip(f"route add {BY_RULE} via {neighbour.address} table 52", "rule add lookup 52 priority 5270")
    rules = f"type nat hook prerouting priority dstnat ; tcp dport 8080 dnat to {neighbour.address}:80 ;"
    node.run("nft", f"table ip farmer {{ chain ports {{ {rules} }} ; }}")

    def order(customer, first):
        shop, network = here.container(node, f"10.{first}.1.2"), here.network(node, first=first, ports=first)
        return here.order(customer, networks=[network], containers=[shop])

    alice, bob = order(here.world.alice, 10), order(here.world.bob, 20)
    here.wait(alice)
    here.wait(bob)

    def fetched(*addresses):
        parts = (f"(timeout 3 wget -q -O- http://{each} || echo '{each} is silent') &" for each in addresses)
        return sorted(here.inside(alice, 2, f"{' '.join(parts)} wait").splitlines())

    own = [f"{NEAR}.1", "10.77.0.1", "169.254.0.1"]
    others = [neighbour.address, "10.77.0.2", *BEHIND, BY_RULE]
    ports = [f"{address}:8080" for address in own]
    customers = ["10.20.1.2", f"10.20.1.1/{bob.id}-2/log", f"10.10.1.1/{bob.id}-2/log"]
    assert {node.fetch(f"http://{address}") for address in own} == {"the machine"}
    assert {node.fetch(f"http://{address}") for address in others} == {"a neighbour"}
    assert fetched(f"{FAR}.80", "shop.example") == ["the internet"] * 2
    unreachable = [*own, *others, *ports, *customers]
    assert fetched(*unreachable) == sorted(f"{address} is silent" for address in unreachable)
