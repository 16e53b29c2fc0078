"""0-db on real nodes, each with a namespace of its customer."""

import shutil
from pathlib import Path

import pytest
from support.machines.images import Image, entry, layer
from support.waiting import until

from workloadmanager.signing import seal

LACKING = [name for name in ("zdb", "redis-cli") if not shutil.which(name)]
pytestmark = [pytest.mark.node, pytest.mark.skipif(bool(LACKING), reason=f"not on the PATH: {', '.join(LACKING)}")]


@pytest.fixture
def valley(grid):
    """A grid with a node that offers 0-db."""
    here = grid(1, "--zdb-image", "docker.io/local/zdb:1")
    program = layer({"/zdb": entry(Path(shutil.which("zdb")).read_bytes())})  # it needs no libraries
    here.registry.push("local/zdb:1", Image((program,), {"Entrypoint": ["/zdb"]}))
    return here


def database(node, **changes):
    """An order of a 0-db."""
    return {"node_id": node.node_id, "size": 1, "mode": "user", **changes}


def ask(here, reservation, number, password="", *commands):
    """What a 0-db answers to the customer's computer, line by line."""
    host, port = here.address_of(reservation, number).split(":")
    lines = "\n".join([f"SELECT {reservation.id}-{number} {password}", *commands])
    return here.laptop.run("redis-cli", "-h", host, "-p", port, input=lines).splitlines()


def test_a_0_db_keeps_what_its_customer_ordered(valley):
    (node,) = valley.nodes
    password = seal(node.node_id, "secret")
    zdbs = [database(node, password=password), database(node, password=password, public=True)]
    order = valley.order(networks=[valley.network(node)], zdbs=[*zdbs, database(node, mode="seq")])
    valley.wait(order)
    valley.connect_laptop()
    assert ask(valley, order, 2) == ["Namespace protected and private"]
    assert ask(valley, order, 2, "secret", "SET bread fresh") == ["OK", "bread"]
    assert f"data_limits_bytes: {2**30}" in ask(valley, order, 2, "secret", f"NSINFO {order.id}-2")
    assert ask(valley, order, 3, "secret", "SET bread old") == ["OK", "bread"]
    assert ask(valley, order, 3, "", "GET bread", "SET bread new") == ["OK", "old", "Namespace is in read-only mode"]
    assert ask(valley, order, 4, "", "SET '' first", "NSNEW mine") == ["OK", "\0" * 8, "Permission denied"]

    valley.podman(order, 2, "kill")
    until(lambda: valley.status(order)["2"] == "error", "the error")
    until(lambda: valley.status(order)["2"] == "ok", "the restart")
    assert ask(valley, order, 2, "secret", "GET bread") == ["OK", "fresh"]
    valley.delete(order)
    assert valley.traces() == []


def test_a_0_db_needs_a_network_of_its_customer(valley):
    (node,) = valley.nodes
    order = valley.wait(valley.order(zdbs=[database(node)]), "error")
    assert valley.messages(order) == {"1": "a 0-db needs a network of its customer on this node: order one, too"}
