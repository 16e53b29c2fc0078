"""Which grid a command works on: the one that its options name, or for root, the server from ``setup``."""

import os

from ._files import find_server_configuration
from ._lazy import bcdb, host
from ._session import LOCAL, REMOTE, Session

_ON_THEIR_OWN = ("serve", "node run", "node doctor")
"""The commands that start another server, or that use the files of the person who typed sudo."""
_ONLY_FOR_OPERATORS = ("user invite", "recovery ", "clock confirm")
"""The commands for which only the operator's login counts as a grid of one's own."""


def find_target_conflict(session: Session) -> str:
    """Return what is wrong with the options that choose a store or a server; empty if nothing is."""
    taken = {option.name for option in session.command.params}
    targets = {*LOCAL, "connect"} & session.obj.keys()
    remote = sorted({*REMOTE} & session.obj.keys())
    if remote and "store" in taken and "connect" not in taken:
        return f"{session.command_path} works on the store itself, and does not take --{remote[0]}"
    if "connect" not in taken:
        return ""
    if "connect" in targets and len(targets) > 1:
        return f"--{max(targets - {'connect'})} opens a store here, --connect uses a server; give only one of them"
    if not targets and session.given("store") and session.option("connect"):
        return "WORKLOADMANAGER_STORE and WORKLOADMANAGER_CONNECT are both set; choose with --store or --connect"
    if session.server and "settings" in session.obj:
        return "--set has no effect on a server, which has its own settings; leave it out"
    return f"--{remote[0]} needs a server; give its address with --connect" if remote and not session.server else ""


def use_local_server(session: Session) -> None:
    """Give a command the configuration of this machine's server, unless its user names or has another grid."""
    configuration = find_server_configuration()
    if configuration is None or not os.access(configuration, os.W_OK):
        return
    name = session.command_path.partition(" ")[2]
    taken = {option.name for option in session.command.params}
    if "config" not in taken or name in _ON_THEIR_OWN or names_grid(session):
        return
    login = session.grid if "connect" in taken else {}
    if name.startswith(_ONLY_FOR_OPERATORS):
        has_own_grid = login.get("role") == "operator"
    else:
        has_own_grid = bool(login) or bcdb.store_exists(host.default_path())
    if not has_own_grid:
        session.obj["config"] = str(configuration)


def names_grid(session: Session) -> bool:
    """Return whether an option or a variable chooses a store, a server or a role."""
    return any(session.given(name) is not None for name in (*LOCAL, "connect", "role", "secret"))
