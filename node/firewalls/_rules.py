"""Follows a packet through the chains of a firewall, in whichever language they are written."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Literal, NamedTuple

from ._conditions import REFUSALS, FirewallRule, MatchExtent, Packet

Command = list[str]
Extent = Literal["all", "strangers", "unknown"]
_Outcome = Literal["accept", "refuse", "return"]

EARLY_HOOKS = ("ingress", "prerouting")
"""The node reads the rules of these hooks, and adds none."""

_OUTCOMES: dict[str, set[_Outcome]] = {
    "accept": {"accept"},
    "drop": {"refuse"},
    "reject": {"refuse"},
    "return": {"return"},
    "queue": {"accept", "refuse"},
}


class BaseChain(NamedTuple):
    """An nftables base chain or a built-in iptables chain: its name, its hook, and whether it drops by default."""

    name: str
    hook: str
    drops: bool  # what no rule decides


class RulePosition(NamedTuple):
    """The chain and the position at which a node inserts its rule into another program's firewall."""

    chain: str
    position: int  # of the rule that follows it; 0 for the end of the chain


class Blockage(NamedTuple):
    """A finding that a firewall blocks traffic that the node needs, with the command that would allow it."""

    firewall: str
    label: str
    command: Command  # lets it through; empty if that would override a decision of the machine's owner
    position: int = 0  # of the rule before which that command inserts
    extent: Extent = "all"  # or only visitors who are not on the owner's list; or the node cannot tell


class FirewallTable(ABC):
    """The base class for a parsed table of the host's firewall, which finds the rules that block a node's traffic."""

    def __init__(self, name: str, versions: Collection[int], bases: list[BaseChain]) -> None:
        self.name = name
        self.versions = versions  # of IP
        self.bases = bases
        self.chains: dict[str, list[FirewallRule]] = {}
        self._flattened: dict[str, list[FirewallRule]] = {}

    @abstractmethod
    def build_opening(self, packet: Packet, place: RulePosition) -> Command:
        """Return the command that accepts some traffic."""

    @abstractmethod
    def build_removal(self, chain: str, rule: FirewallRule) -> Command:
        """Return the command that deletes one of the node's rules."""

    def list_openings(self) -> list[tuple[str, FirewallRule]]:
        """Return the node's rules, each with its chain."""
        return [(chain, rule) for chain, rules in self.chains.items() for rule in rules if rule.label]

    def limits(self, packet: Packet) -> bool:
        """Return whether its owner has said who may reach a port, in whichever version of IP."""
        bases = [base for base in self.bases if base.hook in (packet.hook, *EARLY_HOOKS)]
        return any(rule.limits(packet) for base in bases for rule in self._flatten(base.name) if not rule.label)

    def list_blockages(self, packet: Packet, *, is_limited: bool) -> Iterator[Blockage]:
        """Yield what refuses a packet or its reply, or may do so."""
        for base in self._list_bases(packet, packet.hook):
            path = self._trace(base.name, packet)
            place = self._find_place(base, path, packet)
            if place and not is_limited and not self._is_overridden(base, packet):
                yield Blockage(self.name, packet.label, self.build_opening(packet, place), place.position)
            else:
                yield from self._judge(base, packet)
        if packet.port:
            for base in self._list_bases(packet, *EARLY_HOOKS):
                yield from self._judge(base, packet)
            for base in self._list_bases(packet, "output"):
                yield from self._judge(base, packet.build_reply())

    def is_misplaced(self, chain: str, opening: FirewallRule, packets: Sequence[Packet]) -> bool:
        """Return whether an opening is at another place than a new one would be, as before a ban."""
        rules = self.chains[chain]
        following = next((rule.position for rule in rules[rules.index(opening) :] if not rule.label), 0)
        places = []
        for packet in packets:
            for base in self._list_bases(packet, packet.hook):
                path = self._trace(base.name, packet)
                if opening in path:
                    places.append(self._find_place(base, self._trace(base.name, packet, opening.comment), packet))
                elif path and path[-1] in rules and not path[-1].is_plain:  # earlier releases have added it behind that
                    places += filter(None, [self._find_place(base, path, packet)])
        return bool(places) and RulePosition(chain, following) not in places

    def _judge(self, base: BaseChain, packet: Packet) -> Iterator[Blockage]:
        """Yield a blockage without a command, unless an ordinary visitor is sure to pass a chain."""
        policy = "refuse" if base.drops else "accept"
        outcomes = {policy if each == "return" else each for each in self._list_outcomes(base.name, packet, {})}
        if outcomes == {"accept"}:
            return
        extent: Extent
        if "accept" in outcomes or base.hook == "ingress":  # nft does not always name the device of that hook
            extent = "unknown"
        elif _is_refused(base, self._trace(base.name, packet)):
            extent = "all"
        else:
            extent = "strangers" if packet.port else "unknown"  # containers may be on the list
        yield Blockage(self.name, packet.label, [], extent=extent)

    def _list_outcomes(self, chain: str, packet: Packet, known: dict[str, set[_Outcome]]) -> set[_Outcome]:
        """Return all that a chain may do to an ordinary visitor. ``known`` caches that for each chain."""
        if chain in known:
            return known[chain]
        outcomes = known[chain] = set()
        for rule in self.chains.get(chain, ()):
            share = rule.measure(packet)
            if share < MatchExtent.UNKNOWN:
                continue
            results = self._list_outcomes(rule.target, packet, known) if rule.target else _OUTCOMES.get(rule.verdict)
            if not results:
                continue
            goes_on = rule.verdict == "jump" and "return" in results
            outcomes |= results - {"return"} if goes_on else results
            if share > MatchExtent.UNKNOWN and not goes_on:
                return outcomes
        outcomes.add("return")
        return outcomes

    def _list_bases(self, packet: Packet, *hooks: str) -> list[BaseChain]:
        return [base for base in self.bases if base.hook in hooks and packet.version in self.versions]

    def _is_overridden(self, base: BaseChain, packet: Packet) -> bool:
        """Return whether a refused packet has its opening, so that the owner has put the refusal before that."""
        return any(rule.label == packet.label and rule.may_match(packet) for rule in self._flatten(base.name))

    def _find_place(self, base: BaseChain, path: Sequence[FirewallRule], packet: Packet) -> RulePosition | None:
        """Return the place behind all bans on the path to a refusal, or None if no opening is needed and safe."""
        if not _is_refused(base, path) or not self._is_last_resort(base, path, packet):
            return None
        accepting = [rule for rule in self._flatten(base.name) if rule.verdict == "accept"]
        allowances = [rule for rule in accepting if rule.measure(packet) < MatchExtent.ALL]
        if any(rule.names(packet) and rule.may_match(packet) and not rule.label for rule in (*path, *allowances)):
            return None
        place = RulePosition(base.name, path[0].position if path else 0)
        for jump, following in pairwise(path):
            refusals = [rule for rule in self._flatten(jump.target) if rule.verdict in REFUSALS]
            if not any(rule.is_selective(packet) and rule.may_match(packet) for rule in refusals):
                break
            if self._is_shared(jump.target):  # other traffic is sent there to be refused
                return None
            place = RulePosition(jump.target, following.position)
        return place

    def _is_last_resort(self, base: BaseChain, path: Sequence[FirewallRule], packet: Packet) -> bool:
        """Return whether a refusal only gets what no other rule is for.

        One with a condition on details does not if a ban follows, which an opening would bypass. Nor does it if it
        overrules ports that the owner has opened.
        """
        if all(rule.is_plain for rule in path):
            return True
        chain = base.name
        for step in path:
            rules = self.chains[chain]
            for rule in self._flatten_rules(rules[rules.index(step) + 1 :]):
                opens_port = rule.verdict == "accept" and not rule.label and rule.may_match(packet, "port")
                if opens_port or rule.bans(packet):
                    return False
            chain = step.target
        return True

    def _is_shared(self, chain: str) -> bool:
        jumps = {(name, rule.position) for name, rules in self.chains.items() for rule in rules if rule.target == chain}
        return len(jumps) > 1

    def _flatten(self, chain: str) -> list[FirewallRule]:
        """Return the rules of a chain, in which those of other chains replace the jumps to them."""
        if chain not in self._flattened:
            self._flattened[chain] = self._flatten_rules(self.chains.get(chain, ()))
        return self._flattened[chain]

    def _flatten_rules(self, rules: Sequence[FirewallRule]) -> list[FirewallRule]:
        flat: list[FirewallRule] = []
        has_exemptions = False
        for rule in rules:
            effective = replace(rule, sources="unlisted") if has_exemptions and not rule.sources else rule
            flat += [inner.combine_with(effective) for inner in self._flatten(rule.target)] or [effective]
            has_exemptions |= rule.verdict == "return" and bool(rule.sources)
        return flat

    def _trace(self, chain: str, packet: Packet, without: str | None = None) -> list[FirewallRule]:
        """Return the rule that decides on a packet, after the jumps that lead to it; nothing if none decides.

        A port that is open to only some addresses is open as its owner wants it. ``without`` is a comment to skip.
        """
        may_return = False
        is_throttled = False  # the refusal behind a rate limit is for floods
        for rule in self.chains.get(chain, ()):
            share = rule.measure(packet)
            if rule.comment == without or share == MatchExtent.NONE:
                continue
            if rule.verdict == "accept":
                admits_some = rule.names(packet) and rule.label in ("", packet.label)
                admits_all = share == MatchExtent.ALL and (
                    rule.is_plain or packet.port
                )  # containers need more than SYN
                if admits_some or admits_all:
                    return [rule]
                is_throttled |= not rule.is_selective(packet)
                continue
            if rule.is_selective(packet):
                may_return |= rule.verdict == "return"
                continue
            path = [rule, *self._trace(rule.target, packet, without)]
            if path[-1].verdict == "accept":
                return path
            if path[-1].verdict in REFUSALS and (rule.is_plain or not is_throttled):
                return [] if may_return else path
            if rule.verdict in ("return", "goto"):
                break
        return []


def _is_refused(base: BaseChain, path: Sequence[FirewallRule]) -> bool:
    return path[-1].verdict in REFUSALS if path else base.drops
