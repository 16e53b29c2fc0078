"""Lets podman find ``FROM nginx`` at Docker Hub, as docker does. On Debian it searches no registry by default."""

import os
import re
from pathlib import Path

_VARIABLE = "CONTAINERS_REGISTRIES_CONF"
_SEARCH = b'unqualified-search-registries = ["docker.io"]\n'
_OWN_CHOICE = re.compile(rb"^\s*(unqualified-search-registries|\[registries\.)", re.MULTILINE)


def write_search_settings(folder: Path) -> dict[str, str]:
    """Copy the user's registry settings to a folder, with Docker Hub added. Return the variables that select them.

    Settings that say where to search are used as they are.
    """
    settings = _read_settings()
    if _OWN_CHOICE.search(settings):
        return {}
    file = folder / "registries.conf"
    file.write_bytes(_SEARCH + settings)
    return {_VARIABLE: str(file)}


def _read_settings() -> bytes:
    candidates = (
        Path(os.environ.get(_VARIABLE, "")),
        Path.home() / ".config/containers/registries.conf",
        Path("/etc/containers/registries.conf"),
    )
    return next((path.read_bytes() for path in candidates if path.is_file()), b"")
