"""``setup --single-host`` makes a rented server a whole grid. ``make machine`` does the same with a real systemd."""

import json
import re
import shutil
import ssl
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

import pytest
from support.machines.busy_authority import BusyFront, age_certificate
from support.machines.firewalls import REJECTS
from support.machines.hosts import FAR, HOME, Host, Internet
from support.machines.images import busybox
from support.machines.joining import NewMachine, RentedServer
from support.machines.public import Authority, HomeRouter, NameServer
from support.machines.registries import Registry
from support.machines.terminals import Terminal
from support.waiting import until

pytestmark = pytest.mark.node

HOST = "grid.example"
URL = f"https://{HOST}"
ETC = "/etc/workloadmanager"
ASK_OWN_NAME = f"printf 'GET / HTTP/1.0\\r\\nHost: choir.{HOST}\\r\\n\\r\\n' | nc -w 5 choir.{HOST} 80"


@pytest.fixture
def around(podman):  # noqa: ARG001 - it has to be there
    """An internet with DNS, a certificate authority and the laptop of alice."""
    with TemporaryDirectory(prefix="grid-") as folder, closing(Internet(Path(folder))) as internet:
        Path(folder).chmod(0o711)  # users of containers have to pass through
        dns = NameServer(internet).records
        authority = Authority(internet)
        alice = Terminal(internet, 200, FAR)
        alice.environment |= dict.fromkeys(("SSL_CERT_FILE", "CURL_CA_BUNDLE"), str(authority.bundle))
        yield SimpleNamespace(internet=internet, dns=dns, authority=authority, alice=alice)


@pytest.fixture
def server(around):
    server = RentedServer(around.internet, 2)
    around.dns.update(dict.fromkeys((HOST, f"*.{HOST}"), server.address))
    return server


def set_up(around, server, *options, status=0, pool=("--pool", "1GiB")):
    """Run the whole command of the first time. Later runs need neither its options nor its variable."""
    node = ("--acme", around.authority.url, "--data-dir", server.folder, "--image-space", "1GiB")
    first = ("--single-host", "--owner", "alice", *node, *pool, *options)
    return server.set_up(HOST, *first, status=status, SSL_CERT_FILE=str(around.authority.bundle))


def link_in(printed):
    return re.search(f"{URL}/login#invitation=[^']+", printed)[0]


def deploy(around):
    Registry(Host(around.internet, 5, FAR)).push("library/busybox:1", busybox({"/srv/index.html": "sings"}))
    (around.alice.home / "compose.yaml").write_text("name: choir\nservices: {web: {image: 'busybox:1'}}")
    around.alice.type("up", "--yes", "--publish", "web:80")
    assert around.alice.fetch(f"https://choir.{HOST}") == "sings"


def list_nodes(alice):
    return json.loads(alice.type("node", "find", "--json"))["nodes"]


def certificate_at_port_8901(around, server):
    with around.alice.network():
        return ssl.get_server_certificate((server.address, 8901))


def test_all_that_a_machine_lacks_is_named_at_once_and_nothing_is_changed(around, server):
    server.serve("another web server")
    server.uninstall("wg")
    server.mount_disk(server.folder, "4G")
    server.run("iptables-restore", input=REJECTS.replace("22", "22,80,4430"))
    around.dns.clear()
    around.dns.update({HOST: f"{FAR}.77", f"{HOST}/AAAA": "2001:db8:b::77"})
    printed = set_up(around, server, "--yes", "--ssh-port", "80", status=1)
    assert f"{HOST} leads to {FAR}.77, and not to this machine: change its A record to {server.address}" in printed
    assert f"remove the AAAA record of {HOST}" in printed
    assert f"add an A record for *.{HOST} with {server.address}" in printed
    assert "another program has TCP port 80" in printed
    assert "name a free port with --ssh-port" in printed
    assert "the firewall blocks TCP 443, TCP 8901, traffic from containers" in printed
    assert "only 3 GiB of disk are free" in printed
    assert "packages are missing: wireguard-tools" in printed
    assert (server.path(ETC).exists(), list(server.units.iterdir()), server.apt_calls()) == (False, [], [])


@pytest.mark.long
def test_the_first_setup_needs_an_owner_with_a_valid_name(server):
    assert "--owner: is needed" in server.set_up(HOST, "--single-host", status=1)
    assert "--owner: a name has 1 to 40" in server.set_up(HOST, "--single-host", "--owner", "a" * 41, status=1)


@pytest.mark.long
def test_the_server_of_a_public_grid_is_not_taken_over(around, server):
    server.path(ETC).mkdir()
    configuration = server.path(f"{ETC}/serve.toml")
    configuration.write_text(text := f'[serve]\nhttp = ["127.0.0.1:8900"]\n[web]\nurl = "{URL}"\n')
    assert "is not that of a single host" in set_up(around, server, status=1)
    assert configuration.read_text() == text


def test_one_command_makes_a_private_grid_and_a_second_run_keeps_what_is_there(around, server):
    alice = around.alice
    server.uninstall("wg")
    server.run("iptables-restore", input=REJECTS)
    assert "or with --yes" in set_up(around, server, status=1)
    printed = set_up(around, server, "--yes", "--title", "Choir", "--ssh-port", "2200", pool=("--pool", "none"))
    assert server.apt_calls()[-1].endswith(" wireguard-tools")
    assert "does not answer" not in printed
    assert "--dport 2200 -j ACCEPT" in printed
    assert "Choir" in alice.fetch(URL, "--location")
    assert "only the operator adds users" in alice.type(
        "user", "add", "mallory", "--no-passphrase", "--connect", URL, status=1
    )
    alice.type("login", link_in(printed), "--no-passphrase")
    alice.type("user", "edit", "alice", "--name", "alicia", "--sign-with", "alice")
    (before,) = list_nodes(alice)
    assert (before["farm"], before["approved"], before["gateway"]) == ("home", True, HOST)

    server.run("iptables-restore", input=REJECTS)
    until(lambda: "8901" in server.run("iptables", "--list-rules"), "the return of the rules")
    caddy = server.caddy()
    configuration = server.path(f"{ETC}/serve.toml")
    configuration.write_text(edited := f"# Mine.\n{configuration.read_text()}")
    again = json.loads(server.set_up(HOST, "--overcommit", "1", "--json"))
    assert (again["owner"], again["invitation"], again["problem"]) == ("alicia", "", "")
    assert (server.caddy(), configuration.read_text(), around.authority.issued) == (caddy, edited, 1)
    assert "--ssh-port=2200" in (server.units / "workloadmanager-node.service").read_text()
    (after,) = list_nodes(alice)
    assert after["node_id"] == before["node_id"]
    assert after["total"]["memory"] < before["total"]["memory"]
    assert len(server.backups()) == 1

    choices = server.path(f"{ETC}/single-host.toml")
    choices.write_text(re.sub('version = ".*"', 'version = "0.1.0"', choices.read_text()))
    assert "its owner is still alicia" in set_up(around, server)
    assert len(server.backups()) == 2
    assert after["pool"]["disk"] == 0 < list_nodes(alice)[0]["pool"]["disk"]


@pytest.mark.long
def test_a_new_host_gets_a_pool_with_most_of_its_disk_and_keeps_it(around, server):
    server.mount_disk(server.folder, "20G")
    assert "with 14GiB for all apps" in set_up(around, server, pool=())
    assert "--overcommit is ignored" in server.set_up(HOST, "--overcommit", "8")
    assert "keeps it" in server.set_up(HOST, "--pool", "none", status=1)
    assert "--pool: is more than the 16 GiB" in server.set_up(HOST, "--pool", "19GiB", status=1)
    assert server.path(server.folder / "pool.img").stat().st_size == 14 * 2**30


@pytest.mark.long
def test_caddy_is_a_service_whose_new_certificate_reaches_port_8901_where_a_second_machine_joins(around, server):
    alice = around.alice
    alice.type("login", link_in(set_up(around, server)), "--no-passphrase")
    before = certificate_at_port_8901(around, server)
    certificates = server.folder / "gateway/caddy/certificates"
    shutil.rmtree(certificates)
    server.kill_caddy()
    until(lambda: any(certificates.glob(f"*/{HOST}/{HOST}.json")), "a new certificate")
    server.run("systemctl", "is-active", "--quiet", "workloadmanager-gateway")
    server.run("systemctl", "start", "workloadmanager-certificate")
    until(lambda: certificate_at_port_8901(around, server) != before, "the reload of the certificate")

    second = NewMachine(HomeRouter(around.internet, 100), 3, network=HOME)
    second.environment["SSL_CERT_FILE"] = str(around.authority.bundle)
    status, printed = second.join(URL, json.loads(alice.type("farm", "token", "home", "--json"))["token"])
    assert status == 0, printed
    assert [node["farm"] for node in list_nodes(alice)] == ["home", "home"]


@pytest.mark.long
def test_behind_a_firewall_with_nat_it_fails_until_the_ports_are_open_and_then_follows_the_public_address(around):
    router = HomeRouter(around.internet, 100)
    router.run("nft", "flush chain ip home in; flush chain ip home through")
    server = RentedServer(router, 2, network=HOME)
    around.dns.update(dict.fromkeys((HOST, f"*.{HOST}"), router.address))
    printed = set_up(around, server, status=1)
    assert "The certificate authority says" in printed
    assert "open TCP 80 and 443" in printed

    forward = f"type nat hook prerouting priority dstnat; iifname eth0 dnat to {server.address};"
    router.run("nft", f"table ip forwarding {{ chain inward {{ {forward} }}; }}")
    around.alice.type("login", link_in(set_up(around, server)), "--no-passphrase")
    deploy(around)
    assert "308" in around.alice.type("exec", "web", "--", "sh", "-c", ASK_OWN_NAME)

    unit = server.units / "workloadmanager-node.service"
    unit.write_text(unit.read_text().replace(f"--address={HOST}", f"--address={router.address}"))  # as 0.21 wrote it
    (server.home / "hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {HOST}\n")
    server.run("mount", "--bind", server.home / "hosts", "/etc/hosts")
    new = f"{router.lan}.101"
    router.ip(f"address delete {router.address}/24 dev eth0", f"address add {new}/24 dev eth0")
    router.ip(f"route replace default via {router.lan}.254")
    around.dns.update(dict.fromkeys((HOST, f"*.{HOST}"), new))
    server.set_up(HOST)
    assert f"--address={HOST}" in unit.read_text()
    assert "308" in around.alice.type("exec", "web", "--", "sh", "-c", ASK_OWN_NAME)


@pytest.mark.long
def test_cloudflare_and_a_wrong_record_that_the_machines_resolver_hides_are_named(around, server):
    server.answer_names("127.0.1.1", "127.0.0.53")
    server.path("/run/systemd/resolve").mkdir()
    shutil.copy(server.home / "resolv.conf", server.path("/run/systemd/resolve"))
    (server.home / "resolv.conf").write_text("nameserver 127.0.0.53\n")
    around.dns.update({HOST: f"{FAR}.77", f"*.{HOST}": "104.21.0.7"})
    printed = set_up(around, server, status=1)
    assert f"{HOST} leads to {FAR}.77" in printed
    assert f"*.{HOST} is behind Cloudflare's proxy" in printed
    assert "--address 104." not in printed


@pytest.mark.long
def test_a_firewall_stays_closed_without_her_consent_and_the_grid_is_not_said_to_run(around, server):
    server.run("iptables-restore", input=REJECTS.replace("22", "80,443"))
    before = server.run("iptables", "--list-rules")
    assert "--dport 8901 -j ACCEPT" in set_up(around, server, status=1)
    printed = set_up(around, server, "--yes", "--no-open-firewall")
    assert f"The grid is installed at {URL}, but the firewall blocks TCP 2222, TCP 8901" in printed
    assert "the firewall blocks TCP 2222, TCP 8901" in server.run(*server.program, "doctor")
    assert server.run("iptables", "--list-rules") == before


@pytest.mark.long
def test_a_port_that_she_has_limited_does_not_stop_the_setup_and_gets_no_rule(around, server):
    server.run("iptables-restore", input=REJECTS)
    server.run("iptables", "-I", "INPUT", "-i", "wg0", "-p", "tcp", "--dport", "2222", "-j", "ACCEPT")
    assert "but the firewall blocks TCP 2222 (in iptables)" in set_up(around, server, "--yes")
    assert re.findall("workloadmanager: TCP ([0-9]+)", server.run("iptables", "--list-rules")) == ["8901", "443", "80"]


@pytest.mark.long
def test_a_rule_that_the_node_cannot_evaluate_is_reported_and_does_not_stop_the_setup(around, server):
    server.run("iptables", "-A", "INPUT", "-p", "tcp", "--dport", "443", "-m", "mark", "--mark", "7", "-j", "DROP")
    assert "not clear from its rules whether the firewall blocks TCP 443" in set_up(around, server, "--yes")


@pytest.mark.long
def test_a_grid_gets_another_domain_as_the_manual_says(around, server):
    alice = around.alice
    alice.type("login", link_in(set_up(around, server, "--title", "Choir")), "--no-passphrase")
    deploy(around)
    around.dns.update(dict.fromkeys(("home.example", "*.home.example"), server.address))
    assert "change url in that file" in server.set_up("home.example", status=1)
    server.run("sed", "-i", f"s,{URL},https://home.example,", f"{ETC}/serve.toml")
    server.set_up("home.example")
    alice.type("login", "https://home.example", "--user", "alice", "--key", "alice")
    alice.type("up", "--yes", "--publish", "web:80=choir", "--unpublish", f"choir.{HOST}")
    assert alice.fetch("https://choir.home.example") == "sings"
    assert "Choir" in alice.fetch("https://home.example", "--location")


@pytest.mark.long
def test_the_dashboard_and_an_app_get_and_renew_their_certificates_although_the_authority_is_busy(around, server):
    front = BusyFront(around.authority)
    with front.busy_once():
        around.alice.type("login", link_in(set_up(around, server)), "--no-passphrase")
    with front.busy_once():
        deploy(around)
    for name in (f"choir.{HOST}", HOST):
        (certificate,) = server.folder.glob(f"gateway/caddy/certificates/*/{name}/{name}.crt")
        age_certificate(certificate)
        assert f"the certificate of {name} was not renewed" in server.run(*server.program, "doctor")
        with front.busy_once():
            server.kill_caddy()
            until(lambda name=name: around.alice.fetch(f"https://{name}", "--head"), "a valid certificate", 400)
        assert "not renewed" not in server.run(*server.program, "doctor")
