"""A customer's project with its own code, on a computer beside real nodes."""

import shlex

from .forks import type_command
from .ledger import PATIENCE


class Clone:
    """A repository on a computer that has no terminal and no key file, only variables."""

    def __init__(self, grid, computer, name, files):
        self.computer = computer
        self.folder = computer.home / name
        self.write(files)
        computer.environment |= {
            "WORKLOADMANAGER_CONNECT": grid.address,
            "WORKLOADMANAGER_ROLE": f"user:{grid.world.alice.tid}",
            "WORKLOADMANAGER_KEY": grid.world.alice.key.seed_hex(),
            "WORKLOADMANAGER_BUILDER": "podman",
        }

    def write(self, files):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(text)

    def type(self, line, status=0):
        found, printed = type_command(self.computer, shlex.split(line), 2 * PATIENCE, self.folder)
        assert found == status, printed
        return printed

    def up(self, options="", status=0):
        return self.type(f"up --yes --timeout {PATIENCE} {options}", status)

    def read_page(self):
        return self.type("exec web -- cat /srv/index.html")
