"""An app moves between a pool and a rented node, with more data than its volume was signed for."""

import json

import pytest
from support.machines.node_grids import application
from support.machines.real_node import pool_of
from support.machines.repositories import LOGIN, RestServer

pytestmark = [pytest.mark.node, pytest.mark.long]

COMPOSE = """\
name: choir
services:
  web: {image: "busybox:1", command: sleep 9999, init: true, volumes: ["data:/data"]}
volumes: {data: }
"""


def test_a_volume_gets_the_size_of_its_snapshot_in_each_move_and_restore(grid):
    here = grid(1, "--trial-time", "1")
    rented = here.nodes[0].node_id
    pool = here.add_node("--trial-time", "1", sizes=pool_of("3GiB")).start_agent().node_id
    here.registry.push("restic/restic:0.18.1", application("restic"))
    store = RestServer(here.add_host(9))
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    here.laptop.environment |= LOGIN
    (here.laptop.home / "compose.yaml").write_text(COMPOSE)
    alice = here.type_as_alice

    def inside(script):
        return alice(f"exec choir/web -- sh -c '{script}'").strip()

    plan = alice(f"up --yes --node {pool} --volume-size data=1GiB --backup {store.url('bucket')}")
    assert "no limits" in plan
    assert "Their sizes count only on other nodes" in plan
    inside("yes | head -c 1100000000 > /data/large")
    large = json.loads(alice("backup now choir --json"))["snapshot_id"]
    inside("rm /data/large; echo small > /data/letter")
    alice("backup now choir")

    assert "web can use only 1 GiB of memory" in alice(f"move choir --yes --node {rented}")
    assert inside("cat /data/*") == "small"
    assert "1 GiB → 2 GiB" in alice(f"restore choir --yes --at {large}")
    assert inside("stat -c %s /data/*") == "1100000000"

    alice("down -v 1 --yes")
    alice(f"move choir --yes --node {pool}")
    alice("down -v 2 --yes")
    alice("backup now choir")
    inside("cp /data/large /data/second")
    assert "2 GiB → 3 GiB" in alice(f"move choir --yes --node {rented}")
    assert inside("stat -c %s /data/*").split() == ["1100000000"] * 2
