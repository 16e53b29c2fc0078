"""Recognises the files with keys that this program writes, to keep them out of builds."""

import re
from contextlib import suppress
from pathlib import Path

_SUFFIXES = (".conf", ".key", ".json")
_MAX_BYTES = 16 * 1024
_KEY = re.compile(rb'^PrivateKey *= *[A-Za-z0-9+/]{43}=|"format": *"workloadmanager-key/', re.MULTILINE)


def is_key_file(folder: Path, name: str) -> bool:
    """Return whether a file has a user's key or a WireGuard key. Its name is the user's choice, so it is read."""
    if not name.endswith(_SUFFIXES):
        return False
    path = folder / name
    with suppress(OSError):
        if path.is_file() and path.stat().st_size <= _MAX_BYTES:
            return bool(_KEY.search(path.read_bytes()))
    return False
