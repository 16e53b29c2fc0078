"""The networks of customers on real nodes."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support.machines.hosts import FAR, NEAR
from support.waiting import until

from workloadmanager.node.system._process import enter_netns

pytestmark = pytest.mark.node


@pytest.mark.long
def test_threads_enter_and_leave_networks_independently(grid):
    internet = grid(0)
    spaces = [f"/proc/{host.pid}/ns/net" for host in (internet.laptop, internet.internet)]

    def here():
        return Path("/proc/thread-self/ns/net").stat().st_ino

    def visit():
        with enter_netns(spaces[1]):
            pass
        return here()

    home = here()
    with ThreadPoolExecutor(1) as other:
        other.submit(here).result()  # a thread begins where the one is that starts it
        with enter_netns(spaces[0]):
            assert other.submit(visit).result() == home
    assert here() == home


def page(text):
    """The program of a container that answers web requests with a text."""
    return f"sh -c 'echo {text} > index.html; exec httpd -f -p 80'"


@pytest.mark.long
def test_two_customers_can_use_the_same_addresses_and_names(grid):
    here = grid()
    (node,) = here.nodes

    def order(customer, name, ports):
        shop, network = here.container(node, entrypoint=page(name)), here.network(node, ports=ports)
        (resource,) = network["network_resources"]
        resource["iprange"], resource["peers"][0]["allowed_iprange"] = "10.10.1.1/24", ["10.10.255.2/24"]  # as some do
        return here.order(customer, networks=[network], containers=[shop])

    alice, bob = order(here.world.alice, "alice", 0), order(here.world.bob, "bob", 10)
    for reservation, name in ((alice, "alice"), (bob, "bob")):
        here.wait(reservation)
        assert here.inside(reservation, 2, "wget -q -O- http://10.10.1.2") == name
    here.delete(alice)
    assert here.inside(bob, 2, "wget -q -O- http://10.10.1.2") == "bob"
    here.delete(here.wait(order(here.world.alice, "alice", 0)))  # its name and port are free at once
    here.delete(bob)
    assert here.traces() == []


def test_a_network_connects_nodes_and_reservations_and_what_uses_it_says_when_it_is_gone(grid):
    here = grid()
    north, south = here.nodes[0], here.add_node(network=FAR).start_agent()
    network = here.wait(here.order(networks=[here.network(north, south)]))
    shops = [
        here.container(node, f"10.10.{number}.2", entrypoint=page(number))
        for number, node in enumerate((north, south), 1)
    ]
    shop = here.wait(here.order(containers=shops))
    assert here.inside(shop, 1, "wget -q -O- http://10.10.2.2") == "2"
    assert here.inside(shop, 2, "wget -q -O- http://10.10.1.2") == "1"
    here.delete(network)
    here.wait(shop, "error")
    assert set(here.messages(shop).values()) == {"its network shop is not on this node"}
    assert here.inside(shop, 1, "ip -o link | grep -v lo") == ""
    here.delete(shop)
    assert here.traces() == []


@pytest.mark.long
def test_a_later_reservation_changes_a_network_and_keeps_it(grid):
    """The first order is for one node, the second one adds another node."""
    here = grid(2)
    north, south = here.nodes
    first = here.order(networks=[here.network(north)], containers=[here.container(north, entrypoint=page("north"))])
    here.wait(first)
    second = here.order(
        networks=[here.network(north, south)], containers=[here.container(south, "10.10.2.2", entrypoint=page("south"))]
    )
    here.wait(second)
    assert here.inside(second, 2, "wget -q -O- http://10.10.1.2") == "north"
    here.delete(first)
    here.connect_laptop()
    assert here.laptop.fetch(f"http://10.10.1.1/{second.id}-2/log").startswith("This network has no container")
    here.delete(second)
    assert here.traces() == []


@pytest.mark.long
def test_a_network_is_mended_after_its_tunnel_ended_and_its_interfaces_were_removed(grid):
    here = grid()
    (node,) = here.nodes
    shop = here.container(node, entrypoint=page("shop"))
    order = here.wait(here.order(networks=[here.network(node)], containers=[shop]))
    (space,) = node.namespaces()

    def interfaces():
        lines = node.run("ip", "-n", space, "-o", "link").splitlines()
        return {line.split(": ")[1].partition("@")[0] for line in lines} - {"lo"}

    before = interfaces()
    for pid in node.run("pgrep", "^wireguard", check=False).split():  # a kernel with WireGuard needs no program
        node.run("kill", "-KILL", pid)
    for name in interfaces():
        node.run("ip", "-n", space, "link", "delete", name, check=False)
    until(lambda: interfaces() == before, "the repair")
    here.connect_laptop()
    until(lambda: here.laptop.fetch("http://10.10.1.2") == "shop", "the answer")
    here.delete(order)
    assert here.traces() == []


@pytest.mark.long
def test_the_machine_forwards_for_others_only_if_it_did_before(grid):
    here = grid(2)
    before = {here.nodes[0]: "0", here.nodes[1]: "1"}
    here.add_host(80).serve("the internet")
    neighbour = here.add_host(90, NEAR)
    for interface in ("all", "eth0"):
        neighbour.set(f"ipv4/conf/{interface}/accept_redirects", 0)
    for node, value in before.items():
        node.set("ipv4/ip_forward", value)
    order = here.wait(here.order(networks=[here.network(*here.nodes)]))
    for node, value in before.items():
        neighbour.run("ip", "route", "replace", f"{FAR}.80", "via", node.address)
        assert neighbour.fetch(f"http://{FAR}.80", "--max-time", "1") == ("the internet" if value == "1" else "")
    here.delete(order)
    assert {node: node.get("ipv4/ip_forward") for node in before} == before
    assert here.traces() == []


@pytest.mark.long
def test_a_network_with_addresses_of_version_6_reaches_the_internet_too(grid):
    here = grid(2, "--nameserver", f"{FAR}.53")
    north, south = here.nodes
    here.add_host(53).answer_names(f"{FAR}.80")
    here.add_host(80).serve("the internet")
    shops = [
        here.container(node, f"fd00:10:0:{number}::2", entrypoint=page(number))
        for number, node in enumerate((north, south), 1)
    ]
    order = here.wait(here.order(networks=[here.network(north, south, is_six=True)], containers=shops))
    assert here.inside(order, 2, "wget -q -O- http://[fd00:10:0:2::2]") == "2"
    assert here.inside(order, 2, "wget -q -O- http://shop.example") == "the internet"
    assert here.inside(order, 2, f"wget -q -O- http://[fd00:10:0:1::1]/{order.id}-2/log") == ""
    here.delete(order)
    assert here.traces() == []
