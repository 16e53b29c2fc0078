"""The names that a reservation gives to disks. A later version of the file has to find each disk by its name."""

import hashlib
import re
from collections.abc import Iterable

LONGEST_NAME, LONGEST_ALIAS = 63, 253
_LABEL = r"[A-Za-z0-9](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9])?"


def name_problem(name: str, most: int) -> str:
    """Return why a text cannot be a name in a reservation; empty if it can."""
    if len(name) > most or not re.fullmatch(rf"{_LABEL}(?:\.{_LABEL})*", name):
        return f"is not a host name: up to {most} letters and digits, with - _ or . between them"
    if re.fullmatch(r"[0-9.-]+|0[xX][0-9a-fA-F]+", name):
        return "looks like an id or an address; use a name with a letter"
    return "is what each container calls itself; use another name" if name.lower() == "localhost" else ""


def volume_names(written: str, services: Iterable[str]) -> tuple[str, str]:
    """Return the name of a disk, and the one that it has if a service of that name comes or goes.

    Containers and volumes share their names in a reservation, but not in Compose.
    """
    if "/" in written or written.startswith((".", "~")):
        kind = "volume" if ":" in written else "folder" if written.partition("/")[0] == "." else "host"
        return _valid(f"{written.lstrip('./~').replace(':', '').replace('/', '.')}", kind, written), ""
    longer = _valid(written, "volume", written)
    if name_problem(written, LONGEST_NAME):
        return longer, ""
    return (longer, written) if written.lower() in map(str.lower, services) else (written, longer)


def _valid(stem: str, kind: str, written: str) -> str:
    """Return ``stem.kind``. Where that is no valid name, a digest stands for what is left out."""
    if not name_problem(name := f"{stem}.{kind}", LONGEST_NAME):
        return name
    short = re.sub("[^A-Za-z0-9]+", "-", stem)[-40:].strip("-")
    return f"{short}-{hashlib.sha256(written.encode()).hexdigest()[:8]}.{kind}".removeprefix("-")
