"""Where a customer types commands beside real nodes: at a computer of her own, or in the clone of a project."""

import shlex
import subprocess

from ..waiting import TIMEOUT
from .forks import COMMAND, start_command, type_command
from .ledger import PATIENCE
from .nodes import PodmanHost


class Terminal(PodmanHost):
    """A computer on which somebody types ``workloadmanager``. It has podman, to build images."""

    timeout = TIMEOUT

    def type(self, *words, status=0, stdin="", cwd=None):
        """Run a command, and return all that it printed. With None, it can end with any status."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        process = start_command(self, COMMAND, words, text=True, cwd=cwd, **pipes)
        printed = process.communicate(stdin, self.timeout)[0].strip()
        assert status in (None, process.returncode), printed
        return printed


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
