"""What a customer's restores, copies and moves, and the upgrade from 0.20, do to real nodes' ports and networks."""

import shlex

import pytest
from support.machines.releases import install_release
from support.machines.repositories import LOGIN, RestServer, push_restic_images
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

COMPOSE = """\
name: {name}
services:
  {name}:
    image: busybox:1
    command: sh -c 'test -e /data/index.html || echo {name} > /data/index.html; exec httpd -f -h /data'
    init: true
    ports: ["8080:80"]
    volumes: ["data:/data"]
    networks: [backend]
volumes: {{data: }}
networks:
  backend: {{name: backend}}
x-workloadmanager:
  volume_size: {{data: 1GiB}}
"""


def add_own_node(grid):
    return grid.add_node("--trial-time", "1", "--owner-id", grid.world.alice.tid)


def prepare_laptop(grid):
    manager = grid.world.manager
    grid.wait_for_offers()
    manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
    grid.give_laptop_to_alice()
    for name in ("wiki", "db"):
        (grid.laptop.home / f"{name}.yaml").write_text(COMPOSE.format(name=name))


def inside(grid, service, script):
    return grid.type_as_alice(f"exec {service} -- sh -c {shlex.quote(script)}").strip()


def ask(grid, service, host):
    return inside(grid, service, f"timeout 3 wget -qO- http://{host} 2> /dev/null; true").replace("Terminated", "")


def visit(grid, node):
    return grid.laptop.fetch(f"http://{node.address}:8080")


def test_a_restore_keeps_both_a_copy_gets_neither_and_a_move_keeps_its_networks(grid):
    here = grid(0)
    old, new = (add_own_node(here).start_agent() for _ in range(2))
    prepare_laptop(here)
    push_restic_images(here.registry)
    here.laptop.environment |= LOGIN
    backup = f"--backup {RestServer(here.add_host(9)).url('alice')}"
    here.type_as_alice(f"up db.yaml --yes --join backend --node {old.node_id} {backup}")
    here.type_as_alice(f"up wiki.yaml --yes --join backend --open wiki {backup}")
    here.type_as_alice("backup now wiki")
    inside(here, "wiki/wiki", "echo spoilt > /data/index.html")
    assert visit(here, old) == "spoilt"
    here.type_as_alice("restore wiki --yes")
    assert (visit(here, old), ask(here, "wiki/wiki", "db"), ask(here, "db/db", "wiki")) == ("wiki", "db", "wiki")

    here.type_as_alice(f"restore wiki --name copy --node {old.node_id} --yes")
    here.type_as_alice("start copy --yes")
    inside(here, "copy/wiki", "echo copy > /data/index.html")
    address = inside(here, "db/db", "hostname -i")
    assert (ask(here, "wiki/wiki", address), ask(here, "copy/wiki", address)) == ("db", "")
    assert (visit(here, old), ask(here, "db/db", "wiki")) == ("wiki", "wiki")
    here.type_as_alice("down -v copy --yes")

    assert "(db) behind" in here.type_as_alice(f"move wiki --node {new.node_id} --yes")
    assert (visit(here, old), visit(here, new), ask(here, "db/db", "wiki")) == ("", "", "")
    here.type_as_alice(f"move db --node {new.node_id} --yes")
    here.type_as_alice("up wiki.yaml --yes --open wiki")
    assert (visit(here, new), ask(here, "wiki/wiki", "db")) == ("wiki", "db")


def test_run_reaches_a_shared_network_before_the_first_start_and_after_a_stop(grid):
    here = grid(0)
    node = add_own_node(here).start_agent()
    prepare_laptop(here)
    here.type_as_alice(f"up db.yaml --yes --join backend --node {node.node_id}")
    here.type_as_alice("up wiki.yaml --yes --join backend --open wiki --no-start")
    command = "run wiki/wiki -- timeout 10 wget -qO- http://db"
    assert "db" in here.type_as_alice(command).split()
    here.type_as_alice("start wiki --yes")
    here.type_as_alice("stop wiki --yes")
    assert "db" in here.type_as_alice(command).split()
    members = node.path(node.folder / "shared-networks.json")
    until(lambda: '"networks":[]' in members.read_text(), "the end of its membership")
    assert visit(here, node) == ""


@pytest.mark.usefixtures("earlier_server")
def test_apps_of_0_20_whose_files_name_ports_and_networks_are_unchanged_until_she_gives_the_flags(grid, tmp_path):
    here = grid(0)
    node = add_own_node(here)
    current = node.program
    node.program = install_release("4c489b43", tmp_path)
    node.start_agent()
    prepare_laptop(here)
    here.laptop.environment["PYTHONPATH"] = str(tmp_path)
    for name in ("wiki", "db"):
        here.type_as_alice(f"up {name}.yaml --yes")
    del here.laptop.environment["PYTHONPATH"]
    processes = node.run("pgrep", "httpd")

    node.kill_agent()
    node.program = current
    node.start_agent()
    until(lambda: here.world.manager.nodes_find(features=["ports"]).nodes, "its new offer")
    for name in ("wiki", "db"):
        assert "Nothing differs" in here.type_as_alice(f"up {name}.yaml --yes")
    assert (visit(here, node), ask(here, "wiki/wiki", "db"), node.run("pgrep", "httpd")) == ("", "", processes)

    here.type_as_alice("up db.yaml --yes --join backend")
    here.type_as_alice("up wiki.yaml --yes --join backend --open wiki")
    assert (visit(here, node), ask(here, "wiki/wiki", "db")) == ("wiki", "db")
