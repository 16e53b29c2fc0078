"""To ufw, firewalld, fail2ban and Docker, an open port is a port of the machine."""

import subprocess
from functools import partial

import pytest
from support.machines.firewalls import start_firewall
from support.machines.joining import RentedServer
from support.machines.node_grids import public_around
from support.machines.own_server import Home, passes
from support.programs import require_programs
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

GAME = {"ports": {"222/tcp": 80, "514/udp": 514, **{f"{port}/tcp": 80 for port in range(7000, 7500)}}}
OFFICE = "198.51.100.200"  # the customer's computer
LIMITS = {
    "ufw": f"ufw allow from {OFFICE} to any port 7100 proto tcp; ufw allow out on eth0; ufw default deny outgoing",
    "firewalld": "firewall-cmd --permanent --add-rich-rule="
    f"'rule family=ipv4 source address={OFFICE} port port=7100 protocol=tcp accept'",
}


def ban(node, address, action):
    require_programs("fail2ban-server")
    node.run("sh", "-ec", "mkdir /run/fail2ban; touch /run/auth.log; rm -f /etc/fail2ban/jail.d/*")
    jail = f"[sshd]\nenabled = true\nport = 222\nlogpath = /run/auth.log\nbanaction = {action}\n"
    node.run("tee", "/etc/fail2ban/jail.local", input=jail)
    node.start("fail2ban-server", "-f", "--logtarget", "/run/fail2ban/log", stdout=subprocess.DEVNULL)
    until(lambda: "sshd" in node.run("fail2ban-client", "status", check=False), "the start of fail2ban")
    node.run("fail2ban-client", "set", "sshd", "banip", address)
    until(lambda: address in node.run("nft", "list", "ruleset"), "the ban")


def list_warnings(home):
    return home.grid.world.manager.nodes_find(node_id=home.node.node_id).nodes[0].warnings


@pytest.mark.parametrize(("name", "action"), [("ufw", "iptables-multiport"), ("firewalld", "nftables")])
def test_a_range_is_opened_around_her_limit_also_after_a_reload_and_a_later_ban_needs_no_agent(grid, name, action):
    here = grid(0)
    node = here.add_node("--open-firewall", kind=RentedServer)
    reload = start_firewall(node, name)
    home = Home(here, node)
    app = home.run(game=GAME)
    until(lambda: home.visit(7100), "the open port")
    node.run("sh", "-ec", f"{LIMITS[name]}; {reload}")
    until(lambda: not home.visit(7100) and all(map(home.visit, (222, 7000, 7099, 7101, 7499))), "the new rules")
    assert (home.visit(7100), home.visit(7100, here.laptop)) == ("", f"game sees {OFFICE}")
    assert "dport 7101-7499" in node.run("nft", "list", "ruleset")
    assert home.visit(222, node)
    assert app.visit(f"{node.address}:222")
    with app.bind_udp(514) as inside, home.udp_peer(514) as peer:
        until(lambda: passes(peer, inside), "a datagram")
        until(lambda: passes(peer, inside), "a further one, although nobody has answered")
    assert list_warnings(home) == []

    node.kill_agent()
    ban(node, home.visitor.address, action)
    assert (home.visit(222), home.visit(222, here.laptop)) == ("", f"game sees {OFFICE}")
    node.start_agent()
    home.clear()
    until(lambda: "7499" not in node.run("nft", "list", "ruleset"), "the end of the rules")


def test_without_her_consent_a_blocked_port_stays_closed_and_she_is_told(grid):
    here = grid(0)
    node = here.add_node()
    node.run("iptables", "-A", "INPUT", "-p", "tcp", "--syn", "-j", "REJECT")
    home = Home(here, node)
    here.wait_for_offers()
    assert list_warnings(home) == []
    home.run(game=GAME)
    until(lambda: list_warnings(home) == ["node_firewall"], "the warning")
    assert home.visit(222) == ""
    assert "7000-7499" in node.run(*node.program, "node", "doctor", "--data-dir", node.folder, "--json", check=False)


def test_her_apps_reach_a_port_at_the_address_of_a_router_without_hairpin_and_those_of_a_friend_do_not(grid):
    here = grid(0)
    router = "203.0.113.77"  # nothing has this address, so only the node itself can send a visit back
    home = Home(here, public_around(here).add_gateway("--address", router))
    friend = home.order(here.world.bob, web={})
    other = home.order(web={})
    app = home.run(git={"ports": {"222/tcp": 80}})
    for visitor in (app, other.wait()):
        assert until(partial(visitor.visit, f"{router}:222"), "the visit").startswith("git ")
    assert friend.wait().visit(f"{router}:222") == ""


def test_ports_and_networks_work_beside_a_gateway_and_the_published_ports_of_docker(grid):
    require_programs("dockerd")
    here = grid(0)
    public = public_around(here)
    node = public.add_gateway("--open-firewall", kind=RentedServer)
    options = ("--storage-driver=vfs", "--default-ulimit=nofile=4096", f"--data-root={node.home}/docker")
    node.start("dockerd", *options, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    home = Home(here, node)
    until(lambda: "Server" in node.run("docker", "version", check=False), "the start of Docker")
    image = home.image.removeprefix("docker://")
    node.run("sh", "-ec", f"podman pull --quiet {image}; podman save {image} | docker load")
    node.run("docker", "run", "--detach", "--name=old", "--hostname=old", "--publish=8080:80", image)

    site = {"name": "choir.gw.example", "port": 80, "workload_id": 2, "node_id": node.node_id}
    git = {"ports": {"10000/tcp": 80}, "shared_networks": {"backend": ["git"]}}  # the port of the first name, too
    app = home.order(text={"publish": [site]}, web={}, git=git)
    client = home.run(client={"shared_networks": {"backend": ["client"]}})
    app.wait()
    assert until(lambda: home.visit(10_000), "the open port") == f"git sees {home.visitor.address}"
    assert public.visitor.fetch("https://choir.gw.example").startswith("web ")
    assert client.visit("git") == f"git sees {client.address()}"
    assert node.run("docker", "exec", "old", "wget", "-qO-", f"{node.address}:10000") == "git sees 172.17.0.2"
    assert client.run(options={2: {"ports": {"8080/tcp": 80}}}) == "reverted"
    assert "docker-proxy" in client.message(2)
    assert home.visit(8080).startswith("old ")
    node.run("docker", "rm", "--force", "old")
