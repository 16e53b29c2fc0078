"""Which services of different apps reach each other, and under which names."""

import socket

import pytest
from support.machines.hosts import run
from support.machines.node_grids import application
from support.machines.own_server import Home, passes
from support.machines.real_node import shell
from support.suspensions import resume, suspend
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]


@pytest.fixture(scope="module")
def shared_home(shared_grid):
    grid = shared_grid(0)
    yield Home(grid, grid.add_node())
    assert grid.traces() == []


@pytest.fixture
def home(shared_home):
    yield shared_home
    shared_home.clear()


def member(*names, network="backend"):
    return {"shared_networks": {network: list(names)}}


def test_postgresql_serves_a_client_that_came_first_and_sees_its_address(home):
    image = home.grid.registry.push("library/postgres:15", application("postgres"))
    fields = {"flist": image, "capacity": {"cpu": 1, "memory": 256}, "environment": {"POSTGRES_PASSWORD": "word"}}
    common = {"fields": fields, "millicores": 1000}
    client = home.run(web={**member("web"), **common, "command": ["sleep", "infinity"], "stop_signal": "SIGKILL"})
    home.run(db={**member("db"), **common})
    query = "PGPASSWORD=word psql -h db -U postgres -Atc 'select inet_client_addr()'"
    assert until(lambda: client.inside(query), "an answer") == client.address()


def test_only_her_services_in_the_same_network_meet_whatever_address_others_use(home):
    server = home.order(db=member("db"), private={})
    client = home.order(web=member("web"), outsider=member("outsider", network="other"))
    friend = home.run(home.grid.world.bob, client.subnet, web=member("web"))
    server.wait()
    assert client.wait().visit("db") == f"db sees {client.address()}"
    assert (client.visit(server.address(3)), client.visit(server.address(), 3)) == ("", "")
    assert (friend.visit(server.address()), server.visit(client.address(), 3)) == ("", "")
    assert (friend.inside("grep -w db /etc/hosts"), client.inside("grep -w db /etc/hosts", 3)) == ("", "")

    with client.network(3):
        run("ip", "address", "add", f"{client.address()}/32", "dev", "eth0")
    with server.bind_udp(7) as inside:
        for number, is_member in ((2, True), (3, False)):
            with client.network(number), socket.socket(type=socket.SOCK_DGRAM) as sender:
                run("ip", "neighbour", "flush", "all")
                sender.bind((client.address(), 0))
                sender.connect((server.address(), 7))
                assert bool(passes(sender, inside)) == is_member
        with client.bind_udp(7, 3) as outsider:
            inside.connect((client.address(), 7))
            assert not passes(inside, outsider)


def test_own_names_win_and_the_first_keeps_a_name_through_a_failed_update_and_a_stop_until_its_deletion(home):
    first = home.run(first=member("db", "cache"))
    second = home.order(second=member("DB"))
    client = home.run(web=member("web"), cache={"stopped": True})
    second.wait()
    assert client.inside("grep -w cache /etc/hosts | cut -f1") == client.address(3)
    assert first.run({2: {"entrypoint": shell("exit 3")}}, {2: member("renamed")}) == "reverted"
    assert until(lambda: client.visit("db"), "the rollback").startswith("first ")
    assert client.inside("grep renamed /etc/hosts") == ""
    assert first.run({2: {"entrypoint": ""}}, {2: {**member("db"), "stopped": True}}) == "ok"
    assert client.visit("db") == ""
    home.grid.delete(first.reservation)
    assert client.visit("db").startswith("second ")
    assert second.run(options={2: {"shared_networks": {}}}) == "ok"
    assert (client.visit(second.address()), client.inside("grep -w db /etc/hosts")) == ("", "")


def test_overlapping_ranges_fail_before_any_service_stops(home):
    server = home.run(db=member("db"))
    app = home.run(subnet=server.subnet, web={}, worker={})
    before = app.pid(2), app.pid(3)
    assert app.run({2: {"environment": {"NEW": "1"}}}, {3: member("worker")}) == "reverted"
    assert f"overlaps with that of reservation {server.id};" in app.message(3)
    assert (app.pid(2), app.pid(3)) == before


def test_members_meet_without_the_agent_and_the_hosts_rules_and_again_after_a_reboot_and_a_suspension(home):
    node = home.node
    server = home.order(db=member("db"))
    client = home.run(web=member("web"))
    server.wait()
    node.kill_agent()
    node.run("nft", "flush", "ruleset")
    assert client.visit("db")
    node.reboot().start_agent()
    until(lambda: node.run("pgrep", "--count", "httpd", check=False) == "2", "the start")
    assert client.visit("db")

    node.restart_agent()
    suspend(server, home.grid.world.alice)
    until(lambda: home.grid.report(server.reservation, 2).get("suspended"), "the suspension")
    assert "refused" in client.inside("timeout 2 wget db 2>&1")
    resume(server, home.grid.world.alice)
    until(lambda: client.visit("db"), "the return")
