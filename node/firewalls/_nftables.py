"""The tables of ``/etc/nftables.conf`` and of firewalld, which are read as ``libnftables-json(5)`` describes."""

import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ..network._lan import HOST_VETH_PREFIX
from ..system._process import run
from ._rules import EARLY_HOOKS, TAG, BaseChain, Command, Condition, Field, Packet, Place, Rule, Table

_VERSIONS = {"ip": {4}, "ip6": {6}, "inet": {4, 6}, "netdev": {4, 6}}
_HOOKS = (*EARLY_HOOKS, "input", "forward", "output")
_FIELDS: dict[str, Field] = {
    "iif": "incoming",
    "iifname": "incoming",
    "oif": "outgoing",
    "oifname": "outgoing",
    "l4proto": "protocol",
    "state": "state",
}
_RICH_RULE = 'rule priority="30573" {destination}port port="{port}" protocol="{protocol}" accept'
"""firewalld has no comments, so this priority marks the node's rules. It also puts them after the owner's."""
_DESTINATION = 'family="ipv4" destination address="{address}" '
_LATE_CHAIN = "filter_IN_{zone}_post"  # has the rich rules with such a priority


def list_tables(of_iptables: Collection[tuple[str, str]]) -> Iterator[Table]:
    """Yield the tables that filter, but for the node's own, and for those that were read through iptables."""
    bases = defaultdict[tuple[str, str], list[BaseChain]](list)
    for chain in _list("chain", "list", "chains"):
        if chain["family"] not in _VERSIONS or chain.get("type") != "filter" or chain["hook"] not in _HOOKS:
            continue
        is_of_iptables = (chain["family"], chain["table"]) in of_iptables and chain["name"] == chain["hook"].upper()
        if chain["table"] == "workloadmanager" or is_of_iptables:
            continue
        bases[chain["family"], chain["table"]].append(
            BaseChain(chain["name"], chain["hook"], chain["policy"] == "drop")
        )
    for (family, name), chains in bases.items():
        yield Firewalld(family, name, chains) if name == "firewalld" else Nftables(family, name, chains)


def _list(kind: str, *arguments: str) -> list[dict[str, Any]]:
    """Run nft, and return the objects of one kind that it prints."""
    document = json.loads(run("nft", "--json", *arguments) or "{}")
    return [entry[kind] for entry in document.get("nftables", ()) if kind in entry]


class Nftables(Table):
    """One table. Raises `RuntimeError` if it cannot be read."""

    def __init__(self, family: str, name: str, bases: list[BaseChain]) -> None:
        super().__init__(f"the nftables table {name}", _VERSIONS[family], bases)
        self._table = (family, name)
        for entry in _list("rule", "--terse", "list", "table", *self._table):
            self.chains.setdefault(entry["chain"], []).extend(self._read_rules(entry))

    def build_opening(self, packet: Packet, place: Place) -> Command:
        chain = " ".join((*self._table, place.chain))
        action = f"insert rule {chain} position {place.position}" if place.position else f"add rule {chain}"
        if packet.port:
            condition = f"{packet.protocol} dport {packet.port}"
        else:
            side = "iifname" if packet.key_field == "incoming" else "oifname"
            condition = f'{side} "{HOST_VETH_PREFIX}*"'
        if packet.address:
            condition += f" ip daddr {packet.address}"
        return ["nft", f'{action} {condition} accept comment "{TAG}{packet.label}"']

    def build_removal(self, chain: str, rule: Rule) -> Command:
        return ["nft", "delete", "rule", *self._table, chain, "handle", str(rule.position)]

    def _read_rules(self, entry: dict[str, Any]) -> Iterator[Rule]:
        """Yield a rule, after one for each line of its verdict map."""
        rule = Rule(entry["handle"], comment=entry.get("comment", ""))
        for statement in entry["expr"]:
            match statement:
                case {"vmap": {"key": key, "data": lines}}:
                    for value, verdict in self._list_elements(lines, "map"):
                        branch = replace(rule, conditions=list(rule.conditions))
                        self._add_condition(branch, key, value, is_negated=False)
                        _set_verdict(branch, verdict)
                        yield branch
                case {"match": {"op": "==" | "in" | "!=" as operator, "left": key, "right": value}}:
                    self._add_condition(rule, key, value, is_negated=operator == "!=")
                case {"counter": _} | {"log": _}:
                    pass
                case _:
                    _set_verdict(rule, statement)
        yield rule

    def _add_condition(self, rule: Rule, key: object, value: object, *, is_negated: bool) -> None:
        match key:
            case {"meta": {"key": name}} | {"ct": {"key": name}} if name in _FIELDS:
                field = _FIELDS[name]
            case {"payload": {"field": "protocol" | "nexthdr"}}:
                field = "protocol"
            case {"payload": {"field": "dport", "protocol": protocol}}:
                field = "port"
                if protocol != "th":
                    rule.conditions.append(Condition("protocol", [protocol]))
            case {"payload": {"field": "saddr"}}:
                rule.sources = "unlisted" if is_negated else "listed"
                return
            case {"concat": keys} if not is_negated:
                rule.has_unknown_conditions = True  # not each combination of the columns is in the set
                rows = [element["concat"] for element in self._list_elements(value)]
                for index, column in enumerate(keys):
                    self._add_condition(rule, column, [row[index] for row in rows], is_negated=False)
                return
            case _:
                _note_unknown(rule, key, is_negated=is_negated)
                return
        rule.conditions.append(Condition(field, list(map(_read_value, self._list_elements(value))), is_negated))

    def _list_elements(self, value: object, kind: str = "set") -> Iterator[Any]:
        """Yield a single value, or the elements of a set or a map."""
        match value:
            case {"set": elements} | [*elements]:
                for element in elements:
                    yield from [element] if kind == "map" else self._list_elements(element)
            case {"elem": {"val": element}}:
                yield element
            case str(name) if name.startswith("@"):
                for named in _list(kind, "list", kind, *self._table, name.removeprefix("@")):
                    yield from self._list_elements(named.get("elem", []), kind)
            case _:
                yield value


def _read_value(value: object) -> str | range:
    match value:
        case {"range": [int(first), int(last)]}:
            return range(first, last + 1)
    return str(value)


def _note_unknown(rule: Rule, expression: object, *, is_negated: bool = False) -> None:
    """Note a condition that the node cannot evaluate. ``xt`` is an extension of iptables, which nft does not show."""
    words = set(re.findall(r"[\w-]+", json.dumps(expression)))
    rule.has_unknown_conditions = True
    rule.has_unknown_ports |= not words.isdisjoint(("dport", "proto-dst", "offset", "xt"))
    if is_negated and "saddr" in words:
        rule.sources = "unlisted"


def _set_verdict(rule: Rule, statement: dict[str, Any]) -> None:
    kind = next(iter(statement))
    if kind in ("jump", "goto"):
        rule.verdict = kind
        rule.target = statement[kind]["target"]
    elif kind in ("accept", "drop", "reject", "return"):
        rule.verdict = kind
    elif kind == "mangle":
        rule.verdict = "mark"
    else:
        _note_unknown(rule, statement)


class Firewalld(Nftables):
    """The table of firewalld, which only that program may change. It also chooses the places of the rules."""

    def __init__(self, family: str, name: str, bases: list[BaseChain]) -> None:
        super().__init__(family, name, bases)
        self._removals: dict[Rule, Command] = {}
        if any(re.fullmatch(_LATE_CHAIN.format(zone=".+"), chain) for chain in self.chains):  # firewall-cmd is slow
            for description in re.split(r"\n(?=\S)", run("firewall-cmd", "--list-all-zones")):
                self._label_openings(description)

    def build_opening(self, packet: Packet, place: Place) -> Command:  # noqa: ARG002 - it has zones
        if packet.port:
            destination = _DESTINATION.format(address=packet.address) if packet.address else ""
            rule = _RICH_RULE.format(destination=destination, port=packet.port, protocol=packet.protocol)
            return ["firewall-cmd", f"--zone={_find_zone(packet.incoming)}", f"--add-rich-rule={rule}"]
        if packet.key_field == "incoming":
            return ["firewall-cmd", "--zone=trusted", f"--add-interface={HOST_VETH_PREFIX}+"]
        return []  # visitors of public addresses need a policy, which firewalld cannot add without a reload

    def build_removal(self, chain: str, rule: Rule) -> Command:  # noqa: ARG002
        return self._removals[rule]

    def is_misplaced(self, chain: str, opening: Rule, packets: Sequence[Packet]) -> bool:  # noqa: ARG002
        return False

    def _is_overridden(self, base: BaseChain, packet: Packet) -> bool:  # noqa: ARG002
        return False

    def _is_shared(self, chain: str) -> bool:  # noqa: ARG002
        return False

    def _label_openings(self, description: str) -> None:
        """Find the rules that firewalld has made of the node's rich rules in a zone."""
        zone = description.split(maxsplit=1)[0]
        destination = _DESTINATION.format(address="(?P<address>[0-9.]+)")
        pattern = _RICH_RULE.format(
            destination=f"(?:{destination})?", port="(?P<port>[0-9]+)", protocol="(?P<protocol>tcp|udp)"
        )
        for found in re.finditer(pattern, description):
            packet = Packet.to_port(4, "", found["protocol"], int(found["port"]), found["address"] or "")
            for rule in reversed(self.chains.get(_LATE_CHAIN.format(zone=zone), [])):
                is_alike = rule.may_match(packet) and rule.has_unknown_conditions == bool(packet.address)
                if is_alike and rule.verdict == "accept" and not rule.sources and not rule.label:
                    rule.comment = TAG + packet.label
                    self._removals[rule] = ["firewall-cmd", f"--zone={zone}", f"--remove-rich-rule={found[0]}"]
                    break


def _find_zone(interface: str) -> str:
    with suppress(RuntimeError):  # it has none of its own
        return run("firewall-cmd", f"--get-zone-of-interface={interface}").strip()
    return run("firewall-cmd", "--get-default-zone").strip()
