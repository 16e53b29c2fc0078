"""What the agent knows of the network namespace of a customer network."""

import re
import threading
from dataclasses import dataclass, field
from typing import IO, NamedTuple

from ..system._process import short_hash
from ..system._workload import LocalWorkload
from ._addresses import EgressAddresses
from ._lan import HOST_VETH_PREFIX

# Interface names inside a namespace.
BRIDGE = "bridge"
EGRESS = "out"


class Counters(NamedTuple):
    """The bytes that a network has exchanged with the internet, and through its tunnel."""

    sent: int = 0
    received: int = 0
    tunnel_sent: int = 0
    tunnel_received: int = 0


@dataclass(slots=True)
class Namespace:
    """The network namespace of one customer network."""

    name: str
    net_dev: IO[str]  # /proc/net/dev, opened inside the namespace
    owner: LocalWorkload  # the network of the newest reservation that configured it
    gateway_cidr: str = ""  # the node's address on the bridge, such as 10.20.1.1/24
    cidr: str = ""  # of the whole network, on all nodes; empty until the setup is complete
    egress: str = ""  # its source address on the host; empty once it is deleted
    addresses: EgressAddresses | None = None  # that its egress veth was set up with
    tunnel_port: int = 0  # the UDP port that WireGuard has got on the host
    members: dict[str, LocalWorkload] = field(default_factory=dict)  # the last container that had each address
    _lock: threading.Lock = field(default_factory=threading.Lock)  # threads share the file offset of `net_dev`

    @property
    def reservation_id(self) -> int:
        return self.owner.reservation_id

    @property
    def path(self) -> str:
        return path_of_netns(self.name)

    @property
    def gateway(self) -> str:
        """The node's address on the bridge, without the prefix length."""
        return self.gateway_cidr.partition("/")[0]

    @property
    def wireguard_interface(self) -> str:
        return f"w{short_hash(self.name)}"

    @property
    def host_veth(self) -> str:
        return f"{HOST_VETH_PREFIX}{short_hash(self.name)}"

    def interfaces(self) -> set[str]:
        """Return the names of the interfaces. Reading /proc is much faster than running `ip link`."""
        return interfaces_in(self._read_net_dev())

    def read_counters(self) -> Counters:
        net_dev = self._read_net_dev()
        return Counters(*_count_bytes(net_dev, EGRESS), *_count_bytes(net_dev, self.wireguard_interface))

    def _read_net_dev(self) -> str:
        with self._lock:
            if self.net_dev.closed:
                return ""
            self.net_dev.seek(0)
            return self.net_dev.read()

    def close(self) -> None:
        with self._lock:
            self.net_dev.close()
            self.egress = ""


def interfaces_in(net_dev: str) -> set[str]:
    return set(re.findall(r"(?m)^ *([^\s:|]+):", net_dev))


def path_of_netns(name: str) -> str:
    return f"/run/netns/{name}"


def _count_bytes(net_dev: str, interface: str) -> tuple[int, int]:
    """Return the bytes that an interface has sent and received."""
    found = re.search(rf"(?m)^ *{interface}:(.*)", net_dev)
    if found is None:
        return 0, 0
    columns = found[1].split()
    return int(columns[8]), int(columns[0])
