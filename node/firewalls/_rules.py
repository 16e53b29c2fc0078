"""Follows a packet through the chains of a firewall, in whichever language they are written."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Literal, NamedTuple

from ..network._lan import HOST_VETH_PREFIX

Field = Literal["incoming", "outgoing", "protocol", "port", "state"]
Command = list[str]

TAG = "workloadmanager: "
"""The beginning of the comment of each rule that the node adds."""


class Packet(NamedTuple):
    """An example of some traffic that the node needs."""

    label: str  # for people, and in the comment of its rule
    version: int  # of IP
    incoming: str  # an interface; empty if it is from the machine itself
    outgoing: str = ""  # empty if it is for the machine itself
    protocol: str = "tcp"
    port: int = 0  # of the node; 0 for the traffic of containers
    state: str = "new"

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


class Condition(NamedTuple):
    """A field of a packet has one of some values."""

    field: Field
    values: Sequence[str | range]  # a text can end with *
    is_negated: bool = False

    def holds_for(self, packet: Packet) -> bool:
        actual = getattr(packet, self.field)
        matches = (
            actual in value if isinstance(value, range) else fnmatchcase(str(actual), value) for value in self.values
        )
        return any(matches) != self.is_negated


@dataclass
class Rule:
    """A rule, as far as the node can read it."""

    position: int  # its number in iptables, and its handle in nftables
    conditions: list[Condition] = field(default_factory=list)
    has_unknown_conditions: bool = False  # such as a source address
    verdict: str = ""  # accept, drop, reject, return, jump or goto; any other lets the packet go on
    target: str = ""  # the chain of a jump or a goto
    comment: str = ""

    def names(self, packet: Packet) -> bool:
        """Return whether it was written for this port or interface, and not for all traffic."""
        return any(condition.field == packet.key_field and not condition.is_negated for condition in self.conditions)

    def applies_to(self, packet: Packet) -> bool:
        """Return whether it matches. A port that is open to only some addresses is open as its owner wants it."""
        if not all(condition.holds_for(packet) for condition in self.conditions):
            return False
        if self.has_unknown_conditions:
            return self.verdict == "return" or (self.verdict == "accept" and self.names(packet))
        return True


class BaseChain(NamedTuple):
    """A chain at which packets enter a firewall."""

    name: str
    hook: str
    drops: bool  # what no rule decides


class Blockage(NamedTuple):
    """Traffic that a firewall refuses."""

    firewall: str
    label: str
    command: Command  # lets it through; empty if that would override a decision of the machine's owner


class Table(ABC):
    """The rules of one firewall, as they were when it was read."""

    name: str
    versions: Collection[int]  # of IP
    bases: Sequence[BaseChain]
    chains: Mapping[str, Sequence[Rule]]

    @abstractmethod
    def build_opening(self, packet: Packet, chain: str, before: Rule | None) -> Command:
        """Return the command that accepts some traffic before a rule, or at the end of a chain."""

    @abstractmethod
    def build_removals(self, kept_labels: Collection[str]) -> Iterator[Command]:
        """Yield the commands that delete the node's rules, except for some."""

    def list_blockages(self, packet: Packet) -> Iterator[Blockage]:
        """Yield what refuses a packet. An opening goes as late as it can, so that bans of addresses still work."""
        for base in self.bases:
            if base.hook != packet.hook or packet.version not in self.versions:
                continue
            path = self._trace(base.name, packet)
            is_refused = path[-1].verdict != "accept" if path else base.drops
            if not is_refused:
                continue
            is_overridden = any(rule.comment == TAG + packet.label for rule in self.chains[base.name])
            if is_overridden or any(rule.names(packet) for rule in path):
                yield Blockage(self.name, packet.label, [])
            else:
                yield Blockage(self.name, packet.label, self.build_opening(packet, base.name, next(iter(path), None)))

    def list_stale_rules(self, kept_labels: Collection[str]) -> Iterator[tuple[str, Rule]]:
        """Yield the rules of the node that have other labels, each with its chain."""
        for base in self.bases:
            for rule in self.chains[base.name]:
                if rule.comment.startswith(TAG) and rule.comment.removeprefix(TAG) not in kept_labels:
                    yield base.name, rule

    def _trace(self, chain: str, packet: Packet) -> list[Rule]:
        """Return the rule that decides on a packet, after the jumps that lead to it; nothing if none decides."""
        for rule in self.chains.get(chain, ()):
            if not rule.applies_to(packet):
                continue
            if rule.verdict in ("accept", "drop", "reject"):
                return [rule]
            if rule.target and (path := self._trace(rule.target, packet)):
                return [rule, *path]
            if rule.verdict in ("return", "goto"):
                break
        return []
