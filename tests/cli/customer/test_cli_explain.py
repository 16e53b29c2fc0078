"""``workloadmanager explain``: the fields of a reservation's file, and examples that can be registered."""

import time

import pytest
import yaml

from workloadmanager.drafts import OPTIONS, FileOrder
from workloadmanager.errors import InputError

from ..conftest import NODE

KINDS = ("reservation", "container", "volume", "zdb", "network", "kubernetes")
PARTS = (
    *("signing_request_provision", "signing_request_delete", "containers.volumes", "containers.network_connection"),
    *("containers.stats_aggregator", "containers.capacity", "volumes.stats_aggregator", "zdbs.stats_aggregator"),
    *("networks.stats_aggregator", "networks.network_resources", "networks.network_resources.peers"),
    "kubernetes.stats_aggregator",
)


@pytest.fixture
def named(grid, served):
    """The grid, on which the node has the name of the examples."""
    served.directory.add_node(node_id=NODE.node_id, farm_id=1, name="node-1")
    kinds = ["container", "volume", "zdb", "network", "kubernetes"]
    served.nodes_offer(node_id=NODE.node_id, kinds=kinds, images=["docker"], features=["options"])
    return grid


def example_of(cli, name):
    """The example that is printed for a part of a reservation."""
    return str(cli("explain", name).out.partition("Example\n\n")[2])


@pytest.mark.parametrize("name", [*KINDS, *PARTS])
def test_an_example_shows_its_part_and_registers_as_it_is(cli, named, name):
    example = example_of(cli, name)
    assert name in KINDS or f"{name.split('.')[-1]}:" in example
    (named / "order.yaml").write_text(example)
    finished = cli("reservation", "register", "order.yaml", "--json")
    assert finished.status == 0, finished.err


@pytest.mark.parametrize("kind", ["containers", "volumes", "zdbs", "networks", "kubernetes"])
def test_a_workload_needs_the_fields_that_are_said_to_be_needed(cli, named, served, kind):
    """With these alone it is accepted, and without one of them it is not."""
    order = yaml.safe_load(example_of(cli, kind))
    needed = [field["name"] for field in cli("explain", kind, "--json").document["fields"] if field["needed"]]
    workload = {name: order[kind][0][name] for name in needed}

    def accepts(workload):
        (named / "order.yaml").write_text(yaml.safe_dump({**order, kind: [workload]}))
        try:
            reservation = FileOrder(
                served, (named / "order.yaml").read_text(), "order.yaml", int(time.time())
            ).reservation
            served.reservation_register(reservation=reservation, dry_run=True)
        except InputError:
            return False
        return True

    assert accepts(workload)
    for name in needed:
        assert not accepts({**workload, name: None}), name


@pytest.mark.parametrize(
    "name", ["container", "containers", "Containers", "tfgrid.workloads.reservation.container.1", "flist"]
)
def test_a_part_is_found_by_what_people_call_it(cli, folder, name):
    assert folder.is_dir()
    document = cli("explain", name, "--json").document
    assert (document["name"], document["fields"][2]["name"]) == ("containers", "flist")


@pytest.mark.parametrize("option", OPTIONS["containers"])
def test_every_option_is_explained_with_the_container(cli, option):
    fields = {each["name"]: each for each in cli("explain", "container", "--json").document["fields"]}
    assert (bool(fields[option]["help"]), fields[option]["needed"]) == (True, False)
    assert option == "name" or cli("explain", option, "--json").document["name"] == "containers"


def test_a_part_of_a_part_has_a_page(cli):
    document = cli("explain", "container.capacity", "--json").document
    assert [(each["name"], each["type"]) for each in document["fields"]] == [
        ("cpu", "number"),
        ("memory", "size"),
    ]
    assert "did you mean 'containers'?" in cli("explain", "contaner").err
