"""Turns ``dns``, ``dns_search`` and ``dns_opt`` into a file of the service, which every node understands."""

from collections.abc import Iterable
from ipaddress import IPv4Address

from ....common.address import CONTAINER_RESOLVER
from ....common.words import brief
from ....rules import EmbeddedFile
from ....rules.hosting._data_layout import find_mountpoint
from ...placement._ranges import LOCAL_RANGES
from .._project import DOCKERS_RESOLVER, RESOLV_CONF, Service
from .._reader import ComposeReader

_DEFAULT = [f"nameserver {CONTAINER_RESOLVER}"]


def read_dns(reader: ComposeReader, service: Service, mountpoints: Iterable[str]) -> None:
    """Give a service the file, unless it would be the node's own. As under Docker, a mounted one wins."""
    addresses = _read_words(reader, service, "dns")
    closed = [address for address in addresses if not _is_in_reach(address)]
    servers = [CONTAINER_RESOLVER if address in closed else address for address in addresses]
    lines = [f"nameserver {address}" for address in dict.fromkeys(servers)] or [*_DEFAULT]
    for name, key in (("search", "dns_search"), ("options", "dns_opt")):
        if words := _read_words(reader, service, key):
            lines.append(" ".join([name, *words]))
    if find_mountpoint(mountpoints, RESOLV_CONF):
        return
    if closed:
        reason = "apps reach only public IPv4 addresses, so the name server of the node stands in"
        reader.note(service.part.get("dns"), f"{brief(', '.join(closed))} is left out: {reason}")
    if lines != _DEFAULT:
        service.files[RESOLV_CONF] = EmbeddedFile("".join(f"{line}\n" for line in lines).encode())


def _read_words(reader: ComposeReader, service: Service, key: str) -> list[str]:
    """Return the values of a key. A dot stands for no search domain."""
    words = list[str]()
    part = service.part.get(key)
    with reader.at(part):
        for item in part.items():
            words += reader.text(item).split()
    return [word for word in dict.fromkeys(words) if word != "."]


def _is_in_reach(text: str) -> bool:
    """Return whether a container can ask an address. On loopback, it asks itself."""
    try:
        address = IPv4Address(text)
    except ValueError:
        return False
    return text != DOCKERS_RESOLVER and not any(address in network for network in LOCAL_RANGES)
