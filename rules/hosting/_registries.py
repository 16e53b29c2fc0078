"""The registries that nodes pull images from (``docs/reference/registration.md``, "Registries")."""

import re
from collections.abc import Iterable
from ipaddress import IPv6Address, ip_network

from ..reservation._formats import IMAGE_NAME, is_private, read_address

_HOST = r"(?a)(?:\[(?P<address>[0-9a-f:.]+)\]|(?P<name>[\w.-]+))(?::(?P<port>[0-9]{1,5}))?"
_ENDS_IN_NUMBER = r"(.*\.)?([0-9]+|0x[0-9a-f]*)"
_NEARBY = tuple(map(ip_network, ("0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "100.64.0.0/10", "::/127", "fe80::/10")))
"""Loopback, link-local and carrier-grade NAT ranges."""


def registry_of(image: str) -> str:
    """Return the registry of an image, with its port if it names one. A name without a registry means docker.io."""
    match = IMAGE_NAME.fullmatch(image.removeprefix("docker://"))
    return match["host"].removesuffix("/") if match and match["host"] else "docker.io"


def is_registry(text: str) -> bool:
    """Return whether a string is ``HOST`` or ``HOST:PORT``; an IPv6 address as host is in brackets."""
    return _parse_registry(text) is not None


def may_pull_from(registry: str, allowed: Iterable[str] = ()) -> bool:
    """Return whether a node pulls from a registry, which is ``HOST`` or ``HOST:PORT``. Names are not resolved.

    Loopback and private addresses, and ``localhost:PORT``, have to be ``allowed``; there, a host without a port stands
    for all its ports. ``localhost`` alone is no registry: it names the images that the farmer built.
    """
    parsed = _parse_registry(registry)
    if parsed is None:
        return False
    host, port = parsed
    if registry == "localhost" or not _is_local(host):
        return True
    return any(_parse_registry(entry) in ((host, 0), (host, port or 443)) for entry in allowed)


def _parse_registry(registry: str) -> tuple[str, int] | None:
    """Return the host in its usual spelling, and the port or 0."""
    match = re.fullmatch(_HOST, registry.lower())
    if match is None or (match["port"] and not 0 < int(match["port"]) <= 65535):
        return None
    port = int(match["port"] or 0)
    if match["name"]:
        return match["name"].removesuffix("."), port
    address = read_address(match["address"])
    if not isinstance(address, IPv6Address):
        return None
    return str(address.ipv4_mapped or address), port


def _is_local(host: str) -> bool:
    """Return whether a host can be the node itself, or is in a private network."""
    address = read_address(host)
    if address:
        return is_private(ip_network(address)) or any(address in network for network in _NEARBY)
    # Resolvers also read 127.1 and 0x7f000001 as addresses.
    return f".{host}".endswith(".localhost") or re.fullmatch(_ENDS_IN_NUMBER, host) is not None


def program_of(image: str) -> str:
    """Return the last part of an image's name, without its version: ``redis`` for ``docker.io/bitnami/redis:7``."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]
