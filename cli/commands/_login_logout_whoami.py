"""``workloadmanager login``, ``whoami`` and ``logout``: which server commands use, and who logs in there."""

import os
import re
import shlex
import sys
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import chain, count
from pathlib import Path
from typing import Annotated, Any, Literal

import typer
from typer import Argument, Option

from ...errors import InputError, NotFound, PermissionDenied, Unavailable, WorkloadManagerError, printable
from .._command import NO_SETTINGS, REFUSED, NoPassphrase, command
from .._files import SavedLogin, SavedLogins, read_logins, write_logins
from .._lazy import address, bcdb, schema
from .._session import Session
from .._text import Column, Style

HOW = "login ADDRESS --user NAME --key KEY"
_INVITATION = re.compile("(#|%23)inv")  # it also finds a link that is cut off

COLUMNS: Sequence[Column[dict[str, Any]]] = (
    Column("", lambda grid: "*" if grid["current"] else ""),
    Column("name", lambda grid: grid["name"]),
    Column("address", lambda grid: grid["connect"], folds=True),
    Column("role", lambda grid: grid["role"]),
    Column("key", lambda grid: grid["login"]),
)


def _require(name: str, logins: SavedLogins) -> None:
    if name not in logins["grids"]:
        similar = schema.near_miss(name, logins["grids"])
        raise NotFound(f'there is no login "{printable(name)}"{similar}', next_step="login" if similar else HOW)


Name = Annotated[str, Argument(metavar="LOGIN", help="Its name; by default the one that commands use.")]
All = Annotated[bool, Option("--all", help="Forget all logins, even if their file is damaged.")]


@command(
    "login",
    "'https://grid.example/login#invitation=…'",
    "https://grid.example --user alice --key alice",
    "tls://grid.example:8901 --operator --key admin --name home",
    "home",
    "home --name house",
    shared=("keys", "as_json"),
)
def log_in(
    session: Session,
    grid: Annotated[str, Argument(metavar="ADDRESS|LOGIN", help="A server, an invitation, or an earlier login.")] = "",
    *,
    user: Annotated[str, Option(metavar="TID|NAME", help="Log in as this user.")] = "",
    node: Annotated[str, Option(metavar="NODE", help="Log in as this node.")] = "",
    operator: Annotated[bool, Option("--operator", help="Log in as the operator.")] = False,
    key: Annotated[str, Option(metavar="KEY", help="Your key to log in with.")] = "",
    name: Annotated[str, Option(metavar="NAME", help="A name for this login; by default the host.")] = "",
    no_passphrase: NoPassphrase = False,
) -> None:
    """Log in at a server, which commands use from then on.

    With the link of an invitation, you join with the key of your name, which is created if it is missing. --key names
    another one, such as the key of your earlier backups.

    With the name of an earlier login, commands use that one again, and --name or --key changes it. Without anything,
    all logins are listed. It offers to keep your passphrase in the system's key chain, and stores no secret itself.
    Shared options and variables, such as --store and WORKLOADMANAGER_STORE, override the login.
    """
    logins = read_logins(session.logins)
    grids = logins["grids"]
    roles = [role for role in (user and f"user:{user}", node and f"node:{node}", operator and "operator") if role]
    if len(roles) > 1:
        raise InputError("log in as a user, as a node or as the operator: give only one of these options")
    if not grid and (roles or key or name):
        raise InputError("name the server, as https://grid.example")
    if not grid:
        rows = [{"name": each, "current": each == logins["current"], **about} for each, about in grids.items()]
        session.rows({"logins": rows}, rows, columns=COLUMNS, empty="There are no logins yet.", next_step=HOW)
        return
    if grid not in grids and _INVITATION.search(grid):
        if roles:
            raise InputError("an invitation names its user; leave out --user, --node and --operator")
        _join(session, grid, key, name, no_passphrase=no_passphrase)
        return
    if "://" not in grid:
        _require(grid, logins)
    if key and not (roles or (grid in grids and grids[grid]["role"])):
        raise InputError("say whose key it is, with --user, --node or --operator", path="--key")
    if grid in grids and not roles:
        login = _with_key(session, grids.pop(grid), key)
        name = name or grid
    else:
        login = _try(session, grids[grid]["connect"] if grid in grids else grid, "".join(roles), key)
        name = name or _name_for(login, grids)
    _use(session, logins, name, login)


def _join(session: Session, link: str, key: str, name: str, *, no_passphrase: bool) -> None:
    """Accept an invitation, and log in as its user."""
    from ._invitations import accept_link, explain_browser_login  # slow to load

    accepted = accept_link(session, link, key, no_passphrase=no_passphrase)
    login = _try(session, accepted.address, f"user:{accepted.user}", accepted.key)
    logins = read_logins(session.logins)
    _use(session, logins, name or _name_for(login, logins["grids"]), login)
    explain_browser_login(session, accepted)


def _use(session: Session, logins: SavedLogins, name: str, login: SavedLogin) -> None:
    """Store a login as the one that commands use."""
    replaced = logins["grids"].get(name)
    logins["grids"][name] = login
    logins["current"] = name
    write_logins(session.logins, logins)
    session.say({"name": name, **login}, f"Commands now use {_described(name, login)}.")
    if replaced and not _is_same(replaced, login):
        session.note(f"It replaces {_described(name, replaced)}.", Style.WARNING)
    _say_limits(session, login)
    _offer_key_chain(session)


def _offer_key_chain(session: Session) -> None:
    key_chain = session.key_chain
    question = "Keep the passphrase in this system's key chain, until you log out?"
    for public_key in list(key_chain.typed):
        if session.can_ask and key_chain.exists() and typer.confirm(question, default=True, err=True):
            try:
                key_chain.keep(public_key)
            except Unavailable as error:
                session.note(f"Warning: {error.message}. Each command will ask for it.", Style.WARNING)


def _say_limits(session: Session, login: SavedLogin) -> None:
    """Print what later commands need in addition to a login, and which variables override it."""
    if login["role"] and not login["login"]:
        session.note("The secret is not stored: give it to each command, or set WORKLOADMANAGER_SECRET.")
    if not (login["role"] or session.given("secret")):
        _advise_guest(session, login["connect"])
    for variable in ("WORKLOADMANAGER_STORE", "WORKLOADMANAGER_CONNECT"):
        if os.environ.get(variable):
            session.note(f"But {variable} is set, and wins: unset {variable}")


def _advise_guest(session: Session, server: str) -> None:
    names = session.keyring().names()
    if len(names) != 1:
        session.note("To order, you need a user. If you have one, log in again with --user NAME --key KEY.")
        session.next_step("user add NAME")
        return
    session.note("You are a guest there. To order, log in with your key; if you are new there, run `user add` first.")
    session.next_step(shlex.join(("login", server, "--user", names[0], "--key", names[0])))


def _with_key(session: Session, login: SavedLogin, key: str) -> SavedLogin:
    """Return a stored login with another key, if one is given and the server takes it."""
    if not key:
        return login
    return {**_try(session, login["connect"], login.get("identity", login["role"]), key), "role": login["role"]}


def _name_for(login: SavedLogin, grids: Mapping[str, SavedLogin]) -> str:
    """Return the default name of a login: its host, or ``fred@host`` if somebody else's login has that name."""
    host = re.sub(r"^\w+://|:8901$", "", login["connect"])
    own = f"{login['role'].rpartition(':')[2] or 'guest'}@{host}"
    names = chain((host, own), (f"{own}-{number}" for number in count(2)))
    return next(name for name in names if name not in grids or _is_same(grids[name], login))


def _is_same(one: SavedLogin, other: SavedLogin) -> bool:
    """Return whether two logins are those of one person at one server."""
    field: Literal["identity", "role"] = "identity" if "identity" in one and "identity" in other else "role"
    return (one["connect"], one.get(field)) == (other["connect"], other.get(field))


def _try(session: Session, server: str, role: str, key: str) -> SavedLogin:
    """Log in at a server, and return the login to store. Missing options come from environment variables."""
    server = address.server_beside(server)
    parsed = address.parse_address(server)
    if "/" in key or (key and "keys" in session.obj):  # later commands run in other folders, without --keys
        key = str((Path(key).expanduser() if "/" in key else session.keyring().path(key)).absolute())
    typed = {"connect": server, "role": role or parsed.role, "login": key}
    session.obj |= {name: value for name, value in typed.items() if value}
    try:
        identity = session.client.role
    except PermissionDenied as error:  # a server does not tell whether the user or the key is unknown
        kind, _, user = role.partition(":")
        if kind == "user" and key and not user.isdecimal():
            joining = shlex.join(("user", "add", user, "--key", key, "--connect", str(parsed)))
            error.add_note(f"If you are new there: workloadmanager {printable(joining)}")
        raise
    login = _options(session, str(parsed))
    if login["role"]:
        login["identity"] = identity
    return login


def _options(session: Session, server: str) -> SavedLogin:
    return {"connect": server, "role": session.option("role") or "", "login": session.option("login") or ""}


def _described(name: str, login: SavedLogin) -> str:
    """Return a login as ``home (tls://grid.example:8901), as user:alice``."""
    return f"{name} ({login['connect']})" + (f", as {login['role']}" if login["role"] else "")


@command("whoami", "", "--connect tcp://127.0.0.1:8901", shared=NO_SETTINGS)
def who_am_i(session: Session) -> None:
    """Say which server commands use, who logs in there, and whether the server agrees."""
    if session.server is None:
        store = bcdb.without_password(str(session.location()))
        session.say({"store": store}, f"You are not logged in: commands use the store at {store}.")
        session.next_step(HOW)
        return
    login = _options(session, str(address.parse_address(session.server, path="--connect")))  # without a secret
    role = problem = ""
    try:
        role = session.client.role
    except WorkloadManagerError as error:
        problem = error.message
    if session.grid.get("role"):
        login["role"] = _stored_role(session, role)
    outcome = f"This fails: {problem}" if problem else f"The server agrees: your role is {role}."
    name = session.grid.get("name", "")
    session.say({"name": name, **login, "server": role, "problem": problem}, f"{_described(name, login)}. {outcome}")
    if problem:
        raise typer.Exit(REFUSED)


def _stored_role(session: Session, identity: str) -> str:
    """Return the role of the stored login, with the name that its user has now. The login keeps that name."""
    logins = read_logins(session.logins)
    login = logins["grids"][logins["current"]]
    kind, _, tid = identity.partition(":")
    if kind == "user" and login["role"] != identity:
        with suppress(WorkloadManagerError, OSError):  # then it shows the earlier name
            if (role := f"user:{session.client.phonebook.get(int(tid)).name}") != login["role"]:
                login["role"] = role
                login["identity"] = identity
                write_logins(session.logins, logins)
    return login["role"]


@command("logout", "", "home", "--all", shared=("as_json",))
def log_out(session: Session, name: Name = "", *, forget_all: All = False) -> None:
    """Forget a login, and its passphrase in the key chain. Without one, commands use the store again."""
    if forget_all:
        if name:
            raise InputError("give a name or --all, but not both")
        try:
            read_logins(session.logins)
        except WorkloadManagerError:
            _forget_unlisted_passphrases(session)
        else:
            _forget_passphrases(session, ())
        session.logins.unlink(missing_ok=True)
        session.say({"forgotten": "all"}, "All logins are forgotten.")
        return
    logins = read_logins(session.logins)
    name = name or logins["current"]
    if not name:
        raise NotFound("you are not logged in", next_step="login" if logins["grids"] else HOW)
    _require(name, logins)
    del logins["grids"][name]
    logins["current"] = "" if name == logins["current"] else logins["current"]
    write_logins(session.logins, logins)
    _forget_passphrases(session, logins["grids"].values())
    session.say({"forgotten": name}, f"The login {name} is forgotten.")


def _forget_passphrases(session: Session, remaining: Iterable[SavedLogin]) -> None:
    """Take the passphrases out of the key chain that no remaining login needs."""
    unneeded = set(session.key_chain.list_kept())
    for login in remaining:
        with suppress(WorkloadManagerError):  # it has no key, or its file is gone
            unneeded.discard(session.key_file(login["login"]).public_key)
    for public_key in sorted(unneeded):
        try:
            session.key_chain.forget(public_key)
        except Unavailable as error:
            advice = f"delete the entry of workloadmanager for {public_key} there"
            sys.stderr.write(f"Warning: a passphrase stays in the key chain, as {error.message}; {advice}.\n")


def _forget_unlisted_passphrases(session: Session) -> None:
    """Take all passphrases out of the key chain, as the file that lists them cannot be read."""
    files = []
    for name in session.keyring().names():
        with suppress(WorkloadManagerError):  # one bad file hides no other
            files.append(session.key_file(name))
    try:
        session.key_chain.forget_all([file.public_key for file in files if file.lock])
    except Unavailable as error:
        advice = "delete the entries of workloadmanager there"
        sys.stderr.write(f"Warning: passphrases may stay in the key chain, as {error.message}; {advice}.\n")
