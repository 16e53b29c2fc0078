"""Follows a packet through the chains of a firewall, in whichever language they are written."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from itertools import pairwise
from typing import Literal, NamedTuple

from ..network._lan import HOST_VETH_PREFIX

Field = Literal["incoming", "outgoing", "protocol", "port", "state"]
Command = list[str]

TAG = "workloadmanager: "
"""The beginning of the comment of each rule that the node adds."""
EARLY_HOOKS = ("ingress", "prerouting")
"""The node reads the rules of these hooks, and adds none."""

_REFUSALS = ("drop", "reject")


class Packet(NamedTuple):
    """An example of some traffic that the node needs."""

    label: str  # for people, and in the comment of its rule
    version: int  # of IP
    incoming: str  # an interface; empty if it is from the machine itself
    outgoing: str = ""  # empty if it is for the machine itself
    protocol: str = "tcp"
    port: int = 0  # of the node; 0 for the traffic of containers
    state: str = "new"
    address: str = ""  # of the machine, if the node has the port at only this one

    @classmethod
    def to_port(cls, version: int, uplink: str, protocol: str, port: int, address: str = "") -> "Packet":
        label = f"{protocol.upper()} {port}"
        if address:
            label += f" at {address}"
        return cls(label, version, uplink, protocol=protocol, port=port, address=address)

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


@dataclass(eq=False)
class Rule:
    """A rule, as far as the node can read it."""

    position: int  # its number in iptables, and its handle in nftables
    conditions: list[Condition] = field(default_factory=list)
    sources: Literal["", "listed", "unlisted"] = ""  # whether it is for some senders, or for all but some
    has_unknown_conditions: bool = False
    has_unknown_ports: bool = False  # one of those conditions may be about the port
    verdict: str = ""  # accept, drop, reject, return, jump, goto or mark
    target: str = ""  # the chain of a jump or a goto
    comment: str = ""

    @property
    def label(self) -> str:
        """That of the traffic for which the node has added it; empty for a rule of the machine's owner."""
        return self.comment.removeprefix(TAG) if self.comment.startswith(TAG) else ""

    @property
    def is_selective(self) -> bool:
        """Whether it matches only a part of the packets for which its ``conditions`` hold."""
        return bool(self.sources) or self.has_unknown_conditions

    def names(self, packet: Packet) -> bool:
        """Return whether it was written for this port or interface, and not for all traffic."""
        return any(condition.field == packet.key_field and not condition.is_negated for condition in self.conditions)

    def may_match(self, packet: Packet, *ignored: Field) -> bool:
        return all(condition.holds_for(packet) for condition in self.conditions if condition.field not in ignored)

    def combine_with(self, jump: "Rule") -> "Rule":
        """Return it with the conditions of the jump that leads to its chain."""
        return replace(
            self,
            conditions=jump.conditions + self.conditions,
            sources=self.sources or jump.sources,
            has_unknown_conditions=self.has_unknown_conditions or jump.has_unknown_conditions,
            has_unknown_ports=self.has_unknown_ports or jump.has_unknown_ports,
        )

    def limits(self, packet: Packet) -> bool:
        """Return whether it says who may reach a port. A ban does not: it keeps working before an opening."""
        matches = self.may_match(packet)
        if not self.may_match(packet, "incoming"):
            return self.verdict in ("accept", "return") and self._exempts_port(packet)
        if not self.names(packet) and not self.has_unknown_ports:
            refuses_all = self.verdict in _REFUSALS and not self.has_unknown_conditions
            return matches and self.sources == "unlisted" and (refuses_all or self.verdict == "accept")
        if self.verdict in _REFUSALS:
            return matches and (self.sources == "unlisted" or not self.is_selective)
        if self.target:  # an allow-list that is empty at the moment
            return not self.is_selective
        return self.verdict in ("accept", "mark") and (self.is_selective or not matches)

    def _exempts_port(self, packet: Packet) -> bool:
        failed = [condition for condition in self.conditions if not condition.holds_for(packet)]
        return all(condition.field == "port" and condition.is_negated for condition in failed)


class BaseChain(NamedTuple):
    """A chain at which packets enter a firewall."""

    name: str
    hook: str
    drops: bool  # what no rule decides


class Place(NamedTuple):
    """Where an opening belongs."""

    chain: str
    position: int  # of the rule that follows it; 0 for the end of the chain


class Blockage(NamedTuple):
    """Traffic that a firewall refuses."""

    firewall: str
    label: str
    command: Command  # lets it through; empty if that would override a decision of the machine's owner
    position: int = 0  # of the rule before which that command inserts


class Table(ABC):
    """The rules of one firewall, as they were when it was read."""

    def __init__(self, name: str, versions: Collection[int], bases: list[BaseChain]) -> None:
        self.name = name
        self.versions = versions  # of IP
        self.bases = bases
        self.chains: dict[str, list[Rule]] = {}
        self._flattened: dict[str, list[Rule]] = {}

    @abstractmethod
    def build_opening(self, packet: Packet, place: Place) -> Command:
        """Return the command that accepts some traffic."""

    @abstractmethod
    def build_removal(self, chain: str, rule: Rule) -> Command:
        """Return the command that deletes one of the node's rules."""

    def list_openings(self) -> list[tuple[str, Rule]]:
        """Return the node's rules, each with its chain."""
        return [(chain, rule) for chain, rules in self.chains.items() for rule in rules if rule.label]

    def limits(self, packet: Packet) -> bool:
        """Return whether its owner has said who may reach a port, in whichever version of IP."""
        bases = [base for base in self.bases if base.hook in (packet.hook, *EARLY_HOOKS)]
        return any(rule.limits(packet) for base in bases for rule in self._flatten(base.name) if not rule.label)

    def list_blockages(self, packet: Packet, *, is_limited: bool) -> Iterator[Blockage]:
        """Yield what refuses a packet."""
        for base in self._list_bases(packet):
            path = self._trace(base.name, packet)
            if not _is_refused(base, path):
                continue
            place = self._find_place(base, path, packet)
            if place and not is_limited and not self._is_overridden(base, packet):
                yield Blockage(self.name, packet.label, self.build_opening(packet, place), place.position)
            else:
                yield Blockage(self.name, packet.label, [])

    def is_misplaced(self, chain: str, opening: Rule, packets: Sequence[Packet]) -> bool:
        """Return whether an opening accepts its packets at another place than a new one would, as before a ban."""
        rules = self.chains[chain]
        following = next((rule.position for rule in rules[rules.index(opening) :] if not rule.label), 0)
        places = []
        for packet in packets:
            for base in self._list_bases(packet):
                if opening in self._trace(base.name, packet):
                    path = self._trace(base.name, packet, without=opening.comment)
                    places.append(self._find_place(base, path, packet) if _is_refused(base, path) else None)
        return bool(places) and Place(chain, following) not in places

    def _list_bases(self, packet: Packet) -> list[BaseChain]:
        return [base for base in self.bases if base.hook == packet.hook and packet.version in self.versions]

    def _is_overridden(self, base: BaseChain, packet: Packet) -> bool:
        """Return whether a refused packet has its opening, so that the owner has put the refusal before that."""
        return any(rule.label == packet.label and rule.may_match(packet) for rule in self._flatten(base.name))

    def _find_place(self, base: BaseChain, path: Sequence[Rule], packet: Packet) -> Place | None:
        """Return the place behind all bans on the path to a refusal, or None if no opening is safe."""
        allowances = [rule for rule in self._flatten(base.name) if rule.verdict == "accept" and rule.is_selective]
        if any(rule.names(packet) and rule.may_match(packet) and not rule.label for rule in (*path, *allowances)):
            return None
        place = Place(base.name, path[0].position if path else 0)
        for jump, following in pairwise(path):
            rules = self._flatten(jump.target)
            if not any(rule.verdict in _REFUSALS and rule.is_selective and rule.may_match(packet) for rule in rules):
                break
            if self._is_shared(jump.target):  # other traffic is sent there to be refused
                return None
            place = Place(jump.target, following.position)
        return place

    def _is_shared(self, chain: str) -> bool:
        jumps = {(name, rule.position) for name, rules in self.chains.items() for rule in rules if rule.target == chain}
        return len(jumps) > 1

    def _flatten(self, chain: str) -> list[Rule]:
        """Return the rules of a chain, in which those of other chains replace the jumps to them."""
        if chain not in self._flattened:
            flat: list[Rule] = []
            has_exemptions = False
            for rule in self.chains.get(chain, ()):
                effective = replace(rule, sources="unlisted") if has_exemptions and not rule.sources else rule
                flat += [inner.combine_with(effective) for inner in self._flatten(rule.target)] or [effective]
                has_exemptions |= rule.verdict == "return" and bool(rule.sources)
            self._flattened[chain] = flat
        return self._flattened[chain]

    def _trace(self, chain: str, packet: Packet, *, without: str | None = None) -> list[Rule]:
        """Return the rule that decides on a packet, after the jumps that lead to it; nothing if none decides.

        A port that is open to only some addresses is open as its owner wants it. ``without`` is a comment to skip.
        """
        may_return = False  # as below a rate limit
        for rule in self.chains.get(chain, ()):
            if rule.comment == without or not rule.may_match(packet):
                continue
            admits_some = rule.verdict == "accept" and rule.names(packet) and rule.label in ("", packet.label)
            if rule.is_selective and not admits_some:
                may_return |= rule.verdict == "return"
                continue
            path = [rule, *self._trace(rule.target, packet, without=without)]
            if path[-1].verdict == "accept":
                return path
            if path[-1].verdict in _REFUSALS:
                return [] if may_return else path
            if rule.verdict in ("return", "goto"):
                break
        return []


def _is_refused(base: BaseChain, path: Sequence[Rule]) -> bool:
    return path[-1].verdict in _REFUSALS if path else base.drops
