"""A real node reports what its machine has now."""

import shutil

import pytest
from support.machines.hosts import NEAR
from support.waiting import until

pytestmark = pytest.mark.node


def test_a_node_follows_its_address_and_its_free_disk_and_warns_of_disk_firewall_and_clone(grid):
    here = grid(0)
    manager = here.world.manager
    node = here.add_node("--address", "")
    node.mount_disk(node.folder, "6G")
    node.run("nft", "table inet own { chain forward { type filter hook forward priority 0; policy drop; }; }")
    node.start_agent()
    here.wait_for_offers()

    def get_report():
        (found,) = manager.nodes_find(node_id=node.node_id).nodes
        return manager.nodes_get(node_id=node.node_id).address, found.free.hdd + found.free.ssd, found.warnings

    assert get_report() == (node.address, 3, ["node_firewall"])
    node.run("fallocate", "--length", "5500M", node.folder / "other")
    node.ip(f"address add {NEAR}.77/24 dev eth0", f"route replace default via {NEAR}.254 src {NEAR}.77")
    until(lambda: get_report() == (f"{NEAR}.77", 0, ["node_disk", "node_firewall"]), "the report")
    node.run("rm", node.folder / "other")
    until(lambda: get_report() == (f"{NEAR}.77", 3, ["node_firewall"]), "the next report")

    clone = here.add_node()
    clone.folder.mkdir()
    shutil.copy(node.path(node.folder / "node.key"), clone.folder)
    clone.start_agent("--once").process.wait()
    node.ip(f"route replace default via {NEAR}.254 src {node.address}")  # so that it reports at once
    until(lambda: get_report() == (node.address, 3, ["node_clone", "node_firewall"]), "the warning of the clone")
