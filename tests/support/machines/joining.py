"""A farmer's new machine, on which ``workloadmanager node join`` installs a service."""

import shlex
import subprocess
import sys
from pathlib import Path

from ..waiting import TIMEOUT
from .hosts import NEAR
from .public import Gateway

SYSTEMCTL = Path(__file__).with_name("files") / "systemctl.py"
SMALL = ("--root-size", "1GiB", "--image-space", "2GiB", "--every", "0.3")


class NewMachine(Gateway):
    """A computer with a folder of units of its own, and with `SYSTEMCTL` for systemd.

    Attributes:
        units: its ``/etc/systemd/system``.
    """

    def __init__(self, internet, number, *options, network=NEAR):
        super().__init__(internet, number, *options, network=network)
        self.units = self.home / "units"
        self.units.mkdir()
        self.run("mount", "--bind", self.units, "/etc/systemd/system")
        self.path("/run/systemd/system").mkdir(parents=True)
        for name in ("systemctl", "journalctl"):
            program = self.home / "bin" / name
            program.write_text(f'#!/bin/sh\nexec {shlex.join((sys.executable, "-S", str(SYSTEMCTL), name))} "$@"\n')
            program.chmod(0o755)

    def join(self, url, token, *options):
        """Run ``node join`` with a small node in `folder`, and return its exit status and all that it printed."""
        argv = (*self.program, "node", "join", url, token, f"--folder=../{self.folder.name}", *SMALL, *options)
        process = self.start(*argv, cwd=self.started_in, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        printed = process.communicate(timeout=3 * TIMEOUT)[0]
        return process.returncode, printed

    def close(self):
        """Stop its service, and switch it off."""
        self.run(self.home / "bin/systemctl", "stop", "workloadmanager-node")
        super().close()
