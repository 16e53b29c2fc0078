"""A client of the OCI distribution API, for the checks before an order, and for nodes.

As a program, it reads the arguments of `Repository` and a tag as JSON, and prints the digest of that tag.
A node runs it before it starts a container, so it imports little.
"""

import base64
import json
import re
import ssl
import sys
from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus
from ipaddress import ip_address
from types import SimpleNamespace
from typing import Any, NamedTuple, Protocol
from urllib.error import HTTPError
from urllib.parse import urlencode, urlsplit
from urllib.request import HTTPRedirectHandler, HTTPSHandler, ProxyHandler, Request, build_opener

from .common.root_certificates import find_fallback_file

__all__: list[str] = []  # nothing here is for other programs

_TIMEOUT = 5.0  # seconds of silence
_MAX_RESPONSE_BYTES = 4 * 2**20
_MANIFESTS = (
    "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, "
    "application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json"
)


class Login(Protocol):
    """A login at a registry."""

    @property
    def username(self) -> str: ...

    @property
    def password(self) -> str: ...


class _Response(NamedTuple):
    body: bytes
    digest: str


def api_origin(registry: str) -> str:
    """Return the base URL of a registry's API. As in Docker, only a registry on loopback has no TLS."""
    scheme = "http" if _is_loopback(f"//{registry}") else "https"
    return f"{scheme}://{'registry-1.docker.io' if registry == 'docker.io' else registry}"


def _is_loopback(url: str) -> bool:
    host = urlsplit(url).hostname or ""
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"


def _is_public(host: str) -> bool:
    from .rules import may_pull_from  # slow to load, and few requests lead to another host

    return may_pull_from(host)


class Repository(HTTPRedirectHandler):
    """A repository at a registry. It authenticates when it is challenged."""

    def __init__(self, origin: str, name: str, login: Login | None) -> None:
        self._origin = origin
        self._name = name
        self._authorization = ""
        pair = f"{login.username}:{login.password}" if login else ""
        self._basic = pair and f"Basic {base64.b64encode(pair.encode()).decode()}"
        roots = find_fallback_file()
        https = HTTPSHandler(context=ssl.create_default_context(cafile=roots) if roots else None)
        self._opener = build_opener(self, https, ProxyHandler({} if _is_loopback(origin) else None))

    def read(self, path: str) -> Any:  # noqa: ANN401 - plain data
        """Return a JSON document."""
        return json.loads(self._request("GET", path).body)

    def resolve(self, tag: str) -> str:
        """Return the digest of the manifest that has a tag or a digest. Docker Hub does not count this as a pull."""
        return self._request("HEAD", f"manifests/{tag}").digest

    def _request(self, method: str, path: str) -> _Response:
        url = f"{self._origin}/v2/{self._name}/{path}"
        try:
            return self._send(method, url, self._authorization)
        except HTTPError as error:
            if error.code != HTTPStatus.UNAUTHORIZED or self._authorization:
                raise
            self._authorization = self._log_in(error.headers.get("WWW-Authenticate", ""))
            if not self._authorization:
                raise
        return self._send(method, url, self._authorization)

    def _log_in(self, challenge: str) -> str:
        """Return the header that answers a challenge. Tokens are also given without a login, for public images."""
        if not challenge.lower().startswith("bearer "):
            return self._basic
        fields: Mapping[str, str] = dict(re.findall(r'(\w+)="([^"]*)"', challenge))
        query = urlencode({"service": fields.get("service", ""), "scope": f"repository:{self._name}:pull"})
        separator = "&" if "?" in fields["realm"] else "?"
        reply = json.loads(self._send("GET", f"{fields['realm']}{separator}{query}", self._basic).body)
        return f"Bearer {reply.get('token') or reply['access_token']}"

    def _send(self, method: str, url: str, authorization: str) -> _Response:
        headers = {"Accept": _MANIFESTS, "User-Agent": "workloadmanager"}
        request = Request(self._checked(url), headers=headers, method=method)  # noqa: S310 - the URL is checked
        if authorization:
            request.add_unredirected_header("Authorization", authorization)
        try:
            with self._opener.open(request, timeout=_TIMEOUT) as response:
                return _Response(response.read(_MAX_RESPONSE_BYTES), response.headers.get("Docker-Content-Digest", ""))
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
        if not is_own and (parts.scheme != "https" or _is_loopback(url) or not _is_public(parts.netloc)):
            raise ValueError(f"the registry refers to {url}")
        return url


def _print_digest() -> None:
    origin, name, login, tag = json.load(sys.stdin, object_hook=lambda fields: SimpleNamespace(**fields))
    sys.stdout.write(Repository(origin, name, login).resolve(tag))


if __name__ == "__main__":
    _print_digest()
