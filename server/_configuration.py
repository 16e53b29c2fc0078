"""Reads and validates the configuration file and the secrets file of the service."""

import os
import re
import secrets
import stat
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, fields, replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

from ..bcdb import is_folder
from ..common.address import Address
from ..common.configuration import OPTIONS, Configuration, Option, resolved
from ..common.extras import require_library
from ..common.private_files import is_open_to_others
from ..common.words import shown
from ..directory._preferences import address_for
from ..errors import Conflict, InputError, NotFound, Problem, Unavailable, WorkloadManagerError
from ..host import TomlFile, default_path, folder_at, read_fields, read_manifest, read_settings
from ..schema import near_miss
from ._access import read_role, safe_name, validate_secrets
from ._apprise import send
from ._certificate import Certificate
from ._listen import listen_tcp
from ._options import Gedis, Http, Limits, read_options

_OPERATOR_KEYS = "operator_keys"
_NOTIFY = "notify"
_PATH = "give a path as a string that is not empty"
_WANTED = {"flag": "must be true or false", "text": "must be a string", "texts": "must be a string"}


def read_configuration(file: str | Path) -> tuple[Configuration, list[Problem]]:
    """Read a configuration file.

    Arguments:
        file: its path. Paths in the file are relative to its folder.

    Returns:
        The configuration, and the validation errors so far, so that `check` can report all at once.

    Raises:
        InputError: the file is missing, or not valid TOML.
    """
    file = Path(resolved(Path(), "secrets", file))
    toml = TomlFile.read(file, "configuration")
    folder = file.absolute().parent
    toml.tables_of = {name: option.table for name, option in OPTIONS.items() if name != "packages"}
    toml.check_keys(toml.tables, ("store", "serve", "web", "packages", "limits", "settings", "notify"))
    found: dict[str, Any] = {}
    places: dict[str, Problem] = {}

    def keep(name: str, value: object, path: str) -> None:
        if invalid := _validate(OPTIONS.get(name), value):
            toml.refuse(invalid[1], f"{path}{invalid[0]}")
            return
        found[name] = (
            SingleAddress([value]) if name == "listen" and isinstance(value, str) else resolved(folder, name, value)
        )
        places[name] = toml.problem("", path)

    if "store" in toml.tables:
        store = toml.tables["store"]
        is_path = isinstance(store, str) and store.strip() and is_folder(store)
        keep("store", str(resolved(folder, "secrets", store)) if is_path else store, "store")
    for table in ("serve", "web"):
        for key, value in toml.table(table, [key for key, home in toml.tables_of.items() if home == table]).items():
            keep(key, value, f"{table}.{key}")
    for folders in toml.table("packages", ["folders"]).values():
        keep("packages", [folders] if isinstance(folders, str) else folders, "packages.folders")
    for table in ("limits", "settings", "notify"):  # `check` refuses unknown keys in them
        found[table] = toml.table(table)
        places |= {f"{table}.{key}": toml.problem("", f"{table}.{key}") for key in found[table]}
    return Configuration(**found, places=places), toml.problems


class SingleAddress(tuple[str, ...]):
    """A tuple that marks a listen address configured as a string, not a list, so that its errors have no index."""

    __slots__ = ()


def _validate(option: Option | None, value: object) -> tuple[str, str] | None:
    """Check the type and the choices of an option, or of ``store``. Return the index and message of an error."""
    takes, choices, has_several = (option.takes, option.choices, option.has_several) if option else ("", (), False)
    if has_several and not isinstance(value, str | list):
        return "", f"give a string, or a list of strings, not {shown(value)}"
    wanted = f"must be one of {', '.join(choices)}" if choices else _WANTED.get(takes, _PATH)
    for position, each in enumerate(value if isinstance(value, list) and has_several else [value]):
        if not isinstance(each, bool if takes == "flag" else str) or (choices and each not in choices):
            near = near_miss(str(each), choices)
            return f"[{position}]" if has_several else "", f"{wanted}, not {shown(each)}{near}"
    return None


class CheckedConfiguration(NamedTuple):
    """The server's configuration after `check` has validated it, with its options for Gedis and HTTP."""

    configuration: Configuration  # as it was given
    gedis: Gedis  # the options of the server
    http: Http  # the options for HTTP


def _collect[T](
    configuration: Configuration, problems: list[Problem], path: str, read: Callable[..., T], *arguments: object
) -> T | None:
    """Call ``read``. If it raises, add its errors to ``problems`` and return None. ``{}`` in ``path`` is theirs."""
    try:
        return read(*arguments)
    except WorkloadManagerError as error:
        for each in error.problems:
            located = configuration.placed(Problem(each.message, path.format(each.path)))
            problems.append(each if each.source else located)
        return None


def check(configuration: Configuration, found: list[Problem] | None = None) -> CheckedConfiguration:
    """Check everything that a start reads: addresses, certificate and key, secrets, settings, packages, store.

    It starts and creates nothing, so it cannot find problems such as a port that is already in use.

    Arguments:
        configuration: the configuration.
        found: validation errors that are known already.

    Raises:
        InputError: every validation error.
    """
    problems = list(found or ())
    collect = partial(_collect, configuration, problems)
    secret = SecretsFile() if configuration.secrets is None else collect("secrets", read_secrets, configuration.secrets)
    limits = collect("limits.{}", read_fields, Limits, configuration.limits, "limit")
    gedis = collect("{}", _read_gedis, configuration, secret or SecretsFile(), limits or Limits())
    http = collect("{}", _read_http, configuration, secret or SecretsFile())
    for position, address in enumerate(gedis.addresses if gedis else ()):
        collect(f"listen[{position}]", _check_address, address)
    for position, address in enumerate(http.addresses if http else ()):
        collect("metrics_listen" if address.path else f"http[{position}]", _check_address, address)
    if gedis and http:
        collect("{}", lambda: Certificate(read_options(gedis, http)[0]).warn(int(time.time())))
    for name, option in OPTIONS.items():
        if option.choices and (invalid := _validate(option, getattr(configuration, name))):
            problems.append(configuration.placed(Problem(invalid[1], name)))
    collect("settings.{}", read_settings, configuration.settings)
    for position, folder in enumerate(configuration.packages):
        collect(f"packages[{position}]", lambda path: read_manifest(folder_at(_path(path))), folder)
    collect("store", _check_store, configuration.store)
    if problems or not gedis or not http:
        raise InputError.of(problems)
    return CheckedConfiguration(configuration, gedis, http)


def send_test_message(http: Http, service: str) -> None:
    """Send a test message to a target such as ``ntfy:bob``. Without an address, a mail service writes to its sender.

    Raises:
        NotFound: there is no such service.
        InputError: it needs an address, or one of another form.
        Unavailable: it did not take the message.
    """
    name, _, address = service.partition(":")
    if name not in http.notify:
        raise NotFound(f"there is no service {shown(name)} below [notify]{near_miss(name, http.notify)}")
    url = http.notify[name]
    if address or not url.startswith("mailto"):
        address = address_for(url, address)
    text = f"Notifications arrive here: {http.url}"
    if failure := send(url, address, f"Test message from {http.title}", text, grid=http.title):
        advice = "check its URL, and whether it can be reached from here"
        raise Unavailable(f"{name} did not take the message: {failure}; {advice}")


def _options_for(configuration: Configuration, kind: type[Gedis | Http]) -> dict[str, Any]:
    """Return the values of a configuration that are also fields of ``kind``."""
    return {each.name: getattr(configuration, each.name) for each in fields(kind) if each.name in OPTIONS}


def _with_secrets(url: object, secret: Mapping[str, str]) -> object:
    """Substitute each ``{NAME}`` in the URL of a service, from the secrets file or the environment."""
    known = {**os.environ, **secret}
    known.pop("address", None)  # {address} is the recipient
    return re.sub(r"\{(\w+)\}", lambda name: quote(known[name[1]], safe="") if name[1] in known else name[0], str(url))


def _path(value: object) -> Path:
    if not isinstance(value, str | Path) or not str(value).strip():
        raise InputError(f"{_PATH}, not {shown(value)}")
    return Path(value)


def _read_gedis(given: Configuration, secret: SecretsFile, limits: Limits) -> Gedis:
    listen = given.listen[0] if isinstance(given.listen, SingleAddress) else given.listen
    known = {"secrets": secret.secrets, "operator_keys": secret.operator_keys, "limits": limits, "listen": listen}
    gedis = Gedis(**{**_options_for(given, Gedis), **known})
    if not gedis.addresses:
        raise InputError("give at least one address, or remove this for the default", path="gedis.listen")
    return gedis


def _read_http(given: Configuration, secret: SecretsFile) -> Http:
    notify = {name: _with_secrets(url, secret.notify) for name, url in given.notify.items()}
    return Http(**{**_options_for(given, Http), "listen": given.http, "notify": notify})


def _check_address(address: Address) -> None:
    """Refuse an address that a server cannot listen on.

    For a host, this listens on any free port for a moment. It does not check whether the port itself is in use.
    """
    if address.scheme == "unix":
        path = Path(address.path)
        _check_folder(path.parent, "a socket")
        if path.exists() and not path.is_socket():
            raise InputError(f"{path} exists and is not a socket; remove it, or choose another path")
        return
    with suppress(Conflict):  # a port that is free on one IP address of the host can be in use on the next
        for each in listen_tcp(address, port=0):
            each.close()


def _check_store(location: object) -> None:
    """Refuse a folder that cannot be opened or created, and a database without its library."""
    if location is not None and not is_folder(_path(location)):
        if location != ":memory:":
            require_library("a store on PostgreSQL", "psycopg_pool", "postgres")
        return
    folder = default_path() if location is None else folder_at(_path(location))
    _check_folder(next(each for each in (folder, *folder.parents) if each.exists()), "a store")


def _check_folder(folder: Path, what: str) -> None:
    if not folder.exists():
        raise InputError(f"there is no folder {folder} for {what}; create it first")
    if not folder.is_dir():
        raise InputError(f"{folder} is a file, and {what} needs a folder")
    if not os.access(folder, os.R_OK | os.W_OK | os.X_OK):
        raise InputError(f"the folder {folder} cannot be written to")


@dataclass(frozen=True, slots=True)
class SecretsFile:
    """The parsed secrets file of the server: login secrets, operator keys, and secrets for notifications.

    Attributes:
        secrets: the secret of each role: ``operator``, ``node:<node id>``, ``user:<threebot id>``.
        operator_keys: the public keys, 64 hex digits each, that log in as the operator by signing a challenge.
        notify: the secrets in the URLs of services for notifications, by name.
    """

    secrets: Mapping[str, str] = field(default_factory=dict, repr=False)
    operator_keys: tuple[str, ...] = ()
    notify: Mapping[str, str] = field(default_factory=dict, repr=False)


def new_secret() -> str:
    """Return a new secret of 256 random bits, as 64 hex digits, which an address can include."""
    return secrets.token_hex(32)


def require_role(role: str) -> None:
    """Refuse a string that is not a role.

    Raises:
        InputError: it is neither operator, nor node: with a node id, nor user: with a threebot id.
    """
    read_role(role)
    if '"' in role or "\\" in role:
        raise InputError("a role cannot include quotation marks or backslashes", path="role")


def read_secrets(file: Path) -> SecretsFile:
    """Read the secrets file. Messages never include a secret.

    Raises:
        InputError: the file is missing, others can read it, it is not valid TOML, or a role or a secret is invalid;
            all errors at once.
    """
    toml = TomlFile.read(_path(file), "secrets", guard=_refuse_readable, quote=False)
    found = {role: secret for role, secret in toml.tables.items() if role not in (_OPERATOR_KEYS, _NOTIFY)}
    notify = toml.table(_NOTIFY)
    for name in [name for name, secret in notify.items() if not isinstance(secret, str)]:
        toml.refuse("a secret is a string in quotes", f"{_NOTIFY}.{name}")
    for role, message in validate_secrets(found, others=(_OPERATOR_KEYS,)):
        toml.problems.append(replace(toml.problem(message, role), path=safe_name(role)))
    try:
        keys = Gedis(operator_keys=toml.tables.get(_OPERATOR_KEYS, ())).operator_keys
    except InputError as error:
        for each in error.errors:
            toml.refuse(each.message, each.path.removeprefix("gedis."))
    InputError.raise_if_any(toml.problems)
    return SecretsFile(found, tuple(keys), notify)


def _refuse_readable(status: os.stat_result, file: Path) -> Problem | None:
    """Refuse a file that other users can read. A file of root may be readable for the service's group."""
    if not is_open_to_others(status):
        return None
    mode = f"{stat.S_IMODE(status.st_mode):04o}"
    return Problem(f"other users can read the secrets (mode {mode}): chmod 600 {file}", source=str(file))
