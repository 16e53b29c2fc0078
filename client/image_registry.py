"""A client of the OCI distribution API, for the checks before an order, and for nodes.

As a program, it reads the arguments of `ImageRepository` and a tag as JSON, and prints the digest of that tag.
A node runs it before it starts a container, so it imports little.
"""

import base64
import json
import re
import sys
from collections.abc import Mapping
from contextlib import closing
from http import HTTPStatus
from types import SimpleNamespace
from typing import Any, NamedTuple, Protocol
from urllib.parse import unquote, urlencode, urljoin, urlsplit
from urllib.request import getproxies, proxy_bypass

import urllib3

from ..common.tls import make_client_context
from ._registry_origin import is_loopback_url

__all__: list[str] = []  # nothing here is for other programs

_TIMEOUT = 5.0  # seconds of silence
_MAX_RESPONSE_BYTES = 4 * 2**20
_MAX_REDIRECTS = 10
_RETRIES = urllib3.Retry(connect=0, read=1, other=0, respect_retry_after_header=False)  # a kept connection can end
_MANIFESTS = (
    "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, "
    "application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json"
)


class RegistryCredentials(Protocol):
    """The user name and the password for a container image registry."""

    @property
    def username(self) -> str: ...

    @property
    def password(self) -> str: ...


class RegistryError(OSError):
    """Raised when an image registry does not answer, or answers with the HTTP ``status`` of an error."""

    def __init__(self, message: str, status: int = 0, challenge: str = "") -> None:
        super().__init__(message)
        self.status = status
        self.challenge = challenge  # says how to log in


class _Response(NamedTuple):
    """The body and the content digest of an HTTP response from a container image registry."""

    body: bytes
    digest: str


def _is_public(host: str) -> bool:
    from ..rules import may_pull_from  # slow to load, and few requests lead to another host

    return may_pull_from(host)


def _make_pool(proxy: str) -> urllib3.PoolManager:
    """Return the connections through a proxy, or the direct ones."""
    options: dict[str, Any] = {"ssl_context": make_client_context(), "timeout": _TIMEOUT, "retries": _RETRIES}
    if not proxy:
        return urllib3.PoolManager(**options)
    url = urllib3.util.parse_url(proxy if "://" in proxy else f"http://{proxy}")
    login = urllib3.make_headers(proxy_basic_auth=url.auth and unquote(url.auth))
    return urllib3.ProxyManager(f"{url.scheme}://{url.netloc}", proxy_headers=login, **options)


class ImageRepository:
    """An HTTP client for one repository at an image registry, which authenticates when it is challenged."""

    def __init__(self, origin: str, name: str, login: RegistryCredentials | None) -> None:
        self._origin = origin
        self._name = name
        self._authorization = ""
        pair = f"{login.username}:{login.password}" if login else ""
        self._basic = pair and f"Basic {base64.b64encode(pair.encode()).decode()}"
        self._proxies = {} if is_loopback_url(origin) else getproxies()
        self._pools: dict[str, urllib3.PoolManager] = {}  # by proxy

    def close(self) -> None:
        """Close its connections."""
        for pool in self._pools.values():
            pool.clear()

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
        except RegistryError as error:
            if error.status != HTTPStatus.UNAUTHORIZED or self._authorization:
                raise
            self._authorization = self._log_in(error.challenge)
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
        """Send a request. Follow redirects without the login, as to the storage of a registry."""
        for _ in range(_MAX_REDIRECTS):
            response, body = self._exchange(method, self._checked(url), authorization)
            if location := response.get_redirect_location():
                url = urljoin(url, location)
                authorization = ""
            elif response.status >= HTTPStatus.MULTIPLE_CHOICES:
                challenge = response.headers.get("WWW-Authenticate", "")
                raise RegistryError(f"the registry answers with {response.status}", response.status, challenge)
            else:
                return _Response(body, response.headers.get("Docker-Content-Digest", ""))
        raise RegistryError("the registry redirects without end")

    def _exchange(self, method: str, url: str, authorization: str) -> tuple[urllib3.BaseHTTPResponse, bytes]:
        parts = urlsplit(url)
        proxy = "" if proxy_bypass(parts.netloc) else self._proxies.get(parts.scheme, "")
        if proxy not in self._pools:
            self._pools[proxy] = _make_pool(proxy)
        headers = {"Accept": _MANIFESTS, "User-Agent": "workloadmanager"}
        if authorization:
            headers["Authorization"] = authorization
        try:
            response = self._pools[proxy].request(method, url, headers=headers, redirect=False, preload_content=False)
            with response:  # this closes the connection if a part of the response is left
                return response, response.read(_MAX_RESPONSE_BYTES, decode_content=False)
        except urllib3.exceptions.HTTPError as error:
            raise RegistryError(str(error)) from error

    def _checked(self, url: str) -> str:
        """Refuse a URL from the registry unless it has the same origin, or is public HTTPS. This prevents SSRF."""
        parts = urlsplit(url)
        own = urlsplit(self._origin)
        is_own = (parts.scheme, parts.hostname) == (own.scheme, own.hostname)
        if not is_own and (parts.scheme != "https" or is_loopback_url(url) or not _is_public(parts.netloc)):
            raise ValueError(f"the registry refers to {url}")
        return url


def _print_digest() -> None:
    origin, name, login, tag = json.load(sys.stdin, object_hook=lambda fields: SimpleNamespace(**fields))
    with closing(ImageRepository(origin, name, login)) as repository:
        sys.stdout.write(repository.resolve(tag))


if __name__ == "__main__":
    _print_digest()
