"""The limits of a Compose project are those of a server: what is read at its limit can be registered."""

import json
import time

import pytest
from support.composing import problems_of, project_of

from workloadmanager.drafts import AppDefinition, Customer, Sources
from workloadmanager.signing import Key

ALICE, LARGE = Key(bytes([1]) * 32), Key(bytes([9]) * 32)
FILES = {"large": b"x" * 2**17}


def service(*values, **more):
    return {"image": "nginx", "environment": {f"V{at}": each for at, each in enumerate(values)}, **more}


SERVICES = {
    "a long value": (8144, lambda count: [service("x" * count)]),
    "long values": (64, lambda count: [service(*["x" * 4000] * count)]),
    "files and values": (83, lambda count: [service(*["x" * 2000] * count, volumes=["./large:/large"])]),
    "variables": (170, lambda count: [service(*(f"$A{at}$B{at}" for at in range(count)))]),
    "services": (253, lambda count: [service()] * count),
}
"""The largest count that is read, and the services for a count."""


@pytest.fixture(scope="module")
def manager(shared):
    offer = {"features": ["options", "networks", "change", "restarts"]}
    shared.add_node(LARGE, "large", address="192.0.2.9", cores=128, ssd=10_000, **offer)
    return shared.manager


@pytest.mark.sweep
@pytest.mark.parametrize(("maximum", "make"), SERVICES.values(), ids=SERVICES)
def test_the_largest_project_that_is_read_passes_at_a_server(manager, maximum, make):
    environ = {f"{letter}{at}": "x" for letter in "AB" for at in range(200)}
    largest, too_large = (
        json.dumps({"services": {f"s{at}": each | {"mem_limit": "16m"} for at, each in enumerate(make(count))}})
        for count in (maximum, maximum + 1)
    )
    assert problems_of(too_large, FILES, environ=environ)[0].path.startswith("services")
    project = project_of(largest, FILES, environ=environ)
    app = AppDefinition(manager, project, "compose.yaml", int(time.time()), Sources(), "large", "")
    dry_run = app.plan_order(Customer(1, ALICE)).dry_run.reservation
    assert len(dry_run.data_reservation.containers) == len(project.services)
