"""Apps find names whenever their server does, also if its first name server is the owner's own app."""

import time

import pytest
from support.machines.applications import name_programs
from support.machines.hosts import FAR, NAMESERVER
from support.machines.own_server import Home
from support.machines.real_node import shell
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

PUBLIC = f"{FAR}.80"
FILTERED = "192.0.2.1"
LOOK_UP = "getent ahostsv4 ads.example | head -1 | cut -d ' ' -f 1; musl-host ads.example; true"
# It fetches its list before it serves, and passes other names on to the name server of its container.
FILTER = f"""busybox wget -qO /tmp/list http://lists.example &&
exec dnsmasq --keep-in-foreground --log-facility=- --address=/$(cat /tmp/list)/{FILTERED}"""


@pytest.fixture
def home(grid):
    here = grid(0)
    here.add_host(53).answer_names(PUBLIC, NAMESERVER)
    here.add_host(80).serve("ads.example")
    return Home(here, here.add_node())


def list_name_servers(node, *addresses):
    (node.home / "resolv.conf").write_text("".join(f"nameserver {address}\n" for address in addresses))


def test_apps_on_glibc_and_musl_follow_her_dns_app_through_a_stop_a_start_and_a_reboot(home):
    node = home.node
    list_name_servers(node, node.address, NAMESERVER)
    image = home.grid.registry.push("example/names:1", name_programs())
    web = home.run(web={"fields": {"flist": image, "entrypoint": "sleep infinity"}})
    dns = home.run(dns={"ports": {"53/udp": 53}, "fields": {"flist": image, "entrypoint": shell(FILTER)}})

    def await_answers(address):
        begun = time.monotonic()
        until(lambda: web.inside(LOOK_UP).split() == [address, address], f"the answer {address}")
        return time.monotonic() - begun

    await_answers(FILTERED)
    assert web.inside("musl-host shop.example") == PUBLIC
    assert dns.inside("musl-host ads.example") == PUBLIC

    assert dns.run(options={2: {"stopped": True}}) == "ok"
    assert await_answers(PUBLIC) < 10
    report = node.run(*node.program, "node", "doctor", "--data-dir", node.folder, check=False)
    assert f"no answer comes from the name server {node.address}; {NAMESERVER} works" in report
    assert dns.run(options={2: {"stopped": False}}) == "ok"
    assert await_answers(FILTERED) < 10

    node.reboot()
    node.start_agent()
    until(lambda: FILTERED in node.run("getent", "hosts", "ads.example", check=False), "the DNS app")
    until(lambda: len(node.run("pgrep", "-x", "sleep", check=False).split()) == 1, "the other app")
    await_answers(FILTERED)


def test_a_program_that_keeps_its_socket_follows_when_a_name_server_falls_silent(home):
    first = home.grid.add_host(54)
    first.answer_names(FILTERED)
    list_name_servers(home.node, first.address, NAMESERVER)
    query = bytes.fromhex("0001 0100 0001 0000 0000 0000 016100 0001 0001")

    with home.run(web={}).bind_udp(0) as client:
        client.settimeout(0.5)

        def ask():
            client.sendto(query, ("169.254.0.1", 53))
            try:
                return ".".join(map(str, client.recv(512)[-4:]))
            except TimeoutError:
                return ""

        until(lambda: ask() == FILTERED, "the first name server")
        first.run("nft", "table ip deaf { chain input { type filter hook input priority 0; policy drop; }; }")
        begun = time.monotonic()
        until(lambda: ask() == PUBLIC, "the second name server")
        assert time.monotonic() - begun < 10


def test_she_is_warned_while_no_name_server_answers_also_after_a_reboot(home):
    def list_warnings():
        return home.grid.world.manager.nodes_find().nodes[0].warnings

    app = home.run(web={})
    until(home.node.path(home.node.folder / "had-names").exists, "the first answer")
    home.node.reboot()
    list_name_servers(home.node, f"{FAR}.54")
    home.node.start_agent()
    until(lambda: list_warnings() == ["node_names"], "the warning")
    assert "no name server of its node answers" in " ".join(app.status().warnings)
    list_name_servers(home.node, NAMESERVER)
    until(lambda: not list_warnings(), "the end of the warning")


def test_the_doctor_asks_the_name_server_that_the_node_was_given(home):
    node = home.node

    def ask_doctor():
        return node.run(*node.program, "node", "doctor", "--data-dir", node.folder, check=False)

    list_name_servers(node, f"{FAR}.54")
    node.restart_agent("--nameserver", NAMESERVER)
    until(lambda: f"each name server answers: {NAMESERVER}" in ask_doctor(), "the chosen name server")
    node.restart_agent("--nameserver", "")
    until(lambda: f"no answer comes from the name server {FAR}.54" in ask_doctor(), "that of the machine")
