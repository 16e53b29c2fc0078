"""Who is in which shared network, and under which names. A network exists while it has members.

That is in a file, so that names are there before any app starts, and stay with whoever had them first.
"""

from ipaddress import ip_network
from pathlib import Path
from typing import NamedTuple

import msgspec

from ...common.private_files import replace_private_file
from ..system._workload import LocalWorkload
from ._namespace import Namespace

_FILE = "shared-networks.json"


class SharedNetworkMember(msgspec.Struct, frozen=True):
    """The record of a container that has joined networks shared between the apps of one customer.

    It is stored as JSON: do not rename its fields.
    """

    customer: str
    reservation_id: int
    netns_name: str
    cidr: str  # of its app's own network
    address: str
    veth: str
    networks: tuple[str, ...]  # none while it is stopped


class _MemberName(NamedTuple):
    """A host name that a container has in a shared network."""

    container: str
    network: str
    name: str


class _MembersFile(msgspec.Struct, frozen=True):
    """The content of the file that lists the containers and host names in the networks that apps share."""

    members: dict[str, SharedNetworkMember] = {}  # by the name of their container
    names: list[_MemberName] = []  # the oldest first


def read_neighbours(container: LocalWorkload) -> dict[str, str]:
    """Return the address of each name in the shared networks of a container. Its own app wins, and then the oldest."""
    if not container.options.shared_networks:
        return {}
    content = _load(container.folder.parent.parent)
    own: dict[str, str] = {}
    others: dict[str, str] = {}
    for holder, network, name in content.names:
        member = content.members[holder]
        if member.customer == container.customer and network in container.options.shared_networks:
            found = own if member.reservation_id == container.reservation_id else others
            found.setdefault(name, member.address)
    return others | own


class SharedNetworkMembers:
    """Records which containers are in the networks that a customer's apps share, and under which host names.

    The containers in the networks that a customer's apps share. Call it from one thread at a time.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._content = _load(folder)

    def __contains__(self, container: LocalWorkload) -> bool:
        return container.name in self._content.members

    def list_by_customer(self, customer: str) -> list[SharedNetworkMember]:
        return [member for member in self._content.members.values() if member.customer == customer]

    def check(self, container: LocalWorkload, netns: Namespace) -> None:
        """Raise `RuntimeError` if the addresses of a container's app cannot be told from those of another member."""
        if not container.options.shared_networks:
            return
        for name, other in self._content.members.items():
            is_other = name != container.name and other.netns_name != netns.name
            is_neighbour = is_other and other.customer == container.customer
            if is_neighbour and ip_network(other.cidr).overlaps(ip_network(netns.cidr)):
                raise RuntimeError(
                    f"it cannot join a shared network, as its range {netns.cidr} overlaps with that of reservation "
                    f"{other.reservation_id}; order one of them again with another range"
                )

    def join(self, container: LocalWorkload, netns: Namespace) -> None:
        """Put a container into its networks, and take it out of others. It keeps its earlier names."""
        member = SharedNetworkMember(
            customer=container.customer,
            reservation_id=container.reservation_id,
            netns_name=netns.name,
            cidr=netns.cidr,
            address=container.spec["network_connection"][0]["ipaddress"],
            veth=container.veth(0),
            networks=tuple(container.options.shared_networks),
        )
        names = dict.fromkeys([*self._content.names, *_list_names(container)])
        self._save({**self._content.members, container.name: member}, list(names))

    def cut_off(self, container: LocalWorkload) -> None:
        """Take a container out of all networks. It keeps its names, so that no client turns to another database."""
        if member := self._content.members.get(container.name):
            members = {**self._content.members, container.name: msgspec.structs.replace(member, networks=())}
            self._save(members, self._content.names)

    def release_names(self, container: LocalWorkload, *, is_gone: bool = False) -> None:
        """Pass on the names that this version of a container does not have, or all of them."""
        kept = [] if is_gone else _list_names(container)
        names = [each for each in self._content.names if each.container != container.name or each in kept]
        self._save(self._content.members, names)

    def _save(self, members: dict[str, SharedNetworkMember], names: list[_MemberName]) -> None:
        content = _MembersFile({each.container: members[each.container] for each in names}, names)
        if content != self._content:
            replace_private_file(self._folder / _FILE, msgspec.json.encode(content))
            self._content = content


def _list_names(container: LocalWorkload) -> list[_MemberName]:
    networks = container.options.shared_networks
    return [_MemberName(container.name, network, name.lower()) for network, names in networks.items() for name in names]


def _load(folder: Path) -> _MembersFile:
    try:
        return msgspec.json.decode((folder / _FILE).read_bytes(), type=_MembersFile)
    except FileNotFoundError:
        return _MembersFile()
