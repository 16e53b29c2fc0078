"""Stands in for ``systemctl`` and ``journalctl`` on a computer of a test. Its argument is its name, then theirs.

systemd itself reads the unit, in ``systemd-analyze verify``. This starts the command that it finds, with the variables
that it finds, and only once.
"""

import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

NAME = "workloadmanager-node"
UNITS = Path("/etc/systemd/system")
LOADED, PID, LOG = Path("/run/systemd/loaded"), Path("/run/systemd/pid"), Path(os.environ["HOME"], "node.log")


def running():
    """The process id of the service, or None."""
    pid = PID.read_text() if PID.exists() else "none"
    status = Path("/proc", pid, "stat")
    try:
        return int(pid) if ") Z " not in status.read_text() else None
    except (FileNotFoundError, ProcessLookupError):  # it can end at any moment
        return None


def stop():
    """End the service, but not what it has started."""
    if pid := running():
        os.kill(pid, signal.SIGTERM)
    while running():
        time.sleep(0.05)


def load():
    """Let systemd read the unit. It must have nothing to say about it."""
    verify = ["systemd-analyze", "verify", "--man=no", UNITS / f"{NAME}.service"]
    done = subprocess.run(verify, capture_output=True, text=True, check=False)
    if done.returncode or f"{NAME}.service" in done.stderr:
        sys.exit(done.stderr)
    LOADED.write_bytes(
        subprocess.run(verify, env=os.environ | {"SYSTEMD_LOG_LEVEL": "debug"}, capture_output=True, check=True).stdout
    )


def start():
    """Start the service as it was loaded."""
    (command,) = re.findall(r"(?m)^\s*Command Line: (.*)", unit := LOADED.read_text())
    variables = dict(re.findall(r"(?m)^\s*Environment: (\w+)=(.*)", unit)) | {"PATH": os.environ["PATH"]}
    with LOG.open("ab") as log:
        how = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "start_new_session": True}
        PID.write_text(str(subprocess.Popen(["sh", "-c", f"exec {command}"], cwd="/", env=variables, **how).pid))


match sys.argv[1:]:
    case ["systemctl", "daemon-reload"]:
        load()
    case ["systemctl", "enable", unit]:  # with --root, the real one only makes links
        sys.exit(subprocess.run(["/bin/systemctl", "--root=/", "enable", unit], check=False).returncode)
    case ["systemctl", "restart", "workloadmanager-node"]:
        stop()
        start()
    case ["systemctl", "stop", "workloadmanager-node"]:
        stop()
    case ["systemctl", "is-active", "--quiet", "workloadmanager-node"]:
        sys.exit(0 if running() else 3)
    case ["journalctl", "--unit", "workloadmanager-node", *_]:
        sys.stdout.writelines(LOG.read_text().splitlines(keepends=True)[-8:])
    case other:
        sys.exit(f"not known here: {other}")
