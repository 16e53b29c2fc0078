"""Open ports and shared networks together, on a real node behind a firewall."""

import pytest
from support.machines.firewalls import start_firewall
from support.machines.own_server import Home, passes
from support.waiting import until

pytestmark = pytest.mark.node


def test_visitors_reach_an_open_port_and_apps_reach_each_other_until_they_are_deleted(grid):
    here = grid(0)
    node = here.add_node("--open-firewall")
    start_firewall(node, "a last REJECT")
    home = Home(here, node)
    server = home.order(git={"ports": {"222/tcp": 80, "53/udp": 5353}, "shared_networks": {"backend": ["git"]}})
    client = home.run(web={"shared_networks": {"backend": ["web"]}}, outsider={})
    server.wait()
    assert until(lambda: home.visit(222), "the open port") == f"git sees {home.visitor.address}"
    with server.bind_udp(5353) as inside, home.udp_peer(53) as peer:
        assert until(lambda: passes(peer, inside), "a datagram") == peer.getsockname()
    assert client.visit("git") == f"git sees {client.address()}"
    assert client.visit(server.address(), 3) == ""
    assert (node.folder / "layout").read_text() == "8\n"

    node.run("iptables", "-I", "INPUT", "-s", home.visitor.address, "-j", "REJECT")
    assert (home.visit(222), home.visit(222, here.laptop)) == ("", f"git sees {here.laptop.address}")

    home.clear()
    until(lambda: "dport 222 " not in node.run("iptables", "--list-rules"), "the end of the rule")
    node.run("nft", "delete", "table", "ip", "filter")
    assert here.traces() == []


def test_the_rules_of_an_open_port_are_not_written_again_while_they_are_intact(grid):
    here = grid(0)
    node = here.add_node("--open-firewall")
    reload = start_firewall(node, "a last REJECT")
    Home(here, node).run(git={"ports": {"222/tcp": 80}})

    def list_after_a_check():
        node.run("sh", "-ec", reload)
        until(lambda: "dport 222 " in node.run("iptables", "--list-rules"), "the return of the opening")
        return node.run("nft", "--handle", "list", "table", "ip", "workloadmanager")

    before = list_after_a_check()
    assert list_after_a_check() == before
