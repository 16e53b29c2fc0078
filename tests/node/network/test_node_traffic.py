"""What a node records, closes and limits. The tests share one node, and all their hosts are mocks."""

import json
import socket
import time

import pytest
from support.machines.hosts import FAR
from support.machines.node_faults import Programs
from support.waiting import until

from workloadmanager.node import read_traffic

pytestmark = pytest.mark.node

MIB = 2**20
DAY = 86_400


@pytest.fixture(scope="module")
def site(here):
    """A host that answers at the ports of the web and of mail, and has a file of one MiB."""
    host = here.add_host(80).serve("hello")
    (host.home / "pages/large").write_bytes(bytes(MIB))
    for port in (25, 587):
        host.run("busybox", "httpd", "-p", port, "-h", host.home / "pages")
    return host


def type_at(node, *words):
    return node.run("workloadmanager", "node", *words, "--data-dir", node.folder, check=False)


def get_offer(here):
    return here.world.manager.nodes_find(node_id=here.nodes[0].node_id).nodes[0]


def test_an_address_leads_to_its_app_for_14_days_even_after_a_restart_and_the_deletion(here, site, order, container):
    (node,) = here.nodes
    shop = here.wait(order(containers=[container(options={"name": "web"})], text={"name": "shop"}))
    here.wait(order(containers=[container()]))
    here.inside(shop, 1, f"wget -qO /dev/null {site.address}/large")
    until(lambda: read_traffic(node.folder, site.address), "the save")
    node.kill_agent()
    here.inside(shop, 1, f"wget -qO /dev/null {site.address}:587/large")
    node.start_agent()
    here.delete(shop)

    (app,) = json.loads(type_at(node, "traffic", "--to", f" {site.address}:80 ", "--json"))["apps"]
    assert (app["reservation_id"], app["name"], app["customer"]) == (shop.id, "shop", "alice.3bot")
    assert {(each["service"], each["port"]) for each in app["destinations"]} == {("web", 80), ("web", 587)}
    assert 2 * MIB < sum(each.received for each in read_traffic(node.folder)) < 2.2 * MIB
    assert site.address in type_at(node, "traffic")
    assert read_traffic(node.folder, f"{FAR}.8") == []
    assert read_traffic(node.folder, f"{FAR}.0/24", now=int(time.time()) + 13 * DAY)
    assert read_traffic(node.folder, now=int(time.time()) + 14 * DAY + 60) == []


@pytest.mark.long
def test_a_network_that_sends_nothing_to_the_internet_is_saved_without_a_program(here):
    (node,) = here.nodes
    programs = Programs(node)
    node.restart_agent()

    def count_bytes():
        return sum(app.tunnel_received for app in read_traffic(node.folder))

    def saves_without_nft():
        calls = len(programs.calls)
        before = count_bytes()
        here.laptop.fetch("http://10.10.1.1/")
        until(lambda: count_bytes() > before, "the save")
        return len(programs.calls) == calls > 0

    until(saves_without_nft, "a save without a program")


@pytest.mark.long
def test_port_25_is_closed_unless_the_farmer_opens_it_or_it_always_was_open(here, site, launch):
    (node,) = here.nodes
    app = here.wait(launch())

    def call(port):
        return here.inside(app, 1, f"wget -qO- {site.address}:{port} 2>&1")

    assert "refused" in call(25)
    assert call(587) == "hello"
    assert "mail" not in get_offer(here).features

    (node.folder / "mail-closed-by-default").unlink()  # as in the folder of an earlier release
    node.restart_agent()
    until(lambda: call(25) == "hello", "the open port")
    assert "mail" in get_offer(here).features
    assert "--no-allow-mail" in type_at(node, "doctor")

    node.restart_agent("--no-allow-mail")
    until(lambda: "refused" in call(25), "the closed port")
    node.restart_agent("--allow-mail")
    until(lambda: call(25) == "hello", "the open port")
    assert "--no-allow-mail" not in type_at(node, "doctor")


def test_the_bandwidth_of_a_running_network_is_limited_in_each_direction_and_freed_again(here, site, launch):
    (node,) = here.nodes
    app = here.wait(launch())

    def count_limits():
        return node.run("sh", "-c", "tc qdisc; ip -all netns exec tc qdisc").count("rate 8Mbit")

    node.restart_agent("--bandwidth", "8 Mbit/s")
    until(lambda: count_limits() == 4, "the limits")
    assert get_offer(here).bandwidth == 8000
    for host, address in ((site, site.address), (here.laptop, "10.10.255.2")):
        with host.network(), socket.create_server((address, 9000)) as server:
            server.settimeout(60)
            echo = f"head -c {MIB} >/dev/null; head -c {MIB} /dev/zero"
            here.podman(app, 1, "exec --detach", "nc", address, "9000", "-e", "sh", "-c", echo)
            with server.accept()[0] as connection, connection.makefile("rb") as answer:
                begun = time.monotonic()
                connection.sendall(bytes(MIB))
                assert len(answer.read(MIB)) == MIB
        assert time.monotonic() - begun > 1.8
    node.restart_agent()
    until(lambda: count_limits() == 0, "the end of the limits")


@pytest.mark.long
def test_the_farmer_hears_of_an_app_with_more_destinations_than_the_node_keeps(here, site):
    """A peer of the tunnel sends them, which counts for the app that has the network."""
    (node,) = here.nodes
    here.laptop.run("wg", "set", "shop", "peer", node.wireguard[1], "allowed-ips", f"10.10.1.0/24,{site.address}")
    here.laptop.ip(f"route add {site.address} dev shop")
    with node.agent_paused(), here.laptop.network(), socket.socket(type=socket.SOCK_DGRAM) as sender:
        for port in range(10_000, 15_000):
            sender.sendto(b"", (site.address, port))
            if port % 200 == 0:  # lets the queues drain
                assert here.laptop.fetch(f"http://{site.address}") == "hello"
    (app,) = until(lambda: read_traffic(node.folder, f"{FAR}.8"), "the save")
    assert (app.is_complete, app.destinations) == (False, [])
    senders = {each.service for app in read_traffic(node.folder, site.address) for each in app.destinations}
    assert "10.10.255.2" in senders
