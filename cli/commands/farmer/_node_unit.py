"""The systemd unit of a node (``docs/nodes.md``, "The service")."""

import os
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from ....errors import Conflict, Unavailable
from ....private_files import replace_private_file

NAME = "workloadmanager-node"
FILE = Path(f"/etc/systemd/system/{NAME}.service")
DROP_IN = Path("/etc/systemd/system/libpod-.scope.d/workloadmanager.conf")
LOG = f"journalctl --unit {NAME}"

_CERTIFICATES = ("SSL_CERT_FILE", "SSL_CERT_DIR")  # of a private authority; without them the node would not connect
_LAST_LINES = 8
_TEXT = """\
{heading}

[Unit]
Description=Workload manager node: runs what customers order on this machine
After=network-online.target time-sync.target workloadmanager.service
After=firewalld.service nftables.service ufw.service
Wants=network-online.target
# A node that starts before its disk is mounted would make a new key.
RequiresMountsFor={folder}

[Service]
Type=exec
{environment}\
# The colon keeps a $ as it is.
ExecStart=:{command}
Restart=on-failure
RestartSec=5
# Containers, tunnels and a gateway's Caddy go on running when the node stops.
KillMode=process
# When the machine shuts down, the node stops its containers, each in its own time.
TimeoutStopSec=15min

[Install]
WantedBy=multi-user.target
"""
_DROP_IN_TEXT = f"""\
# At a shutdown, systemd leaves podman's containers alone until the node has stopped its own.
[Unit]
Before={NAME}.service
"""


def has_systemd() -> bool:
    """Return whether systemd runs this machine."""
    return Path("/run/systemd/system").is_dir()


def refuse_another_node(server: str, node_id: str) -> None:
    """Raise `Conflict` if there is a unit that was not written for this node at this server."""
    lines = FILE.read_text("utf-8", "replace").splitlines() if FILE.exists() else None
    if lines is not None and lines[:1] != [_heading(server, node_id)]:
        error = Conflict(f"{FILE} runs another node, or uses another server, or you wrote it; remove it first")
        error.add_note(f"Next: sudo systemctl disable --now {NAME} && sudo rm {FILE}")
        raise error


def start_unit(server: str, node_id: str, folder: Path, command: Sequence[str]) -> None:
    """Write the unit, let it start with the machine, and start it now, or again."""
    variables = (f"{name}={Path(os.environ[name]).absolute()}" for name in _CERTIFICATES if os.environ.get(name))
    text = _TEXT.format(
        heading=_heading(server, node_id),
        folder=_quoted(str(folder.resolve())),
        environment="".join(f"Environment={_quoted(each)}\n" for each in variables),
        command=" ".join(map(_quoted, command)),
    )
    DROP_IN.parent.mkdir(exist_ok=True)
    DROP_IN.parent.chmod(0o755)
    for path, content in ((FILE, text), (DROP_IN, _DROP_IN_TEXT)):
        replace_private_file(path, content.encode())
        path.chmod(0o644)  # it has no secret, and systemd warns of other modes
    for argv in (("daemon-reload",), ("enable", NAME), ("restart", NAME)):
        if (done := _run("systemctl", *argv)).returncode:
            raise Unavailable(f"systemctl {' '.join(argv)} fails: {' '.join(done.stderr.split())}")


def unit_runs() -> bool:
    """Return whether the node's process runs. It does not while systemd waits to restart it."""
    return not _run("systemctl", "is-active", "--quiet", NAME).returncode


def last_lines() -> list[str]:
    """Return the end of the node's log."""
    return _run(*LOG.split(), f"--lines={_LAST_LINES}", "--output=cat", "--quiet", "--no-pager").stdout.splitlines()


def _heading(server: str, node_id: str) -> str:
    return f"# Node {node_id} at {server}. `workloadmanager node join` wrote this file, and replaces it."


def _quoted(word: str) -> str:
    """Quote a value for a unit file."""
    if not re.fullmatch(r"[A-Za-z0-9_@+=:,./-]+", word):
        word = '"{}"'.format(re.sub(r'["\\]', r"\\\g<0>", word))
    return word.replace("%", "%%")


def _run(*argv: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(argv, capture_output=True, text=True, errors="replace", check=False)  # noqa: S603
