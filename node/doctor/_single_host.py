"""The checks of a machine that is to be a whole grid. They need none of the programs that a node runs."""

import os
from collections.abc import Iterable, Iterator
from ipaddress import ip_address, ip_network
from pathlib import Path
from secrets import token_hex
from shutil import disk_usage

from ...common.address import DEFAULT_PORT, is_loopback
from ...host import Check, CheckState
from ..gateway._caddy import is_own_address, port_problem
from ..gateway._dns import NoAnswer, ipv6_addresses, look_up
from ..network._resolvers import choose_resolver, find_silent, list_candidates
from ..ssh import check_port
from ..system._loop_disks import GIB
from ._space import nearest_existing

MIN_MEMORY = 1.5  # GiB that the kernel reports; a machine that is sold with 2 GiB has a little less than that
MIN_DISK = 15  # GiB, for images and one built service with a volume and backups

_CLOUDFLARE = ("104.16.0.0/13", "104.24.0.0/14", "162.158.0.0/15", "172.64.0.0/13", "188.114.96.0/20")
"""The ranges in which Cloudflare's proxy answers for its customers' names."""


def find_public_address(name: str) -> str:
    """Return the first IPv4 address of a name in DNS, or an empty string."""
    try:
        addresses = look_up(name).addresses
    except NoAnswer:
        return ""
    return next((each for each in addresses if not is_loopback(each)), "")


def check_records(names: Iterable[str], public_address: str) -> Iterator[Check]:
    """Yield a failed check for each name, such as ``*.grid.example``, that does not lead to this machine alone."""
    for record in names:
        name = record.replace("*", f"check-{token_hex(4)}")
        target = public_address or "the public address of this machine"
        try:
            addresses = _ask_name_server(name)
        except NoAnswer:
            yield _failure("dns", f"DNS gives no answer for {record}", "check /etc/resolv.conf and the name servers")
            continue
        if any(ip_address(address) in ip_network(cidr) for address in addresses for cidr in _CLOUDFLARE):
            sentence = f"{record} is behind Cloudflare's proxy, which does not pass port {DEFAULT_PORT} on"
            yield _failure("dns", sentence, 'set its proxy status at Cloudflare to "DNS only"')
            continue
        others = [each for each in addresses if each != public_address and not is_own_address(each)]
        if not addresses:
            yield _failure("dns", f"{record} has no address in DNS", f"add an A record for {record} with {target}")
        elif others:
            advice = f"change its A record to {target}; if {others[0]} is forwarded here, add --address {others[0]}"
            yield _failure("dns", f"{record} leads to {others[0]}, and not to this machine", advice)
        for address in sorted(ipv6_addresses(name)):  # certificate authorities try these first
            if not is_own_address(address) and not ip_address(address).is_link_local:
                sentence = f"{record} also leads to {address}, which is not this machine"
                yield _failure("dns", sentence, f"remove the AAAA record of {record}, or correct it")


def _ask_name_server(name: str) -> list[str]:
    """Return the A records that others get. systemd-resolved answers for the machine's own name from /etc/hosts."""
    from dns import exception, resolver  # only a server has this library

    resolvers = list_candidates()
    address = choose_resolver(resolvers, find_silent(resolvers))
    try:
        return [record.to_text() for record in resolver.resolve_at(address, f"{name}.", "A")]
    except resolver.NXDOMAIN, resolver.NoAnswer:
        return []
    except exception.DNSException:  # the machine may have another way to ask, such as DNS over TLS
        return look_up(name).addresses


def check_free_ports(address: str, ports: Iterable[int]) -> Iterator[Check]:
    """Yield a failed check for each TCP port that is in use."""
    for port in ports:
        if problem := port_problem(address, port):
            yield _failure("ports", problem, f"stop that program; ss -ltnp 'sport = {port}' shows its name")


def check_ssh_port(port: int) -> Iterator[Check]:
    """Yield a failed check if the node cannot have its SSH port, through which the owner sends her code."""
    if port and (check := check_port(port)).state is not CheckState.ok:
        yield _failure(check.name, check.sentence, "name a free port with --ssh-port PORT")


def check_size(node_folder: Path) -> Iterator[Check]:
    """Yield a failed check if the memory or the disk is too small for the grid and a first app."""
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / GIB
    if memory < MIN_MEMORY:
        yield _failure("memory", f"it has only {memory:.1f} GiB of memory", "use a machine with 2 GiB or more")
    free = disk_usage(nearest_existing(node_folder)).free // GIB
    if free < MIN_DISK:
        sentence = f"only {free} GiB of disk are free for {node_folder}, and {MIN_DISK} GiB are needed"
        yield _failure("space", sentence, "free some space, or name a folder on a larger disk with --data-dir")


def _failure(name: str, sentence: str, advice: str) -> Check:
    return Check(name, CheckState.wrong, sentence, advice)
