"""`run` before the first start of an app, at a real node."""

import json
import shlex

import pytest
from support.machines.forks import type_command
from support.waiting import TIMEOUT

pytestmark = pytest.mark.node

SERVER = "test -e /data/key && test -e /files/settings && test -e /seed/name && exec httpd -f"


class Customer:
    """Alice, who has ordered an app that cannot start before a command has written its files."""

    def __init__(self, here):
        self.here = here

    def type(self, line, status=0):
        verb, *argv = shlex.split(line)
        found, printed = type_command(self.here.laptop, [verb, "--key", "./alice.seed", *argv], 3 * TIMEOUT)
        assert found == status, printed
        return printed


@pytest.fixture(scope="module")
def alice(shared_grid):
    here = shared_grid()
    here.give_laptop_to_alice()
    here.wait_for_offers()
    manager = here.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(here.farm).id, farmer_tid=here.world.alice.tid)
    home = here.laptop.home
    (home / "seed").mkdir()
    (home / "seed/name").write_text("choir\n")
    image = here.container(here.nodes[0])["flist"].removeprefix("docker://")
    server = {"image": image, "entrypoint": ["sh", "-c"], "command": [SERVER], "mem_limit": "64m", "cpus": 0.1}
    server |= {"volumes": ["data:/data", "./files:/files", "./seed:/seed"], "stop_grace_period": "1s"}
    project = {"name": "chat", "services": {"server": server}, "volumes": {"data": {}}}
    (home / "compose.yaml").write_text(json.dumps(project))
    customer = Customer(here)
    customer.type(f"up --no-start --yes --no-access --timeout {2 * TIMEOUT}")
    return customer


def test_a_command_writes_the_files_that_an_app_needs_for_its_first_start(alice):
    alice.type("run --rm server 'echo secret > /data/key; cat /seed/name > /files/settings'")
    assert json.loads(alice.type("ps --json"))["services"][0]["state"] == "stopped"
    alice.type(f"start --yes --timeout {TIMEOUT}")
    assert alice.type("exec server cat /data/key /files/settings").split() == ["secret", "choir"]
    alice.type(f"stop --yes --timeout {TIMEOUT}")
