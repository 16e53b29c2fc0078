"""Finds out from DNS which customer owns a custom domain (``docs/reference/gateways.md``)."""

import re
import socket
from typing import NamedTuple

from ...rules import RESERVED_PREFIX, proof_of

_NO_RECORD = (socket.EAI_NONAME, socket.EAI_NODATA)


class NoAnswer(RuntimeError):
    """Raised when a DNS lookup fails, so that it is unknown whether the name exists."""


class DnsRecords(NamedTuple):
    """The CNAME chain and the A records of a host name, which a gateway looks up to verify a custom domain."""

    names: list[str]  # the name, and the targets of its CNAMEs in their order
    addresses: list[str]  # IPv4


class DomainProof(NamedTuple):
    """The result of checking a custom domain in DNS: which customer owns it, and if it points to the gateway."""

    customer: str  # the threebot id of its owner; empty if it names none
    leads_here: bool  # whether the name has an address of the gateway


def look_up(name: str) -> DnsRecords:
    """Resolve a name with the host's resolver. Both lists are empty if it has no address. This can take seconds."""
    try:
        canonical, aliases, addresses = socket.gethostbyname_ex(f"{name}.")
    except OSError as error:
        if isinstance(error, socket.gaierror) and error.errno in _NO_RECORD:
            return DnsRecords([], [])
        raise NoAnswer(f"DNS gives no answer for {name}") from error
    return DnsRecords([each.lower().removesuffix(".") for each in (*aliases, canonical)], addresses)


def find_proof(name: str, domain: str) -> DomainProof:
    """Return the customer named by the CNAME of ``name``, or else of ``_owner.name``. Raise `NoAnswer` if unsure."""
    own = look_up(name)
    if customer := _customer_in(own, domain):
        return DomainProof(customer, leads_here=True)
    owner = look_up(f"_owner.{name}")
    if customer := _customer_in(owner, domain):
        return DomainProof(customer, leads_here=not set(own.addresses).isdisjoint(owner.addresses))
    if not look_up(proof_of(1, domain)).addresses:  # then no CNAME to it can be seen
        raise NoAnswer(f"DNS has no address for *.{domain}, which the gateway's farmer has to repair")
    return DomainProof("", leads_here=False)


def find_foreign_ipv6(name: str, proof: str) -> list[str]:
    """Return the IPv6 addresses of a name that the gateway's own name ``proof`` does not have."""
    return sorted(ipv6_addresses(name) - ipv6_addresses(proof))


def ipv6_addresses(name: str) -> set[str]:
    """Return the AAAA records of a name."""
    try:
        return {str(each[4][0]) for each in socket.getaddrinfo(f"{name}.", None, socket.AF_INET6)}
    except OSError:
        return set()


def _customer_in(found: DnsRecords, domain: str) -> str:
    matches = (re.fullmatch(rf"{RESERVED_PREFIX}([1-9][0-9]*)\.{re.escape(domain)}", each) for each in found.names)
    return next((match[1] for match in matches if match), "")
