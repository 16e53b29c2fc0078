"""An app is the same reservation, whether it was written as a Compose file, as an order file or as requirements."""

import json
import time

import pytest

from workloadmanager.drafts import (
    AppDefinition,
    ContainerRequirements,
    Customer,
    ProjectDraft,
    Requirements,
    Sources,
    draft_of,
    image_address,
    make_draft,
    read_compose,
)
from workloadmanager.signing import unseal

from .conftest import ALICE, HEAD, NODE

COMPOSE = """\
services:
  db: {image: "postgres:15", cpus: 0.5, mem_limit: 512m, environment: {PASSWORD: sesame}, volumes: ["rows:/rows"]}
volumes: {rows: }
"""
ORDER = f"""{HEAD}\
containers:
  - flist: postgres:15
    name: db
    capacity: {{cpu: 0.5, memory: 512MiB}}
    secret_environment: {{PASSWORD: "${{PASSWORD}}"}}
    volumes: ["rows:/rows"]
volumes: [{{name: rows, size: 5GiB}}]
"""
DB = ContainerRequirements(
    image=image_address("postgres:15"),
    cpu=0.5,
    memory=512,
    secret_environment={"PASSWORD": "sesame"},
    mounts=[(5, "/rows")],
    options={"name": "db"},
)
VARIABLES = {"PASSWORD": "sesame"}


def up(grid, file):
    app = AppDefinition(grid.manager, file, "shop.yaml", int(time.time()), Sources(variables=VARIABLES), "shop", "")
    app.find(1)
    return json.loads(app.plan_order(Customer(1, ALICE)).dry_run.reservation.json)


WAYS = {
    "up with a Compose file": lambda grid: up(grid, read_compose(COMPOSE, "compose.yaml")),
    "up with an order file": lambda grid: up(grid, ORDER),
    "register": lambda grid: json.loads(grid.register(ORDER, dry_run=True, variables=VARIABLES).json),
    "a pasted file": lambda grid: (
        ProjectDraft(grid.manager, read_compose(COMPOSE, "compose.yaml"), 0).make(1, Requirements(), {}).data
    ),
    "the form": lambda grid: make_draft(grid.manager, 1, Requirements(containers=[DB]), {}, 0).data,
}


@pytest.mark.parametrize("way", WAYS)
def test_each_way_places_connects_and_seals_alike(shared, way):
    data = WAYS[way](shared)
    (container,) = data["containers"]
    (volume,) = data["volumes"]
    (network,) = data["networks"]
    (options,) = (entry for entry in data["options"] if entry["workload_id"] == container["workload_id"])
    assert (container["node_id"], volume["node_id"]) == (NODE.node_id, NODE.node_id)
    assert (container["capacity"], options["millicores"], options["name"]) == ({"cpu": 1, "memory": 512}, 500, "db")
    assert container["volumes"] == [{"volume_id": f"-{volume['workload_id']}", "mountpoint": "/rows"}]
    assert volume["size"] == 5
    assert container["network_connection"][0]["network_id"] == network["name"]
    assert unseal(NODE, container["secret_environment"]["PASSWORD"]) == "sesame"
    assert "sesame" not in json.dumps(data)


def test_a_node_without_a_key_gets_no_secret_of_requirements_and_a_volume_there_gets_no_warning(grid):
    grid.manager.directory.add_node(node_id="node-1", farm_id=1)
    container = ContainerRequirements(image=DB.image, secret_environment=VARIABLES)
    draft = draft_of(grid.manager, 1, Requirements(containers=[container], nodes=["node-1"]))
    assert draft.data["containers"][0]["secret_environment"] == {}
    assert any("No key of node-1" in remark for remark in draft.remarks)
    assert draft_of(grid.manager, 1, Requirements(disks=[1], nodes=["node-1"])).remarks == []
