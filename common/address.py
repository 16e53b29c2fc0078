"""Addresses of servers, as ``tcp://127.0.0.1:8901``."""

import ipaddress
import os
import re
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Literal, cast
from urllib.parse import unquote

from ..errors import InputError
from .words import brief, shown

Scheme = Literal["tcp", "tls", "unix", "http", "https"]

HTTP = ("http", "https")
ENCRYPTED = ("tls", "https")
DEFAULT_PORT = 8901
"""The port of addresses without one, as in the original system."""
CONTAINER_RESOLVER = "169.254.0.1"
"""The name server of every container. Its node leads the queries to one of the machine's."""
_MAX_PATH_LENGTH = 107  # bytes in the path of a Unix socket on Linux

_EXAMPLES = "tcp://127.0.0.1:8901, tcp://[::1]:8901, tls://grid.example:8901 or unix:///run/workloadmanager.sock"
_HTTP_EXAMPLES = "127.0.0.1:8900, http://[::1]:8900 or https://grid.example:8900"
_HTTP_URL = re.compile(r"(?:(?P<scheme>https?)://)?(?P<rest>[^@/]+:[0-9]+)/?", re.IGNORECASE)
_DASHBOARD = re.compile(r"http(?P<tls>s?)://(?P<host>[^/?#]+?)(:[0-9]+)?([/?#].*)?", re.IGNORECASE)
_URL = re.compile(r"(?P<scheme>tcp|tls|unix)://(?:(?P<user>[^@/]*)@)?(?P<rest>.*)", re.DOTALL | re.IGNORECASE)
_HOST_AND_PORT = re.compile(r"(?:\[(?P<literal>[^\[\]]*)\]|(?P<name>[^\[\]:/]*))(?::(?P<port>[0-9]{1,5}))?/?")
_NAME = re.compile(
    r"(?=.{1,253}\Z)[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*\.?"
)


@dataclass(frozen=True, slots=True)
class Address:
    """The address of a server, such as ``tcp://127.0.0.1:8901``. ``str()`` returns its text without the secret."""

    scheme: Scheme  # ``tcp``, ``tls`` or ``unix``; ``http`` or ``https`` for HTTP
    host: str = ""  # the name or the IP address, without brackets; empty for a Unix socket
    port: int = 0  # the port; 0 for any free one, and for a Unix socket
    path: str = ""  # the path of a Unix socket; over HTTP the only path that is served, as ``/metrics``; else empty
    role: str = ""  # the role before the secret; can be empty
    secret: str = field(default="", repr=False)  # the text before the ``@``; never in ``repr`` or ``str``

    def __str__(self) -> str:
        """Return the address for a client, without role and secret."""
        if self.scheme == "unix":
            return f"unix://{self.path}"
        host = f"[{self.host.replace('%', '%25')}]" if ":" in self.host else self.host
        return f"{self.scheme}://{host}:{self.port}{self.path}"

    @property
    def is_local(self) -> bool:
        """Whether only this machine can reach it: a Unix socket, or a loopback address."""
        return self.scheme == "unix" or is_loopback(self.host)


def parse_address(text: str, *, path: str = "") -> Address:
    """Parse ``tcp://host:port``, ``tls://host:port`` or ``unix:///path``. Errors name ``path``, and never the secret.

    A host is a name, an IPv4 address, or an IPv6 address in brackets. The default port is 8901. Before the host can be
    ``secret@`` or ``role:secret@``, in percent-encoding.
    """
    found = _parts(_URL, text, "address", _EXAMPLES, path)
    scheme = cast("Scheme", found["scheme"].lower())
    rest = found["rest"]
    role, colon, secret = (found["user"] or "").partition(":")
    role, secret = (unquote(role), unquote(secret)) if colon else ("", unquote(role))
    if scheme == "unix":
        if not rest.startswith("/") or rest.endswith("/") or "\0" in rest:
            raise InputError(f"{_shown(rest)} is not the path of a socket: write unix:///run/wm.sock", path=path)
        if len(os.fsencode(rest)) > _MAX_PATH_LENGTH:
            message = f"the path of a socket has at most {_MAX_PATH_LENGTH} bytes; choose one closer to the root"
            raise InputError(message, path=path)
        return Address(scheme, path=rest, role=role, secret=secret)
    return Address(scheme, *_host_and_port(rest, path), role=role, secret=secret)


def server_beside(text: str) -> str:
    """Return ``tls://HOST`` for ``https://HOST/…``, a page of a dashboard. Other addresses stay as they are.

    Commands use the default port of the same host, and ``tcp://`` if the page is not encrypted.
    """
    found = _DASHBOARD.fullmatch(text.strip())
    return f"{'tls' if found['tls'] else 'tcp'}://{found['host']}:{DEFAULT_PORT}" if found else text


def parse_http_address(text: str, *, path: str = "") -> Address:
    """Parse an address for HTTP: ``host:port``, ``http://host:port`` or ``https://host:port``."""
    found = _parts(_HTTP_URL, text, "address for HTTP", _HTTP_EXAMPLES, path)
    return Address(cast("Scheme", (found["scheme"] or "http").lower()), *_host_and_port(found["rest"], path))


@lru_cache(256)
def is_loopback(host: str) -> bool:
    """Return whether an IP address is a loopback address; False for names, which are not looked up."""
    try:
        address = ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return False
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return (mapped or address).is_loopback


def _parts(form: re.Pattern[str], text: object, what: str, examples: str, path: str) -> re.Match[str]:
    """Split an address into its parts, or refuse it with examples."""
    if not isinstance(text, str):
        raise InputError(f"give an address as a string such as {examples}, not {shown(text)}", path=path)
    found = form.fullmatch(text)
    if found is None:
        raise InputError(f"{_shown(text)} is not an {what}: write {examples}", path=path)
    return found


def _host_and_port(rest: str, path: str) -> tuple[str, int]:
    found = _HOST_AND_PORT.fullmatch(rest)
    if found is None:
        raise InputError(f"{_shown(rest)} is not a host with a port: write {_EXAMPLES}", path=path)
    port = int(found["port"] or DEFAULT_PORT)
    if port > 65535:
        raise InputError(f"the port {port} is above 65535", path=path)
    name = found["name"]
    if name is None:
        literal = unquote(found["literal"])
        try:
            return str(ipaddress.IPv6Address(literal)), port
        except ValueError as error:
            raise InputError(f"{_shown(literal)} is not an IPv6 address", path=path) from error
    if not name:
        raise InputError("the address has no host: write 0.0.0.0 for all of IPv4, or [::] for all of IPv6", path=path)
    if not _NAME.fullmatch(name):
        raise InputError(f"{_shown(name)} is not a host name", path=path)
    return name, port


def _shown(text: str) -> str:
    """Quote an address for an error, without the secret that can be before an ``@``."""
    before, at, behind = text.rpartition("@")
    return f"'{brief(f'…@{behind}' if at and before else text)}'"
