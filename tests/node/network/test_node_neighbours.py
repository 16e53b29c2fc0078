"""No customer disturbs another one or the farmer, and the farmer's programs open nothing. The tests share one node."""

import resource
import socket
import sys
from contextlib import ExitStack

import pytest
from support.machines.hosts import FAR, NEAR
from support.machines.node_faults import Programs
from support.machines.nodes import new_keys
from support.waiting import until

from workloadmanager.errors import InputError

pytestmark = pytest.mark.node


def network_with(here, **peer):
    """Another network on the node, with one more peer."""
    network = here.network(*here.nodes, name="other", first=20, ports=20)
    peer = {"public_key": new_keys()[1], "allowed_iprange": ["10.20.2.0/24"], **peer}
    network["network_resources"][0]["peers"].append(peer)
    return network


def endpoints(node):
    """Where the tunnels of a node send their packets."""
    return node.run("ip", "-all", "netns", "exec", "wg", "show", "all", "endpoints")


@pytest.mark.long
def test_a_peer_whose_name_does_not_resolve_holds_up_nobody_and_is_reached_once_it_does(here, order, launch):
    (node,) = here.nodes
    resolver = here.add_host(53)
    with resolver.network(), socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("", 53))
        his = order(here.world.bob, networks=[network_with(here, endpoint="node.example.org:9100")])
        here.wait(launch())
    resolver.answer_names(f"{FAR}.99")
    here.wait(his)
    until(lambda: f"{FAR}.99:9100" in endpoints(node), "the endpoint")


def test_the_node_sends_nothing_to_an_endpoint_in_the_network_of_the_farmer(here, order):
    """Unless a node of the same network is there, as in the tests with two nodes."""
    here.wait(order(networks=[network_with(here, endpoint=f"{NEAR}.90:9100")]))
    assert f"{NEAR}.90" not in endpoints(here.nodes[0])


@pytest.mark.long
def test_thousands_of_ranges_take_no_more_programs_than_a_few(here, order):
    (node,) = here.nodes
    programs = Programs(node)
    node.restart_agent()
    ranges = [f"10.{40 + number // 256}.{number % 256}.0/24" for number in range(5000)]
    here.wait(order(networks=[network_with(here, allowed_iprange=ranges)]))
    assert 0 < len(programs.calls) < 200
    assert ranges[-1] in node.run("ip", "-all", "netns", "exec", "ip", "route")


def test_a_network_cannot_take_a_system_port(here, order):
    network = network_with(here)
    network["network_resources"][0]["wireguard_listen_port"] = 53
    with pytest.raises(InputError, match="wireguard_listen_port"):
        order(networks=[network])


@pytest.mark.long
def test_silent_readers_of_logs_do_not_use_up_the_files_of_the_agent(here, order, launch):
    """Its limit is low here. Another customer's order is deployed meanwhile."""
    (node,) = here.nodes
    reservation = here.wait(launch("echo open; exec sleep 600"))
    resource.prlimit(node.process.program, resource.RLIMIT_NOFILE, (256, 4096))
    with ExitStack() as held:
        with here.laptop.network():
            for _ in range(400):
                reader = held.enter_context(socket.socket())
                reader.settimeout(0)
                reader.connect_ex(("10.10.1.1", 80))
        network = here.network(node, name="other", first=20, ports=20)
        shop = here.container(node, network_connection=[{"network_id": "other", "ipaddress": "10.20.1.2"}])
        here.wait(order(here.world.bob, networks=[network], containers=[shop]))
    assert "Too many open files" not in node.log.read_text()
    until(lambda: here.output(reservation) == "open", "the logs")
    node.restart_agent()


@pytest.mark.long
def test_containers_do_not_reach_the_machine_while_another_program_has_flushed_its_rules(here, launch):
    """Debian's nftables.conf begins so. Afterwards, the rules come back."""
    (node,) = here.nodes
    server, neighbour = here.add_host(80).serve("the internet"), here.add_host(90, NEAR).serve("a neighbour")
    node.serve("the machine")
    reservation = here.wait(launch())

    def reached(*hosts):
        parts = (f"timeout 2 wget -q -O- http://{each.address} &" for each in hosts)
        return here.inside(reservation, 1, f"{' '.join(parts)} wait")

    with node.agent_paused():
        node.run("nft", "flush", "ruleset")
        assert reached(node, neighbour) == ""
    until(lambda: node.run("nft", "list", "ruleset"), "the repair")
    assert until(lambda: reached(node, neighbour, server), "an answer") == "the internet"
    assert node.get("ipv4/ip_forward") == "0"


def test_the_space_of_a_volume_stays_taken_after_fstrim(here, order):
    (node,) = here.nodes
    volume = here.wait(order(volumes=[{"node_id": node.node_id, "size": 1}]))
    (file,) = node.folder.glob(f"workloads/{volume.id}-1.*/disk.img")
    node.run("fstrim", file.with_suffix(""), check=False)
    assert file.stat().st_blocks * 512 >= 2**30


@pytest.mark.long
def test_a_route_in_another_table_leads_to_the_network_of_the_farmer_too(here, launch):
    """As the routes of a VPN do."""
    (node,) = here.nodes
    office = here.add_host(82).serve("the office")
    reservation = here.wait(launch())

    def fetch():
        return here.inside(reservation, 1, f"timeout 2 wget -q -O- http://{office.address}")

    assert until(fetch, "the page") == "the office"
    node.run("ip", "route", "add", office.address, "via", f"{NEAR}.254", "table", "52")
    until(lambda: not fetch(), "the new rule")


@pytest.mark.long
def test_one_network_cannot_fill_the_connection_table_of_the_machine(here, launch):
    (node,) = here.nodes
    server, limit = here.add_host(81), int(node.get("netfilter/nf_conntrack_max")) // 16
    here.wait(launch())
    pid = node.podman("inspect", "--format", "{{.State.Pid}}", node.podman("ps", "--quiet", "--latest"))
    lasting = "echo 900 > /proc/sys/net/netfilter/nf_conntrack_udp_timeout"  # expired entries are counted for a while
    for prefix in ((), *(("ip", "netns", "exec", name) for name in node.namespaces())):
        node.run(*prefix, "sh", "-c", lasting)
    script = (
        "import socket; sockets = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(100)]\n"
        f"for n in range({limit + 2000}): sockets[n % 100].sendto(b'', ('{server.address}', 1 + n // 100))"
    )
    node.run("nsenter", "--net", "--target", pid, sys.executable, "-c", script)
    assert limit // 2 < int(node.get("netfilter/nf_conntrack_count")) < limit + 1000
