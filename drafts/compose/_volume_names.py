"""Derives the names of volumes. They must be stable: a later `up` finds each volume by its name."""

import hashlib
import re
from collections.abc import Iterable

from ...rules import MAX_NAME, name_problem


def volume_names(written: str, host_names: Iterable[str]) -> tuple[str, str]:
    """Return the name of a volume, and its name if a service or an alias of the same name is added or removed.

    Containers and volumes share their names in a reservation, but not in Compose.
    """
    if "/" in written or written.startswith((".", "~")):
        kind = "volume" if ":" in written else "folder" if written.partition("/")[0] == "." else "host"
        return _valid(written.lstrip("./~").replace(":", "").replace("/", "."), kind, written), ""
    longer = _valid(written, "volume", written)
    if name_problem(written, MAX_NAME):
        return longer, ""
    return (longer, written) if written.lower() in map(str.lower, host_names) else (written, longer)


def _valid(stem: str, kind: str, written: str) -> str:
    """Return ``stem.kind``. If that is not a valid name, shorten it and add a hash."""
    if not name_problem(name := f"{stem}.{kind}", MAX_NAME):
        return name
    short = re.sub("[^A-Za-z0-9]+", "-", stem)[-40:].strip("-")
    return f"{short}-{hashlib.sha256(written.encode()).hexdigest()[:8]}.{kind}".removeprefix("-")
