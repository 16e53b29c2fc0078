"""The systemd unit of a node (``docs/reference/nodes.md``, "The service")."""

from collections.abc import Sequence
from pathlib import Path

from ....common.private_files import replace_private_file
from ....errors import Conflict
from .._systemd import UNITS, authority_variables, format_command, format_environment, quote_value, run, systemctl

NAME = "workloadmanager-node"
FILE = UNITS / f"{NAME}.service"
DROP_IN = UNITS / "libpod-.scope.d/workloadmanager.conf"
LOG = f"journalctl --unit {NAME}"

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


def refuse_another_node(server: str, node_id: str) -> None:
    """Raise `Conflict` if there is a unit that was not written for this node at this server."""
    lines = FILE.read_text("utf-8", "replace").splitlines() if FILE.exists() else None
    if lines is not None and lines[:1] != [_heading(server, node_id)]:
        error = Conflict(f"{FILE} runs another node, or uses another server, or you wrote it; remove it first")
        error.add_note(f"Next: sudo systemctl disable --now {NAME} && sudo rm {FILE}")
        raise error


def install_unit(server: str, node_id: str, folder: Path, command: Sequence[str]) -> None:
    """Write the unit, and let it start with the machine."""
    text = _TEXT.format(
        heading=_heading(server, node_id),
        folder=quote_value(str(folder.resolve())),
        environment=format_environment(authority_variables()),
        command=format_command(command),
    )
    DROP_IN.parent.mkdir(exist_ok=True)
    DROP_IN.parent.chmod(0o755)
    for path, content in ((FILE, text), (DROP_IN, _DROP_IN_TEXT)):
        replace_private_file(path, content.encode())
        path.chmod(0o644)  # it has no secret, and systemd warns of other modes
    systemctl("daemon-reload")
    systemctl("enable", NAME)


def last_lines() -> list[str]:
    """Return the end of the node's log."""
    return run(*LOG.split(), f"--lines={_LAST_LINES}", "--output=cat", "--quiet", "--no-pager").stdout.splitlines()


def _heading(server: str, node_id: str) -> str:
    return f"# Node {node_id} at {server}. `workloadmanager node join` wrote this file, and replaces it."
