"""Real nodes run what is ordered, and leave nothing behind."""

import sys

import pytest
from support.machines.images import busybox

pytestmark = pytest.mark.node


@pytest.mark.long
def test_a_reservation_over_two_nodes_answers_to_its_customer(grid):
    """Disk, network and containers; the customer's own computer reads a page and the output through WireGuard."""
    here = grid(2)
    north, south = here.nodes
    script = "echo the shop opens; echo fresh bread > /data/index.html; exec httpd -f -p 80 -h /data"
    shop = here.container(north, entrypoint=f"sh -c '{script}'", volumes=[{"volume_id": "-2", "mountpoint": "/data"}])
    reader = here.container(south, "10.10.2.2", entrypoint="sh -c 'wget -O- http://10.10.1.2; sleep 600'")
    reservation = here.order(
        networks=[here.network(north, south)],
        volumes=[{"node_id": north.node_id, "size": 1}],
        containers=[shop, reader],
    )
    here.wait(reservation)
    here.connect_laptop()
    assert here.laptop.fetch("http://10.10.1.2") == "fresh bread"
    assert here.laptop.fetch(f"http://10.10.1.1/{reservation.id}-3/log") == "the shop opens"
    for node in here.nodes:
        node.kill_agent()
    assert here.laptop.fetch("http://10.10.1.2") == "fresh bread"  # the containers go on without their agents
    for node in here.nodes:
        node.start_agent()
    here.delete(reservation)
    assert here.traces() == []


def test_the_demo_runs_real_containers(grid):
    """Root sees a container on one node read the page of another one. Nothing is left."""
    here = grid(0)
    here.registry.push("library/busybox:stable", busybox())
    output = here.laptop.run(sys.executable, "-m", "workloadmanager.cli", "demo")
    assert "1-3 on node south reads the page of the shop on node north: fresh bread" in output
    assert "Done: 19 steps" in output
    assert here.laptop.run("nft", "list", "ruleset") == ""
    assert "conmon" not in here.laptop.run("ps", "-e")
