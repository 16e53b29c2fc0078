"""The tables of ``/etc/nftables.conf`` and of firewalld, which are read as ``libnftables-json(5)`` describes."""

import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ..network._lan import HOST_VETH_PREFIX
from ..system._process import run
from ._rules import TAG, BaseChain, Command, Condition, Field, Packet, Rule, Table

_VERSIONS = {"ip": {4}, "ip6": {6}, "inet": {4, 6}}
_FIELDS: dict[str, Field] = {
    "iif": "incoming",
    "iifname": "incoming",
    "oif": "outgoing",
    "oifname": "outgoing",
    "l4proto": "protocol",
    "state": "state",
}
_RICH_RULE = 'rule priority="30573" port port="{port}" protocol="{protocol}" accept'
"""firewalld has no comments, so this priority marks the node's rules. It also puts them after the owner's."""


def list_tables(versions_of_iptables: Collection[int]) -> Iterator[Table]:
    """Yield the tables that filter, but for the node's own, and for those that were read through iptables."""
    bases = defaultdict[tuple[str, str], list[BaseChain]](list)
    for chain in _list("chain", "list", "chains"):
        versions = _VERSIONS.get(chain["family"])
        if not versions or chain.get("type") != "filter" or chain["hook"] not in ("input", "forward", "output"):
            continue
        is_of_iptables = chain["family"] != "inet" and chain["name"] == chain["hook"].upper()
        if chain["table"] == "workloadmanager" or (is_of_iptables and versions.issubset(versions_of_iptables)):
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
        self._table = (family, name)
        self.name = f"the nftables table {name}"
        self.versions = _VERSIONS[family]
        self.bases = bases
        self.chains = chains = defaultdict[str, list[Rule]](list)
        for entry in _list("rule", "--terse", "list", "table", *self._table):
            chains[entry["chain"]] += self._read_rules(entry)

    def build_opening(self, packet: Packet, chain: str, before: Rule | None) -> Command:
        place = " ".join((*self._table, chain))
        action = f"insert rule {place} position {before.position}" if before else f"add rule {place}"
        if packet.port:
            condition = f"{packet.protocol} dport {packet.port}"
        else:
            side = "iifname" if packet.key_field == "incoming" else "oifname"
            condition = f'{side} "{HOST_VETH_PREFIX}*"'
        return ["nft", f'{action} {condition} accept comment "{TAG}{packet.label}"']

    def build_removals(self, kept_labels: Collection[str]) -> Iterator[Command]:
        for chain, rule in self.list_stale_rules(kept_labels):
            yield ["nft", "delete", "rule", *self._table, chain, "handle", str(rule.position)]

    def _read_rules(self, entry: dict[str, Any]) -> Iterator[Rule]:
        """Yield a rule, after one for each line of its verdict map."""
        rule = Rule(entry["handle"], comment=entry.get("comment", ""))
        for statement in entry["expr"]:
            match statement:
                case {"vmap": {"key": key, "data": {"set": lines}}}:
                    for value, verdict in lines:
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
            case _:
                rule.has_unknown_conditions = True
                return
        rule.conditions.append(Condition(field, list(self._read_values(value)), is_negated))

    def _read_values(self, value: object) -> Iterator[str | range]:
        match value:
            case {"set": elements} | [*elements]:
                for element in elements:
                    yield from self._read_values(element)
            case {"elem": {"val": element}}:
                yield from self._read_values(element)
            case {"range": [int(first), int(last)]}:
                yield range(first, last + 1)
            case str(name) if name.startswith("@"):
                for named in _list("set", "list", "set", *self._table, name.removeprefix("@")):
                    yield from self._read_values(named.get("elem", []))
            case _:
                yield str(value)


def _set_verdict(rule: Rule, statement: dict[str, Any]) -> None:
    kind = next(iter(statement))
    if kind in ("jump", "goto"):
        rule.verdict = kind
        rule.target = statement[kind]["target"]
    elif kind in ("accept", "drop", "reject", "return"):
        rule.verdict = kind
    else:
        rule.has_unknown_conditions = True


class Firewalld(Nftables):
    """The table of firewalld, which only that program may change."""

    def build_opening(self, packet: Packet, chain: str, before: Rule | None) -> Command:  # noqa: ARG002 - it has zones
        if packet.port:
            rule = _RICH_RULE.format(port=packet.port, protocol=packet.protocol)
            return ["firewall-cmd", f"--zone={_find_zone(packet.incoming)}", f"--add-rich-rule={rule}"]
        if packet.key_field == "incoming":
            return ["firewall-cmd", "--zone=trusted", f"--add-interface={HOST_VETH_PREFIX}+"]
        return []  # visitors of public addresses need a policy, which firewalld cannot add without a reload

    def build_removals(self, kept_labels: Collection[str]) -> Iterator[Command]:
        pattern = _RICH_RULE.format(port="(?P<port>[0-9]+)", protocol="(?P<protocol>tcp|udp)")
        for description in re.split(r"\n(?=\S)", run("firewall-cmd", "--list-all-zones")):
            for rule in re.finditer(pattern, description):
                if f"{rule['protocol'].upper()} {rule['port']}" not in kept_labels:
                    yield ["firewall-cmd", f"--zone={description.split()[0]}", f"--remove-rich-rule={rule[0]}"]


def _find_zone(interface: str) -> str:
    with suppress(RuntimeError):  # it has none of its own
        return run("firewall-cmd", f"--get-zone-of-interface={interface}").strip()
    return run("firewall-cmd", "--get-default-zone").strip()
