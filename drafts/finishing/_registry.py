"""A client of the OCI distribution API: asks whether an image exists, and for its architectures and ports."""

import base64
import json
import re
import socket
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from http import HTTPStatus
from http.client import HTTPException
from ipaddress import ip_address
from threading import Thread
from time import monotonic
from typing import Any, Literal, NamedTuple, TypeVar
from urllib.error import HTTPError
from urllib.parse import urlencode, urlsplit
from urllib.request import HTTPRedirectHandler, ProxyHandler, Request, build_opener, getproxies

from ...rules import IMAGE_NAME, RegistryLogin, may_pull_from, registry_of
from ..inputs._site_syntax import tcp_ports_in

Key = TypeVar("Key")
Value = TypeVar("Value")

# Seconds, for all registries together.
DNS_TIMEOUT = 1.0
RESPONSE_TIMEOUT = 5.0

_MAX_RESPONSE_BYTES = 4 * 2**20
_MANIFESTS = (
    "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, "
    "application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json"
)


class Question(NamedTuple):
    """An image by its full address, and the login to ask with."""

    image: str
    login: RegistryLogin | None = None
    with_ports: bool = False  # which can take two more requests


class Answer(NamedTuple):
    """A registry's answer. Most registries also say ``denied`` for a repository that does not exist."""

    outcome: Literal["found", "missing", "denied"]
    architectures: frozenset[str] = frozenset()  # for Linux; empty if they are not known
    ports: tuple[int, ...] = ()  # the TCP ports that it exposes, if the question asks for them


def ask(questions: Iterable[Question]) -> dict[Question, Answer]:
    """Ask all registries at once. A question has no answer if its registry is slow, unreachable or unclear."""
    hosts = {question: urlsplit(_origin(question.image)).hostname or "" for question in questions}
    known = _within(DNS_TIMEOUT, _resolves, hosts.values())
    return _within(RESPONSE_TIMEOUT, _answer, [question for question, host in hosts.items() if host in known])


def _within(seconds: float, function: Callable[[Key], Value], keys: Iterable[Key]) -> dict[Key, Value]:
    """Map keys to results in parallel, up to a timeout. The threads are daemons: DNS cannot be interrupted."""
    results: dict[Key, Value] = {}

    def run(key: Key) -> None:
        with suppress(OSError, HTTPException, ValueError, LookupError, TypeError, AttributeError, RecursionError):
            results[key] = function(key)

    threads = [Thread(target=run, args=(key,), daemon=True) for key in {*keys}]
    deadline = monotonic() + seconds
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(deadline - monotonic(), 0))
    return dict(results)


def _resolves(host: str) -> object:
    return "https" in getproxies() or socket.getaddrinfo(host, None)  # a proxy resolves names itself


def _origin(image: str) -> str:
    """Return the base URL of the API. As in Docker, only a registry on loopback has no TLS."""
    registry = registry_of(image)
    scheme = "http" if _is_loopback(f"//{registry}") else "https"
    return f"{scheme}://{'registry-1.docker.io' if registry == 'docker.io' else registry}"


def _is_loopback(url: str) -> bool:
    host = urlsplit(url).hostname or ""
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"


def _answer(question: Question) -> Answer:
    name = IMAGE_NAME.fullmatch(question.image.removeprefix("docker://"))
    if name is None:
        raise ValueError(question.image)
    tag, _, digest = name["version"].partition("@")
    repository = _Repository(_origin(question.image), name["path"], question.login)
    try:
        manifest = repository.read(f"manifests/{digest or tag.removeprefix(':') or 'latest'}")
    except HTTPError as error:
        if error.code in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN):
            return Answer("denied")
        if error.code == HTTPStatus.NOT_FOUND:
            return Answer("missing")
        raise
    platforms = [each.get("platform", {}) for each in manifest.get("manifests", ())]
    if "config" in manifest:
        with suppress(OSError, HTTPException, ValueError):
            platforms = [repository.read(f"blobs/{manifest['config']['digest']}")]
    found = (each.get("architecture") for each in platforms if each.get("os") == "linux")
    architectures = frozenset(each for each in found if re.fullmatch(r"[a-z0-9_]{1,20}", each or ""))
    return Answer("found", architectures, _ports(repository, manifest) if question.with_ports else ())


def _ports(repository: "_Repository", manifest: Mapping[str, Any]) -> tuple[int, ...]:
    """Return the TCP ports of an image. For a multi-architecture image, use the first one for Linux."""
    for each in manifest.get("manifests", ()):
        if each.get("platform", {}).get("os") == "linux":
            manifest = repository.read(f"manifests/{each['digest']}")
            break
    exposed = repository.read(f"blobs/{manifest['config']['digest']}")["config"].get("ExposedPorts") or ()
    return tcp_ports_in(exposed)


class _Repository(HTTPRedirectHandler):
    """A repository at a registry. It authenticates when it is challenged."""

    def __init__(self, origin: str, name: str, login: RegistryLogin | None) -> None:
        self._origin = origin
        self._name = name
        self._authorization = ""
        pair = f"{login.username}:{login.password}" if login else ""
        self._basic = pair and f"Basic {base64.b64encode(pair.encode()).decode()}"
        self._opener = build_opener(self, ProxyHandler({} if _is_loopback(origin) else None))

    def read(self, path: str) -> Any:  # noqa: ANN401 - plain data
        """Return a JSON document."""
        url = f"{self._origin}/v2/{self._name}/{path}"
        try:
            return self._get(url, self._authorization)
        except HTTPError as error:
            if error.code != HTTPStatus.UNAUTHORIZED or self._authorization:
                raise
            self._authorization = self._log_in(error.headers.get("WWW-Authenticate", ""))
            if not self._authorization:
                raise
        return self._get(url, self._authorization)

    def _log_in(self, challenge: str) -> str:
        """Return the header that answers a challenge. Tokens are also given without a login, for public images."""
        if not challenge.lower().startswith("bearer "):
            return self._basic
        fields: Mapping[str, str] = dict(re.findall(r'(\w+)="([^"]*)"', challenge))
        query = urlencode({"service": fields.get("service", ""), "scope": f"repository:{self._name}:pull"})
        reply = self._get(f"{fields['realm']}{'&' if '?' in fields['realm'] else '?'}{query}", self._basic)
        return f"Bearer {reply.get('token') or reply['access_token']}"

    def _get(self, url: str, authorization: str) -> Any:  # noqa: ANN401 - plain data
        request = Request(self._checked(url), headers={"Accept": _MANIFESTS, "User-Agent": "workloadmanager"})  # noqa: S310
        if authorization:
            request.add_unredirected_header("Authorization", authorization)
        try:
            with self._opener.open(request, timeout=RESPONSE_TIMEOUT) as response:
                return json.loads(response.read(_MAX_RESPONSE_BYTES))
        except HTTPError as error:
            error.close()
            raise

    def redirect_request(self, req: Request, fp: Any, code: int, msg: str, headers: Any, newurl: str) -> Request | None:  # noqa: ANN401
        """Follow a redirect, as to the storage of a registry."""
        fp.close()
        return super().redirect_request(req, fp, code, msg, headers, self._checked(newurl))

    def _checked(self, url: str) -> str:
        """Refuse a URL from the registry unless it has the same origin, or is public HTTPS. This prevents SSRF."""
        parts = urlsplit(url)
        own = urlsplit(self._origin)
        is_own = (parts.scheme, parts.hostname) == (own.scheme, own.hostname)
        if not is_own and (parts.scheme != "https" or _is_loopback(url) or not may_pull_from(parts.netloc)):
            raise ValueError(f"the registry refers to {url}")
        return url
