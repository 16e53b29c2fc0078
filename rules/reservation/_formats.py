"""Parses and validates strings as nodes do: addresses, CIDR ranges, keys, paths, images, global workload ids."""

import posixpath
import re
from collections.abc import Iterator
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import NamedTuple

import msgspec

from ...common.request_limits import MAX_TEXT_LENGTH
from ...common.words import brief
from ...errors import InputError, Problem
from ...models.documents import Container
from ...schema import NOT_SET

type Address = IPv4Address | IPv6Address
type Cidr = IPv4Network | IPv6Network

_PRIVATE = tuple(map(ip_network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7")))
_HOST_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9.])?")
_MAX_HOST_LENGTH = 253
_WIREGUARD_KEY = re.compile(r"[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=")
_CACHE_SIZE = 4096  # parsing addresses and ranges takes a third of validation, and most of them repeat


@lru_cache(_CACHE_SIZE)
def read_address(text: str) -> Address | None:
    """Read an address; None for anything else. Nodes do not support zones, as in ``fe80::1%eth0``."""
    try:
        return None if "%" in text else ip_address(text)
    except ValueError:
        return None


@lru_cache(_CACHE_SIZE)
def read_cidr(text: str) -> Cidr | None:
    """Parse a CIDR range such as ``10.10.1.0/24``; None without a prefix length, which nodes refuse.

    Bits after the prefix are dropped, as a node does.
    """
    _, _, prefix_length = text.partition("/")
    return ip_network(text, strict=False) if prefix_length.isdigit() else None


def is_inside(subnet: Cidr, network: Cidr) -> bool:
    """Return whether a subnet is inside a network."""
    return subnet.prefixlen >= network.prefixlen and subnet.network_address in network


@lru_cache(_CACHE_SIZE)
def is_private(network: Cidr) -> bool:
    """Return whether a whole network is private (IPv4) or unique-local (IPv6)."""
    return any(is_inside(network, private) for private in _PRIVATE)


def describe_number(number: int) -> str:
    """Describe a wrong number: ``is 5``, or ``is not set``."""
    return "is not set" if number == NOT_SET else f"is {number}"


def is_port(number: int) -> bool:
    """Return whether a number is a port, 1 to 65535."""
    return 1 <= number <= 65535


def make_port_problem(number: int, path: str) -> Problem:
    """Return the validation error for a number that is not a port."""
    return Problem(f"{describe_number(number)}; a port is 1 to 65535", path)


def is_endpoint(text: str) -> bool:
    """Return whether a string is ``host:port``; an IPv6 address as host is in brackets."""
    host, _, port = text.rpartition(":")
    if len(host) > _MAX_HOST_LENGTH or not re.fullmatch("[0-9]{1,5}", port) or not is_port(int(port)):
        return False
    if host.startswith("[") and host.endswith("]"):
        return isinstance(read_address(host[1:-1]), IPv6Address)
    if host.replace(".", "").isdigit():
        return read_address(host) is not None
    return _HOST_NAME.fullmatch(host) is not None


def is_wireguard_key(text: str) -> bool:
    """Return whether a string is a key as WireGuard writes it: base64 of 32 bytes."""
    return _WIREGUARD_KEY.fullmatch(text) is not None


def read_path(text: str) -> str | None:
    """Return the normalized form of an absolute path below ``/``; None for anything else."""
    if not text.startswith("/") or "\0" in text:
        return None
    path = posixpath.normpath(f"/{text.lstrip('/')}")
    return None if path == "/" else path


_MAX_ID = 2**63 - 1  # the highest id that the store can keep
_NUMBER = r"[1-9][0-9]{0,18}"  # no sign, space or leading zero, so that each workload has one spelling
_GLOBAL = re.compile(rf"({_NUMBER})-({_NUMBER})")
_LOCAL = re.compile(rf"-({_NUMBER})")


class Gwid(NamedTuple):
    """A global workload id, such as ``7-2``: the id of a reservation, and that of a workload in it."""

    reservation_id: int
    workload_id: int


def format_gwid(reservation_id: int, workload_id: int) -> str:
    """Return the global workload id of a workload, as ``12-3``."""
    return f"{reservation_id}-{workload_id}"


def read_gwid(text: str) -> Gwid | None:
    """Read a global workload id; None for any other string."""
    match = _GLOBAL.fullmatch(text)
    if match is None:
        return None
    gwid = Gwid(int(match[1]), int(match[2]))
    return gwid if max(gwid) <= _MAX_ID else None


def parse_gwid(text: str, *, path: str = "gwid") -> Gwid:
    """Read a global workload id that came in the field ``path``; anything else is an `InputError`."""
    gwid = read_gwid(text)
    if gwid is None:
        message = f"{brief(text, 40)!r} is not a global workload id, which is <reservation id>-<workload id> as in 12-3"
        raise InputError(message, path=path)
    return gwid


def read_local_id(text: str) -> int | None:
    """Return the workload that ``-<workload id>`` names in its own reservation; None for any other string."""
    match = _LOCAL.fullmatch(text)
    return int(match[1]) if match else None


_PRIVATE_KEY = "PRIVATE KEY-----"
_SSH_KEY = re.compile(r"(?!.*\n)(.* )?(ssh|ecdsa|sk)-\S+ [A-Za-z0-9+/=]+( .*)?|github:[A-Za-z0-9-]+")
_NAME = r"[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*"
IMAGE_NAME = re.compile(
    r"(?P<host>(?:localhost|\[[0-9a-fA-F:]+\]|[\w-]+(?:\.[\w-]+)+|[\w.-]+(?=:[0-9]+/))(?::[0-9]+)?/)?"
    rf"(?P<path>{_NAME}(?:/{_NAME})*)(?P<version>(?::\w[\w.-]{{0,127}})?(?:@\w+:[0-9a-fA-F]{{32,}})?)",
    re.ASCII,
)
"""An OCI image, as podman and docker take it: a registry, a path there, and a tag or a digest."""

FLIST_ADDRESS = re.compile(r"https?://(?!hub\.docker\.com/)[^\s/]+/\S+")
"""The URL of a flist. Pages of Docker Hub are excluded, as people mistake them for images."""

_ADDRESSES = {
    "flist": (
        re.compile(rf"docker://(?a:{IMAGE_NAME.pattern})|{FLIST_ADDRESS.pattern}"),
        "neither an image, such as docker://docker.io/library/nginx:1.27, nor the https address of a flist",
    ),
    "hub_url": (
        re.compile(r"(zdb|ardb|redis|https?)://[^\s/@]+(/\S*)?"),
        "not an address such as zdb://hub.grid.tf:9900",
    ),
}
_PASSWORD = re.compile(r"\w+://[^\s/][^\s/:]*:[^\s/]*@(?!sha\d+:)|https?://[^\s/]+@")


def check_image(container: Container, path: str) -> Iterator[Problem]:
    """Check that nodes can use the addresses of an image, and that there is no password in them."""
    for field, (pattern, complaint) in _ADDRESSES.items():
        address = getattr(container, field)
        if len(address) > MAX_TEXT_LENGTH:  # the patterns are dear for long texts
            yield Problem(f"has {len(address)} characters; the most is {MAX_TEXT_LENGTH}", f"{path}.{field}")
        elif _PASSWORD.match(address):
            yield Problem("has a password, which others could read; use an address without it", f"{path}.{field}")
        elif address and not pattern.fullmatch(address):
            yield Problem(f"is {complaint}", f"{path}.{field}")


def check_ssh_keys(keys: list[str], path: str) -> Iterator[Problem]:
    """Check that each string is a public key, or ``github:NAME``."""
    for position, key in enumerate(keys):
        if _PRIVATE_KEY not in key and not _SSH_KEY.fullmatch(key.strip()):
            message = "is not a public SSH key, such as 'ssh-ed25519 AAAA… alice@laptop', and not github:<name>"
            yield Problem(message, f"{path}[{position}]")


_HEX = re.compile("[0-9a-fA-F]+")
_MIN_SEALED_LENGTH = 96  # the hex digits that sealing adds to a string


def is_open_secret(field: str, text: str, *, takes_filler: bool = True) -> bool:
    """Return whether a secret field is neither empty nor sealed, so that others could read it.

    Clients fill unused secrets with hex such as ``00`` or ``abab``. With ``takes_filler``, strings of at most two
    different digits pass, except as a password.
    """
    if len(text) % 2 or not _HEX.fullmatch(text):
        return bool(text)
    is_filler = takes_filler and field != "password" and len(set(text)) <= 2
    return len(text) < _MIN_SEALED_LENGTH and not is_filler


def check_private_keys(part: object, path: str) -> Iterator[Problem]:
    """Find private keys in the strings of a document, at any depth."""
    if isinstance(part, str) and _PRIVATE_KEY in part:
        yield Problem("has a private key, which others could read; use the public key, or seal it as a secret", path)
    elif isinstance(part, dict):
        for name, value in part.items():
            yield from check_private_keys(value, f"{path}.{brief(name)}")
    elif isinstance(part, list):
        for position, value in enumerate(part):
            yield from check_private_keys(value, f"{path}[{position}]")
    elif isinstance(part, msgspec.Struct):
        yield from check_private_keys(msgspec.structs.asdict(part), path)
