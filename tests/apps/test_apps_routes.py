"""The routes to the node of a workload. tests/node/ssh takes real ones."""

import pytest

from workloadmanager import apps, drafts
from workloadmanager.errors import Unavailable

from ..cli.backups.conftest import FEATURES
from ..cli.conftest import ALICE

PUBLIC = "185.69.166.77"


@pytest.fixture
def connect(grid, alice, monkeypatch):
    """Has two apps on a node, of which only the other has a hub. Returns the first hosts of each attempt to log in."""
    entry = {"node_id": grid.north.key.node_id, "farm_id": 2, "address": PUBLIC}
    grid.manager.nodes_add(node={**entry, "total_resources": {"cru": 8, "mru": 16, "sru": 200}})
    grid.north.offer([*FEATURES, "ssh"], ssh_port=2222)
    grid.gate.offer([*FEATURES, "ssh"], ssh_port=2222, gateway="gw.example")
    alice.plan_up(node="north", name="blog", publish="web").apply()
    own = alice.plan_up(node="north").apply().reservation

    def run(*, blocked):
        attempts = []

        def log_in(_key, routes, *_):
            attempts.append([route[0].host for route in routes])
            if blocked(attempts[-1]):
                raise Unavailable(f"no answer from {attempts[-1][0]}")

        monkeypatch.setattr("workloadmanager.client.SshConnection", log_in)
        apps.RemoteWorkload(grid.manager, f"{own.id}-1").connect(drafts.Customer(own.customer_tid, ALICE))
        return attempts

    return run


def test_a_node_that_answers_at_its_public_address_needs_no_other_app(connect):
    assert connect(blocked=lambda _: False) == [[PUBLIC]]


def test_the_hub_of_another_app_is_tried_after_the_own_routes(connect):
    first, second = connect(blocked=lambda hosts: PUBLIC in hosts)
    assert (first, len(second), PUBLIC in second) == ([PUBLIC], 1, False)


def test_if_no_route_works_the_error_has_the_reason_for_each(connect):
    with pytest.raises(apps.NodeUnreachable, match=f"no answer from {PUBLIC}; no answer from "):
        connect(blocked=lambda _: True)
