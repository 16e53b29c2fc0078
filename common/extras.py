"""Says how to install an optional part of this package."""

import shlex
import sys
from importlib.util import find_spec
from pathlib import Path

from ..errors import InputError

_NAME = "workloadmanager"

GLOBAL_PIPX = "sudo PIPX_HOME=/opt/pipx PIPX_BIN_DIR=/usr/local/bin pipx"
"""Installs for all users. The pipx of Debian 12 and of Ubuntu 24.04 lacks ``--global``."""
INSTALL_FOR_ALL = f"install it with {GLOBAL_PIPX} install"


def describe_missing(user: str, library: str | None, extra: str) -> str:
    """Return the message for a missing library, with the command that installs all those of its extra.

    The command does not ask for this package by name: at PyPI, that name is not ours.
    """
    from importlib.metadata import requires  # slow to load

    from packaging.requirements import Requirement

    libraries = []
    for requirement in map(Requirement, requires(_NAME) or ()):
        is_wanted = requirement.marker.evaluate({"extra": extra}) if requirement.marker else not extra
        if is_wanted:
            requirement.marker = None
            libraries.append(str(requirement))
    return f"{user} needs {library}, which is not installed: {shlex.join([*_choose_installer(), *libraries])}"


def require_library(user: str, library: str, extra: str = "") -> None:
    """Raise `InputError` if a module is not installed. Without an extra, it is one that each installation needs."""
    if find_spec(library) is None:
        raise InputError(describe_missing(user, library, extra))


def _choose_installer() -> list[str]:
    environment = Path(sys.prefix)
    if not (environment / "pipx_metadata.json").exists():
        return [sys.executable, "-m", "pip", "install"]
    if environment.is_relative_to("/opt/pipx"):
        return [*GLOBAL_PIPX.split(), "inject", environment.name]
    return ["pipx", "inject", environment.name]
