"""Who gets a port of the node, who reaches it, and for how long."""

import socket
from functools import partial

import pytest
from support.machines.hosts import run
from support.machines.own_server import Home, passes
from support.machines.real_node import shell
from support.suspensions import suspend
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

GIT = {"ports": {"222/tcp": 80}}


@pytest.fixture(scope="module")
def shared_home(shared_grid):
    grid = shared_grid(0)
    node = grid.add_node()
    node.set("ipv4/conf/all/rp_filter", 1)
    yield Home(grid, node)
    assert grid.traces() == []


@pytest.fixture
def home(shared_home):
    yield shared_home
    shared_home.clear()


def read_warnings(home, app):
    status = home.grid.world.call("reservation_get", reservation_id=app.id, status=True).status
    return " ".join(warning for warning in status.warnings if "has lost" in warning)


def test_the_server_its_second_card_and_her_containers_reach_a_port_but_no_other_customer_and_no_ipv6(home):
    node = home.node
    other = home.order(web={})
    friend = home.order(home.grid.world.bob, web={})
    app = home.run(git=GIT)
    target = f"{node.address}:222"
    assert {home.visit(222, node), app.visit(target), other.wait().visit(target)} == {f"git sees {node.address}"}
    assert friend.wait().visit(target) == ""
    assert home.visit(222, address=f"[{node.address6}]") == ""

    run("ip", "link", "add", "lan", "netns", node.pid, "type", "veth", "peer", "lan", "netns", home.visitor.pid)
    node.ip("address add 192.168.7.1/24 dev lan", "link set lan up")
    home.visitor.ip("address add 192.168.7.2/24 dev lan", "link set lan up")
    assert until(lambda: home.visit(222, address="192.168.7.1"), "the second card") == "git sees 192.168.7.2"
    directory = home.grid.world.manager.directory
    until(lambda: ["192.168.7.1/24"] in [each.addrs for each in directory.get_node(node.node_id).ifaces], "its report")
    node.ip("link delete lan")


def test_a_taken_port_names_its_holder_and_no_service_of_the_app_stops(home):
    holder = home.order(git=GIT)
    app = home.run(db={}, web={"ports": {"8080/tcp": 80}})
    holder.wait()
    before = app.pid(2), app.pid(3)
    home.node.run("busybox", "httpd", "-p", "22")
    holders = {
        "222/tcp": f"by reservation {holder.id};",
        "22/tcp": "by the program busybox;",
        "2222/tcp": "--ssh-port",
        f"{home.node.port + holder.subnet}/udp": f"by the tunnel of reservation {holder.id};",
    }
    for port, words in holders.items():
        assert app.run({2: {"environment": {"PORT": port}}}, {3: {"ports": {port: 80}}}) == "reverted"
        assert words in app.message(3)
    assert (app.pid(2), app.pid(3)) == before
    assert home.visit(8080).startswith("web ")


def test_a_program_of_the_machine_wins_also_later_and_is_named_and_containers_do_not_reach_it(home):
    app = home.run(git=GIT)
    with home.node.network():
        program = socket.create_server(("", 222))
    with program:
        program.setblocking(False)  # noqa: FBT003
        assert app.visit(f"{home.node.address}:222") == ""
        with pytest.raises(BlockingIOError):
            program.accept()
        program.settimeout(10)
        with home.visitor.network(), socket.create_connection((home.node.address, 222), 10):
            program.accept()[0].close()
        assert "(git) has lost its port 222/tcp" in until(partial(read_warnings, home, app), "the warning")
        examined = home.node.run(*home.node.program, "node", "doctor", "--data-dir", home.node.folder, check=False)
        assert "listens at 222/tcp, and gets the visitors" in examined
    assert home.visit(222).startswith("git ")
    until(lambda: not read_warnings(home, app), "the end of the warning")


def test_a_udp_peer_that_never_pauses_follows_its_port_beside_a_resolver_on_loopback(home):
    dns = {"ports": {"53/udp": 53}}
    with home.node.network():
        resolver = socket.socket(type=socket.SOCK_DGRAM)
    resolver.bind(("127.0.0.53", 53))
    app = home.run(first={}, second={})
    with resolver, home.udp_peer(53) as peer:
        peer.send(b"early")
        for number, options in ((2, {2: dns}), (3, {2: {"ports": {}}, 3: dns})):
            assert app.run(options=options) == "ok"
            with app.bind_udp(53, number) as inside:
                inside.connect(passes(peer, inside))
                assert passes(inside, peer) == (home.node.address, 53)
        with app.bind_udp(53, 3) as inside, home.udp_peer(53) as another:
            assert passes(another, inside, bytes(4000))
        assert app.run(options={3: {"ports": {}}}) == "ok"
        with app.bind_udp(53, 3) as inside:
            assert not passes(peer, inside)


def test_an_app_can_be_the_resolver_of_the_containers(home):
    home.node.restart_agent("--nameserver", home.node.address)
    app = home.run(dns={"ports": {"53/udp": 53}}, web={})
    with app.bind_udp(53) as server, app.bind_udp(0, 3) as client:
        client.connect(("169.254.0.1", 53))
        server.connect(passes(client, server))
        assert passes(server, client)
    home.node.restart_agent()


def test_open_udp_ports_are_reported_as_far_as_they_fit_and_no_tunnel_takes_one(home):
    grid = home.grid
    ports = range(50_000, 52_048)
    halves = [{"ports": {f"{port}/udp": port for port in ports[start::2]}} for start in (0, 1)]
    home.run(even=halves[0], odd=halves[1])
    until(lambda: ports[0] in grid.world.manager.nodes_get(node_id=home.node.node_id).wg_ports, "the report")
    network = grid.network(home.node, ports=ports[-1] - home.node.port)
    tunnel = grid.wait(grid.order(grid.world.bob, farmer=grid.world.alice, networks=[network]), "error")
    assert "is open for an app" in grid.messages(tunnel)["1"]
    grid.delete(tunnel)


def test_a_stop_and_a_suspension_free_a_port(home):
    first = home.run(first=GIT)
    assert first.run(options={2: {"stopped": True}}) == "ok"
    second = home.run(second=GIT)
    assert home.visit(222).startswith("second ")
    suspend(second, home.grid.world.alice)
    until(lambda: home.grid.report(second.reservation, 2).get("suspended"), "the suspension")
    assert first.run(options={2: {"stopped": False}}) == "ok"
    assert home.visit(222).startswith("first ")


def test_an_update_keeps_the_earlier_port_for_its_rollback_until_it_has_passed(home):
    app = home.run(git=GIT)
    script = shell("until [ -e /tmp/end ]; do sleep 0.1; done; exit 3")
    moved = {"ports": {"223/tcp": 80}, "healthcheck": {"test": ["CMD", "false"], "start_period": 600}}
    app.sign({2: {"entrypoint": script}}, {2: moved})
    until(lambda: "health check" in home.grid.messages(app.reservation)["2"], "the trial")
    rival = home.order(rival=GIT)
    assert f"reservation {app.id};" in rival.await_error()
    home.grid.podman(app.reservation, 2, "exec", "touch", "../tmp/end", check=False)
    until(lambda: app.outcome() == "reverted", "the rollback")
    assert until(lambda: home.visit(222), "the earlier version").startswith("git ")
    assert home.visit(223) == ""

    assert app.run({2: {"entrypoint": ""}}, {2: {"healthcheck": {"test": ["NONE"]}}}) == "ok"
    rival.wait()
    assert (home.visit(222).split()[0], home.visit(223).split()[0]) == ("rival", "git")


def test_a_port_stays_with_its_app_without_the_agent_after_a_flush_and_after_a_reboot(home):
    node = home.node
    home.run(git=GIT)
    home.order(rival=GIT).await_error()
    node.kill_agent()
    assert home.visit(222).startswith("git ")
    node.start_agent()
    saved = node.run("nft", "list", "ruleset")
    node.run("nft", "flush", "ruleset")
    until(lambda: home.visit(222), "the return of the rules")
    node.reboot()
    node.run("nft", "-f", "-", input=saved)
    node.start_agent()
    assert until(lambda: home.visit(222), "the start").startswith("git ")


def test_the_node_itself_gives_ports_only_to_its_owner(home):
    app = home.order(web={})
    opened = home.run(git=GIT)
    before = app.wait().pid()
    home.node.restart_agent("--owner-id", home.grid.world.bob.tid)
    assert "only the owner" in opened.await_error()
    assert home.visit(222) == ""
    assert app.run(options={2: GIT}) == "reverted"
    assert app.pid() == before
    home.node.restart_agent()
