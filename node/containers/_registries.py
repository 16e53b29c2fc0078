"""Pulls an image for a customer: with the customer's login or none, and never from this machine or its LAN.

A registry's name can resolve to the LAN, and a registry can redirect there. So each pull runs with its own GID, and
nftables rejects the egress of that GID to the LAN.
"""

import base64
import json
import os
import secrets
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from fnmatch import fnmatch
from functools import cached_property, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple
from urllib.parse import urlsplit

import msgspec

from ... import client
from ...client._registry_origin import api_origin
from ...common.platforms import ARCHITECTURE, list_platforms, read_levels
from ...rules import IMAGE_NAME, RegistryLogin, may_pull_from, registry_of
from ..network._lan import Lan, resolve
from ..system._podman import QUERY_TIMEOUT
from ..system._podman_storage import Storage
from ..system._process import python_variables, run, spawn
from ..system._terminal import Terminal
from ._pull_meter import PullMeter

PULL_TIMEOUT = 3600.0  # seconds
NO_SPACE = (
    "it does not fit into the space that this node has for images, as unpacking takes up to twice its size; "
    "make it smaller, or ask the farmer for a larger --image-space"
)

_FIRST_GID = 2**30 - 2**24  # of pulls; below those of customers
_GIDS = 2**24
_PROXIES = ("HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")
_DISK_FULL = "no space left"
_REFUSALS = ("registry 401", "registry 403", "403 forbidden")  # of a token service
_NO_PLATFORM = "no image found in"
_CAUSES = {
    (
        "toomanyrequests",
        "too many requests",
    ): "the registry allows no more pulls for now; give a registry_login, or wait",
    ("manifest unknown", "name unknown", "not found", "statuscode: 404"): "the registry has no such image or tag",
    ("unauthorized", "denied", "authentication required", "username/password", "statuscode: 40", *_REFUSALS): (
        "the registry has no such image, or it is private and needs the right registry_login"
    ),
    (_NO_PLATFORM,): "it is not made for the processor of this node",
    ("registry 50", "http status: 50", "statuscode: 50"): "the registry is out of order; the node goes on trying",
    ("no such host",): "the name of its registry does not exist",
}
"""Messages for customers, by substrings of podman's error."""
_BEFORE_DOWNLOAD = ("initializing source", "pinging container registry", "reading manifest")
"""Substrings of podman's error if it got no manifest."""


class ImageNotServed(RuntimeError):
    """Raised when a registry does not serve an image. Nothing was downloaded, so a retry costs nothing."""


class OutOfSpace(RuntimeError):
    """Raised when the node's storage for images has no room for a pull."""

    def __init__(self) -> None:
        super().__init__(NO_SPACE)


def is_out_of_space(error: RuntimeError) -> bool:
    """Whether a pull was aborted for lack of space, by the node or by podman."""
    return isinstance(error, OutOfSpace) or _DISK_FULL in str(error).lower()


def full_name(image: str) -> str:
    """Return the fully qualified name of an image. podman would match a short name against other customers' images."""
    found = IMAGE_NAME.fullmatch(image)
    if found is None:
        raise RuntimeError(f"{image} is not the name of an image, such as docker.io/library/nginx:1.27")
    host = registry_of(image)
    path = found["path"]
    if host == "docker.io" and "/" not in path:
        path = f"library/{path}"
    return f"{host}/{path}{found['version'] or ':latest'}"


def split_name(name: str) -> tuple[str, str]:
    """Return the repository in the full name of an image, and its digest or else its tag."""
    tagged, _, digest = name.partition("@")
    parent, _, last = tagged.rpartition("/")
    leaf, _, tag = last.partition(":")
    return f"{parent}/{leaf}", digest or tag


class PulledImage(NamedTuple):
    """The id and the registry digest of an image that a node has just pulled with podman."""

    image_id: str
    digest: str = ""  # as the registry has told it, if the image was there already


class Registries:
    """Pulls customers' images from registries. ``allowed`` lists the LAN hosts that they may pull from."""

    def __init__(self, storage: Storage, allowed: Sequence[str]) -> None:
        self._storage = storage
        self._allowed = allowed
        self._proxies = {name: text for name, text in os.environ.items() if name.upper() in _PROXIES}

    def pull(self, name: str, login: RegistryLogin | None, watch: Callable[[], None], meter: PullMeter) -> PulledImage:
        """Pull an image, given its full name. If ``watch`` raises, the pull is killed.

        Raises:
            NotServed: the registry cannot be reached, or refuses.
            RuntimeError: the pull failed after its download began.
        """
        registry = registry_of(name)
        if not may_pull_from(registry, self._allowed):
            raise ImageNotServed(_refusal(registry))
        lan = Lan.read()
        exceptions = [*self._allowed, *self._mirrors, *self._proxy_hosts()]
        with TemporaryDirectory(dir=self._storage.downloads) as folder, _egress_filter(lan, exceptions) as gid:
            Path(folder, "auth.json").write_text(self._auth_file(registry, login), encoding="utf-8")
            env = {**(self._storage.podman.env or {}), **self._proxies, **python_variables()}
            env |= {"TMPDIR": folder, "REGISTRY_AUTH_FILE": f"{folder}/auth.json"}
            run_filtered = partial(run, env=env, gid=gid, watch=watch)
            if unchanged := self._find_unchanged(name, login, run_filtered):
                return unchanged
            try:
                return PulledImage(_pull_first_platform(name, run_filtered, meter))
            except RuntimeError as error:
                raise self._reword(error, registry, lan) from error

    def _find_unchanged(
        self, name: str, login: RegistryLogin | None, run_filtered: Callable[..., str]
    ) -> PulledImage | None:
        """Return a stored image if the registry still serves it to this login under that name.

        This takes a HEAD request. podman would fetch the manifest, which Docker Hub counts as a pull.
        """
        stored = self._storage.podman.inspect("image", name)
        if stored is None:
            return None
        repository, tag = split_name(name)
        if (source := self._source(repository)) is None:
            return None
        question = msgspec.json.encode((*source, login, tag)).decode()
        try:
            digest = run_filtered(
                sys.executable, "-P", "-m", f"{client.__name__}.image_registry", stdin=question, timeout=QUERY_TIMEOUT
            )
        except RuntimeError:  # the pull says why
            return None
        return PulledImage(stored["Id"], digest) if f"{repository}@{digest}" in (stored["RepoDigests"] or ()) else None

    def _source(self, repository: str) -> tuple[str, str] | None:
        """Return the origin and the path from which podman pulls a repository; None if only podman can tell."""
        registry, _, path = repository.partition("/")
        prefixes = [prefix for prefix in self._settings if fnmatch(registry, prefix.partition("/")[0])]
        settings = self._settings.get(registry, {})
        if set(prefixes) - {registry} or settings.get("Mirrors") or settings.get("Blocked"):
            return None
        host, _, path = f"{settings.get('Location') or registry}/{path}".partition("/")
        return f"http://{host}" if settings.get("Insecure") else api_origin(host), path

    def _reword(self, error: RuntimeError, registry: str, lan: Lan) -> RuntimeError:
        """Return the error of a failed pull for its customer."""
        if is_out_of_space(error):
            return OutOfSpace()
        text = str(error).lower()
        host, _ = _split(registry)
        is_refused = "connection refused" in text and any(map(lan.has, resolve(host)))
        if is_refused and not any(_split(each)[0] == host for each in self._allowed):
            return ImageNotServed(_refusal(registry))
        causes = (cause for patterns, cause in _CAUSES.items() if any(each in text for each in patterns))
        cause = next(causes, str(error))
        return ImageNotServed(cause) if any(each in text for each in _BEFORE_DOWNLOAD) else RuntimeError(cause)

    @cached_property
    def _settings(self) -> dict[str, dict[str, object]]:
        """The registries in the farmer's registries.conf, by their prefixes."""
        found = json.loads(self._storage.podman("info", "--format", "{{json .Registries}}", timeout=QUERY_TIMEOUT))
        return {prefix: each for prefix, each in (found or {}).items() if isinstance(each, dict)}

    @property
    def _mirrors(self) -> list[str]:
        """The mirrors and redirects in registries.conf. The farmer chose them, so they may be in the LAN."""
        hosts = []
        for prefix, each in self._settings.items():
            mirrors = each.get("Mirrors")
            hosts += [mirror["Location"] for mirror in mirrors] if isinstance(mirrors, list) else []
            hosts += [str(each["Location"])] if each.get("Location") not in (prefix, "", None) else []
        return [host.partition("/")[0] for host in hosts]

    def _proxy_hosts(self) -> list[str]:
        urls = [text for name, text in self._proxies.items() if name.upper() != "NO_PROXY" and text]
        return [urlsplit(url if "//" in url else f"//{url}").netloc.rpartition("@")[2] for url in urls]

    def _auth_file(self, registry: str, login: RegistryLogin | None) -> str:
        """Return the auth.json for a pull. The login is for the registry, and for the farmer's redirect of it."""
        if login is None:
            return "{}"
        location = str(self._settings.get(registry, {}).get("Location") or registry).partition("/")[0]
        entry = {"auth": base64.b64encode(f"{login.username}:{login.password}".encode()).decode()}
        return json.dumps({"auths": dict.fromkeys((registry, location), entry)})


def _pull_first_platform(name: str, run_filtered: Callable[..., str], meter: PullMeter) -> str:
    """Pull an image, and return its id. By itself, podman looks only for the first of the node's platforms."""

    def pull(*options: str) -> str:
        with closing(Terminal(meter.read_line)) as terminal:
            argv = ("podman", "pull", *options, "--", f"docker://{name}")
            return run_filtered(*argv, timeout=PULL_TIMEOUT, terminal=terminal).split()[-1]

    _, *fallbacks = list_platforms(ARCHITECTURE, read_levels())
    options: tuple[str, ...] = ()
    for platform in fallbacks:
        try:
            return pull(*options)
        except RuntimeError as error:
            if _NO_PLATFORM not in str(error):
                raise
        options = ("--platform", f"linux/{platform}")
    return pull(*options)


@contextmanager
def _egress_filter(lan: Lan, exceptions: Sequence[str]) -> Iterator[int]:
    """Yield a GID whose processes reach nothing in the LAN except DNS and the ``HOST[:PORT]`` in ``exceptions``.

    The table is owned by its ``nft`` process. So no other program can flush it, and it vanishes with that process.
    """
    gid = _FIRST_GID + secrets.randbelow(_GIDS)
    rules = ["meta l4proto { tcp, udp } th dport 53 accept"]
    for host, port in map(_split, dict.fromkeys(exceptions)):
        ports = f"tcp dport {port} " if port else ""
        rules += [f"{'ip6' if each.version == 6 else 'ip'} daddr {each} {ports}accept" for each in resolve(host)]
    rules += [f"{to} meta l4proto tcp reject with tcp reset" for to in ("ip daddr @lan4", "ip6 daddr @lan6")]
    table = f"""add table inet wm-pull-{gid} {{ flags owner; {lan.nft_sets().replace(chr(10), "; ")};
        chain pull {{ {"; ".join(rules)}; }};
        chain output {{ type filter hook output priority -150; meta skgid {gid} jump pull; }}; }}"""
    with spawn(("nft", "--interactive"), stderr=subprocess.STDOUT) as nft:
        assert nft.stdin and nft.stdout  # noqa: PT018, S101 - for the type checker
        try:
            nft.stdin.write(f"{' '.join(table.split())}\nlist tables\n".encode())
            nft.stdin.flush()
            for line in nft.stdout:
                if line.endswith(f"table inet wm-pull-{gid}\n".encode()):
                    break
                if b"Error" in line:
                    raise RuntimeError(f"the firewall of this node failed: {line.decode(errors='replace').strip()}")
            else:
                raise RuntimeError("the firewall of this node failed: nft has ended")
            yield gid
        finally:
            nft.kill()


def _split(registry: str) -> tuple[str, int]:
    """Return the host of ``HOST[:PORT]``, and the port or 0."""
    parts = urlsplit(f"//{registry}")
    return parts.hostname or "", parts.port or 0


def _refusal(registry: str) -> str:
    return f"{registry} is in the private network of this node; its farmer can allow it with --allow-registry"
