"""A customer who owns two nodes, so that her app can be backed up, restored and moved."""

import re

from ..node_grids import application
from ..nodes import COMMAND
from ..repositories import LOGIN, RestServer

_SIZES = ("--pool", "2GiB", "--image-space", "2GiB")


class TwoServers:
    """Alice's nodes have pools and some ``options``. ``program`` is the command of their agents.

    Attributes:
        home: the customer's folder, with the Compose file.
        node: where the customer's app is.
    """

    def __init__(self, grid, *options, program=COMMAND):
        self.grid = grid
        self.home = grid.laptop.home
        self.type = grid.type_as_alice
        world = grid.world
        world.manager.farms_edit(farm_id=world.manager.directory.find_farm(grid.farm).id, farmer_tid=world.alice.tid)
        self._options = ("--trial-time", "1", "--owner-id", world.alice.tid, *options)
        self.program = program
        self.node = self._add_node()
        grid.registry.push("restic/restic:0.18.1", application("restic"))
        self._repository = RestServer(grid.add_host(9)).url("bucket")
        grid.give_laptop_to_alice()
        grid.laptop.environment |= LOGIN

    def _add_node(self):
        node = self.grid.add_node(*self._options, sizes=_SIZES)
        node.program = self.program
        node.start_agent()
        self.grid.wait_for_offers()
        return node

    def publish(self, repository, image):
        """Give an image the tags 1 and 2, which its file ``/version`` has, too, and the tag ``broken``, which exits."""
        for tag in ("1", "2"):
            self.grid.registry.push(f"{repository}:{tag}", image.but({"/version": tag}))
        self.grid.registry.push(f"{repository}:broken", image.but(Entrypoint=["sh", "-c", "exit 3"]))

    def write(self, files):
        """Write texts into the customer's folder, by their paths."""
        for name, text in files.items():
            (self.home / name).parent.mkdir(parents=True, exist_ok=True)
            (self.home / name).write_text(text)

    def sign(self, line, status=0):
        """What a command prints that changes the customer's app."""
        return self.type(f"{line} --yes --timeout 600", status)

    def up(self, options="", status=0):
        """Deploy the customer's Compose file, with backups."""
        return self.sign(f"up --backup {self._repository} {options}", status)

    def back_up(self, app):
        """Take a snapshot, and return its id."""
        return re.search("Snapshot ([0-9a-f]+)", self.type(f"backup now {app}"))[1]

    def move(self, app, options=""):
        """Set up the customer's second node, and move the app there."""
        self.node = self._add_node()
        return self.sign(f"move {app} --node {self.node.node_id} {options}")
