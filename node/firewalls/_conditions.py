"""A packet and a rule, in whichever language that is written, and how much of such traffic the rule matches."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum
from fnmatch import fnmatchcase
from ipaddress import ip_address, ip_network
from typing import Literal, NamedTuple

from ..network._lan import HOST_VETH_PREFIX

Field = Literal[
    "incoming", "outgoing", "protocol", "port", "state", "version", "flags", "source_port", "destination", "route_type"
]

TAG = "workloadmanager: "
"""The beginning of the comment of each rule that the node adds."""
REFUSALS = ("drop", "reject")

_DETAILS: tuple[Field, ...] = ("version", "flags", "source_port", "destination", "route_type")
"""An opening also accepts packets that differ from its example in these fields."""
_CLIENT_PORT = 50_000


class MatchExtent(IntEnum):
    """How much of a kind of traffic a firewall condition matches: none, few, unknown, most or all.

    How much of some traffic a condition matches. Several conditions match the least of their shares.
    """

    NONE = 0
    FEW = 1  # not an ordinary visitor, but one who is on a list or floods the machine
    UNKNOWN = 2
    MOST = 3
    ALL = 4

    def negate_if(self, is_negated: bool) -> MatchExtent:  # noqa: FBT001 - its name says what the argument is
        return MatchExtent(MatchExtent.ALL - self) if is_negated else self


_SHARES_OF_SOURCES = {"": MatchExtent.ALL, "listed": MatchExtent.FEW, "unlisted": MatchExtent.MOST}


class Packet(NamedTuple):
    """An example packet of some traffic that the node needs, to test a firewall's rules with."""

    label: str  # for people, and in the comment of its rule
    version: int  # of IP
    incoming: str  # an interface; empty if it is from the machine itself
    outgoing: str = ""  # empty if it is for the machine itself
    protocol: str = "tcp"
    port: int = 0  # of the node; 0 for the traffic of containers
    state: str = "new"
    address: str = ""  # of the machine, if the node has the port at only this one
    destinations: Sequence[str] = ()  # the addresses of the machine at which visitors can arrive
    source_port: int = _CLIENT_PORT
    last_port: int = 0  # if it stands for a range that begins at ``port``

    @classmethod
    def to_port(cls, version: int, uplink: str, protocol: str, port: int, address: str = "") -> Packet:
        label = f"{protocol.upper()} {port}"
        if address:
            label += f" at {address}"
        return cls(label, version, uplink, protocol=protocol, port=port, address=address)

    def extend_to(self, last_port: int) -> Packet:
        """Return the example of a range that begins at its port."""
        if last_port == self.port:
            return self
        return self._replace(label=f"{self.label}-{last_port}", last_port=last_port)

    def format_ports(self, separator: str = "-") -> str:
        return f"{self.port}{separator}{self.last_port}" if self.last_port else str(self.port)

    def build_reply(self) -> Packet:
        """Return what the machine answers to a packet for one of its ports."""
        return Packet(
            self.label,
            self.version,
            incoming="",
            outgoing=self.incoming,
            protocol=self.protocol,
            port=self.source_port,
            state="established",
            source_port=self.port,
        )

    @property
    def hook(self) -> str:
        if not self.incoming:
            return "output"
        return "forward" if self.outgoing else "input"

    @property
    def key_field(self) -> Field:
        """The field that tells it from the traffic of other programs."""
        if self.port:
            return "port"
        return "incoming" if self.incoming.startswith(HOST_VETH_PREFIX) else "outgoing"

    @property
    def flags(self) -> str:
        """The one flag of TCP that is set."""
        return "syn" if self.state == "new" else "ack"

    @property
    def route_type(self) -> str:
        """That of the route to its destination."""
        return "unicast" if self.outgoing else "local"


class Condition(NamedTuple):
    """A condition of a firewall rule: a field of a packet has one of some values."""

    field: Field
    values: Sequence[str | range]  # a text can end with *; addresses are ranges of numbers
    is_negated: bool = False

    @classmethod
    def of_flags(cls, mask: Sequence[str], expected: Sequence[str], *, is_negated: bool) -> Condition:
        """Return the condition that of some flags of TCP, exactly the expected ones are set."""
        return cls("flags", [flag for flag in ("syn", "ack") if {flag} & set(mask) == set(expected)], is_negated)

    def measure(self, packet: Packet) -> MatchExtent:
        if self.field == "destination":
            return self._measure_destinations([packet.address] if packet.address else packet.destinations)
        share = MatchExtent.ALL if self._has(getattr(packet, self.field)) else MatchExtent.NONE
        return share.negate_if(self.is_negated)

    def _measure_destinations(self, addresses: Sequence[str]) -> MatchExtent:
        if not addresses:  # containers talk to anybody
            return MatchExtent.UNKNOWN if self.is_negated else MatchExtent.FEW
        matches = {self._has(int(ip_address(address))) != self.is_negated for address in addresses}
        if len(matches) > 1:  # the node does not know which of them visitors use
            return MatchExtent.UNKNOWN
        return MatchExtent.ALL if matches.pop() else MatchExtent.NONE

    def _has(self, actual: str | int) -> bool:
        return any(
            actual in value if isinstance(value, range) else fnmatchcase(str(actual), value) for value in self.values
        )


def read_addresses(text: str) -> range:
    """Return the numbers of an address, of a CIDR, or of ``FIRST-LAST``. Raise `ValueError` for another text."""
    first, _, last = text.partition("-")
    return range(int(ip_network(first, strict=False)[0]), int(ip_network(last or first, strict=False)[-1]) + 1)


@dataclass(eq=False)
class FirewallRule:
    """A rule of another program's firewall, as far as the node can read it."""

    position: int  # its number in iptables, and its handle in nftables
    conditions: list[Condition] = field(default_factory=list)
    shares: list[MatchExtent] = field(default_factory=list)  # of its other conditions, such as a rate limit
    choices: list[list[FirewallRule]] = field(default_factory=list)  # of each list, one has to match: the rows of a set
    sources: Literal["", "listed", "unlisted"] = ""  # whether it is for some senders, or for all but some
    has_unknown_ports: bool = False  # a condition with an unknown share may be about the port
    verdict: str = ""  # accept, drop, reject, return, jump, goto, mark, or queue if another program decides
    target: str = ""  # the chain of a jump or a goto
    comment: str = ""

    @property
    def label(self) -> str:
        """That of the traffic for which the node has added it; empty for a rule of the machine's owner."""
        return self.comment.removeprefix(TAG) if self.comment.startswith(TAG) else ""

    @property
    def is_plain(self) -> bool:
        """Whether it has no condition on details, such as the flags, the destination or the rate."""
        return not self.shares and not any(condition.field in _DETAILS for condition in self.conditions)

    def measure(self, packet: Packet, *ignored: Field) -> MatchExtent:
        """Return how much of the traffic it matches for which a packet is the example."""
        shares = [condition.measure(packet) for condition in self.conditions if condition.field not in ignored]
        shares += [
            max((row.measure(packet, *ignored) for row in rows), default=MatchExtent.NONE) for rows in self.choices
        ]
        return min([_SHARES_OF_SOURCES[self.sources], *self.shares, *shares])

    def list_port_edges(self) -> Iterator[int]:
        """Yield each port that it may treat differently from the one below."""
        for condition in self.conditions:
            for value in condition.values if condition.field in ("port", "source_port") else ():
                if isinstance(value, range):
                    yield from (value.start, value.stop)
                elif value.isdecimal():
                    yield from (int(value), int(value) + 1)

    def is_selective(self, packet: Packet, *ignored: Field) -> bool:
        """Return whether it tells senders apart, or may miss an ordinary packet."""
        return bool(self.sources) or self.measure(packet, *ignored) < MatchExtent.MOST

    def names(self, packet: Packet) -> bool:
        """Return whether it was written for this port or interface, and not for all traffic."""
        return any(condition.field == packet.key_field and not condition.is_negated for condition in self.conditions)

    def may_match(self, packet: Packet, *ignored: Field) -> bool:
        """Return whether it can match anything that the opening for a packet accepts."""
        return all(condition.field in ignored for condition in self._list_failures(packet))

    def bans(self, packet: Packet) -> bool:
        """Return whether it refuses some senders, or some addresses of the machine."""
        can_match = self.measure(packet, "version", "destination") > MatchExtent.NONE
        return self.verdict in REFUSALS and can_match and self.is_selective(packet, "version")

    def combine_with(self, jump: FirewallRule) -> FirewallRule:
        """Return it with the conditions of the jump that leads to its chain."""
        return replace(
            self,
            conditions=jump.conditions + self.conditions,
            shares=jump.shares + self.shares,
            choices=jump.choices + self.choices,
            sources=self.sources or jump.sources,
            has_unknown_ports=self.has_unknown_ports or jump.has_unknown_ports,
        )

    def limits(self, packet: Packet) -> bool:
        """Return whether it says who may reach a port. A ban does not: it keeps working before an opening."""
        matches = self.may_match(packet)
        if not self.may_match(packet, "incoming"):
            return self.verdict in ("accept", "return") and self._exempts_port(packet)
        if not self.names(packet) and not self.has_unknown_ports:
            refuses_all = self.verdict in REFUSALS and self.measure(packet) >= MatchExtent.MOST
            return matches and self.sources == "unlisted" and (refuses_all or self.verdict == "accept")
        if self.verdict in REFUSALS:
            return matches and (self.sources == "unlisted" or not self.is_selective(packet))
        if self.target:  # an allow-list that is empty at the moment
            return not self.is_selective(packet, "incoming")
        return self.verdict in ("accept", "mark") and self.measure(packet) < MatchExtent.ALL

    def _exempts_port(self, packet: Packet) -> bool:
        return all(condition.field == "port" and condition.is_negated for condition in self._list_failures(packet))

    def _list_failures(self, packet: Packet) -> list[Condition]:
        basics = (condition for condition in self.conditions if condition.field not in _DETAILS)
        return [condition for condition in basics if condition.measure(packet) == MatchExtent.NONE]
