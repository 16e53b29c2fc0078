"""An app that version 0.22 has deployed at a farm with prices, through the upgrade of its node and of the commands."""

import json
import shlex
from decimal import Decimal

import pytest
from support.machines.forks import COMMAND
from support.machines.images import busybox
from support.machines.releases import install_release
from support.money import deposit
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

SLEEP = {"command": "sleep 9999", "init": True}
SERVICES = {
    "web": {"image": "example/plain:1", "volumes": ["files:/files", "./data:/data"], **SLEEP},
    "db": {"image": "example/database:1", "restart": "on-failure:3", **SLEEP},
}
FOLDERS = {"web": "/files /data", "db": "/rows"}


def test_an_unchanged_up_changes_nothing_and_down_keeps_its_data(grid, tmp_path):
    def inside(service, script):
        return alice(f"exec shop/{service} -- sh -ec {shlex.quote(script)}").split()

    def read_notes():
        return [inside(service, f"for each in {paths}; do cat $each/note; done") for service, paths in FOLDERS.items()]

    def list_starts():
        return [inside(service, "cut -d ' ' -f 22 /proc/1/stat") for service in SERVICES]

    def read_terms():
        status = world.call("reservation_get", reservation_id=1, status=True).status
        prices = [(price.amount, price.currency, Decimal(price.monthly)) for price in status.prices]
        return prices, status.payments, status.ends, status.renewal.until

    here = grid(0)
    world = here.world
    alice = here.type_as_alice
    node = here.add_node("--trial-time", "1")
    node.program = install_release("a015e944", tmp_path)
    node.start_agent()
    here.registry.push("example/plain:1", busybox())
    here.registry.push("example/database:1", busybox(Volumes={"/rows": {}}))
    here.wait_for_offers()
    here.give_laptop_to_alice()
    farm_id = world.manager.directory.find_farm(here.farm).id
    world.call("farms_edit", farm_id=farm_id, resource_prices=[{"currency": "EUR", "cru": 4, "mru": 2}])
    world.call("farms_accept", farm_id=farm_id, prepaid=True)
    deposit(world, "100", farm_id=farm_id)
    project = {"name": "shop", "services": SERVICES, "volumes": {"files": None}}
    (here.laptop.home / "compose.yaml").write_text(json.dumps(project))
    here.laptop.environment["PYTHONPATH"] = str(tmp_path)
    alice("up --yes --no-access --volume-size files=1GiB --volume-size data.folder=1GiB")
    for service, paths in FOLDERS.items():
        inside(service, f"for each in {paths}; do echo kept > $each/note; done")
    starts = list_starts()
    terms = read_terms()
    assert [payment.state for payment in terms[1]] == ["prepaid"]

    del here.laptop.environment["PYTHONPATH"]
    assert "Nothing differs" in alice("up")
    node.program = COMMAND
    node.restart_agent()
    until(lambda: world.manager.nodes_find(features=["restarts"]).nodes, "the new offer")
    assert "Nothing differs" in alice("up")
    assert list_starts() == starts

    alice("down --yes")
    assert node.podman("ps", "--quiet") == ""
    alice("up --yes")
    assert (read_notes(), read_terms()) == ([["kept", "kept"], ["kept"]], terms)
