"""Stands in for ``systemctl`` and ``journalctl`` on a computer of a test.

Its arguments are a folder for the logs, the name of the program, and the arguments of that.

systemd itself reads each unit, in ``systemd-analyze verify``. This starts the command that it finds, with its
variables, folders and credentials. All runs as root and without a sandbox. Nothing is restarted, and no timer fires.

The variations of ``setup`` and ``node join`` use it, because each needs a new machine, and installing a whole one takes
a minute.
"""

import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

UNITS = Path("/etc/systemd/system")
STATE = Path("/run/systemd")
LOGS = Path(sys.argv.pop(1))


class Unit:
    """A unit, and what systemd has found in it at the last reload."""

    def __init__(self, name):
        self.name = name if "." in name else f"{name}.service"
        self.file = UNITS / self.name
        self.loaded = STATE / f"{self.name}.loaded"
        self.verified = STATE / f"{self.name}.verified"  # the text that was loaded
        self.pid_file = STATE / f"{self.name}.pid"
        self.log = LOGS / f"{self.file.stem.removeprefix('workloadmanager-')}.log"

    def running(self):
        """The process id of the service, or None."""
        try:
            pid = self.pid_file.read_text()
            return int(pid) if ") Z " not in Path("/proc", pid, "stat").read_text() else None
        except FileNotFoundError, ProcessLookupError:  # it can end at any moment
            return None

    def load(self):
        """Let systemd read the unit. It must have nothing to say about it."""
        text = "".join(file.read_text() for file in (self.file, *sorted(UNITS.glob(f"{self.name}.d/*"))))
        if self.verified.exists() and self.verified.read_text() == text:
            return
        verify = ["systemd-analyze", "verify", "--man=no", self.file]
        done = subprocess.run(verify, capture_output=True, text=True, check=False)
        if done.returncode or self.name in done.stderr:
            sys.exit(done.stderr)
        verbose = os.environ | {"SYSTEMD_LOG_LEVEL": "debug"}
        self.loaded.write_bytes(subprocess.run(verify, env=verbose, capture_output=True, check=True).stdout)
        self.verified.write_text(text)

    def stop(self):
        """End the service, but not what it has started."""
        if pid := self.running():
            os.kill(pid, signal.SIGTERM)
        while self.running():
            time.sleep(0.05)

    def start(self):
        """Start the service as it was loaded, and wait for it as its type says."""
        if self.running() or self.file.suffix == ".timer":
            return
        self._provide_files()
        (command,) = self._values("Command Line")
        (folder,) = self._values("WorkingDirectory")
        (kind,) = self._values("Type")
        variables = dict(each.split("=", 1) for each in self._values("Environment")) | {"PATH": os.environ["PATH"]}
        with self.log.open("ab") as log, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifications:
            if kind == "notify":
                notifications.bind(f"\0{self.name}")
                variables["NOTIFY_SOCKET"] = f"@{self.name}"
            how = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "start_new_session": True}
            process = subprocess.Popen(["sh", "-c", f"exec {command}"], cwd=folder, env=variables, **how)
            self.pid_file.write_text(str(process.pid))
            if (kind == "oneshot" and process.wait()) or (kind == "notify" and not is_ready(process, notifications)):
                sys.exit(f"Job for {self.name} failed.")

    def restart(self):
        """Stop the service, and start it."""
        self.stop()
        self.start()

    def _provide_files(self):
        for name in self._values("StateDirectory"):
            Path("/var/lib", name).mkdir(mode=0o700, exist_ok=True)
        for name, source in re.findall(r"(?m)^LoadCredential=(.*):(.*)", self.file.read_text()):
            copy = Path("/run/credentials", self.name, name)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, copy)

    def _values(self, setting):
        return re.findall(rf"(?m)^\s*{setting}: (.*)", self.loaded.read_text())


def is_ready(process, notifications):
    """Wait until a service says that it is ready, or ends."""
    notifications.settimeout(0.1)
    while process.poll() is None:
        with suppress(TimeoutError):
            if b"READY=1" in notifications.recv(4096):
                return True
    return False


def reload():
    """Read all units."""
    for file in (*UNITS.glob("*.service"), *UNITS.glob("*.timer")):
        Unit(file.name).load()


match sys.argv[1:]:
    case ["systemctl", "daemon-reload"]:
        reload()
    case ["systemctl", "enable", *names]:  # with --root, the real one only makes links
        subprocess.run(["/bin/systemctl", "--root=/", "enable", *names], check=True)
        reload()
    case ["systemctl", "start" | "stop" | "restart" as verb, *names]:
        for name in names:
            getattr(Unit(name), verb)()
    case ["systemctl", "is-active", "--quiet", name]:
        sys.exit(0 if Unit(name).running() else 3)
    case ["systemctl", "is-enabled", "--quiet", name]:
        sys.exit(0 if any(UNITS.glob(f"*.wants/{name}")) else 1)
    case ["journalctl", "--unit", name, *_]:
        sys.stdout.writelines(Unit(name).log.read_text().splitlines(keepends=True)[-8:])
    case other:
        sys.exit(f"not known here: {other}")
