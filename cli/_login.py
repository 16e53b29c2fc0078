"""``workloadmanager login``, ``whoami`` and ``logout``: which server commands use, and who logs in there."""

import os
import re
import shlex
from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ..errors import InputError, NotFound, PermissionDenied, WorkloadManagerError, printable
from ._command import NO_SETTINGS, REFUSED, command
from ._files import Grid, Logins, read_logins, write_logins
from ._lazy import address, bcdb, schema
from ._session import Session
from ._text import Column

WEBSITE = re.compile(r"http(s?)://([^/@]+?)(:[0-9]+)?(/.*)?\Z", re.IGNORECASE)
"""The address of a dashboard. Commands use the default port of the same host."""
HOW = "login ADDRESS --user NAME --key KEY"

COLUMNS = (
    Column("", lambda grid: "*" if grid["current"] else ""),
    Column("name", lambda grid: grid["name"]),
    Column("address", lambda grid: grid["connect"], folds=True),
    Column("role", lambda grid: grid["role"]),
    Column("key", lambda grid: grid["login"]),
)


def _require(name: str, logins: Logins) -> None:
    if name not in logins["grids"]:
        similar = schema.near_miss(name, logins["grids"])
        raise NotFound(f'there is no login "{printable(name)}"{similar}', next_step="login" if similar else HOW)


Name = Annotated[str, Argument(metavar="LOGIN", help="Its name; by default the one that commands use.")]
Every = Annotated[bool, Option("--all", help="Forget all logins, even if their file is damaged.")]


@command(
    "login",
    "https://grid.example --user alice --key alice",
    "tls://grid.example:8901 --operator --key admin --name home",
    "home",
    shared=("keys", "as_json"),
)
def log_in(
    session: Session,
    grid: Annotated[str, Argument(metavar="ADDRESS|LOGIN", help="A server, or the name of an earlier login.")] = "",
    *,
    user: Annotated[str, Option(metavar="TID|NAME", help="Log in as this user.")] = "",
    node: Annotated[str, Option(metavar="NODE", help="Log in as this node.")] = "",
    operator: Annotated[bool, Option("--operator", help="Log in as the operator.")] = False,
    key: Annotated[str, Option(metavar="KEY", help="Your key to log in with.")] = "",
    name: Annotated[str, Option(metavar="NAME", help="A name for this login; by default the host.")] = "",
) -> None:
    """Log in at a server, which commands use from then on.

    With the name of an earlier login, commands use that one again; without anything, all logins are listed. Secrets
    and passphrases are not stored. Shared options and variables, such as --store and WORKLOADMANAGER_STORE, win.
    """
    logins = read_logins(session.logins)
    grids = logins["grids"]
    roles = [role for role in (user and f"user:{user}", node and f"node:{node}", operator and "operator") if role]
    if len(roles) > 1:
        raise InputError("log in as a user, as a node or as the operator: give only one of these options")
    is_new = bool(roles or key or name)
    if not grid and is_new:
        raise InputError("name the server, as https://grid.example")
    if key and not roles:
        raise InputError("say whose key it is, with --user, --node or --operator", path="--key")
    if not grid:
        rows = [{"name": each, "current": each == logins["current"], **about} for each, about in grids.items()]
        session.rows({"logins": rows}, rows, columns=COLUMNS, empty="There are no logins yet.", next_step=HOW)
        return
    if "://" not in grid:
        _require(grid, logins)
    if is_new or grid not in grids:
        login = _try(session, grids[grid]["connect"] if grid in grids else grid, "".join(roles), key)
        grid = name or re.sub(r"^\w+://|:8901$", "", login["connect"])
        grids[grid] = login
    logins["current"] = grid
    write_logins(session.logins, logins)
    session.said({"name": grid, **grids[grid]}, f"Commands now use {_described(grid, grids[grid])}.")
    for variable in ("WORKLOADMANAGER_STORE", "WORKLOADMANAGER_CONNECT"):
        if os.environ.get(variable):
            session.note(f"But {variable} is set, and wins: unset {variable}")


def _try(session: Session, server: str, role: str, key: str) -> Grid:
    """Log in at a server, and return what repeats it. Variables give what is not typed, as in every command."""
    server = WEBSITE.sub(lambda found: f"{'tls' if found[1] else 'tcp'}://{found[2]}", server)
    place = address.parse_address(server)
    if "/" in key or (key and "keys" in session.obj):  # later commands run in other folders, without --keys
        key = str((Path(key).expanduser() if "/" in key else session.keyring().path(key)).absolute())
    typed = {"connect": server, "role": role or place.role, "login": key}
    session.obj |= {name: value for name, value in typed.items() if value}
    try:
        _ = session.client.role
    except PermissionDenied as error:  # a server does not tell whether the user or the key is unknown
        kind, _, user = role.partition(":")
        if kind == "user" and key and not user.isdecimal():
            joining = shlex.join(("user", "add", user, "--key", key, "--connect", str(place)))
            error.add_note(f"If you are new there: workloadmanager {printable(joining)}")
        raise
    return _options(session, str(place))


def _options(session: Session, server: str) -> Grid:
    return {"connect": server, "role": session.option("role") or "", "login": session.option("login") or ""}


def _described(name: str, login: Grid) -> str:
    """Return a login as ``home (tls://grid.example:8901), as user:alice``."""
    return f"{name} ({login['connect']})" + (f", as {login['role']}" if login["role"] else "")


@command("whoami", "", "--connect tcp://127.0.0.1:8901", shared=NO_SETTINGS)
def who_am_i(session: Session) -> None:
    """Say which server commands use, who logs in there, and whether the server agrees."""
    if session.server is None:
        store = bcdb.without_password(str(session.place()))
        session.said({"store": store}, f"You are not logged in: commands use the store at {store}.")
        session.next_step(HOW)
        return
    login = _options(session, str(address.parse_address(session.server, path="--connect")))  # without a secret
    role = problem = ""
    try:
        role = session.client.role
    except WorkloadManagerError as error:
        problem = error.message
    outcome = f"This fails: {problem}" if problem else f"The server agrees: your role is {role}."
    name = session.grid.get("name", "")
    session.said({"name": name, **login, "server": role, "problem": problem}, f"{_described(name, login)}. {outcome}")
    if problem:
        raise typer.Exit(REFUSED)


@command("logout", "", "home", "--all", shared=("as_json",))
def log_out(session: Session, name: Name = "", *, every: Every = False) -> None:
    """Forget a login. Without one, commands use the store again."""
    if every:
        if name:
            raise InputError("give a name or --all, but not both")
        session.logins.unlink(missing_ok=True)
        session.said({"forgotten": "all"}, "All logins are forgotten.")
        return
    logins = read_logins(session.logins)
    name = name or logins["current"]
    if not name:
        raise NotFound("you are not logged in", next_step="login" if logins["grids"] else HOW)
    _require(name, logins)
    del logins["grids"][name]
    logins["current"] = "" if name == logins["current"] else logins["current"]
    write_logins(session.logins, logins)
    session.said({"forgotten": name}, f"The login {name} is forgotten.")
