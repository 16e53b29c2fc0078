"""New machines, on which ``node join`` and ``setup --single-host`` install services."""

import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from ..waiting import TIMEOUT
from .hosts import NEAR
from .public import Gateway

SYSTEMCTL = Path(__file__).with_name("files") / "systemctl.py"
SMALL = ("--root-size", "1GiB", "--image-space", "2GiB", "--every", "1")

# Changes of these folders stay on the computer. The mounts that it has in them are carried over.
_OWN_SYSTEM = """
for folder in /etc /var/lib /opt; do
    layers=$PWD/system$folder
    mkdir -p $layers/upper $layers/work $layers/merged
    mount -t overlay -o lowerdir=$folder,upperdir=$layers/upper,workdir=$layers/work overlay $layers/merged
    for inner in $(findmnt --list --noheadings --output TARGET | grep ^$folder/ | sort -u); do
        mount --bind $inner $layers/merged${inner#$folder}
    done
    mount --rbind $layers/merged $folder
done
mount --mkdir --bind "$0" /opt/workloadmanager
"""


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
            command = shlex.join((sys.executable, "-S", str(SYSTEMCTL), str(self.home), name))
            self.add_program(name, f'exec {command} "$@"')

    def add_program(self, name, script):
        program = self.home / "bin" / name
        program.write_text(f"#!/bin/sh\n{script}\n")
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


class RentedServer(NewMachine):
    """A new machine with an ``/etc`` and a ``/var/lib`` of its own, and with the package in ``/opt``."""

    def __init__(self, internet, number, *options, network=NEAR):
        super().__init__(internet, number, *options, network=network)
        self.run("sh", "-ec", _OWN_SYSTEM, sys.prefix)
        self._apt_log = self.home / "apt.log"
        self._apt_log.touch()
        self.add_program("apt-get", "exit 100")

    def uninstall(self, program):
        """Hide a program until ``apt-get install`` is run. At the first call, another apt has the lock."""
        path = shutil.which(program)
        self.run("mount", "--bind", "/dev/null", path)
        script = f"""echo "$*" >> {self._apt_log}
            if [ $(wc -l < {self._apt_log}) = 1 ]; then echo 'E: Could not get lock' >&2; exit 100; fi
            case "$*" in *install*) umount {path};; esac"""
        self.add_program("apt-get", script)

    def apt_calls(self):
        """The arguments of each call of ``apt-get``."""
        return self._apt_log.read_text().splitlines()

    def backups(self):
        """The backups of its server's store."""
        return list(self.path("/var/lib/workloadmanager/backups").glob("20*"))

    def set_up(self, *arguments, status=0, **variables):
        """Run ``setup`` with some variables, and return all that it printed."""
        argv = ("/opt/workloadmanager/bin/python", "-m", "workloadmanager.cli", "setup", *arguments)
        inherited = {name: value for name, value in self.environment.items() if not name.startswith("SSL_")}
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        process = self.start(*argv, env=inherited | variables, text=True, **pipes)
        printed = process.communicate(timeout=3 * TIMEOUT)[0]
        assert process.returncode == status, printed
        return printed
