"""A customer's own server with one app, to which she uploads her code."""

import subprocess
from contextlib import suppress

from ..waiting import until
from .ledger import PATIENCE
from .node_grids import public_around
from .repositories import LOGIN, RestServer, install_restic, push_restic_images


def set_up_server(grid, *options):
    """Give Alice one machine that is node and gateway, and a place for backups elsewhere."""
    manager = grid.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
    grid.public = public_around(grid)
    grid.public.add_gateway("--trial-time", "1", *options).start_agent()
    push_restic_images(grid.registry)
    grid.store = RestServer(grid.add_host(9))
    grid.wait_for_offers()
    grid.give_laptop_to_alice()
    install_restic(grid.laptop)
    grid.laptop.environment |= LOGIN
    return grid


def read_status(grid):
    return grid.world.call("reservation_get", reservation_id=1, status=True).status


def kill_during_upload(choir, node):
    """Kill `up` while the node receives a large layer."""

    def is_receiving():
        with suppress(FileNotFoundError):
            return any(file.stat().st_size > 2**20 for file in node.path(node.folder).glob("workloads/*/disk/partial"))
        return False

    process = choir.computer.start("workloadmanager", "up", "--yes", cwd=choir.folder, stdout=subprocess.DEVNULL)
    until(is_receiving, "the upload", PATIENCE)
    process.kill()
    process.wait()
