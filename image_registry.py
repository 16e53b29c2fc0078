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
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPResponse
from io import BytesIO
from ipaddress import ip_address
from types import SimpleNamespace
from typing import Any, NamedTuple, Protocol
from urllib.error import HTTPError
from urllib.parse import urlencode, urlsplit
from urllib.request import HTTPHandler, HTTPRedirectHandler, HTTPSHandler, ProxyHandler, Request, build_opener
from urllib.response import addinfourl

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


class _KeptConnections(HTTPSHandler, HTTPHandler):
    """Keeps one connection to each host. urllib would open one for each request, which takes two more round trips."""

    def __init__(self) -> None:
        roots = find_fallback_file()
        super().__init__(context=ssl.create_default_context(cafile=roots) if roots else None)
        self._connections: dict[tuple[str, str], HTTPConnection] = {}

    def do_open(self, http_class: Any, req: Request, **options: Any) -> Any:  # noqa: ANN401 - as in urllib
        """Send a request, and return its whole response. ``req.host`` is that of the proxy, if there is one."""
        url = urlsplit(req.full_url)
        headers = dict(req.header_items())
        login = {}
        has_tunnel = url.scheme == "https" and req.host != url.netloc
        if has_tunnel and "Proxy-authorization" in headers:
            login["Proxy-Authorization"] = headers.pop("Proxy-authorization")
        if (url.scheme, url.netloc) not in self._connections:
            self._connections[url.scheme, url.netloc] = http_class(req.host, timeout=_TIMEOUT, **options)
            if has_tunnel:
                self._connections[url.scheme, url.netloc].set_tunnel(url.netloc, headers=login)
        connection = self._connections[url.scheme, url.netloc]
        try:
            response = _exchange(connection, req, headers)
            whole: Any = addinfourl(BytesIO(response.read(_MAX_RESPONSE_BYTES)), response.headers, req.full_url)
        except BaseException:
            connection.close()
            raise
        if not response.isclosed():  # the rest of it is in the way of the next one
            response.close()
            connection.close()
        whole.code = response.status
        whole.msg = response.reason
        return whole

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()


def _exchange(connection: HTTPConnection, request: Request, headers: Mapping[str, str]) -> HTTPResponse:
    """Send a request. If the other side has closed a kept connection meanwhile, send it again on a new one."""
    is_kept = connection.sock is not None
    try:
        connection.request(request.get_method(), request.selector, headers=headers)
        return connection.getresponse()
    except ConnectionError, ssl.SSLEOFError:
        if not is_kept:
            raise
    connection.close()
    return _exchange(connection, request, headers)


class Repository(HTTPRedirectHandler):
    """A repository at a registry. It authenticates when it is challenged."""

    def __init__(self, origin: str, name: str, login: Login | None) -> None:
        self._origin = origin
        self._name = name
        self._authorization = ""
        pair = f"{login.username}:{login.password}" if login else ""
        self._basic = pair and f"Basic {base64.b64encode(pair.encode()).decode()}"
        self._connections = _KeptConnections()
        self._opener = build_opener(self, self._connections, ProxyHandler({} if _is_loopback(origin) else None))

    def close(self) -> None:
        """Close its connections."""
        self._connections.close()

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
            with self._opener.open(request) as response:
                return _Response(response.read(), response.headers.get("Docker-Content-Digest", ""))
        except HTTPError as error:
            error.close()
            raise

    def redirect_request(self, req: Request, fp: Any, code: int, msg: str, headers: Any, newurl: str) -> Request | None:  # noqa: ANN401
        """Follow a redirect, as to the storage of a registry."""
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
    with closing(Repository(origin, name, login)) as repository:
        sys.stdout.write(repository.resolve(tag))


if __name__ == "__main__":
    _print_digest()
