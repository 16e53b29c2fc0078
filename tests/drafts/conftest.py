"""A grid whose node understands options, and a reader of order files for it."""

import json
import time
from types import SimpleNamespace

import pytest

import workloadmanager
from workloadmanager.drafts import FileOrder, Sources, files_in
from workloadmanager.errors import InputError
from workloadmanager.rules import options_of, unseal_options
from workloadmanager.signing import Key, unseal

ALICE, NODE, OTHER = (Key(bytes([number]) * 32) for number in (1, 2, 3))
HEAD = "customer_tid: alice\nexpiration_reservation: 30 days\n"


class DraftingWorld:
    """A workload manager with the customer alice, and a folder for her orders."""

    def __init__(self, manager, folder):
        self.manager, self.folder = manager, folder
        manager.phonebook.add(name="alice", public_key=ALICE.public_key, tid=1)
        manager.directory.add_farm(name="green", farmer_tid=1)
        self.add_node(NODE, "north")

    def add_node(self, key, name, *, address="192.0.2.7", cores=2, ssd=50, **offer):
        total = {"cru": cores, "mru": 8, "sru": ssd}
        self.manager.directory.add_node(node_id=key.node_id, farm_id=1, name=name)
        self.manager.nodes_add(
            node={"node_id": key.node_id, "farm_id": 1, "address": address, "total_resources": total}
        )
        usual = {
            "kinds": ["container", "volume", "network", "zdb"],
            "images": ["docker"],
            "features": ["options", "filled", "restarts"],
        }
        self.manager.nodes_offer(node_id=key.node_id, **usual | offer)

    def order(self, text, name="order.yaml", **sources):
        return FileOrder(
            self.manager, text, name, int(time.time()), Sources(read_file=files_in(self.folder), **sources)
        )

    def register(self, text, name="order.yaml", *, once=False, dry_run=False, **sources):
        """Register a text; return the reservation, with the options as its node reads them."""
        order = self.order(text, name, **sources)
        made, earlier = order.register(once=once, dry_run=dry_run)
        opened = [unseal_options(each, lambda box: unseal(NODE, box)) for each in options_of(made.json)]
        public = json.loads(made.json).get("options")
        facts = {"options": opened, "public": public, "earlier": earlier, "remarks": order.remarks, "order": order}
        return SimpleNamespace(id=made.id, json=made.json, data=made.data_reservation, **facts)

    def container(self, fields, **sources):
        """Try one container with some more fields in YAML."""
        return self.register(container_with(fields), dry_run=True, **sources)

    def problems_of(self, text, name="order.yaml", **sources):
        with pytest.raises(InputError) as refused:
            self.register(text, name, dry_run=True, **sources)
        return refused.value.problems


def container_with(fields, image="nginx:1.27"):
    """Return an order whose only container has some more fields, from line 5 on."""
    return f"{HEAD}containers:\n  - flist: {image}\n" + "".join(f"    {line}\n" for line in fields.splitlines())


@pytest.fixture
def grid(tmp_path):
    """A grid that a test can change."""
    with workloadmanager.start(path=":memory:", packages=None) as manager:
        yield DraftingWorld(manager, tmp_path)


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """A grid for the tests of a module that store nothing."""
    with workloadmanager.start(path=":memory:", packages=None) as manager:
        yield DraftingWorld(manager, tmp_path_factory.mktemp("orders"))
