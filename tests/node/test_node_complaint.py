"""A farmer stops an app that a complaint is about. The host that complains is a mock."""

import sys

import pytest
from support.machines.ledger import PATIENCE, Ledger
from support.machines.real_node import Revisions, shell
from support.suspensions import resume, suspend
from support.waiting import until

from workloadmanager.node import read_traffic

pytestmark = pytest.mark.node

PUBLIC = "2001:db8:1::/64"
AGENT_WITH_CLOCK = """
import os, sys, types
from workloadmanager.cli import main
from workloadmanager.node.traffic import _suspensions
_suspensions.time = types.SimpleNamespace(monotonic=lambda: 600 if os.path.exists({later!r}) else 0)
sys.exit(main())
"""


@pytest.mark.long
def test_two_commands_lead_from_an_address_to_the_suspended_app_which_then_moves_with_all_rows(grid):
    choir = Ledger(grid(0), "--trial-time", "1")
    world = choir.grid.world
    north = choir.north
    farm = world.manager.directory.add_farm(name="strangers", farmer_tid=world.frank.tid)
    world.manager.nodes_edit(node_id=north.node_id, farm_id=farm.id)
    (north.home / "frank.seed").touch(mode=0o600)
    (north.home / "frank.seed").write_text(world.frank.key.seed_hex())
    as_frank = ("--key", "./frank.seed", "--connect", choir.grid.address)
    ordering = choir.start(f"up --node north --yes --timeout {PATIENCE}")
    (reservation,) = until(lambda: world.call("reservation_list", state="pay").reservations, "the order")
    world.sign(reservation, "farmer", world.frank)
    assert "keeps them for 14 days" in ordering.communicate()[0].decode()
    victim = choir.grid.add_host(91).serve("a mock")

    with choir.writing():
        choir.type(f"exec db -- bash -c 'echo > /dev/tcp/{victim.address}/80'")
        until(lambda: read_traffic(north.folder, victim.address), "the save")
        found = north.run("workloadmanager", "node", "traffic", "--to", victim.address, "--data-dir", north.folder)
        number, name, customer, _, service, *_ = found.splitlines()[1].split()
        assert (name, customer, service) == ("choir", "alice.3bot", "db")
        north.run("workloadmanager", "reservation", "suspend", number, "--reason", "It scans ports.", *as_frank)
        until(lambda: not north.podman("ps", "--quiet"), "the stop")

    assert "It scans ports" in choir.type("ps")
    choir.sign("backup store vault --node gate --size 1GiB")
    choir.sign("up --backup vault")
    choir.sign("move --node south")
    assert set(choir.acknowledged) <= set(choir.visit("/tokens"))
    choir.check_database()


def test_a_suspension_cuts_off_the_peers_of_its_tunnel_at_once_and_a_container_after_ten_minutes(grid):
    here = grid(1, "--public-ip6", PUBLIC)
    (node,) = here.nodes
    later = here.folder / "ten-minutes-later"
    node.program = (sys.executable, "-c", AGENT_WITH_CLOCK.format(later=str(later)))
    node.restart_agent()
    site = here.add_host(80).serve("hello")
    here.internet.ip(f"route add {PUBLIC} via {node.address6}")
    stubborn = here.container(
        node,
        entrypoint=shell("trap '' TERM; echo started; exec sleep 600"),
        network_connection=[{"network_id": "shop", "ipaddress": "10.10.1.2", "public_ip6": True}],
        options={"name": "web", "stop_grace_period": 300, "stop_signal": "SIGTERM"},
    )
    app = here.wait(here.order(networks=[here.network(node)], containers=[stubborn]))
    neighbour = here.wait(here.order(containers=[here.container(node, "10.10.1.3")]))
    here.connect_laptop()
    here.laptop.run("wg", "set", "shop", "peer", node.wireguard[1], "allowed-ips", f"10.10.1.0/24,{site.address}")
    here.laptop.ip(f"route add {site.address} dev shop")
    here.laptop.serve("hello")
    pid = here.podman(app, 2, "inspect --format {{.State.Pid}}")

    def list_answers():
        inside = ("nsenter", "--target", pid, "--net", "curl", "-sm", "3")  # podman enters no container that stops
        hosts = (site.address, f"[{site.address6}]", "10.10.255.2")
        return [here.laptop.fetch(site.address), *(node.run(*inside, host, check=False) for host in hosts)]

    until(lambda: list_answers() == ["hello"] * 4, "all answers")
    suspend(Revisions(here, app))
    until(lambda: list_answers() == ["", "hello", "hello", "hello"], "the closure of the tunnel")
    later.touch()
    until(lambda: list_answers() == [""] * 4, "the closure")
    assert here.output(app, 2) == "started"
    assert here.inside(neighbour, 1, f"wget -qO- {site.address}") == "hello"
    (found,) = until(lambda: read_traffic(node.folder, site.address6), "the save")
    assert found.destinations[0].service == "web"

    node.run("kill", "-KILL", pid)  # it has run all the time
    resume(Revisions(here, app))
    until(lambda: here.laptop.fetch(site.address) == "hello", "the open tunnel")
    assert "10.10.1.2" not in node.run("ip", "-all", "netns", "exec", "nft", "list table inet workloadmanager")
