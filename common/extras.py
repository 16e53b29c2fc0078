"""Says how to install this package on a server, and how to add an optional part of it."""

import shlex
import sys
from importlib.util import find_spec
from pathlib import Path

from ..errors import InputError

_NAME = "workloadmanager"
_SERVERS_FOLDER = "/usr/local/share"
_SERVERS_UV = f"sudo XDG_DATA_HOME={_SERVERS_FOLDER} pipx run uv"
_INSTALL_TOOL = "tool install --managed-python --python 3.15 --compile-bytecode"

INSTALL_ON_SERVER = f"{_SERVERS_UV} {_INSTALL_TOOL} '{_NAME}[server,notify] @ git+URL-OF-THIS-REPOSITORY'"
"""Installs it for all users, with a Python of its own, which an upgrade of the distribution leaves alone."""


def describe_missing(user: str, library: str | None, extra: str) -> str:
    """Return the message for a missing library, with the command that installs all those of its extra.

    No command asks for this package by its name alone: at PyPI, that name is not ours.
    """
    receipt = Path(sys.prefix, "uv-receipt.toml")
    command = _write_reinstallation(receipt, extra) if receipt.exists() else _write_pip_command(extra)
    return f"{user} needs {library}, which is not installed: {command}"


def require_library(user: str, library: str, extra: str = "") -> None:
    """Raise `InputError` if a module is not installed. Without an extra, it is one that each installation needs."""
    if find_spec(library) is None:
        raise InputError(describe_missing(user, library, extra))


def _write_reinstallation(receipt: Path, extra: str) -> str:
    """Return the command that gives a tool of uv one more extra. Its next upgrade would remove single libraries."""
    import tomllib
    from importlib.metadata import distribution  # slow to load

    installed, *_ = tomllib.loads(receipt.read_text(encoding="utf-8"))["tool"]["requirements"]
    extras = ",".join(dict.fromkeys(filter(None, [*installed.get("extras", ()), extra])))
    origin = distribution(_NAME).origin
    url = origin.url if origin else "git+URL-OF-THIS-REPOSITORY"
    if git := getattr(origin, "vcs_info", None):
        url = "@".join(filter(None, (f"git+{url}", getattr(git, "requested_revision", ""))))
    uv = _SERVERS_UV if receipt.is_relative_to(_SERVERS_FOLDER) else "uv"
    return f"{uv} {_INSTALL_TOOL} {shlex.quote(f'{_NAME}[{extras}] @ {url}')}"


def _write_pip_command(extra: str) -> str:
    from importlib.metadata import distribution  # slow to load

    from packaging.requirements import Requirement

    package = distribution(_NAME)
    libraries = []
    for requirement in map(Requirement, package.requires or ()):
        is_wanted = requirement.marker.evaluate({"extra": extra}) if requirement.marker else not extra
        if is_wanted:
            requirement.marker = None
            libraries.append(str(requirement))
    if (package.read_text("INSTALLER") or "").strip() == "uv":  # its environments have no pip
        return shlex.join(["uv", "pip", "install", "--python", sys.executable, *libraries])
    return shlex.join([sys.executable, "-m", "pip", "install", *libraries])
