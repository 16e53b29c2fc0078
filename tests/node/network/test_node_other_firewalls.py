"""A node beside the firewalls that machines already have. What it says of them is compared with real connections."""

import os
import re
import shutil
import signal
import socket
import sys
from contextlib import closing

import pytest
from support.machines.firewalls import REJECTS, start_firewall
from support.machines.hosts import FAR, NEAR, Host, Internet
from support.machines.joining import RentedServer
from support.machines.node_grids import public_around
from support.machines.public import Gateway
from support.waiting import until

from workloadmanager.node.doctor._machine import check_firewall
from workloadmanager.node.firewalls._openings import RequiredTraffic, find_blockages, open_blockages

pytestmark = pytest.mark.node

WEB = RequiredTraffic([80], has_containers=False)
BANNED = f"{FAR}.66"


def nft(rules, more=""):
    return f"nft 'table ip own {{ {more} chain input {{ type filter hook input priority 0; {rules}; }}; }}'"


def iptables(*rules):
    return "; ".join(f"iptables {rule}" for rule in rules)


@pytest.fixture
def server(podman, tmp_path):  # noqa: ARG001 - it stands for root
    with closing(Internet(tmp_path)) as internet:
        yield Host(internet, 2).serve("here")


def is_reached(server, number=9):
    return Host(server.internet, number, FAR).fetch(f"http://{server.address}", "--connect-timeout", "0.5") == "here"


@pytest.mark.parametrize(
    "script",
    [
        iptables("-P INPUT DROP", "-A INPUT -p tcp -m multiport --dports 22,70:90 -j ACCEPT"),
        iptables("-A INPUT ! -i eth+ -j DROP", "-A INPUT -p udp -j DROP"),
        iptables("-N slow", "-A slow -m limit --limit 99/s -j RETURN", "-A slow -j DROP", "-A INPUT -j slow"),
        iptables("-P INPUT DROP", f"-A INPUT -s {FAR}.9 -p tcp --dport 80 -j ACCEPT"),
        nft("policy drop; tcp dport @web accept", "set web { type inet_service; elements = { 80, 443 }; };"),
        nft("policy drop; iifname vmap { eth0 : jump world }", "chain world { tcp dport 1-99 counter accept; };"),
    ],
)
def test_a_port_that_visitors_reach_needs_no_rule(server, script):
    server.run("sh", "-ec", script)
    assert is_reached(server)
    with server.network():
        assert find_blockages(WEB) == []


@pytest.mark.parametrize(
    "script",
    [
        iptables("-P INPUT DROP", f"-A INPUT -s {BANNED} -j REJECT", "-A INPUT -p udp --dport 80 -j ACCEPT"),
        iptables(f"-A INPUT -s {BANNED} -j REJECT", "-A INPUT -j REJECT", "-A INPUT -p tcp --dport 80 -j ACCEPT"),
        f"iptables-legacy -P INPUT DROP; iptables-legacy -A INPUT -s {BANNED} -j REJECT",
        nft(f"ip saddr {BANNED} reject; tcp dport 8080 accept; goto rest", "chain rest { reject; };"),
    ],
)
def test_a_closed_port_is_opened_but_not_for_a_banned_address(server, script):
    server.run("sh", "-ec", script)
    assert not is_reached(server)
    with server.network():
        assert "--open-firewall" in check_firewall(WEB).next
        open_blockages(find_blockages(WEB))
        assert find_blockages(WEB) == []
    assert (is_reached(server, 10), is_reached(server, 66)) == (True, False)


@pytest.mark.parametrize("rule", ["-I INPUT -p tcp --dport 80 -j REJECT", "-I INPUT -j REJECT"])
def test_what_the_owner_closes_afterwards_is_reported_and_stays_closed(server, rule):
    server.run("iptables-restore", input=REJECTS)
    with server.network():
        open_blockages(find_blockages(WEB))
        server.run("sh", "-ec", iptables(rule))
        open_blockages(find_blockages(WEB))
        assert "change your own rules for TCP 80" in check_firewall(WEB).next
    assert not is_reached(server)


def start_service(server):
    as_in_its_unit = ("setpriv", "--no-new-privs", "--bounding-set=-all,+net_admin,+net_raw")
    server.start(*as_in_its_unit, sys.executable, "-I", "-m", "workloadmanager.node.firewalls")


def test_the_service_of_a_server_opens_its_ports_again_after_a_reload_and_port_80_only_for_certbot(server):
    (server.home / "certbot").symlink_to(shutil.which("sleep"))
    certbot = server.start(server.home / "certbot", "infinity")
    start_service(server)
    for visitor in (9, 10):
        server.run("iptables-restore", input=REJECTS)
        until(lambda: "TCP 8901" in server.run("iptables", "--list-rules"), "the rules")
        assert is_reached(server, visitor)
    certbot.kill()
    certbot.wait()
    server.run("iptables", "-N", "change")
    until(lambda: "TCP 80" not in server.run("iptables", "--list-rules"), "the end of the rule")
    assert not is_reached(server, 11)


def test_the_service_tells_the_server_from_another_program(server):
    listen = ("setpriv", "--reuid=61234", "busybox", "httpd", "-h", "/usr", "-p", "8901")
    server.run(*listen, "-r", "serve", "-r", "/etc/workloadmanager/serve.toml")  # as in the server's command line
    server.run("busybox", "httpd", "-p", "443")
    server.run("iptables-restore", input=REJECTS)
    start_service(server)
    until(lambda: "TCP 8901" in server.run("iptables", "--list-rules"), "the rule")
    assert server.run("iptables", "--list-rules").count("workloadmanager:") == 1


@pytest.mark.parametrize(
    "name", ["a last REJECT", *(pytest.param(name, marks=pytest.mark.long) for name in ("nftables", "firewalld"))]
)
def test_a_gateway_opens_neither_a_taken_ssh_port_nor_the_web_server_at_another_address(grid, name):
    def answers(target):
        return bool(public.visitor.fetch(f"http://{target}", "--head", "--connect-timeout", "1"))

    here = grid(0)
    public = public_around(here)
    node = public.add_gateway("--open-firewall", kind=RentedServer if name == "firewalld" else Gateway)
    node.ip(f"address add {NEAR}.77/24 dev eth0")
    others = (f"{node.address}:2222", f"{NEAR}.77:80")
    for target in others:
        node.run("busybox", "httpd", "-p", target)
    assert all(map(answers, others))
    start_firewall(node, name)
    node.start_agent("--gateway-listen", node.address)
    here.wait_for_offers()
    assert answers(node.address)
    assert not any(map(answers, others))
    assert here.world.manager.nodes_find(node_id=node.node_id).nodes[0].warnings == []
    node.restart_agent("--gateway-listen", node.address, "--no-open-firewall")
    until(lambda: not answers(node.address), "the end of the rule")


@pytest.mark.long
def test_the_port_of_a_tunnel_is_not_opened_for_another_program(grid):
    here = grid(0)
    node = here.add_node("--open-firewall")
    start_firewall(node, "a last REJECT")
    node.start_agent()
    here.wait(here.order(networks=[here.network(node)]))
    until(lambda: f"UDP {node.port}" in node.run("iptables", "--list-rules"), "the rule")
    netns = node.ip("netns list").split()[0]
    tunnel = re.search(r": (w\w+):", node.run("ip", "-n", netns, "link"))[1]
    node.process.send_signal(signal.SIGSTOP)
    node.run("ip", "-n", netns, "link", "delete", tunnel)
    until(lambda: f":{node.port} " not in node.run("ss", "-lun"), "the free port")
    with node.network(), socket.socket(type=socket.SOCK_DGRAM) as other:
        other.bind(("", node.port))
        node.process.send_signal(signal.SIGCONT)
        os.kill(node.process.pid, signal.SIGCONT)  # nsenter has stopped with it
        node.run("iptables", "-N", "change")
        until(lambda: f"UDP {node.port}" not in node.run("iptables", "--list-rules"), "the end of the rule")


@pytest.mark.parametrize(
    "name",
    [
        "a last REJECT",
        *(pytest.param(name, marks=pytest.mark.long) for name in ("Docker", "nftables", "ufw", "firewalld")),
    ],
)
def test_a_node_keeps_its_rules_while_it_needs_them_and_its_customers_stay_isolated(grid, name):
    def reaches(host):
        return "here" in here.inside(app, 2, f"timeout 2 wget -qO- {host.address}")

    def list_rules():
        return node.run("nft", "--stateless", "list", "ruleset")

    here = grid(0)
    site = here.add_host(9).serve("here")
    neighbour = here.add_host(8, NEAR).serve("here")
    node = here.add_node(kind=RentedServer).serve("here")
    reload = start_firewall(node, name)
    node.start_agent("--open-firewall")
    app = here.wait(here.order(networks=[here.network(node)], containers=[here.container(node)]))
    assert here.world.manager.nodes_find(node_id=node.node_id).nodes[0].warnings == []
    until(lambda: reaches(site), "the way out")
    node.run("sh", "-ec", reload)
    until(lambda: reaches(site), "the return of the rules")
    assert (reaches(neighbour), reaches(node)) == (False, False)
    here.connect_laptop()
    until(lambda: here.laptop.fetch("http://10.10.1.2", "--head"), "an answer through the tunnel")

    assert (f"dport {node.port}" in list_rules()) == (name != "Docker")
    here.delete(app)
    until(lambda: f"dport {node.port}" not in list_rules(), "the end of the tunnel's rule")
    node.restart_agent("--no-open-firewall")
    until(lambda: not any(word in list_rules() for word in ("workloadmanager:", "dport 2222")), "the end of all rules")


@pytest.mark.long
def test_a_download_passes_an_uplink_with_a_small_mtu_whose_provider_drops_larger_packets(grid):
    here = grid()
    (node,) = here.nodes
    site = here.add_host(9).serve("x" * 100_000)
    site.ip("link set eth0 gso_max_segs 1")
    node.ip("link set eth0 mtu 1450")
    app = here.wait(here.order(networks=[here.network(node)], containers=[here.container(node)]))
    assert here.inside(app, 2, f"timeout 20 wget -qO- {site.address} | wc -c") == "100001"


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "save", "load"),
    [
        ("a last REJECT", "iptables-save > saved", "iptables-restore saved"),
        ("nftables", "(echo flush ruleset; nft list ruleset) > saved", "nft -f saved"),
    ],
)
def test_rules_that_the_owner_has_saved_neither_double_nor_come_back_out_of_date(grid, name, save, load):
    def list_rules():
        return node.run("nft", "--stateless", "list", "ruleset")

    here = grid(0)
    node = here.add_node("--open-firewall")
    start_firewall(node, name)
    node.start_agent()
    deleted = here.wait(here.order(networks=[here.network(node)]))
    until(lambda: f"dport {node.port}" in list_rules(), "the tunnel's rule")
    node.run("sh", "-ec", save)
    here.wait(here.order(networks=[here.network(node, name="other", first=11, ports=100)]))
    here.delete(deleted)
    node.ip("address add 192.0.2.1/28 dev eth0")
    until(lambda: f"dport {node.port}" not in list_rules() and "192.0.2.0/28" in list_rules(), "the new rules")

    node.run("sh", "-ec", load)
    until(lambda: "192.0.2.0/28" in list_rules(), "the protection of the new neighbours")
    until(lambda: f"dport {node.port}" not in list_rules(), "the end of the saved rule")
    until(lambda: f"dport {node.port + 100}" in list_rules(), "the rule of the other tunnel")
    assert list_rules().count("dport 2222") == 1


@pytest.mark.long
def test_a_gateway_serves_behind_a_ufw_that_denies_outgoing_traffic_and_its_later_bans_hold(grid):
    def reaches(host):
        return "here" in here.type_as_alice(f"exec web -- sh -c 'timeout 2 wget -qO- {host.address}; true'")

    def visit():
        return public.visitor.fetch("https://choir.gw.example/etc/passwd", "--fail", "--max-time", "3")

    here = grid(0)
    public = public_around(here)
    node = public.add_gateway("--open-firewall", "--trial-time", "1", kind=RentedServer)
    start_firewall(node, "ufw")
    node.run("sh", "-ec", "ufw allow out on eth0; ufw default deny outgoing")
    node.start_agent()
    site, banned = (here.add_host(number).serve("here") for number in (9, 10))
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    (here.laptop.home / "compose.yaml").write_text("name: choir\nservices: {web: {image: 'busybox:1', working_dir: /}}")
    here.type_as_alice("up --yes --publish web:80=choir")
    until(visit, "an answer")

    node.run("sh", "-ec", f"ufw deny from {public.visitor.address}; ufw route deny to {banned.address}")
    assert (bool(visit()), reaches(banned), reaches(site)) == (False, False, True)
    node.run("sh", "-ec", iptables("-P INPUT ACCEPT", "-P OUTPUT ACCEPT", "-F", "-X"))
    until(lambda: reaches(banned), "the way out after a flush")
