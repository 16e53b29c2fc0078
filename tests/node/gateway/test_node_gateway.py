"""A real gateway: who gets a name, what containers learn of visitors, and what its farmer can do."""

import json
import re
import socket
import threading
import time
from contextlib import closing, contextmanager, suppress
from http.client import HTTPException
from itertools import count, groupby
from pathlib import Path
from shutil import copy, copytree, rmtree, which

import pytest
from support.machines.busy_authority import age_certificate
from support.machines.hosts import run
from support.machines.node_grids import application, public_around
from support.machines.real_node import Revisions, shell
from support.money import DAY
from support.waiting import TIMEOUT, until

pytestmark = pytest.mark.node

SERVER = """
mkdir -p /site/cgi-bin; cd /site; echo $0 > index.html
printf '#!/bin/sh\\necho; env' > cgi-bin/env
printf '#!/bin/sh\\necho; while cat /proc/uptime; do sleep 0.1; done' > cgi-bin/stream
chmod +x cgi-bin/*; httpd -p 80; mkdir /other; echo other $0 > /other/index.html; httpd -p 81 -h /other
trap exit TERM; trap "httpd -p 82" USR1; while :; do sleep 1000 & wait; done
"""
OLD_PROXY = """{
    admin off
    auto_https disable_redirects
    skip_install_trust
    https_port 8443
}
wiki.example.org {
    bind 127.0.0.1
    tls internal
    respond "old {host}"
}
"""
CHECKS = ("caddy", "sites", "ports", "dns", "gateway")


def ends(stream):
    """Whether an endless answer was cut off. Each line has the uptime at which it was written."""
    later = time.clock_gettime(time.CLOCK_BOOTTIME) + 1
    with suppress(OSError, HTTPException, ValueError):
        while float(stream.readline().partition(b" ")[0]) < later:
            pass
        return False
    return True


class Lab:
    """A gateway that also runs the containers. Each order has a network of its own, with the same addresses."""

    def __init__(self, grid, *, start=True):
        self.grid, self.public, self._numbers = grid, public_around(grid), count(1)
        self.node, self.visitor = self.public.add_gateway(), self.public.visitor
        if start:
            self.node.start_agent()
        self.alice, self.bob, self.dns = grid.world.alice, grid.world.bob, self.public.dns

    def site(self, name, port=80):
        return {"name": name, "port": port, "workload_id": 2, "node_id": self.node.node_id}

    def order(self, customer, text, *names, port=80):
        """Order a container that answers with a text."""
        network = self.grid.network(self.node, name=f"net{(number := next(self._numbers))}", ports=10 * number)
        connection = [{"network_id": network["name"], "ipaddress": "10.10.1.2"}]
        container = self.grid.container(self.node, network_connection=connection, entrypoint=f"{shell(SERVER)} {text}")
        world, alone = self.grid.world, {"signers": [], "quorum_min": 0}
        data = {"networks": [network | {"workload_id": 1}], "containers": [container | {"workload_id": 2}]}
        data = world.order(**data, volumes=[], zdbs=[], signing_request_provision=alone, signing_request_delete=alone)
        data["options"] = [{"workload_id": 2, "millicores": 100}]
        data["publish"] = [self.site(each, port) for each in names]
        self.grid.wait_for_offers()
        reservation = world.register_signed(data, customer)
        world.sign(reservation, "farmer", world.frank)
        return reservation

    def page(self, name, path="/", *options):
        return self.visitor.fetch(f"https://{name}{path}", *options)

    def shows(self, name, text):
        until(lambda: self.page(name) == text, f"{text} at {name}")

    def says(self, reservation, fragment):
        until(lambda: fragment in self.grid.messages(reservation)["1"], fragment)

    def sites(self, reservation):
        return {each.name: each.status for each in self.grid.world.status(reservation).sites}

    def route(self, name):
        """The address and the port to which Caddy sends the visitors of a name."""
        (file,) = self.node.path("/run/workloadmanager").glob(f"names-*/{name}/*")
        return file.name.split(":")

    def restart(self, *options):
        polls = self.node.log.read_text().count("polls until")
        self.node.restart_agent(*options)
        until(lambda: self.node.log.read_text().count("polls until") > polls, "the start")

    def doctor(self, *options):
        """What ``node doctor`` finds of the gateway."""
        argv = ("node", "doctor", "--folder", self.node.folder, "--connect", self.grid.address, "--json", *options)
        findings = json.loads(self.node.run(*self.node.program, *argv, check=False))["findings"]
        return {each["about"]: each["severity"] for each in findings if each["about"] in CHECKS}

    @contextmanager
    def stream(self, name):
        """An answer that never ends."""
        with closing(self.visitor.connect(name)) as connection:
            connection.request("GET", "/cgi-bin/stream")
            with connection.getresponse() as response:
                assert response.readline()
                yield response


@pytest.fixture(scope="module")
def lab(shared_grid):
    return Lab(shared_grid(0))


def test_a_name_gets_a_certificate_and_its_container_learns_who_the_visitor_is(lab):
    reservation = lab.grid.wait(lab.order(lab.alice, "choir", "choir.gw.example"))
    assert lab.grid.report(reservation)["urls"] == ["https://choir.gw.example"]
    assert lab.page("choir.gw.example") == lab.page("CHOIR.gw.example") == "choir"
    redirect = lab.visitor.fetch("http://choir.gw.example/a?b", "--write-out", "%{http_code} %{redirect_url}")
    assert redirect == "308 https://choir.gw.example/a?b"

    names = ("X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Real-IP", "Forwarded")
    names += ("X_Forwarded_For", "X-Forwarded_Proto", "X_Real_IP", "X-Forwarded-Port")
    forged = [f"-H{name}: forged" for name in names] + ["--http1.1", "-HConnection: X-Real-IP, X-Forwarded-For"]
    seen = dict(line.split("=", 1) for line in lab.page("choir.gw.example", "/cgi-bin/env", *forged).splitlines())
    assert (seen["HTTP_HOST"], seen["HTTP_X_FORWARDED_PROTO"]) == ("choir.gw.example", "https")
    assert seen["HTTP_X_FORWARDED_FOR"] == seen["HTTP_X_REAL_IP"] == lab.visitor.address
    assert seen["HTTP_X_FORWARDED_PORT"] == "443"
    assert seen["REMOTE_ADDR"] == f"[::ffff:{lab.grid.world.status(reservation).sites[0].proxy}]"
    assert "forged" not in str(seen)

    issued = lab.public.authority.issued
    assert lab.visitor.status("https://nobody.gw.example", "--insecure") == 0
    assert lab.public.authority.issued == issued
    for host in ("nobody.gw.example", "127.0.0.1:2020", "*"):
        assert lab.visitor.status("https://choir.gw.example", f"-HHost: {host}") == 421
    with closing(lab.visitor.connect("choir.gw.example")) as first, lab.visitor.network():
        first.request("GET", "/")
        first.getresponse().read()
        first.sock.context.check_hostname = False
        resumed = {"server_hostname": "ch*", "session": first.sock.session}  # then nobody looks for a certificate
        with first.sock.context.wrap_socket(socket.create_connection((lab.node.address, 443)), **resumed) as second:
            second.sendall(b"GET / HTTP/1.0\r\nHost: ch*\r\n\r\n")
            assert second.recv(12) == b"HTTP/1.0 404"
    lab.grid.delete(reservation)
    assert lab.visitor.status("https://choir.gw.example") == 404


def test_no_read_fails_during_a_redeploy(lab):
    reservation = lab.grid.wait(lab.order(lab.alice, "first", "news.gw.example"))
    Revisions(lab.grid, reservation).sign({2: {"entrypoint": f"{shell(f'sleep 1; {SERVER}')} second"}})
    pages = set()

    def read():
        pages.add(lab.page("news.gw.example", "/", "--max-time", "60"))
        return "second" in pages

    until(read, "the new version")
    assert pages <= {"first", "second"}
    lab.grid.delete(reservation)


def test_a_read_that_waits_follows_its_name_to_another_address(lab):
    name = "late.gw.example"
    revisions = Revisions(lab.grid, lab.grid.wait(lab.order(lab.alice, "late", name)))
    revisions.run(draft=revisions.draft() | {"publish": [lab.site(name, 82)]})
    with closing(lab.visitor.connect(name)) as connection:
        connection.request("GET", "/")
        revisions.sign(draft=revisions.draft() | {"publish": [lab.site(name, 81)]})
        assert connection.getresponse().read().strip() == b"other late"
    lab.grid.delete(revisions.reservation)


@pytest.mark.long
def test_a_read_gets_503_after_its_wait_and_a_port_with_tls_gets_a_warning(lab):
    reservation = lab.grid.wait(lab.order(lab.alice, "plain", "tls.gw.example"))
    request = ("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=app", "-keyout", "-")
    site = "server { listen 80 ssl; ssl_certificate /tls.pem; ssl_certificate_key /tls.pem; }"
    files = {"/tls.pem": run("openssl", *request), "/etc/nginx/conf.d/default.conf": site}
    image = lab.grid.registry.push("example/tls:1", application("nginx").but(files))
    revisions = Revisions(lab.grid, reservation)
    revisions.run({2: {"flist": image, "entrypoint": ""}})
    assert "its port 80 speaks TLS" in " ".join(revisions.status().warnings)
    revisions.run(options={2: {"stopped": True}})
    assert lab.visitor.status("https://tls.gw.example", "--max-time", "60") == 503
    lab.grid.delete(reservation)


@pytest.mark.long
def test_a_revision_changes_names_without_closing_a_connection_and_one_that_fails_brings_none_back(lab):
    reservation = lab.grid.wait(lab.order(lab.alice, "band", "band.gw.example", "old.gw.example"))
    revisions, caddy = Revisions(lab.grid, reservation), lab.node.caddy()
    container = lab.grid.podman(reservation, 2, "inspect --format {{.State.Pid}}")
    sites = [lab.site("band.gw.example", 81), lab.site("down.gw.example", 82), lab.site("www.band.example")]
    with lab.stream("band.gw.example") as stream:
        revisions.sign(draft=revisions.draft() | {"publish": sites})
        lab.says(reservation, f"_owner.www.band.example a CNAME of customer-{lab.alice.tid}.gw.example")
        assert lab.sites(reservation) == {"band.gw.example": "ok", "down.gw.example": "ok", "www.band.example": "error"}
        assert lab.page("band.gw.example") == "other band"
        assert lab.visitor.status("https://down.gw.example", "-XPOST") == 503
        assert lab.visitor.status("https://www.band.example", "-k", "--connect-to", f"::{lab.node.address}:") == 0
        lab.restart()
        assert lab.visitor.status("https://old.gw.example") == 404

        lab.dns["www.band.example"] = f"customer-{lab.alice.tid}.gw.example"
        lab.grid.wait(reservation)
        assert lab.page("www.band.example") == "band"
        assert not ends(stream)
    assert (lab.node.caddy(), lab.grid.podman(reservation, 2, "inspect --format {{.State.Pid}}")) == (caddy, container)
    lab.grid.delete(reservation)


@pytest.mark.long
def test_a_name_moves_when_the_new_port_answers_and_no_request_fails(lab):
    old = lab.grid.wait(lab.order(lab.alice, "old", "shop.gw.example"))
    answers, done = [], threading.Event()

    def visit(connection):
        with closing(connection):
            while not done.wait(0.005):
                connection.request("GET", "/")
                answers.append(connection.getresponse().read().decode().strip())

    visitor = threading.Thread(target=visit, args=(lab.visitor.connect("shop.gw.example"),))
    visitor.start()
    try:
        new = lab.order(lab.alice, "new", "shop.gw.example", port=82)
        until(lambda: "to listen on 0.0.0.0:82" in lab.grid.messages(new)["2"], "the new container")
        assert lab.grid.status(new) == {"1": "pending", "2": "pending"}
        lab.says(new, "until port 82")
        assert set(answers) == {"old"}
        lab.grid.podman(new, 2, "kill --signal USR1")
        lab.grid.wait(new)
        lab.grid.delete(old)
        assert visitor.is_alive()
    finally:
        done.set()
        visitor.join()
    assert [text for text, _ in groupby(answers)] == ["old", "new"]
    lab.grid.delete(new)


def test_a_container_reaches_the_names_of_its_gateway_and_no_other_port_there(lab):
    reservation = lab.grid.wait(lab.order(lab.alice, "itself", "itself.gw.example"))
    script = "nc -w 1 itself.gw.example {} -e true && echo reached"
    with lab.node.network(), socket.create_server(("", 8080)):
        assert [lab.grid.inside(reservation, 2, script.format(port)) for port in (443, 8080)] == ["reached", ""]


def test_a_domain_with_the_ipv6_address_of_its_earlier_host_is_not_taken_to_the_authority(lab):
    name = "moved.example"
    lab.dns[name] = lab.node.address
    lab.dns[f"{name}/AAAA"] = "2001:db8:dead::80"
    lab.dns[f"_owner.{name}"] = f"customer-{lab.alice.tid}.gw.example"
    reservation = lab.order(lab.alice, "moved", name)
    lab.says(reservation, "2001:db8:dead::80; remove that AAAA record")
    assert name not in lab.public.authority.log.read_text()
    del lab.dns[f"{name}/AAAA"]
    lab.grid.wait(reservation)


@pytest.mark.long
def test_a_customer_reads_why_the_authority_refuses_her_name(lab):
    lab.dns["astray.gw.example"] = lab.visitor.address
    reservation = lab.order(lab.alice, "astray", "astray.gw.example")
    reason = re.compile(
        "as the authority says: (connection|unauthorized - Failed to connect)"
    )  # by Caddy's last challenge
    until(lambda: reason.search(lab.grid.messages(reservation)["1"]), "the reason", 120)
    lab.grid.delete(reservation)


def test_dns_decides_whose_a_domain_is_and_an_outage_decides_nothing(lab):
    name, alices_proof = "club.example", f"customer-{lab.alice.tid}.gw.example"
    lab.dns |= {name: "203.0.113.99", f"_owner.{name}": alices_proof}
    alices, bobs = lab.order(lab.alice, "alice", name), lab.order(lab.bob, "bob", name, "bob.example")
    lab.says(alices, "leads elsewhere")
    lab.says(bobs, "names another customer")
    lab.dns[name] = lab.node.address
    lab.grid.wait(alices)
    assert lab.page(name) == "alice"
    until(lambda: lab.grid.status(bobs)["2"] == "ok", "the container of bob")  # a name can be ok before it

    resolver = lab.node.home / "resolv.conf"
    working = resolver.read_text()
    resolver.write_text("nameserver 127.0.0.1\n")
    lab.restart()
    lab.says(bobs, "DNS gives no answer")
    assert (lab.page(name), lab.sites(alices)) == ("alice", {name: "ok"})
    resolver.write_text(working)

    with lab.stream(name) as stream:
        lab.dns[f"_owner.{name}"] = f"customer-{lab.bob.tid}.gw.example"
        until(lambda: lab.sites(bobs) == {name: "ok", "bob.example": "error"}, "the one name of bob")
        assert lab.page(name) == "bob"
        assert ends(stream)
    lab.says(alices, alices_proof)
    lab.grid.delete(bobs)
    assert lab.visitor.status(f"https://{name}") == 404
    lab.grid.delete(alices)


@pytest.mark.long
def test_the_farmer_takes_a_name_down_and_keeps_her_own_sites(lab):
    reservation = lab.grid.wait(lab.order(lab.bob, "bob", "bad.gw.example", "grid.gw.example", "good.gw.example"))
    folder = lab.node.folder / "gateway"
    with lab.stream("bad.gw.example") as stream:
        (folder / "blocked").write_text("# a complaint\nhttps://BAD.gw.example/login\n???\n")
        lab.says(reservation, "taken bad.gw.example down")
        assert ends(stream)
    assert (lab.visitor.status("https://bad.gw.example"), lab.page("good.gw.example")) == (404, "bob")
    (folder / "blocked").unlink()
    lab.grid.wait(reservation)

    caddy, own = lab.node.caddy(), folder / "sites/grid.caddy"
    own.write_text("grid.gw.example {\n  respnd farmer\n}\n")
    assert lab.node.restart_agent().process.wait(TIMEOUT)
    assert f"{own}:2" in lab.node.log.read_text()
    assert (lab.node.caddy(), lab.page("good.gw.example"), lab.doctor()["sites"]) == (caddy, "bob", "wrong")
    own.write_text("grid.gw.example {\n  respond farmer\n}\n")
    lab.restart()
    lab.shows("grid.gw.example", "farmer")
    lab.says(reservation, "grid.gw.example is a site of the gateway's farmer")
    assert lab.page("good.gw.example") == "bob"
    lab.grid.delete(reservation)


def test_neither_a_container_nor_a_stale_route_reaches_another_customer(lab):
    alices = lab.grid.wait(lab.order(lab.alice, "alice", "inner.gw.example"))
    bobs = lab.grid.wait(lab.order(lab.bob, "bob", "outer.gw.example"))
    address, port = lab.route("inner.gw.example")
    assert lab.node.fetch(f"http://{address}:{port}") == lab.page("inner.gw.example") == "alice"
    targets = (f"{address}:{port}", "169.254.0.1:2020", "169.254.0.1:80", f"{lab.node.address}:80", "10.10.1.2")
    script = "".join(f"timeout 1 wget -S -qO- http://{target} 2>/dev/null || echo no &\n" for target in targets)
    assert sorted(lab.grid.inside(bobs, 2, f"{script} wait").split()) == ["bob", *["no"] * 4]
    status = lab.node.run("cat", f"/proc/{lab.node.caddy()}/status")
    assert "Uid:\t0" not in status
    assert "CapEff:\t0000000000000400" in status  # only to bind ports

    lab.node.kill_agent()
    veth, bobs_veth = (
        lab.node.ip(f"route show {each}").split()[2] for each in (address, lab.route("outer.gw.example")[0])
    )
    lab.node.ip(f"link delete {veth}")
    assert lab.visitor.status("https://inner.gw.example", "-XPOST") == 503
    assert "unreachable 198.18.0.0/16" in lab.node.ip("route")
    for netns in lab.node.namespaces():  # as if bob's network had got that address
        lab.node.run("ip", "-netns", netns, "address", "add", address, "dev", "out", check=False)
    lab.node.ip(f"route add {address} dev {bobs_veth}")
    assert lab.node.fetch(f"http://{address}:{lab.route('outer.gw.example')[1]}") == "bob"
    assert lab.visitor.status("https://inner.gw.example", "-XPOST") == 503
    lab.restart()
    lab.shows("inner.gw.example", "alice")
    assert lab.route("inner.gw.example")[0] != address
    for each in (alices, bobs):
        lab.grid.delete(each)


def test_a_name_gets_a_new_certificate_after_a_power_cut_has_emptied_the_files_of_caddy(lab):
    reservation = lab.grid.wait(lab.order(lab.alice, "torn", "torn.gw.example"))
    home = lab.node.folder / "gateway/caddy"
    certificate = list(home.glob("certificates/*/torn.gw.example/*"))
    account = list(home.glob("acme/*/users/*/*"))
    assert (len(certificate), len(account)) == (3, 2)
    for file in certificate + account:
        file.write_bytes(b"")
    lab.node.reboot().start_agent()
    lab.shows("torn.gw.example", "torn")
    lab.grid.delete(reservation)


@pytest.mark.long
def test_after_a_restored_backup_a_name_stays_with_its_new_customer_whatever_restarts(grid):
    lab = Lab(grid(0))
    lab.grid.wait_for_offers()
    with lab.grid.manager_away() as store:
        copytree(store, backup := store.with_name("backup"))
    lab.grid.wait(lab.order(lab.alice, "first"))
    lab.grid.wait(lab.order(lab.alice, "alice", "choir.gw.example"))
    with lab.grid.manager_away() as store:
        rmtree(store)
        backup.rename(store)
    lab.restart()
    lab.grid.world.clock.now += 10
    bobs = lab.grid.wait(lab.order(lab.bob, "bob", "choir.gw.example"))  # it has a lower id than alice's
    assert lab.page("choir.gw.example") == "bob"

    seen = set()
    lab.node.reboot().start_agent()
    until(lambda: seen.add(lab.page("choir.gw.example")) or "bob" in seen, "the site")
    lab.grid.delete(bobs)
    lab.restart()
    until(lambda: "gone to another customer" in lab.node.log.read_text(), "the refusal of the forgotten order")
    assert lab.visitor.status("https://choir.gw.example") == 404
    assert "alice" not in seen


@pytest.mark.long
def test_caddy_follows_the_options_of_the_node_and_doctor_says_what_is_in_the_way(grid):
    lab = Lab(grid(0), start=False)
    node, second = lab.node, "198.51.100.77"
    node.ip(f"address add {second}/24 dev eth0")
    node.run("busybox", "httpd", "-p", f"{node.address}:80")
    assert node.start_agent().process.wait(TIMEOUT)
    assert "another program has TCP port 80" in node.log.read_text()
    assert lab.doctor("--gateway-domain", "other.example") == {"caddy": "ok", "ports": "wrong", "dns": "wrong"}

    lab.dns["*.gw.example"] = second
    lab.restart("--gateway-listen", second, "--name-price", "0,50")
    (offer,) = lab.grid.world.manager.nodes_find(gateways=True).nodes
    assert (offer.gateway, offer.name_price) == ("gw.example", "0.50")
    assert "the farm has no prices" in node.log.read_text()
    reservation = lab.grid.wait(lab.order(lab.alice, "choir", "choir.gw.example"))
    assert (lab.page("choir.gw.example"), lab.doctor()) == ("choir", {"caddy": "ok", "ports": "ok", "dns": "ok"})

    node.ip("address add 198.51.100.78/24 dev eth0")
    lab.dns["*.gw.example"] = "198.51.100.78"
    lab.restart("--gateway-listen", "198.51.100.78")
    assert (lab.page("choir.gw.example"), lab.public.authority.issued) == ("choir", 1)
    assert lab.visitor.status("https://choir.gw.example", "-HHost: other.gw.example") == 421
    assert f"{second}:443" not in node.run("ss", "-ltn")

    with node.agent_paused():
        node.kill_caddy()
        until(lambda: ":80 " not in node.run("ss", "-ltn", "src", "198.51.100.78"), "the end of Caddy")
        other = node.start("busybox", "httpd", "-f", "-p", "198.51.100.78:80")
        until(lambda: ":80 " in node.run("ss", "-ltn", "src", "198.51.100.78"), "the other program")
    lab.says(reservation, "web server does not run")
    other.terminate()
    lab.grid.wait(reservation)

    del node.options[node.options.index("--gateway-domain") :]
    lab.restart()
    lab.says(reservation, "no longer a gateway")
    assert (node.caddy(), lab.doctor(), lab.grid.status(reservation)["2"]) == (None, {}, "ok")
    assert lab.grid.world.manager.nodes_find(gateways=True).nodes == []
    assert "unreachable" not in node.ip("route")


@pytest.mark.long
def test_the_site_of_the_manual_serves_an_old_proxy_with_a_certificate_of_the_grid(lab):
    manual = (Path(__file__).parents[3] / "docs/moving-in.md").read_text()
    site = re.search("```text\n(.*?)```", manual.partition("## Beside a running proxy")[2], re.DOTALL)[1]
    (lab.node.home / "Caddyfile").write_text(OLD_PROXY)
    old_proxy = lab.node.start("caddy", "run")
    lab.grid.wait_for_offers()
    for name in ("wiki.example.org", "photos.example.org"):
        lab.dns[name] = lab.node.address
    file = lab.node.folder / "gateway/sites/old.caddy"
    file.write_text(site)
    lab.restart()
    lab.shows("wiki.example.org", "old wiki.example.org")
    old_proxy.kill()
    file.unlink()
    lab.restart()


@pytest.mark.long
def test_a_gateway_that_has_lapsed_serves_its_name_again_once_it_is_paid(grid):
    here = grid(1)
    world = here.world
    home = here.nodes[0]
    lab = Lab(here)
    here.wait_for_offers()
    world.call("nodes_edit", node_id=lab.node.node_id, farm_id=2)  # of grace
    container = here.container(home, entrypoint=f"{shell(SERVER)} choir")
    text = {"publish": [lab.site("choir.gw.example")]}
    reservation = here.order(text=text, networks=[here.network(home, lab.node)], containers=[container])
    world.sign(reservation, "farmer", world.grace)
    lab.shows("choir.gw.example", "choir")

    end = world.status(reservation).ends
    world.answer("extend", reservation, world.alice, until=end + 30 * DAY)
    world.answer("extend-paid", reservation, world.frank, until=end + 30 * DAY)
    world.clock.now = end + 4 * DAY
    until(lambda: lab.sites(reservation) == {"choir.gw.example": "deleted"}, "the end of the gateway")
    assert lab.page("choir.gw.example") != "choir"

    world.answer("extend-paid", reservation, world.grace, until=end + 30 * DAY)
    lab.shows("choir.gw.example", "choir")


@pytest.mark.long
def test_farmer_and_customer_are_warned_of_a_certificate_that_ends_and_an_upgraded_caddy_is_started(lab):
    def list_warnings():
        return lab.grid.world.manager.nodes_find(node_id=lab.node.node_id).nodes[0].warnings

    reservation = lab.grid.wait(lab.order(lab.alice, "aged", "aged.gw.example"))
    (certificate,) = lab.node.folder.glob("gateway/caddy/certificates/*/*/aged.gw.example.crt")
    age_certificate(certificate)  # the running Caddy keeps the one that it has loaded, and so renews nothing
    lab.restart()
    until(lambda: list_warnings() == ["node_certificate"], "the warning")
    (warning,) = until(lambda: lab.grid.world.status(reservation).warnings, "the warning of the customer")
    assert warning.startswith("the certificate of aged.gw.example was not renewed")
    lab.grid.delete(reservation)

    earlier = lab.node.caddy()
    Path(copy(which("caddy"), lab.node.home / "new")).rename(lab.node.home / "bin/caddy")
    until(lambda: lab.node.caddy() not in (None, earlier), "the new Caddy")
