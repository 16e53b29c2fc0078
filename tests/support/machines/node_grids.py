"""Real nodes: they run where root has podman and WireGuard."""

import itertools
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from support.machines import applications, public
from support.machines.hosts import Missing
from support.machines.nodes import missing
from support.machines.real_node import RealGrid, shell
from support.programs import lacks


@pytest.fixture(scope="session")
def podman():
    """This machine can run real nodes."""
    if reason := missing():
        lacks(reason)


def application(name, *arguments):
    """The image of a real application, by its name in `support.machines.applications`."""
    try:
        return getattr(applications, name)(*arguments)
    except Missing as error:
        return lacks(str(error))


def public_around(grid, **options):
    """Give a grid DNS, a certificate authority and a visitor, as a `support.machines.public.Public`."""
    if reason := public.missing():
        lacks(reason)
    return public.Public(grid, **options)


@contextmanager
def making_grids():
    with TemporaryDirectory(prefix="grid-") as name, ExitStack() as stack:
        folder = Path(name)
        folder.chmod(0o711)  # users of containers have to pass through
        yield lambda nodes=1, *options: stack.enter_context(RealGrid(folder, nodes, *options))


@pytest.fixture
def grid(podman):  # noqa: ARG001 - it has to be there
    """Makes a grid with real nodes, and options of theirs: ``grid(2)``."""
    with making_grids() as make:
        yield make


@pytest.fixture(scope="module")
def shared_grid(podman):  # noqa: ARG001 - as above
    """Makes a grid that the tests of a module share."""
    with making_grids() as make:
        yield make


@pytest.fixture(scope="module")
def here(shared_grid):
    """One node, with a network for all containers and the customer's computer. Afterwards, nothing may be left."""
    grid = shared_grid()
    network = grid.wait(grid.order(networks=[grid.network(*grid.nodes)]))
    grid.connect_laptop()
    yield grid
    grid.delete(network)
    traces = grid.traces()
    assert traces == [], traces


@pytest.fixture
def order(here):
    """Orders workloads on the shared node: ``order(volumes=[...])``. They are deleted after the test."""
    ordered = []

    def place(*customer, **workloads):
        ordered.append(here.order(*customer, **workloads))
        return ordered[-1]

    yield place
    for reservation in reversed(ordered):
        if here.world.state(reservation) != "deleted":
            here.delete(reservation)


@pytest.fixture
def container(here):
    """Describes containers for the shared node, at 10.10.1.2 and on: ``container("exit 3")`` runs a script.

    Unless it has a ``capacity``, each reserves a tenth of a core, so that many fit on a small machine.
    """
    addresses = (f"10.10.1.{number}" for number in itertools.count(2))

    def describe(script="", **changes):
        if "capacity" not in changes:
            changes["options"] = {"millicores": 100, **changes.get("options", {})}
        return here.container(here.nodes[0], next(addresses), **{"entrypoint": script and shell(script), **changes})

    return describe


@pytest.fixture
def launch(order, container):
    """Orders one such container, and returns its reservation: ``launch("exit 3")``."""
    return lambda *script, **changes: order(containers=[container(*script, **changes)])
