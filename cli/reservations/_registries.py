"""The customer's logins at image registries: from ``--registry-login``, or as podman and docker store them."""

from __future__ import annotations

import base64
import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any

from typer import Option

from ...amounts import truth_in
from ...errors import InputError, printable
from .._lazy import rules

CHECK_IMAGES = "WORKLOADMANAGER_CHECK_IMAGES"
PASSWORD = "WORKLOADMANAGER_REGISTRY_PASSWORD"  # noqa: S105 - the name of a variable
HELPER_TIMEOUT = 30.0  # seconds, in which somebody may have to unlock a key chain
LOGIN = """Send a login for the images at this registry to their node: that of podman or docker, or with USER@ one whose
password is read from WORKLOADMANAGER_REGISTRY_PASSWORD or the terminal; can be repeated."""
RegistryLogins = Annotated[list[str] | None, Option(metavar="[USER@]REGISTRY", help=LOGIN)]
_DOCKER_HUB = "https://index.docker.io/v1/"  # as docker names it


def asks_registries() -> bool:
    """Return whether commands may ask registries about the images of a reservation."""
    return truth_in(os.environ.get(CHECK_IMAGES, "")) is not False


def given_logins(texts: Iterable[str]) -> dict[str, rules.RegistryLogin]:
    """Return the logins of ``--registry-login [USER@]REGISTRY`` by registry."""
    logins = {}
    option = "--registry-login"
    for text in texts:
        user, _, typed = text.rpartition("@")
        registry = _normal(typed)
        if ":" in user:
            raise InputError(f"takes no password, as others could see it; type it, or set {PASSWORD}", path=option)
        if not (rules.is_registry(registry) and rules.registry_of(f"{registry}/image") == registry):
            raise InputError("must end in a registry; examples: ghcr.io, alice@docker.io", path=option)
        login = rules.RegistryLogin(user, _password(user, registry)) if user else stored_login(f"{registry}/image")
        if login is None:
            raise InputError(f"podman and docker have no login at {registry}; give USER@{registry}", path=option)
        logins[registry] = login
    return logins


def _password(user: str, registry: str) -> str:
    from .._key_files import ask_secret  # slow to load

    password = os.environ.get(PASSWORD) or ask_secret(f"The password of {printable(user)} at {registry}: ", PASSWORD)
    if not password or not f"{user}{password}".isprintable():
        raise InputError("its password is empty, or has a character that cannot be typed", path="--registry-login")
    return password


def stored_login(image: str) -> rules.RegistryLogin | None:
    """Return the login for an image that ``podman login`` or ``docker login`` stored; None if there is none."""
    from subprocess import SubprocessError  # slow to load

    for path in _login_files():
        with suppress(OSError, ValueError, LookupError, TypeError, AttributeError, SubprocessError):  # try the next
            if login := _login_in(json.loads(path.read_bytes()), image.removeprefix("docker://")):
                return login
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


def _login_in(stored: Mapping[str, Any], image: str) -> rules.RegistryLogin | None:
    """Return the login for an image in one file: that of its repository, its namespace or its registry."""
    registry = rules.registry_of(image)
    entries = {_normal(name): entry for name, entry in stored.get("auths", {}).items()}
    scopes = [name for name in entries if re.match(rf"{re.escape(name)}(/|:[^/]*$|@|$)", image)]
    if scopes and (text := entries[max(scopes, key=len)].get("auth")):
        user, _, password = base64.b64decode(text).decode().partition(":")
        return rules.RegistryLogin(user, password) if user and password else None
    helpers = {_normal(name): helper for name, helper in stored.get("credHelpers", {}).items()}
    helper = helpers.get(registry) or (scopes and stored.get("credsStore"))
    return _from_helper(helper, registry) if helper else None


def _from_helper(helper: str, registry: str) -> rules.RegistryLogin | None:
    """Ask a Docker credential helper, such as that of a desktop's key chain."""
    import subprocess  # slow to load

    server = _DOCKER_HUB if registry == "docker.io" else registry
    command = [f"docker-credential-{helper}", "get"]
    done = subprocess.run(command, input=server, capture_output=True, text=True, timeout=HELPER_TIMEOUT, check=True)  # noqa: S603
    found = json.loads(done.stdout)
    return None if found["Username"] == "<token>" else rules.RegistryLogin(found["Username"], found["Secret"])


def _normal(name: str) -> str:
    """Return a registry, perhaps with a namespace, as images name it."""
    name = re.sub(r"^https?://([^/]*).*", r"\1", name.strip().lower()).rstrip("/")
    return re.sub(r"^(index|registry-1)\.docker\.io\b", "docker.io", name)
