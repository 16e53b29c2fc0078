"""Who has which port of this machine. That is in a file, so the order of starts after a reboot does not decide it."""

from collections.abc import Iterable, Mapping
from pathlib import Path
from shutil import which

import msgspec

from ...common.private_files import replace_private_file
from .._options import MachineOptions
from ..firewalls._listeners import find_listeners
from ..system._workload import LocalWorkload
from ._firewall import Firewall
from ._forwarding import ForwardTarget, Port
from ._namespace import Namespace
from ._networks import NetworkManager

_FILE = "ports.json"


class _Holder(msgspec.Struct, frozen=True):
    """The record of which node ports one container holds. It is stored as JSON: do not rename its fields."""

    customer: str
    reservation_id: int
    netns_name: str
    address: str
    ports: Mapping[str, int]
    kept: frozenset[str] = frozenset()  # the closed ones that a rollback would need


def read_open_ports(folder: Path) -> list[Port]:
    """Return the ports that the node in a folder has opened for apps."""
    return sorted(_list_targets(_load(folder).values()))


class OpenPorts:
    """Assigns the node's ports to containers, and forwards them. Call it from one thread at a time."""

    def __init__(self, options: MachineOptions, firewall: Firewall, networks: NetworkManager) -> None:
        self._options = options
        self._firewall = firewall
        self._networks = networks
        self._owner = str(options.owner_id)
        self._holders = _load(options.folder)
        firewall.set_open_ports(_list_targets(self._select_own(self._holders)))

    def explain_refusal(self, container: LocalWorkload) -> str:
        """Return why a container may have no ports at all, or an empty string."""
        is_refused = container.options.ports and container.customer != self._owner
        return "only the owner of its node can open ports" if is_refused else ""

    def check(self, container: LocalWorkload) -> None:
        """Raise `RuntimeError` unless a container can have its ports. The services of an app can hand theirs on."""
        if refusal := self.explain_refusal(container):
            raise RuntimeError(refusal)
        holders = self._select_own(self._holders)
        held = {port: each.reservation_id for each in holders for port in (*each.ports, *each.kept)}
        new = [port for port in container.options.ports if held.get(port) != container.reservation_id]
        if not new:
            return
        if not which("conntrack"):
            raise RuntimeError("its node needs conntrack to open ports; run this there: sudo apt-get install conntrack")
        others = self._describe_listeners()
        for port, reservation_id in held.items():
            others[Port.parse(port)] = f"reservation {reservation_id}"
        for port in new:
            if other := others.get(Port.parse(port)):
                raise RuntimeError(f"the port {port} of its node is taken by {other}; choose another port")

    def open(self, container: LocalWorkload, netns: Namespace | None, *, can_go_back: bool) -> None:
        """Give a container its checked ports, and close its others. Without ``netns``, it gets none."""
        earlier = self._holders.get(container.name)
        holder = msgspec.structs.replace(earlier, ports={}, kept=frozenset()) if earlier else None
        if netns:
            address = container.spec["network_connection"][0]["ipaddress"]
            holder = _Holder(container.customer, container.reservation_id, netns.name, address, container.options.ports)
        if holder and earlier and can_go_back:
            holder = msgspec.structs.replace(holder, kept=earlier.kept.union(earlier.ports).difference(holder.ports))
        if holder and holder != earlier:
            others = {name: each for name, each in self._holders.items() if name != container.name}
            self._save({**others, container.name: holder})

    def settle(self, container: LocalWorkload) -> None:
        """Free the ports that were kept for a rollback."""
        if holder := self._holders.get(container.name):
            self._save({**self._holders, container.name: msgspec.structs.replace(holder, kept=frozenset())})

    def _save(self, holders: Mapping[str, _Holder]) -> None:
        holders = {name: holder for name, holder in holders.items() if holder.ports or holder.kept}
        self._firewall.set_open_ports(_list_targets(self._select_own(holders)))
        if holders != self._holders:
            replace_private_file(self._options.folder / _FILE, msgspec.json.encode(holders))
            self._holders = holders

    def _select_own(self, holders: Mapping[str, _Holder]) -> list[_Holder]:
        """Leave out the containers of an earlier owner."""
        return [holder for holder in holders.values() if holder.customer == self._owner]

    def _describe_listeners(self) -> dict[Port, str]:
        """Return who has each port of the machine itself."""
        found = {}
        for port, program in find_listeners(with_names=True).items():
            found[port] = f"the program {program}" if program else "a service of its kernel"
        for netns in self._networks.list_all():
            found[Port("udp", netns.tunnel_port)] = f"the tunnel of reservation {netns.reservation_id}"
        found[Port("tcp", self._options.ssh_port)] = "the node's own SSH (--ssh-port)"
        return found


def _load(folder: Path) -> dict[str, _Holder]:
    try:
        return msgspec.json.decode((folder / _FILE).read_bytes(), type=dict[str, _Holder])
    except FileNotFoundError:
        return {}


def _list_targets(holders: Iterable[_Holder]) -> dict[Port, ForwardTarget]:
    """Return where each port leads. While a service hands one to another, the later one has it."""
    return {
        Port.parse(port): ForwardTarget(holder.netns_name, holder.address, inner)
        for holder in holders
        for port, inner in holder.ports.items()
    }
