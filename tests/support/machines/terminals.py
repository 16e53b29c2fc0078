"""Computers on which somebody types ``workloadmanager``."""

import subprocess

from ..waiting import TIMEOUT
from .nodes import COMMAND, PodmanHost


class Terminal(PodmanHost):
    """Such a computer. It has podman, to build images."""

    timeout = TIMEOUT

    def type(self, *words, status=0, stdin="", cwd=None):
        """Run a command, and return all that it printed. With None, it can end with any status."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        process = self.start(*COMMAND, *words, text=True, cwd=cwd, **pipes)
        printed = process.communicate(stdin, self.timeout)[0].strip()
        assert status in (None, process.returncode), printed
        return printed
