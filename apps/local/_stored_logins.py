"""Reads the logins at image registries that podman and docker have stored."""

import base64
import os
import re
import subprocess
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import msgspec

from ... import rules
from ...errors import InputError

HELPER_TIMEOUT = 30.0  # seconds, in which somebody may have to unlock a key chain
_DOCKER_HUB = "https://index.docker.io/v1/"  # as docker names it
_ACCOUNT_TOKENS = (f"{_DOCKER_HUB}access-token", f"{_DOCKER_HUB}refresh-token")
"""``docker login`` stores these beside the login at Docker Hub. They open the whole account, and are never read."""
_IDENTITY_TOKEN_USER = "<token>"  # noqa: S105 - the user name by which a helper marks one
_NO_LOGIN = "credentials not found"  # in the output of a helper that works
_QUOTED_LENGTH = 200  # characters of a helper's error


class _AuthEntry(msgspec.Struct):
    """The login for one registry in Docker's config.json."""

    auth: str = ""  # base64 of USER:PASSWORD
    identitytoken: str = ""


class _AuthFile(msgspec.Struct, rename="camel"):
    """Docker's config.json, or podman's auth.json."""

    auths: dict[str, _AuthEntry] | None = None
    cred_helpers: dict[str, str] | None = None  # by registry
    creds_store: str | None = None  # the helper for all other registries


class _HelperReply(msgspec.Struct, rename="pascal"):
    """The parsed output of a Docker credential helper: the user name and the secret for an image registry."""

    username: str = ""
    secret: str = ""


def stored_login(image: str) -> rules.RegistryLogin | None:
    """Return the login for an image that ``podman login`` or ``docker login`` stored; None if there is none.

    Raises:
        InputError: there is no other login than one that cannot be read, or that must not be sent.
    """
    failures = []
    for path in _login_files():
        for read_login in _login_readers(_read_auth_file(path), image.removeprefix("docker://")):
            try:
                if login := read_login():
                    return login
            except InputError as error:
                failures.append(error)
    if failures:
        raise failures[0]
    return None


def _login_files() -> Iterator[Path]:
    """Yield the files with logins in the order in which podman reads them (``containers-auth.json(5)``)."""
    variable = os.environ.get
    if named := variable("REGISTRY_AUTH_FILE"):
        yield Path(named)
        return
    runtime = variable("XDG_RUNTIME_DIR")
    yield Path(runtime, "containers/auth.json") if runtime else Path(f"/run/containers/{os.getuid()}/auth.json")
    yield Path(variable("XDG_CONFIG_HOME") or Path.home() / ".config", "containers/auth.json")
    yield Path(variable("DOCKER_CONFIG") or Path.home() / ".docker", "config.json")


def _read_auth_file(path: Path) -> _AuthFile:
    """Return the content of a file with logins. One that is missing or damaged has none."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=_AuthFile)
    except OSError, ValueError:
        return _AuthFile()


def _login_readers(file: _AuthFile, image: str) -> Iterator[Callable[[], rules.RegistryLogin | None]]:
    """Yield the ways to an image's login in one file: a helper, then the repository, the namespace or the registry."""
    registry = rules.registry_of(image)
    helpers = {normalize_registry(name): helper for name, helper in (file.cred_helpers or {}).items()}
    if helper := helpers.get(registry, file.creds_store):
        yield partial(_ask_helper, helper, registry)
    entries = {
        normalize_registry(name): entry for name, entry in (file.auths or {}).items() if name not in _ACCOUNT_TOKENS
    }
    scopes = [name for name in entries if name == registry or re.match(rf"{re.escape(name)}(/|:[^/]*$|@|$)", image)]
    if scopes:
        yield partial(_decode_entry, entries[max(scopes, key=len)], registry)


def _decode_entry(entry: _AuthEntry, registry: str) -> rules.RegistryLogin | None:
    try:
        user, _, password = base64.b64decode(entry.auth).decode().partition(":")
    except ValueError:
        return None
    if user and password:
        return rules.RegistryLogin(user, password)
    if entry.identitytoken:
        raise _identity_token_error(registry)
    return None


def _ask_helper(helper: str, registry: str) -> rules.RegistryLogin | None:
    """Ask a Docker credential helper, such as that of a desktop's key chain."""
    program = f"docker-credential-{helper}"
    server = _DOCKER_HUB if registry == "docker.io" else registry
    unread = f"your login at {registry} cannot be read, as {program}"
    instead = f"or give --registry-login USER@{registry}"
    try:
        done = subprocess.run(  # noqa: S603 - no shell
            [program, "get"], input=server.encode(), capture_output=True, timeout=HELPER_TIMEOUT, check=False
        )
    except (OSError, ValueError) as error:
        raise InputError(f"{unread} is not on your PATH; install it, {instead}") from error
    except subprocess.TimeoutExpired as error:
        raise InputError(f"{unread} does not answer; unlock your key chain, {instead}") from error
    if done.returncode:
        said = " ".join((done.stdout or done.stderr).decode(errors="replace").split())[:_QUOTED_LENGTH]
        if _NO_LOGIN in said:
            return None
        raise InputError(f'{unread} says "{said}"; unlock your key chain or log in again, {instead}')
    try:
        found = msgspec.json.decode(done.stdout, type=_HelperReply)
    except ValueError as error:
        raise InputError(f"{unread} does not answer with a login; log in again, {instead}") from error
    if found.username == _IDENTITY_TOKEN_USER:
        raise _identity_token_error(registry)
    return rules.RegistryLogin(found.username, found.secret) if found.username and found.secret else None


def _identity_token_error(registry: str) -> InputError:
    cause = f"your login at {registry} is an identity token, which stands for your whole account and is never sent"
    return InputError(f"{cause}; create a token that can only pull, and give --registry-login USER@{registry}")


def normalize_registry(name: str) -> str:
    """Return a registry, perhaps with a namespace, as images name it."""
    name = re.sub(r"^https?://([^/]*).*", r"\1", name.strip().lower()).rstrip("/")
    return re.sub(r"^(index|registry-1)\.docker\.io\b", "docker.io", name)
