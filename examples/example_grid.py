"""The grid of the examples: six people, and two farms with a node each.

    python examples/example_grid.py            # prints the commands that create this grid
    python examples/example_grid.py | sh -e    # creates it in your own store

The keys are derived from words in this file, so they are not secret. Use them for examples only: on a real grid, each
user and node creates a key with `signing.Key.generate()` and keeps it secret.
"""

import hashlib
import shlex
from collections.abc import Iterator
from typing import NamedTuple

from workloadmanager import signing
from workloadmanager.threebot import WorkloadManager


class Person(NamedTuple):
    """Somebody in the phonebook: the threebot id, the name and the key."""

    tid: int
    name: str
    key: signing.Key


class Node(NamedTuple):
    """A node in the directory: its farm, its farmer's threebot id, and its key, which is its id."""

    farm_id: int
    farm: str
    farmer_tid: int
    key: signing.Key


def example_key(word: str) -> signing.Key:
    """Return the key that is derived from a word."""
    return signing.Key(hashlib.sha256(f"workload manager example: {word}".encode()).digest())


NAMES = ("customer", "co-signer-a", "co-signer-b", "co-signer-c", "farmer-north", "farmer-south")
PEOPLE = tuple(Person(tid, name, example_key(name)) for tid, name in enumerate(NAMES, start=1))
CUSTOMER = PEOPLE[0]
COSIGNERS = PEOPLE[1:4]
FARMERS = PEOPLE[4:]
NODES = (
    Node(1, "farm-north", FARMERS[0].tid, example_key("node-north")),
    Node(2, "farm-south", FARMERS[1].tid, example_key("node-south")),
)


def fill(manager: WorkloadManager) -> None:
    """Add the people and the nodes to the phonebook and the directory of a workload manager."""
    for person in PEOPLE:
        manager.phonebook.add(name=person.name, public_key=person.key.public_key, tid=person.tid)
    for node in NODES:
        farm = manager.directory.add_farm(name=node.farm, farmer_tid=node.farmer_tid)
        manager.directory.add_node(node_id=node.key.node_id, farm_id=farm.id)


def commands() -> Iterator[str]:
    """Yield the commands that create the grid, with its keys."""
    for person in PEOPLE:
        yield f"echo {person.key.seed_hex()} | workloadmanager key import {person.name} - --no-passphrase"
        yield f"workloadmanager user add {person.name} --key {person.name} --tid {person.tid}"
    farmers = {person.tid: person.name for person in FARMERS}
    for node in NODES:
        yield f"workloadmanager farm add {node.farm} --farmer {farmers[node.farmer_tid]}"
        yield f"workloadmanager node add {shlex.quote(node.key.node_id)} --farm {node.farm_id}"


if __name__ == "__main__":
    print("\n".join(commands()))
