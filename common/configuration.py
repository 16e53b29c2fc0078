"""The configuration of the service. Each option is declared once: for the command line, the file and its checks."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, Any, NamedTuple, get_type_hints

from ..errors import Problem

__all__ = ["ADDRESS", "FORMATS", "LEVELS", "OPTIONS", "Configuration", "Option", "resolved"]

ADDRESS = "tcp://127.0.0.1:8901"
"""The default address: only this machine can reach it, and the port is the one that old nodes use."""
FORMATS = ("text", "json")
"""The formats of the log: lines for people, or a JSON object in each line."""
LEVELS = ("debug", "info", "warning", "error")
"""The levels, each of which can be the lowest that is logged."""

Strings = str | tuple[str, ...]


class Option(NamedTuple):
    """The declaration of one server setting, which a flag, a variable or a key of the configuration file gives."""

    table: str  # its table in the configuration file
    takes: str  # "flag", "text", "texts", "file" or "folders"; relative paths begin at the folder of the file
    help: str = ""  # for the command line; empty if only the file has this option
    choices: tuple[str, ...] = ()  # the allowed values, if there are few

    @property
    def has_several(self) -> bool:
        """Whether it is a list in the file, and can be repeated on the command line."""
        return self.takes.endswith("s")


@dataclass(frozen=True, slots=True, kw_only=True)
class Configuration:
    """All settings of the workload manager's server, such as the addresses that it listens at.

    The configuration of a service, not yet checked. Fields are named as in `Gedis` and `Http`, except ``http``.
    """

    listen: Annotated[
        Strings,
        Option("serve", "texts", "Listen here, as tcp://127.0.0.1:8901, tls://[::]:8902 or unix:///run/wm.sock"),
    ] = (ADDRESS,)
    http: Annotated[
        Strings, Option("serve", "texts", "Serve HTTP here, as 127.0.0.1:8900 or https://grid.example:8900")
    ] = ()
    packages: Annotated[tuple[Path, ...], Option("packages", "folders", "Also run the package in this folder")] = ()
    insecure: Annotated[
        bool, Option("serve", "flag", "Let clients read and poll without a login, at every address")
    ] = False
    closed: Annotated[bool, Option("serve", "flag", "Require a login to read and poll, also on this machine")] = False
    secrets: Annotated[
        Path | None, Option("serve", "file", "The file of secrets for logging in: TOML that only you can read")
    ] = None
    tls_certificate: Annotated[
        Path | None, Option("serve", "file", "The certificate for tls:// and https:// addresses, PEM")
    ] = None
    tls_key: Annotated[Path | None, Option("serve", "file", "The certificate's key, PEM")] = None
    metrics_listen: Annotated[
        Strings, Option("serve", "texts", "Serve /metrics, /health and /ready here, as http://127.0.0.1:9901")
    ] = ()
    log_format: Annotated[str, Option("serve", "text", "The log's format: text or json", FORMATS)] = "text"
    log_level: Annotated[
        str, Option("serve", "text", "The lowest level that is logged: debug, info, warning or error", LEVELS)
    ] = "info"
    hosts: Annotated[Strings, Option("web", "texts")] = ()
    origins: Annotated[Strings, Option("web", "texts")] = ()
    proxies: Annotated[Strings, Option("web", "texts")] = ()
    legacy: Annotated[bool, Option("web", "flag")] = False
    title: Annotated[str, Option("web", "text")] = "Workload manager"
    operator: Annotated[str, Option("web", "text")] = ""
    contact: Annotated[str, Option("web", "text")] = ""
    url: Annotated[
        str, Option("web", "text", "Where people find the dashboard, as https://grid.example or with a path")
    ] = ""
    store: str | None = field(default=None, repr=False)  # a folder, ``:memory:``, or an address that has a password
    limits: Mapping[str, Any] = field(default_factory=dict)  # the server's `Limits`, by name
    settings: Mapping[str, Any] = field(default_factory=dict)  # the operator's settings, as in package.toml
    notify: Mapping[str, Any] = field(default_factory=dict, repr=False)  # URLs of services that send notifications
    # The file and line of each value, by the name of its field, or as ``limits.<name>`` for the last three:
    places: Mapping[str, Problem] = field(default_factory=dict, repr=False)

    def with_options(self, options: Mapping[str, Any]) -> Configuration:
        """Return this configuration, changed by the options of the command line, by field name.

        None, False and empty values are ignored, except an empty string. Settings are added to the existing ones.
        """
        changes = {name: resolved(Path(), name, value) for name, value in options.items() if value or value == ""}
        settings = changes.pop("settings", {})
        if changes.get("insecure") or changes.get("closed"):
            changes = {"insecure": False, "closed": False, **changes}
        replaced = {*changes, *(f"settings.{name}" for name in settings)}
        places = {name: origin for name, origin in self.places.items() if name not in replaced}
        return replace(self, **changes, settings={**self.settings, **settings}, places=places)

    def placed(self, problem: Problem) -> Problem:
        """Return a problem with the origin of its value: a line of the file, or an option of the command line."""
        path = problem.path.replace("http.listen", "http").removeprefix("gedis.").removeprefix("http.")
        name, bracket, rest = path.partition("[")
        if origin := self.places.get(name):
            return replace(origin, message=problem.message, path=f"{origin.path}{bracket}{rest}")
        if name == "store" or (name in OPTIONS and OPTIONS[name].help):
            name = f"--{name.replace('_', '-')}"
        return replace(problem, path=f"{name.replace('settings.', '--set ')}{bracket}{rest}")


OPTIONS: Mapping[str, Option] = {
    name: hint.__metadata__[0]
    for name, hint in get_type_hints(Configuration, include_extras=True).items()
    if hasattr(hint, "__metadata__")
}
"""The options by name."""


def resolved(folder: Path, name: str, value: Any) -> Any:  # noqa: ANN401 - not yet checked
    """Return the value of a field, with lists as tuples, and paths resolved from a folder, or from the user's ``~``."""
    if isinstance(value, list | tuple):
        return tuple(resolved(folder, name, each) for each in value)
    if name not in OPTIONS or OPTIONS[name].takes not in ("file", "folders") or not str(value).strip():
        return value
    return folder / os.path.expanduser(value)  # noqa: PTH111 - `Path.expanduser` fails for an unknown user
