"""A program that uses `workloadmanager.apps` with real nodes."""

import re
import subprocess
import sys

import pytest
from support.machines.ledger import NAME, PATIENCE, Farms
from support.waiting import until

pytestmark = pytest.mark.node

COMPOSE = """\
services:
  web: {image: "busybox:1", mem_limit: 64m, volumes: [pages:/srv]}
volumes: {pages: }
x-workloadmanager: {publish: [web:80=choir], volume_size: {pages: 1GiB}}
"""


def test_the_example_deploys_changes_moves_and_deletes_an_app_without_the_command_line(grid, repository):
    farms = Farms(grid(0), "--trial-time", "1")
    farms.write(COMPOSE)
    farms.sign("backup store vault --node gate --size 1GiB")
    laptop = farms.grid.laptop
    arguments = (laptop.environment["WORKLOADMANAGER_CONNECT"], str(farms.grid.world.alice.tid), "alice.seed")
    command = (sys.executable, "-X", "importtime", str(repository / "examples/deploy_and_move.py"), *arguments)
    process = laptop.start(*command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    printed, imports = (output.decode() for output in process.communicate(timeout=2 * PATIENCE))

    assert process.returncode == 0, printed + imports[-3000:]
    assert f"It runs at https://{NAME}" in printed
    assert "It has moved from reservation 2 to 3." in printed
    assert "workloadmanager.apps._planner" in imports.split()
    assert re.findall(r"workloadmanager\.cli\b.*", imports) == []
    manager = farms.grid.world.manager
    web = manager.reservation_get(reservation_id=3).data_reservation.containers[0]
    assert (web.node_id, web.capacity.memory) == (farms.south.node_id, 384)
    until(lambda: len(manager.reservation_list(state="deleted").reservations) == 2, "both deletions")
