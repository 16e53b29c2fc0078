"""Finds the users to whom the files of a container have to belong."""

import re
from collections.abc import Mapping
from pathlib import Path

from ...system._layout import UIDS_PER_CUSTOMER
from ._tree import Owner


def read_user(pid: int, root_user: int) -> Owner | None:
    """Return the user of a container's process; None if that is the container's root."""
    lines = Path(f"/proc/{pid}/status").read_text("ascii", "replace").splitlines()
    fields = {name: values.split() for name, _, values in (line.partition(":") for line in lines)}
    user = int(fields["Uid"][0])
    return None if user == root_user else (user, int(fields["Gid"][0]))


def read_later_user(environment: Mapping[str, str], root_user: int) -> Owner | None:
    """Return the user whom ``PUID`` and ``PGID`` name. Many images start as root, and then become that one."""
    user = environment.get("PUID", "")
    ids = (user, environment.get("PGID", user))
    if not all(re.fullmatch("[0-9]{1,9}", text) and int(text) < UIDS_PER_CUSTOMER for text in ids):
        return None
    return root_user + int(ids[0]), root_user + int(ids[1])
