"""Decides whether containers can connect to port 25. A node on which it has always been open keeps it open."""

from pathlib import Path

from ...common.private_files import replace_private_file

_MARKER = "mail-closed-by-default"


def is_mail_open_by_default(folder: Path) -> bool:
    """Return whether a node is older than the closed port, and its farmer has made no choice since."""
    return (folder / "workloads").exists() and not (folder / _MARKER).exists()


def decide_mail(folder: Path, *, choice: bool | None) -> bool:
    """Return whether the port is open. Call it before the folder ``workloads`` of a new node is made."""
    if choice is None and is_mail_open_by_default(folder):
        return True
    if not (folder / _MARKER).exists():
        replace_private_file(folder / _MARKER, b"")
    return bool(choice)
