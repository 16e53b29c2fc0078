"""``workloadmanager node run`` at a closed server, where root has podman."""

import sys

import pytest
from support.machines.node_grids import grid as real_grid
from support.machines.node_grids import podman
from support.world import World

from workloadmanager.server import Gedis

__all__ = ["podman", "real_grid"]


@pytest.mark.node
@pytest.mark.parametrize(("person", "waits"), [("frank", False), ("alice", True)])
def test_a_farmer_who_logs_in_approves_the_node_that_starts(real_grid, person, waits):
    """Somebody else cannot, and the node waits."""
    here = real_grid(0)
    world = World({"gedis": Gedis(listen=f"unix://{here.folder}/closed", closed=True)})
    farm = world.manager.directory.add_farm(name="valley", farmer_tid=world.frank.tid)
    who, seed = getattr(world, person), here.folder / "seed"
    seed.touch(mode=0o600)
    seed.write_text(who.key.seed_hex())
    login = ("--connect", world.manager.addresses[0], "--role", f"user:{who.tid}", "--login", seed)
    command = (sys.executable, "-m", "workloadmanager.cli", "node", "run", "--farm", "valley", "--once")
    printed = here.laptop.run(*command, "--data-dir", here.folder / "node", *login)
    (node,) = world.call("nodes_find", farm_id=farm.id).nodes
    world.manager.stop()
    assert (node.approved, "approves" in printed) == (not waits, waits)


def run_once(here, *options):
    """Run the node once on the laptop, and return all that it printed."""
    command = (sys.executable, "-m", "workloadmanager.cli", "node", "run", "--farm", "valley", "--once", *options)
    return here.laptop.run("sh", "-c", '"$@" 2>&1', "-", *command, "--data-dir", here.folder / "node")


@pytest.mark.long
@pytest.mark.node
def test_a_node_behind_a_router_warns_its_farmer_and_offers_the_kind_of_disk_that_she_names(real_grid):
    here = real_grid(0)
    here.laptop.ip("address add 192.168.1.7/24 dev eth0", "route replace default via 192.168.1.1")
    assert "192.168.1.7 is a private address" in run_once(here, "--connect", here.address, "--ssd", "1GiB")
    (node,) = (each for each in here.world.call("nodes_find").nodes if each.features)
    assert (node.total.ssd, node.total.hdd) == (1, 0)
    assert "private" not in run_once(here, "--connect", here.address, "--hdd", "1GiB", "--address", "192.0.2.7")
    (node,) = (each for each in here.world.call("nodes_find").nodes if each.features)
    assert (node.total.ssd, node.total.hdd) == (0, 1)
